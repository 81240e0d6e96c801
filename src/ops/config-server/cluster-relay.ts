/**
 * Requests between the config servers of one cluster. Each watches all the others, so any of them serves the
 * whole table, with or without a root service.
 */
import type { WatchRequest } from '../../api/proxy/route-protocol.ts';
import { backoffMs } from '../../base/backoff.ts';
import { unlessFailed } from '../../base/errors.ts';
import type { NodeId } from '../../base/scalars.ts';
import { type Clock, sleep } from '../../platform/clock.ts';
import { type ResponseOf, toServer } from '../../rpc/call-table.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import { opsCalls } from '../calls.ts';
import { caughtUpSampleMs, relayRetryMsMax, relayRetryMsMin, relayWaitMs } from './limits.ts';
import type { RouteFeed } from './route-feed.ts';

/** Pairs of a tenant id and the SCN that its replica shows to readers. */
export type ReadProgress = ResponseOf<typeof opsCalls, 'routes.progress'>;

export interface ClusterRelayOptions {
  readonly calls: NodeCalls;
  readonly feed: RouteFeed;
  readonly clock: Clock;
  /** Returns the progress of this server's readable replicas of these tenants, or of all tenants. */
  readonly progress: (tenants?: readonly number[]) => ReadProgress;
  readonly onFatal: (error: unknown) => void;
}

export class ClusterRelay {
  readonly #options: ClusterRelayOptions;
  readonly #stopServing: () => void;
  #servers: ReadonlySet<NodeId> = new Set();
  readonly #watched = new Set<NodeId>();
  /** The lag by server, then by tenant. */
  readonly #lagMs = new Map<string, Map<number, number>>();
  /**
   * By tenant, the SCN at which all replicas were last found to be equal. `measureLag` skips a tenant whose
   * local replica is still at that SCN. The map is cleared at `#caughtUpUntil`.
   */
  readonly #caughtUpScns = new Map<number, number | undefined>();
  #caughtUpUntil = 0;

  constructor(options: ClusterRelayOptions) {
    const { calls, feed, progress } = options;
    this.#options = options;
    this.#stopServing = opsCalls.serve(calls, {
      'routes.watch': request => feed.watch(request),
      'routes.progress': ({ tenants }) => progress(tenants),
    });
  }

  /** The other servers of the cluster. */
  setServers(servers: readonly NodeId[]): void {
    this.#servers = new Set(servers);
    for (const server of servers)
      if (!this.#watched.has(server)) this.#watch(server).catch(this.#options.onFatal);
  }

  /** How far a replica was behind this server's at the last measurement; null if unknown. */
  lagMs(tenantId: number, server: string): number | null {
    return this.#lagMs.get(server)?.get(tenantId) ?? null;
  }

  /** Measures the lag of the replicas of `led`, and forgets that of `others`. */
  async measureLag(led: readonly number[], others: readonly number[]): Promise<void> {
    for (const lags of this.#lagMs.values()) for (const id of others) lags.delete(id);
    for (const id of others) this.#caughtUpScns.delete(id);
    if (this.#servers.size === 0) return;
    const { calls, clock, progress } = this.#options;
    if (clock.now() >= this.#caughtUpUntil) {
      this.#caughtUpScns.clear();
      this.#caughtUpUntil = clock.now() + caughtUpSampleMs;
    }
    // Read the local progress first, so that log that arrives during the requests does not count as lag.
    const own = new Map(progress(led));
    const tenants = led.filter(
      id => !this.#caughtUpScns.has(id) || this.#caughtUpScns.get(id) !== own.get(id),
    );
    if (tenants.length === 0) return;
    for (const id of tenants) this.#caughtUpScns.set(id, own.get(id));
    const measure = async (server: NodeId): Promise<void> => {
      const theirs = new Map(
        await unlessFailed(opsCalls.ask(toServer(calls, server), 'routes.progress', { tenants })),
      );
      const lags = this.#lagMs.get(server) ?? new Map<number, number>();
      this.#lagMs.set(server, lags);
      for (const id of tenants) {
        const scn = theirs.get(id);
        if (scn !== own.get(id)) this.#caughtUpScns.delete(id);
        if (scn === undefined) lags.delete(id);
        else lags.set(id, Math.max(0, (own.get(id) ?? scn) - scn) / 1_000);
      }
    };
    await Promise.all([...this.#servers].map(measure));
  }

  stop(): void {
    this.#servers = new Set();
    this.#stopServing();
  }

  async #watch(server: NodeId): Promise<void> {
    const { calls, feed, clock } = this.#options;
    this.#watched.add(server);
    this.#caughtUpScns.clear();
    let cursor: string | null = null;
    let failures = 0;
    while (this.#servers.has(server)) {
      const request: WatchRequest = { cursor, waitMs: relayWaitMs, deltas: true };
      const response = await unlessFailed(opsCalls.ask(toServer(calls, server), 'routes.watch', request));
      if (response === undefined) {
        this.#caughtUpScns.clear();
        await sleep(clock, backoffMs(failures++, relayRetryMsMin, relayRetryMsMax));
        continue;
      }
      failures = 0;
      cursor = feed.merge(response) ? response.cursor : null;
    }
    this.#watched.delete(server);
    this.#lagMs.delete(server);
  }
}
