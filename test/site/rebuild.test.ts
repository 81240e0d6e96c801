/**
 * A replica that needs log nobody has any more, or whose own files are damaged: copied from the leader while
 * that works on.
 */
import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { must } from '../../src/base/assert.ts';
import { isObError, ObError } from '../../src/base/errors.ts';
import { roleEpoch } from '../../src/base/scalars.ts';
import { tailBytesMax } from '../../src/logstream/limits.ts';
import { type Disk, type DiskFile, nodeDisk } from '../../src/platform/disk.ts';
import { tenantInfo } from '../../src/replica/status/replica-state.ts';
import { tenantPaths } from '../../src/replica/storage/tenant-paths.ts';
import { makeArchivePlace } from '../support/archive-place.ts';
import { run, type TenantNode, TenantNodes, weakly } from '../support/tenant-nodes.ts';

let cluster: TenantNodes;

afterEach(() => cluster.close());

/** A log that keeps a few blocks, so that a replica that is away for a moment has missed too much. */
const small = { logDiskBytesMax: 1_048_576 };

/** Writes until nobody who runs has the oldest log any more, on disk or in memory. */
async function outgrow(leader: TenantNode): Promise<number> {
  let count = 0;
  while (cluster.running.some(({ userTenant }) => userTenant.log.state().beginLsn <= tailBytesMax + 65_536)) {
    for (let each = 0; each < 4; each += 1) {
      await run(leader, `INSERT INTO t VALUES (${count}, '${'x'.repeat(20_000)}')`).then(
        () => {
          count += 1;
        },
        // Blocks go in the background.
        (error: unknown) => {
          if (!isObError(error, 'OBS_LOG_DISK_FULL')) throw error;
        },
      );
    }
    await cluster.settled();
    for (const { userTenant } of cluster.running) await userTenant.engine.checkpoint();
  }
  return count;
}

async function startWithTable(): Promise<{ leader: TenantNode; away: TenantNode }> {
  cluster = await TenantNodes.start({ settings: small });
  const leader = await cluster.writable();
  await run(leader, 'CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)');
  await cluster.settled();
  return { leader, away: must(cluster.followersOf(leader)[0], 'a follower') };
}

test('a replica that has missed too much log is rebuilt, follows, and can lead', async () => {
  const { leader, away } = await startWithTable();
  await away.close();
  const count = await outgrow(leader);
  const back = await cluster.startNode(away.id);
  await run(leader, "INSERT INTO t VALUES (1000000, 'during the copy')");
  await cluster.settled();
  expect(back.userTenant.log.state().beginLsn).toBeGreaterThan(0);
  expect(await weakly(back, 'SELECT count(*) FROM t')).toEqual([[count + 1]]);
  expect(new Set(await cluster.digests()).size).toBe(1);
  await cluster.leadAt(back);
  await run(back, "INSERT INTO t VALUES (1000001, 'by the copy')");
  expect(new Set(await cluster.digests()).size).toBe(1);
});

test('a copy that a checkpoint went through shows nothing before it has the log up to there', async () => {
  const { leader, away } = await startWithTable();
  await away.close();
  await outgrow(leader);
  const { engine } = leader.userTenant;
  const snapshot = engine.snapshot.bind(engine);
  engine.snapshot = async () => {
    const copy = await snapshot();
    await run(leader, "INSERT INTO t VALUES (1000000, 'during the copy')");
    await engine.checkpoint();
    return copy;
  };
  const back = await cluster.startNode(away.id);
  const { log, replica } = back.userTenant;
  const finishRebuild = log.finishRebuild.bind(log);
  let isFinished = false;
  log.finishRebuild = async copy => {
    expect(copy.checkpointLsn).toBeGreaterThan(copy.base.lsn);
    cluster.isolate(back);
    await finishRebuild(copy);
    isFinished = true;
  };
  await cluster.until('a copy that is in place', () => isFinished);
  await replica.settled();
  expect(log.state().isImpaired).toBe(false);
  expect(replica.hasEngine).toBe(false);
  cluster.heal();
  await cluster.settled();
  expect(new Set(await cluster.digests()).size).toBe(1);
});

test('a rebuild that its node does not survive begins again at its next start', async () => {
  const { leader, away } = await startWithTable();
  await away.close();
  await outgrow(leader);
  const first = await cluster.startNode(away.id);
  await cluster.until('a rebuild that has begun', () => first.userTenant.log.state().isImpaired);
  await first.close();
  const back = await cluster.startNode(away.id);
  await cluster.settled();
  expect(back.userTenant.log.state().isImpaired).toBe(false);
  expect(new Set(await cluster.digests()).size).toBe(1);
});

test('a rebuild that all nodes stop in is finished without a leader, while the third stays down', async () => {
  const { leader, away } = await startWithTable();
  await away.close();
  const count = await outgrow(leader);
  cluster.mesh.copiesToLose = Infinity;
  const first = await cluster.startNode(away.id);
  await cluster.until('a rebuild that has begun', () => first.userTenant.log.state().isImpaired);
  for (const node of cluster.running) await node.close();
  cluster.mesh.copiesToLose = 0;
  await cluster.startNode(leader.id);
  const back = await cluster.startNode(away.id);
  await run(await cluster.writable(), "INSERT INTO t VALUES (1000000, 'by two of three')");
  await cluster.settled();
  expect(await weakly(back, 'SELECT count(*) FROM t')).toEqual([[count + 1]]);
});

test('a replica that closes does not wait for the rest of its copy', async () => {
  const { leader, away } = await startWithTable();
  await away.close();
  await outgrow(leader);
  const { engine } = leader.userTenant;
  const snapshot = engine.snapshot.bind(engine);
  const rest = Promise.withResolvers<void>();
  engine.snapshot = async () => {
    const copy = await snapshot();
    const next = copy.next.bind(copy);
    return Object.assign(copy, {
      next: async () => {
        await rest.promise;
        return next();
      },
    });
  };
  const first = await cluster.startNode(away.id);
  await cluster.until('a rebuild that has begun', () => first.userTenant.log.state().isImpaired);
  await first.close();
  rest.resolve();
  const back = await cluster.startNode(away.id);
  await cluster.settled();
  expect(back.userTenant.log.state().isImpaired).toBe(false);
  expect(new Set(await cluster.digests()).size).toBe(1);
});

test('a copy that is lost on its way is asked for again', async () => {
  const { leader, away } = await startWithTable();
  await away.close();
  await outgrow(leader);
  cluster.mesh.copiesToLose = 2;
  const back = await cluster.startNode(away.id);
  await cluster.until('copies that were lost', () => cluster.mesh.copiesToLose === 0);
  await cluster.settled();
  expect(back.userTenant.log.state().isImpaired).toBe(false);
  expect(back.userTenant.replica.problem).toBe(null);
  expect(new Set(await cluster.digests()).size).toBe(1);
});

test('a rebuild that was begun is finished with another replica when the leader dies: the vote is needed', async () => {
  const { leader, away } = await startWithTable();
  const stays = must(
    cluster.followersOf(leader).find(node => node !== away),
    'a third node',
  );
  spoil(away);
  cluster.mesh.copiesToLose = 1;
  await run(leader, "INSERT INTO t VALUES (1, 'one')");
  await cluster.until('a rebuild that has begun', () => away.userTenant.log.state().isImpaired);
  await leader.close();
  await cluster.until('the copy that was lost', () => cluster.mesh.copiesToLose === 0);
  await run(await cluster.writable(), "INSERT INTO t VALUES (2, 'two')");
  await cluster.settled();
  expect(stays.leads || away.leads).toBe(true);
  expect(await weakly(away, 'SELECT id FROM t ORDER BY id')).toEqual([[1], [2]]);
  expect(new Set(await cluster.digests()).size).toBe(1);
});

/**
 * From now on nothing of what the log has goes into the engine that is open there now; it fails when it is
 * told to.
 */
function spoil(node: TenantNode, when: Promise<void> = Promise.resolve()): void {
  const { engine } = node.userTenant;
  const damage = new ObError('OBS_TENANT_REDO_CORRUPT', { path: 'a test', detail: 'it is made up' });
  engine.apply = () => when.then(() => Promise.reject(damage));
}

test('a replica whose engine cannot apply its log is rebuilt, also when it finds out while nobody leads', async () => {
  const { away } = await startWithTable();
  const failure = Promise.withResolvers<void>();
  const { end } = away.userTenant.log.state();
  spoil(away, failure.promise);
  await run(await cluster.writable(), 'CREATE TABLE unapplied (id INTEGER)');
  await cluster.until('log to apply', () => away.userTenant.log.state().end.lsn > end.lsn);
  for (const node of cluster.running) if (node !== away) cluster.mesh.cut(node.id, away.id);
  await cluster.until('a replica that knows no leader', () => away.userTenant.log.state().leader === null);
  failure.resolve();
  await cluster.until('a replica that cannot go on', () => away.userTenant.replica.problem !== null);
  cluster.heal();
  await run(await cluster.writable(), "INSERT INTO t VALUES (1, 'one')");
  await cluster.settled();
  expect(await weakly(away, 'SELECT id FROM t')).toEqual([[1]]);
  expect(new Set(await cluster.digests()).size).toBe(1);
});

test('log from before a copy is archived by a leader that was copied, as long as another replica has it', async () => {
  const { leader, away } = await startWithTable();
  const directory = makeArchivePlace(join(cluster.root, 'archive'));
  const terms = { binding: 'Mandatory', pieceSwitchIntervalMs: 86_400_000, lagTargetMs: null } as const;
  const tellArchive = async ({ userTenant }: TenantNode, deferred: boolean) => {
    const dest = { ...terms, location: `file://${directory}`, enabled: true, deferred };
    await cluster.store.setArchiveDest(cluster.record.id, dest);
    const { archive } = must(userTenant.leadership, 'a leadership');
    await archive.setDest(dest);
    return archive;
  };
  const before = await tellArchive(leader, false);
  await before.flushTo(leader.userTenant.log.state().end.lsn, 10_000);
  await tellArchive(leader, true);
  for (let id = 0; id < 10; id += 1)
    await run(leader, `INSERT INTO t VALUES (${id}, '${'x'.repeat(20_000)}')`);
  await cluster.settled();
  for (const { userTenant } of cluster.running) await userTenant.engine.checkpoint();
  spoil(away);
  await run(leader, "INSERT INTO t VALUES (100, 'to apply')");
  await cluster.until('a copy', () => away.userTenant.log.state().beginLsn > 200_000);
  await cluster.settled();
  await cluster.leadAt(away);
  const after = await tellArchive(away, false);
  await after.flushTo(away.userTenant.log.state().end.lsn, 10_000);
  expect(after.status()).toMatchObject({ state: 'DOING', round: { roundId: 1 } });
});

test('a copy for which there is no room ends nothing, leaves nothing behind, and is asked for again', async () => {
  const { leader, away } = await startWithTable();
  const { databaseFile } = tenantPaths(away.directory, cluster.record.id);
  let isFull = true;
  const disk: Disk = {
    ...nodeDisk,
    async open(path, options) {
      const file = await nodeDisk.open(path, options);
      if (path !== `${databaseFile}.part`) return file;
      return Object.assign(file, {
        write: (...to: Parameters<DiskFile['write']>): Promise<void> => {
          if (!isFull) return Object.getPrototypeOf(file).write.apply(file, to) as Promise<void>;
          return Promise.reject(Object.assign(new Error('no space'), { code: 'ENOSPC' }));
        },
      });
    },
  };
  Object.assign(away.host, { disk });
  spoil(away);
  await run(leader, "INSERT INTO t VALUES (1, 'one')");
  await cluster.until('a copy without room', () => {
    return away.userTenant.replica.problem?.code === 'OBS_REPLICA_COPY_NO_ROOM';
  });
  expect(existsSync(`${databaseFile}.part`)).toBe(false);
  isFull = false;
  await cluster.settled();
  expect(new Set(await cluster.digests()).size).toBe(1);
});

test('a leader of a standby whose engine cannot apply the log hands over, and is rebuilt', async () => {
  cluster = await TenantNodes.start({ site: 'here' });
  await run(await cluster.writable(), 'CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)');
  const there = await TenantNodes.start({ site: 'there', standbyOf: cluster });
  try {
    await there.settled(cluster);
    const spoiled = await there.led();
    spoil(spoiled);
    await run(await cluster.writable(), "INSERT INTO t VALUES (1, 'one')");
    await there.settled(cluster);
    expect(spoiled.leads).toBe(false);
    expect(await weakly(spoiled, 'SELECT id FROM t')).toEqual([[1]]);
    expect(spoiled.userTenant.replica.problem).toBe(null);
  } finally {
    await there.close();
  }
});

test('a replica whose engine fails to lead, though nothing is damaged, leads with another engine', async () => {
  const { leader, away } = await startWithTable();
  const { engine } = away.userTenant;
  const failure = new ObError('OBS_TENANT_APPLY_ORDER', { start: 2, applied: 1 });
  engine.promote = () => Promise.reject(failure);
  await run(leader, "INSERT INTO t VALUES (1, 'one')");
  await cluster.leadAt(away);
  expect(away.userTenant.engine).not.toBe(engine);
  await run(away, "INSERT INTO t VALUES (2, 'two')");
  expect(new Set(await cluster.digests()).size).toBe(1);
});

test('a leader whose engine is just being reopened when its term ends follows', async () => {
  cluster = await TenantNodes.start({ site: 'here' });
  await run(await cluster.writable(), 'CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)');
  const there = await TenantNodes.start({ site: 'there', standbyOf: cluster });
  try {
    await there.settled(cluster);
    const spoiled = await there.led();
    const { engine, replica } = spoiled.userTenant;
    const closing = Promise.withResolvers<void>();
    const close = engine.close.bind(engine);
    engine.close = async () => {
      closing.resolve();
      there.isolate(spoiled);
      await there.until('the end of its term', () => !replica.leads);
      await close();
    };
    engine.apply = () => Promise.reject(new ObError('OBS_LOG_RECYCLED', { from: 0, begin: 1 }));
    await run(await cluster.writable(), "INSERT INTO t VALUES (1, 'one')");
    await closing.promise;
    await there.until('a replica that follows', () => !replica.leads && replica.leadership === null);
    there.heal();
    await there.settled(cluster);
    expect(new Set(await there.digests(cluster)).size).toBe(1);
  } finally {
    await there.close();
  }
});

test('a leader of a standby whose engine was reopened is copied by other sites, and has its role changed by them', async () => {
  cluster = await TenantNodes.start({ site: 'here', count: 1 });
  const primary = await cluster.writable();
  await run(primary, 'CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)');
  const there = await TenantNodes.start({ site: 'there', standbyOf: cluster, count: 1 });
  try {
    await there.settled(cluster);
    const sole = await there.led();
    const { engine, replica } = sole.userTenant;
    const leadership = must(sole.userTenant.leadership, 'a leadership');
    await (await leadership.peerTenant().openSnapshot()).close();
    engine.apply = () => Promise.reject(new ObError('OBS_LOG_RECYCLED', { from: 0, begin: 1 }));
    await run(primary, "INSERT INTO t VALUES (1, 'one')");
    await there.until('a failure', () => replica.apply.problem !== null);
    await there.until('a closed engine', () => !replica.hasEngine);
    expect(tenantInfo(sole.host, sole.userTenant)).toMatchObject({
      role: 'STANDBY',
      standby: { syncStatus: 'NOT AVAILABLE' },
    });
    await primary.close();
    await there.until('another engine', () => replica.hasEngine && replica.engine !== engine);
    expect(sole.userTenant.leadership).toBe(leadership);
    await (await leadership.peerTenant().openSnapshot()).close();
    const asked: unknown[] = [];
    const mayChangeRoles = (of: unknown): Promise<boolean> => {
      asked.push(of);
      return Promise.resolve(false);
    };
    Object.assign(sole.host, { mayChangeRoles });
    const names = { cluster: 'c', site: 'here', tenant: 'shop', localTenant: 'shop', user: 'root' };
    const peer = { ...names, address: null, remoteAddress: 'a test', knownEpoch: roleEpoch(1) };
    await expect(leadership.peerTenant().control('take-over', {}, peer)).rejects.toMatchObject({
      code: 'OBS_PEER_NOT_PRIVILEGED',
    });
    expect(asked).toEqual([replica.engine]);
  } finally {
    await there.close();
  }
});

test('a sole replica whose engine cannot apply its log has a role, and is promoted by discarding that log', async () => {
  cluster = await TenantNodes.start({ site: 'here', count: 1 });
  const primary = await cluster.writable();
  await run(primary, 'CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)');
  const there = await TenantNodes.start({ site: 'there', standbyOf: cluster, count: 1 });
  try {
    await there.settled(cluster);
    const sole = await there.led();
    spoil(sole);
    await run(primary, "INSERT INTO t VALUES (1, 'one')");
    await there.until('damage', () => sole.userTenant.replica.problem !== null);
    await primary.close();
    const order = { kind: 'activate', operationId: 'failover', maxLagMs: null, verify: false } as const;
    const refused = sole.userTenant.role.command({ ...order, force: false });
    await expect(refused).rejects.toMatchObject({ code: 'OBS_ROLE_APPLY_STOPPED' });
    expect(tenantInfo(sole.host, sole.userTenant).standby?.obstacle?.kind).toBe('stopped');
    await sole.userTenant.role.command({ ...order, force: false, overrides: ['primary', 'unapplied'] });
    await run(await there.writable(), "INSERT INTO t VALUES (2, 'two')");
    expect(await weakly(sole, 'SELECT id FROM t')).toEqual([[2]]);
  } finally {
    await there.close();
  }
});

test('a replica whose checkpoint record is damaged is rebuilt; its log was whole', async () => {
  const { leader, away } = await startWithTable();
  await run(leader, "INSERT INTO t VALUES (1, 'one')");
  await cluster.settled();
  await away.userTenant.engine.checkpoint();
  await away.close();
  const { database } = tenantPaths(away.directory, cluster.record.id);
  const records = readdirSync(database).filter(name => name.startsWith('checkpoint'));
  for (const name of records) writeFileSync(join(database, name), Buffer.alloc(512, 0x5a));
  const back = await cluster.startNode(away.id);
  await cluster.settled();
  expect(await weakly(back, 'SELECT id FROM t')).toEqual([[1]]);
  expect(new Set(await cluster.digests()).size).toBe(1);
  expect(existsSync(`${tenantPaths(away.directory, cluster.record.id).databaseFile}.part`)).toBe(false);
});
