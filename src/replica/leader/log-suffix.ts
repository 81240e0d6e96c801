/** Measures the log after the point where another history diverged from it: the exact loss of a failover. */
import { isObError, ObError } from '../../base/errors.ts';
import type { LogPosition, LogReader } from '../../base/log-access.ts';
import { type LogStreamId, lsn, type Scn } from '../../base/scalars.ts';
import { type ClogProblem, decodeChunk, isProblem } from '../../codec/clog.ts';
import { decodeEntries } from '../../codec/clog-entry.ts';
import { EntryAssembler } from '../../codec/entry-assembler.ts';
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

/** `cut` is a group boundary of this log. Throws OBS_LOG_RECYCLED if part of the suffix is gone. */
export async function countLogSuffix(log: LogReader, cut: LogPosition): Promise<LogSuffix> {
  const { end, stream } = log.state();
  const assembler = new EntryAssembler(cut);
  let transactions = 0;
  let at = cut.lsn;
  while (at < end.lsn) {
    const chunk = await log.read(at, suffixReadBytes);
    for (const entry of checked(stream, assembler.push(chunk.bytes))) transactions += entry.transactions;
    at = chunk.end.lsn;
  }
  return { transactions, end };
}

/** Returns the final seal, or null. Only keep-alives follow a seal, so the last `suffixReadBytes` suffice. */
export async function finalSeal(log: LogReader): Promise<RoleEntry | null> {
  const { beginLsn, end, stream } = log.state();
  let seal: RoleEntry | null = null;
  for (let at = lsn(Math.max(beginLsn, end.lsn - suffixReadBytes)); at < end.lsn;) {
    const chunk = await log.read(at, suffixReadBytes);
    // Not through an `EntryAssembler`: the read may start inside a split entry.
    for (const group of checked(stream, decodeChunk(chunk))) {
      for (const { kind, first, last, body } of checked(stream, decodeEntries(group))) {
        if (kind === 'keep-alive') continue;
        const entry = kind === 'role' && first && last ? decodeRoleEntry(body) : null;
        seal = entry !== null && 'event' in entry && entry.event === 'sealed' ? entry : null;
      }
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
    for (const group of checked(stream, decodeChunk(chunk)))
      for (const { kind, scn } of checked(stream, decodeEntries(group))) if (kind === 'redo') changeScn = scn;
    at = chunk.end.lsn;
  }
  return changeScn ?? end.scn;
}

function checked<T>(stream: LogStreamId, decoded: readonly T[] | ClogProblem): readonly T[] {
  if (!isProblem(decoded)) return decoded;
  throw new ObError('OBS_LOG_CORRUPT', { stream, lsn: decoded.lsn, what: decoded.what });
}
