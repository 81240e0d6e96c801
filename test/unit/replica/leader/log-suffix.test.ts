import { expect, test } from 'vitest';
import type { LogChunk, LogReader } from '../../../../src/base/log-access.ts';
import { lsn, proposalId, scn } from '../../../../src/base/scalars.ts';
import { blockHeaderBytes } from '../../../../src/codec/block-header.ts';
import { SlidingWindow } from '../../../../src/palf/window.ts';
import { countLogSuffix, wholeEndOf } from '../../../../src/replica/leader/log-suffix.ts';

const blockBytes = 16_384 + blockHeaderBytes;
const owner = { proposalId: proposalId(1), committedEnd: lsn(0) };

/** The groups of redo entries with these numbers of transactions. Each entry spans three groups. */
function groupsOf(...transactions: number[]): LogChunk[] {
  const groups: LogChunk[] = [];
  const start = { lsn: lsn(0), scn: scn(0), checksum: 0 };
  const window = new SlidingWindow(start, blockBytes, group => groups.push(group));
  for (const count of transactions) {
    const body = [Uint8Array.of(12, count), new Uint8Array(36_000).fill(1)];
    window.order({ kind: 'redo', body }, scn(0), owner);
  }
  window.startFlush(1, owner);
  return groups;
}

const logOf = (groups: readonly LogChunk[]): LogReader => ({
  state: () => ({ beginLsn: groups[0].start.lsn, baseLsn: groups[0].start.lsn, end: groups.at(-1).end }),
  read: async from => groups.find(({ end }) => end.lsn > from),
});

/** The distinct results for each group in turn. */
async function sweep<Result>(groups: LogChunk[], at: (index: number) => Promise<Result>): Promise<Result[]> {
  return [...new Set(await Promise.all(groups.map((_, index) => at(index))))];
}

test('an entry that the fork point lies in is lost with all its transactions', async () => {
  // The entries of a staged commit have no transaction, except one.
  const groups = groupsOf(3, 0, 5, 0);
  const lostFrom = async (index: number) =>
    (await countLogSuffix(logOf(groups), groups[index].start)).transactions;
  expect(await sweep(groups, lostFrom)).toEqual([8, 5, 0]);
});

test('an entry that was never completed is not lost, and one whose beginning is recycled counts once', async () => {
  const groups = groupsOf(3);
  const cut = groups[0].end;
  expect((await countLogSuffix(logOf(groups.slice(0, -1)), cut)).transactions).toBe(0);
  expect((await countLogSuffix(logOf(groups.slice(1)), cut)).transactions).toBe(1);
});

test('the whole entries of a log end before the parts of an unfinished one', async () => {
  const groups = groupsOf(1, 1);
  const wholeAt = async (index: number) => (await wholeEndOf(logOf(groups.slice(0, index + 1)))).lsn;
  expect(await sweep(groups, wholeAt)).toEqual([0, groupsOf(1).at(-1)?.end.lsn, groups.at(-1)?.end.lsn]);
});
