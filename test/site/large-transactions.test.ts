/** Transactions near and beyond the size of one log entry, and the sessions beside them. */
import { hash } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { expect, onTestFinished, test, vi } from 'vitest';
import type * as Threads from '../../src/platform/thread.ts';
import { databasePath } from '../../src/tenant/database-path.ts';
import { outcomeOf, rows, run, TenantSite } from '../support/tenant-site.ts';

vi.mock('../../src/base/limits.ts', async real => ({ ...(await real()), entryBodyBytesMax: 500_000 }));
vi.mock('../../src/platform/thread.ts', async real => {
  const threads = await real<typeof Threads>();
  const execArgv = ['--import', new URL('../support/small-log-entries.ts', import.meta.url).href];
  const startThread: typeof threads.startThread = (name, base, options) =>
    threads.startThread(name, base, { ...options, execArgv });
  return { ...threads, startThread };
});

const tooLarge = 'OBS_LOG_ENTRY_TOO_LARGE';
const insert = (count: number, bytes = 300): string =>
  `WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < ${count})
    INSERT INTO item (n, body) SELECT 1, randomblob(${bytes}) FROM s`;
const overwrite = 'UPDATE item SET body = randomblob(300)';

/** A database of four times the limit, whose leader has logged none of its pages in this term. */
async function open() {
  const leader = await TenantSite.open();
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

test.each([insert(2_000), insert(20_000), overwrite, 'CREATE INDEX large ON item (body)'])(
  'writes before and after an oversized statement succeed: %s',
  async sql => {
    const { engine, expectEverywhere } = await open();
    const note = 'INSERT INTO note VALUES (1)';
    const outcomes = [note, note, sql, note].map(each => outcomeOf(run(engine.openSession(), each)));
    expect(await Promise.all(outcomes)).toEqual(['done', 'done', tooLarge, 'done']);
    await expectEverywhere(6_000, 3);
  },
);

test.each([2, 8])('%i statements that fit only one by one all commit', async count => {
  const { engine, expectEverywhere } = await open();
  const outcomes = Array.from({ length: count }, () => outcomeOf(run(engine.openSession(), insert(1_000))));
  expect(await Promise.all(outcomes)).toEqual(Array(count).fill('done'));
  await expectEverywhere(6_000 + count * 1_000, 0);
});

test('open transactions of other sessions outlive an oversized commit', async () => {
  const { engine, session, expectEverywhere } = await open();
  const [optimistic, reader] = [engine.openSession(), engine.openSession()];
  await optimistic.begin('write', { optimistic: true });
  await run(optimistic, 'INSERT INTO note VALUES (1)');
  await reader.begin('read');
  await session.begin('write');
  await run(session, overwrite);
  expect(await outcomeOf(session.commit())).toBe(tooLarge);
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
])('only changed bytes of pages that stay in use count: %s', async (sql, items) => {
  const { session, expectEverywhere } = await open();
  await run(session, sql);
  await run(session, insert(1_000));
  await expectEverywhere(items + 1_000, 0);
});

test('a statement that never ends is stopped when it has grown the database by the limit', async () => {
  const { leader, session, expectEverywhere } = await open();
  expect(await outcomeOf(run(session, insert(1e12)))).toBe(tooLarge);
  expect(statSync(`${databasePath(leader.directory)}-wal`).size).toBeLessThan(4_000_000);
  await expectEverywhere(6_000, 0);
});

test('an oversized statement in a transaction is stopped', async () => {
  const { session, expectEverywhere } = await open();
  await session.begin('write');
  expect(await outcomeOf(run(session, insert(20_000)))).toBe(tooLarge);
  await session.rollback();
  await expectEverywhere(6_000, 0);
});

test('an update of more than the page cache is stopped before its last row', async () => {
  const { leader, session } = await open();
  for (let part = 0; part < 200; part++) await run(session, insert(110, 4_000));
  await leader.engine.close();
  const reopened = (await leader.openEngine()).openSession();
  const overflow = 'abs(-9223372036854775807 - (id = 28000))';
  expect(await outcomeOf(run(reopened, `UPDATE item SET n = ${overflow} WHERE id = 28000`))).toBe(
    'OBS_SQL_FAILED',
  );
  expect(await outcomeOf(run(reopened, `UPDATE item SET n = ${overflow}, body = randomblob(4000)`))).toBe(
    tooLarge,
  );
  await run(reopened, 'UPDATE item SET n = 2 WHERE id = 1');
  expect(await rows(reopened, 'SELECT sum(n) FROM item')).toEqual([[28_001]]);
});
