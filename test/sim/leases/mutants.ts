/** Mistakes with stretched leases. */
import { LeaseCeiling } from '../../../src/logstream/lease-ceiling.ts';
import { ServerLeases } from '../../../src/logstream/server-leases.ts';
import { Leadership } from '../../../src/palf/leadership.ts';
import { patienceMsMax } from '../../../src/palf/limits.ts';
import { Replica } from '../../../src/palf/replica.ts';
import { ServerLeaseHolder } from '../../../src/palf/server-lease-holder.ts';
import type { Mutant } from '../mutation.ts';
import { during, misreport, skip, wrap } from '../patch.ts';

const mutants: readonly Mutant[] = [
  {
    mistake: 'a restarted voter ignores the ceiling of its server',
    patches: [
      wrap(
        ServerLeases.prototype,
        it => it.stretching,
        (real, ticket) => {
          const stretching = real(ticket);
          return stretching && { ...stretching, isInForce: false };
        },
      ),
    ],
    caughtBy: /^E2:/,
    seed: 1,
  },
  {
    mistake: 'a lease is stretched before the ceiling is stored',
    patches: [
      misreport(
        LeaseCeiling.prototype,
        it => it.isStored,
        () => true,
      ),
    ],
    caughtBy: /^E2:/,
    seed: 4,
  },
  {
    mistake: 'a server counts on a stretch that was not granted',
    patches: [
      misreport(
        ServerLeaseHolder.prototype,
        it => it.stretchMs,
        ms => Math.max(ms, patienceMsMax / 2),
      ),
    ],
    caughtBy: /^E2:/,
    seed: 3,
  },
  {
    mistake: 'a leader counts on a stretch that it did not ask for',
    patches: [
      wrap(
        Replica.prototype,
        it => it.askLease,
        function (real, voter) {
          return Math.min(real(voter), this.settings.leaseMs);
        },
      ),
    ],
    caughtBy: /^E2:/,
    seed: 1,
  },
  {
    mistake: 'a follower that wakes by itself honours only an ordinary lease',
    patches: [
      wrap(
        ServerLeases.prototype,
        it => it.stretching,
        real => real(undefined),
      ),
    ],
    caughtBy: /^E2:/,
    seed: 7,
  },
  {
    mistake: 'the ceiling stays after the overload',
    patches: [skip(LeaseCeiling.prototype, it => it.lower)],
    caughtBy: /^N10:/,
    seed: 1,
  },
  {
    mistake: 'a leader resigns although all disks are as slow as its own',
    patches: [
      during(
        Leadership.prototype,
        it => it.tick,
        wrap(
          Leadership.prototype,
          it => it.answers,
          () => false,
        ),
      ),
    ],
    caughtBy: /^N11:/,
    seed: 1,
  },
];

export const leaseMutants = mutants.map(mutant => ({ ...mutant, seedsMax: 60 }));
