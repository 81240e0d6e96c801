/** The table's section of calls to an arbiter. It is in the highest layer that both of their ends import. */
import { z } from 'zod';
import { rootCallMs } from '../base/limits.ts';
import { anything, atServer, CallTable, trusted } from './call-table.ts';
import { nodeShape, tenantShape } from './node-body.ts';

/** The arbiter's identity, which the root service checks before it adopts it. */
export const arbiterDescriptionSchema = z.object({
  format: z.literal('obstandby-arbiter'),
  nodeId: nodeShape,
  version: z.string(),
  clusterName: z.string(),
  /** The cluster that adopted it, or null if none has. */
  clusterId: z.string().nullable(),
  streams: z.int(),
});
export type ArbiterDescription = Readonly<z.output<typeof arbiterDescriptionSchema>>;

const adoption = z.object({
  clusterId: z.string().min(1),
  /** The lease of the root service's leader, which is the arbiter's minimum silence after a restart. */
  leaseMs: z.int().min(1),
});
export type Adoption = Readonly<z.output<typeof adoption>>;

const stream = z.object({
  key: z.object({ tenantId: tenantShape, stream: z.int() }),
  image: z.object({ self: nodeShape, promised: z.int(), config: z.unknown() }),
});

export const arbiterCalls = new CallTable({
  // The caller validates these two responses, to tell an operator that the address is not an arbiter's.
  'arbiter.describe': atServer(rootCallMs, anything, trusted<ArbiterDescription>()),
  'arbiter.adopt': atServer(rootCallMs, adoption, trusted<ArbiterDescription>()),
  'arbiter.release': atServer(rootCallMs, z.object({ clusterId: z.string() }), anything),
  'arbiter.forget': atServer(rootCallMs, z.object({ tenants: z.array(z.int()) }), anything),
  'arbiter.streams': atServer(
    rootCallMs,
    z.object({ after: z.int() }),
    z.object({ streams: z.array(stream) }),
  ),
  'arbiter.hears': atServer(rootCallMs, anything, z.object({ nodes: z.array(nodeShape) })),
});
