/** Mistakes that a restart with an answer from only one other party invites. */
import { SiteArchives } from '../../../src/replica/leader/known-archives.ts';
import { ArchivePromiseTable } from '../../../src/sys/archive-promise-table.ts';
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
        it => it.hasOwnStamps,
        async () => true,
      ),
    ],
    caughtBy: /^W19: .* on the word of a copy/,
    seed: 16,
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
];
