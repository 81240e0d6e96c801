/**
 * Turns leader changes into events. The new leader reports the change. When a server fails or returns, many
 * of its tenants change leader at once, and each successor reports them as one event.
 */
import type { NodeId, TenantId } from '../../base/scalars.ts';
import type { Topology } from '../../cluster/topology.ts';
import type { Clock } from '../../platform/clock.ts';
import { Periodic } from '../../platform/periodic.ts';
import { onTick, tickMs } from '../../platform/tick.ts';
import type { NewEvent } from './event-log.ts';
import { leaderBatchMs, leaderEventsMax, leaderQuietMs } from './limits.ts';

export interface LeaderChangesOptions {
  readonly self: NodeId;
  /** Returns the known leader of each local replica that may have changed; undefined for a removed one. */
  readonly leaders: () => readonly (readonly [TenantId, NodeId | null | undefined])[];
  readonly topology: () => Pick<Topology, 'servers' | 'tenants'> | null;
  /** `time` is in microseconds since 1970. */
  readonly record: (event: NewEvent, time: number) => void;
  readonly clock: Clock;
}

interface Batch {
  readonly tenants: TenantId[];
  readonly time: number;
  readonly firstAt: number;
  lastAt: number;
}

/** Returns the function that stops watching. */
export function watchLeaderChanges(options: LeaderChangesOptions): () => void {
  const { self, clock } = options;
  const known = new Map<TenantId, NodeId | null>();
  /** The batches are keyed by the previous leader. */
  const batches = new Map<NodeId, Batch>();
  const polls = new Periodic(onTick(clock), tickMs, () => {
    const now = clock.now();
    for (const [tenant, leader] of options.leaders()) {
      const previous = known.get(tenant) ?? null;
      if (leader === undefined) known.delete(tenant);
      else known.set(tenant, leader ?? previous);
      if (leader !== self || previous === null || previous === self) continue;
      const batch = batches.get(previous) ?? { tenants: [], time: clock.wall(), firstAt: now, lastAt: now };
      batch.tenants.push(tenant);
      batch.lastAt = now;
      batches.set(previous, batch);
    }
    for (const [previous, batch] of batches) {
      if (now - batch.lastAt < leaderQuietMs && now - batch.firstAt < leaderBatchMs) continue;
      batches.delete(previous);
      report(options, previous, batch);
    }
  }).start({ runNow: true });
  return () => {
    polls.stop();
    for (const [previous, batch] of batches) report(options, previous, batch);
  };
}

function report({ topology, record }: LeaderChangesOptions, node: NodeId, { tenants, time }: Batch): void {
  const current = topology();
  const previous = current?.servers.find(({ nodeId }) => nodeId === node)?.address ?? node;
  const names = tenants
    .slice(0, leaderEventsMax)
    .map(id => current?.tenants.find(({ tenantId }) => tenantId === id)?.name ?? `id ${id}`);
  const event = { module: 'ELECTION', event: 'LEADER_CHANGE' } as const;
  if (tenants.length <= leaderEventsMax)
    for (const tenant of names) record({ ...event, tenant, detail: { previous } }, time);
  else
    record(
      { ...event, tenant: null, detail: { previous, tenants: tenants.length, first: names.join(', ') } },
      time,
    );
}
