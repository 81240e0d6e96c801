/** Where a tenant's log and backups may go. */
import { existsSync, mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { FileObjectStore } from '../../src/archive/file/object-store.ts';
import { scn } from '../../src/base/scalars.ts';
import { SerialQueue } from '../../src/base/serial-queue.ts';
import { TenantHandlers } from '../../src/ops/tenant-handlers.ts';
import { tenantInfo } from '../../src/replica/status/replica-state.ts';
import type { TenantRegistry } from '../../src/replica/lifecycle/tenant-registry.ts';
import { withInternalSession } from '../../src/sql/internal-session.ts';
import { createInitialUsers } from '../../src/sql/users.ts';
import { makeArchivePlace } from '../support/archive-place.ts';
import { run, type TenantNode, TenantNodes } from '../support/tenant-nodes.ts';

let root: string;
let cluster: TenantNodes;
let node: TenantNode;
let control: TenantHandlers;

beforeEach(async () => {
  root = mkdtempSync(join(tmpdir(), 'obstandby-backup-'));
  makeArchivePlace(join(root, 'archive'));
  cluster = await TenantNodes.start({ count: 1 });
  node = await cluster.writable();
  const registry = { get: () => node.userTenant } as unknown as TenantRegistry;
  control = new TenantHandlers({ host: node.host, registry });
});

afterEach(async () => {
  await cluster.close();
  rmSync(root, { recursive: true, force: true, maxRetries: 10 });
});

const archiveTo = (location: string | null, deferred = false): Promise<void> =>
  node.userTenant.archive.setDest(
    location === null
      ? null
      : {
          location,
          binding: 'Optional',
          pieceSwitchIntervalMs: 86_400_000,
          lagTargetMs: 50,
          enabled: true,
          deferred,
        },
  );

test("neither archive nor backup nor source is set into the server's own directory", async () => {
  const block = join(node.host.dataDirectory, 'tenants/1/log/000000000001.clog');
  const location = `file://${block}?create=true`;
  const refusal = { code: 'OBS_ARCHIVE_IN_DATA_DIRECTORY' };
  await archiveTo(`file://${join(root, 'archive')}?create=true`);
  await expect(control.backup('shop', { dest: location })).rejects.toMatchObject(refusal);
  await archiveTo(null);
  await expect(control.setLogArchiveDest('shop', `LOCATION=${location}`)).rejects.toMatchObject(refusal);
  await expect(control.setLogRestoreSource('shop', `LOCATION=${location}`)).rejects.toMatchObject(refusal);
  expect(existsSync(block)).toBe(false);
  await control.setLogRestoreSource('shop', `LOCATION=file://${join(root, 'not-there-yet')}`);
});

test('a backup goes only where the log is archived, whatever that place is called', async () => {
  const place = `file://${join(root, 'archive')}`;
  const elsewhere = { dest: `file://${join(root, 'other')}?create=true` };
  await archiveTo(`${place}?create=true`);
  await run(node, 'CREATE TABLE t (id INTEGER)');
  await expect(control.backup('shop', elsewhere)).rejects.toMatchObject({ code: 'OBS_ARCHIVE_NO_TENANT' });
  expect(existsSync(join(root, 'other', 'tenants'))).toBe(false);

  await node.userTenant.engine.checkpoint();
  const { backupId } = await control.backup('shop', { dest: place });
  expect(backupId).not.toBe('');

  await archiveTo(null);
  await run(node, 'INSERT INTO t VALUES (1)');
  await node.userTenant.engine.checkpoint();
  await expect(control.backup('shop', { dest: place })).rejects.toMatchObject({
    code: 'OBS_ARCHIVE_NOT_RUNNING',
  });
});

test('a backup first repairs an archive that was emptied', async () => {
  const place = join(root, 'archive');
  await archiveTo(`file://${place}?create=true`);
  await run(node, 'CREATE TABLE t (id INTEGER)');
  const { end } = node.userTenant.log.state();
  await node.userTenant.archive.flushTo(end.lsn, 10_000);
  const directory = `tenant-${node.userTenant.record.incarnation}`;
  renameSync(join(place, directory), join(root, 'lost'));
  await control.backup('shop', {});
  const { head, problems } = await control.verifyArchive('shop');
  expect({ begin: head.begin?.lsn, problems }).toEqual({ begin: 0, problems: [] });
});

test('the status of a tenant whose archive cannot be opened has a fault and a next step', async () => {
  await archiveTo(`file://${join(root, 'not-mounted')}`);
  expect(tenantInfo(node.host, node.userTenant)).toMatchObject({
    archive: { state: 'INTERRUPTED', fault: 'unavailable' },
    nextStep: expect.stringMatching(
      /^Mount it again, .* obstandby archive accept file:.*not-mounted --yes$/,
    ) as string,
  });
});

test('while nobody is to archive, nothing is behind', async () => {
  await archiveTo(`file://${join(root, 'archive')}?create=true`);
  const { end } = node.userTenant.log.state();
  await node.userTenant.archive.flushTo(end.lsn, 10_000);
  const told = () => tenantInfo(node.host, node.userTenant).archive;
  expect(told()?.archivedLsn).toBeGreaterThanOrEqual(end.lsn);
  await control.noarchivelog('shop');
  expect(told()).toMatchObject({ state: 'STOP', archivedLsn: null });
});

test('a backup is refused before its copy while the archive is deferred, whatever that place is called', async () => {
  const place = `file://${join(root, 'archive')}`;
  const location = `${place}?create=true`;
  await archiveTo(location);
  await run(node, 'CREATE TABLE t (id INTEGER)');
  await node.userTenant.archive.flushTo(node.userTenant.log.state().end.lsn, 10_000);
  await archiveTo(location, true);
  for (const dest of [location, place])
    await expect(control.backup('shop', { dest })).rejects.toMatchObject({ code: 'OBS_ARCHIVE_STOPPED' });
  const stored = readdirSync(join(root, 'archive'), { recursive: true, encoding: 'utf8' });
  expect(stored.filter(name => name.includes('backup'))).toEqual([]);
});

test('archiving does not begin to a deferred destination, nor to the next one, until that is enabled', async () => {
  const refusal = { code: 'OBS_ARCHIVE_STOPPED', hint: expect.stringContaining('archive enable') as string };
  const destAt = (name: string): string => `LOCATION=file://${join(root, name)}?create=true`;
  await control.setLogArchiveDest('shop', destAt('archive'));
  await control.archivelog('shop');
  await control.setLogArchiveDestState('shop', 'DEFER');
  await expect(control.archivelog('shop')).rejects.toMatchObject(refusal);
  await control.noarchivelog('shop');
  await expect(control.archivelog('shop')).rejects.toMatchObject(refusal);
  await control.setLogArchiveDest('shop', destAt('next'));
  await expect(control.archivelog('shop')).rejects.toMatchObject(refusal);
  expect(node.userTenant.archive.dest?.enabled).toBe(false);
  await control.setLogArchiveDestState('shop', 'ENABLE');
  await control.archivelog('shop');
  await node.userTenant.archive.flushTo(node.userTenant.log.state().end.lsn, 10_000);
});

test('starting an archive and its first backup take a fixed number of requests', async () => {
  const { archive, log } = node.userTenant;
  onTestFinished(() => void vi.restoreAllMocks());
  await run(node, 'CREATE TABLE t (id INTEGER)');
  // No timer may add a request: the log gets no more keep-alives, and without a closed SCN the archiver never
  // goes quiet.
  const { maxLsn: endLsn, maxScn: scn } = log.state();
  vi.spyOn(log, 'append').mockReturnValue({ endLsn, scn });
  vi.spyOn(log, 'closedScn').mockReturnValue(null);
  await log.committed(endLsn);
  const calls: string[] = [];
  // One request at a time: otherwise the count depends on when the head hint arrives.
  const queue = new SerialQueue();
  type Requests = Record<string, (this: unknown, ...given: unknown[]) => Promise<unknown>>;
  const requests = FileObjectStore.prototype as unknown as Requests;
  for (const name of ['preflight', 'get', 'getRange', 'list', 'put', 'putIfAbsent', 'delete']) {
    const request = requests[name];
    vi.spyOn(requests, name).mockImplementation(function (this: unknown, ...given) {
      calls.push(`${name} ${String(given[0])}`);
      return queue.run(() => request.apply(this, given));
    });
  }
  const requestsOf = async (work: () => Promise<unknown>) => {
    await work();
    // The tenants of a server share the probe of concurrent writes.
    const own = calls.splice(0).filter(call => !call.includes(' probe/'));
    const count = (pattern: RegExp): number => own.filter(call => pattern.test(call)).length;
    return {
      all: own.length,
      writes: count(/^(put|delete|preflight (begin|write))/),
      manifestReads: count(/^get.*\/manifest\//),
    };
  };
  const start = await requestsOf(async () => {
    await control.setLogArchiveDest('shop', `LOCATION=file://${join(root, 'archive')}?create=true`);
    await control.archivelog('shop');
    await archive.flushTo(log.state().end.lsn, 60_000);
  });
  const backup = await requestsOf(() => control.backup('shop', { reuse: { since: 0 } }));
  expect({ start, backup }).toEqual({
    // Three of these read the archive's id.
    start: { all: 24, writes: 9, manifestReads: 5 },
    // Three of these read the start of the log, where the restorable window begins.
    backup: { all: 28, writes: 2, manifestReads: 9 },
  });
});

test('a rewind needs a working archive and a time of the tenant, and can be undone', async () => {
  const rewind = (until: number) => control.rewindTenant('shop', { untilScn: scn(until) });
  const ids = () => run(node, 'SELECT id FROM t');
  await withInternalSession(node.userTenant.engine, {}, session =>
    createInitialUsers(session, '', node.host.random),
  );
  await run(node, 'CREATE TABLE t AS SELECT 1 AS id');
  const [good, goodScn] = [await ids(), node.userTenant.log.state().end.scn];
  await expect(rewind(goodScn)).rejects.toMatchObject({ code: 'OBS_ARCHIVE_NOT_CONFIGURED' });
  await archiveTo(`file://${join(root, 'archive')}?create=true`);
  await run(node, 'UPDATE t SET id = 2');
  const bad = await ids();
  await expect(rewind(goodScn + 3_600_000_000)).rejects.toThrow('in the future');
  await expect(rewind(1)).rejects.toMatchObject({ code: 'OBS_ARCHIVE_NOT_ENOUGH_LOG' });
  const { undoScn } = await rewind(goodScn);
  expect(await ids()).toEqual(good);
  await rewind(undoScn);
  expect(await ids()).toEqual(bad);
  expect(existsSync(join(node.host.dataDirectory, 'rewind'))).toBe(false);
});

test('a rewind that is asked for once keeps later commits, until it is undone', async () => {
  await withInternalSession(node.userTenant.engine, {}, session =>
    createInitialUsers(session, '', node.host.random),
  );
  await archiveTo(`file://${join(root, 'archive')}?create=true`);
  await run(node, 'CREATE TABLE t AS SELECT 1 AS id');
  const ids = () => run(node, 'SELECT id FROM t');
  const [good, untilScn] = [await ids(), node.userTenant.log.state().end.scn];
  const once = () => control.rewindTenant('shop', { untilScn, once: true });
  await run(node, 'DELETE FROM t');
  const [first, second] = await Promise.all([once(), once()]);
  expect([first.wasRewound, second.wasRewound, second.undoScn]).toEqual([false, true, first.undoScn]);
  await run(node, 'INSERT INTO t VALUES (2)');
  const later = await ids();
  expect([await once(), await ids()]).toEqual([second, later]);

  const { warnings } = await control.rewindTenant('shop', { untilScn });
  expect([warnings, await ids()]).toEqual([[expect.stringContaining('repeated the rewind')], good]);
  await control.rewindTenant('shop', { untilScn: first.undoScn });
  expect([(await once()).wasRewound, await ids()]).toEqual([false, good]);
});
