/**
 * The cluster topology that the root service sends to every server: servers, tenants and replica locations.
 * It is stale on a server that has lost contact with the root service. It does not include leaders, because
 * only a log stream itself knows its leader.
 */
import { z } from 'zod';
import { arbitrationStates } from '../api/cluster/parameters.ts';
import { serverEventsReportMax } from '../base/limits.ts';
import { addressShape, nodeShape, tenantShape } from '../rpc/node-body.ts';
import { arbitrationSettingsSchema, noArbitration } from './arbitration.ts';
import { clusterServerSchema } from './cluster-file.ts';

/** As DBA_OB_SERVERS shows it. INACTIVE: does not answer. DELETING: its replicas are moving away. */
const serverStatuses = ['ACTIVE', 'INACTIVE', 'DELETING'] as const;
export type ServerStatus = (typeof serverStatuses)[number];

const serverEntrySchema = clusterServerSchema.extend({
  /** A sequence number among all servers that ever belonged to the cluster. */
  id: z.int(),
  status: z.enum(serverStatuses),
  /** Microseconds since 1970, or null if the server is not stopped. */
  stopTime: z.int().nullable(),
  createTime: z.int(),
  startTime: z.int().nullable(),
  version: z.string().max(64),
  sqlAddress: addressShape.nullable(),
  peerAddress: addressShape.nullable(),
  httpAddress: addressShape.nullable(),
  /** The lease setting in its last heartbeat. Absent if this root service leader has received none. */
  leaseMs: z.int().optional(),
});
export type ServerEntry = Readonly<z.output<typeof serverEntrySchema>>;

const replicaPlaceSchema = z.object({
  node: nodeShape,
  type: z.enum(['F', 'R']),
  /** Marks a C replica, whose type is R. */
  columnstore: z.literal(true).optional(),
  replicaId: z.int(),
});

const tenantEntrySchema = z.object({
  tenantId: tenantShape,
  name: z.string().max(128),
  incarnation: z.string().max(128),
  status: z.enum(['CREATING', 'NORMAL', 'DROPPING']),
  locality: z.string(),
  previousLocality: z.string().nullable(),
  primaryZone: z.string(),
  arbitration: z.enum(arbitrationStates).default('DISABLED'),
  replicas: z.array(replicaPlaceSchema),
  /** See `base/succession.ts`. */
  supersedes: z.array(z.string()).optional(),
});
export type TenantEntry = Readonly<z.output<typeof tenantEntrySchema>>;

/** Orders topologies by the term of the root service that built them, then by number. */
export const revisionSchema = z.object({ epoch: z.int(), number: z.int() });
export type Revision = Readonly<z.output<typeof revisionSchema>>;

const topologySchema = z.object({
  revision: revisionSchema,
  clusterId: z.string(),
  /** The server that leads the root service. */
  root: nodeShape,
  /** The site's tenants without a stored rule bind a whole DOUBLE as an integer (`sql/whole-doubles.ts`). */
  bindsIntegers: z.literal(true).optional(),
  /** `tenants`: a restore or a failover is running. `standbys`: only new standbys are being copied. */
  receives: z.enum(['tenants', 'standbys']).optional(),
  arbitration: arbitrationSettingsSchema.default(noArbitration as z.output<typeof arbitrationSettingsSchema>),
  servers: z.array(serverEntrySchema),
  /** The tenants are ordered by id. */
  tenants: z.array(tenantEntrySchema),
});
export type Topology = Readonly<z.output<typeof topologySchema>>;

/** Whether a tenant has been created here, or has arrived. */
const hasTenants = ({ tenants }: Topology): boolean =>
  tenants.some(({ name, status }) => name !== 'sys' && status === 'NORMAL');

/**
 * Whether a credential that this site does not know may belong to a tenant that is still on its way. It must
 * not depend on the tenant that a client names, or the error would show which tenants exist.
 */
export const awaitsTenants = (topology: Topology | null): boolean =>
  topology === null || topology.receives !== undefined || !hasTenants(topology);

export const isNewer = (one: Revision, other: Revision): boolean =>
  one.epoch !== other.epoch ? one.epoch > other.epoch : one.number > other.number;

/** A server's description of itself in its heartbeat. */
const serverDescriptionSchema = clusterServerSchema.extend({
  version: z.string().max(64),
  startTime: z.int(),
  sqlAddress: addressShape.nullable(),
  peerAddress: addressShape.nullable(),
  httpAddress: addressShape.nullable(),
});
export type ServerDescription = Readonly<z.output<typeof serverDescriptionSchema>>;

const replicaReportSchema = z.object({
  tenantId: tenantShape,
  /** 0 for a replica that predates replica ids. */
  replicaId: z.int(),
  leads: z.boolean(),
  members: z.array(nodeShape),
  learners: z.array(nodeShape),
  degraded: z.array(nodeShape).default([]),
  arbiter: nodeShape.nullable().default(null),
  /** The replica is dormant and cannot vote yet. */
  isUnopened: z.boolean().optional(),
  /** The replica is cold, and `leads` means that it would be elected. */
  isCold: z.boolean().optional(),
});
export type ReplicaReport = Readonly<z.output<typeof replicaReportSchema>>;

const serverEventSchema = z.object({
  /** The event's origin. With `number`, it identifies the event across servers and repeated reports. */
  boot: z.string().min(1).max(64),
  number: z.int(),
  /** Microseconds since 1970. */
  time: z.int(),
  tenantId: tenantShape,
  module: z.string().max(64),
  event: z.string().max(64),
  detail: z.record(z.string().max(64), z.union([z.string().max(2048), z.number(), z.null()])),
});
/** Something that happened on a server, for DBA_OB_SERVER_EVENT_HISTORY. */
export type ServerEvent = Readonly<z.output<typeof serverEventSchema>>;

const replicaChangesSchema = z.object({
  /** The `number` of the report that this one continues, or null if it starts from no replicas. */
  after: z.int().nullable(),
  number: z.int(),
  changed: z.array(replicaReportSchema),
  gone: z.array(tenantShape),
  /** False if more changes follow at once. */
  isComplete: z.boolean(),
});
export type ReplicaChanges = Readonly<z.output<typeof replicaChangesSchema>>;

/** The heartbeat. `replicas` is null if another heartbeat is reporting them. */
export const reportSchema = z.object({
  server: serverDescriptionSchema,
  leaseMs: z.int(),
  replicas: replicaChangesSchema.nullable(),
  /** The revision of the server's topology. */
  revision: revisionSchema.nullable(),
  /** The events that the root service has not received yet, oldest first. */
  events: z.array(serverEventSchema).max(serverEventsReportMax),
});
export type Report = Readonly<z.output<typeof reportSchema>>;

export const topologyPageSchema = z.object({
  /** The topology that the changes are relative to, or null for an empty one. */
  base: revisionSchema.nullable(),
  head: topologySchema.omit({ tenants: true }),
  tenants: z.array(tenantEntrySchema).readonly(),
  removed: z.array(tenantShape).readonly(),
  /** The `after` of the next page, or null on the last page. */
  next: z.int().nullable(),
});
export type TopologyPage = Readonly<z.output<typeof topologyPageSchema>>;

export const topologyPageRequestSchema = z.object({
  base: revisionSchema.nullable(),
  revision: revisionSchema,
  after: z.int(),
});
export type TopologyPageRequest = Readonly<z.output<typeof topologyPageRequestSchema>>;

/** `isTaken` is false if the root service lacks the report that the replica changes continue. */
export const reportResponseSchema = z.object({ isTaken: z.boolean(), page: topologyPageSchema.nullable() });
export type ReportResponse = Readonly<z.output<typeof reportResponseSchema>>;
