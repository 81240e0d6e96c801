/**
 * The stored form of quiet markers and watermarks (`watermark/core.ts` explains them): a line of JSON, and a
 * line with its checksum. An object that is damaged or of a newer version decodes to nothing, and so vouches
 * for nothing.
 */
import { crc32 } from 'node:zlib';
import { z } from 'zod';
import type { LogPosition } from '../../base/log-access.ts';
import { lsn, type RoleEpoch, roleEpoch, type Scn, scn } from '../../base/scalars.ts';
import { parseJson } from '../../codec/json-bytes.ts';

/** Identifies one idle period of one tenant in one writer's watermark. */
export interface Ticket {
  readonly writer: string;
  readonly number: number;
}

/** The tenant's log ended at `end` as of `scn`. A watermark listing the ticket advances that SCN. */
export interface QuietMarker {
  readonly epoch: RoleEpoch;
  readonly end: LogPosition;
  readonly scn: Scn;
  /** Null once the idle period is over. */
  readonly ticket: Ticket | null;
  /** The ticket of a cold tenant's standby. Its site opens it on a takeover that does not wake the tenant. */
  readonly standbyTicket?: Ticket | undefined;
}

export interface Watermark {
  /** The SCN that applies to every open ticket. */
  readonly scn: Scn;
  /** The interval at which the writer renews the watermark. */
  readonly renewMs: number;
  /** Run lengths of ticket numbers from 0 on, alternately not open and open. */
  readonly open: readonly number[];
  /** The recently closed tickets, each with its last SCN. */
  readonly closed: readonly (readonly [ticket: number, scn: Scn])[];
}

/** The site `site` has promoted these cold standbys, without a claim in their chains. */
export interface FailoverNotice {
  readonly site: string;
  readonly tenants: readonly {
    readonly incarnation: string;
    /** The token of the standby's cold record. */
    readonly token: string;
    readonly oldEpoch: RoleEpoch;
    readonly epoch: RoleEpoch;
  }[];
}

const whole = z.number().int().min(0);
const anyScn = whole.transform(scn);
const anyEpoch = whole.max(0xffff_ffff).transform(roleEpoch);
const ticketSchema = z.object({ writer: z.string().regex(/^[\w-]{1,64}$/), number: whole });

const markerSchema = z.object({
  kind: z.literal('quiet-marker'),
  version: z.literal(1),
  epoch: anyEpoch,
  end: z.object({ lsn: whole.transform(lsn), scn: anyScn, checksum: whole }),
  scn: anyScn,
  ticket: ticketSchema.nullable(),
  standbyTicket: ticketSchema.optional(),
});

const watermarkSchema = z.object({
  kind: z.literal('watermark'),
  version: z.literal(1),
  scn: anyScn,
  renewMs: whole,
  open: z.array(whole),
  closed: z.array(z.tuple([whole, anyScn])),
});

const failoverNoticeSchema = z.object({
  kind: z.literal('failover-notice'),
  version: z.literal(1),
  site: z.string(),
  tenants: z.array(
    z.object({ incarnation: z.string(), token: z.string(), oldEpoch: anyEpoch, epoch: anyEpoch }),
  ),
});

export const encodeFailoverNotice = (notice: FailoverNotice): Uint8Array => encode('failover-notice', notice);
export const encodeMarker = (marker: QuietMarker): Uint8Array => encode('quiet-marker', marker);
export const encodeWatermark = (watermark: Watermark): Uint8Array => encode('watermark', watermark);

export const decodeMarker = (bytes: Uint8Array): (QuietMarker & { kind: string }) | undefined =>
  markerSchema.safeParse(decode(bytes)).data;

export const decodeWatermark = (bytes: Uint8Array): (Watermark & { kind: string }) | undefined =>
  watermarkSchema.safeParse(decode(bytes)).data;

export const decodeFailoverNotice = (bytes: Uint8Array): FailoverNotice | undefined =>
  failoverNoticeSchema.safeParse(decode(bytes)).data;

function encode(kind: string, content: object): Uint8Array {
  const json = JSON.stringify({ kind, version: 1, ...content });
  return new TextEncoder().encode(`${json}\n${crc32(json)}\n`);
}

function decode(bytes: Uint8Array): unknown {
  const [json = '', checksum] = new TextDecoder().decode(bytes).split('\n');
  return checksum === String(crc32(json)) ? parseJson(json) : undefined;
}
