/** An archive that loses what it acknowledged, or belongs to another history, is repaired or reported. */
import { expect, test } from 'vitest';
import { findTenant } from '../../src/archive/archive-format.ts';
import { writeBaseBackup } from '../../src/archive/backup/base-backup.ts';
import { mustBeRestorable } from '../../src/archive/inspection.ts';
import { must } from '../../src/base/assert.ts';
import { lsn } from '../../src/base/scalars.ts';
import { MemoryClog } from '../support/memory-clog.ts';
import { ArchiveWorld, differences, holdIsCovered, tenant, ownObjects } from './archive-scenario.ts';

/** An archive of eight batches, and a copy of it from after the third. */
async function archived(seed = 1) {
  const world = new ArchiveWorld(seed);
  const log = new MemoryClog();
  const store = world.store('a');
  const archiver = world.archiver(log, store, ownObjects);
  archiver.start();
  const write = async (batches: number) => {
    for (let n = 0; n < batches; n += 1)
      await world.time.until(archiver.flushTo(world.write(log, 2).lsn, 60_000));
  };
  await write(3);
  const older = new Map(world.medium.objects);
  await write(5);
  await world.time.run(100);
  return { world, log, store, archiver, write, older, objects: world.medium.objects };
}

type Archived = Awaited<ReturnType<typeof archived>>;

const remove = ({ objects }: Archived, part: string, from: number, to?: number) => {
  const keys = [...objects.keys()].filter(key => key.includes(part)).sort();
  for (const key of keys.slice(from, to)) objects.delete(key);
};

const losses: Record<string, (archive: Archived) => void> = {
  'is put back to an older copy': ({ objects, older }) => {
    objects.clear();
    for (const [key, bytes] of older) objects.set(key, bytes);
  },
  'is emptied': ({ objects }) => objects.clear(),
  'loses its newest manifests': archive => remove(archive, '/manifest/', -3),
  'loses its newest segments': archive => remove(archive, '/round-', -3),
};

const cases = Object.entries(losses).flatMap(([loss, lose]) =>
  ['busy', 'idle', 'restarted'].map(archiver => ({ loss, lose, archiver })),
);

async function goOn(archive: Archived, how: string) {
  const { world, log } = archive;
  let { archiver } = archive;
  if (how === 'restarted') {
    archiver.close();
    archiver = world.archiver(log, world.store('b'), ownObjects);
    archiver.start();
  }
  if (how === 'busy') await archive.write(6);
  await world.time.run(how === 'restarted' ? 12_000 : 75_000);
  return archiver;
}

function backUp({ world, log, store }: Archived, start = log.state().end) {
  const pieces = [{ position: 0, bytes: new Uint8Array(512) }];
  const snapshot = {
    startLsn: start.lsn,
    startScn: start.scn,
    startChecksum: start.checksum,
    pageBytes: 512,
    next: () => Promise.resolve(pieces.pop()),
    finish: () => ({ minimumLsn: log.state().end.lsn, fileBytes: 512 }),
  };
  const options = { store, tenant, siteId: 'north', snapshot, log, blockBytes: 65_536, clock: world.time };
  const backup = writeBaseBackup({ ...options, random: world.random, archivedTo: () => Promise.resolve() });
  return world.time.until(
    backup.then(record => mustBeRestorable(options, record).then(() => 'restorable', String)),
  );
}

test.each(cases)(
  'an archive that $loss is repaired from the log ($archiver archiver)',
  async ({ lose, archiver: how }) => {
    const archive = await archived();
    lose(archive);
    const archiver = await goOn(archive, how);
    expect(await differences(archive.world, archive.log)).toEqual([]);
    expect(await holdIsCovered(archive.world, archive.log)).toBe(true);
    expect(archiver.status()).toMatchObject({ state: 'DOING', fault: null, lagBytes: 0 });
  },
);

test.each(cases)(
  'an archive that $loss after the log was recycled is reported until a new backup ($archiver archiver)',
  async ({ lose, archiver: how }) => {
    const archive = await archived();
    const { world, log } = archive;
    const before = must(log.positions()[2], 'a position');
    log.recycle(must(log.positions().at(-2), 'a position').lsn);
    lose(archive);
    const archiver = await goOn(archive, how);
    expect(archiver.status()).toMatchObject({ fault: 'needs-backup', lagBytes: 0 });
    await archive.world.time.until(archiver.flushTo(world.write(log, 2).lsn, 60_000));
    for (const [start, verdict, fault] of [
      [before, /cannot be restored/, 'needs-backup'],
      [log.state().end, /^restorable/, null],
    ] as const) {
      expect(await backUp(archive, start)).toMatch(verdict);
      archiver.inspect();
      await world.time.until(archiver.flushTo(lsn(0), 60_000));
      expect(archiver.status().fault).toBe(fault);
    }
    expect(world.fatal).toBeNull();
  },
);

test('an archive that is put back before any request of a batch ends up complete', async () => {
  for (let request = 1; request <= 8; request += 1) {
    const archive = await archived(request);
    const { world, log, store } = archive;
    const at = store.requests + request;
    store.fateOf = number => {
      if (number === at) losses['is put back to an older copy']?.(archive);
      return 'normal';
    };
    await archive.write(2);
    await world.time.run(61_000);
    expect(await world.readAll()).toEqual({ from: 0, bytes: log.bytes() });
    expect(archive.archiver.status()).toMatchObject({ state: 'DOING', fault: null });
  }
});

test('a hole in the manifests is bridged by the archiver that knows the state, and reported by any other', async () => {
  const archive = await archived();
  const { world, log } = archive;
  remove(archive, '/manifest/', -4, -2);
  const other = world.archiver(log, world.store('b'), ownObjects);
  other.start();
  await world.time.run(1_000);
  expect(other.status()).toMatchObject({ state: 'INTERRUPTED', fault: 'corrupt' });
  other.close();
  await world.time.run(61_000);
  expect(await world.readAll()).toEqual({ from: 0, bytes: log.bytes() });
});

test.each(['/format', 'tenants/'])('the archiver stores %s again after it was lost', async part => {
  const archive = await archived();
  const { world, store, archiver, objects } = archive;
  const before = new Map(objects);
  remove(archive, part, 0);
  expect(objects.size).toBe(before.size - 1);
  archiver.inspect();
  await world.time.until(archiver.flushTo(lsn(0), 60_000));
  expect(objects).toEqual(before);
  expect(await world.time.until(findTenant(store, {}))).toEqual(tenant);
});

test('a segment that a merge cannot read is replaced from the log', async () => {
  const archive = await archived();
  archive.objects.set(
    must(
      [...archive.objects.keys()].find(key => key.includes('/round-')),
      'a segment',
    ),
    new Uint8Array(7),
  );
  await archive.write(30);
  expect(await differences(archive.world, archive.log)).toEqual([]);
  expect(archive.archiver.status()).toMatchObject({ state: 'DOING', comment: '' });
});

test('a reader follows an archive that was put back and continued', async () => {
  const archive = await archived();
  const { world, log } = archive;
  const reader = world.reader();
  const end = must((await world.time.until(reader.head())).end, 'an end');
  losses['is put back to an older copy']?.(archive);
  await archive.write(1);
  await world.time.run(5_000);
  expect((await world.time.until(reader.read(end, 10_000)))?.end).toEqual(log.state().end);
});

test.each([0, 1, 40])(
  'a log that is an older copy and has %i new groups leaves its archive untouched',
  async groups => {
    const { world, log, archiver: first, objects } = await archived();
    first.close();
    const before = new Map(objects);
    const older = log.copyUpTo(must(log.positions()[4], 'a position').lsn, 2);
    let forkedAt;
    const onForked = end => {
      forkedAt = end;
    };
    const archiver = world.archiver(older, world.store('b'), { onForked });
    world.write(older, groups);
    archiver.start();
    await world.time.run(1_000);
    const diverged = () => ({ state: 'INTERRUPTED', fault: 'diverged', lagBytes: older.state().end.lsn });
    expect(archiver.status()).toMatchObject(diverged());
    await expect(world.time.until(archiver.flushTo(lsn(1), 1_000))).rejects.toMatchObject({
      code: 'OBS_ARCHIVE_DIVERGED',
    });
    // Once the archived end is recycled, the archive looks as if it were merely behind.
    world.write(older, 60);
    older.recycle(must(older.positions().at(-2), 'a position').lsn);
    await world.time.run(30_000);
    expect(archiver.status()).toMatchObject(diverged());
    await world.time.until(archiver.stop());

    const restarted = world.archiver(older, world.store('b'), { forkedAt });
    restarted.start();
    await world.time.run(30_000);
    expect(restarted.status()).toMatchObject(diverged());
    await world.time.until(restarted.stop());
    expect(objects).toEqual(before);
  },
);

test('a store that never responds interrupts the round', async () => {
  const { world, log, store, archiver } = await archived();
  store.die();
  log.append('redo', new Uint8Array(9), world.time.wall());
  log.commit();
  await world.time.run(21_000);
  expect(archiver.status()).toMatchObject({ state: 'INTERRUPTED', fault: 'unavailable' });
});

test('watching an archive costs two requests per idle minute, and a little over one per batch', async () => {
  const { world, store, write } = await archived();
  await world.time.run(60_000);
  let before = store.requests;
  await world.time.run(600_000);
  expect(store.requests - before).toBeLessThanOrEqual(20);
  before = store.requests;
  for (let batch = 0; batch < 20; batch += 1) {
    await write(1);
    await world.time.run(500);
  }
  // A batch itself takes four: segment, manifest, milestone and hint.
  expect((store.requests - before) / 20 - 4).toBeLessThanOrEqual(1.3);
});
