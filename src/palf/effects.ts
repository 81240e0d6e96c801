/**
 * The effects of a palf core: one tagged union, executed in order. A reply or message that promises
 * durability is attached as `thenReply` or `thenSend` to the write that makes it true, and the driver sends
 * it when that write has succeeded. There is no other way to make such a promise (L8).
 */
import type { AccessMode, ConfigVersion, LogPosition } from '../base/log-access.ts';
import type { Lsn, MonoMs, NodeId, ProposalId, Scn } from '../base/scalars.ts';
import type { ClosedGroup } from '../codec/group-builder.ts';
import type { MetaImage } from '../codec/meta-image.ts';
import type { PalfMessage } from '../codec/palf-message.ts';
import type { QuiesceOffer } from '../codec/server-lease-message.ts';
import type { Token } from './inputs.ts';

/** Why a request was rejected. A rejected request has no effect. */
export type PalfRefusal =
  /** `leader` is the leader known to this replica. */
  | { readonly why: 'not-leader'; readonly leader: NodeId | null }
  /** This replica leads, but its lease has expired and is not renewed yet. */
  | { readonly why: 'no-lease' }
  | { readonly why: 'transferring' }
  | { readonly why: 'access-mode'; readonly accessMode: AccessMode }
  | { readonly why: 'mode-changing' }
  | { readonly why: 'mode-version'; readonly actual: number }
  | { readonly why: 'mode-transition'; readonly from: AccessMode; readonly to: AccessMode }
  | { readonly why: 'window-full' }
  | { readonly why: 'entry-too-large' }
  | { readonly why: 'not-at-end'; readonly end: LogPosition }
  | { readonly why: 'diverged'; readonly at: Lsn }
  | { readonly why: 'block-boundary'; readonly at: Lsn }
  | { readonly why: 'below-base'; readonly base: Lsn }
  | { readonly why: 'behind-checkpoint'; readonly end: Lsn; readonly checkpointLsn: Lsn }
  | { readonly why: 'config-version'; readonly actual: ConfigVersion }
  /** The node is not in the configuration, or not in the role that the change needs. */
  | { readonly why: 'unknown-node'; readonly node: NodeId }
  /** The node already has the role that the change would give it. */
  | { readonly why: 'already'; readonly node: NodeId }
  | { readonly why: 'last-member' }
  /** A leader cannot remove itself; leadership must be transferred first. */
  | { readonly why: 'is-leader'; readonly node: NodeId }
  | { readonly why: 'not-caught-up'; readonly node: NodeId; readonly end: Lsn; readonly needed: Lsn }
  /** The remaining members would have no majority that responds and has the log. */
  | { readonly why: 'no-quorum' }
  | { readonly why: 'too-many' }
  /** An arbiter is set, so neither it nor the F replicas can be changed this way. */
  | { readonly why: 'arbitrated' }
  /** An arbiter serves 2 or 4 F replicas. */
  | { readonly why: 'replica-count'; readonly count: number }
  /** The change is not allowed while replicas are degraded. */
  | { readonly why: 'degraded'; readonly nodes: readonly NodeId[] }
  | { readonly why: 'not-member'; readonly node: NodeId }
  /** This replica is damaged or being rebuilt. */
  | { readonly why: 'impaired' }
  /** Another change is in flight. */
  | { readonly why: 'busy' }
  | { readonly why: 'closed' };

export type PalfOutcome =
  /** The entry has its position in the log, but is not durable yet. */
  | { readonly kind: 'ordered'; readonly endLsn: Lsn; readonly scn: Scn }
  | { readonly kind: 'written'; readonly end: LogPosition }
  | { readonly kind: 'mode-changed'; readonly modeVersion: number }
  | { readonly kind: 'flashed-back'; readonly end: LogPosition }
  | { readonly kind: 'base-advanced'; readonly base: LogPosition }
  | { readonly kind: 'config-changed'; readonly version: ConfigVersion }
  /** The leader stepped down and notified `to`, which may not lead yet. */
  | { readonly kind: 'transferred'; readonly to: NodeId }
  | { readonly kind: 'rebuild-begun' }
  | { readonly kind: 'rebuild-finished'; readonly base: LogPosition }
  | { readonly kind: 'closed'; readonly end: LogPosition }
  /** Leadership ended first, so this replica will never know the outcome. */
  | { readonly kind: 'abandoned' }
  | { readonly kind: 'refused'; readonly refusal: PalfRefusal };

export interface PalfReply {
  readonly token: Token;
  readonly outcome: PalfOutcome;
}

export interface PalfSend {
  readonly to: NodeId;
  readonly message: PalfMessage;
}

/** State changes to log, as flat records. */
export type PalfTrace =
  | { readonly event: 'leader'; readonly proposalId: ProposalId; readonly lsn: Lsn }
  | { readonly event: 'step-down'; readonly proposalId: ProposalId; readonly why: string }
  | { readonly event: 'candidate'; readonly proposalId: ProposalId; readonly stage: string }
  | {
      readonly event: 'access-mode';
      readonly accessMode: AccessMode;
      readonly modeVersion: number;
      readonly proposalId: ProposalId;
      readonly lsn: Lsn;
    }
  | {
      readonly event: 'config';
      readonly proposalId: ProposalId;
      readonly sequence: number;
      readonly members: string;
    }
  /** A record that degrades or upgrades the member has been proposed. */
  | { readonly event: 'degrade' | 'upgrade'; readonly proposalId: ProposalId; readonly node: NodeId }
  | { readonly event: 'truncate'; readonly from: Lsn; readonly to: Lsn }
  | { readonly event: 'flashback'; readonly from: Lsn; readonly to: Lsn }
  | { readonly event: 'impaired'; readonly what: string; readonly lsn: Lsn }
  | { readonly event: 'mended'; readonly lsn: Lsn }
  /** Another replica sent something that cannot belong to this log stream's history. */
  | { readonly event: 'foreign'; readonly from: NodeId; readonly what: string; readonly lsn: Lsn };

export type PalfEffect =
  /** Writes one atomic image. At most one is in flight. */
  | {
      readonly kind: 'persistMeta';
      readonly ioId: number;
      readonly image: MetaImage;
      readonly thenSend: readonly PalfSend[];
      readonly thenReply: readonly PalfReply[];
    }
  /** Makes one durable write inside one block. At most one is in flight. */
  | {
      readonly kind: 'appendLog';
      readonly ioId: number;
      readonly start: LogPosition;
      readonly end: LogPosition;
      readonly groups: readonly ClosedGroup[];
      readonly thenSend: readonly PalfSend[];
    }
  /**
   * Discards the log after `to`. It is issued only once a durable meta image records it, and never with a
   * write in flight. With `flashback`, the committed end moves back too.
   */
  | {
      readonly kind: 'truncateLog';
      readonly ioId: number;
      readonly to: LogPosition;
      readonly flashback: boolean;
    }
  /** The message must promise only what is already durable. */
  | { readonly kind: 'send'; readonly to: NodeId; readonly message: PalfMessage }
  /** The committed end advanced to `end`. */
  | { readonly kind: 'commitTo'; readonly end: LogPosition }
  /**
   * `leader`: this replica leads and has the complete log. It is repeated with a higher proposal id when the
   * leader opens a new proposal. `follower`: it no longer leads, and the outcome of its uncommitted entries
   * is unknown.
   */
  | {
      readonly kind: 'roleChanged';
      readonly role: 'leader' | 'follower';
      readonly proposalId: ProposalId;
      readonly startLsn: Lsn;
      readonly leader: NodeId | null;
    }
  /** The leader known to this replica has changed. */
  | { readonly kind: 'leaderHint'; readonly leader: NodeId | null }
  /** This member should lead instead. It repeats until a transfer is requested (`drainsBeforeTransfer`). */
  | { readonly kind: 'successor'; readonly node: NodeId; readonly mayStay: boolean }
  | { readonly kind: 'reply'; readonly token: Token; readonly outcome: PalfOutcome }
  /** Requests at least one flushed group, starting at the boundary `from` and ending no later than `to`. */
  | {
      readonly kind: 'readLog';
      readonly readId: number;
      readonly from: Lsn;
      readonly to: Lsn;
      readonly bytesMax: number;
    }
  /** No replica has the required log. A copy of `peer`'s database, at or after `base`, must replace ours. */
  | { readonly kind: 'rebuildFrom'; readonly peer: NodeId; readonly base: LogPosition }
  /**
   * A leader offers a follower to park, and gets a `peerRest`. The offer is null if the follower is not
   * responding.
   */
  | { readonly kind: 'offerRest'; readonly node: NodeId; readonly offer: QuiesceOffer | null }
  /** The leader resumes lease renewals with that follower. */
  | { readonly kind: 'endRest'; readonly node: NodeId }
  /** A follower accepts the offer of this step, or withdraws from an accepted one. */
  | { readonly kind: 'parked' | 'unparked' }
  /** Replaces the previous wake-up. A time that is not in the future means the end of this turn. */
  | { readonly kind: 'wakeAt'; readonly at: MonoMs }
  | { readonly kind: 'trace'; readonly trace: PalfTrace };
