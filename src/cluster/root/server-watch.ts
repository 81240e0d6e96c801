/**
 * Tracks which servers are alive, and which replicas they have, from the heartbeats they send to the root
 * service leader every second. Pure. A new leader considers no server dead until it has listened for one full
 * heartbeat timeout. Only silence that was watched counts, because a stalled leader reads no heartbeats.
 */
import { type MonoMs, monoMs, type NodeId, type TenantId } from '../../base/scalars.ts';
import { heartbeatMs, serverSilenceMs } from '../limits.ts';
import type { ReplicaChanges, ReplicaReport } from '../topology.ts';

interface Heard {
  readonly leaseMs: number | undefined;
  readonly at: MonoMs;
  readonly watchedMs: number;
}

interface Reported {
  readonly replicas: Map<TenantId, ReplicaReport>;
  readonly number: number;
  /** When the replicas were last known to be complete and current. */
  readonly at: MonoMs | null;
}

const noReplicas: ReadonlyMap<TenantId, ReplicaReport> = new Map();

export class ServerWatch {
  /** For how long this leader has watched, and when it was last seen to run. */
  #watch: { readonly ms: number; readonly at: MonoMs };
  readonly #onChange: (tenant: TenantId) => void;
  readonly #heard = new Map<NodeId, Heard>();
  readonly #reported = new Map<NodeId, Reported>();

  /** `onChange` is called for each tenant whose report on some server may have changed. */
  constructor(startedAt: MonoMs, onChange: (tenant: TenantId) => void) {
    this.#watch = { ms: 0, at: startedAt };
    this.#onChange = onChange;
  }

  /** Call at every tick. */
  look(now: MonoMs): void {
    this.#watch = { ms: this.#watchedMs(now), at: now };
  }

  hear(node: NodeId, leaseMs: number | undefined, now: MonoMs): void {
    this.look(now);
    this.#heard.set(node, { leaseMs, at: now, watchedMs: this.#watch.ms });
  }

  /** A leader that runs hears at least its own heartbeats, so a longer gap is a stall. */
  #watchedMs(now: MonoMs): number {
    return this.#watch.ms + Math.min(now - this.#watch.at, heartbeatMs);
  }

  /** False if the changes continue a report that is not the last one here. */
  report(node: NodeId, { after, number, changed, gone, isComplete }: ReplicaChanges, now: MonoMs): boolean {
    const known = after === null ? undefined : this.#reported.get(node);
    if (after !== null && after !== known?.number) return false;
    const replicas = known?.replicas ?? new Map<TenantId, ReplicaReport>();
    for (const report of changed) replicas.set(report.tenantId, report);
    for (const id of gone) replicas.delete(id);
    const replaced = after === null ? this.replicas(node).keys() : [];
    for (const id of [...replaced, ...gone, ...changed.map(each => each.tenantId)]) this.#onChange(id);
    this.#reported.set(node, { replicas, number, at: isComplete ? now : (known?.at ?? null) });
    return true;
  }

  forget(node: NodeId): void {
    this.#heard.delete(node);
    this.#reported.delete(node);
  }

  /** True if the server sent a heartbeat recently. */
  isAlive(node: NodeId, now: MonoMs): boolean {
    return this.#heard.has(node) && !this.isSilent(node, now);
  }

  /** True if the server has timed out, because it is down or partitioned. */
  isSilent(node: NodeId, now: MonoMs): boolean {
    return this.#watchedMs(now) - (this.#heard.get(node)?.watchedMs ?? 0) >= serverSilenceMs;
  }

  /** True if each of these servers is known to be alive or has timed out. */
  knows(nodes: readonly NodeId[], now: MonoMs): boolean {
    return nodes.every(node => this.isAlive(node, now) || this.isSilent(node, now));
  }

  leaseMs(node: NodeId): number | undefined {
    return this.#heard.get(node)?.leaseMs;
  }

  replicas(node: NodeId): ReadonlyMap<TenantId, ReplicaReport> {
    return this.#reported.get(node)?.replicas ?? noReplicas;
  }

  /** When the server last finished a report of its replicas; null if it has not. */
  reportedAt(node: NodeId): MonoMs | null {
    return this.#reported.get(node)?.at ?? null;
  }

  /** Returns the time since the server's last heartbeat, or null if there was none. */
  silentMs(node: NodeId, now: MonoMs): number | null {
    const heard = this.#heard.get(node);
    return heard === undefined ? null : monoMs(now - heard.at);
  }
}
