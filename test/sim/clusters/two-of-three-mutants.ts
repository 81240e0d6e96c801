/** Mistakes that a restart with an answer from only one other party invites. */
import { Responsiveness } from '../../../src/archive/store/responsiveness.ts';
import { StampStore } from '../../../src/ops/site/archives/stamp-store.ts';
import { SiteArchives } from '../../../src/replica/leader/known-archives.ts';
import { ExcuseGuard } from '../../../src/role/fencing/excused.ts';
import { ArchivePromiseTable } from '../../../src/sys/archive-promise-table.ts';
import { OpenDecisions } from '../../../src/sys/open-decisions.ts';
import type { Mutant } from '../mutation.ts';
import { wrap } from '../patch.ts';

export const twoOfThreeMutants: readonly Mutant[] = [
  {
    mistake: 'a failover goes on without the archive that its site has promised',
    patches: [
      wrap(
        SiteArchives.prototype,
        it => it.list,
        async real => (await real()).map(each => ({ ...each, isPromised: false })),
      ),
    ],
    caughtBy: /^W19: two primaries/,
    seed: 6,
    seedsMax: 1,
  },
  {
    mistake: 'a primary restarts on the archive without reading the notices of a cold failover',
    patches: [
      wrap(
        SiteArchives.prototype,
        it => it.hasFailoverNotice,
        async () => false,
      ),
    ],
    caughtBy: /^W19: two primaries/,
    seed: 3,
    seedsMax: 1,
  },
  {
    mistake: 'a primary restarts on an older copy of the archive',
    patches: [
      wrap(
        SiteArchives.prototype,
        it => it.hasLatestStamps,
        async () => true,
      ),
    ],
    caughtBy: /^W19: .* on the word of a copy/,
    seed: 16,
    seedsMax: 1,
  },
  {
    mistake: "a primary's site never looks for the stamp of the standby's",
    patches: [
      wrap(
        StampStore.prototype,
        it => it.use,
        async (real, location, work) => real(location, work).then(() => true),
      ),
      wrap(
        SiteArchives.prototype,
        it => it.hasLatestStamps,
        async () => true,
      ),
    ],
    caughtBy: /^W30: two primaries/,
    seed: 26,
    seedsMax: 1,
  },
  {
    mistake: 'a restart gives up an archive that is slow',
    patches: [
      wrap(
        Responsiveness.prototype,
        it => it.isSilent,
        () => true,
      ),
    ],
    caughtBy: /^W31: two primaries/,
    seed: 28,
    seedsMax: 1,
  },
  {
    mistake: 'a standby keeps its promise while a third site follows it',
    patches: [
      wrap(
        ArchivePromiseTable.prototype,
        it => it.hasFollowerBeyond,
        async () => false,
      ),
    ],
    caughtBy: /^W19: a third site/,
    seed: 12,
    seedsMax: 1,
  },
  {
    mistake: 'a restart check forgets that a witness has shown an older copy',
    patches: [
      wrap(
        ExcuseGuard.prototype,
        it => it.objection,
        () => undefined,
      ),
    ],
    caughtBy: /^W19: the standby had more log/,
    seed: 8,
    seedsMax: 1,
  },
  {
    mistake: "an operator's decision to open never ends",
    patches: [
      wrap(
        OpenDecisions.prototype,
        it => it.update,
        function (real, change) {
          return this.all.length === 0 ? real(change) : Promise.resolve();
        },
      ),
    ],
    caughtBy: /^W19: the decision was for an earlier outage/,
    seed: 20,
    seedsMax: 1,
  },
];
