/** How the root service creates or opens a tenant on a server, beyond managing its replica. */
import { z } from 'zod';
import type { Progress } from '../../api/tenant-types.ts';
import { wallMicros } from '../../base/scalars.ts';
import { modesByStrength } from '../../role/protection/record.ts';
import { tenantShape } from '../../rpc/node-body.ts';
import type { StoredTenant } from '../../sys/sys-store.ts';

/** The placement that an operator requested. Null means the cluster's default, or no change. */
export interface TenantPlace {
  readonly locality: string | null;
  readonly primaryZone: string | null;
  /** Whether the tenant uses the arbitration service. */
  readonly arbitration: boolean | null;
}

/** Whether an adopted tenant enforces foreign keys, if the caller has said so. */
const foreignKeys = z.enum(['on', 'off']).optional();

/** The source of a copy, as the operator gave it. It may contain a password. */
export const copyRequestSchema = z.discriminatedUnion('kind', [
  /** A LOG_RESTORE_SOURCE, which is copied and then followed. */
  z.object({ kind: z.literal('standby'), source: z.string() }),
  /** An upload, which becomes a primary on the server that has it. */
  z.object({
    kind: z.literal('adopt'),
    id: z.string(),
    node: z.string(),
    rootPassword: z.string(),
    foreignKeys,
  }),
  /** An archive, which is copied up to an SCN or to its end, and not followed. */
  z.object({ kind: z.literal('restore'), from: z.string(), untilScn: z.int().nullable() }),
]);
export type CopyRequest = Readonly<z.output<typeof copyRequestSchema>>;

export const copyOrderSchema = z.object({
  record: z.object({
    id: tenantShape,
    name: z.string(),
    incarnation: z.string(),
    createTime: z
      .int()
      .min(0)
      .transform(value => wallMicros(value)),
    pageBytes: z.int(),
    status: z.enum(['CREATING', 'NORMAL', 'DROPPING']),
  }),
  replicaId: z.int(),
});

export const finishOrderSchema = z.object({
  tenantId: tenantShape,
  autoVacuum: z.boolean().default(false),
  collation: z.string().max(64).optional(),
  dialect: z.enum(['mysql', 'sqlite']).optional(),
  /** The file of a `SmallUpload` that the tenant adopts. */
  database: z.string().optional(),
  foreignKeys,
  rootPassword: z.string(),
});
export type FinishOrder = z.output<typeof finishOrderSchema>;

export const protectOrderSchema = z.object({
  tenantId: tenantShape,
  setting: z.object({
    mode: z.enum(modesByStrength),
    maxLagMs: z.int().nullable(),
    timeoutMs: z.int(),
    provisionalReads: z.boolean(),
    standby: z.object({ site: z.string(), tenant: z.string() }),
  }),
});
export type ProtectOrder = z.output<typeof protectOrderSchema>;

/** `database` is the whole file, as base64. */
export const smallUploadSchema = z.object({ database: z.string(), pageBytes: z.int() });
export type SmallUpload = z.output<typeof smallUploadSchema>;

export interface Provisioner {
  /** Resolves when the tenant, which this server leads, accepts writes and has its users. Idempotent. */
  finish(order: FinishOrder): Promise<void>;
  /** Gives a finished tenant, which this server leads, the mode of its site's policy. Idempotent. */
  protect(order: ProtectOrder): Promise<void>;
  /** Consumes an upload that fits one request. Returns null for a larger one, which stays. */
  takeSmallUpload(id: string): Promise<SmallUpload | null>;
  /** Makes the one replica of a tenant from a copy, with its rows in the sys tenant. */
  copy(
    record: StoredTenant,
    replicaId: number,
    request: CopyRequest,
    progress: Progress,
  ): Promise<Pick<StoredTenant, 'incarnation' | 'pageBytes'>>;
}
