/**
 * Validates a received chunk against the log it must continue, and truncates it at an SCN. Pure.
 *
 * Only the bytes are trusted: every group header is checked, and so is the checksum chain from the local log
 * end (D1, D7). Truncation is always at a group boundary, so the log remains a byte prefix of the source's
 * log.
 */
import { assert, must } from '../base/assert.ts';
import type { LogChunk, LogPosition } from '../base/log-access.ts';
import type { Lsn, Scn } from '../base/scalars.ts';
import { decodeChunk, type Group, isProblem, samePosition } from '../codec/clog.ts';

export type CutChunk =
  | {
      readonly kind: 'chunk';
      /** The wanted part of the chunk, which may be empty. */
      readonly chunk: LogChunk;
      /** The next group is past the SCN limit, so no more log is wanted. */
      readonly reachedUntil: boolean;
    }
  | {
      readonly kind: 'problem';
      readonly code: 'OBS_STANDBY_DIVERGED' | 'OBS_PEER_PROTOCOL';
      readonly message: string;
    };

/** Returns the groups of `chunk` with an SCN of at most `until`, if it continues a log that ends at `end`. */
export function cutChunk(chunk: LogChunk, end: LogPosition, until: Scn): CutChunk {
  if (chunk.start.lsn !== end.lsn) {
    if (holdsInsideGroup(chunk, end.lsn)) return forked(end.lsn);
    return {
      kind: 'problem',
      code: 'OBS_PEER_PROTOCOL',
      message: `received log starting at LSN ${chunk.start.lsn}, expected LSN ${end.lsn}`,
    };
  }
  if (!samePosition(chunk.start, end)) return forked(end.lsn);
  const groups = decodeChunk(chunk);
  if (isProblem(groups)) {
    return {
      kind: 'problem',
      code: 'OBS_PEER_PROTOCOL',
      message: `received corrupt log at LSN ${groups.lsn}: ${groups.what}`,
    };
  }
  if (chunk.end.scn <= until) return { kind: 'chunk', chunk, reachedUntil: chunk.end.scn === until };
  return { kind: 'chunk', chunk: cutAt(chunk, groups, until), reachedUntil: true };
}

/** True if a group of the source spans `at`. That is a local group boundary, so the histories differ. */
function holdsInsideGroup(chunk: LogChunk, at: Lsn): boolean {
  if (at <= chunk.start.lsn || at >= chunk.end.lsn) return false;
  const groups = decodeChunk(chunk);
  return !isProblem(groups) && groups.every(group => group.start.lsn !== at);
}

const forked = (at: Lsn): CutChunk => ({
  kind: 'problem',
  code: 'OBS_STANDBY_DIVERGED',
  message: `the logs of the source and this standby diverged before LSN ${at}`,
});

/** The groups of a checked chunk up to an SCN. */
export function cutAt(chunk: LogChunk, groups: readonly Group[], until: Scn): LogChunk {
  const kept = groups.filter(group => group.end.scn <= until);
  const end = kept.at(-1)?.end ?? chunk.start;
  return { start: chunk.start, end, bytes: chunk.bytes.subarray(0, end.lsn - chunk.start.lsn) };
}

/** Concatenates consecutive chunks. */
export function joinChunks(chunks: readonly LogChunk[]): LogChunk {
  const first = must(chunks[0], 'a chunk to join');
  const last = must(chunks.at(-1), 'a chunk to join');
  if (first === last) return first;
  const bytes = Buffer.concat(chunks.map(chunk => chunk.bytes));
  assert(last.end.lsn - first.start.lsn === bytes.length, 'joined chunks follow each other');
  return { start: first.start, end: last.end, bytes };
}
