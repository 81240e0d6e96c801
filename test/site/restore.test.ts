/**
 * Restores from an archive that a failover went on in, where what the old primary alone had is nobody's past,
 * and from one with a gap, or with damage.
 */
import { mkdtempSync, readdirSync, renameSync, rmSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { Progress } from '../../src/api/tenant-types.ts';
import type { ArchiveHead } from '../../src/archive/chain/archive-head.ts';
import { writeBaseBackup } from '../../src/archive/backup/base-backup.ts';
import { openObjectStore } from '../../src/archive/store/open.ts';
import { ArchiveReader } from '../../src/archive/restore-reader.ts';
import { must } from '../../src/base/assert.ts';
import { monoMs, type Scn } from '../../src/base/scalars.ts';
import { blockFileName } from '../../src/codec/block-header.ts';
import { nodeClock, sleep } from '../../src/platform/clock.ts';
import { nodeRandom } from '../../src/platform/random.ts';
import { standbyPullMs } from '../../src/replica/limits.ts';
import { LocalProvisioner } from '../../src/replica/creation/local-provisioner.ts';
import { userLogStream } from '../../src/replica/storage/replica-log.ts';
import { TenantRegistry } from '../../src/replica/lifecycle/tenant-registry.ts';
import type { StoredArchiveDest } from '../../src/sys/sys-store.ts';
import { makeArchivePlace } from '../support/archive-place.ts';
import { run, type TenantNode, TenantNodes } from '../support/tenant-nodes.ts';

const clusters: TenantNodes[] = [];
let root: string;
let location: string;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'obstandby-restore-'));
  location = `file://${makeArchivePlace(join(root, 'archive'))}`;
});

afterEach(async () => {
  for (const cluster of clusters.splice(0).reverse()) await cluster.close();
  rmSync(root, { recursive: true, force: true, maxRetries: 10 });
});

async function start(options: Parameters<typeof TenantNodes.start>[0]): Promise<TenantNodes> {
  const cluster = await TenantNodes.start({ count: 1, ...options });
  clusters.push(cluster);
  return cluster;
}

const archived = (): StoredArchiveDest => ({
  location,
  binding: 'Optional',
  pieceSwitchIntervalMs: 86_400_000,
  lagTargetMs: 50,
  enabled: true,
  deferred: false,
});

async function headOfArchive(): Promise<ArchiveHead> {
  const environment = { clock: nodeClock, random: nodeRandom, variables: {}, dataDirectory: null };
  const store = await openObjectStore(location, { ...environment, access: 'read' });
  try {
    return await new ArchiveReader({ store, clock: nodeClock }).head();
  } finally {
    await store.close();
  }
}

/**
 * `onBegun` runs when the place where the log has to be read from is known, and nothing of the file has been
 * read.
 */
async function backup({ host, userTenant }: TenantNode, onBegun = (): Promise<unknown> => Promise.resolve()) {
  const { clock, random, siteId } = host;
  const store = await openObjectStore(location, {
    clock,
    random,
    variables: {},
    dataDirectory: null,
    access: 'begin',
  });
  const snapshot = await userTenant.engine.snapshot();
  try {
    await onBegun();
    return await writeBaseBackup({
      store,
      tenant: { name: 'shop', incarnation: userTenant.record.incarnation, stream: userLogStream },
      siteId,
      snapshot,
      log: userTenant.log,
      blockBytes: userTenant.log.blockBytes,
      archivedTo: position => userTenant.archive.flushTo(position.lsn, 10_000),
      clock,
      random,
    });
  } finally {
    await snapshot.close();
    await store.close();
  }
}

/**
 * What the first rows of a tenant that was restored from the archive say. `onCopied` runs between its base
 * backup and its log.
 */
async function restored(
  onCopied = (): Promise<unknown> => Promise.resolve(),
  untilScn: Scn | null = null,
  { clock = nodeClock, progress = (() => {}) as Progress, beforeLogWrite = async () => {} } = {},
): Promise<unknown> {
  const target = await start({ site: 'other' });
  const { host } = must(target.running[0], 'a node');
  const registry = new TenantRegistry(host);
  const rename = async (from: string, to: string): Promise<void> => {
    await host.disk.rename(from, to);
    await onCopied();
  };
  const open = async (path: string, options: { create: boolean }) => {
    const file = await host.disk.open(path, options);
    if (basename(path) !== blockFileName(0)) return file;
    const writeDurable = file.writeDurable.bind(file);
    file.writeDurable = (position, parts) => beforeLogWrite().then(() => writeDurable(position, parts));
    return file;
  };
  const works = new LocalProvisioner({
    host: { ...host, clock, disk: { ...host.disk, rename, open } },
    registry,
    createUsers: () => Promise.resolve(),
  });
  const identity = { name: 'copy', incarnation: 'of the source', pageBytes: 4096 };
  const record = await target.store.addTenant({ ...identity, createTime: nodeClock.wall() });
  try {
    await works.copy(record, 7, { kind: 'restore', from: location, untilScn }, progress);
    const { engine, log } = must(registry.replica(record.id)?.userTenant, 'a unit');
    await target.until('a copy that shows all', () => engine.state().appliedLsn >= log.state().end.lsn);
    const session = engine.openSession({ weak: true });
    const sql = 'SELECT substr(v, 1, 4) FROM t ORDER BY id';
    const result = await session.execute({ sql, parameters: [], rowsMax: 10 });
    await session.close();
    return result.kind === 'rows' ? result.rows : result;
  } finally {
    await registry.closeAll();
  }
}

/**
 * As RECOVER STANDBY CANCEL does. Without the bound in the role row, a failover would read the rest from the
 * archive.
 */
async function cancelRecovery({ pull, role }): Promise<void> {
  await pull.cancelRecovery();
  await role.command({ kind: 'set-recovery-until', until: 'cancel' });
}

/**
 * An archive with a good backup, and a newer one with changes that the standby does not have. Returns the
 * failover to that standby: after it the archive's new log has passed the newer backup.
 */
async function forked(lost: 'while it was taken' | 'before it began'): Promise<() => Promise<void>> {
  const here = await start({ site: 'here' });
  const old = await here.writable();
  await old.userTenant.archive.setDest(archived());
  await run(old, 'CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)');
  await backup(old);
  for (const id of [1, 2, 3]) await run(old, `INSERT INTO t VALUES (${id}, '${'kept'.repeat(1_000)}')`);
  await old.userTenant.engine.checkpoint();
  const there = await start({ site: 'there', standbyOf: here });
  await there.settled(here);
  const { userTenant } = await there.led();
  await cancelRecovery(userTenant);

  const lose = async (): Promise<void> => {
    await run(old, `UPDATE t SET v = '${'lost'.repeat(1_000)}' WHERE id = 1`);
    await old.userTenant.engine.checkpoint();
  };
  if (lost === 'before it began') await lose();
  const { minimum } = await backup(old, lost === 'before it began' ? undefined : lose);
  expect(minimum.lsn).toBeGreaterThan(userTenant.log.state().end.lsn);
  await old.close();

  return async () => {
    await userTenant.archive.setDest(archived());
    const operationId = nodeRandom.uuid();
    await userTenant.role.command({
      kind: 'activate',
      operationId,
      maxLagMs: null,
      force: true,
      verify: false,
    });
    const primary = await there.writable();
    await run(primary, 'CREATE TABLE later (v TEXT)');
    while (userTenant.log.state().end.lsn <= minimum.lsn)
      await run(primary, `INSERT INTO later VALUES ('${'new'.repeat(1_000)}')`);
    await userTenant.archive.flushTo(userTenant.log.state().end.lsn, 10_000);
  };
}

const kept = [['kept'], ['kept'], ['kept']];

test.each(['while it was taken', 'before it began'] as const)(
  'a backup with changes that a failover lost is passed over, when they came %s',
  async lost => {
    const failover = await forked(lost);
    await failover();
    expect(await restored()).toEqual(kept);
  },
);

test.each(['before', 'after'] as const)(
  'an old primary that was created again as a standby and takes the role back archives on where it did, begun %s that',
  async begun => {
    const here = await start({ site: 'here' });
    const old = await here.writable();
    await old.userTenant.archive.setDest(archived());
    await run(old, 'CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)');
    await backup(old);
    await run(old, `INSERT INTO t VALUES (1, 'kept')`);
    const there = await start({ site: 'there', standbyOf: here });
    await there.settled(here);
    const { userTenant } = await there.led();
    await cancelRecovery(userTenant);
    await run(old, `UPDATE t SET v = 'lost'`);
    await old.userTenant.archive.flushTo(old.userTenant.log.state().end.lsn, 10_000);
    expect(old.userTenant.archive.status()?.archivedLsn).toBeGreaterThan(userTenant.log.state().end.lsn);
    await old.close();
    const operationId = nodeRandom.uuid();
    await userTenant.role.command({
      kind: 'activate',
      operationId,
      maxLagMs: null,
      force: true,
      verify: false,
    });
    const primary = await there.writable();
    await run(primary, `INSERT INTO t VALUES (2, 'kept')`);

    const again = await start({ site: 'here', standbyOf: there });
    await again.settled(there);
    const standby = await again.led();
    if (begun === 'before') await standby.userTenant.archive.setDest(archived());
    await standby.userTenant.role.command({
      kind: 'switchover',
      operationId: nodeRandom.uuid(),
      planOnly: false,
    });
    const back = await again.writable();
    if (begun === 'after') await back.userTenant.archive.setDest(archived());
    await run(back, `INSERT INTO t VALUES (3, 'kept')`);
    await back.userTenant.archive.flushTo(back.userTenant.log.state().end.lsn, 10_000);
    expect(await restored()).toEqual(kept);
  },
);

test('a restore ends when a failover cuts off what its backup was taken with', async () => {
  const failover = await forked('while it was taken');
  await expect(restored(failover)).rejects.toMatchObject({ code: 'OBS_ARCHIVE_DIVERGED' });
  expect(await restored()).toEqual(kept);
});

/** An archive with a backup and some log behind it. Returns the paths of the last segments, oldest first. */
async function withSegments(count: number): Promise<string[]> {
  const leader = await (await start({ site: 'here' })).writable();
  const { archive, log } = leader.userTenant;
  await archive.setDest(archived());
  await run(leader, 'CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT, filler BLOB)');
  await backup(leader);
  for (let id = 1; id <= count + 2; id += 1) {
    // A small segment would be stored inside its manifest.
    await run(leader, `INSERT INTO t VALUES (${id}, 'kept', randomblob(100000))`);
    await archive.flushTo(log.state().end.lsn, 10_000);
  }
  // A running archiver would repair the segments that a test takes away.
  await archive.setDest(null);
  const objects = readdirSync(join(root, 'archive'), { recursive: true, encoding: 'utf8' });
  const segments = objects.filter(name => /stream-1001.\d/.test(name)).toSorted();
  return segments.slice(-count).map(name => join(root, 'archive', name));
}

test.each([
  ['altered', 'OBS_ARCHIVE_CORRUPT', (path: string) => truncateSync(path, 100)],
  ['missing', 'OBS_ARCHIVE_OBJECT_MISSING', (path: string) => rmSync(path)],
])('a restore ends soon where log is %s, and names it', async (_, code, damage) => {
  const [last] = (await withSegments(1)) as [string];
  damage(last);
  const message = expect.stringContaining(basename(last)) as unknown;
  await expect(restored()).rejects.toMatchObject({ code, message });
});

test('a restore goes on for as long as log comes, though a read may fail once', async () => {
  const away = await withSegments(2);
  let lateMs = 0;
  const clock = { ...nodeClock, now: () => monoMs(nodeClock.now() + lateMs) };
  const progress: Progress = ({ step, state }) => {
    if (step === 'restore the base backup' && state === 'done')
      for (const path of away) renameSync(path, `${path}.away`);
    if (step !== 'read the log' || state !== 'running') return;
    lateMs += standbyPullMs * 0.9;
    const path = away.shift();
    if (path !== undefined) renameSync(`${path}.away`, path);
  };
  expect(await restored(undefined, null, { clock, progress })).toEqual([kept[0], ...kept]);
  expect(lateMs).toBeGreaterThan(standbyPullMs);
});

test('a restore outlasts a log write that stalls', async () => {
  await withSegments(2);
  let stalls = 0;
  const beforeLogWrite = async () => {
    if (stalls++ < 3) await sleep(nodeClock, 1_500);
  };
  expect(await restored(undefined, null, { beforeLogWrite })).toEqual([kept[0], ...kept]);
  expect(stalls).toBeGreaterThan(0);
});

test('the last moment before a gap is restored', async () => {
  const here = await start({ site: 'here', isAlone: true, settings: { logDiskBytesMax: 1_048_576 } });
  const leader = await here.writable();
  const { archive, engine, log } = leader.userTenant;
  await archive.setDest(archived());
  await run(leader, 'CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)');
  await backup(leader);
  for (const id of [1, 2, 3]) await run(leader, `INSERT INTO t VALUES (${id}, 'kept')`);
  await archive.flushTo(log.state().end.lsn, 10_000);
  await archive.setDest({ ...archived(), enabled: false });
  const { lsn: gap, scn: until } = must((await headOfArchive()).end, 'an archived end');
  await run(leader, `UPDATE t SET v = 'later'`);
  for (let id = 4; log.state().beginLsn <= gap; id += 1) {
    await run(leader, `INSERT INTO t VALUES (${id}, '${'x'.repeat(20_000)}')`);
    if (id % 5 === 0) await engine.checkpoint();
  }
  await archive.setDest(archived());
  await archive.flushTo(log.state().end.lsn, 10_000);
  expect((await headOfArchive()).earlier).toMatchObject([{ end: { lsn: gap } }]);
  expect(await restored(undefined, until)).toEqual(kept);
});
