/**
 * Log entries, which make up the payload of a group. An entry is a header and a body, or part of a body:
 *
 *   varint(body bytes × 8 + flags: 1 first part, 2 last part) ·
 *   varint(SCN − SCN of the previous entry in this group; 0 for the group's first) · kind u8, never 0 · body
 *
 * SCNs are relative to the previous entry, not to the group's maximum, so that an entry's size, and hence its
 * LSN, is known as soon as it is ordered, while its group is still open. The last entry has the group's max
 * SCN.
 *
 * A body that does not fit in a group is split. The parts are consecutive, each has its own SCN, and together
 * they count as one entry with the SCN of the last. Decoding never throws on untrusted bytes.
 */
import type { EntryKind } from '../base/log-access.ts';
import { type Lsn, lsn, type Scn, scn } from '../base/scalars.ts';
import { type ClogProblem, type Group, groupHeaderBytes, problem } from './clog.ts';
import { type Cursor, readVarint, writeVarint } from './varint.ts';

const kindCodes = { redo: 1, 'keep-alive': 2, role: 3 } as const satisfies Record<EntryKind, number>;
const kindsByCode: readonly (EntryKind | undefined)[] = [undefined, 'redo', 'keep-alive', 'role'];
const flagFirst = 1;
const flagLast = 2;

/** An upper bound on the size of an entry header. */
export const entryHeadBytesMax = 17;

export interface EntryPart {
  readonly kind: EntryKind;
  readonly first: boolean;
  readonly last: boolean;
  readonly scn: Scn;
  /** The LSN just after its body. */
  readonly endLsn: Lsn;
  readonly body: Uint8Array;
}

export interface EntryHead {
  readonly kind: EntryKind;
  readonly first: boolean;
  readonly last: boolean;
  readonly bodyBytes: number;
  /** The SCN minus that of the previous entry in the group; 0 for the first. */
  readonly scnStep: number;
}

export function writeEntryHead(target: Uint8Array, offset: number, head: EntryHead): number {
  const flags = (head.first ? flagFirst : 0) | (head.last ? flagLast : 0);
  const stepAt = writeVarint(target, offset, head.bodyBytes * 8 + flags);
  const kindAt = writeVarint(target, stepAt, head.scnStep);
  target[kindAt] = kindCodes[head.kind];
  return kindAt + 1;
}

export function decodeEntries(group: Group): readonly EntryPart[] | ClogProblem {
  if (group.header.padding) return [];
  const { payload, start, header } = group;
  const payloadLsn = start.lsn + groupHeaderBytes;
  const cursor: Cursor = { bytes: payload, offset: 0, end: payload.length };
  const parts: { -readonly [Field in keyof EntryPart]: EntryPart[Field] }[] = [];
  // Only the last entry's SCN is stored. The others are derived from it once all steps have been read.
  let steps = 0;
  while (cursor.offset < cursor.end) {
    const sizeAndFlags = readVarint(cursor);
    const step = readVarint(cursor);
    const kind = kindsByCode[payload[cursor.offset++] ?? 0];
    const bodyLsn = lsn(payloadLsn + cursor.offset);
    if (sizeAndFlags < 0 || step < 0 || kind === undefined)
      return problem(bodyLsn, 'an entry header is malformed');
    const flags = sizeAndFlags & 7;
    const bodyBytes = Math.floor(sizeAndFlags / 8);
    if (flags > (flagFirst | flagLast) || bodyBytes > cursor.end - cursor.offset)
      return problem(bodyLsn, 'an entry is longer than its group');
    steps += step;
    if ((parts.length === 0) !== (step === 0) || header.maxScn - steps <= start.scn)
      return problem(bodyLsn, 'the SCN of an entry does not advance');
    cursor.offset += bodyBytes;
    parts.push({
      kind,
      first: (flags & flagFirst) !== 0,
      last: (flags & flagLast) !== 0,
      scn: scn(steps),
      endLsn: lsn(bodyLsn + bodyBytes),
      body: payload.subarray(cursor.offset - bodyBytes, cursor.offset),
    });
  }
  if (parts.length === 0) return problem(lsn(payloadLsn), 'a group has no entries');
  for (const part of parts) part.scn = scn(header.maxScn - steps + part.scn);
  return parts;
}
