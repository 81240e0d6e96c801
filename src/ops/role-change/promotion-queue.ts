/**
 * While a site's failover runs at the root service, polls the servers for the tenants that clients ask for
 * (`promotion-demand.ts`), and starts their promotions ahead of their turn.
 *
 * Demand changes only when a promotion runs. It must never start one that no running failover includes.
 */
import type { NodeId } from '../../base/scalars.ts';
import { Periodic } from '../../platform/periodic.ts';
import type { ServicePorts } from '../../platform/service-ports.ts';
import { FailureLog } from '../../platform/failure-log.ts';
import { demandedParallel, demandPollMs } from '../site/limits.ts';
import type { DemandPoll } from './promotion-demand.ts';

export interface PromotionQueueOptions extends ServicePorts {
  readonly servers: () => readonly NodeId[];
  /** Returns the tenants that the server's clients have asked for since the last poll, or still wait for. */
  readonly poll: (server: NodeId, poll: DemandPoll) => Promise<readonly string[]>;
}

export interface RunningFailover {
  /** Whether the failover includes the tenant, and its promotion has not ended. */
  isPending(name: string): boolean;
  /** The tenants that nobody asks for now wait for this one. */
  putFirst(name: string): void;
  /** Null if the promotion has begun already. */
  startEarly(name: string): Promise<void> | null;
}

export class PromotionQueue {
  readonly #options: PromotionQueueOptions;
  readonly #failures: FailureLog;
  readonly #polls: Periodic;
  /** A manual and an automatic failover may overlap. */
  readonly #failovers = new Set<RunningFailover>();
  /**
   * How many polls named each tenant; the highest counts are promoted first. A tenant with a waiting client
   * is named in every poll, and one that a proxy merely probes in only a few.
   */
  readonly #asks = new Map<string, number>();
  readonly #demanded = new Set<string>();
  /** Each server's last response, or null while it is being polled. */
  readonly #responses = new Map<NodeId, readonly string[] | null>();
  #batch = 0;
  #runningAhead = 0;

  constructor(options: PromotionQueueOptions) {
    this.#options = options;
    this.#failures = new FailureLog(options, 'site failover');
    this.#polls = new Periodic(options.clock, demandPollMs, () => {
      for (const server of options.servers()) this.#poll(server).catch(options.onFatal);
      if (this.#failovers.size === 0) this.#polls.stop();
    });
  }

  /** Passes the clients' demand to `failover` while `work` carries it out. */
  async run(failover: RunningFailover, work: () => Promise<void>): Promise<void> {
    this.#failovers.add(failover);
    this.#batch = this.#options.clock.wall();
    this.#polls.start({ runNow: true });
    try {
      await work();
    } finally {
      this.#failovers.delete(failover);
      this.#demanded.clear();
      this.#asks.clear();
    }
  }

  #failoverOf(name: string): RunningFailover | undefined {
    return [...this.#failovers].find(failover => failover.isPending(name));
  }

  async #poll(server: NodeId): Promise<void> {
    const last = this.#responses.get(server);
    if (last === null) return;
    this.#responses.set(server, null);
    const ended = (last ?? []).filter(name => this.#failoverOf(name) === undefined);
    const batch = this.#failovers.size === 0 ? null : this.#batch;
    const polled = this.#options.poll(server, { batch, ended });
    // If the server is down, its tenants are promoted in their turn.
    const asked = (await this.#failures.attempt('ask a server which tenants are in demand', polled)) ?? [];
    this.#responses.set(server, asked);
    for (const name of asked.filter(each => this.#failoverOf(each) !== undefined)) {
      this.#asks.set(name, (this.#asks.get(name) ?? 0) + 1);
      this.#demanded.add(name);
      this.#failoverOf(name)?.putFirst(name);
    }
    this.#startDemanded();
  }

  #startDemanded(): void {
    const asksOf = (name: string): number => this.#asks.get(name) ?? 0;
    for (const name of [...this.#demanded].sort((one, other) => asksOf(other) - asksOf(one))) {
      if (this.#runningAhead >= demandedParallel) return;
      this.#demanded.delete(name);
      const promotion = this.#failoverOf(name)?.startEarly(name) ?? null;
      if (promotion === null) continue;
      this.#runningAhead += 1;
      // The failover reports a failure in the tenant's outcome.
      void Promise.allSettled([promotion]).then(() => {
        this.#runningAhead -= 1;
        this.#startDemanded();
      });
    }
  }
}
