/** Mistakes of config records: membership changes and flashbacks. */
import { must } from '../../../../src/base/assert.ts';
import { lsn } from '../../../../src/base/scalars.ts';
import { compareVersions, noVersion } from '../../../../src/codec/config-record.ts';
import { LeaderRequests } from '../../../../src/palf/leader-requests.ts';
import { Leadership } from '../../../../src/palf/leadership.ts';
import { Receiver } from '../../../../src/palf/receiver.ts';
import { RecordAcceptor } from '../../../../src/palf/record-acceptor.ts';
import { during, misreport, pretend, wrap } from '../../patch.ts';
import { combined, frequentFlashbacks, light, stormy } from './conditions.ts';
import { leadership, ofCore, pretendPeers, replica, rewriteSends } from './parts.ts';
import { removalBesideLaggard, slowFlashback, twoMissedFlashbacks } from './scripts.ts';

const term = (): Leadership => must(leadership(), 'a leader that takes a request');

/** Runs `advance` as if every peer had taken the record in flight. */
const agreeAlone = ({ peers }: Leadership, advance: () => void): void =>
  pretendPeers(peers, { version: replica().config.version }, advance);

export const recordMutants = ofCore([
  {
    mistake: 'a record is taken without the log up to its barrier',
    patches: [
      wrap(
        RecordAcceptor.prototype,
        it => it.onConfig,
        (real, from, config) => {
          const { log } = replica();
          const start = config.start.lsn > log.flushed.lsn ? log.committed : config.start;
          real(from, { ...config, start, barrier: lsn(0) });
        },
      ),
    ],
    caughtBy: /^(C[35]|L[348]):/,
    seed: 2,
  },
  {
    mistake: 'members are changed again before the last change is agreed',
    patches: [
      wrap(
        LeaderRequests.prototype,
        it => it.changeConfig,
        (real, request) => {
          if (!term().isChanging) return real(request);
          agreeAlone(term(), () => term().advance());
          real({ ...request, expectedVersion: term().agreed.version });
        },
      ),
    ],
    alter: combined(light, ({ operator, leaseMs }) => ({
      operator: { ...operator, configEveryMs: leaseMs / 8 },
    })),
    caughtBy: /^(C[1-5]|L[34]):/,
    seed: 3,
  },
  {
    mistake: 'a record is agreed as soon as its leader has it',
    patches: [
      wrap(
        Leadership.prototype,
        it => it.advance,
        function (real) {
          real();
          if (this.isChanging) agreeAlone(this, real);
        },
      ),
    ],
    caughtBy: /^(C3|L[34]|M2):/,
    seed: 8,
  },
  {
    mistake: 'an older record is taken',
    patches: [
      wrap(
        RecordAcceptor.prototype,
        it => it.onConfig,
        (real, from, message) => {
          const { meta, config } = replica();
          if (compareVersions(message.record.version, config.version) >= 0) return real(from, message);
          pretend(meta, { wanted: { ...meta.wanted, config: { ...config, version: noVersion } } }, () =>
            real(from, message),
          );
        },
      ),
    ],
    caughtBy: /^C[13]:|records never get older/,
    seed: 5,
  },
  {
    mistake: 'a node becomes a member without having been a learner',
    patches: [
      wrap(
        LeaderRequests.prototype,
        it => it.changeConfig,
        (real, request) => {
          const { change } = request;
          const { agreed } = term();
          if (change.kind !== 'promote' || agreed.learners.includes(change.node)) return real(request);
          const learners = [...agreed.learners, change.node];
          pretend(term(), { agreed: { ...agreed, learners }, isCaughtUp: () => true }, () => real(request));
        },
      ),
    ],
    caughtBy: /^C4:/,
    seed: 1,
  },
  {
    mistake: 'a member is removed although the others do not have the log',
    patches: [
      wrap(
        LeaderRequests.prototype,
        it => it.changeConfig,
        (real, request) => {
          if (request.change.kind !== 'remove' && request.change.kind !== 'demote') return real(request);
          pretend(term(), { isCaughtUp: () => true }, () => real(request));
        },
      ),
    ],
    alter: removalBesideLaggard,
    caughtBy: /^C6:/,
    seed: 1,
  },
  {
    mistake: 'a replica that was away ignores a flashback',
    patches: [
      during(
        RecordAcceptor.prototype,
        it => it.onConfig,
        misreport(
          Receiver.prototype,
          it => it.compared,
          () => lsn(Number.MAX_SAFE_INTEGER),
        ),
      ),
    ],
    alter: combined(stormy, frequentFlashbacks),
    caughtBy: /^(M3|L[1-47]|G[127]):/,
    seed: 7,
  },
  {
    mistake: 'a replica that missed two flashbacks applies only the last',
    patches: [
      wrap(
        RecordAcceptor.prototype,
        it => it.onConfig,
        (real, from, config) => {
          const { meta } = replica();
          const cutApplied = config.record.cuts.at(-2)?.version ?? noVersion;
          if (compareVersions(cutApplied, meta.wanted.cutApplied) <= 0) return real(from, config);
          pretend(meta, { wanted: { ...meta.wanted, cutApplied } }, () => real(from, config));
        },
      ),
    ],
    alter: combined(twoMissedFlashbacks, ({ load }) => ({ load: { ...load, bodyBytesMax: 400 } })),
    caughtBy: /^(G2|M3|L1):/,
    seed: 1,
  },
  {
    mistake: 'a renewal reports log as committed that the flashback in progress truncates',
    patches: [
      rewriteSends(message =>
        message.kind === 'renew' && leadership()?.isLeading !== true
          ? { ...message, committed: replica().log.committed.lsn }
          : message,
      ),
    ],
    alter: slowFlashback,
    caughtBy: /^L4:/,
    seed: 1,
  },
]);
