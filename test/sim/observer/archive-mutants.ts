/** Mistakes that the archive invites as an observer. */
import { ArchiveObserver } from '../../../src/ops/auto-failover/archive-observer.ts';
import { ArchiveObserverCore } from '../../../src/role/observer/archive-core.ts';
import { SiteCore } from '../../../src/role/observer/site-core.ts';
import type { Mutant } from '../mutation.ts';
import { misreport, wrap } from '../patch.ts';
import { Site } from './site.ts';

/** When each answer of the archive was ready. */
const answeredAt = new WeakMap<object, number>();

export const archiveObserverMutants: readonly Mutant[] = [
  {
    mistake: 'a revocation in the archive takes effect at once',
    patches: [
      wrap(
        ArchiveObserverCore.prototype,
        it => it.waitMs,
        () => 0,
      ),
    ],
    caughtBy: /^X1/,
    seed: 3,
  },
  {
    mistake: 'the absence of the next entry is enough for a grant',
    patches: [
      wrap(
        ArchiveObserver.prototype,
        it => it.isWhole,
        () => Promise.resolve(true),
      ),
    ],
    caughtBy: /^X1/,
    seed: 1,
  },
  {
    mistake: "a lease is counted from the archive's response",
    patches: [
      wrap(
        ArchiveObserverCore.prototype,
        it => it.answer,
        (real, renewal, now) => {
          const answer = real(renewal, now);
          if (answer.other !== undefined) answeredAt.set(answer.other, now);
          return answer;
        },
      ),
      wrap(
        SiteCore.prototype,
        it => it.answered,
        (real, renewal, { at, wall }, answer) => {
          const ms = (answeredAt.get(answer.other ?? answer) ?? at) - at;
          real(renewal, { at: at + ms, wall: wall + ms * 1_000 } as never, answer);
        },
      ),
    ],
    caughtBy: /^X1/,
    seed: 87,
  },
  {
    mistake: 'a site revokes a lease in a copy of the archive',
    patches: [
      misreport(
        Site.prototype,
        it => it.reportedStamp,
        () => 'found',
      ),
    ],
    caughtBy: /^X1/,
    seed: 7,
  },
  {
    mistake: 'a site renews its lease although its disk is stuck',
    patches: [
      misreport(
        Site.prototype,
        it => it.isDiskStuck,
        () => false,
      ),
    ],
    caughtBy: /^X8/,
    seed: 9,
  },
];
