/** A log stream's options and reported state: its leader, its needs and other replicas' progress. */
import type { ObError } from '../base/errors.ts';
import type { AccessMode, ConfigVersion, LogPosition, ProposalEra } from '../base/log-access.ts';
import {
  type LogStreamId,
  type Lsn,
  lsn,
  type MonoMs,
  type NodeId,
  type ProposalId,
  scn,
} from '../base/scalars.ts';
import type { Urgency } from '../base/urgency.ts';
import type { PalfSettings } from '../palf/settings.ts';
import type { PalfView } from '../palf/view.ts';
import type { Clock } from '../platform/clock.ts';
import type { Disk } from '../platform/disk.ts';
import type { Logger } from '../platform/logger.ts';
import type { MemberNet, StreamKey } from '../rpc/member-net.ts';
import type { DurableEnds } from './durable-ends.ts';
import type { StreamServices } from './stream-services.ts';

/** The role and the leader known to this replica, reported whenever either changes. */
export interface RoleChange {
  readonly role: 'leader' | 'follower';
  readonly leader: NodeId | null;
  /** The proposal of the term that began or ended here. */
  readonly proposalId: ProposalId;
}

/** Required log is gone, so a copy of `peer`'s database, at or after `base`, must replace the local one. */
export interface RebuildNeed {
  readonly peer: NodeId;
  readonly base: LogPosition;
}

/** Another replica's progress, as the leader knows it. */
export interface ReplicaProgress {
  readonly node: NodeId;
  readonly flushedLsn: Lsn;
  /** The version of the configuration that it has accepted. */
  readonly version: ConfigVersion;
  readonly isImpaired: boolean;
}

export const progressOf = ({ peers }: PalfView): readonly ReplicaProgress[] =>
  peers.map(({ node, flushed, version, isImpaired }) => ({ node, flushedLsn: flushed, version, isImpaired }));

/** Lets a log that is opened long after its process started take part in an election at once. */
export interface LateOpen {
  /** No process has had the log open since this time. */
  readonly closedSince: MonoMs;
  /** Each member's last message. The stream adds those that arrive during recovery, then handles all. */
  readonly messages: Map<NodeId, Uint8Array>;
  /** Called just before the stream subscribes to its messages. */
  readonly onListening: () => void;
}

/**
 * When a log stream of this process last closed, or else when the process locked its data directory. A log
 * that is closed has granted no lease since then, so its silence (E4) need not count from its open.
 */
export interface LastClose {
  at: MonoMs;
}

export interface LogStreamOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  /** The stream's own directory, which is created if it is absent. */
  readonly directory: string;
  readonly stream: LogStreamId;
  /** The tenant's incarnation. A log of another one is refused. */
  readonly incarnation: string;
  readonly limits: {
    /** The size of a block file, for a new log. */
    readonly blockBytes: number;
    /** The log's disk quota. Entries are refused when it is nearly used. */
    readonly diskBytesMax: number;
  };
  /** This node, and its links to the others. A stream that will only ever have one member needs neither. */
  readonly self?: NodeId;
  readonly key?: StreamKey;
  readonly net?: MemberNet | null;
  /** Required for `timing.quiesceAfterMs`. Without them, elections are not limited either. */
  readonly services?: StreamServices;
  /** Without it, only a later write or a close proves that a write was durable. */
  readonly durableEnds?: DurableEnds | undefined;
  readonly late?: LateOpen | undefined;
  /** All log streams of a process must share one, and each updates it when it closes. */
  readonly lastClose?: LastClose | undefined;
  /** The stream notes its writes there, and its elections wait by its rank. By default it has its own. */
  readonly urgency?: Urgency | undefined;
  /** The open file and the caches are released after this long without a write. The default is never. */
  readonly releaseAfterMs?: number;
  /** The membership of a new log. The default is this node alone. */
  readonly initialConfig?: {
    readonly members: readonly NodeId[];
    readonly learners: readonly NodeId[];
    readonly arbiter?: NodeId | null;
    /** The agreed version, if this replica joins an existing stream (see `firstRecord`). */
    readonly since?: ConfigVersion | undefined;
  };
  /** The timing must be the same on all members. */
  readonly timing?: Partial<Omit<PalfSettings, 'priority' | 'drainsBeforeTransfer'>>;
  /** The rank in the primary zone list. Lower is preferred. */
  readonly priority?: number;
  /** The start of a new log (default: LSN 0), and its access mode (default: APPEND). */
  readonly initialPosition?: LogPosition;
  readonly initialAccessMode?: AccessMode;
  /**
   * With `initialPosition`: the LSN that the database already holds, at or after that position, and the
   * source's eras. The log accepts no entries until it reaches that LSN. Without the eras it could reuse a
   * proposal id.
   */
  readonly initialCheckpointLsn?: Lsn;
  readonly initialHistory?: readonly ProposalEra[];
  /** Called synchronously at every change of the role, the proposal or the known leader. */
  readonly onRole?: (change: RoleChange) => void;
  /**
   * If given, a healthy leader does not transfer to a better member by itself. This is called repeatedly, and
   * calls `transfer`. `mayStay` means that this replica is fit to lead, and the other is only preferred.
   */
  readonly onSuccessor?: (node: NodeId, mayStay: boolean) => void;
  /** Requests `beginRebuild`, a copy and `finishRebuild`. It is called repeatedly until that is done. */
  readonly onRebuild?: (need: RebuildNeed) => void;
  /** Called after a flashback removed the committed log after `to`, before any new log replaces it. */
  readonly onCutBack?: (to: LogPosition) => void;
  /** Called once, after a failed durable write or a broken invariant. The process must exit. */
  readonly onFatal: (error: ObError) => void;
  readonly logger?: Logger;
}

export const logStart: LogPosition = { lsn: lsn(0), scn: scn(0), checksum: 0 };

/** The initial state of a new log. */
export interface InitialLog {
  readonly position: LogPosition;
  readonly accessMode: AccessMode;
  readonly checkpointLsn: Lsn;
  readonly history: readonly ProposalEra[];
  readonly members: readonly NodeId[];
  readonly learners: readonly NodeId[];
  readonly arbiter?: NodeId | null;
  readonly since?: ConfigVersion | undefined;
}

export const initialLog = (options: LogStreamOptions, self: NodeId): InitialLog => ({
  position: options.initialPosition ?? logStart,
  accessMode: options.initialAccessMode ?? 'APPEND',
  checkpointLsn: options.initialCheckpointLsn ?? options.initialPosition?.lsn ?? logStart.lsn,
  history: options.initialHistory ?? [],
  ...(options.initialConfig ?? { members: [self], learners: [] }),
});

export function noteClose({ clock, lastClose }: LogStreamOptions): void {
  if (lastClose !== undefined) lastClose.at = clock.now();
}

/** The earliest time since which the log is known to have been closed. */
export function closedSince({ late, lastClose }: LogStreamOptions): MonoMs | undefined {
  return late !== undefined && late.closedSince < (lastClose?.at ?? Infinity)
    ? late.closedSince
    : lastClose?.at;
}
