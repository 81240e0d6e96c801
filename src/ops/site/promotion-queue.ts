/**
 * Runs the promotions of a site's failover, manual or automatic, at the root service. Meanwhile it polls the
 * servers for the tenants that clients ask for (`promotion-demand.ts`), and starts those ahead of their turn.
 *
 * Demand changes only when a promotion runs. It must never start one that no running failover includes.
 */
import {
  type ActionResult,
  type BatchOptions,
  runBatch,
  type TenantOutcome,
} from '../../api/tenant-batch.ts';
import { isSurvivable } from '../../base/errors.ts';
import type { NodeId } from '../../base/scalars.ts';
import type { Clock } from '../../platform/clock.ts';
import { Periodic } from '../../platform/periodic.ts';
import { demandedParallel, demandPollMs } from './limits.ts';
import type { DemandPoll } from './promotion-demand.ts';

export interface PromotionQueueOptions {
  readonly servers: () => readonly NodeId[];
  /** Returns the tenants that the server's clients have asked for since the last poll, or still wait for. */
  readonly poll: (server: NodeId, poll: DemandPoll) => Promise<readonly string[]>;
  readonly clock: Clock;
  readonly onFatal: (error: unknown) => void;
}

interface Promotion {
  readonly start: () => Promise<unknown>;
  isStarted: boolean;
  /** How many polls named the tenant. A waiting client appears in all, and a proxy's routine probe in few. */
  asks: number;
}

export class PromotionQueue {
  readonly #options: PromotionQueueOptions;
  readonly #polls: Periodic;
  /** The promotions that have not ended, by tenant. */
  readonly #pending = new Map<string, Promotion>();
  readonly #demanded = new Set<Promotion>();
  /** Each server's last response, or null while it is being polled. */
  readonly #responses = new Map<NodeId, readonly string[] | null>();
  #batch = 0;
  #runningAhead = 0;

  constructor(options: PromotionQueueOptions) {
    this.#options = options;
    this.#polls = new Periodic(options.clock, demandPollMs, () => {
      for (const server of options.servers()) this.#poll(server).catch(options.onFatal);
      if (this.#pending.size === 0) this.#polls.stop();
    });
  }

  /** As `runBatch`. Promotions that start ahead of their turn do not count against `options.parallel`. */
  async run<Tenant extends { readonly name: string }, Result extends ActionResult>(
    tenants: readonly Tenant[],
    promote: (tenant: Tenant, isDemanded?: boolean) => Promise<Result>,
    options: BatchOptions<Tenant>,
  ): Promise<(TenantOutcome & Partial<Result>)[]> {
    if (tenants.length === 0) return [];
    const results = new Map<Tenant, Promise<Result>>();
    const start = (tenant: Tenant, isDemanded = false): Promise<Result> => {
      const result = results.get(tenant) ?? this.#track(tenant.name, promote(tenant, isDemanded));
      results.set(tenant, result);
      return result;
    };
    for (const tenant of tenants)
      this.#pending.set(tenant.name, { start: () => start(tenant, true), isStarted: false, asks: 0 });
    this.#batch = this.#options.clock.wall();
    this.#polls.start({ runNow: true });
    try {
      return await runBatch(tenants, start, options);
    } finally {
      for (const { name } of tenants) this.#pending.delete(name);
      this.#demanded.clear();
    }
  }

  #track<Result>(name: string, running: Promise<Result>): Promise<Result> {
    const promotion = this.#pending.get(name);
    if (promotion !== undefined) promotion.isStarted = true;
    return running.finally(() => this.#pending.delete(name));
  }

  async #poll(server: NodeId): Promise<void> {
    const last = this.#responses.get(server);
    if (last === null) return;
    this.#responses.set(server, null);
    const ended = (last ?? []).filter(name => !this.#pending.has(name));
    const batch = this.#pending.size === 0 ? null : this.#batch;
    const asked = await this.#options.poll(server, { batch, ended }).catch((error: unknown) => {
      // The server is down, or runs an earlier release. Its tenants are promoted in their turn.
      if (!isSurvivable(error)) throw error;
      return [];
    });
    this.#responses.set(server, asked);
    for (const promotion of asked.flatMap(name => this.#pending.get(name) ?? [])) {
      promotion.asks += 1;
      this.#demanded.add(promotion);
    }
    this.#startDemanded();
  }

  #startDemanded(): void {
    for (const promotion of [...this.#demanded].sort((one, other) => other.asks - one.asks)) {
      if (this.#runningAhead >= demandedParallel) return;
      this.#demanded.delete(promotion);
      if (promotion.isStarted) continue;
      this.#runningAhead += 1;
      // The batch reports a failure in the tenant's turn.
      void Promise.allSettled([promotion.start()]).then(() => {
        this.#runningAhead -= 1;
        this.#startDemanded();
      });
    }
  }
}
