/**
 * The meta image of a replica of a log stream: all durable consensus state except the log, always written as
 * a whole. Two copies are stored and written one after the other, so that one of them is always intact.
 *
 * Layout of a copy: magic 'OBLM' u32 · version u16 · zero u16 · sequence u64 · body bytes u32 · checksum u32
 * (over all but itself) · body, JSON. Decoding is strict: unknown versions and malformed bodies are problems,
 * never defaults (E5, M2, C1).
 */
import { assert } from '../base/assert.ts';
import { metaImageBytesMax, proposalErasMax } from '../base/limits.ts';
import type { ConfigVersion, LogPosition, ProposalEra } from '../base/log-access.ts';
import {
  type LogStreamId,
  type Lsn,
  logStreamId,
  lsn,
  type NodeId,
  type ProposalId,
  proposalId,
} from '../base/scalars.ts';
import { chain, checksum } from './checksum.ts';
import { type ClogProblem, problem } from './clog.ts';
import {
  type ConfigRecord,
  Malformed,
  need,
  reviveList,
  reviveNode,
  reviveObject,
  revivePosition,
  reviveRecord,
  reviveText,
  reviveVersion,
  reviveWhole,
} from './config-record.ts';
import { readU64, viewOf, writeU64 } from './u64.ts';

/** Version 4 added `leaseMs`. */
export const metaVersion = 4;
const metaMagic = 0x4d4c_424f; // 'OBLM'
const headBytes = 24;

/**
 * Why a replica neither votes nor leads until a leader has repaired it. `damaged`: durable log is lost or
 * corrupt. `rebuilding`: its log and database are being replaced by a copy from another replica.
 */
export type Impairment = 'damaged' | 'rebuilding';

export interface MetaImage {
  readonly stream: LogStreamId;
  readonly incarnation: string;
  readonly blockBytes: number;
  /** The replica's node. Its id is created with its data directory, so a wiped node gets a new one. */
  readonly self: NodeId;
  /** The highest ballot promised or used. */
  readonly promised: ProposalId;
  /** The longest granted lease that may still be valid, or 0. A restarted replica stays silent this long. */
  readonly leaseMs: number;
  /**
   * The newest proposal whose leader this replica followed from its start: the log holds what that leader
   * began with, and is a prefix of its log. The first key of log recency.
   */
  readonly accepted: ProposalId;
  readonly config: ConfigRecord;
  /** The flashbacks up to this version have been applied to the log. */
  readonly cutApplied: ConfigVersion;
  readonly history: readonly ProposalEra[];
  /** The group boundary at or before `checkpointLsn`. Recovery scans from here. */
  readonly base: LogPosition;
  /** The database file holds exactly the log below this LSN. The log is never truncated before it. */
  readonly checkpointLsn: Lsn;
  /**
   * The log was durable at least up to here when this image was written, and no write before it has failed. A
   * scan that ends earlier has found corruption, not a crash.
   */
  readonly durableEnd: Lsn;
  /** A pending truncation, which recovery completes before it scans the log. */
  readonly truncateTo: LogPosition | null;
  readonly impaired: Impairment | null;
  /**
   * During a rebuild, the end of the log that is being replaced. Absent if that log was already damaged, or
   * if the image was stored without it.
   */
  readonly replacedEnd?: Lsn | undefined;
  /** Counts this replica's losses of durable log. An acknowledgement from before a loss is void. */
  readonly mendings: number;
  /** Tells this log's stamps from those of an earlier log in its directory. A stored image may lack it. */
  readonly createdAt?: number;
}

export function encodeMeta(image: MetaImage, sequence: number): Uint8Array {
  assert(image.history.length <= proposalErasMax, 'the proposal history is bounded');
  const body = Buffer.from(JSON.stringify(image), 'utf8');
  assert(headBytes + body.length <= metaImageBytesMax, 'a meta image keeps to its size limit');
  const bytes = new Uint8Array(headBytes + body.length);
  const view = viewOf(bytes);
  view.setUint32(0, metaMagic, true);
  view.setUint16(4, metaVersion, true);
  writeU64(view, 8, sequence);
  view.setUint32(16, body.length, true);
  bytes.set(body, headBytes);
  view.setUint32(20, metaChecksum(bytes), true);
  return bytes;
}

const metaChecksum = (bytes: Uint8Array): number =>
  chain(checksum(bytes.subarray(0, 20)), bytes.subarray(headBytes));

export interface DecodedMeta {
  readonly kind: 'meta';
  readonly sequence: number;
  readonly image: MetaImage;
}

/** An intact image from a newer release, which this release must neither read nor replace. */
export interface NewerMeta {
  readonly kind: 'newer-meta';
  readonly version: number;
}

/** Decodes one copy, and ignores any bytes after it. */
export function decodeMeta(bytes: Uint8Array): DecodedMeta | NewerMeta | ClogProblem {
  const bad = (what: string) => problem(lsn(0), what);
  if (bytes.length < headBytes) return bad('a meta image is truncated');
  const view = viewOf(bytes);
  if (view.getUint32(0, true) !== metaMagic) return bad('not a meta image');
  const bodyBytes = view.getUint32(16, true);
  if (headBytes + bodyBytes > Math.min(bytes.length, metaImageBytesMax))
    return bad('a meta image is truncated');
  const exact = bytes.subarray(0, headBytes + bodyBytes);
  if (view.getUint32(20, true) !== metaChecksum(exact)) return bad('the meta image fails its checksum');
  const version = view.getUint16(4, true);
  if (version > metaVersion) return { kind: 'newer-meta', version };
  if (version !== metaVersion) return bad(`the meta image has version ${version}, not ${metaVersion}`);
  const sequence = readU64(view, 8);
  if (sequence < 1) return bad('the meta image has no sequence number');
  try {
    return { kind: 'meta', sequence, image: reviveMeta(JSON.parse(text(exact.subarray(headBytes)))) };
  } catch (error) {
    if (error instanceof Malformed || error instanceof SyntaxError)
      return bad(`the meta image is malformed: ${error.message}`);
    throw error;
  }
}

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString('utf8');

function reviveMeta(value: unknown): MetaImage {
  const raw = reviveObject(value);
  const history = reviveList(raw['history']).map(era => ({
    proposalId: proposalId(reviveWhole(reviveObject(era)['proposalId'])),
    startLsn: lsn(reviveWhole(reviveObject(era)['startLsn'])),
  }));
  need(history.length <= proposalErasMax, 'the proposal history is too long');
  const impaired = raw['impaired'];
  need(impaired === null || impaired === 'damaged' || impaired === 'rebuilding', 'unknown impairment');
  return {
    stream: logStreamId(reviveWhole(raw['stream'])),
    incarnation: reviveText(raw['incarnation']),
    blockBytes: reviveWhole(raw['blockBytes']),
    self: reviveNode(raw['self']),
    promised: proposalId(reviveWhole(raw['promised'])),
    leaseMs: reviveWhole(raw['leaseMs']),
    accepted: proposalId(reviveWhole(raw['accepted'])),
    config: reviveRecord(raw['config']),
    cutApplied: reviveVersion(raw['cutApplied']),
    history,
    base: revivePosition(raw['base']),
    checkpointLsn: lsn(reviveWhole(raw['checkpointLsn'])),
    durableEnd: lsn(reviveWhole(raw['durableEnd'])),
    truncateTo: raw['truncateTo'] === null ? null : revivePosition(raw['truncateTo']),
    impaired,
    ...(raw['replacedEnd'] === undefined ? {} : { replacedEnd: lsn(reviveWhole(raw['replacedEnd'])) }),
    mendings: reviveWhole(raw['mendings']),
    ...(raw['createdAt'] === undefined ? {} : { createdAt: reviveWhole(raw['createdAt']) }),
  };
}
