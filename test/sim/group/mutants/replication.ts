/** Mistakes of replication and commit. */
import { lsn } from '../../../../src/base/scalars.ts';
import { LogStream } from '../../../../src/logstream/log-stream.ts';
import { StreamDriver } from '../../../../src/logstream/stream-driver.ts';
import { LogReplacement } from '../../../../src/palf/log-replacement.ts';
import { MetaWriter } from '../../../../src/palf/meta-writer.ts';
import { PeerProgress } from '../../../../src/palf/peer-progress.ts';
import { Receiver } from '../../../../src/palf/receiver.ts';
import { RecordAcceptor } from '../../../../src/palf/record-acceptor.ts';
import { Replica } from '../../../../src/palf/replica.ts';
import { ReplicaLog } from '../../../../src/palf/replica-log.ts';
import type { Leadership } from '../../../../src/palf/leadership.ts';
import { during, misreport, pretend, wrap } from '../../patch.ts';
import { combined, slowDisks, stormy } from './conditions.ts';
import {
  alsoCommits,
  flushedAt,
  keepsCommittedEnds,
  misreportDurable,
  misreportWanted,
  ofCore,
  replica,
  rewriteInputs,
} from './parts.ts';
import { latePush, pushOverAbandonedTail, writeToLearnerOnly, writeWithoutRecord } from './scripts.ts';

/** A follower acknowledges log before it has accepted the leader's record. */
const acknowledgesEarly = during(
  Receiver.prototype,
  it => [it.onPush, it.promise, it.flushed],
  misreportDurable(({ promised, impaired }) => (impaired === null ? { accepted: promised } : {})),
);

/** The positions of the members, whether they have accepted the leader's record or not. */
const anyAcknowledged = (term: Leadership): number[] =>
  replica().config.members.map(node => {
    const peer = term.peer(node);
    return peer?.isImpaired === false ? peer.flushed : flushedAt(term, node);
  });

const tornWrites = combined(stormy, slowDisks, ({ process, load }) => ({
  process: { ...process, hasPreciseCrashes: true },
  load: { ...load, bodyBytesMax: 3_000 },
}));

export const replicationMutants = ofCore([
  {
    mistake: 'log is acknowledged before it is flushed',
    patches: [
      during(
        Receiver.prototype,
        it => it.onPush,
        wrap(
          Replica.prototype,
          it => it.askFlush,
          function (real) {
            real();
            const { leader, log, meta, health } = this;
            const ack = {
              kind: 'ack',
              proposal: meta.wanted.promised,
              flushed: log.tail.lsn,
              received: log.tail.lsn,
            } as const;
            if (leader !== null) this.out.send(leader, { ...ack, ...health });
          },
        ),
      ),
    ],
    caughtBy: /^L[48]:/,
    seed: 1,
  },
  {
    mistake: 'what a leader has sent counts as flushed there',
    patches: [
      wrap(
        PeerProgress.prototype,
        it => it.sent,
        function (real, end, ...rest) {
          real(end, ...rest);
          this.flushed = lsn(Math.max(this.flushed, end.lsn));
        },
      ),
    ],
    caughtBy: /^L4:/,
    seed: 1,
  },
  {
    mistake: 'a leader commits the tail of an older proposal before its own start',
    patches: [acknowledgesEarly, alsoCommits(term => (term.isLeading ? null : anyAcknowledged(term)))],
    caughtBy: /^(L[1347]|L10):/,
    seed: 1,
  },
  {
    mistake: 'acks count from replicas that did not take the leader’s record',
    patches: [
      acknowledgesEarly,
      alsoCommits(term => (term.isLeading && !term.isChanging ? anyAcknowledged(term) : null)),
    ],
    alter: writeWithoutRecord,
    caughtBy: /^(L[1347]|L10|K[12]):/,
    seed: 1,
  },
  {
    mistake: 'learners count for commit',
    patches: [
      alsoCommits(term => {
        const { members, learners } = term.agreed;
        if (!term.isLeading || term.isChanging) return null;
        return [
          ...members.map(node => flushedAt(term, node)),
          ...learners.map(node => term.peer(node)?.flushed ?? 0),
        ];
      }),
    ],
    alter: writeToLearnerOnly,
    caughtBy: /^L[34]:/,
    seed: 1,
  },
  {
    mistake: 'a push of a deposed leader is taken',
    patches: [
      rewriteInputs(input => {
        if (input.kind !== 'message' || input.message.kind !== 'push') return input;
        const { promised } = replica().meta.wanted;
        return input.message.proposal < promised
          ? { ...input, message: { ...input.message, proposal: promised } }
          : input;
      }),
    ],
    alter: latePush,
    // G6: a late push makes a follower's log longer while nobody writes.
    caughtBy: /^(L[1-478]|L10|E5|E11|C1|G6):/,
    seed: 1,
  },
  {
    mistake: 'what a push has in common with the log is told by its length alone',
    patches: [
      wrap(
        ReplicaLog.prototype,
        it => it.fit,
        function (real, prev, groups) {
          if (this.holds(prev) !== true) return real(prev, groups);
          return pretend(this, { holds: at => at.lsn <= this.tail.lsn }, () => real(prev, groups));
        },
      ),
    ],
    alter: pushOverAbandonedTail,
    caughtBy: /^L[1-4]:/,
    seed: 1,
  },
  {
    mistake: 'a follower takes its whole log for its leader’s without comparing',
    patches: [
      during(
        Receiver.prototype,
        it => it.follow,
        misreportWanted(({ promised }) => ({ accepted: promised })),
      ),
    ],
    caughtBy: /^L[1-4]:/,
    seed: 24,
  },
  {
    mistake: 'a replica that accepts a leader truncates log that it has matched with it',
    patches: [
      // The acceptor asks this last before it decides what to keep, and only of a new leader.
      during(
        RecordAcceptor.prototype,
        it => it.onConfig,
        misreport(
          Receiver.prototype,
          it => it.isOverrun,
          (isOverrun, receiver) => {
            if (!isOverrun) receiver.cutTo(replica().log.committed.lsn);
            return isOverrun;
          },
        ),
      ),
    ],
    caughtBy: /^(L[3478]|L10):/,
    seed: 1,
  },
  {
    mistake: 'a proposal is marked as accepted with the vote',
    patches: [
      wrap(
        Replica.prototype,
        it => it.raise,
        function (real, proposal) {
          real(proposal);
          this.meta.change({ accepted: proposal });
        },
      ),
    ],
    caughtBy: /^(L[1378]|L10|G[12]):/,
    seed: 40,
  },
  {
    mistake: 'a follower keeps the committed end that the leader wrote into its groups',
    patches: [keepsCommittedEnds],
    alter: tornWrites,
    // Another replica repairs it, so nothing else shows that a torn write passes for rot.
    caughtBy: /^L10: \S+ (calls its log damaged|boots with a damaged log)/,
    seed: 204,
  },
  {
    mistake: 'a rebuild that begins during a cut waits for a copy of the log that is cut off',
    patches: [
      during(
        LogReplacement.prototype,
        it => it.begin,
        misreport(
          MetaWriter.prototype,
          it => it.durable,
          image => ({ ...image, truncateTo: null }),
        ),
      ),
    ],
    alter: tornWrites,
    caughtBy: /^G8: .* a leader of two members/,
    seed: 497,
  },
  {
    mistake: 'clients are answered before the commit',
    patches: [
      during(
        LogStream.prototype,
        it => it.committed,
        misreport(
          StreamDriver.prototype,
          it => it.committed,
          (committed, { view }) => ({ ...committed, lsn: view.maxLsn }),
        ),
      ),
    ],
    caughtBy: /^(L8|K[12]):/,
    seed: 1,
  },
]);
