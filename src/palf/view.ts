/** A read-only view of a core, for state(), checkers and metrics. */
import type { AccessMode, ConfigVersion, LogPosition, ProposalEra } from '../base/log-access.ts';
import { type Lsn, type MonoMs, monoMs, type NodeId, type ProposalId, type Scn } from '../base/scalars.ts';
import { type ConfigRecord, compareVersions } from '../codec/config-record.ts';
import type { Impairment } from '../codec/meta-image.ts';
import type { Leadership } from './leadership.ts';
import type { PeerProgress } from './peer-progress.ts';
import { cutHistory } from './proposal-history.ts';
import type { Replica } from './replica.ts';

/** How far the replication to another replica is, as its leader knows. */
interface PeerView {
  readonly node: NodeId;
  /** The replica has the leader's log durably up to this LSN. */
  readonly flushed: Lsn;
  /** The version of the record that it has accepted. */
  readonly version: ConfigVersion;
  /** The time of its last response, or 0 if there was none. */
  readonly answeredAt: MonoMs;
  readonly isImpaired: boolean;
  readonly rest: PeerProgress['rest'];
}

const peerView = ({ node, flushed, version, answeredAt, isImpaired, rest }: PeerProgress): PeerView => ({
  node,
  flushed,
  version,
  answeredAt,
  isImpaired,
  rest,
});

/** Where a replica stands between following and leading. */
export type PalfStage = 'follower' | 'canvassing' | 'preparing' | 'fetching' | 'starting' | 'leading';

export interface PalfView {
  /** The role is `leader` once its log is complete and its record is agreed. */
  readonly role: 'leader' | 'follower';
  readonly stage: PalfStage;
  /** The replica leads, and may accept writes and serve strong reads until `leaseUntil`. */
  readonly isActive: boolean;
  /** Its disk responds fast enough for a leader. */
  readonly isHealthy: boolean;
  readonly leader: NodeId | null;
  /** The end of this leader's lease on the monotonic clock, or 0. */
  readonly leaseUntil: MonoMs;
  /** The end of the lease that this replica has granted, or 0. */
  readonly promisedUntil: MonoMs;
  /** This follower relies on the lease between its server and the leader's. */
  readonly isParked: boolean;
  /** The durable record of this replica. */
  readonly config: ConfigRecord;
  /** The governing record: a leader's last agreed one, and otherwise `config`. */
  readonly governing: ConfigRecord;
  readonly promised: ProposalId;
  readonly accepted: ProposalId;
  readonly impaired: Impairment | null;
  /** The last flashback that this log has durably applied. Null while the log is being truncated. */
  readonly lastCut: ConfigVersion | null;
  readonly peers: readonly PeerView[];
  readonly proposalId: ProposalId;
  readonly accessMode: AccessMode;
  readonly modeVersion: number;
  readonly modeChanging: boolean;
  readonly base: LogPosition;
  readonly checkpointLsn: Lsn;
  readonly committed: LogPosition;
  readonly flushed: LogPosition;
  readonly maxLsn: Lsn;
  readonly maxScn: Scn;
  readonly history: readonly ProposalEra[];
  readonly sealed: LogPosition | null;
  readonly pendingBytes: number;
  readonly pendingGroups: number;
  /** The start time of the oldest durable write in flight, or null. */
  readonly writingSince: MonoMs | null;
}

/** The part of a view whose changes are reported to higher layers. It is cheap to compare after each step. */
export interface PalfOutline
  extends Pick<PalfView, 'isActive' | 'isParked' | 'leader' | 'proposalId' | 'impaired'> {
  readonly isLeader: boolean;
  /** This is not compared. */
  readonly leaseUntil: MonoMs;
  /** The governing record, which is compared by identity. */
  readonly record: ConfigRecord;
}

/** Builds the view of a replica in its current role. */
export function palfView(
  replica: Replica,
  part: {
    readonly leadership: Leadership | undefined;
    /** The role last reported to the driver. */
    readonly isLeader: boolean;
    readonly isModeChanging: boolean;
    readonly leaseUntil: MonoMs;
    readonly stage: PalfStage;
  },
): PalfView {
  const { meta, log, lease, cutter, writingSince } = replica;
  const { leadership, isLeader, leaseUntil, stage } = part;
  const isLeading = leadership?.isLeading === true;
  const governing = leadership?.agreed ?? meta.durable.config;
  const { cutApplied } = meta.durable;
  const isCutWanted = compareVersions(meta.wanted.cutApplied, cutApplied) > 0;
  return {
    role: isLeader ? 'leader' : 'follower',
    stage,
    isActive: replica.now < leaseUntil,
    isHealthy: replica.isHealthy,
    leader: replica.leader,
    leaseUntil,
    promisedUntil: lease.isOpenEnded ? monoMs(Number.MAX_SAFE_INTEGER) : lease.until,
    isParked: lease.isOpenEnded,
    config: meta.durable.config,
    governing,
    promised: meta.durable.promised,
    accepted: meta.durable.accepted,
    impaired: meta.durable.impaired,
    lastCut: cutter.isBusy || isCutWanted ? null : cutApplied,
    peers: leadership?.peers.map(peer => peerView(peer)) ?? [],
    proposalId: isLeading ? leadership.proposal : meta.durable.promised,
    accessMode: governing.accessMode,
    modeVersion: governing.modeVersion,
    modeChanging: part.isModeChanging || (isLeader && !isLeading),
    base: meta.durable.base,
    checkpointLsn: meta.durable.checkpointLsn,
    committed: log.committed,
    flushed: log.flushed,
    maxLsn: log.maxLsn,
    maxScn: log.maxScn,
    history: cutHistory(log.history, log.committed.lsn),
    sealed: governing.sealed,
    pendingBytes: log.pendingBytes,
    pendingGroups: log.pendingGroups,
    writingSince: writingSince === Infinity ? null : monoMs(writingSince),
  };
}
