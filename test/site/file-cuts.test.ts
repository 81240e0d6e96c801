/**
 * The log knows what a database file may hold before the file does: a cut below that would leave pages that
 * nobody can take out.
 */
import { readFileSync } from 'node:fs';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { tenantPaths } from '../../src/replica/storage/tenant-paths.ts';
import { rows, run, type TenantNode, TenantNodes } from '../support/tenant-nodes.ts';

let cluster: TenantNodes;
let node: TenantNode;

beforeEach(async () => {
  const engine = { keepAliveMs: 60_000, lockWaitMs: 100, readersWaitMs: 10 };
  cluster = await TenantNodes.start({ count: 1, isAlone: true, settings: { engine } });
  node = await cluster.writable();
  await run(node, 'CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)');
  await node.userTenant.engine.checkpoint();
});
afterEach(() => cluster.close());

const fileOf = ({ directory }: TenantNode): Buffer =>
  readFileSync(tenantPaths(directory, cluster.record.id).databaseFile);

test('a checkpoint that a reader holds back has told the log how far it may have copied', async () => {
  const { engine, log } = node.userTenant;
  const reader = engine.openSession({ weak: true });
  await run(node, "INSERT INTO t VALUES (1, 'one')");
  await reader.begin('read');
  await reader.execute({ sql: 'SELECT * FROM t', parameters: [], rowsMax: 10 });
  await run(node, "INSERT INTO t VALUES (2, 'two')");
  const { end } = log.state();
  await expect(engine.checkpoint()).rejects.toMatchObject({ code: 'OBS_TENANT_CHECKPOINT_HELD' });
  expect(engine.state().checkpointLsn).toBeLessThan(end.lsn);
  expect(log.kept().checkpointLsn).toBeGreaterThanOrEqual(end.lsn);
  await reader.close();
  await engine.checkpoint();
  expect(engine.state().checkpointLsn).toBeGreaterThanOrEqual(end.lsn);
});

test('a start puts nothing into the file that the log may still lose', async () => {
  await run(node, "INSERT INTO t VALUES (1, 'one')");
  const before = fileOf(node);
  node = await cluster.restart(node);
  await cluster.writable();
  expect(fileOf(node).equals(before)).toBe(true);
  expect(await rows(node, 'SELECT id FROM t')).toEqual([[1]]);
});
