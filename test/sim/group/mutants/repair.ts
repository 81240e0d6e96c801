/** Mistakes of replicas that have lost log: damaged, rebuilt or recreated ones. */
import { lsn, proposalId } from '../../../../src/base/scalars.ts';
import { noVersion } from '../../../../src/codec/config-record.ts';
import { DurableEnds } from '../../../../src/logstream/durable-ends.ts';
import { MetaFile } from '../../../../src/logstream/meta-file.ts';
import { RangeRepair } from '../../../../src/logstream/range-repair.ts';
import { StreamDriver } from '../../../../src/logstream/stream-driver.ts';
import { Candidacy } from '../../../../src/palf/candidacy.ts';
import { Elector } from '../../../../src/palf/elector.ts';
import { LogReplacement } from '../../../../src/palf/log-replacement.ts';
import { MetaWriter } from '../../../../src/palf/meta-writer.ts';
import { PeerProgress } from '../../../../src/palf/peer-progress.ts';
import { Receiver } from '../../../../src/palf/receiver.ts';
import { RecordAcceptor } from '../../../../src/palf/record-acceptor.ts';
import { Replica } from '../../../../src/palf/replica.ts';
import { during, misreport, skip, wrap } from '../../patch.ts';
import { calm, combined, outageOnly } from './conditions.ts';
import { misreportDurable, misreportWanted, ofCore, replica, rewriteInputs } from './parts.ts';
import {
  damagedFollowerWithoutLog,
  leaderDiesAfterRot,
  rebuildOnSlowDisk,
  recreatedLearner,
  repairFromMissedFlashback,
  restartBelowRecordedEnd,
  zeroedLastWrite,
} from './scripts.ts';

/** To a damaged replica, the leader that it has accepted seems new. */
const forgetsAccepted = misreportWanted(({ impaired, accepted }) =>
  impaired === 'damaged' && accepted > 0 ? { accepted: proposalId(accepted - 1) } : {},
);

export const repairMutants = ofCore([
  {
    mistake: 'a rebuilt replica acknowledges its new base before that is durable',
    patches: [
      during(
        Receiver.prototype,
        it => [it.onPush, it.promise, it.flushed],
        misreportDurable(({ impaired }) => ({ impaired })),
      ),
    ],
    alter: rebuildOnSlowDisk,
    caughtBy: /^L8:/,
    seed: 1,
  },
  {
    mistake: 'an interrupted rebuild waits for a leader',
    patches: [skip(LogReplacement.prototype, it => it.onCanvass)],
    alter: outageOnly,
    caughtBy: /^G8:/,
    seed: 1,
  },
  {
    mistake: 'a restart forgets where the replaced log ended',
    patches: [
      rewriteInputs(input =>
        input.kind === 'boot' ? { ...input, meta: { ...input.meta, replacedEnd: undefined } } : input,
      ),
    ],
    alter: outageOnly,
    caughtBy: /^G8:/,
    seed: 1,
  },
  {
    mistake: 'a replica reports a loss of log that a crash can undo',
    patches: [
      misreport(
        Replica.prototype,
        it => it.health,
        (health, { meta }) => ({ ...health, mendings: meta.wanted.mendings }),
      ),
    ],
    alter: outageOnly,
    caughtBy: /^G8:/,
    seed: 2,
  },
  {
    mistake: 'a leader ignores a learner that was recreated',
    patches: [skip(PeerProgress.prototype, it => it.noticeRecreation)],
    alter: combined(calm, () => ({ learners: 1 })),
    caughtBy: /^G8:/,
    seed: 3,
  },
  {
    mistake: 'a leader does not resend its record to a learner that was recreated',
    patches: [skip(PeerProgress.prototype, it => it.noticeMissingRecord)],
    alter: recreatedLearner,
    caughtBy: /^G8:/,
    seed: 1,
  },
  {
    mistake: 'a damaged replica votes and leads',
    patches: [
      wrap(
        MetaWriter.prototype,
        it => it.change,
        (real, change) => {
          const { impaired, ...others } = change;
          real(impaired === 'damaged' && change.mendings !== undefined ? others : change);
        },
      ),
    ],
    alter: leaderDiesAfterRot,
    caughtBy: /^(L[137]|L10):/,
    seed: 1,
  },
  {
    mistake: 'nothing records that the last write was durable',
    patches: [
      wrap(
        DurableEnds.prototype,
        it => it.of,
        (real, directory) => ({ ...real(directory), note: () => {} }),
      ),
    ],
    alter: zeroedLastWrite,
    caughtBy: /^(L3|L10):/,
    seed: 1,
  },
  {
    mistake: 'a recorded end outlives a flashback',
    patches: [
      misreport(
        MetaFile.prototype,
        it => it.stored,
        ({ image }) => ({ image: { ...image, durableEnd: lsn(0) }, stamp: 'any' }),
      ),
    ],
    alter: restartBelowRecordedEnd,
    caughtBy: /^L10: \S+ (calls its log damaged|boots with a damaged log)/,
    seed: 1,
  },
  {
    mistake: 'a voter that lost log counts for any candidate',
    patches: [
      during(Elector.prototype, it => it.onCanvass, forgetsAccepted),
      wrap(
        Candidacy.prototype,
        it => it.onPromise,
        (real, from, vote) => {
          const isCaughtUp = vote.impaired && vote.accepted === replica().meta.durable.accepted;
          real(from, isCaughtUp ? { ...vote, accepted: proposalId(0) } : vote);
        },
      ),
    ],
    alter: leaderDiesAfterRot,
    caughtBy: /^(L[137]|L10|K2):/,
    seed: 1,
  },
  {
    mistake: 'a replica that lost log is whole as soon as it has the record of its leader again',
    patches: [during(RecordAcceptor.prototype, it => it.onConfig, forgetsAccepted)],
    alter: damagedFollowerWithoutLog,
    caughtBy: /^(L[138]|L10):/,
    seed: 1,
  },
  {
    mistake: 'a repaired replica is whole before it has what it acknowledged',
    patches: [
      wrap(
        Receiver.prototype,
        it => it.onMend,
        (real, mend) => real({ ...mend, end: lsn(0) }),
      ),
    ],
    alter: damagedFollowerWithoutLog,
    caughtBy: /^(L[34]|L10|K1):/,
    seed: 1,
  },
  {
    mistake: 'damaged log is repaired with what a flashback truncated',
    patches: [
      misreport(
        StreamDriver.prototype,
        it => it.view,
        view => ({ ...view, lastCut: view.lastCut && noVersion }),
      ),
      wrap(
        RangeRepair.prototype,
        it => it.fetch,
        (real, at, who) => real(at, who && { ...who, lastCut: noVersion }),
      ),
    ],
    alter: repairFromMissedFlashback,
    caughtBy: /^(M3: \S+ shows LSN|L4: \S+ starts and calls|L1:)/,
    seed: 1,
  },
]);
