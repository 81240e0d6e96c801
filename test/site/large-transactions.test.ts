/** Transactions that take several log entries, and the sessions beside them. */
import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { ObError } from '../../src/base/errors.ts';
import { databasePath } from '../../src/tenant/database-path.ts';
import { outcomeOf, rows, run, TenantSite } from '../support/tenant-site.ts';
import { until } from '../support/wait.ts';

const stagedFromBytes = 500_000;
const insert = (count: number, bytes = 300): string =>
  `WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < ${count})
    INSERT INTO item (n, body) SELECT 1, randomblob(${bytes}) FROM s`;
const overwrite = 'UPDATE item SET body = randomblob(300)';

/** A database of four times `stagedFromBytes`, whose leader has logged none of its pages in this term. */
async function open() {
  const leader = await TenantSite.open({ engine: { limits: { stagedFromBytes } } });
  const follower = await TenantSite.open({ mode: 'follower' });
  onTestFinished(async () => {
    await Promise.all([leader.close(), follower.close()]);
    expect([...leader.fatal, ...follower.fatal]).toEqual([]);
  });
  const setup = leader.engine.openSession();
  await run(setup, 'CREATE TABLE item (id INTEGER PRIMARY KEY AUTOINCREMENT, n, body)');
  await run(setup, 'CREATE TABLE note (n)');
  for (let part = 0; part < 6; part++) await run(setup, insert(1_000));
  await leader.engine.close();
  const engine = await leader.openEngine();
  const session = engine.openSession();
  const expectEverywhere = async (items: number, notes: number): Promise<void> => {
    await leader.engine.checkpoint();
    await follower.follow(leader);
    await follower.engine.checkpoint();
    const files: string[] = [];
    for (const site of [leader, follower]) {
      const reader = site.engine.openSession({ internal: true });
      expect(await rows(reader, 'PRAGMA integrity_check')).toEqual([['ok']]);
      expect(await rows(reader, 'SELECT count(*), (SELECT count(*) FROM note) FROM item')).toEqual([
        [items, notes],
      ]);
      await site.engine.checkPages({ bytesPerSecond: 1e9 });
      await site.engine.close();
      files.push(hash('sha256', readFileSync(databasePath(site.directory))));
    }
    expect(files[0]).toBe(files[1]);
  };
  return { leader, engine, session, expectEverywhere };
}

test.each([
  [insert(20_000), 26_000],
  [overwrite, 6_000],
  ['CREATE INDEX large ON item (body)', 6_000],
  ['VACUUM', 6_000],
])('a large statement commits between other writes, in small entries: %s', async (sql, items) => {
  const { leader, engine, expectEverywhere } = await open();
  const note = 'INSERT INTO note VALUES (1)';
  const before = leader.log.appended.length;
  const outcomes = [note, note, sql, note].map(each => outcomeOf(run(engine.openSession(), each)));
  expect(await Promise.all(outcomes)).toEqual(['done', 'done', 'done', 'done']);
  const sizes = leader.log.appended.slice(before).map(({ body }) => Buffer.concat(body).length);
  expect(Math.max(...sizes)).toBeLessThan(stagedFromBytes);
  await expectEverywhere(items, 3);
});

test.each([2, 8])('%i statements that are large only together all commit', async count => {
  const { engine, expectEverywhere } = await open();
  const outcomes = Array.from({ length: count }, () => outcomeOf(run(engine.openSession(), insert(1_000))));
  expect(await Promise.all(outcomes)).toEqual(Array(count).fill('done'));
  await expectEverywhere(6_000 + count * 1_000, 0);
});

test('open transactions of other sessions outlive a large commit', async () => {
  const { engine, session, expectEverywhere } = await open();
  const [optimistic, reader] = [engine.openSession(), engine.openSession()];
  await optimistic.begin('write', { optimistic: true });
  await run(optimistic, 'INSERT INTO note VALUES (1)');
  await reader.begin('read');
  await session.begin('write');
  await run(session, overwrite);
  await session.commit();
  expect(session.inTransaction).toBe(false);
  await optimistic.commit();
  expect(await rows(reader, 'SELECT count(*) FROM note')).toEqual([[0]]);
  await reader.commit();
  await expectEverywhere(6_000, 1);
});

test.each([
  ['DELETE FROM item WHERE id > 500', 500],
  ['DELETE FROM item WHERE id % 13 = 0', 5_539],
  ['UPDATE item SET body = randomblob(300) WHERE id % 13 = 0', 6_000],
])('a statement that changes a part of many pages is replicated: %s', async (sql, items) => {
  const { session, expectEverywhere } = await open();
  await run(session, sql);
  await run(session, insert(1_000));
  await expectEverywhere(items + 1_000, 0);
});

test('an update of every row leaves the file at its size, and a VACUUM shrinks it', async () => {
  const { engine, session, expectEverywhere } = await open();
  const { databasePages } = engine.state();
  await run(session, overwrite);
  expect(engine.state().databasePages).toBe(databasePages);
  await run(session, 'DELETE FROM item WHERE id % 2 = 0');
  await run(session, 'VACUUM');
  expect(engine.state().databasePages).toBeLessThan(0.6 * databasePages);
  await expectEverywhere(3_000, 0);
});

test('a VACUUM right after a large one writes nothing', async () => {
  const { leader, session } = await open();
  await run(session, 'DELETE FROM item WHERE id % 2 = 0');
  await run(session, 'VACUUM');
  const before = leader.log.appended.length;
  await run(session, 'VACUUM');
  expect(leader.log.appended).toHaveLength(before);
});

test('checkpoints release log and restart the WAL while a large commit is written', async () => {
  const limits = { stagedFromBytes, walBytesMax: 400_000, checkpointSpacingMs: 0 };
  const site = await TenantSite.open({ engine: { limits } });
  onTestFinished(() => site.close());
  const session = site.engine.openSession();
  await run(session, 'CREATE TABLE item (id INTEGER PRIMARY KEY, n, body)');
  const walSizes: number[] = [];
  site.log.refuseAppends(() => void walSizes.push(site.engine.state().walBytes));
  await run(session, insert(60_000));
  expect(site.checkpoints.length).toBeGreaterThan(1);
  expect(Math.max(...walSizes)).toBeLessThan(9_000_000);
});

test('a transaction that begins behind a large commit sees it, and a read meanwhile does not', async () => {
  const { leader, engine, session, expectEverywhere } = await open();
  const [next, reader] = [engine.openSession(), engine.openSession()];
  await session.begin('write');
  await run(session, insert(20_000));
  const before = leader.log.appended.length;
  const committing = session.commit();
  const beginning = next.begin('write');
  await until(() => leader.log.appended.length > before);
  await reader.begin('read');
  await beginning;
  expect(await rows(next, 'SELECT count(*) FROM item')).toEqual([[26_000]]);
  expect(await rows(reader, 'SELECT count(*) FROM item')).toEqual([[6_000]]);
  await Promise.all([committing, next.commit(), reader.commit()]);
  await expectEverywhere(26_000, 0);
});

test('a COMMIT that the log refuses halfway gets its error, and ends the transaction', async () => {
  const { leader, session, expectEverywhere } = await open();
  await session.begin('write');
  await run(session, overwrite);
  let left = 10;
  leader.log.refuseAppends(() => (left-- === 0 ? new ObError('OBS_LOG_DISK_FULL', {}) : undefined));
  expect(await outcomeOf(session.commit())).toBe('OBS_LOG_DISK_FULL');
  expect(session.inTransaction).toBe(false);
  await run(session, 'INSERT INTO note VALUES (1)');
  await expectEverywhere(6_000, 1);
});
