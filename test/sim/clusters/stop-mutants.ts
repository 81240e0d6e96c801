/** Mistakes in a clean stop, and in a switchover that loses a site. */
import { StopHandover } from '../../../src/ops/role-change/stop-handover.ts';
import { PrimaryCore } from '../../../src/role/protection/primary-core.ts';
import type { Mutant } from '../mutation.ts';
import { wrap } from '../patch.ts';

export const stopMutants: readonly Mutant[] = [
  {
    mistake: 'a server stops as soon as it has asked for the switchover',
    patches: [
      wrap(
        StopHandover.prototype,
        it => it.take,
        async (real, poll) => {
          void real(poll);
          return { state: 'ended', detail: '' };
        },
      ),
    ],
    caughtBy: /^W43/,
    seed: 1,
    seedsMax: 1,
  },
  {
    mistake: 'a primary waits for a standby that has said that it stops',
    patches: [
      wrap(
        PrimaryCore.prototype,
        it => it.polled,
        (real, standby) => real(standby, false),
      ),
    ],
    caughtBy: /^W43/,
    seed: 1,
    seedsMax: 1,
  },
];
