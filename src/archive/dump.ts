/**
 * Decodes archive objects into plain values for `obstandby dump`: manifests, segments with their groups,
 * backup records and chunks, and the small text objects that identify a directory and the head of its chain.
 */
import { zstdDecompressSync } from 'node:zlib';
import { backupPieceBytes, snapshotPieceBytesMax } from '../base/limits.ts';
import { decodeBackup } from '../codec/backup.ts';
import { decodeGroups, isProblem } from '../codec/clog.ts';
import { decodeEntries } from '../codec/clog-entry.ts';
import { decodeManifest } from '../codec/manifest.ts';
import { decodeSegment, type SegmentHeader } from '../codec/segment.ts';
import { decodeFormat } from './archive-format.ts';
import { type ArchiveKey, keyIdOf } from './encryption.ts';
import { decodeStamp } from './identity/stamps.ts';
import { sha256 } from './segment-file.ts';
import { decodeSiteReport } from './site-reports.ts';
import { decodeRecordObject } from './record-objects.ts';
import { decodeMarker, decodeWatermark } from './watermark/format.ts';

interface Dumped {
  /** Damage has the kind `problem`. */
  readonly kind: string;
  readonly [detail: string]: unknown;
}

const zstdStart = Buffer.from([0x28, 0xb5, 0x2f, 0xfd]);
const sqliteStart = Buffer.from('SQLite format 3\0');
/** A piece is closed by what makes it long enough. */
const pieceBytesMax = backupPieceBytes + snapshotPieceBytesMax;
const textBytesMax = 65_536;

export function dumpArchiveObject(bytes: Uint8Array, key?: ArchiveKey): Dumped | undefined {
  if (zstdStart.equals(bytes.subarray(0, zstdStart.length))) return dumpPiece(bytes);
  switch (new TextDecoder().decode(bytes.subarray(0, 4))) {
    case 'OBMF':
      return decodeManifest(bytes);
    case 'OBBK':
      return decodeBackup(bytes);
    case 'OBEN':
      return dumpEncrypted(bytes, key);
    case 'OBSG':
      return dumpSegment(bytes);
    default:
      return dumpText(bytes);
  }
}

function dumpEncrypted(bytes: Uint8Array, key: ArchiveKey | undefined): Dumped | undefined {
  const stored = { keyId: keyIdOf(bytes), storedBytes: bytes.length };
  if (key === undefined) return { kind: 'encrypted', ...stored };
  const plain = key.decrypt(bytes);
  if (plain !== undefined) return dumpArchiveObject(plain);
  const why = key.id === stored.keyId ? 'decryption failed' : `the key file holds another key, ${key.id}`;
  return { kind: 'problem', ...stored, why };
}

const headPattern = /^[1-9]\d{0,15}\n$/;
const idPattern = /^[\da-f-]{36}\n$/;

/** `format` or a tenant's pointer, which agree; `head`; a marker, a watermark, a stamp, a flag or the id. */
function dumpText(bytes: Uint8Array): Dumped | undefined {
  const records = bytes[0] === 0x7b ? decodeRecordObject(bytes) : undefined;
  if (records !== undefined) return { kind: records.magic.replace('obstandby ', ''), ...records };
  const report = bytes[0] === 0x7b ? decodeSiteReport(bytes) : undefined;
  if (report !== undefined) return report;
  if (bytes.length > textBytesMax) return undefined;
  const quiet = decodeMarker(bytes) ?? decodeWatermark(bytes);
  if (quiet !== undefined) return { ...quiet };
  const format = decodeFormat(bytes);
  if (format !== undefined) return { kind: 'format', ...format };
  const stamp = decodeStamp(bytes);
  if (stamp !== undefined) return { kind: 'stamp', stamp };
  const text = new TextDecoder().decode(bytes);
  if (/^(Manifests|Purges) here may .*\n$/.test(text)) return { kind: 'flag', text: text.trim() };
  if (idPattern.test(text)) return { kind: 'archive-id', id: text.trim() };
  return headPattern.test(text) ? { kind: 'head', manifest: Number(text) } : undefined;
}

function dumpPiece(bytes: Uint8Array): Dumped {
  const stored = { kind: 'backup-piece', storedBytes: bytes.length, sha256: sha256(bytes) };
  try {
    const raw = zstdDecompressSync(bytes, { maxOutputLength: pieceBytesMax });
    const isFirst = sqliteStart.equals(raw.subarray(0, sqliteStart.length));
    return { ...stored, rawBytes: raw.length, isFirst };
  } catch (error) {
    return { ...stored, kind: 'problem', why: whyNot(error) };
  }
}

const whyNot = (error: unknown): string => (error instanceof Error ? error.message : 'decompression failed');

function dumpSegment(bytes: Uint8Array): Dumped {
  const decoded = decodeSegment(bytes);
  if (decoded.kind !== 'segment') return decoded;
  const { header, body } = decoded;
  return { kind: 'segment', header, storedBytes: body.length, groups: dumpGroups(header, body) };
}

function dumpGroups(header: SegmentHeader, body: Uint8Array): object {
  let raw = body;
  try {
    if (header.compression === 'zstd')
      raw = zstdDecompressSync(body, { maxOutputLength: Math.max(1, header.rawBytes) });
  } catch (error) {
    return { kind: 'problem', why: whyNot(error) };
  }
  const groups = decodeGroups(raw, header.start);
  if (isProblem(groups)) return groups;
  return groups.map(group => {
    const entries = decodeEntries(group);
    return {
      start: group.start.lsn,
      end: group.end.lsn,
      ...group.header,
      entries: isProblem(entries)
        ? entries
        : entries.map(({ kind, first, last, scn, endLsn, body: entryBody }) => ({
            kind,
            first,
            last,
            scn,
            endLsn,
            bodyBytes: entryBody.length,
          })),
    };
  });
}
