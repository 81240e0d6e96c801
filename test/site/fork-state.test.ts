/** The copy that a new primary keeps of its state at a failover. */
import { copyFileSync, globSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { expect, onTestFinished, test } from 'vitest';
import { PeerLink } from '../../src/replica/leader/peer-link.ts';
import { fetchForkState, ForkState } from '../../src/replica/rejoin/fork-state.ts';
import { forkKeepMs } from '../../src/replica/rejoin/limits.ts';
import { run, TenantNodes, weakly } from '../support/tenant-nodes.ts';

async function failedOver() {
  const here = await TenantNodes.start({ site: 'here', count: 1 });
  onTestFinished(() => here.close());
  const there = await TenantNodes.start({ site: 'there', count: 1, standbyOf: here });
  onTestFinished(() => there.close());
  const [old, node] = [await here.writable(), await there.led()];
  await run(old, 'CREATE TABLE t (id INTEGER PRIMARY KEY, v BLOB)');
  await node.userTenant.engine.checkpoint();
  await run(old, 'INSERT INTO t VALUES (1, zeroblob(600000))');
  await expect.poll(() => weakly(node, 'SELECT id FROM t')).toEqual([[1]]);
  await old.close();
  const order = { operationId: 'failover', maxLagMs: null, force: true, verify: false };
  const { row } = await node.userTenant.role.command({ kind: 'activate', ...order });
  await run(node, 'UPDATE t SET id = 2');
  const copies = () => globSync(`${node.host.dataDirectory}/tenants/*/fork/*.db`);
  await expect.poll(copies).toHaveLength(1);
  return { there, node, row, copies };
}

test('the state at the fork is served after a checkpoint has passed it, and no other state', async () => {
  const { there, node, row, copies } = await failedOver();
  const { host, userTenant } = node;
  await userTenant.engine.checkpoint();
  const { incarnation } = userTenant.record;
  const oldSite = { ...host, siteId: 'here' };
  const link = new PeerLink({ host: oldSite, localTenant: 'shop', incarnation, isUnlisted: true });
  const connection = await link.connect(there.route(), 0);
  onTestFinished(() => connection.close());
  const path = join(host.dataDirectory, 'fetched.db');
  const fetch = async fork => {
    const file = await host.disk.open(path, { create: false });
    try {
      return await fetchForkState(connection, fork, file);
    } finally {
      await file.close();
    }
  };
  const { cut } = row.opening;
  for (const prepare of [
    () => writeFileSync(path, ''),
    () => writeFileSync(path, Buffer.alloc(2_000_000, 7)),
    () => copyFileSync(copies()[0], path),
  ]) {
    prepare();
    expect(await fetch(cut)).toBe(true);
    const database = new Database(path);
    expect(database.prepare('SELECT id, length(v) FROM t').raw().all()).toEqual([[1, 600_000]]);
    expect(database.pragma('integrity_check', { simple: true })).toBe('ok');
    database.close();
  }
  expect(await fetch({ ...cut, checksum: cut.checksum + 1 })).toBe(false);
});

test.for(['a week has passed', 'the disk is nearly full', 'the old primary follows'])(
  'the copy outlasts a restart, and is deleted when %s',
  async reason => {
    const { node, row, copies } = await failedOver();
    const { host, userTenant } = node;
    let isDue = false;
    let checks = 0;
    const is = (wanted: string) => isDue && reason === wanted;
    const clock = {
      wall: () => host.clock.wall() + (is('a week has passed') ? forkKeepMs * 1_000 : 0),
      after: (_, task) => {
        checks += 1;
        return host.clock.after(1, task);
      },
    };
    const disk = {
      ...host.disk,
      freeBytes: () => Promise.resolve(is('the disk is nearly full') ? 1e9 : 1e12),
    };
    const followers = () => [{ site: 'here', connected: is('the old primary follows') }];
    const restarted = new ForkState({ ...host, clock, disk, followers }, userTenant.record);
    onTestFinished(() => restarted.close());
    restarted.start();
    restarted.observe(row, userTenant.replica);
    await expect.poll(() => checks).toBeGreaterThan(3);
    expect(copies()).toHaveLength(1);
    isDue = true;
    await expect.poll(copies).toEqual([]);
  },
);
