/**
 * Log that a dead archive still lacks: kept for a Mandatory one, over restarts of all who have it; let go for
 * an Optional one.
 */
import { cpSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { recycleAtShare } from '../../src/base/limits.ts';
import type { StoredArchiveDest } from '../../src/sys/sys-store.ts';
import { makeArchivePlace } from '../support/archive-place.ts';
import { run, TenantNodes } from '../support/tenant-nodes.ts';
import { TenantReplica } from '../../src/replica/tenant-replica.ts';
import { until } from '../support/wait.ts';

const logDiskBytesMax = 1_048_576;
let cluster: TenantNodes;

afterEach(() => cluster.close());

const destination = (directory: string, binding: StoredArchiveDest['binding']): StoredArchiveDest => ({
  location: `file://${directory}`,
  binding,
  pieceSwitchIntervalMs: 86_400_000,
  lagTargetMs: null,
  enabled: true,
  deferred: false,
});

test.each([
  { who: 'a server that is alone', isAlone: true },
  { who: 'all servers', isAlone: false },
])('what a Mandatory archive lacks is there after a restart of $who', async ({ isAlone }) => {
  cluster = await TenantNodes.start({ isAlone, settings: { logDiskBytesMax } });
  const leader = await cluster.writable();
  const dest = destination(join(cluster.root, 'gone'), 'Mandatory');
  await cluster.store.setArchiveDest(cluster.record.id, dest);
  await leader.userTenant.archive.setDest(dest);
  await run(leader, 'CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)');
  const isEnough = () => leader.userTenant.log.state().end.lsn > logDiskBytesMax * (recycleAtShare + 0.08);
  for (let id = 1; !isEnough(); id += 1)
    await run(leader, `INSERT INTO t VALUES (${id}, '${'x'.repeat(20_000)}')`);
  await cluster.settled();
  const begins = () => cluster.running.map(({ userTenant }) => userTenant.log.state().beginLsn);
  const none = cluster.ids.map(() => 0);
  expect(begins()).toEqual(none);

  await Promise.all(cluster.running.map(node => node.close()));
  using guidance = vi.spyOn(TenantReplica.prototype, 'guidance');
  for (const id of cluster.ids) await cluster.startNode(id);
  const led = await cluster.led();
  await cluster.until(
    'a restart check that waits for the archive',
    () => led.userTenant.role.view().writesRefused?.code === 'OBS_ROLE_FENCE_PENDING',
  );
  await cluster.until('engines', () =>
    cluster.running.every(({ userTenant }) => userTenant.replica.hasEngine),
  );
  // A follower keeps its whole log until the leader has answered its poll.
  await until(() => guidance.mock.results.filter(({ type }) => type === 'return').length >= none.length - 1);
  for (const { userTenant } of cluster.running) {
    await until(async () => {
      await userTenant.engine.checkpoint();
      return userTenant.log.kept().checkpointLsn > logDiskBytesMax * recycleAtShare;
    });
    expect(userTenant.log.kept().from, 'the log that may be recycled').toBe(0);
  }
  expect(begins()).toEqual(none);
});

test('an Optional archive that goes away stops no writes, however much more is written', async () => {
  cluster = await TenantNodes.start({ isAlone: true, settings: { logDiskBytesMax } });
  const leader = await cluster.writable();
  const { archive, engine, log } = leader.userTenant;
  const directory = makeArchivePlace(join(cluster.root, 'archive'));
  await archive.setDest(destination(directory, 'Optional'));
  await run(leader, 'CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)');
  await archive.flushTo(log.state().end.lsn, 10_000);
  renameSync(directory, `${directory} that is away`);
  for (let id = 1; log.state().end.lsn < 2 * logDiskBytesMax; id += 1) {
    await run(leader, `INSERT INTO t VALUES (${id}, '${'x'.repeat(20_000)}')`);
    if (id % 5 === 0) await engine.checkpoint();
  }
  expect(archive.status()?.archivedLsn).toBeLessThan(logDiskBytesMax / 2);
});

test('an archive of another history stays untouched after its end is recycled and the server restarts', async () => {
  cluster = await TenantNodes.start({ isAlone: true, settings: { logDiskBytesMax } });
  const dest = destination(makeArchivePlace(join(cluster.root, 'archive')), 'Optional');
  const fill = async (leader, bytes) => {
    while (leader.userTenant.log.state().end.lsn < bytes)
      await run(leader, 'INSERT INTO t VALUES (randomblob(20000))');
  };
  const restart = async (whileStopped = () => {}) => {
    await Promise.all(cluster.running.map(node => node.close()));
    whileStopped();
    await cluster.startNode(cluster.ids[0]);
    return cluster.writable();
  };
  const first = await cluster.writable();
  await run(first, 'CREATE TABLE t (v)');
  const [data, older] = [first.directory, `${first.directory}.older`];

  const second = await restart(() => cpSync(data, older, { recursive: true }));
  await second.userTenant.archive.setDest(dest);
  await fill(second, 50_000);
  await second.userTenant.archive.flushTo(second.userTenant.log.state().end.lsn, 10_000);

  const third = await restart(() => {
    rmSync(data, { recursive: true });
    renameSync(older, data);
  });
  await fill(third, 10_000);
  await cluster.store.setArchiveDest(cluster.record.id, dest);
  await third.userTenant.archive.setDest(dest);
  await until(() => third.userTenant.archive.dest.forkedAt !== undefined);
  const { engine, log } = third.userTenant;
  while (log.state().beginLsn <= third.userTenant.archive.dest.forkedAt.lsn) {
    await fill(third, log.state().end.lsn + 100_000);
    await engine.checkpoint();
  }

  const { archive } = (await restart()).userTenant;
  await until(() => archive.status()?.state === 'INTERRUPTED' || archive.status()?.state === 'DOING');
  expect(archive.fault).toBe('diverged');
});
