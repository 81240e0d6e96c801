/**
 * How the archiver ends a round and begins the next, when log is gone, was cut, or the media fail. In virtual
 * time.
 */
import { expect, test } from 'vitest';
import { must } from '../../../../src/base/assert.ts';
import { ObError } from '../../../../src/base/errors.ts';
import { lsn, roleEpoch } from '../../../../src/base/scalars.ts';
import { ArchiveWorld, differences, ownObjects } from '../../../sim/archive-scenario.ts';
import { MemoryClog } from '../../../support/memory-clog.ts';
import { type SimulatedStore } from '../../../support/sim/object-store.ts';

test('log that was recycled before it was archived interrupts the round, and a new one begins by itself', async () => {
  const world = new ArchiveWorld(6);
  const log = new MemoryClog();
  const store = world.store('a');
  const archiver = world.archiver(log, store, { binding: 'Optional', optionalHoldBytes: 500 });
  archiver.start();
  world.write(log, 5);
  await world.time.run(1_000);
  const archived = archiver.archivedLsn;
  store.faults = { ...store.faults, refused: 1 };
  world.write(log, 30);
  await world.time.run(1_000);
  expect(archiver.status()).toMatchObject({
    state: 'DOING',
    comment: expect.stringMatching(/simulated/) as unknown,
  });
  await world.time.run(30_000);
  expect(archiver.status().state).toBe('INTERRUPTED');
  const [held] = log.heldFrom();
  expect(held).toBe(log.state().end.lsn - 500);
  log.recycle(lsn(log.state().end.lsn - 400));
  store.faults = { ...store.faults, refused: 0 };
  await world.time.run(30_000);
  const head = await world.time.until(world.reader().head());
  expect(head.rounds.map(({ status }) => status)).toEqual(['INTERRUPTED', 'DOING']);
  expect(head.rounds[0]?.comment).toMatch(/was recycled before it was archived/);
  expect(archiver.status()).toMatchObject({ state: 'DOING', lagBytes: 0 });
  await expect(world.time.until(world.reader().read(archived, 100))).rejects.toMatchObject({
    code: 'OBS_ARCHIVE_GAP',
  });
  expect((await world.audit()).holes.length).toBe(1);
  expect(await differences(world, log)).toEqual([]);
});

test('an Optional archive that was dead from the start holds no more log than one that died later', async () => {
  const world = new ArchiveWorld(67);
  const log = new MemoryClog();
  const store = world.store('a');
  store.faults = { ...store.faults, refused: 1 };
  const archiver = world.archiver(log, store, { binding: 'Optional', optionalHoldBytes: 500 });
  archiver.start();
  world.write(log, 30);
  await world.time.run(1_000);
  expect(log.heldFrom()).toEqual([log.state().end.lsn - 500]);
  archiver.close();
});

test('log that only other replicas still have is archived from there, and kept there until then', async () => {
  const world = new ArchiveWorld(66);
  const log = new MemoryClog();
  const first = world.archiver(log, world.store('a'), { binding: 'Mandatory' });
  first.start();
  world.write(log, 5);
  await world.time.run(1_000);
  const { archivedLsn } = first;
  first.close();
  world.write(log, 300);
  // Who leads next was copied from another replica a moment ago.
  const copied = log.copyUpTo(log.state().end.lsn, 2);
  copied.recycle(lsn(log.state().end.lsn - 400));
  copied.elsewhere = log;
  const store = world.store('b');
  store.faults = { ...store.faults, refused: 1 };
  const next = world.archiver(copied, store, { binding: 'Mandatory' });
  next.start();
  await world.time.run(1_000);
  expect(Math.min(...copied.heldFrom())).toBeLessThanOrEqual(archivedLsn);
  store.faults = { ...store.faults, refused: 0 };
  await world.time.run(30_000);
  const end = world.write(copied, 5);
  await world.time.run(30_000);
  expect(next.status()).toMatchObject({ state: 'DOING', archivedLsn: end.lsn });
  expect((await world.time.until(world.reader().head())).rounds.length).toBe(1);
  expect(await differences(world, copied)).toEqual([]);
  next.close();
});

test('a cut that goes back over a piece switch is followed by a new round', async () => {
  const world = new ArchiveWorld(68);
  const north = new MemoryClog();
  const pieces = { pieceSwitchIntervalMs: 1_000 };
  const old = world.archiver(north, world.store('north'), pieces);
  old.start();
  const cut = world.write(north, 5);
  const south = north.copyUpTo(cut.lsn, 2);
  world.write(south, 5);
  for (let second = 0; second < 3; second += 1) {
    await world.time.run(1_000);
    world.write(north, 5);
  }
  await world.time.run(1_000);
  expect(must(old.status().round, 'a round').usedPieceId).toBeGreaterThan(1);
  const options = { ...pieces, epoch: roleEpoch(2), siteId: 'south', openedAt: cut };
  const next = world.archiver(south, world.store('south'), options);
  next.start();
  await world.time.run(1_000);
  expect(await differences(world, south)).toEqual([]);
  const { rounds } = await world.time.until(world.reader().head());
  expect(rounds.map(({ status }) => status)).toEqual(['INTERRUPTED', 'DOING']);
  expect((await world.audit()).holes).toEqual([]);
  old.close();
  next.close();
});

test.each(['Mandatory', 'Optional'] as const)(
  'log above the cut stays for a %s archive that still has the older history there',
  async binding => {
    const world = new ArchiveWorld(69);
    const north = new MemoryClog();
    const old = world.archiver(north, world.store('north'));
    old.start();
    const cut = world.write(north, 5);
    const south = north.copyUpTo(cut.lsn, 2);
    world.write(north, 20);
    await world.time.run(1_000);
    expect(old.archivedLsn).toBe(north.state().end.lsn);
    world.write(south, 30);
    const store = world.store('south');
    const { putIfAbsent } = store;
    store.putIfAbsent = (key, bytes) =>
      key.includes('/manifest/')
        ? Promise.reject(new ObError('OBS_ARCHIVE_UNAVAILABLE', { dest: 'south', why: 'read-only' }))
        : putIfAbsent.call(store, key, bytes);
    const options = { binding, epoch: roleEpoch(2), siteId: 'south', openedAt: cut };
    const next = world.archiver(south, store, options);
    next.start();
    await world.time.run(1_000);
    expect(next.status().comment).toMatch(/read-only/);
    expect(Math.max(...south.heldFrom())).toBeLessThanOrEqual(cut.lsn);
    store.putIfAbsent = putIfAbsent;
    await world.time.run(30_000);
    expect(south.heldFrom()).toEqual([south.state().end.lsn]);
    expect(await differences(world, south)).toEqual([]);
    old.close();
    next.close();
  },
);

/** An archive of `north` to its end, which no other log has beyond `cut`. */
async function leftBehind(seed: number) {
  const world = new ArchiveWorld(seed);
  const north = new MemoryClog();
  const old = world.archiver(north, world.store('north'));
  old.start();
  const fork = world.write(north, 5);
  await world.time.run(1_000);
  const later = world.write(north, 15);
  world.write(north, 15);
  await world.time.run(1_000);
  expect(old.archivedLsn).toBe(north.state().end.lsn);
  old.close();
  const openings = [
    { epoch: roleEpoch(1), site: 'north', cut: must(north.positions()[0], 'a start') },
    { epoch: roleEpoch(2), site: 'south', cut: fork },
  ];
  return { world, north, fork, later, openings };
}

test.each([
  { what: 'all of the log', recycled: 0 },
  { what: 'log from the lost branch on', recycled: 10 },
])(
  'log that a failover left behind is cut off by one who has $what, though that failover was never archived',
  async ({ recycled }) => {
    const { world, north, fork, openings } = await leftBehind(70);
    const south = north.copyUpTo(fork.lsn, 2);
    world.write(south, 10);
    const taken = world.write(south, 10);
    const begin = must(south.positions()[recycled], 'a position');
    expect(begin.lsn).toBeLessThan(north.state().end.lsn);
    if (recycled > 0) south.recycle(begin.lsn);
    const own = { epoch: roleEpoch(3), site: 'north', cut: taken };
    const next = world.archiver(south, world.store('north'), {
      epoch: own.epoch,
      openings: [...openings, own],
    });
    next.start();
    world.write(south, 30);
    await world.time.run(30_000);
    expect(next.status()).toMatchObject({ state: 'DOING', lagBytes: 0 });
    expect(await differences(world, south)).toEqual([]);
    const head = await world.time.until(world.reader().head());
    expect(head.begin).toEqual(begin);
    expect(head.epochs.map(({ epoch, siteId, cut }) => [epoch, siteId, cut?.lsn])).toEqual([
      [1, 'north', undefined],
      [2, 'south', fork.lsn],
      [3, 'north', undefined],
    ]);
    next.close();
  },
);

test('log that is told the wrong epochs costs the archive nothing that it has too', async () => {
  const { world, north, later, openings } = await leftBehind(71);
  // It never was in the second epoch, and has no more what that would cut off.
  const east = north.copyUpTo(later.lsn, 3);
  world.write(east, 30);
  east.recycle(later.lsn);
  const next = world.archiver(east, world.store('east'), {
    epoch: roleEpoch(3),
    siteId: 'east',
    openedAt: later,
    openings,
  });
  next.start();
  await world.time.run(30_000);
  expect(next.status()).toMatchObject({ state: 'DOING', lagBytes: 0 });
  expect(await differences(world, east)).toEqual([]);
  expect((await world.time.until(world.reader().head())).begin?.lsn).toBe(0);
  next.close();
});

/** The next manifest takes effect, and nobody is told. */
function loseNextManifestAnswer(store: SimulatedStore): void {
  const { faults } = store;
  const write = store.putIfAbsent.bind(store);
  store.putIfAbsent = async (key, bytes) => {
    if (!key.includes('/manifest/')) return write(key, bytes);
    store.putIfAbsent = write;
    store.faults = { ...faults, answerLost: 1 };
    try {
      return await write(key, bytes);
    } finally {
      store.faults = faults;
    }
  };
}

test('a gap is stepped over once, though nobody was told that its manifest was stored', async () => {
  const world = new ArchiveWorld(61);
  const log = new MemoryClog();
  const store = world.store('a');
  const archiver = world.archiver(log, store, { binding: 'Optional', optionalHoldBytes: 500 });
  archiver.start();
  world.write(log, 5);
  await world.time.run(1_000);
  store.faults = { ...store.faults, refused: 1 };
  world.write(log, 30);
  await world.time.run(1_000);
  log.recycle(lsn(log.state().end.lsn - 400));
  store.faults = { ...store.faults, refused: 0 };
  loseNextManifestAnswer(store);
  await world.time.run(30_000);
  const end = world.write(log, 5);
  await world.time.run(30_000);
  expect(world.fatal).toBe(null);
  expect(archiver.status()).toMatchObject({ state: 'DOING', archivedLsn: end.lsn });
  const head = await world.time.until(world.reader().head());
  expect(head.rounds.map(({ status }) => status)).toEqual(['INTERRUPTED', 'DOING']);
  archiver.close();
});

test('a new round is begun once, though nobody was told that its manifest was stored', async () => {
  const world = new ArchiveWorld(62);
  const log = new MemoryClog();
  const first = world.archiver(log, world.store('a'));
  first.start();
  world.write(log, 5);
  await world.time.run(1_000);
  first.close();
  const store = world.store('b');
  loseNextManifestAnswer(store);
  const next = world.archiver(log, store, { newRound: true });
  next.start();
  world.write(log, 5);
  await world.time.run(30_000);
  const end = world.write(log, 5);
  await world.time.run(30_000);
  expect(next.archivedLsn).toBe(end.lsn);
  const head = await world.time.until(world.reader().head());
  expect(head.rounds.map(({ status }) => status)).toEqual(['INTERRUPTED', 'DOING']);
  next.close();
});

test('a new round is begun though other manifests of this archiver come before its log', async () => {
  const world = new ArchiveWorld(63);
  const log = new MemoryClog();
  const first = world.archiver(log, world.store('a'));
  first.start();
  world.write(log, 5);
  await world.time.run(1_000);
  first.close();
  const next = world.archiver(log, world.store('b'), { newRound: true, epoch: roleEpoch(2) });
  next.start();
  // Let the new archiver write its claim.
  await world.time.run(1_000);
  world.write(log, 5);
  await world.time.run(1_000);
  const head = await world.time.until(world.reader().head());
  expect(head.rounds.map(({ status }) => status)).toEqual(['INTERRUPTED', 'DOING']);
  next.close();
});

test('the end of a round that reaches the media late does not end the archiver that begins the next', async () => {
  const world = new ArchiveWorld(64);
  const log = new MemoryClog();
  const store = world.store('a');
  const first = world.archiver(log, store);
  first.start();
  world.write(log, 5);
  await world.time.run(1_000);
  const onTheWay: (() => void)[] = [];
  store.putIfAbsent = (key, bytes) => {
    onTheWay.push(() => world.medium.putIfAbsent(key, bytes));
    return new Promise(() => {});
  };
  await world.time.until(first.stop(), 6_000);
  expect(onTheWay.length).toBe(1);
  const second = world.store('b');
  const putIfAbsent = second.putIfAbsent.bind(second);
  second.putIfAbsent = (key, bytes) => {
    if (key.includes('/manifest/')) onTheWay.pop()?.();
    return putIfAbsent(key, bytes);
  };
  const next = world.archiver(log, second, { newRound: true });
  next.start();
  await world.time.run(1_000);
  const end = world.write(log, 5);
  await world.time.run(30_000);
  expect(next.status()).toMatchObject({ state: 'DOING', archivedLsn: end.lsn });
  const head = await world.time.until(world.reader().head());
  expect(head.rounds.map(({ status }) => status)).toEqual(['STOP', 'DOING']);
  next.close();
});

test('media that can be read and not written interrupt the round, and are asked ever more rarely', async () => {
  const world = new ArchiveWorld(65);
  const log = new MemoryClog();
  const store = world.store('a');
  const archiver = world.archiver(log, store, ownObjects);
  archiver.start();
  world.write(log, 5);
  await world.time.run(1_000);
  const { put } = store;
  let refused = 0;
  store.put = () => {
    refused += 1;
    return Promise.reject(new ObError('OBS_ARCHIVE_UNAVAILABLE', { dest: 'a', why: 'read-only' }));
  };
  const end = world.write(log, 5);
  await world.time.run(60_000);
  expect(archiver.status()).toMatchObject({
    state: 'INTERRUPTED',
    comment: expect.stringMatching(/read-only/) as unknown,
  });
  expect(refused).toBeLessThan(20);
  store.put = put;
  await world.time.run(20_000);
  expect(archiver.status()).toMatchObject({ state: 'DOING', comment: '', archivedLsn: end.lsn });
  archiver.close();
});
