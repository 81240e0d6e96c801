/**
 * Requests between the config servers of one cluster. Each watches all the others, so any of them serves the
 * whole table, with or without a root service.
 */
import { z } from 'zod';
import { watchRequestSchema, watchResponseSchema } from '../../api/proxy/route-protocol.ts';
import { backoffMs } from '../../base/backoff.ts';
import { isSurvivable } from '../../base/errors.ts';
import type { NodeId } from '../../base/scalars.ts';
import { type Clock, sleep } from '../../platform/clock.ts';
import { parseBody } from '../../rpc/node-body.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import { caughtUpSampleMs, relayRetryMsMax, relayRetryMsMin, relayWaitMs, progressCallMs } from './limits.ts';
import type { RouteFeed } from './route-feed.ts';

/** Pairs of a tenant id and the SCN that its replica shows to readers. */
const progressSchema = z.array(z.tuple([z.int(), z.int()]));
export type ReadProgress = z.output<typeof progressSchema>;

/** Without `tenants`, the response has all. */
const progressRequest = z.object({ tenants: z.array(z.int()).optional() });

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
  readonly #stops: readonly (() => void)[];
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
    this.#stops = [
      calls.onRequest('routes.watch', body => feed.watch(parseBody(watchRequestSchema, body))),
      calls.onRequest('routes.progress', body =>
        Promise.resolve(progress(parseBody(progressRequest, body).tenants)),
      ),
    ];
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
    const { clock, progress } = this.#options;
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
        await this.#ask(server, 'routes.progress', { tenants }, progressSchema, progressCallMs),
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
    for (const stop of this.#stops) stop();
  }

  async #watch(server: NodeId): Promise<void> {
    const { feed, clock } = this.#options;
    this.#watched.add(server);
    this.#caughtUpScns.clear();
    let cursor: string | null = null;
    let failures = 0;
    while (this.#servers.has(server)) {
      const request: object = { cursor, waitMs: relayWaitMs, deltas: true };
      const response = await this.#ask(server, 'routes.watch', request, watchResponseSchema, 2 * relayWaitMs);
      if (response === null) {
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

  async #ask<Shape extends z.ZodType>(
    server: NodeId,
    op: string,
    body: object,
    shape: Shape,
    timeoutMs: number,
  ): Promise<z.output<Shape> | null> {
    try {
      return parseBody(shape, await this.#options.calls.request(server, op, body, { timeoutMs }));
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      return null;
    }
  }
}
