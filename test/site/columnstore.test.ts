/** A columnstore on a real replica, through what replaces the replica's database or closes it. */
import { join } from 'node:path';
import { deserialize } from 'node:v8';
import { afterEach, expect, test } from 'vitest';
import { must } from '../../src/base/assert.ts';
import { isObError } from '../../src/base/errors.ts';
import type { NodeId } from '../../src/base/scalars.ts';
import { ReplicaStore } from '../../src/columnstore/replica-store.ts';
import { tailBytesMax } from '../../src/logstream/limits.ts';
import { tenantPaths } from '../../src/replica/storage/tenant-paths.ts';
import { copyApplied } from '../../src/replica/transfer/database-copy.ts';
import { withInternalSession } from '../../src/sql/internal-session.ts';
import { createInitialUsers } from '../../src/sql/users.ts';
import { rows, run, TenantNodes } from '../support/tenant-nodes.ts';

const opened: { close(): Promise<void> }[] = [];

afterEach(async () => {
  for (const each of opened.splice(0).reverse()) await each.close();
});

async function start(options: Parameters<typeof TenantNodes.start>[0]): Promise<TenantNodes> {
  const site = await TenantNodes.start(options);
  opened.push(site);
  return site;
}

/** It follows the node through restarts. */
function storeOn(site: TenantNodes, id: NodeId) {
  const { host, directory } = site.node(id);
  const store = new ReplicaStore({
    host,
    tenant: 'shop',
    server: id,
    directory: join(directory, 'columnstore'),
    databasePath: tenantPaths(directory, site.record.id).databaseFile,
    settings: { memoryBytes: 134_217_728, threads: 1 },
    replica: () => (site.node(id).isOpen ? site.node(id).userTenant.replica : undefined),
  });
  opened.push({ close: () => store.stop() });
  const query = async (sql: string): Promise<unknown> => {
    const { bytes } = await store.query(
      { sql, parameters: [], rowsMax: 1_000 },
      new AbortController().signal,
    );
    return (deserialize(bytes) as { rows: unknown }).rows;
  };
  return { store, query };
}

const withLearner = { count: 2, learners: [1] };
const learnerOf = (site: TenantNodes): NodeId => must(site.ids[1], 'the learner');

test('a flashback takes the rows that it removes out of the columnstore', async () => {
  const primary = await start({ site: 'here', count: 1 });
  const standby = await start({ site: 'there', ...withLearner, standbyOf: primary });
  const { store, query } = storeOn(standby, learnerOf(standby));
  const writer = await primary.writable();
  await run(writer, 'CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)');
  await run(writer, "INSERT INTO t VALUES (1, 'kept'), (2, 'kept')");
  const cut = writer.userTenant.log.state().end.scn;
  await run(writer, "REPLACE INTO t VALUES (2, 'lost'), (3, 'lost')");
  await run(writer, 'CREATE TABLE lost AS SELECT 1 AS a');
  await expect.poll(() => query("SELECT count(*) FROM t, lost WHERE v = 'lost'")).toEqual([[2]]);

  const { log, pull } = (await standby.led()).userTenant;
  await pull.close();
  await log.changeMode({ to: 'FLASHBACK', expectedModeVersion: log.state().modeVersion, referenceScn: cut });
  await log.flashback(cut);
  await expect
    .poll(() => query('FROM t ORDER BY id'))
    .toEqual([
      [1, 'kept'],
      [2, 'kept'],
    ]);
  expect(store.info()).toMatchObject({ tables: 1, problem: null });
});

test('a columnstore follows a rewind', async () => {
  const site = await start(withLearner);
  const { store, query } = storeOn(site, learnerOf(site));
  const leader = await site.writable();
  const { engine } = leader.userTenant;
  await withInternalSession(engine, {}, session => createInitialUsers(session, '', leader.host.random));
  await run(
    leader,
    'CREATE TABLE t AS WITH s(a) AS (SELECT 1 UNION SELECT a + 1 FROM s LIMIT 5000) SELECT a FROM s',
  );
  const path = join(leader.directory, 'past.db');
  await copyApplied(leader.userTenant, { path });
  await run(leader, 'DELETE FROM t WHERE a > 9');
  await run(leader, 'CREATE TABLE later AS SELECT 1 AS b');
  await expect.poll(() => query('SELECT count(*) FROM t, later')).toEqual([[9]]);
  await engine.rewindTo(path, engine.state().readableScn);
  await expect.poll(() => query('SELECT count(*) FROM t')).toEqual([[5000]]);
  expect(await store.verify()).toMatchObject({ tables: 1, different: [] });
});

test('a rebuild of the replica brings the columnstore up to date without loading it again', async () => {
  const site = await start({ ...withLearner, settings: { logDiskBytesMax: 1_048_576 } });
  const { store, query } = storeOn(site, learnerOf(site));
  const leader = await site.writable();
  await run(leader, 'CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)');
  await run(leader, "INSERT INTO t VALUES (1, 'deleted while it is away')");
  await expect.poll(() => query('SELECT id FROM t')).toEqual([[1]]);

  await site.node(learnerOf(site)).close();
  await expect(query('FROM t')).rejects.toMatchObject({ code: 'OBS_COLUMNSTORE_NOT_READY' });
  while (leader.userTenant.log.state().beginLsn <= tailBytesMax + 65_536) {
    await run(leader, 'INSERT INTO t (v) VALUES (hex(randomblob(40000)))').catch((error: unknown) => {
      if (!isObError(error, 'OBS_LOG_DISK_FULL')) throw error;
    });
    await leader.userTenant.engine.checkpoint();
  }
  await run(leader, 'DELETE FROM t WHERE id = 1');
  const back = await site.startNode(learnerOf(site));
  const summary = 'SELECT count(*), min(id), sum(length(v)), max(v) FROM t';
  await expect.poll(() => query(summary)).toEqual(await rows(leader, summary));
  expect(back.userTenant.log.state().beginLsn).toBeGreaterThan(0);
  expect(store.info().loads).toBe(1);
  expect((await store.verify()).different).toEqual([]);
});

test('an idle tenant closes its database, while its columnstore stays current and serves', async () => {
  const site = await start({ ...withLearner, settings: { engine: { keepAliveMs: 50, closeAfterMs: 400 } } });
  const { store, query } = storeOn(site, learnerOf(site));
  const leader = await site.writable();
  const isClosed = () => site.running.every(({ userTenant }) => userTenant.engine.state().isSuspended);
  await run(leader, 'CREATE TABLE t AS SELECT 1 AS a');
  await expect.poll(() => query('SELECT sum(a) FROM t')).toEqual([[1]]);
  await expect.poll(isClosed).toBe(true);
  const [closedScn, { end }] = [leader.host.clock.wall(), leader.userTenant.log.state()];
  await expect.poll(() => store.info().scn ?? 0).toBeGreaterThan(closedScn);
  expect(await query('SELECT sum(a) FROM t')).toEqual([[1]]);
  expect([isClosed(), leader.userTenant.log.state().end]).toEqual([true, end]);
  await run(leader, 'INSERT INTO t VALUES (2)');
  await expect.poll(() => query('SELECT sum(a) FROM t')).toEqual([[3]]);
});
