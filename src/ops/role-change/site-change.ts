/**
 * Runs the units of a site's role change (`site-plan.ts`), manual or automatic. It decides when a tenant has
 * its turn. The authority decides whether and how its role changes.
 *
 * Must never start a tenant's change twice in one plan, or start one that the plan does not include. Idle
 * tenants must not delay those in use, and a change that hangs must not hold up the others (Z18).
 */
import type { RoleChangeOutcome } from '../../api/site/site-types.ts';
import { failedResult } from '../../api/tenant-batch.ts';
import { admitWaitMs } from '../../base/limits.ts';
import { TaskLimiter } from '../../base/task-limiter.ts';
import { type Clock, within } from '../../platform/clock.ts';
import { type ChangeGroup, GroupChange } from '../group/group-change.ts';
import type { PromotionQueue, RunningFailover } from './promotion-queue.ts';
import { namesOf, type Page, type Remainder, type Unit, type WarmUnit } from './site-plan.ts';
import { SwitchoverPace } from './switchover-pace.ts';

export type Result = Omit<RoleChangeOutcome, 'tenant' | 'ms'>;

/** Lets a page wake one of its own tenants. */
export interface Turns {
  hasStarted(name: string): boolean;
  /** Makes `change` the role change of a tenant that has not started. */
  adopt(name: string, change: Promise<Result>): void;
}

export interface Authority {
  /** How many tenants and groups change at a time. Those that clients ask for do not count. */
  readonly parallel: number;
  /** A tenant serves until its change begins, so fewer than `parallel` may change at a time. */
  readonly pausesClients?: boolean;
  /** The members of a group are called together. Null leaves the tenant to a later plan. */
  changeTenant(name: string, group: GroupChange | null): Promise<Result | null>;
  /** Returns results by tenant. The other tenants then change alone. If it throws, they all fail. */
  changePage(page: Page, turns: Turns): Promise<ReadonlyMap<string, Result>>;
}

export interface SiteChangeOptions {
  readonly clock: Clock;
  readonly changeGroup: ChangeGroup;
  /** Null unless the change is a failover, in which clients may ask for a tenant ahead of its turn. */
  readonly promotions: Pick<PromotionQueue, 'run'> | null;
  readonly onOutcome?: (outcome: RoleChangeOutcome, ended: number) => void;
}

export class SiteChange implements Turns, RunningFailover {
  readonly #options: SiteChangeOptions;
  readonly #authority: Authority;
  readonly #pace: SwitchoverPace | null;
  readonly #slots: TaskLimiter;
  readonly #pageTurns = new TaskLimiter(1);
  /** The unit of each tenant whose change has not ended. */
  readonly #pending = new Map<string, Unit>();
  /** The changes that have started outside a page, by tenant. */
  readonly #started = new Map<string, Promise<void>>();
  readonly #outcomes = new Map<string, RoleChangeOutcome>();
  /** The pending tenants that go first: those that clients ask for, and those that precede a page. */
  readonly #urgent = new Map<string, PromiseWithResolvers<void>>();
  /** The tenants that nobody waits for any more, because their changes have stalled. */
  readonly #stalled = new Set<string>();
  /** The page that has its turn. It ends sooner than one of its tenants could change alone. */
  #currentPage: Page | null = null;
  /** Changes that hang have all the slots, so further pages do not wait for them. */
  #areSlotsStalled = false;

  constructor(options: SiteChangeOptions, authority: Authority) {
    this.#options = options;
    this.#authority = authority;
    const { parallel, pausesClients = false } = authority;
    this.#pace = pausesClients ? new SwitchoverPace(parallel, options.clock.now()) : null;
    this.#slots = new TaskLimiter(this.#pace?.slots ?? parallel);
  }

  /**
   * Returns the outcomes of this plan and the earlier ones, by tenant. An uncatalogued error is rethrown
   * after the other units have ended.
   */
  async run(plan: readonly Unit[]): Promise<ReadonlyMap<string, RoleChangeOutcome>> {
    const { promotions } = this.#options;
    this.#started.clear();
    for (const unit of plan) for (const name of namesOf(unit)) this.#pending.set(name, unit);
    const work = (): Promise<void> => this.#runUnits(plan);
    await (promotions === null || plan.length === 0 ? work() : promotions.run(this, work));
    return this.#outcomes;
  }

  isPending(name: string): boolean {
    return this.#pending.has(name);
  }

  hasStarted(name: string): boolean {
    return this.#started.has(name) || !this.#pending.has(name);
  }

  putFirst(name: string): void {
    if (this.isPending(name) && !this.#urgent.has(name) && !this.#stalled.has(name))
      this.#urgent.set(name, Promise.withResolvers());
  }

  startEarly(name: string): Promise<void> | null {
    const unit = this.#pending.get(name);
    if (unit === undefined || unit === this.#currentPage || this.#started.has(name)) return null;
    return this.#start(unit.kind === 'group' ? unit : { kind: 'tenant', name });
  }

  adopt(name: string, change: Promise<Result | null>): void {
    const startedAt = this.#options.clock.now();
    const ended = change.catch(failedResult).then(result => this.#end(name, result, startedAt));
    this.#started.set(name, ended);
    // `run` throws an uncatalogued error in the tenant's turn, which may come much later.
    void Promise.allSettled([ended]);
  }

  #runUnits(units: readonly Unit[]): Promise<void> {
    return allEnded(
      units.map(unit => {
        if (unit.kind === 'remainder') return this.#runRemainder(unit);
        return unit.kind === 'page' ? this.#runPage(unit) : this.#inTurn(unit);
      }),
    );
  }

  async #runRemainder({ members, plan }: Remainder): Promise<void> {
    await this.#afterEarlier();
    try {
      const units = await plan();
      for (const unit of units)
        for (const name of namesOf(unit)) if (this.isPending(name)) this.#pending.set(name, unit);
      await this.#runUnits(units);
    } finally {
      // If the plan has failed, no tenant may start or still be changing when `run` throws.
      for (const name of members) this.#pending.delete(name);
      await Promise.allSettled(this.#started.values());
    }
  }

  async #inTurn(unit: WarmUnit): Promise<void> {
    const names = namesOf(unit);
    await this.#slots.run(async () => {
      if (!names.some(name => this.#urgent.has(name) || this.hasStarted(name))) await this.#afterUrgent();
      // A unit that has started ahead of its turn takes no slot.
      if (names.every(name => this.hasStarted(name))) return;
      await (this.#pace === null ? this.#start(unit) : this.#startPaced(unit, this.#pace));
    });
    await this.#start(unit);
  }

  async #startPaced(unit: WarmUnit, pace: SwitchoverPace): Promise<void> {
    const { clock } = this.#options;
    let isOverdue = false;
    const timer = clock.after(pace.overdueMs, () => {
      isOverdue = true;
      pace.countOverdue(1);
      this.#slots.setLimit(pace.slots);
    });
    try {
      await this.#start(unit);
      const outcome = this.#outcomes.get(namesOf(unit)[0] ?? '');
      // A tenant that is left to a later plan is idle, and so are those that follow it.
      if (outcome === undefined || pace.isBehind(outcome.ms, this.#pending.size, clock.now())) pace.widen();
      else if (outcome.state === 'done') pace.switched(outcome.ms);
    } finally {
      timer.cancel();
      if (isOverdue) pace.countOverdue(-1);
      this.#slots.setLimit(pace.slots);
    }
  }

  /**
   * Waits for the tenants that are urgent now. Later ones do not count, so a stream of clients cannot starve
   * the rest. It gives up on them if none has ended in the time for which a client's statement waits.
   */
  async #afterUrgent(): Promise<void> {
    for (let left = [...this.#urgent]; left.length > 0;) {
      const { length } = left;
      await within(this.#options.clock, admitWaitMs, Promise.all(left.map(([, ended]) => ended.promise)));
      left = left.filter(([name]) => this.#urgent.has(name));
      if (left.length < length) continue;
      for (const [name] of left) {
        this.#stalled.add(name);
        this.#release(name);
      }
      return;
    }
  }

  #release(name: string): void {
    this.#urgent.get(name)?.resolve();
    this.#urgent.delete(name);
  }

  /** Only waits for a unit that has started ahead of its turn. */
  #start(unit: WarmUnit): Promise<void> {
    const group = unit.kind === 'group' ? new GroupChange(this.#options.changeGroup, unit.name) : null;
    const names = namesOf(unit);
    for (const name of names)
      if (!this.hasStarted(name)) this.adopt(name, this.#authority.changeTenant(name, group));
    return allEnded(names.flatMap(name => this.#started.get(name) ?? []));
  }

  async #runPage(page: Page): Promise<void> {
    await (page.isShort
      ? this.#pageTurns.run(() => this.#takeTurn(page))
      : this.#afterEarlier().then(() => this.#changePage(page)));
    const left = namesOf(page).filter(name => this.isPending(name) || this.#started.has(name));
    await allEnded(left.map(name => this.#inTurn({ kind: 'tenant', name })));
  }

  /** A page's large transactions in `sys` would delay the commits of the changes that are running. */
  async #afterEarlier(): Promise<void> {
    if (this.#areSlotsStalled) return;
    // The slots are granted in order, so every earlier unit has had its turn when this one is.
    const turn = this.#slots.run(() => this.#afterUrgent()).then(() => true);
    for (let ended = this.#outcomes.size; ; ended = this.#outcomes.size) {
      if (await within(this.#options.clock, admitWaitMs, turn)) break;
      if (this.#outcomes.size > ended) continue;
      this.#areSlotsStalled = true;
      void turn.then(() => (this.#areSlotsStalled = false));
      return;
    }
    for (const name of this.#started.keys()) this.putFirst(name);
    await this.#afterUrgent();
  }

  async #takeTurn(page: Page): Promise<void> {
    await this.#afterEarlier();
    this.#currentPage = page;
    try {
      await this.#changePage(page);
    } finally {
      this.#currentPage = null;
    }
  }

  async #changePage(page: Page): Promise<void> {
    const startedAt = this.#options.clock.now();
    const standbys = page.standbys.filter(({ row }) => !this.hasStarted(row.tenant));
    const results = await this.#authority.changePage({ ...page, standbys }, this).catch((error: unknown) => {
      const failure = failedResult(error);
      return new Map(standbys.map(({ row }) => [row.tenant, failure]));
    });
    for (const [name, result] of results) if (!this.hasStarted(name)) this.#end(name, result, startedAt);
  }

  #end(tenant: string, result: Result | null, startedAt: number): void {
    const { clock, onOutcome } = this.#options;
    this.#pending.delete(tenant);
    this.#release(tenant);
    if (result === null) return;
    const outcome = { ...result, tenant, ms: Math.round(clock.now() - startedAt) };
    this.#outcomes.set(tenant, outcome);
    onOutcome?.(outcome, this.#outcomes.size);
  }
}

async function allEnded(work: readonly Promise<void>[]): Promise<void> {
  await Promise.allSettled(work);
  await Promise.all(work);
}
