/** Measures the log after the point where another history diverged from it: the exact loss of a failover. */
import { isObError, ObError } from '../../base/errors.ts';
import type { LogChunk, LogPosition, LogReader } from '../../base/log-access.ts';
import { type LogStreamId, type Lsn, lsn, type Scn } from '../../base/scalars.ts';
import { type ClogProblem, decodeChunk, isProblem } from '../../codec/clog.ts';
import { decodeEntries, type EntryPart } from '../../codec/clog-entry.ts';
import { transactionsOf } from '../../codec/entry-assembler.ts';
import { decodeRoleEntry, type RoleEntry } from '../../codec/role-entry.ts';
import type { LogSuffix } from '../../role/row.ts';
import { suffixReadBytes } from '../limits.ts';

/** Whether the log has that end of a group, checksum included; false when it was recycled. */
export async function passesThrough(log: LogReader, { lsn: at, checksum }: LogPosition): Promise<boolean> {
  const { end } = log.state();
  if (at >= end.lsn) return at === end.lsn && checksum === end.checksum;
  try {
    const { start } = await log.read(at, 1);
    return start.lsn === at && start.checksum === checksum;
  } catch (error) {
    if (isObError(error) && error.code === 'OBS_LOG_RECYCLED') return false;
    throw error;
  }
}

/**
 * `cut` is a group boundary of this log. It may be inside an entry, which then belongs to the suffix. Throws
 * OBS_LOG_RECYCLED if part of the suffix is gone.
 */
export async function countLogSuffix(log: LogReader, cut: LogPosition): Promise<LogSuffix> {
  const { end, stream } = log.state();
  let transactions = 0;
  let ofEntry: number | undefined;
  for (let at = cut.lsn; at < end.lsn;) {
    const chunk = await log.read(at, suffixReadBytes);
    for (const { kind, first, last, body } of partsOf(stream, chunk)) {
      if (first) ofEntry = transactionsOf(kind, body);
      if (last) transactions += ofEntry ?? (await transactionsAcross(log, cut.lsn));
    }
    at = chunk.end.lsn;
  }
  return { transactions, end };
}

/** The transactions of the entry that `at` lies in. If its first part is recycled, it counts as one. */
async function transactionsAcross(log: LogReader, at: Lsn): Promise<number> {
  const { beginLsn, stream } = log.state();
  for await (const group of groupsBackwards(log, at, beginLsn)) {
    const part = partsOf(stream, group).findLast(({ first }) => first);
    if (part !== undefined) return transactionsOf(part.kind, part.body);
  }
  return 1;
}

/** The end of the log without the groups that complete no entry: an unfinished entry's parts, and padding. */
export async function wholeEndOf(log: LogReader): Promise<LogPosition> {
  const { baseLsn, end, stream } = log.state();
  let whole = end;
  for await (const group of groupsBackwards(log, end.lsn, baseLsn)) {
    if (partsOf(stream, group).some(({ last }) => last)) break;
    whole = group.start;
  }
  return whole;
}

async function* groupsBackwards(log: LogReader, from: Lsn, downTo: Lsn): AsyncGenerator<LogChunk> {
  for (let at = from; at > downTo;) {
    const group = await log.read(lsn(at - 1), 1);
    yield group;
    at = group.start.lsn;
  }
}

/** Returns the final seal, or null. Only keep-alives follow a seal, so the last `suffixReadBytes` suffice. */
export async function finalSeal(log: LogReader): Promise<RoleEntry | null> {
  const { beginLsn, end, stream } = log.state();
  let seal: RoleEntry | null = null;
  for (let at = lsn(Math.max(beginLsn, end.lsn - suffixReadBytes)); at < end.lsn;) {
    const chunk = await log.read(at, suffixReadBytes);
    for (const { kind, first, last, body } of partsOf(stream, chunk)) {
      if (kind === 'keep-alive') continue;
      const entry = kind === 'role' && first && last ? decodeRoleEntry(body) : null;
      seal = entry !== null && 'event' in entry && entry.event === 'sealed' ? entry : null;
    }
    at = chunk.end.lsn;
  }
  return seal;
}

/**
 * No entry above this SCN changes the database; role entries and keep-alives do not. Only the last
 * `tailBytes` are read, so the last change may be earlier.
 */
export async function lastChangeScn(log: LogReader, tailBytes: number): Promise<Scn> {
  const { beginLsn, end, stream } = log.state();
  let changeScn: Scn | undefined;
  for (let at = lsn(Math.max(beginLsn, end.lsn - tailBytes)); at < end.lsn;) {
    const chunk = await log.read(at, tailBytes);
    changeScn ??= chunk.start.scn;
    for (const { kind, scn } of partsOf(stream, chunk)) if (kind === 'redo') changeScn = scn;
    at = chunk.end.lsn;
  }
  return changeScn ?? end.scn;
}

/** Unlike an `EntryAssembler`, this can start inside a split entry. */
const partsOf = (stream: LogStreamId, chunk: LogChunk): EntryPart[] =>
  checked(stream, decodeChunk(chunk)).flatMap(group => checked(stream, decodeEntries(group)));

function checked<T>(stream: LogStreamId, decoded: readonly T[] | ClogProblem): readonly T[] {
  if (!isProblem(decoded)) return decoded;
  throw new ObError('OBS_LOG_CORRUPT', { stream, lsn: decoded.lsn, what: decoded.what });
}
