/** Mistakes that would split a group or cut it at the wrong point. */
import { scn, scnUnlimited } from '../../../src/base/scalars.ts';
import { SteadyTime } from '../../../src/base/steady-time.ts';
import { ClosedScn } from '../../../src/logstream/closed-scn.ts';
import { ScnOrder } from '../../../src/role/group/order.ts';
import type { Mutant } from '../mutation.ts';
import { misreport, wrap } from '../patch.ts';
import { ModelSite } from '../role/site.ts';
import { GroupWorld } from './world.ts';

const split = /^Y1: /;
const miscut = /^Y2: /;

export const tenantGroupMutants: readonly Mutant[] = [
  {
    mistake: 'a crash leaves the decision of a group half stored',
    patches: [
      wrap(
        GroupWorld.prototype,
        it => it.store,
        function (real, site, changes) {
          if (changes[0].next.step !== 'O6') return real(site, changes);
          real(site, changes.slice(0, 1));
          this.crashRoot(site);
          return false;
        },
      ),
    ],
    caughtBy: split,
    seed: 9,
  },
  {
    mistake: 'a group decides without a member whose row has changed',
    patches: [
      wrap(
        GroupWorld.prototype,
        it => it.store,
        function (real, site, changes) {
          for (const change of changes) real(site, [change]);
          return true;
        },
      ),
    ],
    caughtBy: split,
    seed: 1208,
  },
  {
    mistake: 'a member changes its role alone',
    patches: [
      wrap(
        ModelSite.prototype,
        it => it.step,
        function (real, input, now) {
          const isAlone = input.kind === 'command' && input.command.group === undefined;
          const isAsked =
            input.kind === 'control' && input.request.op === 'seal' && input.request.group === undefined;
          if (isAlone || isAsked)
            this.row = { ...this.row, revision: this.row.revision + 1, group: undefined };
          return real(input, now);
        },
      ),
    ],
    caughtBy: split,
    seed: 13,
  },
  {
    mistake: 'a member replies before the other servers have passed its SCN',
    patches: [
      wrap(
        ScnOrder.prototype,
        it => it.lagging,
        () => [],
      ),
    ],
    caughtBy: miscut,
    seed: 10,
  },
  {
    mistake: 'a member appends below the floor of its server',
    patches: [
      misreport(
        ScnOrder.prototype,
        it => it.floor,
        () => scn(0),
      ),
    ],
    caughtBy: miscut,
    seed: 5,
  },
  {
    mistake: 'a standby applies log beyond the minimum of its group',
    patches: [
      wrap(
        GroupWorld.prototype,
        it => it.limitOf,
        () => scnUnlimited,
      ),
    ],
    caughtBy: miscut,
    seed: 20,
  },
  {
    mistake: 'each member of a group keeps all the log that it has received',
    patches: [
      wrap(
        ModelSite.prototype,
        it => it.applyUntil,
        function (real, until) {
          return real(this.row.step === 'F3' ? scnUnlimited : until);
        },
      ),
    ],
    caughtBy: miscut,
    seed: 20,
  },
  {
    mistake: 'what a member has applied counts for another that was replaced since',
    patches: [
      wrap(
        GroupWorld.prototype,
        it => it.recreate,
        (real, member, site) => {
          real(member, site);
          delete member.site(site).row.group.joinedAt;
        },
      ),
    ],
    caughtBy: miscut,
    seed: 16,
  },
  {
    mistake: 'the certificate of a group does not name a missing member',
    patches: [
      wrap(
        GroupWorld.prototype,
        it => it.write,
        (real, site, { next, ...change }) => {
          const certificate = next.certificate && { ...next.certificate, groupCut: next.operation.groupCut };
          real(site, { ...change, next: { ...next, certificate } });
        },
      ),
    ],
    caughtBy: miscut,
    seed: 2,
  },
  {
    mistake: 'a server follows a step of its system clock at once',
    patches: [
      misreport(
        SteadyTime.prototype,
        it => it.step,
        () => null,
      ),
    ],
    caughtBy: /^Y4: /,
    seed: 1,
  },
  {
    mistake: 'an idle member holds its group back',
    patches: [
      wrap(
        ClosedScn.prototype,
        it => it.read,
        (_, view) => view.committed.scn,
      ),
    ],
    caughtBy: /^Y3: /,
    seed: 2,
  },
];
