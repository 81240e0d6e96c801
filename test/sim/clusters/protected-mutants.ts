/** Mistakes that the protection of cold tenants invites. */
import { FailoverControl } from '../../../src/ops/auto-failover/failover-control.ts';
import { ColdProtector } from '../../../src/ops/cold/protection.ts';
import { ColdRoles } from '../../../src/ops/role-change/cold-roles.ts';
import { PrimaryCore } from '../../../src/role/protection/primary-core.ts';
import type { Mutant } from '../mutation.ts';
import { wrap } from '../patch.ts';
import { giverIgnoresPromise } from './stop-mutants.ts';
import { promptMutants } from './prompt-runs.ts';

export const protectedMutants: readonly Mutant[] = [
  {
    mistake: 'cold tenants make no promise',
    patches: [
      wrap(
        ColdProtector.prototype,
        it => it.changed,
        (real, row, record, copy) => real(row, record, copy, null),
      ),
    ],
    caughtBy: /X6/,
    seed: 1,
    seedsMax: 1,
  },
  {
    mistake: "the root service's server asks for the site's lease only when it leads a tenant",
    patches: [
      wrap(
        FailoverControl.prototype,
        it => it.needsLease,
        () => false,
      ),
    ],
    caughtBy: /X6/,
    seed: 25,
    seedsMax: 1,
  },
  {
    mistake: 'a waking primary takes the lease of the last site poll for expired',
    patches: [
      wrap(
        PrimaryCore.prototype,
        it => it.woke,
        (real, standby, now) => real({ ...standby, silentMs: 60_000 }, now),
      ),
    ],
    caughtBy: /^P1/,
    seed: 2,
    seedsMax: 1,
  },
  {
    mistake: 'a handover ends before a giver of release 0.8 has the new promises',
    patches: [
      wrap(
        ColdRoles.prototype,
        it => it.rearm,
        async () => true,
      ),
      giverIgnoresPromise,
    ],
    caughtBy: /^X7/,
    seed: 4,
    seedsMax: 1,
  },
  {
    mistake: 'an automatic failover wakes the tenants that have an undecided order',
    patches: [
      wrap(
        ColdRoles.prototype,
        it => it.standbys,
        async (real, ...request) => (await real(...request)).filter(({ row }) => row.order === undefined),
      ),
    ],
    caughtBy: /^Z17/,
    seed: 4,
    seedsMax: 1,
  },
  ...promptMutants,
];
