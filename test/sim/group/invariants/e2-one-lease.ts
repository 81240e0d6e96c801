/**
 * E2: with clocks inside the bound no two nodes hold a valid lease at one instant. Beyond it (E3) only the
 * log counts.
 */
import type { NodeId } from '../../../../src/base/scalars.ts';
import { hasParked } from './e10-nothing-outside-the-lease.ts';
import { hold, type MakeInvariant } from './invariant.ts';

export const e2: MakeInvariant = world => {
  /** The simulated time until which each node considers its lease valid. */
  const leases = new Map<NodeId, number>();
  if (world.options.clock.isOutOfBound) return {};
  return {
    afterEvent() {
      for (const node of world.facts.opened) leases.delete(node.id);
      for (const { node, self, view } of world.facts.steps) {
        const until = view.isActive && !node.hasSleptOnLease ? node.simulatedTimeOf(view.leaseUntil) : 0;
        if (until <= world.loop.now) {
          leases.delete(self);
          continue;
        }
        leases.set(self, until);
        for (const other of world.nodes)
          if (other !== node && hasParked(other) && !other.hasSleptOnLease)
            hold(
              'E2',
              other.life?.log.holdsLease() !== true,
              () => `${self} has a lease, and the quiet ${other.id}`,
            );
        for (const [other, otherUntil] of leases)
          hold(
            'E2',
            other === self || otherUntil <= world.loop.now || !world.node(other).isUp,
            () => `${self} has a lease until ${until}, ${other} until ${otherUntil}`,
          );
      }
    },
  };
};
