/** Mistakes that the archive invites as an observer. */
import { ArchiveObserver } from '../../../src/ops/auto-failover/archive-observer.ts';
import { ArchiveObserverCore } from '../../../src/role/observer/archive-core.ts';
import { LeaseLayout } from '../../../src/archive/layout.ts';
import { SiteCore } from '../../../src/role/observer/site-core.ts';
import type { Mutant } from '../mutation.ts';
import { misreport, skip, wrap } from '../patch.ts';
import { countsAllSilence } from './mutants.ts';
import { Site } from './site.ts';

/** When each answer of the archive was ready. */
const answeredAt = new WeakMap<object, number>();

/** The cores that are listed as readers, and have not withdrawn. */
const announced = new WeakSet<object>();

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
    seed: 363,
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
  {
    mistake: 'a site takes a lease from the archive without announcing it',
    patches: [
      wrap(
        SiteCore.prototype,
        it => it.answered,
        (real, renewal, sent, answer) => real(renewal, sent, { ...answer, isNoLease: false }),
      ),
    ],
    caughtBy: /^X1:/,
    seed: 3,
  },
  {
    mistake: 'a site stays a reader for ever',
    patches: [
      wrap(
        ArchiveObserverCore.prototype,
        it => it.setApart,
        (real, _isApart, now) => real(true, now),
      ),
    ],
    caughtBy: /^X3.*not replaced within/,
    seed: 25,
  },
  {
    mistake: 'a site that was struck from the readers does not announce itself again',
    patches: [
      wrap(
        ArchiveObserverCore.prototype,
        it => it.nextEntry,
        function (real, renewal, now) {
          const entry = real(renewal, now);
          if (entry?.format === 2 && !entry.readers.includes(renewal.site)) announced.delete(this);
          else if (this.isReader && entry === null) announced.add(this);
          return announced.has(this) && !this.isReader ? null : entry;
        },
      ),
    ],
    caughtBy: /^X10.*(showed life|acknowledges nothing)/,
    seed: 17,
  },
  {
    mistake: 'the time in which the archive was away counts as silence',
    patches: [countsAllSilence],
    caughtBy: /^X10/,
    seed: 105,
  },
  {
    mistake: "a site counts its own stall as the other site's silence",
    patches: [countsAllSilence],
    caughtBy: /^X10/,
    seed: 21,
  },
  {
    mistake: "a grant needs the other site's sign of life",
    patches: [
      wrap(
        ArchiveObserver.prototype,
        it => it.look,
        async (real, store) => {
          await store.get(new LeaseLayout('any').sign('B'));
          return real(store);
        },
      ),
    ],
    caughtBy: /^X4/,
    seed: 125,
  },
  {
    mistake: 'readers are listed beside a site of release 0.8',
    patches: [
      wrap(
        ArchiveObserverCore.prototype,
        it => it.nextEntry,
        function (real, renewal, now) {
          this.peerIsUpgraded();
          return real(renewal, now);
        },
      ),
    ],
    caughtBy: /^X4/,
    seed: 19,
  },
  {
    mistake: 'a flapping link adds entries at any rate',
    patches: [skip(ArchiveObserverCore.prototype, it => it.proposed)],
    caughtBy: /^X9/,
    seed: 23,
  },
  {
    mistake: 'a site that asked for the short lease counts on a threshold',
    patches: [
      wrap(
        SiteCore.prototype,
        it => it.answered,
        (real, { leaseMs: _leaseMs, ...renewal }, sent, answer) => real(renewal, sent, answer),
      ),
    ],
    caughtBy: /^X1:/,
    seed: 27,
  },
  {
    mistake: 'a refused connection does not shorten the suspicion',
    patches: [skip(SiteCore.prototype, it => it.peerRefused)],
    caughtBy: /^X3.*not replaced within/,
    seed: 115,
  },
  {
    mistake: 'the minimum interval forbids a second failover',
    patches: [
      wrap(
        SiteCore.prototype,
        it => it.suspicionMs,
        function (real, now) {
          return real(now) + this.cooldownMs(now);
        },
      ),
    ],
    caughtBy: /^X10.*minimum interval/,
    seed: 29,
  },
];
