/**
 * The inputs of a palf core: one tagged union. The driver has already verified checksums and structure
 * (codec); the core checks the semantics.
 */
import type { AccessMode, ConfigVersion, LogPosition, NewEntry, ProposalEra } from '../base/log-access.ts';
import type { Lsn, MonoMs, NodeId, Scn } from '../base/scalars.ts';
import type { Group } from '../codec/clog.ts';
import type { ClosedGroup } from '../codec/group-builder.ts';
import type { MetaImage } from '../codec/meta-image.ts';
import type { PalfMessage } from '../codec/palf-message.ts';
import type { QuiesceOffer } from '../codec/server-lease-message.ts';

/** Names the caller of an input in the reply; every token gets exactly one reply. */
export type Token = number;

/**
 * The result of probing a node. `unknown` is inconclusive. Every value other than that and `alive` is a
 * reason not to wait for the node's log.
 */
export type Verdict = 'alive' | 'dead' | 'stopped' | 'disk-full' | 'rebuilding' | 'unknown';

/** With `CLUSTER_POLICY`, a leader that cannot reach the root service steps down and degrades no replica. */
export type DegradationPolicy = 'LS_POLICY' | 'CLUSTER_POLICY';

/** A membership step for one replica. A replica joins as a learner, and is promoted once it has the log. */
export type ConfigChange =
  /** Adds or removes a voter without a log, for 2 or 4 F replicas. */
  | { readonly kind: 'set-arbiter' | 'remove-arbiter'; readonly node: NodeId }
  | { readonly kind: 'add-learner' | 'promote' | 'demote' | 'remove'; readonly node: NodeId }
  /**
   * Promotes the learner `new`, then removes `old`. A degraded `old` is replaced in one step, and `new`
   * starts degraded.
   */
  | { readonly kind: 'replace'; readonly old: NodeId; readonly new: NodeId };

/** The inputs on which a leader with an arbiter bases its degrades and upgrades. */
export type ArbitrationNews =
  /** The probe result for another replica's node. An old verdict counts as `unknown`. */
  | { readonly kind: 'verdict'; readonly node: NodeId; readonly verdict: Verdict }
  /** Whether this node reaches the root service's leader. It counts as unreachable until reported. */
  | { readonly kind: 'root-service'; readonly reachable: boolean }
  /** Sets the timeout and the policy for degrading a replica. */
  | {
      readonly kind: 'set-arbitration';
      readonly timeoutMs: number;
      readonly policy: DegradationPolicy;
    };

/**
 * Reports whether a higher layer has work in progress that a leader change would end. A leader that is asked
 * to stay still transfers on request, when its disk is slow and when it is unfit (`unfitPriority`), but not
 * for the primary zone.
 */
export type StayNews =
  | { readonly kind: 'stay'; readonly isAsked: boolean }
  /** A new leader does not go quiet while the layer above is taking over, for a few leases at most. */
  | { readonly kind: 'takeover'; readonly isRunning: boolean };

/**
 * How a leader treats a follower: it renews the follower's lease, relies on the lease between their servers,
 * or waits for the follower's server.
 */
export type PeerRest = 'awake' | 'parked' | 'absent';

export interface RestNews {
  readonly rest: PeerRest;
  /** The last grant before the change, if the stream had a ticket. */
  readonly grantedAt?: MonoMs;
  readonly stretchMs?: number;
}

/** When the newest heartbeat was sent that the server of a parked follower has granted. */
export interface ServerGrant {
  readonly node: NodeId;
  readonly grantedAt: MonoMs;
  /** What it granted beyond the ordinary lease. */
  readonly stretchMs: number;
}

/** The state of a server's stretched leases at one step (`lease.ts`). */
export interface Stretching {
  /** What each other server is ready to grant beyond the ordinary lease. The map is never modified. */
  readonly offers: ReadonlyMap<NodeId, number>;
  /** A stretched lease that this server granted may still hold. */
  readonly isInForce: boolean;
  /** After a restart, this server would honour a lease of any length that is granted now. */
  readonly isStored: boolean;
  /** The end of the lease that this server has granted on behalf of a parked follower, or 0. */
  readonly parkedUntil: MonoMs;
}

/** From the leases between servers, except for the last two. */
type QuiescenceInput =
  /** Answers a leader's `offerRest`. */
  | ({ readonly kind: 'peerRest'; readonly node: NodeId } & RestNews)
  /** Delivers a leader's offer to a follower, which accepts with the effect `parked`. */
  | { readonly kind: 'park'; readonly from: NodeId; readonly offer: QuiesceOffer; readonly leaseMs: number }
  /** Wakes a parked follower. Its lease ends at `until` unless the leader renews it. */
  | { readonly kind: 'unpark'; readonly until: MonoMs }
  /** Makes a leader wake its followers for a moment, because a higher layer has news for them. */
  | { readonly kind: 'stir' }
  /** Makes an idle leader stay awake for long enough to transfer to a better member. */
  | { readonly kind: 'seekSuccessor' };

export type PalfInput =
  /**
   * The first input, with the result of recovery. `end` is the end of the last valid group, and `history` the
   * eras up to it. `committed` is the furthest end that is provably committed (at least the base). `tail`
   * lists the ends of the later groups in ascending order, up to `end`. `corrupt` means that durable log
   * after `end` is damaged or missing.
   */
  | {
      readonly kind: 'boot';
      readonly self: NodeId;
      readonly meta: MetaImage;
      readonly end: LogPosition;
      readonly history: readonly ProposalEra[];
      readonly committed: LogPosition;
      readonly tail: readonly LogPosition[];
      readonly corrupt: boolean;
      /** When a process last ran this replica. Its forgotten leases count from then. The default is now. */
      readonly closedSince?: MonoMs | undefined;
    }
  /** The time of the last `wakeAt` has come. */
  | { readonly kind: 'wake' }
  /**
   * The durable write with this id has finished. `given-up`: log that is being replaced found no disk space.
   * A failed write is never reported: the disk's state is then unknown, and the driver sends this core no
   * more inputs.
   */
  | { readonly kind: 'ioDone'; readonly ioId: number; readonly outcome: 'ok' | 'given-up' }
  /** Orders an entry. Its SCN is at least the wall clock `wall`. */
  | { readonly kind: 'propose'; readonly entry: NewEntry; readonly wall: Scn; readonly token: Token }
  /** Appends groups from another site, which continue a log that ends at `start`. */
  | {
      readonly kind: 'rawWrite';
      readonly start: LogPosition;
      readonly groups: readonly Group[];
      readonly token: Token;
    }
  | {
      readonly kind: 'changeMode';
      readonly to: AccessMode;
      readonly expectedModeVersion: number;
      readonly referenceScn: Scn;
      readonly token: Token;
    }
  /** Truncates the log at a group boundary that the driver found. */
  | { readonly kind: 'flashback'; readonly cut: LogPosition; readonly token: Token }
  /**
   * The database is durable up to `checkpointLsn`, and `base` is the group boundary at or before it. A
   * database whose log may be flashed back sends this in advance, with the base unchanged, so that no
   * truncation goes below it.
   */
  | {
      readonly kind: 'advanceBase';
      readonly base: LogPosition;
      readonly checkpointLsn: Lsn;
      readonly token: Token;
    }
  | {
      readonly kind: 'changeConfig';
      readonly change: ConfigChange;
      readonly expectedVersion: ConfigVersion;
      readonly token: Token;
    }
  | ArbitrationNews
  | StayNews
  | QuiescenceInput
  /**
   * Transfers leadership to a member. With `isOptional` it must outrank the leader, which must not be asked
   * to stay.
   */
  | {
      readonly kind: 'transfer';
      readonly target: NodeId;
      readonly token: Token;
      readonly isOptional?: boolean;
    }
  /** Sets this replica's rank in the primary zone list. Lower is preferred. */
  | { readonly kind: 'setPriority'; readonly priority: number }
  /** Prepares to replace this replica's log and database. After replying it neither votes nor accepts log. */
  | { readonly kind: 'beginRebuild'; readonly token: Token }
  /**
   * Ends a rebuild: no log is on disk, the database is durable up to `checkpointLsn`, and the log restarts at
   * `base`.
   */
  | {
      readonly kind: 'finishRebuild';
      readonly base: LogPosition;
      readonly checkpointLsn: Lsn;
      readonly history: readonly ProposalEra[];
      readonly token: Token;
    }
  /** Accepts nothing more, finishes the ordered log, and records the exact end. */
  | { readonly kind: 'close'; readonly token: Token }
  /** A message from another replica of this log stream. The transport has authenticated the sender. */
  | { readonly kind: 'message'; readonly from: NodeId; readonly message: PalfMessage }
  /**
   * The result of a `readLog`; results may come in any order. The groups are whole, consecutive and begin at
   * `start`.
   */
  | { readonly kind: 'logRead'; readonly readId: number; readonly result: LogReadResult };

export type LogReadResult =
  | { readonly kind: 'groups'; readonly start: LogPosition; readonly groups: readonly ClosedGroup[] }
  /** The log was recycled, or is damaged and no replica can supply it. */
  | { readonly kind: 'gone' }
  /** The log was truncated meanwhile, or cannot be read now. */
  | { readonly kind: 'failed' };
