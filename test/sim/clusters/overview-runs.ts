/**
 * Holds the overview to its word. A seed draws a layout, and then role changes, outages and losses. Each yes
 * must be followed by the restore or the failover that it promises, no figure of loss may be below the true
 * one, and two healthy sites must have no finding, and no cause in a switchover. A page must not contradict
 * itself, or print a command that is refused.
 */
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { ColdArchiveAudit } from '../../../src/ops/cold/archive-audit.ts';
import { TenantHandlers } from '../../../src/ops/tenant-handlers.ts';
import { SimRandom } from '../../support/sim/random.ts';
import type { Mutant } from '../mutation.ts';
import { skip, wrap } from '../patch.ts';
import { SimObserver } from './observer.ts';
import { overviewAt, untilCalm } from './overview.ts';
import { checkedPage, withoutCauses } from './page-checks.ts';
import { enable, untilArmed } from './protected-runs.ts';
import type { Site } from './server.ts';
import { archivePath, run, succeed } from './site-commands.ts';
import { SiteRoles, type SiteRolesOptions, unlessRefused } from './site-roles.ts';

interface Layout extends Pick<SiteRolesOptions, 'sizes' | 'cools'> {
  readonly hasBucket: boolean;
  readonly failsOver: boolean;
}

/** Any sixteen seeds in a row have every layout, and the first four have each part of one. */
function layoutOf(seed: number): Layout {
  const has = (bit: number): boolean => ((seed * 11) & bit) !== 0;
  return { sizes: has(1) ? [3, 1] : [1, 1], hasBucket: has(2), cools: has(4), failsOver: has(8) };
}

/** An SCN is taken a moment before its commit is acknowledged. */
const slackSeconds = 0.1;

class OverviewWorld extends SiteRoles {
  readonly #layout: Layout;
  readonly #random: SimRandom;
  #primary = this.a;
  #standby = this.b;

  constructor(seed: number, trace?: (line: string) => void) {
    const layout = layoutOf(seed);
    super({ ...layout, tenants: 2, hasRoutes: true, seed, trace }, world =>
      (world as OverviewWorld).#story(),
    );
    this.scheduler.waitsForFiles = true;
    this.#layout = layout;
    this.#random = new SimRandom(seed);
  }

  protected override async play(): Promise<Record<string, number>> {
    if (this.#layout.hasBucket) await this.scheduler.io(this.archive.useBucket());
    await super.play();
    return this.counts;
  }

  async #story(): Promise<void> {
    if (this.#layout.failsOver) {
      new SimObserver(this.scheduler);
      await this.call(this.a, 'protection-policy', { mode: 'maximum-availability' });
      await this.scheduler.sleep(20_000);
      await enable(this);
      await untilArmed(this, this.b);
    }
    const events = [
      () => this.#switchOver(),
      () => this.#losePrimary(),
      () => this.#loseStandby(),
      () => this.#loseDirectories(),
    ];
    await untilCalm(this);
    while (events.length > 0) {
      await events.splice(this.#random.between(0, events.length - 1), 1)[0]();
      await untilCalm(this);
      await this.#restorePromised();
    }
  }

  #count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1;
  }

  #swap(): void {
    [this.#primary, this.#standby] = [this.#standby, this.#primary];
  }

  async #switchOver(): Promise<void> {
    for (const tenants of this.#random.chance(1, 2) ? ['--all'] : this.names)
      await withoutCauses(this, this.sites, () => succeed(this.#standby, `switchover ${tenants}`));
    this.#swap();
  }

  /** Writes once a second, and returns when each commit was acknowledged. */
  async #writeFor(seconds: number): Promise<number[]> {
    const times: number[] = [];
    for (let second = 0; second < seconds; second++) {
      await this.scheduler.sleep(1_000);
      await this.mustWrite(this.#primary, 't0');
      times.push(this.scheduler.now);
    }
    return times;
  }

  /** The link may go first. An archive on the primary's servers goes with them, until they return. */
  async #losePrimary(): Promise<void> {
    const [primary, standby] = [this.#primary, this.#standby];
    const { hasBucket, failsOver } = this.#layout;
    const isCut = !failsOver && this.#random.chance(2, 3);
    const missingBefore = (await this.missing(primary, 't0')).length;
    const times = await this.#writeFor(2);
    if (isCut) this.network.partition(primary.hosts, standby.hosts);
    if (isCut && !hasBucket) this.archive.fail('silent', [standby]);
    times.push(...(await this.#writeFor(this.#random.between(1, 40))));
    const { survival, atRisk } = await this.#rowOf(primary, 't0');
    this.kill(primary);
    if (failsOver) {
      expect(survival.site.verdict).toBe('yes');
      await this.mustWrite(standby, 't0');
    } else if (isCut && !hasBucket) await run(standby, 'failover --all --primary-down --skip-archive');
    else await succeed(standby, 'failover --all --primary-down');
    await this.mustWrite(standby, 't0');
    const lost = (await this.missing(standby, 't0')).length - missingBefore;
    const seconds = lost === 0 ? 0 : (times[times.length - 1] - times[times.length - lost]) / 1_000;
    for (const figure of [atRisk?.seconds, survival.site.lossSeconds])
      expect(figure ?? Number.POSITIVE_INFINITY, 'a figure of loss').toBeGreaterThanOrEqual(
        seconds - slackSeconds,
      );
    this.#count(`failovers after ${survival.site.verdict}`);
    if (failsOver) this.#count('automatic failovers');
    if (hasBucket) this.#count('failovers with a bucket');
    if (primary.servers.length > 1) this.#count('lost clusters');
    // A failover that rules out a loss has none, and an automatic one does so here.
    const { failover } = await overviewAt(standby);
    await this.scheduler.sleep(5_000);
    await checkedPage(standby);
    if (failsOver) expect(failover?.keptUntil, 'a doubt after a certified failover').toBeNull();
    if (failover?.keptUntil === null) expect(lost, 'a loss that was ruled out').toBe(0);
    if (lost > 0) this.#count('failovers with a loss');

    this.network.heal();
    this.archive.heal();
    await this.start(primary);
    await this.eventually(
      'the loss is counted',
      async () => (await overviewAt(standby)).failover?.uncounted === 0,
    );
    expect((await overviewAt(standby)).failover?.lostTransactions, 'the counted loss').toBe(lost);
    if (!failsOver) await succeed(primary, 'reinstate --all');
    this.#swap();
  }

  async #loseStandby(): Promise<void> {
    this.kill(this.#standby);
    await this.#writeFor(20);
    for (const name of this.names)
      expect(
        (await this.#rowOf(this.#primary, name)).survival.site.verdict,
        'a yes without a standby',
      ).not.toBe('yes');
    await checkedPage(this.#primary);
    await this.start(this.#standby);
  }

  async #loseDirectories(): Promise<void> {
    const { bucket } = this.archive;
    const keys = bucket === null ? readdirSync(archivePath(this)) : [...bucket.objects.keys()];
    for (const key of keys.filter(each => /(^|\/)tenant-/.test(each)))
      if (bucket === null) rmSync(join(archivePath(this), key), { recursive: true });
      else bucket.objects.delete(key);
    await unlessRefused(this.call(this.#primary, 'archive-list', { name: 't0' }));
    await this.scheduler.sleep(20_000);
    await this.#restorePromised();
    await checkedPage(this.#primary);
    // A site that began as a standby lacks the first log.
    for (const name of this.names) await succeed(this.#primary, `backup ${name}`);
  }

  async #restorePromised(): Promise<void> {
    for (const { name, survival } of (await overviewAt(this.#primary)).tenants) {
      if (survival.mistake.verdict !== 'yes') continue;
      // At the standby's site, a restore neither wakes the primary nor tells it anything.
      await succeed(this.#standby, `restore copy --from ${this.#locationOf(name)}`);
      await succeed(this.#standby, 'tenant drop copy --force');
      this.#count('restores after yes');
    }
  }

  #locationOf(name: string): string {
    const { location } = this.archive;
    return `${location}${location.includes('?') ? '&' : '?'}tenant=${name}`;
  }

  async #rowOf(site: Site, name: string) {
    return (await overviewAt(site)).tenants.filter(each => each.name === name)[0];
  }
}

export const runOverview = (seed: number, trace?: (line: string) => void) =>
  new OverviewWorld(seed, trace).run();

export const overviewMutants: readonly Mutant[] = [
  {
    mistake: "one tenant's lost objects raise no doubt about the cold ones",
    patches: [skip(ColdArchiveAudit.prototype, it => it.step)],
    caughtBy: /OBS_ARCHIVE_/,
    seed: 4,
    seedsMax: 9,
  },
  {
    mistake: 'a primary reports a standby that is gone as connected',
    patches: [
      wrap(
        TenantHandlers.prototype,
        it => it.tenantInfo,
        (real, ...request) => {
          const info = real(...request);
          return info && { ...info, followers: info.followers.map(each => ({ ...each, connected: true })) };
        },
      ),
    ],
    caughtBy: /a yes without a standby/,
    seed: 2,
    seedsMax: 9,
  },
];
