import { expect, test, vi } from 'vitest';
import { NeededLog } from '../../../../src/replica/leader/needed-log.ts';
import { forkKeepMs } from '../../../../src/replica/rejoin/limits.ts';

const idle = { fenced: null, sealed: null, operation: null, switchoverStatus: 'NORMAL', unfenced: null };
const logEnd = 9_000;

function neededLog(row: object, followers: readonly object[], nowMicros: number, pull = {}): NeededLog {
  const leader = {
    serves: true,
    role: { view: () => ({ row: { ...idle, ...row } }) },
    archive: { dest: null },
    pull: { archive: null, session: { connection: null }, ...pull },
  };
  const host = {
    siteId: 'b',
    clock: { wall: () => nowMicros },
    store: { followers: async () => followers },
    followers: () => followers,
    readers: () => [],
  };
  const replica = { log: { state: () => ({ end: { lsn: logEnd } }) } };
  return new NeededLog(leader, { host, record: {}, replica });
}

test('a new primary keeps its log for a week for the standbys of the old one (L12)', async () => {
  const row = {
    role: 'PRIMARY',
    opening: { kind: 'activate', time: 0, cut: { lsn: 5_000 } },
    replaced: { site: 'a' },
    siblings: [{ site: 'c', address: 'c:2882' }],
  };
  const oldPrimary = { site: 'a', ackedLsn: logEnd, appliedLsn: logEnd };
  const sibling = { site: 'c', ackedLsn: 4_000, appliedLsn: 3_000 };
  expect((await neededLog(row, [], 1).find()).from).toBe(0);
  expect(await neededLog(row, [oldPrimary], 1).find()).toEqual({ from: 0, sites: ['a', 'c', 'b'] });
  expect((await neededLog(row, [oldPrimary, sibling], 1).find()).from).toBe(3_000);
  expect((await neededLog(row, [oldPrimary], forkKeepMs * 1_000 + 1).find()).from).toBe(logEnd);
});

test('a cascaded standby holds log until its source stops reporting it (L12)', async () => {
  const standby = { site: 'c', ackedLsn: logEnd, appliedLsn: logEnd };
  const needed = neededLog({ role: 'PRIMARY', opening: null }, [standby], 1);
  await needed.serve('c', { downstream: Object.entries({ b: 0, d: 2_000 }) });
  expect((await needed.find()).from).toBe(2_000);
  expect((await needed.serve('c', { downstream: [] })).from).toBe(logEnd);
});

test('a standby names a new standby to its source once, and no primary or sibling', () => {
  const control = vi.fn(async () => null);
  const pull = { session: { serial: 1, connection: { control, peer: { site: 'a' } } } };
  const row = { role: 'STANDBY', openings: [{ site: 'old' }], siblings: [{ site: 'sibling' }] };
  const needed = neededLog(row, [], 1, pull);
  for (const site of ['a', 'old', 'sibling', 'c', 'c']) needed.noteLogin(site);
  expect(control.mock.calls).toEqual([['needed-log', { downstream: [['c', 0]] }]]);
});
