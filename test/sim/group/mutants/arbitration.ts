/**
 * Mistakes of a log stream with an arbiter. The explorer copies cores, so the mutants that it shares keep no
 * state about one.
 */
import { lsn, monoMs, type NodeId } from '../../../../src/base/scalars.ts';
import { compareVersions, fullReplicasOf } from '../../../../src/codec/config-record.ts';
import type { ConfigVersion } from '../../../../src/base/log-access.ts';
import type { PalfMessage, PalfMessageOf } from '../../../../src/codec/palf-message.ts';
import { StreamDriver } from '../../../../src/logstream/stream-driver.ts';
import { ArbiterCore, type ArbiterEffect } from '../../../../src/palf/arbiter.ts';
import { Arbitration } from '../../../../src/palf/arbitration.ts';
import { Candidacy } from '../../../../src/palf/candidacy.ts';
import { Elector } from '../../../../src/palf/elector.ts';
import type { Verdict } from '../../../../src/palf/inputs.ts';
import { Leadership } from '../../../../src/palf/leadership.ts';
import { LogCutter } from '../../../../src/palf/log-cutter.ts';
import { Receiver } from '../../../../src/palf/receiver.ts';
import { RecordAcceptor } from '../../../../src/palf/record-acceptor.ts';
import { Replica } from '../../../../src/palf/replica.ts';
import type { ConfigRecord } from '../../../../src/codec/config-record.ts';
import { during, misreport, type Patch, pretend, wrap } from '../../patch.ts';
import { combined, light, slowDisks } from './conditions.ts';
import {
  alsoCommits,
  flushedAt,
  ofCore,
  pretendPeers,
  replica,
  rewriteInputs,
  rewriteSends,
} from './parts.ts';
import {
  candidateWithRecordOnly,
  idleMemberDies,
  missedSeal,
  recordOnlyAtArbiter,
  restartDuringDegrade,
  returnWithStalledDisk,
  truncationForArbitersRecord,
  upgradeOnlyAtArbiter,
} from './scripts.ts';

const health = { mendings: 0, impaired: false, checkpoint: lsn(0) };
const lastVerdicts = new WeakMap<Arbitration, Map<NodeId, Verdict>>();
const knownTerms = new WeakSet<Leadership>();

/** The root service is almost never reachable. */
const onIsland = combined(idleMemberDies, ({ arbitration, leaseMs }) => ({
  arbitration: arbitration && { ...arbitration, policy: 'CLUSTER_POLICY', rootCutEveryMs: leaseMs / 4 },
}));

const mistakesVerdict = (said: Verdict, taken: Verdict): Patch =>
  rewriteInputs(input =>
    input.kind === 'verdict' && input.verdict === said ? { ...input, verdict: taken } : input,
  );

/**
 * Where the right rule changes nothing, a leader that could degrade a member degrades the one that `choose`
 * returns.
 */
export const alsoDegrades = (
  choose: (others: readonly NodeId[], term: Leadership, it: Arbitration) => NodeId | undefined,
): Patch =>
  wrap(
    Arbitration.prototype,
    it => it.decide,
    function (real, term) {
      const step = real(term);
      const { arbiter, members } = term.agreed;
      if (step !== undefined || arbiter === null || !term.mayPropose || !term.answers(arbiter)) return step;
      const node = choose(
        members.filter(member => member !== replica().self),
        term,
        this,
      );
      return node === undefined ? undefined : ({ kind: 'change', what: 'degrade', node } as const);
    },
  );

/** Replaces each effect with which an arbiter answers a message. */
const rewriteAnswers = (
  change: (effect: ArbiterEffect, asked: PalfMessage | null) => readonly ArbiterEffect[],
): Patch =>
  wrap(
    ArbiterCore.prototype,
    it => it.step,
    (real, input, now) =>
      real(input, now).flatMap(effect => change(effect, input.kind === 'message' ? input.message : null)),
  );

/** The arbiter takes the record of these candidates for newer than its own. */
const favours = (
  isFavoured: (candidate: NodeId, version: ConfigVersion, own: ConfigRecord) => boolean,
): Patch =>
  wrap(
    ArbiterCore.prototype,
    it => it.step,
    function (real, input, now) {
      const own = this.view().image.config;
      if (input.kind !== 'message' || own === null) return real(input, now);
      const { from, message } = input;
      const version = { ...own.version, sequence: own.version.sequence + 1 };
      if (message.kind === 'prepare' && isFavoured(from, message.version, own))
        return real({ ...input, message: { ...message, version } }, now);
      if (message.kind === 'canvass' && isFavoured(from, message.standing.version, own))
        return real({ ...input, message: { ...message, standing: { ...message.standing, version } } }, now);
      return real(input, now);
    },
  );

/** Runs `action` as if the arbiter had taken every record and granted the lease for ever. */
function withoutArbiter<Result>(term: Leadership, action: () => Result): Result {
  const { arbiter, version } = replica().config;
  const arbiters = term.peers.filter(({ node }) => node === arbiter);
  return pretendPeers(arbiters, { version, grantedAt: monoMs(Number.MAX_SAFE_INTEGER / 2) }, action);
}

function withoutBasis(message: PalfMessageOf<'record'>): PalfMessageOf<'record'> {
  const { log } = replica();
  const hasStart = message.start.lsn <= log.flushed.lsn && log.holds(message.start) === true;
  return { ...message, start: hasStart ? message.start : log.flushed, barrier: lsn(0) };
}

const flushedAtMembers = (term: Leadership, { members }: ConfigRecord): number[] =>
  members.map(node => flushedAt(term, node));

export const arbitrationMutants = ofCore([
  {
    mistake: 'a member is degraded while another is not known to be alive or dead',
    patches: [
      wrap(
        Arbitration.prototype,
        it => it.onNews,
        function (real, news) {
          if (news.kind === 'verdict')
            lastVerdicts.set(this, new Map(lastVerdicts.get(this)).set(news.node, news.verdict));
          real(news);
        },
      ),
      alsoDegrades((others, term, it) => {
        const { now, settings } = replica();
        const judged = (verdict: Verdict) =>
          others.filter(node => lastVerdicts.get(it)?.get(node) === verdict);
        if (judged('unknown').length === 0) return undefined;
        return judged('dead').find(
          node => now - (term.peer(node)?.answeredAt || now) >= settings.arbitrationTimeoutMs,
        );
      }),
    ],
    alter: combined(light, ({ arbitration }) => ({
      members: 4,
      arbitration: arbitration && { ...arbitration, unknown: 200 },
    })),
    caughtBy: /^A2:/,
    seed: 1,
  },
  {
    mistake: 'a silent member is taken for a dead one',
    patches: [mistakesVerdict('unknown', 'dead')],
    alter: combined(light, ({ arbitration }) => ({
      arbitration: arbitration && { ...arbitration, unknown: 500 },
    })),
    caughtBy: /^A2:/,
    seed: 5,
  },
  {
    mistake: 'a member is degraded as soon as it is known to be dead',
    patches: [mistakesVerdict('dead', 'stopped')],
    caughtBy: /^A2:/,
    seed: 1,
  },
  {
    mistake: 'silence is counted from the election or the last write, not from the last answer',
    patches: [
      wrap(
        Arbitration.prototype,
        it => it.decide,
        function (real, term) {
          for (const { node } of term.peers)
            if (!knownTerms.has(term) || flushedAt(term, node) >= replica().log.flushed.lsn)
              this.heard(node, { kind: 'resign', proposal: term.proposal });
          knownTerms.add(term);
          return real(term);
        },
      ),
    ],
    alter: idleMemberDies,
    caughtBy: /^(A2|G1):/,
    seed: 1,
  },
  {
    mistake: 'the arbiter acknowledges the records of both sides',
    patches: [
      rewriteAnswers((effect, asked) => {
        if (effect.kind !== 'send' || effect.message.kind !== 'reject' || asked?.kind === 'prepare')
          return [effect];
        if (asked?.kind !== 'config') return [];
        return [
          {
            ...effect,
            message: {
              kind: 'config-ack',
              proposal: asked.proposal,
              version: asked.record.version,
              ...health,
            },
          },
        ];
      }),
    ],
    caughtBy: /^(A[1-48]|L[134]|E5|C[13]):/,
    seed: 3,
  },
  {
    mistake: 'two sides degrade: the arbiter need not take the record',
    patches: [
      wrap(
        Leadership.prototype,
        it => it.advance,
        function (real) {
          real();
          if (this.isChanging) withoutArbiter(this, real);
        },
      ),
      wrap(
        Leadership.prototype,
        it => it.onRenewed,
        function (real, ...rest) {
          return withoutArbiter(this, () => real(...rest));
        },
      ),
    ],
    alter: light,
    caughtBy: /^(A[34]|C3|L[134]|E2|E10|M2):/,
    seed: 6,
  },
  {
    mistake: 'a leader commits by a list that nobody else has taken yet',
    patches: [alsoCommits(term => (term.isLeading ? null : flushedAtMembers(term, replica().config)))],
    alter: light,
    caughtBy: /^L[134]:/,
    seed: 7,
  },
  {
    mistake: 'the arbiter acknowledges log',
    patches: [
      rewriteAnswers((effect, asked) => {
        if (effect.kind !== 'send' || asked?.kind !== 'renew') return [effect];
        const { proposal, committed } = asked;
        return [
          effect,
          {
            ...effect,
            message: { kind: 'ack', proposal, flushed: committed, received: committed, ...health },
          },
        ];
      }),
    ],
    caughtBy: /^A1:/,
    seed: 1,
  },
  {
    mistake: 'the arbiter is counted in the quorum of the log',
    patches: [
      alsoCommits(term =>
        term.isLeading && term.agreed.arbiter !== null
          ? [...flushedAtMembers(term, term.agreed), Number.MAX_SAFE_INTEGER]
          : null,
      ),
    ],
    caughtBy: /^(L[34]|A8):/,
    seed: 1,
  },
  {
    mistake: 'a degraded replica stands for election, counts itself, and the arbiter votes for it',
    patches: [
      during(
        Elector.prototype,
        it => [it.tick, it.onSupport, it.onOppose],
        misreport(
          Replica.prototype,
          it => it.config,
          (config, { self }) =>
            config.degraded.includes(self)
              ? { ...config, members: fullReplicasOf(config), degraded: [] }
              : config,
        ),
      ),
      favours(
        (candidate, version, own) =>
          own.degraded.includes(candidate) && compareVersions(version, own.version) === 0,
      ),
    ],
    caughtBy: /^(E6|A[38]|L[13]):/,
    seed: 20,
  },
  {
    mistake: 'the arbiter votes for a replica that does not know that it is degraded',
    patches: [favours((_, version, own) => compareVersions(version, own.version) < 0)],
    alter: light,
    caughtBy: /^(E6|A[348]|L3):/,
    seed: 6,
  },
  {
    mistake: 'the arbiter keeps to itself the record that it alone holds',
    patches: [
      rewriteAnswers(effect => (effect.kind === 'send' && effect.message.kind === 'record' ? [] : [effect])),
    ],
    alter: recordOnlyAtArbiter,
    caughtBy: /^G1:/,
    seed: 1,
  },
  {
    mistake: 'a record from the arbiter is taken without the log up to its barrier',
    patches: [
      wrap(
        RecordAcceptor.prototype,
        it => it.mayTakeRecord,
        (real, from, message) => real(from, withoutBasis(message)),
      ),
      wrap(
        RecordAcceptor.prototype,
        it => it.takeRecord,
        (real, message) => real(withoutBasis(message)),
      ),
    ],
    alter: upgradeOnlyAtArbiter,
    caughtBy: /^(A[58]|C[35]|L3):/,
    seed: 1,
  },
  {
    mistake: 'a record from the arbiter is taken, and log that is not of its leader is kept',
    patches: [
      during(
        RecordAcceptor.prototype,
        it => it.takeRecord,
        wrap(
          LogCutter.prototype,
          it => it.begin,
          (_, cut) => cut.decide(),
        ),
      ),
    ],
    alter: truncationForArbitersRecord,
    caughtBy: /^L[1-4]:/,
    seed: 1,
  },
  {
    mistake:
      'a candidate that took a record without its leader’s log calls an abandoned tail of its own committed',
    patches: [
      wrap(
        Candidacy.prototype,
        it => it.onPromise,
        (real, from, vote) => {
          const { meta, log } = replica();
          const { accepted } = meta.durable;
          real(
            from,
            vote.accepted > accepted && vote.end.lsn > log.flushed.lsn ? { ...vote, accepted } : vote,
          );
        },
      ),
    ],
    alter: candidateWithRecordOnly,
    caughtBy: /^L[134]:/,
    seed: 1,
  },
  {
    mistake: 'a record of a later access mode is taken without the log that its leader began with',
    patches: [
      wrap(
        RecordAcceptor.prototype,
        it => it.mayTakeRecord,
        (real, from, message) =>
          real(from, {
            ...message,
            record: { ...message.record, modeVersion: replica().config.modeVersion },
          }),
      ),
    ],
    alter: missedSeal,
    caughtBy: /^M4:/,
    seed: 1,
  },
  {
    mistake: 'log that is being truncated for a record from the arbiter is taken for its leader’s',
    patches: [
      during(
        Receiver.prototype,
        it => it.follow,
        misreport(
          LogCutter.prototype,
          it => it.endsAt,
          () => undefined,
        ),
      ),
    ],
    alter: truncationForArbitersRecord,
    caughtBy: /^L[148]:/,
    seed: 1,
  },
  {
    mistake: 'a replica is upgraded before it has the log',
    patches: [
      wrap(
        Leadership.prototype,
        it => it.isReadyToCount,
        () => true,
      ),
      rewriteSends(message => (message.kind === 'config' ? { ...message, barrier: lsn(0) } : message)),
    ],
    alter: light,
    caughtBy: /^(A5|C[35]):/,
    seed: 8,
  },
  {
    mistake: 'a replica is upgraded for log that it has received but not flushed',
    patches: [
      wrap(
        Leadership.prototype,
        it => it.isCaughtUp,
        function (real, node) {
          const peer = this.peer(node);
          return peer === undefined
            ? real(node)
            : pretend(peer, { flushed: peer.received }, () => real(node));
        },
      ),
    ],
    alter: returnWithStalledDisk,
    caughtBy: /^A5:/,
    seed: 1,
  },
  {
    mistake: 'commits are counted on the old list while a replica comes back',
    patches: [alsoCommits(term => (term.isLeading ? flushedAtMembers(term, term.agreed) : null))],
    alter: combined(light, slowDisks),
    caughtBy: /^(A[58]|L[34]|C3):/,
    seed: 15,
  },
  {
    mistake: 'commits are counted on the new list before it is agreed on',
    patches: [alsoCommits(term => (term.isLeading ? flushedAtMembers(term, replica().config) : null))],
    alter: light,
    caughtBy: /^(L[34]|A8|C3):/,
    seed: 3,
  },
  {
    mistake: 'under CLUSTER_POLICY a leader on an island degrades the others',
    patches: [
      rewriteInputs(input => (input.kind === 'root-service' ? { ...input, reachable: true } : input)),
    ],
    alter: onIsland,
    caughtBy: /^A9:/,
    seed: 1,
  },
  {
    mistake: 'a leader that stepped down for want of the root service stands again',
    patches: [
      misreport(
        Replica.prototype,
        it => it.standsAside,
        () => false,
      ),
    ],
    alter: onIsland,
    caughtBy: /^A9:/,
    seed: 1,
  },
  {
    mistake: 'a restarted arbiter is not silent',
    patches: [
      wrap(
        ArbiterCore.prototype,
        it => it.step,
        function (real, input, now) {
          return real(input, monoMs(Math.max(now, this.view().silentUntil)));
        },
      ),
    ],
    alter: light,
    caughtBy: /^E4:/,
    seed: 11,
  },
  {
    mistake: 'the arbiter promises before it is durable',
    patches: [
      rewriteAnswers(effect =>
        effect.kind === 'persist'
          ? [
              ...effect.thenSend.map(send => ({ kind: 'send', ...send }) as const),
              { ...effect, thenSend: [] },
            ]
          : [effect],
      ),
    ],
    caughtBy: /^(E5|L8):/,
    seed: 12,
  },
  {
    mistake: 'two of four are degraded by one record',
    patches: [
      wrap(
        Leadership.prototype,
        it => it.propose,
        function (real, change, agreed) {
          const { members = [], degraded = [] } = change;
          if (degraded.length <= this.agreed.degraded.length) return real(change, agreed);
          const silent = members.filter(node => node !== replica().self && !this.answers(node));
          real(
            { members: members.filter(node => !silent.includes(node)), degraded: [...degraded, ...silent] },
            agreed,
          );
        },
      ),
    ],
    alter: combined(light, () => ({ members: 4 })),
    caughtBy: /^C2:/,
    seed: 2,
  },
  {
    mistake: 'a degraded member is forgotten',
    patches: [
      wrap(
        Arbitration,
        it => it.apply,
        (real, step, record) => {
          const next = real(step, record);
          return { ...next, degraded: next.degraded.filter(node => node !== step.node) };
        },
      ),
    ],
    alter: light,
    caughtBy: /^A6:/,
    seed: 1,
  },
  {
    mistake: 'the only member takes its log for committed, though an arbiter votes as well',
    patches: [
      // In the driver, because the mistake is recovery's: the invariants must see the input that the core
      // gets.
      wrap(
        StreamDriver.prototype,
        it => it.step,
        (real, input) => {
          const isAlone = input.kind === 'boot' && input.meta.config.members.join() === input.self;
          real(isAlone ? { ...input, committed: input.end, tail: [] } : input);
        },
      ),
    ],
    alter: restartDuringDegrade,
    caughtBy: /^(L[1-4]|A8|K[12]):/,
    seed: 1,
  },
]);
