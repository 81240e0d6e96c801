/**
 * Q4: a follower that wakes honours the last grant that its server sent while it was parked, unless its
 * leader gave up the lease.
 */
import { shortLeaseMs } from '../swarm.ts';
import { hold, type MakeInvariant } from './invariant.ts';

export const q4: MakeInvariant = world => {
  const { options } = world;
  const leaseMs = options.hasShortLeases ? shortLeaseMs(options) : options.leaseMs;
  return {
    afterEvent() {
      for (const { node, input, before, view, grantedAt } of world.facts.steps) {
        if (before?.isParked !== true || view.isParked) continue;
        const kind = input.kind === 'message' ? input.message.kind : undefined;
        if (grantedAt === undefined || kind === 'resign' || kind === 'hand-over' || kind === 'prepare')
          continue;
        hold(
          'Q4',
          view.promisedUntil >= grantedAt + leaseMs,
          () => `${node.id} granted a lease at ${grantedAt}, and honours it until ${view.promisedUntil}`,
        );
      }
    },
  };
};
