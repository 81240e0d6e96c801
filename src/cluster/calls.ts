/** The table's section of calls between the root service and the servers, and of calls to join a cluster. */
import { z } from 'zod';
import { wakeStages } from '../api/operation-row.ts';
import type { TenantInfo } from '../api/tenant-types.ts';
import { rootCallMs, rootOrderMs, routedFindMs, routedVerbMs, tenantOpenMs } from '../base/limits.ts';
import {
  copyOrderSchema,
  copyRequestSchema,
  finishOrderSchema,
  protectOrderSchema,
  smallUploadSchema,
} from '../replica/creation/provisioner.ts';
import { replicaSpecSchema } from '../replica/lifecycle/local-replicas.ts';
import type { ReinstateResponse, RewindResponse } from '../replica/rejoin/reinstater.ts';
import { anything, atLeader, atRoot, atServer, CallTable, trusted } from '../rpc/call-table.ts';
import { nodeShape, ofTenant, tenantShape, versionShape } from '../rpc/node-body.ts';
import { clusterServerSchema } from './cluster-file.ts';
import { joinPlanSchema, serverDescriptionSchema } from './join/join-plan.ts';
import { arbitrationProbeTimeoutMs as probeMs } from './limits.ts';
import {
  reportResponseSchema,
  reportSchema,
  revisionSchema,
  topologyPageRequestSchema,
  topologyPageSchema,
} from './topology.ts';

const nodes = z.array(nodeShape);
const ofReplica = ofTenant.extend({ replicaId: z.int() });
/** `fence` identifies the observation of the stream on which a command is based. */
const fenced = ofTenant.extend({ fence: revisionSchema });
const change = z.discriminatedUnion('kind', [
  z.object({
    kind: z.enum(['add-learner', 'promote', 'demote', 'remove', 'set-arbiter', 'remove-arbiter']),
    node: nodeShape,
  }),
  z.object({ kind: z.literal('replace'), old: nodeShape, new: nodeShape }),
]);

/** A stream's state as its leader reports it. */
const streamLook = z.object({
  leader: nodeShape,
  version: versionShape,
  members: nodes,
  learners: nodes,
  degraded: nodes.default([]),
  arbiter: nodeShape.nullable().default(null),
  endLsn: z.int(),
  blockBytes: z.int(),
});
export type StreamLook = Readonly<z.output<typeof streamLook>>;

/** A replica on disk, whether it leads or not. */
const replicaLook = z.object({
  replicaId: z.int(),
  endLsn: z.int(),
  isImpaired: z.boolean(),
  leads: z.boolean(),
});
export type ReplicaLook = Readonly<z.output<typeof replicaLook>>;

const health = z.object({
  isFull: z.boolean(),
  /** The local replicas that accept log normally. */
  working: z.array(tenantShape).transform(ids => new Set(ids)),
});

const ofPlan = z.object({ planId: z.uuid() });
const admission = z.object({
  cluster: z.object({
    clusterId: z.uuid(),
    servers: z.array(clusterServerSchema).min(1),
    sysNodes: nodes.min(1),
  }),
  sealedKey: z.base64().max(512),
});

const prompt = { findMs: 0, timeoutMs: rootCallMs, repeatable: true };
const routed = { ...prompt, findMs: routedFindMs };
const opening = { findMs: tenantOpenMs, timeoutMs: tenantOpenMs, repeatable: true };

export const clusterCalls = new CallTable({
  'root.report': atRoot(prompt, reportSchema, reportResponseSchema),
  'root.topology': atRoot(prompt, topologyPageRequestSchema, topologyPageSchema),

  'replica.create': atServer(rootOrderMs, replicaSpecSchema, anything),
  // With `tenantGone`, the whole tenant is being dropped, including its leader.
  'replica.drop': atServer(
    rootOrderMs,
    ofReplica.extend({ tenantGone: z.boolean().default(false) }),
    anything,
  ),
  'replica.number': atServer(rootCallMs, ofReplica, anything),
  'replica.look': atServer(rootCallMs, ofTenant, replicaLook.nullable()),
  'stream.look': atLeader(prompt, fenced, streamLook),
  'stream.change': atServer(rootOrderMs, fenced.extend({ change, version: versionShape }), anything),
  'stream.transfer': atLeader(routed, ofTenant.extend({ to: nodeShape }), anything),

  'tenant.info': atLeader(routed, ofTenant, trusted<TenantInfo>()),
  'tenant.wake': atLeader(
    { findMs: rootCallMs, timeoutMs: rootOrderMs, repeatable: true },
    ofTenant.extend({ stage: z.enum(wakeStages) }),
    anything,
  ),
  'tenant.finish': atLeader(opening, finishOrderSchema, anything),
  'tenant.protect': atLeader(opening, protectOrderSchema, anything),
  'tenant.copy': atServer(
    routedVerbMs,
    copyOrderSchema.extend({ request: copyRequestSchema }),
    z.object({ incarnation: z.string(), pageBytes: z.int() }),
  ),
  'tenant.reinstate': atLeader(
    { ...routed, timeoutMs: routedVerbMs },
    ofTenant.extend({ planOnly: z.boolean(), source: z.string() }),
    trusted<ReinstateResponse>(),
  ),
  'tenant.rewind': atServer(
    routedVerbMs,
    copyOrderSchema.extend({ tenantId: tenantShape, source: z.string() }),
    trusted<RewindResponse>(),
  ),
  'upload.take': atServer(
    rootCallMs,
    z.object({ id: z.string() }),
    z.object({ upload: smallUploadSchema.nullable() }),
  ),

  'node.health': atServer(probeMs, anything, health),
  'node.hears': atServer(probeMs, anything, z.object({ nodes })),
  'node.arbiter': atServer(rootCallMs, anything, z.object({ active: z.boolean() })),
  // The names of the tenants that run statements there.
  'node.busy': atServer(rootCallMs, anything, z.array(z.string())),

  'join.describe': atServer(rootCallMs, anything, serverDescriptionSchema),
  'join.prepare': atServer(rootOrderMs, joinPlanSchema, anything),
  'join.commit': atServer(rootOrderMs, ofPlan, anything),
  'join.abandon': atServer(rootOrderMs, ofPlan, anything),
  'join.admit': atServer(rootOrderMs, admission, anything),
  'cluster.formerNodes': atServer(rootCallMs, anything, nodes),
});
