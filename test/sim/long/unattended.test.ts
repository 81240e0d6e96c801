/**
 * Two sites live for months, and nobody repairs them. `OBSTANDBY_AGEING` selects a longer form.
 * Only `full` runs the restore tests of the used tenants: each starts a thread and a process.
 */
import { mkdirSync, rmSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import type { ArchiveListing, JobList } from '../../../src/api/cluster/job-types.ts';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { smallCatalogueObjectsMax } from '../../../src/archive/limits.ts';
import { must } from '../../../src/base/assert.ts';
import { AgeingSites, keepDays } from '../clusters/ageing.ts';
import { runCommand } from '../clusters/cli.ts';
import { executeAt } from '../clusters/clients.ts';
import { servingAt } from '../clusters/cold-sites.ts';
import { filesIn, heapBytes, openDescriptors, partsStoredBy, storedBy } from '../clusters/footprint.ts';
import type { Site } from '../clusters/server.ts';

/** Switchovers, sign-ups and drops end on `calmDay`. The figures of `levelDay` and `lastDay` are compared. */
const daily = {
  tenants: 3,
  stride: 1,
  switchoverDays: 91,
  outageDay: 203,
  calmDay: 280,
  levelDay: 344,
  lastDay: 400,
};
const weekly = { ...daily, stride: 7, levelDay: 343, lastDay: 399 };
const short = { ...weekly, switchoverDays: 28, outageDay: 35, calmDay: 56, levelDay: 112, lastDay: 168 };
const forms: Record<string, typeof daily> = { short, weekly, daily, full: { ...daily, tenants: 6 } };
const form = process.env['OBSTANDBY_AGEING'] ?? 'short';
const { tenants, stride, outageDay, calmDay, levelDay, lastDay, switchoverDays } = must(
  forms[form],
  'a known form',
);
const isDaily = stride === 1;
/** Sign-ups and monthly use repeat after this. */
const monthDays = 28;
/** A day's figure is the mean of this period, over which the purges of the monthly tenant even out. */
const meanDays = 2 * monthDays;
/** The manual publishes what an unused tenant costs a day. Most of that is its check every four weeks. */
const unusedRequestsMax = 11;
/** Before its first milestone, a chain keeps its first manifest, three each for 1, 4, 16 and 64, and seven for 256. */
const guardingManifestsMax = 20;

/**
 * How far each figure may rise in eight calm weeks. This allows for noise, such as a job that falls into
 * one month and not the other. Sizes on disk have none.
 */
const noise = {
  allowedBytes: 0.01,
  sysRowBytes: 0.01,
  descriptors: 0,
  archiveOverheadBytes: 0.05,
  objects: 0.05,
  requests: 0.05,
  putsAndLists: 0.05,
  heapBytes: 0.05,
};

type Figures = Record<string, number>;

const meanOf = (days: readonly Figures[]): Figures =>
  Object.fromEntries(
    Object.keys(days[0]).map(key => [
      key,
      Math.round(days.reduce((sum, day) => sum + day[key], 0) / days.length),
    ]),
  );

const serverOf = (site: Site) => must(servingAt(site)[0], 'a server');

async function succeed(site: Site, line: string): Promise<string> {
  const { exitCode, output } = await runCommand(serverOf(site), line.split(' '));
  expect(exitCode, `${line}: ${output}`).toBe(0);
  return output;
}

/** A third of the tenants is used daily, a third monthly and a third never. Each use inserts its day. */
class Year {
  readonly #sites: AgeingSites;
  readonly #commits: { readonly name: string; readonly day: number; readonly scn: number }[] = [];
  readonly #days: Figures[] = [];
  readonly #requests = new Map<TenantInfo, number>();
  /** The day of each drop, by incarnation. */
  readonly #dropped = new Map<string, number>();
  primary: Site;
  standby: Site;
  #day = 0;

  constructor(sites: AgeingSites, infos: readonly TenantInfo[]) {
    this.#sites = sites;
    [this.primary, this.standby] = sites.sites;
    for (const info of infos) this.#requests.set(info, 0);
  }

  get dailyRequests(): Figures {
    return Object.fromEntries([...this.#requests].map(([{ name }, count]) => [name, count / this.#day]));
  }

  async liveUntil(day: number): Promise<Figures> {
    while (this.#day < day) {
      this.#day += stride;
      const costs = await this.#sites.scheduler.costs.during(() => this.#step());
      const keys = costs.flatMap(({ kind, what }) =>
        kind === 'archive' && /tenant|quiet\//.test(what) ? what : [],
      );
      for (const [info, count] of this.#requests) {
        const own = keys.filter(key => key.includes(info.incarnation) || key.includes(`/${info.name}/`));
        this.#requests.set(info, count + own.length);
      }
      const billed = keys.filter(key => /^(put|list)/.test(key));
      const stored = await storedBy(this.#sites);
      expect(stored['guardingManifests']).toBeLessThanOrEqual(guardingManifestsMax);
      this.#days.push({
        ...stored,
        requests: keys.length,
        putsAndLists: billed.length,
        descriptors: openDescriptors(),
      });
      if (this.#day % monthDays === 0)
        console.log(this.#day, JSON.stringify([this.#figures(), this.dailyRequests]));
    }
    return this.#figures();
  }

  #figures(): Figures {
    const days = this.#days.slice(-meanDays / stride);
    // A log has a second block for a short time when it passes the end of one. That alone moves a mean by 1 %.
    const sizes = days.map(day => day['allowedBytes']).toSorted((one, other) => one - other);
    // A database is open on some days and closed on others. A leak would raise the lowest count.
    const descriptors = Math.min(...days.map(day => day['descriptors']));
    return { ...meanOf(days), allowedBytes: sizes[sizes.length >> 1], descriptors, heapBytes: heapBytes() };
  }

  async #step(): Promise<void> {
    const [sites, day] = [this.#sites, this.#day];
    if (day === outageDay) this.standby.servers[0].kill();
    await sites.live(stride, stride, () => this.#use());
    if (day === outageDay + 7) {
      expect((await sites.list(this.primary)).filter(({ cold }) => cold !== true)).toEqual([]);
      await sites.start(this.standby);
      await sites.scheduler.sleep(20_000);
    }
    if (day % switchoverDays !== 0 || day > calmDay) return;
    await succeed(this.standby, 'switchover --all');
    [this.primary, this.standby] = [this.standby, this.primary];
  }

  async #use(): Promise<void> {
    const [sites, day] = [this.#sites, this.#day];
    for (const [index, name] of sites.names.entries()) {
      if (index % 3 === 2 || (index % 3 === 1 && day % monthDays !== 7)) continue;
      const end = await sites.write(this.primary, name, 10_000, `INSERT INTO list (id) VALUES (${day})`);
      this.#commits.push({ name, day, scn: must(end, 'a commit').scn });
    }
    if (day > calmDay) return;
    const name = `trial${Math.floor(day / monthDays)}`;
    if (day % monthDays === 14) await succeed(this.primary, `tenant create ${name}`);
    if (day % monthDays !== 21) return;
    this.#dropped.set((await sites.call<TenantInfo>(this.primary, 'tenant-show', { name })).incarnation, day);
    await succeed(this.primary, `tenant drop ${name} --yes`);
  }

  /** The objects of dropped tenants whose retention has ended. */
  get overdueObjects(): string[] {
    const expired = [...this.#dropped].filter(([, day]) => day + keepDays + stride < this.#day);
    return filesIn(fileURLToPath(this.#sites.archive.location)).filter(path =>
      expired.some(([incarnation]) => path.includes(`${incarnation}/`)),
    );
  }

  async mustHave(site: Site, name: string, origin = name, untilScn = Infinity): Promise<void> {
    const sql = 'SELECT id FROM list ORDER BY id';
    must(await this.#sites.write(site, name, 10_000, sql), 'a read');
    const result = await executeAt(serverOf(site), name, sql);
    expect(result.kind === 'rows' && result.rows.map(([id]) => Number(id)), name).toEqual(
      this.#commits.flatMap(each => (each.name === origin && each.scn <= untilScn ? each.day : [])),
    );
  }

  /** Restores each kind of tenant to a time at the start of the window, in its middle, and near its end. */
  async restoreSamples(): Promise<void> {
    const now = serverOf(this.primary).process.clock.wall();
    for (const origin of ['t0', 't1', 't2'])
      for (const daysAgo of isDaily ? [keepDays - 0.5, 6.5, 0.5] : [keepDays - 0.5]) {
        const [name, untilScn] = ['copy', now - daysAgo * 86_400e6];
        const from = `${this.#sites.archive.location}?tenant=${origin}`;
        await this.#sites.call(this.primary, 'restore', { name, from, untilScn });
        await this.mustHave(this.primary, name, origin, untilScn);
        await succeed(this.primary, `tenant drop ${name} --yes`);
      }
  }
}

let rowsOfDroppedTenants = 0;

test(`day ${lastDay} costs what day ${levelDay} did, and ends with a failover and a rebuild`, () =>
  new AgeingSites(tenants, async sites => {
    const { scheduler, names, archive } = sites;
    for (const site of form === 'full' ? [] : sites.sites)
      for (const tenant of ['t0', 't1'])
        await sites.call(site, 'job-pause', { tenant, kind: 'restore-test' });
    const year = new Year(sites, await sites.list(sites.a));
    const [first, firstParts] = [await year.liveUntil(levelDay), await partsStoredBy(sites)];
    const [last, lastParts] = [await year.liveUntil(lastDay), await partsStoredBy(sites)];
    const { primary, standby, dailyRequests } = year;
    const grown = Object.entries(lastParts).flatMap(([part, size]) =>
      size > (firstParts[part] ?? 0) ? `${part}: ${firstParts[part] ?? 0} to ${size}` : [],
    );
    console.log({ first, last, dailyRequests, grown });
    for (const [key, share] of Object.entries(noise))
      expect.soft(last[key], `${key}, from ${first[key]}`).toBeLessThanOrEqual(first[key] * (1 + share));
    // Each site has a row for itself and for each living tenant.
    rowsOfDroppedTenants = lastParts['rows of __obs_cold'] - 2 * (1 + tenants);
    for (const name of names.filter((_, index) => index % 3 === 2))
      expect.soft(dailyRequests[name], name).toBeLessThanOrEqual(unusedRequestsMax);
    expect.soft(last['catalogueObjects']).toBeLessThanOrEqual(2 * smallCatalogueObjectsMax);
    expect.soft(year.overdueObjects).toEqual([]);
    expect(await succeed(primary, 'status')).toMatch(/^Oldest check: t\d, /m);
    const { checks } = await sites.call<JobList>(primary, 'jobs', { problemsOnly: true });
    expect(checks?.oldest?.ageSeconds).toBeLessThan(5 * 7 * 86_400);
    const windowStart = serverOf(primary).process.clock.wall() - (keepDays + stride) * 86_400e6;
    for (const name of names) {
      const { backups } = await sites.call<ArchiveListing>(primary, 'archive-list', { name });
      expect(backups.filter(({ time }) => time < windowStart).length, name).toBeLessThanOrEqual(1);
      if (name === 't2') expect(backups.map(({ time }) => time < windowStart)).toEqual([true]);
    }
    await year.restoreSamples();

    primary.servers[0].kill();
    await scheduler.sleep(20_000);
    await succeed(standby, 'failover --all --primary-down');
    for (const name of names) await year.mustHave(standby, name);

    await scheduler.sleep(5_000);
    standby.servers[0].kill();
    rmSync(primary.servers[0].config.dataDirectory, { recursive: true });
    mkdirSync(primary.servers[0].config.dataDirectory);
    await sites.start(primary);
    await succeed(primary, `restore --all --from ${archive.location} --take-over --primary-down`);
    for (const name of names) await year.mustHave(primary, name);
  }).run());

// A site or an archive may return from any time, so the catalogue keeps a record of each drop. The cold table
// keeps a row too, from which its readers learn that the tenant has gone.
test.fails('an expected failure: a dropped tenant leaves a row in two tables of sys, for ever', () => {
  console.log({ rowsOfDroppedTenants });
  expect(rowsOfDroppedTenants).toBe(0);
});
