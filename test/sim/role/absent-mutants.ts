/** Mistakes that would leave a second primary after a role change from which one party was absent. */
import { RoleCore } from '../../../src/role/core.ts';
import { SiblingNotices } from '../../../src/role/fencing/sibling-notice.ts';
import type { Mutant } from '../mutation.ts';
import { skip, wrap } from '../patch.ts';
import { GroupWorld } from '../tenant-groups/world.ts';
import { ModelChain } from './chain.ts';
import { World } from './world.ts';

export const absentMutants: readonly Mutant[] = [
  {
    mistake: 'a fenced member does not tell the others',
    patches: [
      wrap(
        World.prototype,
        it => it.command,
        (real, site, command) => (command.kind === 'membership' ? 0 : real(site, command)),
      ),
    ],
    caughtBy: /^Y5: /,
    seed: 4,
  },
  {
    mistake: 'a restarted member opens before the others have checked',
    patches: [
      wrap(
        RoleCore.prototype,
        it => it.view,
        real => ({ ...real(), isChecking: false }),
      ),
    ],
    caughtBy: /^Y5: /,
    seed: 22,
  },
  {
    mistake: 'a restarted member opens without a member that does not start',
    patches: [
      wrap(
        GroupWorld.prototype,
        it => it.start,
        function (real, site) {
          real(site);
          if (this.copiesAt(site).every(copy => copy.up)) return;
          for (const copy of this.copiesAt(site)) if (copy.up) copy.step({ kind: 'open-anyway' }, this.now);
        },
      ),
    ],
    caughtBy: /^Y5: /,
    seed: 10,
  },
  {
    mistake: 'a withdrawal removes the notice of any switchover',
    patches: [
      wrap(
        RoleCore.prototype,
        it => it.step,
        function (real, input, now) {
          if (input.kind !== 'control' || !('withdraws' in input.request)) return real(input, now);
          const withdraws = this.view().row.heirs?.[0]?.operationId ?? input.request.withdraws;
          return real({ ...input, request: { ...input.request, withdraws } }, now);
        },
      ),
    ],
    caughtBy: /^W17: /,
    seed: 3,
  },
  {
    mistake: 'standbys are not told of each other',
    patches: [skip(SiblingNotices.prototype, it => it.standbySeen)],
    caughtBy: /^W15: /,
    seed: 7,
  },
  {
    mistake: 'an archive is taken to fence a primary that never wrote to it',
    patches: [
      wrap(
        ModelChain.prototype,
        it => it.openings,
        real => real().slice(-1),
      ),
    ],
    caughtBy: /^W15: /,
    seed: 67,
  },
  {
    mistake: 'the overrides of single guards also open a dropped history',
    patches: [
      wrap(
        World.prototype,
        it => it.command,
        (real, site, command) =>
          real(
            site,
            command.kind === 'activate' && command.overrides?.length ? { ...command, force: true } : command,
          ),
      ),
    ],
    caughtBy: /^W16: /,
    seed: 4,
  },
];
