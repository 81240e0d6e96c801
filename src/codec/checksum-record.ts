/**
 * The records of the page checksum file (`db/checksums`). Applied in order, they give the checksum of every
 * page as of the LSN of the last one. A record is, in little-endian:
 *
 *   magic 'OBPC' · version u32 · lsn u64 · databasePages u32 · count u32 ·
 *   count × (pgno u32 · checksum u32) · CRC-32 u32
 *
 * The CRC covers the tenant's incarnation, then the record, so another tenant's file is not readable. Pure.
 */
import { crc32 } from 'node:zlib';
import { type Lsn, lsn } from '../base/scalars.ts';

export interface ChecksumRecord {
  /** The checksums include all log entries that end at or before this LSN. */
  readonly lsn: Lsn;
  /** Checksums of pages above this are dropped. */
  readonly databasePages: number;
  /** Page numbers alternate with their checksums. */
  readonly entries: Int32Array;
}

const magic = 0x43_50_42_4f;
const version = 1;
const headerBytes = 24;

export function encodeChecksumRecord(record: ChecksumRecord, incarnation: string): Uint8Array {
  const crcAt = headerBytes + record.entries.byteLength;
  const bytes = new Uint8Array(crcAt + 4);
  const view = new DataView(bytes.buffer);
  view.setUint32(0, magic, true);
  view.setUint32(4, version, true);
  view.setBigUint64(8, BigInt(record.lsn), true);
  view.setUint32(16, record.databasePages, true);
  view.setUint32(20, record.entries.length / 2, true);
  new Int32Array(bytes.buffer, headerBytes, record.entries.length).set(record.entries);
  view.setUint32(crcAt, crc32(bytes.subarray(0, crcAt), crc32(incarnation)), true);
  return bytes;
}

/** Returns the record at `at` and the next offset; undefined at the end or for a torn or damaged record. */
export function decodeChecksumRecord(
  file: Uint8Array,
  at: number,
  incarnation: string,
): { readonly record: ChecksumRecord; readonly end: number } | undefined {
  if (at + headerBytes > file.length) return undefined;
  const view = new DataView(file.buffer, file.byteOffset + at, file.length - at);
  if (view.getUint32(0, true) !== magic || view.getUint32(4, true) !== version) return undefined;
  const crcAt = headerBytes + view.getUint32(20, true) * 8;
  if (crcAt + 4 > view.byteLength) return undefined;
  if (view.getUint32(crcAt, true) !== crc32(file.subarray(at, at + crcAt), crc32(incarnation)))
    return undefined;
  const entries = new Int32Array(new Uint8Array(file.subarray(at + headerBytes, at + crcAt)).buffer);
  const record = {
    lsn: lsn(Number(view.getBigUint64(8, true))),
    databasePages: view.getUint32(16, true),
    entries,
  };
  return { record, end: at + crcAt + 4 };
}
