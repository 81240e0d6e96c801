/**
 * Log groups: the unit in which the clog is written, verified and shipped.
 *
 * A group is a 40-byte header and a payload of entries (`clog-entry.ts`), all little-endian:
 *
 *   0 magic 'GR' u16 · 2 version u8 · 3 flags u8 (1 padding, 2 raw write) · 4 payload bytes u32
 *   8 proposal id u64 · 16 committed end u64 · 24 max SCN u64 · 32 chained payload checksum u32
 *   36 header checksum u32
 *
 * The chained checksum covers only payload bytes, from LSN 0 on, so a site that stores another site's groups
 * can rewrite `committedEnd` and the raw-write flag without forking the chain. Padding groups (at the end of
 * a block) leave the chain unchanged. The header checksum is seeded with the group's LSN. `committedEnd`
 * never exceeds the group's own start. It proves which earlier bytes were once durable, which is how the
 * scanner distinguishes corruption from a torn tail.
 *
 * Decoding never throws on untrusted bytes; it returns a problem. Maintains L1, L2 and L6.
 */
import { assert } from '../base/assert.ts';
import { groupBytesMax } from '../base/limits.ts';
import type { LogChunk, LogPosition } from '../base/log-access.ts';
import { type Lsn, lsn, type ProposalId, proposalId, type Scn, scn } from '../base/scalars.ts';
import { chainRange } from './checksum.ts';
import { readU64, viewOf, writeU64 } from './u64.ts';

export const groupHeaderBytes = 40;
const groupVersion = 1;
const groupMagic = 0x5247;
const flagPadding = 1;
const flagRawWrite = 2;

export interface GroupHeader {
  readonly padding: boolean;
  readonly rawWrite: boolean;
  readonly payloadBytes: number;
  /** Every site keeps the proposal of the primary that wrote the group. */
  readonly proposalId: ProposalId;
  /** The writing replica knew the log to be committed up to here. */
  readonly committedEnd: Lsn;
  readonly maxScn: Scn;
  /** The checksum is chained over all payloads up to and including this one. */
  readonly checksum: number;
}

export interface Group {
  readonly kind: 'group';
  readonly header: GroupHeader;
  readonly start: LogPosition;
  readonly end: LogPosition;
  /** The header and the payload, as a view into the decoded bytes. */
  readonly bytes: Uint8Array;
  readonly payload: Uint8Array;
}

export interface ClogProblem {
  readonly kind: 'problem';
  readonly lsn: Lsn;
  /** The group is well-formed so far, but more bytes are needed. */
  readonly incomplete: boolean;
  readonly what: string;
}

export const problem = (at: Lsn, what: string, incomplete = false): ClogProblem => ({
  kind: 'problem',
  lsn: at,
  what,
  incomplete,
});

const positionBytes = 8;
const uncheckedBytes = 4;
/**
 * The header's checksum covers the position and then the header, so a group in the wrong place is rejected.
 * All calls share this buffer, because every commit writes a header and every replica reads it.
 */
const placed = new Uint8Array(positionBytes + groupHeaderBytes);
const placedView = new DataView(placed.buffer);
const placedHeader = placed.subarray(positionBytes);
const headerView = new DataView(placed.buffer, positionBytes);

/** The checksum of the header that lies in `placed`, if it belongs at `at`. */
function placedChecksum(at: Lsn): number {
  writeU64(placedView, 0, at);
  return chainRange(0, placed, 0, placed.length - uncheckedBytes);
}

export function encodeGroupHeader(target: Uint8Array, at: Lsn, header: GroupHeader): void {
  assert(header.payloadBytes <= groupBytesMax - groupHeaderBytes, 'a group keeps to its size limit');
  assert(header.committedEnd <= at, 'a group knows commits before itself only');
  const view = headerView;
  view.setUint16(0, groupMagic, true);
  view.setUint8(2, groupVersion);
  view.setUint8(3, (header.padding ? flagPadding : 0) | (header.rawWrite ? flagRawWrite : 0));
  view.setUint32(4, header.payloadBytes, true);
  writeU64(view, 8, header.proposalId);
  writeU64(view, 16, header.committedEnd);
  writeU64(view, 24, header.maxScn);
  view.setUint32(32, header.checksum, true);
  view.setUint32(36, placedChecksum(at), true);
  target.set(placedHeader);
}

/** The header of a group that starts at `at`, from bytes `offset` on; checks the header alone. */
export function decodeGroupHeader(bytes: Uint8Array, offset: number, at: Lsn): GroupHeader | ClogProblem {
  if (bytes.length - offset < groupHeaderBytes) return problem(at, 'a group header is truncated', true);
  for (let index = 0; index < groupHeaderBytes; index++)
    placedHeader[index] = bytes[offset + index] as number;
  const view = headerView;
  if (view.getUint16(0, true) !== groupMagic) return problem(at, 'no group header at this position');
  if (view.getUint32(36, true) !== placedChecksum(at))
    return problem(at, 'the group header fails its checksum');
  const version = view.getUint8(2);
  if (version !== groupVersion) return problem(at, `the group has version ${version}, not ${groupVersion}`);
  const flags = view.getUint8(3);
  const payloadBytes = view.getUint32(4, true);
  const proposal = readU64(view, 8);
  const committedEnd = readU64(view, 16);
  const maxScn = readU64(view, 24);
  const sane =
    flags <= (flagPadding | flagRawWrite) &&
    payloadBytes <= groupBytesMax - groupHeaderBytes &&
    proposal > 0 &&
    committedEnd >= 0 &&
    committedEnd <= at &&
    maxScn >= 0;
  if (!sane) return problem(at, 'the group header has a field out of range');
  return {
    padding: (flags & flagPadding) !== 0,
    rawWrite: (flags & flagRawWrite) !== 0,
    payloadBytes,
    proposalId: proposalId(proposal),
    committedEnd: lsn(committedEnd),
    maxScn: scn(maxScn),
    checksum: view.getUint32(32, true),
  };
}

export const isZero = (bytes: Uint8Array): boolean => Buffer.alloc(bytes.length).equals(bytes);

/** The group at `offset`, which must continue the log that ends at `start`. */
export function decodeGroup(bytes: Uint8Array, offset: number, start: LogPosition): Group | ClogProblem {
  const header = decodeGroupHeader(bytes, offset, start.lsn);
  if ('kind' in header) return header;
  const groupEnd = offset + groupHeaderBytes + header.payloadBytes;
  if (groupEnd > bytes.length) return problem(start.lsn, 'a group is truncated', true);
  const payload = bytes.subarray(offset + groupHeaderBytes, groupEnd);
  const expected = header.padding ? start.checksum : chainRange(start.checksum, payload, 0, payload.length);
  if (expected !== header.checksum) return problem(start.lsn, 'the payload fails the chained checksum');
  if (header.padding && !isZero(payload)) return problem(start.lsn, 'the padding is not empty');
  const ordered = header.padding ? header.maxScn === start.scn : header.maxScn > start.scn;
  if (!ordered) return problem(start.lsn, 'the SCN does not advance');
  return {
    kind: 'group',
    header,
    start,
    end: {
      lsn: lsn(start.lsn + groupHeaderBytes + header.payloadBytes),
      scn: header.maxScn,
      checksum: header.checksum,
    },
    bytes: bytes.subarray(offset, groupEnd),
    payload,
  };
}

/** All groups of `bytes`, which must be whole and continue the log that ends at `start`. */
export function decodeGroups(bytes: Uint8Array, start: LogPosition): readonly Group[] | ClogProblem {
  const groups: Group[] = [];
  let offset = 0;
  let position = start;
  while (offset < bytes.length) {
    const group = decodeGroup(bytes, offset, position);
    if (group.kind === 'problem') return group;
    groups.push(group);
    offset += group.bytes.length;
    position = group.end;
  }
  return groups;
}

export const isProblem = (value: object): value is ClogProblem => 'kind' in value && value.kind === 'problem';

/** Checks a chunk against itself: every group, and that it ends where it says. Returns its groups. */
export function decodeChunk(chunk: LogChunk): readonly Group[] | ClogProblem {
  const groups = decodeGroups(chunk.bytes, chunk.start);
  if (isProblem(groups)) return groups;
  const end = groups.at(-1)?.end ?? chunk.start;
  return samePosition(end, chunk.end)
    ? groups
    : problem(end.lsn, 'a chunk does not end at its declared position');
}

export const samePosition = (a: LogPosition, b: LogPosition): boolean =>
  a.lsn === b.lsn && a.scn === b.scn && a.checksum === b.checksum;

/**
 * A copy of a group with the two fields a storing site owns rewritten: its own committed end, and the
 * raw-write flag. Payload, proposal id, SCN and chained checksum stay.
 */
export function adoptGroup(group: Group, committedEnd: Lsn): Uint8Array {
  const bytes = new Uint8Array(group.bytes);
  encodeGroupHeader(bytes, group.start.lsn, { ...group.header, committedEnd, rawWrite: true });
  return bytes;
}

export const committedEndOf = (group: Uint8Array): number => readU64(viewOf(group), 16);

/** A copy of a whole group that starts at `at`, with another committed end. Everything else stays. */
export function withCommittedEnd(group: Uint8Array, at: Lsn, committedEnd: Lsn): Uint8Array {
  const header = decodeGroupHeader(group, 0, at);
  assert(!isProblem(header), 'a group that was checked has a header');
  const bytes = new Uint8Array(group);
  encodeGroupHeader(bytes, at, { ...header, committedEnd });
  return bytes;
}

/** A padding group that starts at `start` and takes `bytes` bytes, header included. */
export function paddingGroup(
  start: LogPosition,
  bytes: number,
  owner: { readonly proposalId: ProposalId; readonly committedEnd: Lsn },
): Uint8Array {
  assert(bytes >= groupHeaderBytes, 'padding has room for its header');
  const group = new Uint8Array(bytes);
  encodeGroupHeader(group, start.lsn, {
    padding: true,
    rawWrite: false,
    payloadBytes: bytes - groupHeaderBytes,
    proposalId: owner.proposalId,
    committedEnd: owner.committedEnd,
    maxScn: start.scn,
    checksum: start.checksum,
  });
  return group;
}
