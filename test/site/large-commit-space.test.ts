/** Large commits of tenants that share a worker and a ledger, on a disk whose free space the test sets. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { ObError } from '../../src/base/errors.ts';
import { nodeClock } from '../../src/platform/clock.ts';
import { SpaceLedger } from '../../src/tenant/space/ledger.ts';
import { floorBytes } from '../../src/tenant/space/limits.ts';
import { outcomeOf, rows, run, TenantSite } from '../support/tenant-site.ts';
import { until } from '../support/wait.ts';

const stagedFromBytes = 200_000;
const fill = `WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 1000)
  INSERT INTO item SELECT randomblob(1000) FROM s`;
const small = 'INSERT INTO item VALUES (1)';

/** There is room for one `fill`, and not for two. */
async function open() {
  const disk = { freeBytes: floorBytes + 3_500_000 };
  const space = new SpaceLedger(nodeClock, async () => disk.freeBytes);
  const claims = vi.spyOn(space, 'claim');
  const engine = { space, limits: { stagedFromBytes } };
  const first = await TenantSite.open({ engine });
  const second = await TenantSite.open({ engine, pool: first.pool });
  onTestFinished(async () => {
    for (const site of [second, first]) await site.close();
    expect([...first.fatal, ...second.fatal]).toEqual([]);
  });
  for (const site of [first, second]) await run(site.engine.openSession(), 'CREATE TABLE item (body)');
  const count = async (site: TenantSite) =>
    (await rows(site.engine.openSession(), 'SELECT count(*) FROM item'))[0]?.[0];
  /** Leaves the first tenant in the middle of its entries. */
  const occupy = async () => {
    const before = first.log.appended.length;
    first.log.hold();
    const outcome = outcomeOf(run(first.engine.openSession(), fill));
    await until('the first entries', () => first.log.appended.length > before);
    return { outcome };
  };
  const untilSecondWaits = () => until('the second claim', () => claims.mock.calls.length === 2);
  return { disk, claims, first, second, count, occupy, untilSecondWaits };
}

test('a commit without room writes nothing until its turn, and its tenant can be read meanwhile', async () => {
  const { first, second, count, occupy, untilSecondWaits } = await open();
  const { outcome } = await occupy();
  const entries = second.log.appended.length;
  const waiting = outcomeOf(run(second.engine.openSession(), fill));
  await untilSecondWaits();
  expect(await count(second)).toBe(0);
  expect(second.log.appended).toHaveLength(entries);
  await first.log.release();
  expect([await outcome, await waiting]).toEqual(['done', 'done']);
  expect([await count(first), await count(second)]).toEqual([1_000, 1_000]);
  // The next commit needed the space of the log.
  expect(first.checkpoints).not.toEqual([]);
});

test.each(['statement', 'transaction', 'role change'])('the wait ends with an interrupted %s', async what => {
  const { first, second, count, occupy, untilSecondWaits } = await open();
  const { outcome } = await occupy();
  const session = second.engine.openSession();
  if (what === 'transaction') {
    await session.begin('write');
    await run(session, fill);
  }
  const waiting = outcomeOf(what === 'transaction' ? session.commit() : run(session, fill));
  await untilSecondWaits();
  if (what === 'role change') await second.engine.drainWrites('a switchover', 0);
  else session.interrupt(new ObError('OBS_SQL_INTERRUPTED'));
  expect(await waiting).toBe(what === 'role change' ? 'OBS_TENANT_UNDONE' : 'OBS_SQL_INTERRUPTED');
  second.engine.resumeWrites();
  await run(session, small);
  expect(await count(second)).toBe(1);
  await first.log.release();
  expect(await outcome).toBe('done');
});

test('a commit that meets a full disk fails, and gives its pages back without another write', async () => {
  const { disk, claims, first, count, occupy } = await open();
  const { databasePages } = first.engine.state();
  const { outcome } = await occupy();
  const refused = vi.spyOn(claims.mock.calls[0]![1], 'onRefused');
  disk.freeBytes = 0;
  await until('the refusal', () => refused.mock.calls.length > 0);
  await first.log.release();
  expect(await outcome).toBe('OBS_TENANT_NO_ROOM');
  await until('the old size', () => first.engine.state().databasePages === databasePages);
  disk.freeBytes = 1e12;
  await run(first.engine.openSession(), fill);
  expect(await count(first)).toBe(1_000);
});
