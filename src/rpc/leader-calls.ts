/**
 * Finds the leader of a tenant's log stream and sends it a request. Tries the leader known to the local
 * replica, then the last server that answered, then each server that has a replica, following the leader
 * hints they return.
 *
 * A stalled server accepts connections and responds to nothing, so each request to it would take seconds to
 * fail. Once the local replica knows another leader, a silent server is neither asked nor waited for.
 *
 * Must never retry on a second server a request that the first may have executed, unless the caller marks it
 * as repeatable.
 */
import { isObError, ObError } from '../base/errors.ts';
import { type NodeId, nodeId, type TenantId } from '../base/scalars.ts';
import { type Clock, sleep, type Timer } from '../platform/clock.ts';
import { leaderCallPauseMs } from './limits.ts';
import { mayHaveBeenDone, type NodeCalls } from './node-calls.ts';

export interface LeaderCallsOptions {
  readonly calls: NodeCalls;
  readonly clock: Clock;
  /** Returns the leader known to the local replica, or undefined if there is no replica here. */
  readonly localLeader: (tenant: TenantId) => NodeId | null | undefined;
  /** Returns the known locations of the replicas, full replicas first. */
  readonly replicaNodes: (tenant: TenantId) => readonly NodeId[];
}

export interface LeaderCallOptions {
  /** The time limit for finding a leader. The response may take longer. */
  readonly findMs: number;
  readonly timeoutMs: number;
  /** The request is idempotent. */
  readonly repeatable: boolean;
  /** The caller repeats it after OBS_CLUSTER_OUTCOME_UNKNOWN, so it need not wait for a replaced leader. */
  readonly isRepeatedByCaller?: boolean;
  readonly onProgress?: (body: unknown) => void;
}

export class LeaderCalls {
  readonly #options: LeaderCallsOptions;
  readonly #known = new Map<TenantId, NodeId>();

  constructor(options: LeaderCallsOptions) {
    this.#options = options;
  }

  /** Returns the known leader, from the local replica if there is one. */
  leaderOf(tenant: TenantId): NodeId | null {
    const local = this.#options.localLeader(tenant);
    return local === undefined ? (this.#known.get(tenant) ?? null) : local;
  }

  /** Forgets tenants that are not there any more. */
  keepOnly(tenants: ReadonlySet<TenantId>): void {
    for (const tenant of this.#known.keys()) if (!tenants.has(tenant)) this.#known.delete(tenant);
  }

  /** Throws the leader's error, even after retries, or OBS_CLUSTER_NO_LEADER if none was found in time. */
  async ask(
    tenant: TenantId,
    what: string,
    op: string,
    body: unknown,
    options: LeaderCallOptions,
  ): Promise<unknown> {
    const { clock } = this.#options;
    let deadline = clock.now() + options.findMs;
    for (;;) {
      const errors: ObError[] = [];
      for (const node of this.#candidates(tenant)) {
        let next: NodeId | null = node;
        // A non-leader names the leader. The hop limit stops two servers that name each other.
        for (let hops = 0; next !== null && hops < 3 && !this.#isReplaced(tenant, next); hops += 1) {
          const asked: NodeId = next;
          const askedAt = clock.now();
          const answer = await this.#askOne(tenant, asked, op, body, options);
          if (answer.kind === 'value') {
            this.#known.set(tenant, asked);
            return answer.value;
          }
          this.#known.delete(tenant);
          // It may have been the leader, and worked on the request for longer than the search limit.
          if (isLedElsewhere(answer.error)) deadline += clock.now() - askedAt;
          errors.push(answer.error);
          next = answer.leader === asked ? null : answer.leader;
        }
      }
      if (clock.now() + leaderCallPauseMs >= deadline) throw finalError(what, errors);
      await sleep(clock, leaderCallPauseMs);
    }
  }

  async #askOne(
    tenant: TenantId,
    node: NodeId,
    op: string,
    body: unknown,
    { timeoutMs, repeatable, isRepeatedByCaller = false, onProgress }: LeaderCallOptions,
  ): Promise<
    | { readonly kind: 'value'; readonly value: unknown }
    | { readonly kind: 'elsewhere'; readonly error: ObError; readonly leader: NodeId | null }
  > {
    try {
      const { calls } = this.#options;
      const response = calls.request(node, op, body, {
        timeoutMs,
        ...(onProgress === undefined ? {} : { onProgress }),
      });
      const mayGiveUp = (repeatable || isRepeatedByCaller) && calls.isSilent !== undefined;
      const value = await (mayGiveUp ? this.#untilReplaced(tenant, node, op, response) : response);
      return { kind: 'value', value };
    } catch (error) {
      if (!isObError(error)) throw error;
      if (isLedElsewhere(error)) return { kind: 'elsewhere', error, leader: hintOf(error) };
      // Another server, possibly this one, may have taken over the address. The request was not sent to it.
      if (isOtherServer(error)) return { kind: 'elsewhere', error, leader: null };
      if (error.kind !== 'unavailable' || !error.code.startsWith('OBS_NODE_')) throw error;
      // The handler ran and failed, perhaps halfway.
      if (error.code === 'OBS_NODE_FAILED' && error.details['node'] === node && !repeatable) throw error;
      if (!mayHaveBeenDone(error) || repeatable) return { kind: 'elsewhere', error, leader: null };
      throw new ObError('OBS_CLUSTER_OUTCOME_UNKNOWN', { node, what: op }, error);
    }
  }

  /** Throws OBS_NODE_LOST when another server has taken over from the silent `node`. */
  #untilReplaced(tenant: TenantId, node: NodeId, op: string, response: Promise<unknown>): Promise<unknown> {
    const { clock } = this.#options;
    return new Promise((resolve, reject) => {
      const check = (): void => {
        if (this.#isReplaced(tenant, node))
          reject(new ObError('OBS_NODE_LOST', { node, op, why: 'it is silent, and another server leads' }));
        else timer = clock.after(leaderCallPauseMs, check);
      };
      let timer: Timer = clock.after(leaderCallPauseMs, check);
      void response.then(resolve, reject).finally(() => timer.cancel());
    });
  }

  #isReplaced(tenant: TenantId, node: NodeId): boolean {
    if (!this.#isSilent(node)) return false;
    const leader = this.#options.localLeader(tenant) ?? null;
    return leader !== null && !this.#isSilent(leader);
  }

  #isSilent(node: NodeId): boolean {
    return this.#options.calls.isSilent?.(node) === true;
  }

  /** Silent servers come last. */
  #candidates(tenant: TenantId): readonly NodeId[] {
    const first = this.leaderOf(tenant) ?? this.#known.get(tenant);
    const nodes = this.#options.replicaNodes(tenant);
    const all = first === undefined ? nodes : [first, ...nodes.filter(node => node !== first)];
    return all.toSorted((one, other) => Number(this.#isSilent(one)) - Number(this.#isSilent(other)));
  }
}

/** The most specific cause among the responses of the last round. */
function finalError(what: string, errors: readonly ObError[]): ObError {
  // A leader that was reached, and failed at the request, is not a missing leader.
  const failure = errors.find(({ code }) => code === 'OBS_NODE_FAILED');
  if (failure !== undefined) return failure;
  const telling = errors.find(({ details }) => typeof details['cause'] === 'string') ?? errors.at(-1);
  const why =
    telling?.details['cause'] ?? telling?.message ?? 'this server knows of no server with a replica';
  return new ObError('OBS_CLUSTER_NO_LEADER', { what, why });
}

/**
 * Other errors of this kind do not count: a standby refuses writes on every server, and another site has its
 * own leaders.
 */
export const isLedElsewhere = ({ code }: ObError): boolean =>
  code === 'OBS_CLUSTER_NOT_LEADER' || code === 'OBS_TENANT_NOT_LEADER' || code === 'OBS_LOG_NOT_LEADER';

/** True if a different server answered, because the intended one lost its directory or was never there. */
export const isOtherServer = ({ code }: ObError): boolean =>
  code === 'OBS_NODE_SELF' || code === 'OBS_NODE_OTHER_ID' || code === 'OBS_NODE_OTHER_CLUSTER';

/** The leader that a `not-leader` error names. */
function hintOf({ details }: ObError): NodeId | null {
  const { node } = details;
  return typeof node === 'string' && node.length > 0 && node.length <= 64 ? nodeId(node) : null;
}
