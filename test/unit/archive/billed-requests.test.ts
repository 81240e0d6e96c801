/** Inline log and the longer lag, on a store that bills its requests, in virtual time. */
import { readFileSync } from 'node:fs';
import { describe, expect, test, vi } from 'vitest';
import type { ArchiverOptions } from '../../../src/archive/archiver/contract.ts';
import { EpochFence } from '../../../src/archive/chain/epoch-fence.ts';
import { ManifestChain } from '../../../src/archive/chain/manifest-chain.ts';
import { ArchiveKey, encryptedStore } from '../../../src/archive/encryption.ts';
import { isManifestKey, TenantLayout } from '../../../src/archive/layout.ts';
import {
  callAwaitedMs,
  inlineBytesMax,
  manifestMilestone,
  oldManifestKeepMs,
  shortQuietMs,
  watermarkRoundMs,
} from '../../../src/archive/limits.ts';
import { verifyArchive } from '../../../src/archive/verify.ts';
import { must } from '../../../src/base/assert.ts';
import { type Lsn, roleEpoch, scn } from '../../../src/base/scalars.ts';
import { archiveCostText } from '../../../src/cli/text/archive-cost-text.ts';
import { ArchiveWorld, differences, tenant } from '../../sim/archive-scenario.ts';
import { MemoryClog } from '../../support/memory-clog.ts';
import { noFaults } from '../../support/sim/object-store.ts';

const layout = new TenantLayout(tenant.incarnation);

function billedServer(seed = 1) {
  const world = new ArchiveWorld(seed);
  const store = Object.assign(world.store('s3'), { traits: { isBilled: true }, billed: 0 });
  for (const method of ['put', 'putIfAbsent', 'list'] as const) {
    const real = store[method];
    const counted = (...request: unknown[]) => {
      store.billed += 1;
      return Reflect.apply(real, store, request);
    };
    Object.assign(store, { [method]: counted });
  }
  const watermark = world.watermark(store);
  const primary = (options: Partial<ArchiverOptions> = {}, log = new MemoryClog()) => {
    log.closedScn = () => scn(Math.max(log.state().end.scn, world.time.wall() - 250_000));
    const standbys: { connected: boolean; stuckAt?: Lsn }[] = [];
    const view = () =>
      standbys.map(({ connected, stuckAt }) => ({
        connected,
        ackedLsn: stuckAt ?? log.state().end.lsn,
        ackedTime: world.time.wall(),
      }));
    const longLag = { ms: 60_000, standbys: view };
    const archiver = world.archiver(log, store, {
      watermark,
      lagTargetMs: 1_000,
      longLag,
      ...options,
    });
    archiver.start();
    const commit = (bytes = world.random.bytes(20)) => {
      log.append('redo', bytes, world.time.wall());
      return log.commit();
    };
    const archive = (bytes?: Uint8Array) => world.time.until(archiver.flushTo(commit(bytes).lsn, 60_000));
    return { log, archiver, standbys, commit, archive };
  };
  const manifests = () => [...world.medium.objects].filter(([key]) => isManifestKey(key));
  const versions = () => [...new Set(manifests().map(([, bytes]) => bytes[4]))];
  const segments = () => [...world.medium.objects.keys()].filter(key => key.includes('/round-'));
  return { world, store, primary, manifests, versions, segments };
}

/** Returns the billed requests a second in the steady state, and the part of them that the tenants report. */
async function billOf(tenants: number, intervalMs: number, rounds: number, hasStandby: boolean) {
  const { world, store, primary } = billedServer();
  const all = Array.from({ length: tenants }, (_, at) =>
    primary({ tenant: { ...tenant, incarnation: `t${at}` } }),
  );
  if (hasStandby) for (const { standbys } of all) standbys.push({ connected: true });
  for (let round = -5; round < rounds; round += 1) {
    if (round === 0) store.billed = 0;
    for (const { commit } of all) commit();
    await world.time.run(intervalMs);
  }
  expect(world.fatal).toBe(null);
  const reported =
    all.reduce((sum, { archiver }) => sum + (archiver.status().requestsPerMinute ?? 0), 0) / 60;
  return { perSecond: store.billed / ((rounds * intervalMs) / 1_000), reported };
}

describe('inline log', () => {
  test.each([2, 5])('a commit every %i s costs at most 1.3 billed requests', async seconds => {
    const { perSecond, reported } = await billOf(1, seconds * 1_000, 700, false);
    expect(perSecond * seconds).toBeLessThanOrEqual(1.3);
    expect(reported / perSecond).toBeCloseTo(1, 1);
  });

  test('the reported rate is right after two minutes', async () => {
    const { perSecond, reported } = await billOf(1, 2_000, 55, false);
    expect(Math.abs(reported / perSecond - 1)).toBeLessThan(0.2);
  });

  test('a chain whose segments are objects continues with inline log', async () => {
    const { world, primary, segments } = billedServer();
    const log = new MemoryClog();
    for (const options of [{ inlineBytesMax: 0 }, {}]) {
      const { archiver, archive } = primary(options, log);
      await archive();
      archiver.close();
      expect(segments()).toHaveLength(1);
    }
    expect(await differences(world, log)).toEqual([]);
  });

  test('an archive that was written in version 2 stays readable', async () => {
    const { world } = billedServer();
    const stored = JSON.parse(readFileSync(new URL('inline-archive.json', import.meta.url), 'utf8'));
    for (const [key, text] of Object.entries<string>(stored))
      world.medium.put(key, Buffer.from(text, 'base64'));
    expect(await world.audit()).toMatchObject({ problems: [], segments: 2 });
    expect(Buffer.from((await world.readAll()).bytes).toString()).toMatch(/first row.*second row/s);
  });

  test('two archivers with lost responses and late writes leave one sound chain', async () => {
    for (let seed = 1; seed <= 6; seed += 1) {
      const { world, store, primary, versions } = billedServer(seed);
      const { log, commit, standbys } = primary();
      primary({}, log);
      store.faults = { refused: 0.05, answerLost: 0.1, late: 0.1, latencyMsMax: 80 };
      for (let turn = 0; turn < 60; turn += 1) {
        standbys[0] = { connected: world.draw() < 0.8 };
        commit();
        await world.time.run(world.draw() * 4_000);
      }
      store.faults = noFaults;
      await world.time.run(90_000);
      expect(versions()).toEqual([3]);
      expect(await differences(world, log), `seed ${seed}`).toEqual([]);
    }
  });

  test('a large segment gets an object of its own', async () => {
    const { world, primary, segments } = billedServer();
    const { log, archive } = primary();
    await archive();
    await archive(world.random.bytes(inlineBytesMax - 64));
    expect(segments()).toHaveLength(1);
    expect(await differences(world, log)).toEqual([]);
  });

  test('the log of a lost manifest is stored again', async () => {
    const { world, primary, segments } = billedServer();
    const { log, archiver, archive } = primary();
    for (let turn = 0; turn < 3; turn += 1) await archive();
    world.medium.objects.delete(layout.manifest(3));
    archiver.inspect();
    await archive();
    expect(segments()).toHaveLength(1);
    expect((await world.readAll()).bytes).toEqual(new Uint8Array(log.bytes()));
  });

  test('log that was never merged outlives its manifest', async () => {
    const { world, store, primary } = billedServer();
    const { log, archiver, archive } = primary();
    await archive();
    archiver.close();
    const chain = new ManifestChain(store, layout, tenant);
    const draft = { epoch: roleEpoch(1), siteId: 'north', nonce: '', wall: world.time.wall(), records: [] };
    let head: Awaited<ReturnType<ManifestChain['append']>> = await world.time.until(chain.load());
    while (head !== 'lost' && head.state.number < 2 * manifestMilestone)
      head = await world.time.until(chain.append(head, draft));
    const next = primary({}, log).archiver;
    await world.time.run(2 * oldManifestKeepMs);
    expect(world.medium.objects.has(layout.manifest(2))).toBe(false);
    expect(next.status().fault).toBe(null);
    expect(await differences(world, log)).toEqual([]);
  });

  test('it is encrypted, and damage to it leaves the chain readable', async () => {
    const { world, store: plain, primary, manifests, segments } = billedServer();
    const store = encryptedStore(plain, new ArchiveKey(Buffer.alloc(32, 1)));
    const secret = Buffer.from(world.random.bytes(200));
    await primary({ store }).archive(secret);
    const [key, bytes] = must(manifests().at(-1), 'a manifest');
    expect([segments().length, Buffer.from(bytes).includes(secret)]).toEqual([0, false]);
    expect(await world.time.until(verifyArchive(store, tenant))).toMatchObject({ problems: [], segments: 1 });
    world.medium.put(key, bytes.slice(0, -1));
    expect((await world.time.until(verifyArchive(store, tenant))).problems).toEqual([
      expect.stringContaining('hash mismatch'),
    ]);
  });
});

describe('a directory', () => {
  function directoryServer() {
    const server = billedServer();
    server.store.traits.isBilled = false;
    return server;
  }

  test('holds log back and stores it inline, as a billed store does', async () => {
    const { primary, segments } = directoryServer();
    const { archiver, standbys, archive } = primary();
    standbys.push({ connected: true });
    for (let turn = 0; turn < 3; turn += 1) await archive();
    expect(archiver.status()).toMatchObject({ holdsLogBack: true, requestsPerMinute: null });
    expect(segments()).toEqual([]);
  });

  test('takes at most 1.5 requests for a commit every 10 s, with merges and the work of the server', async () => {
    const { world, store, primary } = directoryServer();
    const all = Array.from({ length: 30 }, (_, at) =>
      primary({ tenant: { ...tenant, incarnation: `t${at}` } }),
    );
    for (const { standbys } of all) standbys.push({ connected: true });
    const rounds = 300;
    for (let round = 0; round < rounds; round += 1) {
      for (const { commit } of all) commit();
      await world.time.run(10_000);
    }
    expect(store.requests / rounds / all.length).toBeLessThanOrEqual(1.5);
  });

  test.each([
    [10_000, false],
    [shortQuietMs + 1_000, true],
  ])('after a pause of %i ms, a commit reloads the chain: %s', async (pauseMs, reloads) => {
    const { world, store, primary } = directoryServer();
    const { archive, commit } = primary();
    await archive();
    await world.time.run(pauseMs);
    const get = vi.spyOn(store, 'get');
    commit();
    await world.time.run(1_000);
    expect(get.mock.calls.some(([key]) => key === layout.head)).toBe(reloads);
  });
});

describe('the longer lag', () => {
  async function holdingBack() {
    const server = billedServer();
    const primary = server.primary();
    primary.standbys.push({ connected: true });
    const work = async (seconds: number) => {
      for (let left = seconds; left > 0; left -= 1) {
        primary.commit();
        await server.world.time.run(1_000);
      }
    };
    await work(15);
    expect(primary.archiver.status()).toMatchObject({ lagTargetMs: 60_000, holdsLogBack: true });
    expect(primary.archiver.status().lagBytes).toBeGreaterThan(600);
    return { ...server, ...primary, work };
  }

  test('100 busy tenants with a standby cost at most 3 billed requests a second', async () => {
    expect((await billOf(100, 20_000, 45, true)).perSecond).toBeLessThanOrEqual(3);
  });

  test.each(['is lost', 'stops confirming', 'is new'])(
    'the log is archived at once if a standby %s',
    async event => {
      const { log, archiver, standbys, work } = await holdingBack();
      const { lsn } = log.state().end;
      if (event === 'is new') standbys.push({ connected: true });
      else standbys[0] = { connected: event !== 'is lost', stuckAt: lsn };
      await work(2);
      expect(archiver.archivedLsn).toBeGreaterThan(lsn);
      expect(archiver.status().holdsLogBack).toBe(event === 'is new');
    },
  );

  test('the archive shows that the primary lives, and claims no log that it lacks', async () => {
    const { world, store, work } = await holdingBack();
    const head = () => world.time.until(world.reader().completeHead());
    for (let turn = 0; turn < 8; turn += 1) {
      const before = await head();
      await work(watermarkRoundMs / 1_000 + 1);
      expect((await head()).life.scn).toBeGreaterThan(before.life.scn);
      expect(before.checkpointScn).toBe(before.end?.scn);
    }
    store.die();
    const last = await head();
    await world.time.until(world.reader().currentHead(null));
    await world.time.run(callAwaitedMs);
    expect((await head()).life).toMatchObject({ scn: last.life.scn, beacon: null });
  });

  test('a restore gets every commit, and the time since the last one', async () => {
    const { world, log } = await holdingBack();
    const now = scn(world.time.wall());
    const head = await world.time.until(world.reader().currentHead(now));
    expect(head.end).toEqual(log.state().end);
    expect(head.checkpointScn).toBeGreaterThanOrEqual(now);
    expect(world.time.wall() - now).toBeLessThan(5_000_000);
  });

  test('a claim fences the primary as soon as with the usual lag', async () => {
    const { world, work } = await holdingBack();
    const fence = new EpochFence({
      store: world.store('south'),
      tenant,
      siteId: 'south',
      clock: world.time,
      random: world.random,
    });
    await world.time.until(fence.claimEpoch({ epoch: roleEpoch(2), operationId: 'failover' }));
    await work(2);
    expect(world.fenced).toBe(1);
  });

  test('a tenant that stops writing goes quiet with all its log archived', async () => {
    const { world, log, archiver } = await holdingBack();
    await world.time.run(65_000);
    const { life, quiet } = await world.time.until(world.reader().completeHead());
    expect([life.beacon, quiet.length, archiver.status().holdsLogBack]).toEqual([null, 1, false]);
    expect(await differences(world, log)).toEqual([]);
  });

  test('status names each lag in force, and the rate', () => {
    const usual = { archive: { lagTargetMs: 1_000, requestsPerMinute: 30 } };
    const longer = { archive: { lagTargetMs: 60_000, holdsLogBack: true, requestsPerMinute: 1.25 } };
    expect(archiveCostText([usual, longer, longer, { archive: null }])).toBe(
      '32.5 PUT and LIST requests a minute; lag target 1 s (1 tenant), 60 s while a standby has the log (2 tenants); if both sites are destroyed, the commits of that time are lost',
    );
    expect(archiveCostText([{ archive: { lagTargetMs: 1_000 } }])).toBe(null);
    expect(archiveCostText([{ archive: { lagTargetMs: 60_000, holdsLogBack: true } }])).toBe(
      'lag target 60 s while a standby has the log; if both sites are destroyed, the commits of that time are lost',
    );
  });
});
