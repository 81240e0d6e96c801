import { expect, test, vi } from 'vitest';
import { lsn, proposalId, scn } from '../../../../src/base/scalars.ts';
import { blockHeaderBytes } from '../../../../src/codec/block-header.ts';
import { SlidingWindow } from '../../../../src/palf/window.ts';
import { RoleTarget } from '../../../../src/replica/leader/role-target.ts';

/** A diverged standby whose log ends inside an entry. `receive` brings those parts again. */
function standby(canTruncate: boolean) {
  const groups = [];
  const owner = { proposalId: proposalId(1), committedEnd: lsn(0) };
  const start = { lsn: lsn(0), scn: scn(0), checksum: 0 };
  const window = new SlidingWindow(start, 16_384 + blockHeaderBytes, group => groups.push(group));
  window.order({ kind: 'redo', body: [new Uint8Array(36_000).fill(1)] }, scn(0), owner);
  window.startFlush(1, owner);
  let { end } = groups[0];
  const flashback = vi.fn(async () => (end = canTruncate ? start : end));
  const log = {
    state: () => ({ baseLsn: start.lsn, end, accessMode: 'RAW_WRITE' }),
    read: async from => groups.find(group => group.end.lsn > from),
    changeMode: vi.fn(),
    flashback,
  };
  const target = new RoleTarget({
    replica: {
      log,
      engine: { state: () => ({ mode: 'follower' }) },
      apply: { setDelay: vi.fn(), start: vi.fn() },
      settled: vi.fn(),
    },
    term: { race: work => work, mustLast: vi.fn() },
    pull: { isDiverged: true, start: vi.fn(), stop: vi.fn() },
  });
  return { target, flashback, receive: () => (end = groups[0].end) };
}

test.for([
  ['removed nothing is not repeated', false, 1],
  ['removed an unfinished entry is repeated if its parts return', true, 2],
])('a truncation that %s', async ([, canTruncate, truncations]) => {
  const { target, flashback, receive } = standby(canTruncate);
  await target.dropUnfinishedEntry();
  receive();
  await target.dropUnfinishedEntry();
  expect(flashback).toHaveBeenCalledTimes(truncations);
});
