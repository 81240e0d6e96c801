/**
 * Archives of idle tenants, in virtual time. `test/sim/idle-archives` tries the same rules with random
 * faults.
 */
import { expect, test } from 'vitest';
import { readCatalog } from '../../../src/archive/backup/catalog.ts';
import { chooseBackup } from '../../../src/archive/backup/base-backup.ts';
import { DestinationPool } from '../../../src/archive/destination-pool.ts';
import { dumpArchiveObject } from '../../../src/archive/dump.ts';
import { EpochFence } from '../../../src/archive/chain/epoch-fence.ts';
import { checkKeptMs, deadWriterMs, quietAuditMs, watermarkRoundMs } from '../../../src/archive/limits.ts';
import { openTickets, TicketBook } from '../../../src/archive/watermark/core.ts';
import { decodeWatermark } from '../../../src/archive/watermark/format.ts';
import { WatermarkWatcher } from '../../../src/archive/watermark/watcher.ts';
import { must } from '../../../src/base/assert.ts';
import { ObError } from '../../../src/base/errors.ts';
import { roleEpoch, scn } from '../../../src/base/scalars.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
import { StandbyArchiveSource } from '../../../src/standby/archive-source.ts';
import { ArchiveWorld, differences, tenant, ownObjects } from '../../sim/archive-scenario.ts';
import { MemoryClog } from '../../support/memory-clog.ts';
import { noFaults } from '../../support/sim/object-store.ts';

const hourMs = 3_600_000;

/** A primary that wrote some log and has been idle for half a minute. */
async function idlePrimary(options = {}) {
  const world = new ArchiveWorld(1);
  const log = new MemoryClog();
  log.closedScn = () => scn(world.time.wall() - 250_000);
  const server = () => {
    const store = world.store('archive');
    const watermark = world.watermark(store);
    const archiver = world.archiver(log, store, { watermark, ...options });
    archiver.start();
    return { store, watermark, archiver };
  };
  const first = server();
  const end = world.write(log, 5);
  await world.time.run(30_000);
  const head = () => world.time.until(world.reader().completeHead());
  const ageMs = async () => (world.time.wall() - (await head()).checkpointScn) / 1_000;
  const keys = (prefix: string) => [...world.medium.objects.keys()].filter(key => key.startsWith(prefix));
  return { world, log, end, server, head, ageMs, keys, ...first };
}

test('an idle tenant adds no object, and its archive stays complete up to the last renewal', async () => {
  const { world, archiver, head, ageMs } = await idlePrimary();
  const objects = world.medium.history.length;
  await world.time.run(hourMs);
  expect(world.medium.history.length).toBe(objects);
  expect(await ageMs()).toBeLessThan(watermarkRoundMs + 1_000);
  const { checkpointScn } = await head();
  expect(archiver.status()).toMatchObject({ state: 'DOING', lagBytes: 0, checkpointScn });
  const { ranges } = await world.time.until(
    readCatalog({ store: world.store('r'), tenant, clock: world.time }),
  );
  expect(ranges).toMatchObject([{ toScn: checkpointScn }]);
});

test('after its server died, a time up to the last watermark can be restored and a later one is refused', async () => {
  const { world, store, head } = await idlePrimary();
  const diedAt = world.time.wall();
  store.die();
  await world.time.run(hourMs);
  const archived = await head();
  const choose = (until: number) =>
    world.time.until(chooseBackup(world.store('r'), world.reader(), archived, scn(until)));
  expect(await choose(diedAt - 11_000_000)).toBe(null);
  await expect(choose(diedAt)).rejects.toMatchObject({ code: 'OBS_ARCHIVE_NOT_ENOUGH_LOG' });
});

test('the idle time of a tenant that stopped archiving is kept, and then nothing is requested', async () => {
  const { world, store, archiver, head, keys } = await idlePrimary();
  const stoppedAt = world.time.wall();
  await world.time.until(archiver.stop());
  await world.time.run(30_000);
  const { requests } = store;
  await world.time.run(hourMs);
  expect(store.requests).toBe(requests);
  for (const key of keys('watermarks/')) world.medium.objects.delete(key);
  expect((await head()).checkpointScn).toBe(stoppedAt - 250_000);
});

test('archiving that starts again on an idle log begins a round at once', async () => {
  const { world, log, archiver, server } = await idlePrimary();
  await world.time.until(archiver.stop());
  const next = server().archiver;
  await world.time.run(500);
  expect(next.status()).toMatchObject({ state: 'DOING', round: { roundId: 2 } });
  world.write(log, 3);
  await world.time.run(1_000);
  expect(await differences(world, log)).toEqual([]);
});

test('a claim fences an idle archiver within a round, and keeps the idle time before it restorable', async () => {
  const { world, end, head, ageMs } = await idlePrimary();
  const { time: clock, random } = world;
  const fence = new EpochFence({ store: world.store('south'), tenant, siteId: 'south', clock, random });
  await clock.until(
    fence.claimEpoch({ epoch: roleEpoch(2), operationId: 'f', cut: end, precedesWrites: true }),
  );
  const claimedAt = clock.wall();
  expect(await ageMs()).toBeLessThan(watermarkRoundMs + 1_000);
  await clock.run(watermarkRoundMs + 100);
  expect(world.fenced).toBe(1);
  await clock.run(60_000);
  expect((await head()).checkpointScn).toBeLessThan(claimedAt);
});

test('a claim without a notice is found at the first write', async () => {
  const { world, log, end } = await idlePrimary();
  const { time: clock, random } = world;
  const store = Object.assign(world.store('south'), { list: () => Promise.resolve([]) });
  const fence = new EpochFence({ store, tenant, siteId: 'south', clock, random });
  await clock.until(fence.claimEpoch({ epoch: roleEpoch(2), operationId: 'f', cut: end }));
  world.write(log, 1);
  // This is shorter than the time for which the archiver collects log.
  await clock.run(40);
  expect(world.fenced).toBe(1);
});

test('a claim that needs its notice fails until that is stored', async () => {
  const { world, end } = await idlePrimary();
  const { time: clock, random } = world;
  const order = { epoch: roleEpoch(2), operationId: 'f', cut: end, mustNotify: true };
  const claim = store =>
    clock.until(new EpochFence({ store, tenant, siteId: 'south', clock, random }).claimEpoch(order));
  const failure = new ObError('OBS_ARCHIVE_UNAVAILABLE', { dest: 'south', why: 'it is slow' });
  const failing = world.store('south');
  const put = failing.put.bind(failing);
  failing.put = (key, ...rest) => (key.startsWith('tenant-') ? put(key, ...rest) : Promise.reject(failure));
  await expect(claim(failing)).rejects.toBe(failure);
  await expect(claim(failing)).rejects.toBe(failure);
  expect(await claim(Object.assign(failing, { put }))).toEqual({ kind: 'claimed' });
  await clock.run(watermarkRoundMs + 100);
  expect(world.fenced).toBe(1);
});

test('an archive that is emptied under an idle tenant is filled again within a round', async () => {
  const { world, log, ageMs } = await idlePrimary();
  world.medium.objects.clear();
  await world.time.run(watermarkRoundMs + 4_000);
  expect(await differences(world, log)).toEqual([]);
  expect(await ageMs()).toBeLessThan(watermarkRoundMs);
});

test('an audit finds a lost segment of an idle tenant', async () => {
  const { world, log, keys } = await idlePrimary(ownObjects);
  world.medium.objects.delete(must(keys(`tenant-${tenant.incarnation}/round-`)[0], 'a segment'));
  await world.time.run(quietAuditMs + watermarkRoundMs);
  expect(await differences(world, log)).toEqual([]);
});

test('a store that fails shows in the status of an idle tenant until it works again', async () => {
  const { world, store, archiver } = await idlePrimary();
  store.faults = { ...noFaults, refused: 1 };
  await world.time.run(30_000);
  expect(archiver.status()).toMatchObject({ state: 'INTERRUPTED', fault: 'unavailable' });
  store.faults = noFaults;
  await world.time.run(watermarkRoundMs);
  expect(archiver.status()).toMatchObject({ state: 'DOING', fault: null });
});

test('the objects of dead servers are deleted', async () => {
  const { world, store, server, keys } = await idlePrimary();
  let last = store;
  for (let restart = 0; restart < 4; restart += 1) {
    last.die();
    await world.time.run(deadWriterMs);
    last = server().store;
    await world.time.run(30_000);
  }
  expect(keys('quiet/').length).toBe(1);
  // The watermark and the anchor of this server, and at most those of the one before.
  expect(keys('watermarks/').length).toBeLessThanOrEqual(4);
});

test('dump decodes markers and watermarks, and a damaged one vouches for nothing', async () => {
  const { world, end, head, keys } = await idlePrimary();
  const objects = [...keys('quiet/'), ...keys('watermarks/').slice(0, 1)].map(key =>
    must(world.medium.objects.get(key), 'an object'),
  );
  expect(objects.map(bytes => dumpArchiveObject(bytes)?.kind)).toEqual(['quiet-marker', 'watermark']);
  for (const bytes of objects) bytes[Buffer.from(bytes).lastIndexOf('"scn":1') + 6] = 0x32;
  expect((await head()).checkpointScn).toBe(end.scn);
});

test('a standby follows the watermark until the primary writes, or its server dies', async () => {
  const { world, log, end, store: primary } = await idlePrimary();
  const { time: clock } = world;
  const store = world.store('standby');
  const watcher = new WatermarkWatcher({ store, clock, onFatal: error => expect.fail(String(error)) });
  const source = new StandbyArchiveSource({ reader: world.reader(), store, watcher, clock });
  let changes = 0;
  const watch = async (from: typeof end) => {
    expect(await clock.until(source.read(from, 1_000_000))).toBe(undefined);
    return source.watch(from, () => (changes += 1));
  };
  expect(await watch(end)).not.toBe(null);
  await clock.run(120_000);
  expect(changes).toBe(0);
  expect(clock.wall() - (source.closedEnd()?.scn ?? 0)).toBeLessThan(12_000_000);
  log.append('redo', new Uint8Array(9), clock.wall());
  const next = log.commit();
  await clock.run(1_500);
  expect(changes).toBe(1);
  expect((await clock.until(source.read(end, 1_000_000)))?.chunk.end).toEqual(next);
  await clock.run(5_000);
  expect(await watch(next)).not.toBe(null);
  primary.die();
  await clock.run(30_000);
  expect(changes).toBe(2);
  expect(await watch(next)).toBe(null);
});

test('three servers with 5,000 idle tenants make fewer than 8 small requests a day for each', async () => {
  const world = new ArchiveWorld(1);
  const store = world.store('archive');
  const writer = world.watermark(store);
  const member = {
    closedScn: () => scn(world.time.wall()),
    expelled: () => expect.fail('expelled'),
    audit: () => store.list('tenant-').then(() => 1),
    settle: () => Promise.resolve(),
  };
  for (let count = 0; count < 1_667; count += 1) writer.join(member);
  writer.marked();
  await world.time.run(60_000);
  const before = store.requests;
  await world.time.run(hourMs);
  expect(((store.requests - before) * 24) / 1_667).toBeLessThan(8);
  expect(Math.max(...[...world.medium.objects.values()].map(({ length }) => length))).toBeLessThan(200);
});

test('closed tickets do not pile up in the watermark when many tenants wake in each round', async () => {
  const world = new ArchiveWorld(1);
  const writer = world.watermark(world.store('archive'));
  const member = { closedScn: () => scn(world.time.wall()), settle: () => Promise.resolve() };
  const wakesPerRound = 600;
  for (let round = 0; round < 5; round += 1) {
    for (let count = 0; count < wakesPerRound; count += 1) writer.leave(writer.join(member).ticket.number);
    await world.time.run(watermarkRoundMs);
  }
  const [[, stored]] = [...world.medium.objects].filter(([key]) => key.startsWith('watermarks/'));
  expect(decodeWatermark(stored).closed.length).toBeLessThanOrEqual(2 * wakesPerRound);
});

test('a watermark lists exactly the open tickets, with the lowest of their SCNs', () => {
  const book = new TicketBook();
  const tickets = Array.from({ length: 9 }, (_, index) => book.issue(scn(100 - index)));
  for (const ticket of [0, 3, 4, 8]) book.close(ticket);
  book.forget(3);
  const watermark = book.watermark(1);
  expect([...tickets, 9].filter(openTickets(watermark))).toEqual([1, 2, 5, 6, 7]);
  expect(watermark.scn).toBe(93);
  expect(watermark.closed.map(([ticket]) => ticket)).toEqual([0, 4, 8]);
});

test('tenants share one store of a location, which is checked again after a while and closed after the last', async () => {
  const world = new ArchiveWorld(1);
  let [opened, closed] = [0, 0];
  const pool = new DestinationPool({
    open: () => {
      opened += 1;
      return Promise.resolve(
        Object.assign(world.store('s'), { close: () => Promise.resolve(void (closed += 1)) }),
      );
    },
    clock: world.time,
    random: world.random,
    logger: silentLogger,
    onFatal: error => expect.fail(String(error)),
  });
  const uses = await Promise.all(['a', 'b'].map(name => pool.acquire(`file:///x?tenant=${name}`, 'read')));
  uses.push(await pool.acquire('file:///x', 'read'));
  expect(opened).toBe(1);
  await world.time.run(checkKeptMs);
  uses.push(await pool.acquire('file:///x', 'read'));
  expect(new Set(uses.map(({ store }) => store)).size).toBe(1);
  for (const { release } of uses) {
    await world.time.run(1);
    expect({ opened, closed }).toEqual({ opened: 2, closed: 1 });
    release();
    release();
  }
  await world.time.run(1);
  expect(closed).toBe(2);
});
