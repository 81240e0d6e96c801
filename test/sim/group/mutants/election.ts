/** Mistakes of elections and leases. */
import { monoMs, proposalId } from '../../../../src/base/scalars.ts';
import { compareVersions } from '../../../../src/codec/config-record.ts';
import { LogStream } from '../../../../src/logstream/log-stream.ts';
import { StreamDriver } from '../../../../src/logstream/stream-driver.ts';
import { Candidacy } from '../../../../src/palf/candidacy.ts';
import { PalfCore } from '../../../../src/palf/core.ts';
import { Elector } from '../../../../src/palf/elector.ts';
import { HandOver } from '../../../../src/palf/hand-over.ts';
import { LeaderRequests } from '../../../../src/palf/leader-requests.ts';
import { Leadership } from '../../../../src/palf/leadership.ts';
import { LeasePromise } from '../../../../src/palf/lease.ts';
import { PeerProgress } from '../../../../src/palf/peer-progress.ts';
import { Replica } from '../../../../src/palf/replica.ts';
import { during, misreport, pretend, wrap } from '../../patch.ts';
import { MachineFaults } from '../faults.ts';
import { calm, combined, lossy, stormy } from './conditions.ts';
import { misreportDurable, ofCore, replica } from './parts.ts';
import {
  laggingCandidate,
  lateGrants,
  restartsWithOtherLeases,
  staleMemberMeetsRecreated,
  stuckLeaderDisk,
  transferToRestarted,
} from './scripts.ts';

const ignoresLease = wrap(
  LeasePromise.prototype,
  it => it.isBound,
  () => false,
);

export const electionMutants = ofCore([
  {
    mistake: 'a candidate takes its own log for the best',
    patches: [
      wrap(
        Candidacy.prototype,
        it => it.onPromise,
        (real, from, vote) => real(from, vote.impaired ? vote : { ...vote, accepted: proposalId(0) }),
      ),
    ],
    alter: laggingCandidate,
    caughtBy: /^(L[137]|L10|M[23]|K[12]):/,
    seed: 1,
  },
  {
    mistake: 'one voter votes for two in one proposal',
    patches: [
      during(Elector.prototype, it => it.onPrepare, ignoresLease),
      wrap(
        Elector.prototype,
        it => it.onPrepare,
        (real, from, prepare) => {
          const { meta, lease } = replica();
          if (prepare.proposal !== meta.wanted.promised || lease.to === from) return real(from, prepare);
          const wanted = { ...meta.wanted, promised: proposalId(prepare.proposal - 1) };
          pretend(meta, { wanted }, () => real(from, prepare));
        },
      ),
    ],
    alter: combined(stormy, lossy),
    caughtBy: /^(E[12]|E1[01]|L[1-3]):/,
    seed: 38,
  },
  {
    mistake: 'a promise is made before it is durable',
    patches: [
      during(
        Elector.prototype,
        it => it.settle,
        misreportDurable(({ promised }) => ({ promised })),
      ),
      misreport(
        Replica.prototype,
        it => it.isPromiseDurable,
        () => true,
      ),
    ],
    caughtBy: /^E5:/,
    seed: 1,
  },
  {
    mistake: 'a restarted voter is not silent',
    patches: [
      misreport(
        Replica.prototype,
        it => it.isSilent,
        () => false,
      ),
    ],
    caughtBy: /^E4:/,
    seed: 1,
  },
  {
    mistake: 'a vote goes to a candidate with an older record',
    patches: [
      wrap(
        Elector.prototype,
        it => it.onPrepare,
        (real, from, prepare) => {
          const { version } = replica().config;
          const isOlder = compareVersions(prepare.version, version) < 0;
          real(
            from,
            isOlder ? { ...prepare, version: { ...version, sequence: version.sequence + 1 } } : prepare,
          );
        },
      ),
    ],
    caughtBy: /^E6:/,
    seed: 23,
  },
  {
    mistake: 'a voter breaks its lease for the next prepare',
    patches: [during(Elector.prototype, it => it.onPrepare, ignoresLease)],
    caughtBy: /^(E2|E1[01]):/,
    seed: 55,
  },
  {
    mistake: 'a voter grants its lease to several nodes at once',
    patches: [ignoresLease],
    caughtBy: /^(E2|E1[01]):/,
    seed: 1,
  },
  {
    mistake: 'a leader returns to the primary zone without draining',
    patches: [
      wrap(
        HandOver.prototype,
        it => it.onAnswer,
        (real, peer) => {
          const settings = { ...replica().settings, drainsBeforeTransfer: false };
          pretend(replica(), { settings }, () => real(peer));
        },
      ),
    ],
    alter: combined(calm, ({ operator, leaseMs }) => ({
      isUserStream: true,
      operator: { ...operator, priorityEveryMs: leaseMs * 2 },
    })),
    caughtBy: /^E12:/,
    seed: 26,
  },
  {
    mistake: 'a recreated replica votes by any list that counts its node',
    patches: [
      wrap(
        LogStream,
        it => it.open,
        (real, { initialConfig, ...options }) =>
          real({
            ...options,
            ...(initialConfig && { initialConfig: { ...initialConfig, since: undefined } }),
          }),
      ),
    ],
    alter: staleMemberMeetsRecreated,
    caughtBy: /^(L[1-48]|E[1-6]|K[12]):/,
    seed: 1,
  },
  {
    mistake: 'a wiped volume keeps its vote',
    patches: [
      wrap(
        MachineFaults.prototype,
        it => it.replace,
        function (_, node) {
          node.isGone = false;
          this.restart(node);
        },
      ),
    ],
    caughtBy: /^(L[137]|L10|E1|K[12]):/,
    seed: 8,
  },
  {
    mistake: 'a voter grants its own lease duration, not the requested one',
    patches: [
      during(
        Elector.prototype,
        it => [it.onPrepare, it.onRenew],
        wrap(
          LeasePromise.prototype,
          it => it.grant,
          (real, to, proposal) => real(to, proposal, monoMs(replica().now + replica().settings.leaseMs)),
        ),
      ),
    ],
    alter: combined(stormy, () => ({ hasShortLeases: true })),
    caughtBy: /^(E2|E1[01]):/,
    seed: 5,
  },
  {
    mistake: 'a voter that opens late takes its silence for over, however young its process is',
    patches: [
      wrap(
        PalfCore.prototype,
        it => it.step,
        (real, input, ...rest) => {
          const effects = real(input, ...rest);
          const booted: { -readonly [Key in keyof Replica]: Replica[Key] } = replica();
          if (input.kind === 'boot' && input.closedSince !== undefined)
            booted.silentUntil = input.closedSince;
          return effects;
        },
      ),
    ],
    alter: combined(stormy, () => ({ opensLate: true })),
    caughtBy: /^E4:/,
    seed: 3,
  },
  {
    mistake: 'a restarted voter is silent for its own lease duration, not for the longest that it granted',
    patches: [
      wrap(
        PalfCore.prototype,
        it => it.step,
        (real, input, now, grants) => {
          const effects = real(input, now, grants);
          const booted: { -readonly [Key in keyof Replica]: Replica[Key] } = replica();
          if (input.kind === 'boot')
            booted.silentUntil = monoMs(Math.min(booted.silentUntil, now + booted.settings.leaseMs));
          return effects;
        },
      ),
    ],
    alter: restartsWithOtherLeases,
    caughtBy: /^(E[24]|E1[01]):/,
    seed: 1,
  },
  {
    mistake: 'the lease counts from when the answer came',
    patches: [
      wrap(
        Leadership.prototype,
        it => it.onRenewed,
        (real, from, renewed) => real(from, { ...renewed, sentAt: replica().now }),
      ),
    ],
    alter: lateGrants,
    caughtBy: /^(E2|E10):/,
    seed: 1,
  },
  {
    mistake: 'a leader renews its lease with a stuck disk',
    patches: [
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
    alter: stuckLeaderDisk,
    caughtBy: /^E9:/,
    seed: 1,
  },
  {
    mistake: 'entries are taken outside the lease',
    patches: [
      during(
        LeaderRequests.prototype,
        it => [it.propose, it.rawWrite],
        misreport(
          Leadership.prototype,
          it => it.holdsLease,
          () => true,
        ),
      ),
    ],
    caughtBy: /^E10:/,
    seed: 6,
  },
  {
    mistake: 'strong reads are answered outside the lease',
    patches: [
      during(
        LogStream.prototype,
        it => it.holdsLease,
        misreport(
          StreamDriver.prototype,
          it => it.outline,
          outline => ({ ...outline, leaseUntil: monoMs(Number.MAX_SAFE_INTEGER) }),
        ),
      ),
    ],
    caughtBy: /^(E10|K1):/,
    seed: 33,
  },
  {
    mistake: 'a leader hands over to a member that is silent after its restart',
    patches: [
      wrap(
        PeerProgress.prototype,
        it => it.hasGrantedSince,
        () => true,
      ),
    ],
    alter: transferToRestarted,
    caughtBy: /^E13: \S+ has stepped down/,
    seed: 1,
  },
]);
