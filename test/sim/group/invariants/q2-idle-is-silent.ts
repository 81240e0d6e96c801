/**
 * Q2: an idle group comes to full silence: its replicas send nothing and have no timers, and its leader keeps
 * the lease.
 */
import { describe } from '../ending.ts';
import type { GroupWorld } from '../world.ts';
import { hold } from './invariant.ts';

const silentLeasesMin = 3;
/** The last checkpoints wake the group, and so may a heartbeat that was delayed for 50 leases. */
const leasesMax = 100;

/** Runs the world until then. */
export function q2(world: GroupWorld, what: string): void {
  const { loop, quiescence } = world;
  const { leaseMs } = world.options;
  const start = loop.now;
  const isSilent = () => loop.now - Math.max(start, quiescence.stirredAt) >= leaseMs * silentLeasesMin;
  world.runUntil(() => isSilent() || loop.now > start + leaseMs * leasesMax);
  hold('Q2', isSilent(), () => `${what} does not go quiet: ${describe(world)}`);
  hold('Q2', world.leader() !== undefined, () => `${what} is quiet without a lease: ${describe(world)}`);
}
