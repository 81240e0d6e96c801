/**
 * Failovers with real logs and archives: the remaining log is read by itself, and an unusable archive is
 * fenced later.
 */
import { mkdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { openObjectStore } from '../../src/archive/store/open.ts';
import { ArchiveReader } from '../../src/archive/restore-reader.ts';
import { must } from '../../src/base/assert.ts';
import { ObError } from '../../src/base/errors.ts';
import { nodeClock } from '../../src/platform/clock.ts';
import { nodeRandom } from '../../src/platform/random.ts';
import { finalSeal } from '../../src/replica/leader/log-suffix.ts';
import { RolePeers } from '../../src/replica/leader/role-peers.ts';
import { tenantInfo } from '../../src/replica/status/replica-state.ts';
import { makeArchivePlace } from '../support/archive-place.ts';
import { rows, run, TenantNodes } from '../support/tenant-nodes.ts';

const sites: TenantNodes[] = [];

afterEach(async () => {
  for (const site of sites.splice(0).reverse()) await site.close();
});

async function archiveTo(site: TenantNodes, directory: string): Promise<void> {
  const dest = {
    location: `file://${directory}`,
    binding: 'Optional',
    pieceSwitchIntervalMs: 86_400_000,
    lagTargetMs: 50,
    enabled: true,
    deferred: false,
  } as const;
  await site.store.setArchiveDest(site.record.id, dest);
  await (await site.led()).userTenant.archive.setDest(dest);
}

/** A primary that archives, and a standby that follows it over the network. */
async function startPair() {
  const here = await TenantNodes.start({ site: 'here', count: 1 });
  sites.push(here);
  const directory = makeArchivePlace(join(here.root, 'archive'));
  await archiveTo(here, directory);
  await writeAndArchive(here, 'CREATE TABLE t (id INTEGER PRIMARY KEY)');
  const there = await TenantNodes.start({ site: 'there', count: 1, standbyOf: here });
  sites.push(there);
  await there.settled(here);
  return { here, there, directory };
}

async function writeAndArchive(site: TenantNodes, sql: string): Promise<void> {
  const primary = await site.writable();
  await run(primary, sql);
  await primary.userTenant.archive.flushTo(primary.userTenant.log.state().end.lsn, 20_000);
}

/** The primary dies after a commit that only its archive has. */
async function loseWithArchivedCommit(primary: TenantNodes, standby: TenantNodes): Promise<void> {
  await (await standby.led()).userTenant.pull.stop();
  await writeAndArchive(primary, 'INSERT INTO t VALUES (1)');
  await (await primary.led()).close();
}

const failOver = async (site: TenantNodes, force: boolean) =>
  (await site.led()).userTenant.role.command({
    kind: 'activate',
    operationId: nodeRandom.uuid(),
    maxLagMs: null,
    force,
    overrides: ['primary'],
    verify: false,
  });

test('a standby that follows over the network reads the archive of its primary', async () => {
  const { here, there } = await startPair();
  await loseWithArchivedCommit(here, there);
  await failOver(there, false);
  expect(await rows(await there.writable(), 'SELECT id FROM t')).toEqual([[1]]);
});

test('a site that became a standby by switchover reads its own archive', async () => {
  const { here, there, directory } = await startPair();
  await archiveTo(there, directory);
  const operationId = nodeRandom.uuid();
  await (await there.led()).userTenant.role.command({ kind: 'switchover', operationId, planOnly: false });
  await here.settled(there);
  await loseWithArchivedCommit(there, here);
  await failOver(here, false);
  expect(await rows(await here.writable(), 'SELECT id FROM t')).toEqual([[1]]);
});

test('a fenced site that is forced takes the archive back from the lost primary', async () => {
  const { here, there, directory } = await startPair();
  await archiveTo(there, directory);
  await (await there.led()).userTenant.pull.stop();
  const { archive } = (await here.led()).userTenant;
  await archive.setDest(null);
  await run(await here.writable(), 'INSERT INTO t VALUES (1)');
  await failOver(there, true);
  await writeAndArchive(there, 'CREATE TABLE longer AS SELECT randomblob(100000) AS bytes');
  const { role } = (await here.led()).userTenant;
  await here.until('the fence', () => (role.view().row.fenced?.suffix ?? null) !== null);
  const fork = must(role.view().row.fenced?.cut, 'fork point');
  await expect(failOver(here, true)).rejects.toMatchObject({ code: 'OBS_ROLE_FENCED' });

  await (await there.led()).close();
  await archiveTo(here, directory);
  await failOver(here, true);
  await writeAndArchive(here, 'INSERT INTO t VALUES (2)');
  const primary = await here.writable();
  expect(await rows(primary, 'SELECT id FROM t')).toEqual([[1], [2]]);
  // The archive must continue from the fork point with this site's log, not with the lost primary's.
  const environment = { clock: nodeClock, random: nodeRandom, variables: {}, dataDirectory: null };
  const store = await openObjectStore(`file://${directory}`, { ...environment, access: 'read' });
  onTestFinished(() => store.close());
  const archived = await new ArchiveReader({ store, clock: nodeClock }).read(fork, 1);
  expect(archived?.end).toEqual((await primary.userTenant.log.read(fork.lsn, 1)).end);
});

test('the seal is found at the end of a log that holds a large transaction', async () => {
  const { here } = await startPair();
  const primary = await here.writable();
  await run(primary, 'CREATE TABLE big AS SELECT randomblob(5000000) AS bytes');
  expect(await finalSeal(primary.userTenant.log)).toBeNull();
  await primary.userTenant.role.command({
    kind: 'switchover-to-standby',
    operationId: 'seal',
    verify: false,
  });
  expect(await finalSeal(primary.userTenant.log)).toMatchObject({ event: 'sealed', operationId: 'seal' });
});

test('an empty mount point is fenced after a restart, once the archive is back', async () => {
  const { here, there, directory } = await startPair();
  const { pull } = (await there.led()).userTenant;
  await pull.setSource({ service: null, location: `file://${directory}`, delayMs: 0 });
  const old = await here.led();
  await old.close();
  renameSync(directory, `${directory}-away`);
  mkdirSync(directory);
  await expect(failOver(there, false)).rejects.toMatchObject({
    code: 'OBS_ARCHIVE_NO_TENANT',
    hint: expect.stringContaining('--skip-archive'),
  });
  await failOver(there, true);
  await there.restart(await there.writable());
  const primary = await there.writable();
  const info = () => tenantInfo(primary.host, primary.userTenant);
  expect(info()).toMatchObject({
    unfencedArchive: { archive: `file://${directory}` },
    nextStep: expect.stringContaining('is not fenced'),
  });

  rmSync(directory, { recursive: true });
  renameSync(`${directory}-away`, directory);
  await there.until('the fence of the archive', () => info().unfencedArchive === undefined);
  expect(await primary.userTenant.pull.archiveHead()).toMatchObject({
    epoch: 2,
    owner: { siteId: primary.host.siteId },
  });
});

test('the archive of an idle primary shows that a standby without contact lacks nothing', async () => {
  const settings = { engine: { keepAliveMs: 50 } };
  const here = await TenantNodes.start({ site: 'here', count: 1, settings });
  sites.push(here);
  await archiveTo(here, makeArchivePlace(join(here.root, 'archive')));
  const there = await TenantNodes.start({ site: 'there', count: 1, standbyOf: here });
  sites.push(there);
  const [primary, { userTenant }] = [await here.writable(), await there.led()];
  const age = (time: number | null | undefined): number => nodeClock.wall() - (time ?? 0);
  await here.until('an idle primary', () => age(primary.userTenant.log.state().end.scn) > 200_000);
  await there.settled(here);
  await userTenant.pull.stop();
  const heard = userTenant.pull.contact().time;
  const archived = () => tenantInfo(primary.host, primary.userTenant).archive?.checkpointScn ?? 0;
  await here.until('a later watermark', () => archived() > heard && age(heard) > 1_500_000);
  const closedScn = archived();
  await primary.close();
  const { certificate } = (await failOver(there, false)).row;
  expect(certificate?.lastContact).toBeGreaterThanOrEqual(closedScn);
});

test('an idle primary that misses the probe is heard on its subscription, and then in its archive', async () => {
  const settings = { engine: { keepAliveMs: 50 } };
  const here = await TenantNodes.start({ site: 'here', count: 1, settings });
  sites.push(here);
  const directory = makeArchivePlace(join(here.root, 'archive'));
  await archiveTo(here, directory);
  await writeAndArchive(here, 'CREATE TABLE t (id INTEGER PRIMARY KEY)');
  const there = await TenantNodes.start({ site: 'there', count: 1, standbyOf: here });
  sites.push(there);
  const { pull } = (await there.led()).userTenant;
  await there.until('a quiet subscription', () => pull.session.connection?.isQuiet === true);
  const probe = vi.spyOn(RolePeers.prototype, 'control').mockRejectedValue(new ObError('OBS_PEER_TIMEOUT'));
  onTestFinished(() => probe.mockRestore());
  const alive = (witnesses: string) => ({ code: 'OBS_ROLE_PRIMARY_ALIVE', details: { witnesses } });
  await expect(failOver(there, false)).rejects.toMatchObject(alive('subscription'));
  await pull.setSource({ service: null, location: `file://${directory}`, delayMs: 0 });
  await expect(failOver(there, false)).rejects.toMatchObject(alive('archive'));
  await writeAndArchive(here, 'INSERT INTO t VALUES (1)');
});
