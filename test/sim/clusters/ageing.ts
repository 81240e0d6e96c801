/** Two paired sites with the jobs that `init` turns on, whose calendar a test advances by days. */
import type { JobList } from '../../../src/api/cluster/job-types.ts';
import { Chores } from '../../../src/ops/catalogue/chores.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { applyPatches, misreport } from '../patch.ts';
import { ColdSites, coolAfterMs, ofTenants, servingAt } from './cold-sites.ts';
import type { Cost } from './costs.ts';
import { Violation } from './history.ts';
import { paceScratchWork } from './scratch-pace.ts';
import type { Site } from './server.ts';

const jobsMsMax = 120_000;
const dayMs = 86_400_000;
export const keepDays = 14;

/** What the tenants cost during some days. */
export interface Spent {
  readonly requests: readonly Cost[];
  /** The tenants whose databases were opened, once for each time and server. */
  readonly opened: readonly string[];
}

export class AgeingSites extends ColdSites {
  readonly #script: (sites: AgeingSites) => Promise<void>;
  readonly #tenants: number;

  constructor(tenants: number, script: (sites: AgeingSites) => Promise<void>) {
    super([1, 1], new SimRandom(1), process.env['OBSTANDBY_SIM_TRACE'] ? console.log : undefined);
    this.#script = script;
    this.#tenants = tenants;
    for (const { config } of this.servers) Object.assign(config.tenant, { closeAfterMs: 500 });
  }

  protected override async play(): Promise<Record<string, number>> {
    await this.pair();
    await this.populate(this.#tenants);
    this.scheduler.waitsForFiles = true;
    await this.#script(this).finally(paceScratchWork(this)).finally(this.#ageLeaders());
    return {};
  }

  /** A root service expires no tenant in its first hour, on a clock that the calendar does not move. */
  #ageLeaders(): () => void {
    const { clocks } = this.scheduler;
    const firstSeen = new WeakMap<Chores, number>();
    const aged = (ledMs: number, chores: Chores): number => {
      const since = firstSeen.get(chores) ?? clocks.skewMicros;
      firstSeen.set(chores, since);
      return ledMs + (clocks.skewMicros - since) / 1_000;
    };
    return applyPatches([misreport(Chores.prototype, it => it.ledMs, aged)]);
  }

  /** Moves the calendar on by `stride` days at a time, calls `use`, and lets the due jobs finish. */
  async live(days: number, stride = 1, use?: () => Promise<void>): Promise<Spent> {
    const { scheduler } = this;
    const costs = await scheduler.costs.during(async () => {
      for (let day = 0; day < days; day += stride) {
        scheduler.clocks.skewMicros += stride * dayMs * 1_000;
        await use?.();
        await this.#finishJobs();
        await this.rest();
      }
    });
    return {
      requests: costs.filter(({ kind, what }) => kind === 'archive' && /tenant|quiet\//.test(what)),
      opened: ofTenants(costs).flatMap(({ kind, what }) => (kind === 'open' ? what : [])),
    };
  }

  /** Gives the tenants that are awake the time to cool. */
  async rest(): Promise<void> {
    const isCold = (site: Site): boolean =>
      servingAt(site).every(({ parts }) => parts.registry.userTenants.length === 0);
    if (this.sites.every(isCold)) return;
    await this.scheduler.until(() => this.sites.every(isCold), 5 * coolAfterMs);
    await this.scheduler.sleep(2_000);
  }

  async #jobs(site: Site): Promise<JobList['jobs']> {
    return (await this.call<JobList>(site, 'jobs')).jobs;
  }

  async #finishJobs(): Promise<void> {
    const deadline = this.scheduler.now + jobsMsMax;
    for (let isBusy = true; isBusy;) {
      if (this.scheduler.now > deadline) throw new Violation('the jobs do not finish');
      await this.scheduler.sleep(1_000);
      isBusy = false;
      for (const site of this.sites) {
        const now = servingAt(site)[0]?.process.clock.wall();
        if (now === undefined) continue;
        const jobs = await this.#jobs(site);
        isBusy ||= jobs.some(
          ({ activeRun, nextTime }) => activeRun !== null || (nextTime ?? Infinity) <= now,
        );
      }
    }
  }
}
