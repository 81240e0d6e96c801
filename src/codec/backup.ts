/**
 * The record that describes a base backup made of chunks of a database file. Like a manifest, it is JSON in a
 * binary envelope (magic, version, checksum). Decoding never throws.
 */
import { crc32 } from 'node:zlib';
import { z } from 'zod';
import { assert } from '../base/assert.ts';
import { backupPiecesMax } from '../base/limits.ts';
import type { Lsn, ProposalId, WallMicros } from '../base/scalars.ts';
import { branded, hash, key, type Parsed, position, whole } from './archive-schema.ts';
import { manifestBytesMax, peerErasMax } from './limits.ts';

const backupVersion = 1;
const magic = 0x4b42424f; // "OBBK"
const envelopeBytes = 16;

const piece = z.strictObject({
  key,
  /** The hash of the stored bytes. */
  sha256: hash,
  /** The chunk's offset in the database file. */
  position: whole,
  rawBytes: whole.min(1).max(manifestBytesMax),
  storedBytes: whole,
});
export type BackupPiece = Parsed<typeof piece>;

const era = z.strictObject({ proposalId: branded<ProposalId>(), startLsn: branded<Lsn>() });
const schema = z.strictObject({
  backupId: z.string().min(1).max(128),
  incarnation: z.string().min(1).max(256),
  tenantName: z.string().max(256),
  siteId: z.string().max(256),
  wall: branded<WallMicros>(),
  pageBytes: whole.min(512).max(65_536),
  fileBytes: whole,
  /** A log that takes over the groups must have blocks of the same size. */
  blockBytes: whole.min(1),
  /** The eras up to `start`. A log that continues from there must not reuse a proposal id. */
  proposalHistory: z.array(era).max(peerErasMax),
  /** Replay begins here. */
  start: position,
  /** The copy is consistent from here on. */
  minimum: position,
  pieces: z.array(piece).max(backupPiecesMax),
});
export type BackupRecord = Parsed<typeof schema>;

export type BackupDecoding =
  | { readonly kind: 'backup'; readonly record: BackupRecord }
  | { readonly kind: 'newer'; readonly version: number }
  | { readonly kind: 'problem'; readonly why: string };

export function encodeBackup(record: BackupRecord): Uint8Array {
  assert(record.minimum.lsn >= record.start.lsn, 'a backup becomes consistent after it began');
  const body = new TextEncoder().encode(JSON.stringify(record));
  const bytes = new Uint8Array(envelopeBytes + body.length);
  const view = new DataView(bytes.buffer);
  view.setUint32(0, magic, true);
  view.setUint32(4, backupVersion, true);
  view.setUint32(8, body.length, true);
  view.setUint32(12, crc32(body, crc32(bytes.subarray(0, 12))), true);
  bytes.set(body, envelopeBytes);
  return bytes;
}

export function decodeBackup(bytes: Uint8Array): BackupDecoding {
  const problem = (why: string): BackupDecoding => ({ kind: 'problem', why });
  if (bytes.length < envelopeBytes) return problem(`only ${bytes.length} bytes`);
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (view.getUint32(0, true) !== magic) return problem('not a backup record');
  const body = bytes.subarray(envelopeBytes);
  if (view.getUint32(8, true) !== body.length) return problem('length');
  if (view.getUint32(12, true) !== crc32(body, crc32(bytes.subarray(0, 12)))) return problem('checksum');
  const version = view.getUint32(4, true);
  if (version > backupVersion) return { kind: 'newer', version };
  let content: unknown;
  try {
    content = JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(body));
  } catch (error) {
    return problem(error instanceof Error ? error.message : 'unreadable');
  }
  const parsed = schema.safeParse(content);
  if (!parsed.success) return problem(z.prettifyError(parsed.error).slice(0, 300));
  return { kind: 'backup', record: parsed.data };
}
