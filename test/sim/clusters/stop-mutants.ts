/** Mistakes in a clean stop, and in a switchover that loses a site. */
import { ColdRoles } from '../../../src/ops/role-change/cold-roles.ts';
import { StopHandover } from '../../../src/ops/role-change/stop-handover.ts';
import { PrimaryCore } from '../../../src/role/protection/primary-core.ts';
import { Recovery } from '../../../src/role/recovery.ts';
import type { Mutant } from '../mutation.ts';
import { wrap } from '../patch.ts';
import { alterEffects, ignoresPromise } from '../role/altered-core.ts';

const dropsFirstPromise = wrap(
  PrimaryCore.prototype,
  it => it.dueWaiver,
  function (real) {
    const due = real();
    if (due?.version !== 0) return due;
    this.waived(due);
    return null;
  },
);

export const giverIgnoresPromise = wrap(
  ColdRoles.prototype,
  it => it.give,
  (real, site, request) =>
    real(site, { ...request, tenants: request.tenants.map(each => ({ ...each, promisedIn: undefined })) }),
);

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
  {
    mistake: 'a sealed primary waits for its dead target',
    patches: [ignoresPromise],
    caughtBy: /W44/,
    seed: 5,
    seedsMax: 1,
  },
  {
    mistake: 'a target drops the promise of its opening without a waiver',
    patches: [dropsFirstPromise],
    caughtBy: /^X2/,
    seed: 7,
    seedsMax: 1,
  },
  {
    mistake: 'a seal that has no waiver is written to the archive',
    patches: [
      alterEffects((effect, { sealed }) =>
        effect.kind === 'archive.flushTo'
          ? { kind: 'archive.seal', port: 'archive', method: 'seal', parameters: [sealed] }
          : effect,
      ),
    ],
    caughtBy: /^W45.*third site/,
    seed: 9,
    seedsMax: 1,
  },
  {
    mistake: 'a request for a cold tenant always counts as a waiver',
    patches: [
      wrap(
        ColdRoles.prototype,
        it => it.give,
        (real, site, request) => real(site, { ...request, asksForPromise: false }),
      ),
    ],
    caughtBy: /W45/,
    seed: 10,
    seedsMax: 1,
  },
  {
    mistake: 'the giver of cold tenants waits for their dead taker',
    patches: [giverIgnoresPromise],
    caughtBy: /W44/,
    seed: 11,
    seedsMax: 1,
  },
  {
    mistake: 'the taker of a cold tenant drops the promise of its request without a waiver',
    patches: [dropsFirstPromise],
    caughtBy: /^X2/,
    seed: 12,
    seedsMax: 1,
  },
  {
    mistake: 'a target does not look for its seal in the archive',
    patches: [
      wrap(
        Recovery.prototype,
        it => it.isNeeded,
        () => false,
      ),
    ],
    caughtBy: /W46/,
    seed: 13,
    seedsMax: 1,
  },
];
