/** What a purge lets go of, and that every time of the window can be restored after it. */
import { readFileSync } from 'node:fs';
import { expect, test, vi } from 'vitest';
import { chooseBackup, readBackupFile } from '../../../src/archive/backup/base-backup.ts';
import { loadChain } from '../../../src/archive/backup/catalog.ts';
import { ManifestChain } from '../../../src/archive/chain/manifest-chain.ts';
import { inspectArchive } from '../../../src/archive/inspection.ts';
import { isManifestKey, TenantLayout } from '../../../src/archive/layout.ts';
import { retiredKeepMs } from '../../../src/archive/limits.ts';
import { restoreBase } from '../../../src/archive/backup/restore-base.ts';
import { verifyArchive } from '../../../src/archive/verify.ts';
import { must } from '../../../src/base/assert.ts';
import type { LogPosition } from '../../../src/base/log-access.ts';
import { lsn, roleEpoch, type Scn, scn } from '../../../src/base/scalars.ts';
import { splitManifest } from '../../../src/codec/manifest.ts';
import { ArchiveWorld, differences, tenant } from '../../sim/archive-scenario.ts';
import { archived, file } from '../../support/backed-up-archive.ts';

const manifestsOf = ({ medium }: ArchiveWorld) => [...medium.objects].filter(([key]) => isManifestKey(key));

/** The next chain begins as those that are not prunable did. */
function beginUnprunable(): void {
  const { append } = ManifestChain.prototype;
  vi.spyOn(ManifestChain.prototype, 'append').mockImplementationOnce(function (
    this: ManifestChain,
    head,
    ...rest
  ) {
    return append.call(this, { ...head, keptFrom: undefined }, ...rest);
  });
}

test.for([
  [true, true],
  [false, true],
  [true, false],
])(
  'purges delete the manifests only of a prunable chain (inline: %s, prunable: %s)',
  async ([isBilled, isPrunable]) => {
    if (!isPrunable) beginUnprunable();
    const { world, log, take, purge, third } = await archived(1, isBilled);
    for (let day = 0, base = third; day < 6; day += 1) {
      const next = await take();
      await purge(base.minimum.scn);
      base = next;
      await world.time.run(2 * retiredKeepMs);
      expect(await differences(world, log)).toEqual([]);
    }
    const versions = manifestsOf(world).map(([, bytes]) => bytes[4]);
    if (!isPrunable) {
      expect(versions).toHaveLength(world.medium.history.filter(isManifestKey).length);
      expect(versions).not.toContain(3);
      return;
    }
    expect(versions.length).toBeLessThan(20);
    // An earlier release finds only manifests that it refuses, and cannot create the first.
    expect(new Set(versions)).toEqual(new Set([3]));
    expect(world.medium.objects.has(new TenantLayout(tenant.incarnation).manifest(1))).toBe(true);

    const flag = new TenantLayout(tenant.incarnation).pruned(0);
    world.medium.objects.delete(flag);
    expect((await world.audit()).problems).toEqual([expect.stringContaining(`${flag} is missing`)]);
  },
);

test('a pruned archive that was written in version 3 stays readable', async () => {
  const world = new ArchiveWorld(1);
  const stored = JSON.parse(
    readFileSync(new URL('../../compat/pruned-archive.json', import.meta.url), 'utf8'),
  );
  for (const [key, text] of Object.entries<string>(stored))
    world.medium.put(key, Buffer.from(text, 'base64'));
  expect(await world.audit()).toMatchObject({ problems: [], holes: [] });
  expect((await world.readAll()).bytes.length).toBeGreaterThan(0);
});

test('purged log also goes from the manifests that contain it, merged or not', async () => {
  const { world, write, take, purge } = await archived(1, true);
  const copies = () =>
    [...world.medium.objects].filter(
      ([key, bytes]) => isManifestKey(key) && splitManifest(bytes).inline.length > 0,
    );
  for (let turn = 0; turn < 10; turn += 1) await write();
  const { minimum } = await take();
  expect(copies()).toHaveLength(38);
  expect(await purge(minimum.scn)).toMatchObject({ segments: 6 });
  await write();
  await world.time.run(2 * retiredKeepMs);
  expect(copies()).toHaveLength(2);
  expect(await world.audit()).toMatchObject({ problems: [], segments: 2 });
});

test('an audit skips the manifests of purged log, and reads all others', async () => {
  const { world, write, take, purge } = await archived(1);
  for (let turn = 0; turn < 200; turn += 1) await write();
  const { minimum } = await take();
  const { manifests: before } = await world.audit();
  await purge(minimum.scn);
  for (let turn = 0; turn < 70; turn += 1) await write();
  const { problems, manifests, head } = await world.audit();
  expect(problems).toEqual([]);
  expect(head.manifestNumber - manifests).toBeGreaterThanOrEqual(128);
  world.medium.objects.delete(new TenantLayout(tenant.incarnation).manifest(before));
  expect((await world.audit()).problems).not.toEqual([]);
});

test('what no time of the window needs goes, later and by itself; each time of it can be restored at any moment', async () => {
  const { world, log, archiver, write, purge, first, second, third } = await archived(1);
  const windowStart = scn(second.minimum.scn + 1);
  const restorable = async (): Promise<void> => {
    for (const { scn: until } of log.positions().filter(position => position.scn >= windowStart)) {
      const reader = world.reader();
      const head = await world.time.until(reader.head());
      const store = world.store('restore');
      const backup = must(await world.time.until(chooseBackup(store, reader, head, until)), 'a backup');
      expect(backup.backupId).toBe((until < third.minimum.scn ? second : third).backupId);
      for (const { key } of backup.pieces) expect(world.medium.objects.has(key)).toBe(true);
      let at: LogPosition = backup.start;
      while (at.scn < until) at = must(await world.time.until(reader.read(at, 1_000)), 'log up to there').end;
    }
  };
  const before = [...world.medium.objects.keys()];
  const plan = await purge(windowStart, { planOnly: true });
  expect(plan).toMatchObject({ keptBackup: second.backupId, backups: [first.backupId] });
  expect(plan.segments).toBeGreaterThan(8);
  expect([...world.medium.objects.keys()]).toEqual(before);

  expect(await purge(windowStart)).toEqual(plan);
  // Nothing is gone yet that somebody may be reading.
  expect(before.filter(key => !world.medium.objects.has(key))).toEqual([]);
  await restorable();
  await write();
  await world.time.run(2 * retiredKeepMs);
  const gone = before.filter(key => !world.medium.objects.has(key));
  expect(gone.filter(key => key.includes(first.backupId)).length).toBe(1 + first.pieces.length);
  expect(gone.length).toBeGreaterThan(plan.segments);
  await restorable();
  expect(await world.audit()).toMatchObject({ problems: [], holes: [] });
  expect(await purge(windowStart)).toMatchObject({ segments: 0, backups: [] });
  archiver.close();
  expect(world.fatal).toBe(null);
});

test('the last backup stays, all stays where none is old enough, and so does what a standby lacks', async () => {
  const { purge, first, second, third, log } = await archived(2);
  const nothing = { keptBackup: null, segments: 0, backups: [] };
  expect(await purge(scn(first.minimum.scn - 1))).toMatchObject(nothing);
  const late = scn(log.state().end.scn + 1_000_000_000);
  const needed = { neededFrom: lsn(0), planOnly: true };
  expect(await purge(late, needed)).toMatchObject({ keptBackup: third.backupId, segments: 0 });
  expect(await purge(late)).toMatchObject({
    keptBackup: third.backupId,
    backups: [first.backupId, second.backupId],
  });
  expect(await purge(late)).toMatchObject({ keptBackup: third.backupId, segments: 0, backups: [] });
});

test.each<[string, (objects: Map<string, Uint8Array>, key: string) => unknown]>([
  ['is missing', (objects, key) => objects.delete(key)],
  ['is corrupt', (objects, key) => objects.set(key, must(objects.get(key), 'a piece').toReversed())],
])('nothing is purged if a piece of the backup that would be the oldest %s', async (why, damage) => {
  const { world, purge, first, second, third } = await archived(4);
  damage(world.medium.objects, must(second.pieces[0], 'a piece').key);
  await expect(purge(second.minimum.scn)).rejects.toMatchObject({
    code: 'OBS_ARCHIVE_PURGE_REFUSED',
    message: expect.stringContaining(why),
  });
  expect(await purge(third.minimum.scn)).toMatchObject({ backups: [first.backupId, second.backupId] });
});

test('the pieces of an abandoned backup are purged', async () => {
  const { world, purge, first, third, write } = await archived(5);
  const ofFirst = () => [...world.medium.objects.keys()].filter(key => key.includes(first.backupId));
  world.medium.objects.delete(
    must(
      ofFirst().find(key => key.endsWith('record')),
      'a record',
    ),
  );
  expect(await purge(third.minimum.scn)).toMatchObject({ abandonedPieces: 1 });
  await write();
  await world.time.run(2 * retiredKeepMs);
  expect(ofFirst()).toEqual([]);
});

test('a restore falls back past damaged backups to the whole log, but not to before the first commit', async () => {
  const { world, first, second, third } = await archived(6);
  const [store, reader] = [world.store('restore'), world.reader()];
  const head = await world.time.until(reader.head());
  const skipped: string[] = [];
  const restore = async backup => void (backup && (await Array.fromAsync(readBackupFile(store, backup))));
  const base = (until: Scn | null = null) =>
    world.time.until(restoreBase({ store, reader, head, until, restore, onDamaged: id => skipped.push(id) }));
  await expect(base(scn(1))).rejects.toThrow(/cannot restore to 1970-.*it covers \d{4}-/);
  world.medium.objects.delete(must(third.pieces[0], 'a piece').key);
  expect(await base()).toEqual(second);
  expect(skipped).toEqual([third.backupId]);
  world.medium.objects.set(new TenantLayout(tenant.incarnation).backupRecord(second.backupId), file);
  expect(await base()).toEqual(first);
  world.medium.objects.set(must(first.pieces[0], 'a piece').key, file);
  expect(await base()).toBeNull();
});

test('only the site that owns the archive purges it', async () => {
  const { world, purge, log } = await archived(3);
  const { end } = log.state();
  await expect(purge(end.scn, { siteId: 'south' })).rejects.toMatchObject({ code: 'OBS_ARCHIVE_FENCED' });
  const next = world.archiver(log, world.store('south'), { epoch: roleEpoch(2), siteId: 'south' });
  next.start();
  await world.time.run(1_000);
  await expect(purge(end.scn)).rejects.toMatchObject({ code: 'OBS_ARCHIVE_FENCED' });
  next.close();
});

test('an audit that reads what is merged and removed meanwhile finds nothing wrong', async () => {
  const { world, archiver, purge, write, log } = await archived(4);
  const slow = world.store('auditor');
  slow.faults = { ...slow.faults, latencyMsMax: 120_000 };

  const audit = verifyArchive(slow, tenant);
  await purge(log.state().end.scn);
  for (let n = 0; n < 40; n += 1) {
    await write();
    await world.time.run(60_000);
  }
  expect(await world.time.until(audit, 100_000_000)).toMatchObject({ problems: [] });
  archiver.close();
});

test('the archiver reports from when the archive can be restored, before and after a purge', async () => {
  const { world, archiver, write, purge, second } = await archived(1);
  expect(archiver.status().restorableFromScn).toBeGreaterThan(0);
  expect(archiver.status().restorableFromScn).toBeLessThan(second.minimum.scn);
  await purge(scn(second.minimum.scn + 1));
  await write();
  await world.time.run(10_000);
  expect(archiver.status().restorableFromScn).toBe(second.minimum.scn);
});

test('after a failover and a purge, log that is lost at an older backup only shortens the range', async () => {
  const { world, archiver, purge, first, second, third } = await archived(1);
  await purge(scn(second.minimum.scn + 1));
  archiver.close();
  const store = world.store('auditor');
  const head = await world.time.until(loadChain(store, tenant));
  const epochs = head.state.epochs.map(each => ({ ...each, cut: first.start }));
  const lost = head.state.segments.find(({ end }) => end.lsn > second.minimum.lsn);
  world.medium.objects.delete(must(lost, 'a segment').key);
  const inspection = inspectArchive(
    { store, tenant, clock: world.time },
    { ...head, state: { ...head.state, epochs } },
    { scope: 'full', from: lsn(0) },
  );
  expect(await world.time.until(inspection)).toMatchObject({
    base: { from: third.start.lsn, earliestScn: third.minimum.scn },
  });
});

test('the archiver reports when retention next has work, until the retired objects are deleted', async () => {
  const { world, archiver, write, purge, second } = await archived(1);
  const purgeableAfter = async (ms: number) => {
    await write();
    archiver.inspect();
    await world.time.run(ms);
    return archiver.status().purgeableFromScn;
  };
  const from = must(await purgeableAfter(10_000), 'an SCN');
  expect(await purge(scn(from - 1))).toMatchObject({ backups: [], segments: 0 });
  expect((await purge(from)).segments).toBeGreaterThan(0);
  expect(await purgeableAfter(10_000)).toBe(0);
  expect(await purgeableAfter(1_200_000)).toBe(second.minimum.scn);
});
