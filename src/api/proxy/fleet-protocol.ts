/**
 * The messages between a proxy's supervisor and the site that manages it. The proxy makes every request: it
 * reports its status, and the response, which waits for news, has its configuration and commands. Unknown
 * fields are ignored.
 *
 * A sealed text is encrypted with the site's proxy key. No message carries code or a path.
 */
import { z } from 'zod';

/** POST. `proof` shows the proxy key. */
export const fleetSyncPath = '/api/v1/routes/fleet';
/** POST with a join token in the body. */
export const fleetJoinPath = '/api/v1/routes/fleet-join';
/** The longest that the site holds a sync request. */
export const fleetSyncWaitMs = 2_000;
export const fleetClustersMax = 64;
export const proxyVersionsMax = 64;
export const proxyCommandsMax = 16;

const text = z.string().min(1).max(300);
const count = z.int().min(0);
const parameters = z.record(text, z.unknown());

export const clusterAccessSchema = z.object({
  id: text,
  urls: z.array(text).min(1).max(128),
  token: text,
  key: text,
});
export type ClusterAccess = z.output<typeof clusterAccessSchema>;

const connectableSchema = z.object({
  id: text,
  name: text,
  /** A sealed `ClusterAccess`; null if the proxies have it in their files. */
  access: z.string().nullable(),
});
export type ConnectableCluster = z.output<typeof connectableSchema>;

/** What a fleet sets in place of the proxy's file. */
export const assignmentSchema = z.object({
  /** The tag changes whenever another field does. */
  tag: text,
  parameters,
  clusters: z.array(connectableSchema).max(fleetClustersMax),
});
export type Assignment = z.output<typeof assignmentSchema>;

const commandSchema = z.discriminatedUnion('kind', [
  /** `login`: a sealed `CheckLogin` */
  z.object({ kind: z.literal('restart'), version: text, login: z.string().nullable() }),
  z.object({ kind: z.literal('stop') }),
  z.object({ kind: z.literal('load'), minutes: count }),
  z.object({ kind: z.literal('traffic'), minutes: count, tenant: text.nullable() }),
]);
export type ProxyCommand = z.output<typeof commandSchema>;

export const checkLoginSchema = z.object({ user: text, password: z.string().max(256) });
export type CheckLogin = z.output<typeof checkLoginSchema>;

const statusSchema = z.object({
  name: text,
  address: text,
  version: text,
  installed: z.array(text).max(proxyVersionsMax),
  workers: count,
  sessions: count,
  /** The values in effect. */
  parameters,
  clusters: z.array(connectableSchema.omit({ access: true })).max(fleetClustersMax),
  /** The tag of the assignment in effect. */
  tag: text.nullable(),
});
export type ProxyStatus = z.output<typeof statusSchema>;

export const syncRequestSchema = z.object({
  /** The proxy's name, sealed. */
  proof: z.string().max(2_000),
  status: statusSchema,
  /** The ids of the commands that it is running. */
  running: z.array(text).max(proxyCommandsMax),
  results: z
    .array(z.object({ id: text, value: z.unknown(), error: z.string().nullable() }))
    .max(proxyCommandsMax),
});
export type SyncRequest = z.output<typeof syncRequestSchema>;

export const syncResponseSchema = z.object({
  /** Null if the proxy is in no fleet. */
  assignment: assignmentSchema.nullable(),
  /** Commands are repeated until the proxy names them in a request. */
  commands: z.array(z.object({ id: text, command: commandSchema })),
});
export type SyncResponse = z.output<typeof syncResponseSchema>;

export const joinRequestSchema = z.object({ joinToken: text });
export const joinResponseSchema = z.object({ fleet: text, name: text, siteId: text, token: text, key: text });
export type JoinResponse = z.output<typeof joinResponseSchema>;
