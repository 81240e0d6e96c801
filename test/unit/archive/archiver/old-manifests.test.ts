/** Old manifests go, and nobody who slept on one takes its number for a new one. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { ensureFormat } from '../../../../src/archive/archive-format.ts';
import type { ChainHead } from '../../../../src/archive/chain/chain-core.ts';
import { EpochFence } from '../../../../src/archive/chain/epoch-fence.ts';
import { TenantLayout } from '../../../../src/archive/layout.ts';
import { manifestMilestone, manifestWalkMin, oldManifestKeepMs } from '../../../../src/archive/limits.ts';
import { emptyChain, ManifestChain } from '../../../../src/archive/chain/manifest-chain.ts';
import { openObjectStore } from '../../../../src/archive/store/open.ts';
import { must } from '../../../../src/base/assert.ts';
import { roleEpoch } from '../../../../src/base/scalars.ts';
import type { ManifestRecord } from '../../../../src/codec/manifest.ts';
import { nodeClock } from '../../../../src/platform/clock.ts';
import { nodeRandom } from '../../../../src/platform/random.ts';
import { ArchiveWorld, tenant } from '../../../sim/archive-scenario.ts';
import { FakeS3 } from '../../../support/fake-s3.ts';
import { MemoryClog } from '../../../support/memory-clog.ts';

const layout = new TenantLayout(tenant.incarnation);
const newest = 2 * manifestMilestone + 5;
/** Every head there was, by number, and the objects they left. */
const heads: ChainHead[] = [emptyChain];
const objects = new Map<string, Uint8Array>();

const draftOf = (world: ArchiveWorld, records: readonly ManifestRecord[]) => ({
  epoch: roleEpoch(1),
  siteId: 'north',
  nonce: world.random.uuid(),
  wall: world.time.wall(),
  records,
});
const nothing: ManifestRecord = { kind: 'objectsDeleted', keys: ['nothing'] };

const chainOf = (world: ArchiveWorld, name: string) => new ManifestChain(world.store(name), layout, tenant);

beforeAll(async () => {
  const world = new ArchiveWorld(1);
  const chain = chainOf(world, 'writer');
  const claim: ManifestRecord = {
    kind: 'claim',
    epoch: roleEpoch(1),
    siteId: 'north',
    operationId: 'bootstrap',
    cut: null,
  };
  while (heads.length <= newest) {
    const head = must(heads.at(-1), 'a head');
    const records = head === emptyChain ? [claim] : [nothing];
    const next = await world.time.until(chain.append(head, draftOf(world, records)));
    if (next === 'lost') throw new Error('nobody else writes');
    heads.push(next);
  }
  for (const [key, bytes] of world.medium.objects) objects.set(key, bytes);
});

function grown(seed: number): ArchiveWorld {
  const world = new ArchiveWorld(seed);
  for (const [key, bytes] of objects) world.medium.put(key, bytes);
  return world;
}

const manifestsOf = (world: ArchiveWorld): number[] =>
  [...world.medium.objects.keys()]
    .filter(key => key.includes('/manifest/'))
    .map(key => Number(key.slice(-20)))
    .sort((one, other) => one - other);

test('an archiver removes manifests that no reader needs, a while after; the chain is found whatever the hint says', async () => {
  const world = grown(2);
  const log = new MemoryClog();
  const archiver = world.archiver(log, world.store('archiver'));
  archiver.start();
  const end = world.write(log, 3);
  await world.time.until(archiver.flushTo(end.lsn, 10_000));
  await world.time.run(oldManifestKeepMs / 2);
  expect(manifestsOf(world)[1]).toBe(2);
  await world.time.run(oldManifestKeepMs);
  archiver.close();
  const left = manifestsOf(world);
  expect(left.slice(0, 2)).toEqual([manifestMilestone, manifestMilestone + 1]);
  expect(left.length).toBe(must(left.at(-1), 'a manifest') - manifestMilestone + 1);
  for (const hint of [null, '1', '7', String(manifestMilestone), String(newest), '99999', 'noise']) {
    if (hint === null) world.medium.objects.delete(layout.head);
    else world.medium.put(layout.head, new TextEncoder().encode(hint));
    expect((await world.time.until(world.reader().head())).end).toEqual(end);
  }
  expect(await world.audit()).toMatchObject({ problems: [], manifests: left.length, head: { end } });
  expect(world.fatal).toBe(null);
  // The next one finds where to go on.
  const requests = world.store('next');
  const next = world.archiver(log, requests);
  next.start();
  await world.time.run(2 * oldManifestKeepMs);
  expect(requests.requests).toBeLessThan(100);
  next.close();
});

/** A chain that has just become long enough to lose its first stretch. */
function pastFirstMilestone(): ArchiveWorld {
  const world = grown(5);
  for (let number = manifestMilestone + 2 * manifestWalkMin + 1; number <= newest; number += 1)
    world.medium.objects.delete(layout.manifest(number));
  return world;
}

test('a tenant that is only ever awake for seconds removes its old manifests', async () => {
  const world = pastFirstMilestone();
  const log = new MemoryClog();
  const store = world.store('archiver');
  store.faults = { refused: 0, answerLost: 0, late: 0, latencyMsMax: 20 };
  for (let wake = 0; wake < 8; wake += 1) {
    await world.time.run(2 * oldManifestKeepMs);
    const archiver = world.archiver(log, store);
    archiver.start();
    await world.time.until(archiver.flushTo(world.write(log, 1).lsn, 10_000));
    await world.time.run(5_000);
    archiver.close();
  }
  expect(manifestsOf(world)[0]).toBe(manifestMilestone);
  expect((await world.audit()).problems).toEqual([]);
  for (const at of [1, manifestMilestone - 2, manifestMilestone]) {
    const late = chainOf(world, 'sleeper').append(must(heads[at], 'a head'), draftOf(world, [nothing]));
    expect(await world.time.until(late)).toBe('lost');
  }
  expect(world.fatal).toBe(null);
});

test('a prunable chain past a milestone keeps its first manifest, and fences its sleepers', async () => {
  const world = new ArchiveWorld(6);
  const chain = chainOf(world, 'writer');
  const append = (head: ChainHead) => world.time.until(chain.append(head, draftOf(world, [nothing])));
  const own: ChainHead[] = [{ ...must(heads[1], 'a head'), keptFrom: 1 }];
  world.medium.put(layout.manifest(1), must(objects.get(layout.manifest(1)), 'a manifest'));
  while (own.length <= manifestMilestone + 2 * manifestWalkMin) {
    const next = await append(must(own.at(-1), 'a head'));
    if (next === 'lost') throw new Error('nobody else writes');
    own.push(next);
  }
  const archiver = world.archiver(new MemoryClog(), world.store('archiver'));
  archiver.start();
  await world.time.run(2 * oldManifestKeepMs);
  archiver.close();
  expect(manifestsOf(world).slice(0, 2)).toEqual([1, manifestMilestone]);
  expect((await world.audit()).problems).toEqual([]);
  for (const at of [0, 700, manifestMilestone - 3]) expect(await append(own[at])).toBe('lost');
});

test('an archive that is put back keeps the manifests that its older head needs', async () => {
  const world = pastFirstMilestone();
  const archiver = world.archiver(new MemoryClog(), world.store('archiver'));
  archiver.start();
  await world.time.run(5_000);
  for (const number of manifestsOf(world).slice(100)) world.medium.objects.delete(layout.manifest(number));
  await world.time.run(2 * oldManifestKeepMs);
  archiver.close();
  expect(manifestsOf(world).length).toBeGreaterThanOrEqual(100);
});

test('a writer that slept on a head whose next number was removed has not won that number', async () => {
  const wrong: string[] = [];
  const edges = [1, 2, 3, manifestMilestone - 2, manifestMilestone - 1, manifestMilestone];
  for (let seed = 1; seed <= 4; seed += 1) {
    const world = grown(seed);
    const sweeper = chainOf(world, 'sweeper').removeOld(null, manifestMilestone, manifestMilestone);
    const sleepers = [...edges, 1 + Math.floor(world.draw() * manifestMilestone)].map(async (at, index) => {
      const store = world.store(`sleeper ${index}`);
      store.faults = { refused: 0, answerLost: 0, late: 0, latencyMsMax: 20 };
      await world.time.pause(world.draw() * 2_500);
      const chain = new ManifestChain(store, layout, tenant);
      const head = must(heads[at], 'a head');
      if ((await chain.append(head, draftOf(world, [nothing]))) !== 'lost') wrong.push(`${seed}: ${at} won`);
      for (const known of [head, null]) {
        const { state, hash } = await chain.load(known);
        if (hash !== heads[newest]?.hash) wrong.push(`${seed}: ${at} found ${state.number}`);
      }
    });
    await world.time.until(Promise.all([sweeper, ...sleepers]));
    if (seed !== 1) continue;
    await world.time.until(ensureFormat(world.store('format'), tenant));
    wrong.push(...(await world.audit()).problems);
  }
  expect(wrong).toEqual([]);
});

test('a site that slept since an old head claims after the newest, and a hint to what it left misleads nobody', async () => {
  const world = grown(3);
  await world.time.until(chainOf(world, 'sweeper').removeOld(null, manifestMilestone, manifestMilestone));
  const sleeper = chainOf(world, 'sleeper');
  await world.time.until(sleeper.append(must(heads[9], 'a head'), draftOf(world, [nothing])));
  expect(manifestsOf(world)[0]).toBe(10);
  await world.time.until(sleeper.hint(10));
  const fence = new EpochFence({
    store: world.store('south'),
    tenant,
    siteId: 'south',
    clock: world.time,
    random: world.random,
  });
  const claim = { epoch: roleEpoch(2), operationId: 'failover' };
  expect(await world.time.until(fence.claimEpoch(claim))).toEqual({ kind: 'claimed' });
  expect((await world.time.until(fence.head())).manifestNumber).toBe(newest + 1);
});

test('a fence that knows the head reads no old manifest, and still notices a rival and an emptied location', async () => {
  const world = grown(4);
  const fenceOf = (siteId: string) => {
    const store = world.store(siteId);
    return {
      store,
      fence: new EpochFence({ store, tenant, siteId, clock: world.time, random: world.random }),
    };
  };
  const [south, east, west] = [fenceOf('south'), fenceOf('east'), fenceOf('west')];
  for (const { fence } of [south, east, west]) await world.time.until(fence.head());
  const claim = { epoch: roleEpoch(2), operationId: 'switchover', mustExist: true };
  const get = vi.spyOn(south.store, 'get');
  expect(await world.time.until(south.fence.claimEpoch(claim))).toEqual({ kind: 'claimed' });
  expect(get).not.toHaveBeenCalledWith(layout.manifest(newest - 1));
  expect(await world.time.until(east.fence.claimEpoch(claim))).toMatchObject({ kind: 'lost' });
  world.medium.objects.clear();
  await expect(world.time.until(west.fence.claimEpoch(claim))).rejects.toMatchObject({
    code: 'OBS_ARCHIVE_NO_TENANT',
  });
});

describe('on real media', () => {
  let directory: string;
  let server: FakeS3;
  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'obs-manifests-'));
    server = new FakeS3();
    for (const [key, bytes] of objects) {
      mkdirSync(dirname(join(directory, key)), { recursive: true });
      writeFileSync(join(directory, key), bytes);
      server.objects.set(`bucket/${key}`, bytes);
    }
    server.buckets.add('bucket');
  });
  afterAll(async () => {
    await server.close();
    rmSync(directory, { recursive: true });
  });

  const keys = 'access_id=test-key&access_key=test-secret';
  test.each([
    ['a directory', () => Promise.resolve(`file://${directory}`)],
    ['S3', async () => `s3://bucket?endpoint=${await server.listen()}&${keys}`],
  ])('in %s a number that was removed is won by nobody', async (_, locate) => {
    const store = await openObjectStore(await locate(), {
      clock: nodeClock,
      random: nodeRandom,
      variables: {},
      dataDirectory: null,
      access: 'begin',
    });
    const chain = new ManifestChain(store, layout, tenant);
    const world = new ArchiveWorld(4);
    const known = must(heads[40], 'a head');
    expect((await chain.load(must(heads[newest - 3], 'a head'))).hash).toBe(heads[newest]?.hash);
    expect(await chain.removeOld(null, manifestMilestone, 60)).toBe(61);
    expect(await chain.append(known, draftOf(world, [nothing]))).toBe('lost');
    expect((await chain.load(known)).hash).toBe(heads[newest]?.hash);
    await store.delete(layout.head);
    expect((await chain.load()).hash).toBe(heads[newest]?.hash);
    await store.close();
  });
});
