/**
 * Transactions that queue for the writer share a log write. The engine's clock stands still unless a test
 * moves it.
 */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { gatherCommitsMax, gatherCommitsMs } from '../../../src/tenant/limits.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { outcomeOf, rows, run, runOnce, TenantSite } from '../../support/tenant-site.ts';

let site: TenantSite;
let clock: ManualClock;

beforeEach(async () => {
  clock = new ManualClock();
  site = await TenantSite.open({ engine: { clock } });
  await runOnce(site, 'CREATE TABLE t(a)');
  site.log.appended.length = 0;
});
afterEach(async () => {
  site.log.regain();
  const closing = site.close();
  // That ends the transaction that holds the writer.
  clock.advance(0);
  await closing;
  expect(site.fatal).toEqual([]);
});

const count = async () => (await rows(site.engine.openSession(), 'SELECT count(*) FROM t'))[0]?.[0];

/** Commits one transaction, and leaves the next holding the writer while `waiting` more queue for it. */
async function commitBefore(waiting: number) {
  const [first, holder, ...others] = Array.from({ length: 2 + waiting }, () => site.engine.openSession());
  const [begun, held] = [first, holder, ...others].map(each =>
    outcomeOf(each.begin('write', { pipelined: true })),
  );
  await begun;
  await run(first, 'INSERT INTO t VALUES (1)');
  const answered = vi.fn<(outcome: string) => string>(outcome => outcome);
  const committed = outcomeOf(first.commit()).then(answered);
  await held;
  await run(holder, 'INSERT INTO t VALUES (2)');
  return { committed, answered, holder };
}

test('the commits of a long queue are appended together, and all are kept', async () => {
  const append = vi.spyOn(site.stream, 'append');
  const appendedBefore: number[] = [];
  const transactions = Array.from({ length: gatherCommitsMax + 4 }, async () => {
    const session = site.engine.openSession();
    await session.begin('write', { pipelined: true });
    await run(session, 'INSERT INTO t VALUES (1)');
    appendedBefore.push(append.mock.calls.length);
    await session.commit();
  });
  await Promise.all(transactions);
  expect(appendedBefore).toEqual([0, 0, 0, 0, 0, 0, 0, 0, 8, 8, 10, 11]);
  expect(await count()).toBe(12);
});

test('a commit with a short queue behind it does not wait', async () => {
  expect(await (await commitBefore(1)).committed).toBe('done');
});

test.each([
  ['its time is over', async () => clock.advance(gatherCommitsMs)],
  ['another session reads it', async () => expect(await count()).toBe(1)],
  [
    'writes are drained',
    async () => {
      const drained = site.engine.drainWrites('a test', 0);
      clock.advance(0);
      await drained;
    },
  ],
])('a gathered commit is acknowledged only after it was appended, when %s', async (_, end) => {
  const { committed, answered } = await commitBefore(2);
  expect(site.log.appended).toEqual([]);
  expect(answered).not.toHaveBeenCalled();
  await end();
  expect(await committed).toBe('done');
  expect(site.log.appended).toHaveLength(1);
});

test('it fails cleanly if leadership ends, and is never appended', async () => {
  const { committed, holder } = await commitBefore(2);
  site.engine.leadershipEnded();
  expect(await committed).toBe('OBS_TENANT_NOT_LEADER');
  expect(await outcomeOf(holder.commit())).toBe('OBS_TENANT_TRANSACTION_ENDED');
  await site.engine.demote();
  await site.engine.promote();
  clock.advance(gatherCommitsMs);
  expect(site.log.appended).toEqual([]);
  expect(await count()).toBe(0);
});

test('it fails cleanly if the log refuses it', async () => {
  const { committed } = await commitBefore(2);
  site.log.refuseAppends(() => new ObError('OBS_LOG_LEASE_LOST', { stream: 1001 }));
  expect(await count()).toBe(0);
  expect(await committed).toBe('OBS_LOG_LEASE_LOST');
});
