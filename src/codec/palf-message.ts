/**
 * Messages between the replicas of one log stream. Each carries a proposal id. The meaning and guarantees of
 * a message are documented where it is sent (`palf/`).
 */
import type { ConfigVersion, LogPosition } from '../base/log-access.ts';
import type { Lsn, MonoMs, ProposalId } from '../base/scalars.ts';
import type { ConfigRecord } from './config-record.ts';
import type { ClosedGroup } from './group-builder.ts';

/** How fit a replica is to lead; compared in this order. */
export interface Standing {
  readonly version: ConfigVersion;
  readonly accepted: ProposalId;
  readonly end: Lsn;
  /** A replica with a lower value is preferred as leader. It may include a tie-break (`palf/standing.ts`). */
  readonly priority: number;
}

/** The state of its log that a replica reports in every response. */
export interface LogHealth {
  /** Counts the replica's losses of durable log. A response from before a loss is void. */
  readonly mendings: number;
  readonly impaired: boolean;
  /** Its database holds everything below this LSN, so no flashback may truncate its log earlier. */
  readonly checkpoint: Lsn;
}

export type PalfMessage =
  // --- election ---
  /** A pre-vote: asks whether the receiver would vote for the sender. Neither side promises anything. */
  | {
      readonly kind: 'canvass';
      readonly proposal: ProposalId;
      readonly round: number;
      readonly standing: Standing;
      readonly insist: boolean;
    }
  | { readonly kind: 'support'; readonly proposal: ProposalId; readonly round: number }
  /** `isMember` says whether the candidate is a member in the sender's record, which has that version. */
  | {
      readonly kind: 'oppose';
      readonly proposal: ProposalId;
      readonly round: number;
      readonly hard: boolean;
      readonly version: ConfigVersion;
      readonly isMember: boolean;
    }
  /**
   * Requests a vote, a log promise and a lease at once. The sender relies on the lease for `leaseMs`.
   * `released` is the proposal whose leader handed over to the sender, or 0.
   */
  | {
      readonly kind: 'prepare';
      readonly proposal: ProposalId;
      readonly sentAt: MonoMs;
      readonly leaseMs: number;
      readonly version: ConfigVersion;
      readonly released: ProposalId;
    }
  /** Promises durably to accept nothing from a lower proposal, and describes the sender's log. */
  | ({
      readonly kind: 'promise';
      readonly proposal: ProposalId;
      readonly sentAt: MonoMs;
      readonly accepted: ProposalId;
      readonly end: LogPosition;
      readonly committed: LogPosition;
      readonly cutApplied: ConfigVersion;
    } & LogHealth)
  /** The sender has promised `promised`, or is honouring a lease that it granted to another replica. */
  | { readonly kind: 'reject'; readonly proposal: ProposalId; readonly promised: ProposalId }
  // --- lease ---
  /** `leaseMs` has the same meaning as in `prepare`. */
  | {
      readonly kind: 'renew';
      readonly proposal: ProposalId;
      readonly sentAt: MonoMs;
      readonly leaseMs: number;
      readonly committed: Lsn;
    }
  | ({
      readonly kind: 'renewed';
      readonly proposal: ProposalId;
      readonly sentAt: MonoMs;
      readonly priority: number;
      /** Whether the sender's disk responds in time. */
      readonly healthy: boolean;
    } & LogHealth)
  /** The leader has given up its lease, and asks the receiver to take over. */
  | { readonly kind: 'hand-over'; readonly proposal: ProposalId }
  /** The candidate or leader of this proposal releases its lease. */
  | { readonly kind: 'resign'; readonly proposal: ProposalId }
  // --- log ---
  /** Carries the groups after `prev`. Without groups, it asks whether the receiver's log holds `prev`. */
  | {
      readonly kind: 'push';
      readonly proposal: ProposalId;
      readonly prev: LogPosition;
      readonly committed: Lsn;
      readonly groups: readonly ClosedGroup[];
    }
  /** The sender's log matches the leader's up to `received`, and is durable up to `flushed`. */
  | ({
      readonly kind: 'ack';
      readonly proposal: ProposalId;
      readonly flushed: Lsn;
      readonly received: Lsn;
    } & LogHealth)
  /** Rejects a push that does not continue the log, which ends at `end` and is agreed up to `committed`. */
  | ({
      readonly kind: 'mismatch';
      readonly proposal: ProposalId;
      readonly end: LogPosition;
      readonly committed: LogPosition;
    } & LogHealth)
  | { readonly kind: 'commit'; readonly proposal: ProposalId; readonly committed: Lsn }
  /** The requested log is gone. The receiver must rebuild from a copy at or after `base`. */
  | { readonly kind: 'rebuild'; readonly proposal: ProposalId; readonly base: LogPosition }
  /** The sender's log does not contain `at`, the receiver's committed end. The receiver must rebuild. */
  | {
      readonly kind: 'parted';
      readonly proposal: ProposalId;
      readonly at: LogPosition;
      readonly base: LogPosition;
    }
  /** A replica that lost log has regained all that it acknowledged once its log reaches `end`. */
  | { readonly kind: 'mend'; readonly proposal: ProposalId; readonly mendings: number; readonly end: Lsn }
  // --- reconfirm ---
  /** A candidate requests the groups after `from` from the replica whose promise showed the newest log. */
  | {
      readonly kind: 'fetch';
      readonly proposal: ProposalId;
      readonly id: number;
      readonly from: LogPosition;
    }
  | {
      readonly kind: 'fetched';
      readonly proposal: ProposalId;
      readonly id: number;
      readonly prev: LogPosition;
      readonly groups: readonly ClosedGroup[];
    }
  | {
      readonly kind: 'unfetched';
      readonly proposal: ProposalId;
      readonly id: number;
      readonly why: 'mismatch' | 'gone' | 'failed';
      readonly base: LogPosition;
    }
  // --- config record ---
  /**
   * `start` is the end of the leader's log at the start of its term. The log must be durable up to `barrier`
   * before the record is accepted. `after` is the version of the preceding record.
   */
  | {
      readonly kind: 'config';
      readonly proposal: ProposalId;
      readonly record: ConfigRecord;
      readonly start: LogPosition;
      readonly barrier: Lsn;
      readonly after: ConfigVersion;
    }
  /**
   * An arbiter forwards a `config`, whose sender may be gone, to a member with an older record. `since` is
   * the first in the run of records that the arbiter accepted, up to this one, with the same voters and
   * degraded replicas. The run may skip records only if there are at most two members.
   */
  | {
      readonly kind: 'record';
      readonly proposal: ProposalId;
      readonly record: ConfigRecord;
      readonly start: LogPosition;
      readonly barrier: Lsn;
      readonly since: ConfigVersion;
    }
  /** The sender has durably stored this record, and the log up to its barrier. */
  | ({
      readonly kind: 'config-ack';
      readonly proposal: ProposalId;
      readonly version: ConfigVersion;
    } & LogHealth);

export type PalfMessageOf<K extends PalfMessage['kind']> = Extract<PalfMessage, { kind: K }>;

/**
 * Separates log, and notices about log that may be in flight, from other messages, which overtake them. Lease
 * renewals, votes and acknowledgements thus arrive in time, however much log a slow network has to carry.
 *
 * This is safe because the cores rely on no ordering: a message counts only for its proposal, log is accepted
 * only where it continues the local log, and a commit counts only as far as the logs were compared. Ordering
 * only saves work: a replica that learns of log that it lacks reports that, and the log is sent again.
 */
export function laneOf({ kind }: PalfMessage): Lane {
  if (kind === 'commit') return 'notice';
  return kind === 'push' || kind === 'fetched' ? 'log' : 'control';
}

/**
 * `log` messages may be large, or must follow large ones. They stay in order, and `control` messages overtake
 * them. A `notice` stays in order with `log`, but no commit waits for it, so it may be batched with later
 * log.
 */
export type Lane = 'control' | 'log' | 'notice';

export interface PalfMessageProblem {
  readonly kind: 'problem';
  readonly what: string;
}
