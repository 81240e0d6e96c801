/**
 * The root service's part when the witnesses of restart checks are away. It stores the operator's decision to
 * open without them, and ends it for each witness that responds again. Tenants read the decision in their
 * restart checks (`role/fencing/excused.ts`), so none has to wake for it.
 *
 * Must never excuse a witness that responds, or keep one excused once it has: the next outage may hide a
 * failover that the operator has not considered.
 */
import type {
  OpenDecisionInfo,
  OpenOperations,
  OpenOutcome,
  OpenRequest,
} from '../../api/site/open-types.ts';
import { selectTenants } from '../../api/tenant-batch.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { isSurvivable, ObError } from '../../base/errors.ts';
import type { TenantId } from '../../base/scalars.ts';
import { type Clock, sleep } from '../../platform/clock.ts';
import type { Logger } from '../../platform/logger.ts';
import { Periodic } from '../../platform/periodic.ts';
import type { OpenDecision, OpenDecisions } from '../../sys/open-decisions.ts';
import { decisionsMax, openingPollMs, openingStallMs, witnessPollMs } from './limits.ts';
import { isOpening, mayNeedDecision, verdictOn } from './verdicts.ts';
import type { Witness, WitnessProbes } from './witness-probes.ts';

export interface SiteOpeningOptions {
  readonly decisions: OpenDecisions;
  readonly probes: Pick<WitnessProbes, 'find' | 'away'>;
  readonly tenants: () => Promise<readonly TenantInfo[]>;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly onFatal: (error: unknown) => void;
}

const idsOf = (tenants: readonly TenantInfo[]): TenantId[] => tenants.map(({ tenantId }) => tenantId);
const namesOf = ({ sites, archives }: OpenDecision): string[] => [...sites, ...archives];

const infoOf = ({ time, sites, archives, only }: OpenDecision): OpenDecisionInfo => ({
  time,
  sites,
  archives,
  tenants: only?.length ?? null,
});

function hasAll<Item>(all: readonly Item[], some: readonly Item[]): boolean {
  const known = new Set(all);
  return some.every(each => known.has(each));
}

/** Whether `newer` excuses all that `older` does. */
const replaces = (newer: OpenDecision, older: OpenDecision): boolean =>
  (newer.only === null || (older.only !== null && hasAll(newer.only, older.only))) &&
  hasAll(namesOf(newer), namesOf(older));

export class SiteOpening implements OpenOperations {
  readonly #options: SiteOpeningOptions;
  readonly #watch: Periodic;
  /** One tenant of each excused witness, so that a round need not read all tenants. */
  #samples: readonly TenantId[] = [];
  #isStopped = false;

  constructor(options: SiteOpeningOptions) {
    const { clock, decisions, onFatal } = options;
    this.#options = options;
    const pause = (): number | null => (decisions.all.length === 0 ? null : witnessPollMs);
    this.#watch = new Periodic(clock, pause, () => this.#round(), onFatal);
  }

  start(): void {
    this.#watch.start();
  }

  stop(): void {
    this.#isStopped = true;
    this.#watch.stop();
  }

  get standing(): OpenDecisionInfo[] {
    return this.#options.decisions.all.map(infoOf);
  }

  async openSite(request: OpenRequest): Promise<OpenOutcome> {
    const { clock, tenants } = this.#options;
    const began = clock.now();
    const read = async (): Promise<TenantInfo[]> => selectTenants(await tenants(), request.pattern);
    // A tenant has an objection if a witness has shown that it must not open. Its leader would forget a rival
    // primary at a restart, whereas a decision records the tenant in `withheld`. So these tenants count as
    // closed, and a decision is stored even if it can open none of them.
    const closed = idsOf(
      (await read()).filter(info => mayNeedDecision(info) || info.objection !== undefined),
    );
    const decision = closed.length === 0 ? null : await this.#decide(request, closed, read);
    const wasClosed = new Set(closed);
    const outcomes = (await this.#untilOpened(read)).map(info => ({
      tenant: info.name,
      ...verdictOn(info, wasClosed.has(info.tenantId)),
      ms: Math.round(clock.now() - began),
    }));
    return { decision: decision && infoOf(decision), tenants: outcomes };
  }

  async #decide(
    { pattern, site }: OpenRequest,
    closed: readonly TenantId[],
    read: () => Promise<TenantInfo[]>,
  ): Promise<OpenDecision | null> {
    const { decisions, probes, clock, logger } = this.#options;
    const witnesses = await probes.find(closed);
    const away = await probes.away(witnesses.filter(({ name }) => site === undefined || name === site));
    if (away.length === 0) return null;
    const named = (wanted: Witness['kind']): string[] =>
      away.flatMap(({ kind, name }) => (kind === wanted ? name : []));
    // A witness may have objected while the probes ran.
    const selected = await read();
    const decision: OpenDecision = {
      time: clock.wall(),
      sites: named('sites'),
      archives: named('archives'),
      only: pattern === '*' ? null : idsOf(selected),
      withheld: idsOf(selected.filter(({ objection }) => objection !== undefined)),
    };
    await decisions.update(all => {
      const kept = all.filter(older => !replaces(decision, older));
      if (kept.length >= decisionsMax) throw new ObError('OBS_ROLE_DECISIONS_FULL', { max: decisionsMax });
      const withheld = new Set([decision, ...all].flatMap(each => each.withheld));
      return [...kept, { ...decision, withheld: [...withheld] }];
    });
    logger.warn({ pattern, ...infoOf(decision) }, 'the site opens its tenants without these witnesses');
    if (!this.#isStopped) this.#watch.start();
    return decision;
  }

  /** Returns the last status of the tenants. */
  async #untilOpened(read: () => Promise<TenantInfo[]>): Promise<TenantInfo[]> {
    const { clock } = this.#options;
    let fewest = { count: Number.POSITIVE_INFINITY, at: 0 };
    for (;;) {
      const tenants = await read();
      const count = tenants.filter(isOpening).length;
      if (count < fewest.count) fewest = { count, at: clock.now() };
      if (count === 0 || clock.now() - fewest.at >= openingStallMs) return tenants;
      await sleep(clock, openingPollMs);
    }
  }

  async #round(): Promise<void> {
    try {
      await this.#endForReturned();
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      this.#options.logger.warn(error.toJSON(), 'the witnesses that the site does without were not probed');
    }
  }

  /**
   * Removes the witnesses that respond again from all decisions. It also removes a witness that no tenant
   * uses any more, because an operator may set it up again, and the old decision must not cover it then.
   */
  async #endForReturned(): Promise<void> {
    const { decisions, probes, logger } = this.#options;
    const excused = new Set(decisions.all.flatMap(namesOf));
    const find = async (ids?: readonly TenantId[]): Promise<Witness[]> =>
      (await probes.find(ids)).filter(({ name }) => excused.has(name));
    let witnesses = await find(this.#samples);
    if (witnesses.length < excused.size) witnesses = await find();
    this.#samples = witnesses.map(({ tenant }) => tenant);
    const ended = new Set(excused);
    for (const { name } of await probes.away(witnesses)) ended.delete(name);
    if (ended.size === 0 || this.#isStopped) return;
    const left = (names: readonly string[]): string[] => names.filter(name => !ended.has(name));
    await decisions.update(all =>
      all.map(each => ({ ...each, sites: left(each.sites), archives: left(each.archives) })),
    );
    logger.info({ witnesses: [...ended] }, 'the decision to open without these witnesses has ended');
  }
}
