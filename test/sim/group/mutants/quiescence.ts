/** Mistakes of quiescence, of the leases between servers, and of the closed SCN. */
import { monoMs } from '../../../../src/base/scalars.ts';
import type { ConfigRecord } from '../../../../src/codec/config-record.ts';
import type { LeaseAnswer, LeaseGrant, LeaseHeartbeat } from '../../../../src/codec/server-lease-message.ts';
import { ClosedScn } from '../../../../src/logstream/closed-scn.ts';
import { ServerLeases } from '../../../../src/logstream/server-leases.ts';
import { StreamRest } from '../../../../src/logstream/stream-rest.ts';
import { Leadership } from '../../../../src/palf/leadership.ts';
import { serverLeaseGapMsMax } from '../../../../src/palf/limits.ts';
import { LeaderRequests } from '../../../../src/palf/leader-requests.ts';
import { Outbox } from '../../../../src/palf/outbox.ts';
import { QuietFollower } from '../../../../src/palf/quiet-follower.ts';
import { QuietLeader } from '../../../../src/palf/quiet-leader.ts';
import { Replica } from '../../../../src/palf/replica.ts';
import { Replicator } from '../../../../src/palf/replicator.ts';
import { ServerLeaseGrantor } from '../../../../src/palf/server-lease-grantor.ts';
import { type HolderEffect, ServerLeaseHolder } from '../../../../src/palf/server-lease-holder.ts';
import { during, misreport, type Patch, skip, wrap } from '../../patch.ts';
import {
  calm,
  combined,
  frequentChanges,
  frequentPriorities,
  mostlyIdle,
  outageOnly,
  stormy,
} from './conditions.ts';
import { misreportWanted, ofCore, replica } from './parts.ts';

/**
 * Orders and answers are numbered by their position. One is lost by making it name this ticket, which is
 * never issued.
 */
const noTicket = 2 ** 30;

const lastHeartbeats = new WeakMap<object, LeaseHeartbeat>();
const lastGrants = new WeakMap<object, LeaseGrant>();
const releasedTickets = new WeakMap<object, readonly number[]>();
const parkedRecords = new WeakMap<object, ConfigRecord>();
const withheld = new WeakMap<object, HolderEffect<unknown>[]>();

const rewriteHolderEffects = (change: (effect: HolderEffect<unknown>) => HolderEffect<unknown>): Patch =>
  wrap(
    ServerLeaseHolder.prototype,
    it => it.step,
    (real, ...rest) => real(...rest).map(change),
  );

export const quiescenceMutants = ofCore(
  [
    {
      mistake: 'a follower that wakes by itself forgets what its server has granted',
      patches: [
        during(
          QuietFollower.prototype,
          it => it.advance,
          wrap(
            QuietFollower.prototype,
            it => it.onUnpark,
            real => real(replica().now),
          ),
        ),
      ],
      caughtBy: /^(Q4|E2|E10):/,
      seed: 3,
    },
    {
      mistake: 'a follower that wakes by itself does not release its ticket',
      patches: [
        wrap(
          Outbox.prototype,
          it => it.push,
          (real, effect) => (effect.kind === 'unparked' ? undefined : real(effect)),
        ),
      ],
      alter: combined(calm, mostlyIdle, frequentPriorities),
      caughtBy: /^(E2|E10):/,
      seed: 7,
    },
    {
      mistake: 'a follower that is woken forgets what its server has granted',
      patches: [
        wrap(
          StreamRest.prototype,
          it => it.onWake,
          (real, ticket, end) => real(ticket, { ...end, until: monoMs(0) }),
        ),
      ],
      caughtBy: /^(Q4|E2|E10):/,
      seed: 3,
    },
    {
      mistake: 'the grants of a restarted server count for its old tickets',
      patches: [
        wrap(
          ServerLeaseHolder.prototype,
          it => it.step,
          function (real, input, now) {
            const epoch = lastHeartbeats.get(this)?.stamp?.epoch;
            const isGrant = input.kind === 'grant' && epoch !== undefined;
            const effects = real(
              isGrant
                ? { ...input, grant: { ...input.grant, stamp: { ...input.grant.stamp, epoch } } }
                : input,
              now,
            );
            for (const effect of effects)
              if (effect.kind === 'send') lastHeartbeats.set(this, effect.message);
            return effects;
          },
        ),
      ],
      alter: combined(stormy, mostlyIdle),
      caughtBy: /^(E2|E10|Q2):/,
      seed: 57,
    },
    {
      mistake: 'a refused offer counts as accepted',
      patches: [
        during(
          StreamRest.prototype,
          it => it.onOffer,
          wrap(
            ServerLeases.prototype,
            it => it.answer,
            (real, ticket) => real(ticket, true),
          ),
        ),
      ],
      alter: combined(calm, mostlyIdle, frequentPriorities),
      caughtBy: /^(E2|E10):/,
      seed: 20,
    },
    {
      mistake: 'followers stay parked when the lease between the servers expires',
      patches: [
        misreport(
          ServerLeaseGrantor.prototype,
          it => it.hasExpired,
          () => false,
        ),
        skip(StreamRest.prototype, it => it.onExpired),
        skip(ServerLeases.prototype, it => it.release),
      ],
      alter: outageOnly,
      caughtBy: /^(Q3|G1):/,
      seed: 26,
    },
    {
      mistake: 'a leader does not tell its parked followers that it woke',
      patches: [
        rewriteHolderEffects(effect => {
          if (effect.kind !== 'send') return effect;
          const orders = effect.message.orders.map(order => ('wake' in order ? { wake: noTicket } : order));
          return { ...effect, message: { ...effect.message, orders } };
        }),
      ],
      alter: combined(calm, mostlyIdle),
      caughtBy: /^(Q[23]|G1):/,
      seed: 3,
    },
    {
      mistake: 'a stream does not go quiet while a server is down',
      patches: [
        rewriteHolderEffects(effect =>
          effect.kind === 'tell' && effect.rest === 'absent' ? { ...effect, rest: 'awake' } : effect,
        ),
      ],
      caughtBy: /^Q2:/,
      seed: 37,
    },
    {
      mistake: 'a leader stays quiet while its disk is stuck',
      patches: [
        during(
          QuietLeader.prototype,
          it => it.advance,
          skip(QuietLeader.prototype, it => it.wakeAll),
        ),
        during(
          Leadership.prototype,
          it => it.tick,
          misreport(
            Replica.prototype,
            it => it.ioAgeMs,
            () => 0,
          ),
        ),
      ],
      alter: outageOnly,
      caughtBy: /^E9:/,
      seed: 13,
    },
    {
      mistake: 'a leader with parked followers has no timer while it writes',
      patches: [
        misreport(
          Leadership.prototype,
          it => it.wakeAt,
          (at, { peers, isDrained }) =>
            peers.some(peer => peer.needsRenewals) || isDrained || replica().log.isFlushed ? at : undefined,
        ),
      ],
      alter: outageOnly,
      caughtBy: /^E9:/,
      seed: 13,
    },
    {
      mistake: 'lost log is not resent to a parked follower',
      patches: [
        wrap(
          Replicator.prototype,
          it => it.retry,
          (real, peer) => (peer.rest === 'parked' ? undefined : real(peer)),
        ),
      ],
      alter: outageOnly,
      caughtBy: /^Q7:/,
      seed: 3,
    },
    {
      mistake: 'a parked follower does not ask for a lost commit notice',
      patches: [
        misreport(
          QuietFollower.prototype,
          it => it.wakeAt,
          () => undefined,
        ),
      ],
      alter: outageOnly,
      caughtBy: /^Q7:/,
      seed: 5,
    },
    {
      mistake: 'followers stay parked while their leader changes the record',
      patches: [
        during(
          QuietLeader.prototype,
          it => it.advance,
          misreport(
            LeaderRequests.prototype,
            it => it.isBusy,
            () => false,
          ),
        ),
      ],
      alter: combined(calm, mostlyIdle, frequentChanges),
      caughtBy: /^Q8:.*counts on/,
      seed: 1,
    },
    {
      mistake: 'a follower stays parked under a new record',
      patches: [
        during(
          QuietFollower.prototype,
          it => it.advance,
          misreportWanted(() => ({ config: parkedRecords.get(replica()) })),
        ),
        wrap(
          QuietFollower.prototype,
          it => it.onOffer,
          (real, input) => {
            parkedRecords.set(replica(), replica().config);
            real(input);
          },
        ),
      ],
      alter: combined(calm, mostlyIdle, frequentChanges),
      caughtBy: /^Q8:.*is parked under/,
      seed: 1,
    },
    {
      mistake: 'the closed SCN passes an uncommitted entry',
      patches: [
        wrap(
          ClosedScn.prototype,
          it => it.read,
          (real, view, ...rest) => real({ ...view, maxLsn: view.committed.lsn }, ...rest),
        ),
      ],
      caughtBy: /^Q1:/,
      seed: 1,
    },
  ],
  () => ({ muffling: null }),
);

/** Mistakes that show only on a server with many log streams (`../crowd.ts`). */
export const crowdMutants = ofCore(
  [
    {
      mistake: 'a follower that wakes after its lease expired is not listed as released',
      patches: [
        wrap(
          ServerLeaseGrantor.prototype,
          it => it.step,
          function (real, input, now) {
            const released = releasedTickets.get(this) ?? [];
            return real(input, now).map(effect => {
              if (input.kind === 'release') releasedTickets.set(this, [...released, input.ticket]);
              if (effect.kind !== 'send') return effect;
              const answers = effect.message.answers.map(
                ([ticket, isAccepted]) =>
                  [
                    !isAccepted && released.includes(ticket) ? noTicket : ticket,
                    isAccepted,
                  ] satisfies LeaseAnswer,
              );
              return { ...effect, message: { ...effect.message, answers } };
            });
          },
        ),
      ],
      caughtBy: /^(E2|E10):/,
      seed: 76,
    },
    {
      mistake: 'a quiet leader counts on its server lease for too long',
      patches: [
        during(
          StreamRest.prototype,
          it => it.holdsLease,
          misreport(
            ServerLeases.prototype,
            it => it.leaseMs,
            leaseMs => 2 * leaseMs,
          ),
        ),
      ],
      caughtBy: /^(E2|E10):/,
      seed: 2,
    },
    {
      mistake: 'a follower whose lease has expired never gets its turn',
      patches: [skip(StreamRest.prototype, it => it.onExpired)],
      caughtBy: /^(Q3|G1):/,
      seed: 16,
    },
    {
      mistake: 'an expired lease wakes only its first batch of streams',
      patches: [
        wrap(
          ServerLeaseHolder.prototype,
          it => it.step,
          function (real, input, now) {
            const effects = real(input, now);
            const late = withheld.get(this);
            if (input.kind === 'grant' && withheld.delete(this)) return [...(late ?? []), ...effects];
            const withdrawals = effects.filter(
              effect => effect.kind === 'tell' && effect.grantedAt !== undefined,
            );
            if (input.kind !== 'tick' || withdrawals.length === 0) return effects;
            withheld.set(this, late === undefined ? [] : [...late, ...withdrawals]);
            return late === undefined ? effects : effects.filter(effect => !withdrawals.includes(effect));
          },
        ),
      ],
      caughtBy: /^Q3:/,
      seed: 16,
    },
    {
      mistake: 'the heartbeat that wakes a follower confirms that it was parked',
      patches: [
        wrap(
          StreamRest.prototype,
          it => it.onWake,
          function (real, ticket, end) {
            real(ticket, { ...end, confirmed: this.confirmed });
          },
        ),
      ],
      caughtBy: /^Q5:/,
      seed: 14,
    },
    {
      mistake: 'a stamp from before its offer confirms that a follower is parked',
      patches: [
        wrap(
          StreamRest.prototype,
          it => it.onOffer,
          (real, from, offer, ticket) => real(from, offer, { ...ticket, givenAt: monoMs(0) }),
        ),
      ],
      caughtBy: /^Q5:/,
      seed: 1,
    },
    {
      mistake: 'a quiet leader resumes its term after any outage',
      patches: [
        // Repeats the last grant across the gap, so that the holder sees none.
        wrap(
          ServerLeaseHolder.prototype,
          it => it.step,
          function (real, input, now) {
            if (input.kind !== 'grant') return real(input, now);
            const last = lastGrants.get(this) ?? input.grant;
            const stepMs = serverLeaseGapMsMax / 2;
            const effects = [];
            for (let at = last.sentAt + stepMs; at < input.grant.sentAt; at += stepMs)
              effects.push(...real({ kind: 'grant', grant: { ...last, sentAt: monoMs(at) } }, monoMs(at)));
            lastGrants.set(this, input.grant);
            return [...effects, ...real(input, now)];
          },
        ),
      ],
      caughtBy: /^Q6:/,
      seed: 2,
    },
  ],
  () => ({}),
);
