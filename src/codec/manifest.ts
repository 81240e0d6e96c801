/**
 * A manifest is one link in an archive's chain; this file also defines the state that a chain folds to. The
 * envelope (magic, version, lengths, checksum) is binary. The content is compressed JSON, which an operator
 * can read with `obstandby dump`. From version 2, a small segment may follow. The chain's hashes leave it
 * out, so that a purge can remove it.
 *
 * Decoding never throws: untrusted or damaged bytes return a problem. `archive/chain/chain-core.ts` checks
 * that a manifest is a valid successor of the earlier ones.
 */
import { crc32, zstdCompressSync, zstdDecompressSync } from 'node:zlib';
import { z } from 'zod';
import { assert } from '../base/assert.ts';
import type { LogStreamId, Lsn, RoleEpoch, Scn, WallMicros } from '../base/scalars.ts';
import { branded, hash, key, type Parsed, position, whole } from './archive-schema.ts';
import { manifestBytesMax } from './limits.ts';

/** Only manifests that depend on inline log have this version. Others keep version 1. */
const inlineVersion = 2;
/** Every manifest of a prunable chain has this version. */
const prunableVersion = 3;
const namesInlineLog = /"inManifest":|"copiesIn":|\/manifest\/\d{20}"/;
const magic = 0x464d424f; // "OBMF"
const envelopeBytes = 24;

const text = z.string().max(256);
const comment = z.string().max(4096);
const epoch = branded<RoleEpoch>();
const wall = branded<WallMicros>();

/** A range of log. `end` is below the object's own end if a later epoch has truncated it. */
const segment = z.strictObject({
  key,
  sha256: hash,
  storedBytes: whole,
  roundId: whole,
  pieceId: whole,
  epoch,
  start: position,
  end: position,
  /** It follows the manifest of this number. It moves to `key` before that one is deleted. */
  inManifest: whole.min(1).optional(),
  /** It was merged from inline segments, whose bytes are still in this range of manifests. */
  copiesIn: z.strictObject({ first: whole.min(1), last: whole.min(1) }).optional(),
});
export type SegmentRecord = Parsed<typeof segment>;

/**
 * A role epoch takes over the archive. `cut`, if known, is where the epoch begins. Older log above it is not
 * part of the epoch's history.
 */
const claim = z.strictObject({ epoch, siteId: text, operationId: text, cut: position.nullable() });
export type ClaimRecord = Parsed<typeof claim>;

/** The exact end of an epoch, written by a switchover. Only a claim may follow. */
const seal = position.extend({ epoch, switchoverId: text });
export type SealRecord = Parsed<typeof seal>;

const record = z.discriminatedUnion('kind', [
  z.strictObject({ kind: z.literal('claim'), ...claim.shape }),
  z.strictObject({ kind: z.literal('sealed'), ...seal.shape }),
  z.strictObject({
    kind: z.literal('roundStarted'),
    roundId: whole,
    start: position,
    /** The SCN of the first group, from which pieces are counted. */
    startScn: branded<Scn>(),
    basePieceId: whole,
    pieceSwitchMicros: whole.min(1),
  }),
  z.strictObject({
    kind: z.literal('roundEnded'),
    roundId: whole,
    status: z.enum(['STOP', 'INTERRUPTED']),
    comment,
  }),
  z.strictObject({ kind: z.literal('segmentsAdded'), segments: z.array(segment).min(1) }),
  /** One segment replaces adjacent ones, which may be deleted later. */
  z.strictObject({ kind: z.literal('segmentsMerged'), removed: z.array(key).min(2), by: segment }),
  /** Log that ends at or before `below` is no longer kept, nor are these objects. */
  z.strictObject({ kind: z.literal('purged'), below: branded<Lsn>(), keys: z.array(key) }),
  z.strictObject({ kind: z.literal('objectsDeleted'), keys: z.array(key).min(1) }),
]);
export type ManifestRecord = Parsed<typeof record>;

const round = z.strictObject({
  roundId: whole,
  status: z.enum(['BEGINNING', 'DOING', 'STOP', 'INTERRUPTED']),
  start: position,
  startScn: branded<Scn>(),
  startWall: wall,
  basePieceId: whole,
  usedPieceId: whole,
  pieceSwitchMicros: whole.min(1),
  end: position.nullable(),
  inputBytes: whole,
  outputBytes: whole,
  comment,
});
export type RoundRecord = Parsed<typeof round>;

/** `number` is the manifest that made the claim. */
const epochRecord = claim.extend({ number: whole, wall, sealed: seal.nullable() });
export type EpochRecord = Parsed<typeof epochRecord>;

/** The state of a chain as of one manifest. */
const state = z.strictObject({
  number: whole,
  wall,
  /** The epochs, oldest first. The last one owns the archive. */
  epochs: z.array(epochRecord),
  rounds: z.array(round),
  /** The segments in ascending order. Gaps occur only where a round ends. */
  segments: z.array(segment),
  /** History that a later epoch has truncated. */
  forked: z.array(segment),
  /** Objects the chain no longer needs, deleted after a grace period for readers of older manifests. */
  retired: z.array(z.strictObject({ key, wall })),
  /** The archived end. The archive holds all log of the last round below it. */
  end: position.nullable(),
});
export type ArchiveState = Parsed<typeof state>;

const manifestSchema = z.strictObject({
  number: whole.min(1),
  /** SHA-256 of the previous manifest object; zeros for number 1. */
  previousHash: hash,
  incarnation: text,
  stream: branded<LogStreamId>(),
  epoch,
  siteId: text,
  /** Identifies the writing process, so that it recognises its own manifests. */
  nonce: text,
  wall,
  /** The newest manifest, up to this one, that carries a full state. */
  fullAt: whole.min(1),
  /** Only in a prunable chain: a purge has given up the manifests below this number. */
  keptFrom: whole.min(1).optional(),
  records: z.array(record).max(1024),
  /** The state after this manifest. Only some manifests carry it. */
  state: state.nullable(),
});
export type Manifest = Parsed<typeof manifestSchema>;

export const noHash = '0'.repeat(64);

export type ManifestDecoding =
  | { readonly kind: 'manifest'; readonly manifest: Manifest }
  | { readonly kind: 'newer'; readonly version: number }
  | { readonly kind: 'problem'; readonly why: string };

export function encodeManifest(manifest: Manifest): Uint8Array {
  assert(manifest.fullAt <= manifest.number, 'the last full state is not ahead');
  assert((manifest.state !== null) === (manifest.fullAt === manifest.number), 'a full state names itself');
  const json = JSON.stringify(manifest);
  const raw = new TextEncoder().encode(json);
  assert(raw.length <= manifestBytesMax, 'a manifest is bounded');
  const body = zstdCompressSync(raw);
  const bytes = new Uint8Array(envelopeBytes + body.length);
  const view = new DataView(bytes.buffer);
  view.setUint32(0, magic, true);
  if (manifest.keptFrom !== undefined) view.setUint16(4, prunableVersion, true);
  else view.setUint16(4, namesInlineLog.test(json) ? inlineVersion : 1, true);
  view.setUint32(8, raw.length, true);
  view.setUint32(12, body.length, true);
  view.setUint32(16, crc32(body), true);
  view.setUint32(20, crc32(bytes.subarray(0, 20)), true);
  bytes.set(body, envelopeBytes);
  return bytes;
}

/** Separates a stored manifest from the segment that follows it, which is empty if there is none. */
export function splitManifest(bytes: Uint8Array): {
  readonly manifest: Uint8Array;
  readonly inline: Uint8Array;
} {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const mayHaveLog = bytes.length >= envelopeBytes && view.getUint16(4, true) >= inlineVersion;
  const end = mayHaveLog ? envelopeBytes + view.getUint32(12, true) : bytes.length;
  return { manifest: bytes.subarray(0, end), inline: bytes.subarray(end) };
}

export function decodeManifest(bytes: Uint8Array): ManifestDecoding {
  const problem = (why: string): ManifestDecoding => ({ kind: 'problem', why });
  if (bytes.length < envelopeBytes) return problem(`only ${bytes.length} bytes`);
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (view.getUint32(0, true) !== magic) return problem('not a manifest');
  if (view.getUint32(20, true) !== crc32(bytes.subarray(0, 20))) return problem('header checksum mismatch');
  const version = view.getUint16(4, true);
  if (version > prunableVersion) return { kind: 'newer', version };
  const rawBytes = view.getUint32(8, true);
  if (rawBytes > manifestBytesMax) return problem('too long');
  const body = splitManifest(bytes).manifest.subarray(envelopeBytes);
  if (body.length !== view.getUint32(12, true)) return problem('length');
  if (crc32(body) !== view.getUint32(16, true)) return problem('body checksum mismatch');
  let content: unknown;
  try {
    const raw = zstdDecompressSync(body, { maxOutputLength: Math.max(1, rawBytes) });
    if (raw.length !== rawBytes) return problem('wrong decompressed length');
    content = JSON.parse(raw.toString('utf8'));
  } catch (error) {
    return problem(error instanceof Error ? error.message : 'unreadable');
  }
  const parsed = manifestSchema.safeParse(content);
  if (!parsed.success) return problem(z.prettifyError(parsed.error).slice(0, 300));
  return { kind: 'manifest', manifest: parsed.data };
}
