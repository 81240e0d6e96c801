/** Opens a replica's log stream in the data directory, as a member of its cluster. */
import type { ConfigVersion, LogPosition } from '../../base/log-access.ts';
import { type LogStreamId, logStreamId, type NodeId } from '../../base/scalars.ts';
import type { Urgency } from '../../base/urgency.ts';
import { LogStream } from '../../logstream/log-stream.ts';
import type { LateOpen, RebuildNeed, RoleChange } from '../../logstream/log-stream-options.ts';
import type { InitialLog } from '../../standby/create-standby.ts';
import type { StoredTenant } from '../../sys/sys-store.ts';
import type { ReplicaHost } from '../host.ts';
import { logReleaseMs } from '../limits.ts';
import { tenantPaths } from './tenant-paths.ts';

export const sysLogStream: LogStreamId = logStreamId(1);
export const userLogStream: LogStreamId = logStreamId(1001);

/** The tenant that a replica belongs to, which is enough to reopen it. */
export type ReplicaIdentity = Pick<StoredTenant, 'id' | 'name' | 'incarnation' | 'pageBytes'>;

/** The settings with which a log is opened. Only a new one takes its membership and block size from here. */
export interface ReplicaBirth {
  /** The initial membership. */
  readonly birth: {
    readonly members: readonly NodeId[];
    readonly learners: readonly NodeId[];
    /** The agreed version, if the replica joins an existing stream. */
    readonly since?: ConfigVersion | undefined;
  };
  /** The block size is the same in all replicas. */
  readonly blockBytes: number;
  /** The initial election priority. Lower is preferred. */
  readonly priority: number;
  /** Set if the replica was dormant. */
  readonly late?: LateOpen;
}

export interface ReplicaLogOptions {
  /** Set for a new log that does not begin at LSN 0. */
  readonly initial?: InitialLog;
  readonly birth?: ReplicaBirth;
  readonly urgency?: Urgency;
  readonly onRole?: (change: RoleChange) => void;
  readonly onSuccessor?: (node: NodeId, mayStay: boolean) => void;
  readonly onRebuild?: (need: RebuildNeed) => void;
  readonly onCutBack?: (to: LogPosition) => void;
}

export function openReplicaLog(
  host: ReplicaHost,
  tenant: Pick<ReplicaIdentity, 'id' | 'incarnation' | 'name'>,
  stream: LogStreamId,
  options: ReplicaLogOptions = {},
): Promise<LogStream> {
  const { cluster, settings } = host;
  const { initial, birth, onRole, onSuccessor, onRebuild, onCutBack } = options;
  const spreadsFirstLeaders = stream === userLogStream;
  let role: RoleChange['role'] = 'follower';
  return LogStream.open({
    disk: host.disk,
    clock: host.clock,
    directory: tenantPaths(host.dataDirectory, tenant.id).log,
    stream,
    incarnation: tenant.incarnation,
    limits: {
      blockBytes: initial?.blockBytes ?? birth?.blockBytes ?? settings.blockBytes,
      get diskBytesMax() {
        return settings.logDiskBytesMax;
      },
    },
    self: host.self,
    key: { tenantId: tenant.id, stream },
    lastClose: cluster?.lastClose,
    ...(cluster && {
      net: cluster.links,
      timing: { ...cluster.timing, spreadsFirstLeaders },
      services: cluster.services,
    }),
    durableEnds: host.durableEnds,
    urgency: options.urgency,
    releaseAfterMs: logReleaseMs,
    ...(initial === undefined
      ? {}
      : {
          initialPosition: initial.position,
          initialCheckpointLsn: initial.checkpointLsn,
          initialHistory: initial.proposalHistory,
          initialAccessMode: 'RAW_WRITE' as const,
        }),
    ...(birth === undefined
      ? {}
      : { initialConfig: birth.birth, priority: birth.priority, late: birth.late }),
    onRole: change => {
      // A leader reports its role again with each new proposal.
      if (change.role === 'leader' && role !== 'leader') host.observer.electionWon();
      ({ role } = change);
      onRole?.(change);
    },
    ...(onSuccessor === undefined ? {} : { onSuccessor }),
    ...(onRebuild === undefined ? {} : { onRebuild }),
    ...(onCutBack === undefined ? {} : { onCutBack }),
    onFatal: host.onFatal,
    logger: host.logger.child({ tenant: tenant.name }),
  });
}

/** Opens the log of a user tenant that is being created here, and has no other replica yet. */
export const openUserLog = (
  host: ReplicaHost,
  tenant: Pick<ReplicaIdentity, 'id' | 'incarnation' | 'name'>,
  initial?: InitialLog,
): Promise<LogStream> =>
  openReplicaLog(host, tenant, userLogStream, initial === undefined ? {} : { initial });
