/** What the mutants of one log stream share: access to the parts of the core that is taking a step. */
import { must } from '../../../../src/base/assert.ts';
import { lsn, type NodeId } from '../../../../src/base/scalars.ts';
import type { PalfMessage } from '../../../../src/codec/palf-message.ts';
import { PalfCore } from '../../../../src/palf/core.ts';
import type { PalfInput } from '../../../../src/palf/inputs.ts';
import { Leadership } from '../../../../src/palf/leadership.ts';
import { MetaWriter } from '../../../../src/palf/meta-writer.ts';
import { Outbox } from '../../../../src/palf/outbox.ts';
import type { PeerProgress } from '../../../../src/palf/peer-progress.ts';
import { majorityValue } from '../../../../src/palf/quorum.ts';
import { Replica } from '../../../../src/palf/replica.ts';
import { SlidingWindow } from '../../../../src/palf/window.ts';
import type { MetaImage } from '../../../../src/codec/meta-image.ts';
import type { Mutant } from '../../mutation.ts';
import { misreport, type Patch, pretend, together, wrap } from '../../patch.ts';
import type { Alteration } from '../swarm.ts';

let current: Replica | undefined;
const terms = new WeakMap<Replica, Leadership>();

/** The state of the core that is taking a step, or took the last one. */
export const replica = (): Replica => must(current, 'a core that steps');

/** Its term, if it leads or is about to. */
export const leadership = (): Leadership | undefined => terms.get(replica());

function notice<Value>(value: Value, it: Replica): Value {
  current = it;
  return value;
}

/**
 * Makes `replica` and `leadership` work. A core reads its replica's record when it boots, and its leader for
 * an outline.
 */
export const trackParts: Patch = together(
  misreport(Replica.prototype, it => [it.config, it.leader], notice),
  wrap(
    PalfCore.prototype,
    it => it.step,
    function (real, input, ...rest) {
      if (input.kind !== 'boot') this.outline();
      return real(input, ...rest);
    },
  ),
  wrap(
    Leadership.prototype,
    it => it.begin,
    function (real) {
      terms.set(replica(), this);
      real();
    },
  ),
  wrap(
    Leadership.prototype,
    it => it.end,
    real => {
      terms.delete(replica());
      real();
    },
  ),
);

/** Lets these mutants see the parts. They run with `conditions`, and then with what they alter themselves. */
export const ofCore = (mutants: readonly Mutant[], conditions: Alteration = awake): readonly Mutant[] =>
  mutants.map(mutant => ({
    ...mutant,
    patches: [...mutant.patches, trackParts],
    alter: drawn => ({ ...conditions(drawn), ...mutant.alter?.(drawn) }),
  }));

/** No stream goes quiet, and no messages are lost by their kind. */
const awake: Alteration = () => ({ quiescence: null, muffling: null });

export const rewriteInputs = (change: (input: PalfInput) => PalfInput): Patch =>
  wrap(
    PalfCore.prototype,
    it => it.step,
    (real, input, ...rest) => real(change(input), ...rest),
  );

export const rewriteSends = (change: (message: PalfMessage) => PalfMessage): Patch =>
  wrap(
    Outbox.prototype,
    it => it.send,
    (real, to, message) => real(to, change(message)),
  );

export const misreportWanted = (change: (wanted: MetaImage) => Partial<MetaImage>): Patch =>
  misreport(
    MetaWriter.prototype,
    it => it.wanted,
    wanted => ({ ...wanted, ...change(wanted) }),
  );

export const misreportDurable = (change: (wanted: MetaImage) => Partial<MetaImage>): Patch =>
  misreport(
    MetaWriter.prototype,
    it => it.durable,
    (durable, { wanted }) => ({ ...durable, ...change(wanted) }),
  );

/** Runs `action` while the leader believes this of these peers. */
export function pretendPeers<Result>(
  [peer, ...others]: readonly PeerProgress[],
  values: Partial<PeerProgress>,
  action: () => Result,
): Result {
  return peer === undefined ? action() : pretend(peer, values, () => pretendPeers(others, values, action));
}

/** How far a replica's log counts for a commit, by the right rule. */
export function flushedAt(term: Leadership, node: NodeId): number {
  if (node === replica().self) return replica().log.flushed.lsn;
  const peer = term.peer(node);
  return peer?.hasAccepted === true && !peer.isImpaired ? peer.flushed : 0;
}

/** A leader also commits what a majority of these positions has reached. Null: nothing more. */
export const alsoCommits = (positions: (term: Leadership) => readonly number[] | null): Patch =>
  wrap(
    Leadership.prototype,
    it => it.advance,
    function (real) {
      const { meta, cutter, log } = replica();
      const counted = meta.durable.accepted === this.proposal && !cutter.isBusy ? positions(this) : null;
      if (counted !== null) log.commit(lsn(majorityValue(counted)));
      real();
    },
  );

/**
 * Groups are written as they came, although the committed end in their headers may lie inside the same write.
 */
export const keepsCommittedEnds: Patch = wrap(
  SlidingWindow.prototype,
  it => it.startFlush,
  function (real, ...rest) {
    const received = this.groupsFrom(this.flushed.lsn, Infinity);
    const flush = real(...rest);
    return flush && { ...flush, groups: flush.groups.map((group, index) => received[index] ?? group) };
  },
);
