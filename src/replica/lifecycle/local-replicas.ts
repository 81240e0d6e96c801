/**
 * The interface through which root service commands open and close the replicas of one server. Commands are
 * authorised before they reach it.
 */
import { z } from 'zod';
import type { TenantInfo } from '../../api/tenant-types.ts';
import type { ConfigVersion, LogState } from '../../base/log-access.ts';
import { type NodeId, type TenantId, wallMicros } from '../../base/scalars.ts';
import type { ArbitrationNews, ConfigChange } from '../../palf/inputs.ts';
import { nodeShape, tenantShape, versionShape } from '../../rpc/node-body.ts';

/** Describes a replica fully enough to create and open it without contacting another node. */
export const replicaSpecSchema = z.object({
  /** The id is above that of every earlier replica of any tenant. */
  replicaId: z.int().min(0),
  tenant: z.object({
    id: tenantShape,
    name: z.string().min(1).max(128),
    incarnation: z.string().min(1).max(128),
    createTime: z
      .int()
      .min(0)
      .transform(value => wallMicros(value)),
    pageBytes: z.int(),
  }),
  /** The block size is the same in all replicas of a log. */
  blockBytes: z.int(),
  /** The election priority. Lower is preferred. */
  priority: z.int(),
  /**
   * The initial membership of the log. The replica is a voter of a new stream, or a learner that a leader
   * brings up to date with the log and all changes after `since`; the server may have had a replica of that
   * log before.
   */
  birth: z.object({
    members: z.array(nodeShape).min(1),
    learners: z.array(nodeShape),
    since: versionShape.optional(),
  }),
});
export type ReplicaSpec = Readonly<z.output<typeof replicaSpecSchema>>;

export interface LocalReplica {
  readonly tenantId: TenantId;
  /** 0 for a replica that predates replica ids. */
  readonly replicaId: number;
  readonly blockBytes: number;
  /** Why the replica failed to open. It then takes part in nothing. */
  readonly failure: TenantInfo['failure'];
  /** Set if an open replica has a damaged page. */
  readonly damage?: TenantInfo['failure'];
  /** The replica waits to be opened after a start, or for its turn to elect a leader. */
  readonly isDormant?: boolean;
  readonly wasJustCold?: boolean;
  /** Set while it is cold. The server that would be elected then stands in for the leader in all reports. */
  readonly cold?: { readonly speaker: NodeId; readonly speaks: boolean };
  state(): LogState;
  /** Throws OBS_LOG_*. */
  changeConfig(change: ConfigChange, expected: ConfigVersion): Promise<ConfigVersion>;
  transfer(to: NodeId): Promise<void>;
  setPriority(priority: number): void;
  /** Recycles all unneeded log, because disk space is low. */
  recycle(): void;
  /** Passes on the inputs for a leader's decisions to degrade and upgrade members. */
  inform(news: ArbitrationNews): void;
}

export interface LocalReplicas {
  find(tenant: TenantId): LocalReplica | undefined;
  all(): readonly LocalReplica[];
  ids(): readonly TenantId[];
  /** Called when a command needs the leader. Opens the replica if dormant and prioritises its election. */
  want?(tenant: TenantId): void;
  /**
   * Returns a function for a periodic task. Each call of it gives the replicas that were opened or removed,
   * or whose role, leader, lease or membership changed, since the previous call, and a few of the others in
   * rotation.
   */
  changes(): () => Iterable<TenantId>;
  /** Calls `listener` at each such change, for a task that must not miss a state that lasts only briefly. */
  onChange(listener: (tenant: TenantId) => void): void;
  /** Creates and opens a replica, replacing one with a lower id. Does nothing if that id already exists. */
  create(spec: ReplicaSpec): Promise<void>;
  /** Cancels the copy that is creating this replica, if any, and resolves when it has stopped. */
  endCopy(tenant: TenantId, replicaId: number): Promise<void>;
  /** Closes a replica and removes its files. */
  drop(tenant: TenantId): Promise<void>;
  /** Assigns an id to a replica that predates replica ids. */
  number(tenant: TenantId, replicaId: number): Promise<void>;
}
