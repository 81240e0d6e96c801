/** What two whole sites can still do while their archive is full, read-only or behind. */
import { expect, test } from 'vitest';
import type { HalfFailure } from '../clusters/store-views.ts';
import { ClientSites } from '../half-failures/sites.ts';

class World extends ClientSites {
  readonly #store: 'directory' | 'bucket';
  readonly #story: (world: World) => Promise<void>;

  constructor(store: 'directory' | 'bucket', story: (world: World) => Promise<void>) {
    super(1);
    this.#store = store;
    this.#story = story;
  }

  protected override async play(): Promise<Record<string, number>> {
    if (this.#store === 'bucket') await this.scheduler.io(this.archive.useBucket());
    await this.install(this.a, this.archive.location);
    await this.#story(this);
    return this.counts;
  }

  async succeed(line: string, site = this.a) {
    const report = await this.type(site, line);
    expect(report.exitCode, report.output).toBe(0);
    return report;
  }

  async backedUp(name: string): Promise<void> {
    await this.signUp(name);
    await this.eventually(async () =>
      (await this.type(this.a, `backup ${name}`)).exitCode ? 'no backup' : null,
    );
  }

  untilAllCold(): Promise<void> {
    return this.eventually(async () => ((await this.list(this.a)).every(({ cold }) => cold) ? null : 'warm'));
  }

  async restartWith(state: HalfFailure): Promise<void> {
    await this.kill(this.a);
    this.archive.fail(state, [this.a]);
    await this.scheduler.sleep(11_000);
    await this.start(this.a);
  }

  mustTakeWrite(name: string): Promise<void> {
    return this.eventually(async () => (await this.insert(this.a, name))?.message ?? null);
  }
}

test.for([
  ['directory', 'full'],
  ['bucket', 'read-only'],
] as const)('warm and cold tenants of a lone site open beside a %s that is %s', ([store, state]) =>
  new World(store, async world => {
    await world.backedUp('cold');
    await world.untilAllCold();
    await world.backedUp('warm');
    await world.restartWith(state);
    for (const name of world.names) await world.mustTakeWrite(name);
    await world.succeed(`restore copy --from ${world.archive.location}?tenant=cold`);
    await world.succeed('archive verify cold');
  }).run(),
);

test('a warm primary that cannot write to its archive still finds the claim of a failover there', () =>
  new World('directory', async world => {
    const { a, b } = world;
    await world.backedUp('shop');
    await world.install(b);
    await world.succeed(`standby create shop --location ${world.archive.location}?tenant=shop`, b);
    await world.restartWith('read-only');
    await world.mustTakeWrite('shop');
    await world.succeed('failover shop --force', b);
    // Reads keep the tenant warm.
    for (let second = 0; second < 20; second += 1) {
      await world.select(a, 'shop');
      await world.scheduler.sleep(1_000);
    }
    expect((await world.insert(a, 'shop'))?.message).toContain('is a standby');
  }).run());

test('a primary that has cooled beside a read-only archive finds a claim there before its next write', () =>
  new World('directory', async world => {
    const { a, b } = world;
    await world.backedUp('shop');
    await world.install(b);
    await world.succeed(`standby create shop --location ${world.archive.location}?tenant=shop`, b);
    world.archive.fail('read-only', [a]);
    await world.mustTakeWrite('shop');
    await world.untilAllCold();
    await world.succeed('failover shop --force', b);
    await world.scheduler.sleep(20_000);
    expect(await world.insert(a, 'shop')).toMatchObject({ code: expect.stringMatching(/^OBS_/) });
  }).run());

test.for(['directory', 'bucket'] as const)('a full %s is purged and erased after a restart', store =>
  new World(store, async world => {
    for (const name of ['purged', 'erased']) await world.backedUp(name);
    await world.mustTakeWrite('purged');
    await world.succeed('backup purged');
    await world.restartWith('full');
    await world.mustTakeWrite('purged');
    expect((await world.succeed('archive purge purged --keep 1s')).output).toContain('"wasFull":true');
    await world.succeed('archive verify purged');
    await world.restartWith('full');
    await world.mustTakeWrite('erased');
    await world.succeed('tenant erase erased --yes');
  }).run(),
);

test('the refusal of a drop in a full archive names the commands that make room', () =>
  new World('directory', async world => {
    const { a, archive } = world;
    for (const name of ['shop', 'gone']) await world.backedUp(name);
    await world.untilAllCold();
    archive.fail('full', [a]);
    await world.eventually(async () =>
      (await world.list(a)).every(info => info.archive?.errorCode === 'OBS_ARCHIVE_FULL') ? null : 'no code',
    );
    expect((await world.status(a)).findings[0]?.nextStep).toContain('archive purge --all --keep DURATION');
    const { exitCode, output } = await world.type(a, 'tenant drop shop --yes');
    expect(exitCode).toBe(1);
    expect(output).toMatch(/obstandby archive purge --all --keep DURATION.*obstandby tenant erase shop/);
    await world.succeed('tenant drop gone --force');
    await world.succeed('tenant erase gone --yes');
    await world.succeed('archive purge --all --keep 1s');
    await world.eventually(async () => {
      const retry = await world.type(a, 'tenant drop shop --yes');
      return retry.exitCode === 0 ? null : retry.output;
    });
  }).run());

test('a primary completes its archive for an export of a recent time', () =>
  new World('directory', async world => {
    const { a, archive, scheduler } = world;
    await world.backedUp('shop');
    const ledger = world.ledgerOf('shop');
    await world.mustTakeWrite('shop');
    await world.untilAllCold();
    await scheduler.sleep(15_000);
    const exportOf = (time: number) =>
      `tenant export shop --to ${world.folder.newPath()} --until-scn ${time}`;
    // The watermark of cold tenants is several seconds old.
    await world.succeed(exportOf(world.now - 100_000));
    expect((await world.type(a, exportOf(world.now + 2_000_000))).output).toContain('NOT_ENOUGH_LOG');

    await scheduler.io(archive.keepCopy());
    archive.fail('older', [a]);
    await world.mustTakeWrite('shop');
    await scheduler.sleep(1_500);
    archive.heal();
    expect((await world.list(a))[0]?.archive?.checkpointScn).toBeGreaterThanOrEqual(ledger.last?.time ?? NaN);
    expect(await world.exportFrom(a, ledger)).toBeNull();
  }).run());
