/**
 * What a server and an authenticated proxy exchange after the login. The proxy sends ordinary command
 * packets, and the commands below. The server wraps each response in a frame, so the proxy counts bytes
 * and never parses a result:
 *
 *     u32 note length, u32 body length, u8 flags, u8 next sequence number, f64 SCN, counters, note, body
 *
 * The body is what the client receives. The note is the session's state, if it changed. The proxy hands
 * counters and state to the session's next server unparsed. In a refusal the note is a `Refusal`, and a body
 * that is not empty is the command to send in place of the refused one.
 */
import { z } from 'zod';
import { ObError } from '../base/errors.ts';
import { probedLoginsMax, sessionStateBytesMax } from './limits.ts';
import { earlyCheckSchema } from './proxy-login.ts';

export const proxyCommand = {
  /** Carries the f64 SCN that the next command must see, counters, and any missing state. No response. */
  restore: 0xf0,
  /** Carries a u32 statement id, a u16 count, as many u16 parameter types, and the text. No response. */
  define: 0xf1,
  /** A `WatchProbe`. The response's body is a JSON array of `[name, ReplicaReport]`. */
  watch: 0xf3,
  /**
   * Gives the next command a request id: an f64 slot and an f64 sequence number. No response. This and the
   * next two are only for a server that has accepted the login with `offersContinuity`.
   */
  identify: 0xf4,
  /** Carries a request id. The response's body is its outcome, which `tenant/stored-outcomes.ts` lists. */
  resolve: 0xf5,
  /** The next command does not run, and responds with the results that `resolve` has found. No response. */
  recall: 0xf6,
  /** Ends a held probe, if there is one. No response. Only for a server that has reported `holds`. */
  release: 0xf7,
} as const;

export const frameFlag = {
  /** More frames of the same response follow. */
  more: 1,
  /** The body is an error packet. */
  failed: 2,
  /** The statement had no effect and belongs elsewhere. If unsolicited, it refuses any command in flight. */
  refused: 4,
  /** A transaction is open that cannot move; in a refusal, that transaction is lost. */
  bound: 8,
  /** The client was told that a transaction is open. */
  inTransaction: 16,
  autocommit: 32,
  weakReads: 64,
  /** The session is over: it was killed, or idle for too long. */
  ended: 128,
} as const;

export const countersBytes = 29;
const countersAt = 18;
const frameHeadBytes = countersAt + countersBytes;

export interface Frame {
  readonly flags: number;
  readonly nextSequence: number;
  readonly scn: number;
  readonly counters: Buffer;
  readonly note: Buffer;
  readonly bodyBytes: number;
}

export function encodeFrame(frame: Frame): Buffer {
  const bytes = Buffer.allocUnsafe(frameHeadBytes + frame.note.length);
  bytes.writeUInt32LE(frame.note.length, 0);
  bytes.writeUInt32LE(frame.bodyBytes, 4);
  bytes[8] = frame.flags;
  bytes[9] = frame.nextSequence;
  bytes.writeDoubleLE(frame.scn, 10);
  bytes.set(frame.counters, countersAt);
  bytes.set(frame.note, frameHeadBytes);
  return bytes;
}

export interface FrameSink {
  /**
   * A frame begins. `body` is all of its body, or the first `wholeBodyBytesMax` bytes or more. A refusal's
   * body is always whole. The buffers are views of received chunks.
   */
  frame(frame: Frame, body: Buffer): void;
  body(bytes: Buffer): void;
  end(frame: Frame): void;
}

/** A body up to this size is delivered whole, so a dying server cannot leave half of it with the client. */
export const wholeBodyBytesMax = 65_536;

/** Splits a server's byte stream into frames, and streams long bodies. */
export class FrameReader {
  readonly #sink: FrameSink;
  #chunks: Buffer[] = [];
  #bytes = 0;
  /** The number of bytes that must be buffered before anything can be delivered. */
  #needed = frameHeadBytes;
  #streaming: Frame | undefined;
  #left = 0;

  constructor(sink: FrameSink) {
    this.#sink = sink;
  }

  get isInBody(): boolean {
    return this.#streaming !== undefined;
  }

  /** Throws OBS_SQL_MALFORMED_PACKET. */
  push(chunk: Buffer): void {
    let rest = chunk;
    while (rest.length > 0)
      rest = this.#streaming === undefined ? this.#begin(rest) : this.#stream(this.#streaming, rest);
  }

  /** Returns the bytes that it did not use. */
  #begin(chunk: Buffer): Buffer {
    if (this.#bytes + chunk.length < this.#needed) return this.#keep(chunk);
    let bytes = chunk;
    if (this.#bytes > 0) {
      bytes = Buffer.concat([...this.#chunks, chunk]);
      this.#chunks = [];
      this.#bytes = 0;
    }
    const noteBytes = bytes.readUInt32LE(0);
    const bodyBytes = bytes.readUInt32LE(4);
    const flags = bytes.readUInt8(8);
    const firstBytes = (flags & frameFlag.refused) === 0 ? Math.min(bodyBytes, wholeBodyBytesMax) : bodyBytes;
    if (noteBytes + firstBytes > sessionStateBytesMax)
      throw new ObError('OBS_SQL_MALFORMED_PACKET', { what: 'frame length' });
    const bodyAt = frameHeadBytes + noteBytes;
    this.#needed = bodyAt + firstBytes;
    if (bytes.length < this.#needed) return this.#keep(bytes);
    this.#needed = frameHeadBytes;
    const frame: Frame = {
      flags,
      nextSequence: bytes.readUInt8(9),
      scn: bytes.readDoubleLE(10),
      counters: bytes.subarray(countersAt, frameHeadBytes),
      note: noteBytes === 0 ? noBytes : bytes.subarray(frameHeadBytes, bodyAt),
      bodyBytes,
    };
    const body = bytes.subarray(bodyAt, bodyAt + bodyBytes);
    this.#left = bodyBytes - body.length;
    if (this.#left > 0) this.#streaming = frame;
    this.#sink.frame(frame, body);
    if (this.#left === 0) this.#sink.end(frame);
    return bytes.length > bodyAt + bodyBytes ? bytes.subarray(bodyAt + bodyBytes) : noBytes;
  }

  #keep(chunk: Buffer): Buffer {
    this.#chunks.push(chunk);
    this.#bytes += chunk.length;
    return noBytes;
  }

  #stream(frame: Frame, chunk: Buffer): Buffer {
    const piece = chunk.subarray(0, this.#left);
    this.#left -= piece.length;
    this.#sink.body(piece);
    if (this.#left === 0) {
      this.#streaming = undefined;
      this.#sink.end(frame);
    }
    return chunk.subarray(piece.length);
  }
}

export const noBytes: Buffer = Buffer.alloc(0);

/** Whether the session holds named locks. JSON escapes quotes in strings, so no value can match. */
export const holdsLocks = (state: Buffer): boolean => state.includes('"holdsLocks":true');

export const refusalSchema = z.object({
  why: z.string(),
  /** The SQL address of the tenant's leader at the same site, if the server knows it. */
  leader: z.string().nullable(),
  /** The request id was too low. The next one must be above this. */
  lastSequence: z.int().optional(),
});
export type Refusal = z.infer<typeof refusalSchema>;

export const replicaReportSchema = z.object({
  /** The tenant's incarnation; null if the server has no open replica of it. */
  identity: z.string().nullable(),
  /** Whether the replica leads at its site, holds a valid lease, and serves strong reads. */
  leads: z.boolean(),
  primary: z.boolean(),
  writable: z.boolean(),
  /** The role epoch; 0 on a follower. */
  epoch: z.number(),
  term: z.number(),
  /** The SCN that a weak read sees. */
  scn: z.number(),
  /** How long a read would have waited for the replica's worker thread by now. */
  stalledMs: z.number(),
  /** That thread has been on one request of this tenant for `longRequestMs`. */
  runsLong: z.boolean().optional(),
  leader: refusalSchema.shape.leader,
  /** The replica's wake is queued or running. */
  isWaking: z.boolean().optional(),
  /** The time from the loss of a site until its automatic failover begins. */
  failoverMs: z.number().optional(),
  /** A role change of the tenant is running at this site, or waits its turn in a failover there. */
  isChangingRole: z.boolean().optional(),
  /** A primary's leader has every commit that was acknowledged in this role epoch and later. */
  intactSince: z.number().optional(),
});
export type ReplicaReport = z.infer<typeof replicaReportSchema>;

/**
 * The server reports on the tenants in `ask`, and watches them from then on. It reports on another watched
 * tenant only if something besides its SCN has changed.
 */
export const watchProbeSchema = z.object({
  /** These tenants are in demand, and their reports need a current SCN. */
  ask: z.array(z.string()),
  /** Those of `ask` that must not be woken here, because another server does that. */
  spare: z.array(z.string()).optional(),
  /** The tenants to watch no longer. */
  forget: z.array(z.string()),
  /** False in the probes between two regular ones, which report only changes that the server knows of. */
  wantsChanges: z.boolean(),
  /**
   * With `offer`, the response says whether the server holds probes. With `now`, it comes when a watched
   * tenant has changed, or at a `release`. It may also come early, and be empty.
   */
  hold: z.enum(['offer', 'now']).optional(),
  /** A change of `stalledMs` counts when it crosses this value. */
  stalledMsMax: z.number(),
  /** Passwords to check early. */
  logins: z.array(earlyCheckSchema).max(probedLoginsMax).optional(),
});
export type WatchProbe = z.infer<typeof watchProbeSchema>;

const namedReports = z.array(z.tuple([z.string(), replicaReportSchema]));

/** A probe with `logins` also gets the status flags of each, or null where the login must wait. */
export const watchResponseSchema = z.union([
  namedReports.transform(reports => ({ reports, statuses: [], holds: false })),
  z.object({
    reports: namedReports,
    statuses: z.array(z.uint32().nullable()),
    holds: z.boolean().default(false),
  }),
]);

export const noReplica = (leader: string | null): ReplicaReport => ({
  identity: null,
  leads: false,
  primary: false,
  writable: false,
  epoch: 0,
  term: 0,
  scn: 0,
  stalledMs: 0,
  leader,
});
