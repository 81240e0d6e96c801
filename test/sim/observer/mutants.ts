/** Mistakes that an implementation of automatic failover invites. */
import { SiteLease } from '../../../src/replica/sites/site-lease.ts';
import { ObserverCore } from '../../../src/role/observer/observer-core.ts';
import { ServerLease } from '../../../src/role/observer/lease-share.ts';
import { SiteCore } from '../../../src/role/observer/site-core.ts';
import { wholeEpoch } from '../../../src/role/observer/waivers.ts';
import { PrimaryCore } from '../../../src/role/protection/primary-core.ts';
import { withoutPromise } from '../../../src/role/protection/record.ts';
import type { Mutant } from '../mutation.ts';
import { misreport, skip, wrap } from '../patch.ts';
import {
  abandonedFailover,
  lateLease,
  leaderOversleeps,
  observerRestarts,
  secondLoss,
  unseenSwitchover,
} from './scripts.ts';
import { thresholdMs } from './world.ts';

/** The sites to which a core has granted a lease since its start. */
const grantees = new WeakMap<object, readonly string[]>();
const noteGrant = (core: object, site: string): void =>
  void grantees.set(core, [...(grantees.get(core) ?? []), site]);

/** The cores that keep the end of a promise in memory only, and those among them whose waiver is stored. */
const ending = new WeakSet<object>();
const waived = new WeakSet<object>();

/** Watching would hide a mistake in the lease's own times, because it takes a threshold too. */
export const countsAllSilence = wrap(
  SiteCore.prototype,
  it => it.watchedMs,
  function (_real, now) {
    return this.peerSilentMs(now);
  },
);

export const waivesNoEpoch = wrap(
  SiteCore.prototype,
  it => it.request,
  (real, waiver) => {
    if (waiver.version !== wholeEpoch) real(waiver);
  },
);

export const observerMutants: readonly Mutant[] = [
  {
    mistake: 'a site revokes a lease without waiting for its own grant to end',
    patches: [
      wrap(
        SiteCore.prototype,
        it => it.peerSilentMs,
        (real, now) => real(now) + thresholdMs * 0.7,
      ),
      countsAllSilence,
    ],
    caughtBy: /^X1/,
    seed: 190,
  },
  {
    mistake: 'the observer revokes a lease without waiting for its own grant to end',
    patches: [
      wrap(
        ObserverCore.prototype,
        it => it.silentMs,
        (real, site, now) => real(site, now) + thresholdMs,
      ),
      countsAllSilence,
    ],
    caughtBy: /^X1/,
    seed: 49,
  },
  {
    mistake: 'a new leader of the sys tenant forgets the grant of the previous one',
    patches: [
      wrap(
        SiteCore.prototype,
        it => it.serve,
        function (real, renewal, now) {
          noteGrant(this, renewal.site);
          return real(renewal, now);
        },
      ),
      wrap(
        SiteCore.prototype,
        it => it.peerSilentMs,
        function (real, now) {
          return grantees.has(this) ? real(now) : thresholdMs;
        },
      ),
      countsAllSilence,
    ],
    caughtBy: /^X1/,
    seed: 3_003,
  },
  {
    mistake: 'the observer forgets its grants when it restarts',
    patches: [
      wrap(
        ObserverCore.prototype,
        it => it.renew,
        function (real, renewal, now) {
          noteGrant(this, renewal.site);
          return real(renewal, now);
        },
      ),
      wrap(
        ObserverCore.prototype,
        it => it.silentMs,
        function (real, site, now) {
          return grantees.get(this)?.includes(site) === true ? real(site, now) : thresholdMs;
        },
      ),
      countsAllSilence,
    ],
    caughtBy: /^X1/,
    script: observerRestarts,
    seed: 1,
  },
  {
    mistake: 'a server counts its lease from the answer',
    patches: [
      wrap(
        ServerLease.prototype,
        it => it.answered,
        (real, request, grant, now) => real({ ...request, asked: now }, grant, now),
      ),
    ],
    caughtBy: /^X1/,
    script: lateLease,
    seed: 1,
  },
  {
    mistake: 'a site counts on its whole lease, whatever the rate of its clock',
    patches: [
      wrap(
        SiteCore.prototype,
        it => it.remainingMs,
        (real, now) => real(now) && real(now) + thresholdMs * 0.1,
      ),
    ],
    caughtBy: /^X1/,
    seed: 98,
  },
  {
    mistake: 'a deposed leader answers as soon as its server has the lease again',
    patches: [
      misreport(
        ServerLease.prototype,
        it => it.interruptions,
        () => 0,
      ),
    ],
    caughtBy: /^X1.*acknowledged/,
    script: leaderOversleeps,
    seed: 1,
  },
  {
    mistake: 'a site is readmitted before its tenants are fenced',
    patches: [
      wrap(
        SiteCore.prototype,
        it => it.serve,
        function (real, renewal, now) {
          this.readmit(now);
          return real(renewal, now);
        },
      ),
    ],
    caughtBy: /^X1.*acknowledged/,
    seed: 69,
  },
  {
    mistake: 'a promotion proceeds without the confirmation at F2',
    patches: [
      wrap(
        SiteLease.prototype,
        it => it.confirm,
        () => Promise.resolve(true),
      ),
    ],
    caughtBy: /^X[12]/,
    seed: 972,
  },
  {
    mistake: 'a primary is sealed without a waiver',
    patches: [waivesNoEpoch],
    caughtBy: /^X1.*opened/,
    seed: 196,
  },
  {
    mistake: 'an enrolment begins without waivers for the epochs that have ended',
    patches: [
      wrap(
        SiteCore.prototype,
        it => it.request,
        function (real, waiver) {
          if (this.state.phase !== 'starting' || waiver.version !== wholeEpoch) real(waiver);
        },
      ),
    ],
    caughtBy: /^X1.*opened/,
    script: unseenSwitchover,
    seed: 1,
  },
  {
    mistake: 'a primary degrades without consent',
    patches: [
      wrap(
        PrimaryCore.prototype,
        it => it.dueWaiver,
        function (real) {
          const promise = real();
          if (promise === null || this.record.mode !== 'maximum-availability') return promise;
          this.waived(promise);
          return null;
        },
      ),
    ],
    caughtBy: /^X2/,
    seed: 163,
  },
  {
    mistake: "a failover ignores the observer's waivers",
    patches: [
      wrap(
        SiteCore.prototype,
        it => it.answered,
        (real, renewal, sent, { other, ...answer }) =>
          real(renewal, sent, {
            ...answer,
            ...(other && { other: { ...other, ...(other.waivers && { waivers: [] }) } }),
          }),
      ),
    ],
    caughtBy: /^X2/,
    seed: 327,
  },
  {
    mistake: 'a replaced site is never readmitted',
    patches: [skip(SiteCore.prototype, it => it.promoted)],
    caughtBy: /^X3.*readmitted/,
    seed: 1,
  },
  {
    mistake: 'promotions end for good when the lost site shows itself once',
    patches: [skip(SiteCore.prototype, it => it.reopen)],
    caughtBy: /^X3.*does not fail over/,
    seed: 94,
  },
  {
    mistake: 'a promise is waived before the primary has stored that it ends',
    patches: [
      wrap(
        PrimaryCore.prototype,
        it => it.plan,
        function (real, ...parameters) {
          const next = real(...parameters);
          if (next?.promise?.isEnding !== true) return next;
          ending.add(this);
          return waived.has(this) ? withoutPromise(next) : null;
        },
      ),
      wrap(
        PrimaryCore.prototype,
        it => it.dueWaiver,
        function () {
          return ending.has(this) && !waived.has(this) ? (this.record.promise ?? null) : null;
        },
      ),
      wrap(
        PrimaryCore.prototype,
        it => it.waived,
        function () {
          waived.add(this);
        },
      ),
      wrap(
        PrimaryCore.prototype,
        it => it.stored,
        function (real, record) {
          if (record.promise === undefined) for (const set of [ending, waived]) set.delete(this);
          real(record);
        },
      ),
    ],
    caughtBy: /^X3.*waived/,
    seed: 325,
  },
  {
    mistake: 'only the observer grants a lease',
    patches: [
      wrap(
        SiteCore.prototype,
        it => it.answered,
        (real, renewal, sent, answer) => {
          if (answer.outcome !== 'granted' || answer.other !== undefined) real(renewal, sent, answer);
        },
      ),
    ],
    caughtBy: /^X4.*could renew/,
    seed: 5,
  },
  {
    mistake: 'the observer does not pass on the time of the last failover',
    patches: [
      wrap(
        ObserverCore.prototype,
        it => it.renew,
        (real, renewal, now) => real({ ...renewal, failedOverAt: null }, now),
      ),
    ],
    caughtBy: /^X4.*after the last failover/,
    script: secondLoss,
    seed: 1,
  },
];

export const manualMutants: readonly Mutant[] = [
  {
    mistake: 'a manual failover does not wait for the lease',
    patches: [
      wrap(
        SiteCore.prototype,
        it => it.leaseOf,
        () => null,
      ),
      wrap(
        SiteCore.prototype,
        it => it.plannedLeaseOf,
        () => ({ leftMs: 0, thresholdMs: 0, obstacle: null, hasEnded: true }),
      ),
    ],
    caughtBy: /^X1.*acknowledged/,
    seed: 1,
  },
  {
    mistake: 'no lease is revoked for a manual failover',
    patches: [
      wrap(
        SiteCore.prototype,
        it => it.consider,
        (real, hasPlan, now) => real(hasPlan, now, false),
      ),
    ],
    caughtBy: /^X3.*shop does not fail over/,
    seed: 1,
  },
  {
    mistake: 'a manual failover prevents the automatic one of the other tenants',
    patches: [
      misreport(
        SiteCore.prototype,
        it => it.isManuallyRevoked,
        () => false,
      ),
    ],
    caughtBy: /^X3.*mail does not fail over/,
    seed: 1,
  },
  {
    mistake: 'a revocation that has promoted nothing lasts until the sites reach each other',
    patches: [
      wrap(
        SiteCore.prototype,
        it => it.promoted,
        real => real(false),
      ),
    ],
    caughtBy: /^X14/,
    script: abandonedFailover,
    seed: 1,
  },
  {
    mistake: 'an override leaves the assurance in place',
    patches: [
      wrap(
        SiteCore.prototype,
        it => it.assure,
        real => real(true),
      ),
    ],
    caughtBy: /^X1.*acknowledged/,
    seed: 6,
  },
  {
    mistake: 'a site that is disabled by force does not tell the observer',
    patches: [
      wrap(
        SiteCore.prototype,
        it => it.renewal,
        function (real, to) {
          return this.state.phase === 'off' ? null : real(to);
        },
      ),
    ],
    caughtBy: /^X1.*acknowledged/,
    seed: 62,
  },
  {
    mistake: 'the lease alone opens a restarted primary',
    patches: [
      wrap(
        SiteCore.prototype,
        it => it.grantToServer,
        (real, now, other) => real(now, other && { ...other, assures: true }),
      ),
    ],
    caughtBy: /^X5.*without an assurance/,
    seed: 151,
  },
];

/** The cores that have raised a pending mode. */
const rearmed = new WeakSet<object>();

export const rearmingMutants: readonly Mutant[] = [
  {
    mistake: 'only a leader of sys that has seen the revocation reinstates',
    patches: [
      wrap(
        SiteCore.prototype,
        it => it.answered,
        (real, renewal, sent, answer) => real(renewal, sent, { ...answer, failedOverAt: null }),
      ),
    ],
    caughtBy: /^X6/,
    seed: 23,
  },
  {
    mistake: 'a raised mode keeps the epoch from before the failover',
    patches: [
      wrap(
        PrimaryCore.prototype,
        it => it.arming,
        function (real, standby, end) {
          const next = real(standby, end);
          return next && { ...next, epoch: this.record.epoch };
        },
      ),
    ],
    caughtBy: /^X6/,
    seed: 1,
  },
  {
    mistake: 'commits do not wait in a mode that was raised after a failover',
    patches: [
      wrap(
        PrimaryCore.prototype,
        it => it.arming,
        function (real, standby, end) {
          if (this.record.pending !== undefined) rearmed.add(this);
          return real(standby, end);
        },
      ),
      wrap(
        PrimaryCore.prototype,
        it => it.delayMs,
        function (real, position) {
          return rearmed.has(this) ? 0 : real(position);
        },
      ),
    ],
    caughtBy: /^X2: A/,
    seed: 3,
  },
];
