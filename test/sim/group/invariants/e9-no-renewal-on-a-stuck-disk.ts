/**
 * E9: a leader whose oldest write has been in flight for longer than the hard bound, a lease, renews nothing.
 * Its server renews for parked followers without looking at the disk, so the leader's next tick wakes them,
 * and their grants end a lease later. After a pause of the process the disk gets a lease again, up to four in
 * all. A server that is overloaded keeps its followers parked for three of those.
 */
import type { NodeId } from '../../../../src/base/scalars.ts';
import { clockDrift } from '../../../../src/palf/settings.ts';
import type { GroupWorld } from '../world.ts';
import { hasParked } from './e10-nothing-outside-the-lease.ts';
import { hold, type MakeInvariant } from './invariant.ts';

/** Heartbeats step no core, so a run that stalls a disk also calls this itself. */
export function e9Resting({ nodes, options }: GroupWorld): void {
  for (const node of nodes) {
    const { view, clock, life } = node;
    if (!hasParked(node) || clock === undefined || view.governing.members.length === 1) continue;
    const ageMs = clock.now() - (view.writingSince ?? Infinity);
    hold(
      'E9',
      ageMs <= 2 * options.leaseMs + options.renewMs || life?.log.holdsLease() !== true,
      () => `${node.id} rests on its server's lease, and its disk has not answered for ${ageMs} ms`,
    );
  }
}

export const e9: MakeInvariant = world => {
  /** Each process's in-flight writes, with their start times by its own clock. */
  const writes = new Map<NodeId, Map<number, number>>();
  return {
    afterEvent() {
      for (const { self, input, effects, now, view } of world.facts.steps) {
        if (input.kind === 'boot') writes.set(self, new Map());
        const own = writes.get(self);
        if (input.kind === 'ioDone') own?.delete(input.ioId);
        for (const effect of effects) if ('ioId' in effect) own?.set(effect.ioId, now);
        const ageMs = now - (view.writingSince ?? now);
        const isInTime =
          ageMs <= world.options.leaseMs ||
          (ageMs <= 3 * world.options.leaseMs && world.quiescence.isPatient(world.node(self)));
        hold(
          'E9',
          isInTime || view.peers.every(({ rest }) => rest !== 'parked'),
          () => `${self} has a parked follower, and its disk has not answered for ${ageMs} ms`,
        );
      }
      e9Resting(world);
      for (const { node, message } of world.facts.sends) {
        // To learners of an only member it is no lease.
        if (message.kind !== 'renew' || node.view?.governing.members.length === 1) continue;
        const now = node.clock?.now() ?? 0;
        const oldest = Math.min(...(writes.get(node.id)?.values() ?? []), now);
        const { leaseMs } = world.options;
        const isAfterPause = (world.loop.now - node.time.lateUntil) * (1 - clockDrift) <= leaseMs;
        hold(
          'E9',
          now - oldest <= (isAfterPause ? 4 * leaseMs : leaseMs),
          () => `${node.id} renews, and its disk has not answered for ${now - oldest} ms`,
        );
      }
    },
  };
};
