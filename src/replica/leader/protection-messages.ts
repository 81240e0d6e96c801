/**
 * The protection poll: a standby asks its source over the connection that it pulls on, and the source holds
 * the request until it has news or a lease is due for renewal. Unknown fields are ignored.
 */
import { z } from 'zod';
import { controlTextLengthMax } from '../../base/limits.ts';
import { roleEpoch } from '../../base/scalars.ts';
import { groupDefinition } from '../../codec/peer-message.ts';
import { modesByStrength } from '../../role/protection/record.ts';

export const protectionOp = 'protection';

const whole = z.int().min(0);
/** Identifies a reply: the leadership that sent it, and its number there. */
const stamp = z.object({ leader: z.string().max(64), serial: whole });

export const protectionRequest = z.object({
  /** The last reply on this connection, which the standby has acted on. */
  taken: stamp.extend({ state: z.string().max(256) }).nullable(),
  /** Why commits cannot wait for this standby, or null. */
  obstacle: z.string().max(controlTextLengthMax).nullable(),
  /** The standby's server is stopping, and its site has no other. */
  isLeaving: z.boolean().optional(),
});
export type ProtectionRequest = z.output<typeof protectionRequest>;

const standby = z.object({ site: z.string().max(64), tenant: z.string().max(128) });
const epoch = whole.transform(roleEpoch);
const goal = z.object({ mode: z.enum(modesByStrength), maxLagMs: whole.min(1).nullable() });
const setting = goal.extend({
  timeoutMs: whole.min(1),
  pending: goal.optional(),
  origin: z.enum(['tenant', 'policy']).optional(),
  provisionalReads: z.boolean().optional(),
});
const promise = z.object({ enrolment: z.string().max(64), standby, maxLagMs: whole, epoch, version: whole });

export const protectionReply = stamp.extend({
  ...setting.shape,
  /** An opaque value. The source replies at once if its own differs. */
  state: z.string().max(256),
  level: z.enum([...modesByStrength, 'resynchronization', 'pre-maximum-performance']),
  epoch,
  /** Commits wait for this standby rather than another. */
  isChosen: z.boolean(),
  lease: z.object({ ms: whole, floorLsn: whole }).nullable(),
  /** The tenant's group, which the standby stores like the setting. */
  group: groupDefinition.optional(),
  /** Only with automatic failover. */
  promise: promise.extend({ floorLsn: whole.nullable(), confirmedLsn: whole.optional() }).optional(),
});
export type ProtectionReply = z.output<typeof protectionReply>;

/** For a cold tenant, the site poll between the root services carries this instead. */
export const coldProtection = setting.extend({
  standby: standby.nullable(),
  lease: z.object({ standby, ms: whole }).nullable(),
  promise: promise.optional(),
});
