/**
 * Q6: a quiet leader does not resume its term after a long outage, in which another site may have been
 * promoted.
 */
import { serverLeaseGapMsMax } from '../../../../src/palf/limits.ts';
import type { Life } from '../node.ts';
import { hold, type MakeInvariant } from './invariant.ts';

export const q6: MakeInvariant = world => {
  /** When each process last received a grant while holding its lease. */
  const heldAt = new WeakMap<Life, number>();
  return {
    afterEvent() {
      for (const { node, hasResumed } of world.facts.serverGrants) {
        const { life, view } = node;
        if (life === undefined || view === undefined || !life.log.holdsLease()) continue;
        const now = life.clock.now();
        const gapMs = now - Math.max(heldAt.get(life) ?? 0, view.leaseUntil);
        hold(
          'Q6',
          !hasResumed || gapMs <= serverLeaseGapMsMax,
          () => `${node.id} resumes its term after ${gapMs} ms without a lease`,
        );
        heldAt.set(life, now);
      }
    },
  };
};
