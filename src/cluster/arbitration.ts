/**
 * The cluster's state of the arbitration service: one arbiter, the tenants that use it, and the parameters
 * that control when a replica is degraded. Contains only types and rules, and makes no decisions.
 */
import { z } from 'zod';
import type { ParameterName } from '../api/cluster/parameters.ts';
import { parseDuration } from '../base/duration.ts';
import { ObError } from '../base/errors.ts';
import { arbitratedReplicas } from '../base/limits.ts';
import { sysTenantId } from '../base/scalars.ts';
import { arbitrationTimeoutMsMin, palfSettingsDefault } from '../palf/settings.ts';
import { addressShape, nodeShape } from '../rpc/node-body.ts';
import { arbitrationTimeoutMsMax } from './limits.ts';

export const degradationPolicies = ['LS_POLICY', 'CLUSTER_POLICY'] as const;

const arbiterPlaceSchema = z.object({ nodeId: nodeShape, address: addressShape });
export type ArbiterPlace = Readonly<z.output<typeof arbiterPlaceSchema>>;

/** The settings that every server receives, and stores for when the root service is unreachable. */
export const arbitrationSettingsSchema = z.object({
  arbiter: arbiterPlaceSchema.nullable(),
  /** The replaced arbiters whose vote a log stream may still need. */
  replaced: z.array(arbiterPlaceSchema).default([]),
  policy: z.enum(degradationPolicies),
  /** The tenants that have their own timeout. */
  timeouts: z.array(z.object({ tenantId: z.int(), timeoutMs: z.int() })),
});
export type ArbitrationSettings = Readonly<z.output<typeof arbitrationSettingsSchema>>;

export const noArbitration: ArbitrationSettings = {
  arbiter: null,
  replaced: [],
  policy: palfSettingsDefault.degradationPolicy,
  timeouts: [],
};

/**
 * Returns how long a tenant waits before it degrades a replica. The sys tenant waits at most the default:
 * while it waits for a lost server, no tenant's timeout can be lowered.
 */
export function timeoutMsOf({ timeouts }: ArbitrationSettings, tenant: number): number {
  const { arbitrationTimeoutMs: byDefault } = palfSettingsDefault;
  const timeoutMs = timeouts.find(({ tenantId }) => tenantId === tenant)?.timeoutMs ?? byDefault;
  return tenant === sysTenantId ? Math.min(timeoutMs, byDefault) : timeoutMs;
}

export const isArbitrable = (fullReplicas: number): boolean => arbitratedReplicas.includes(fullReplicas);

/** The value as it is stored and shown. Throws OBS_PARAMETER_VALUE. */
export function checkedParameter(name: ParameterName, value: string): string {
  const wrong = (wanted: string): ObError => new ObError('OBS_PARAMETER_VALUE', { name, value, wanted });
  if (name === 'arbitration_degradation_policy') {
    const policy = degradationPolicies.find(known => known === value.toUpperCase());
    if (policy === undefined) throw wrong(degradationPolicies.join(' or '));
    return policy;
  }
  const ms = parseDuration(value);
  if (ms === null || ms < arbitrationTimeoutMsMin || ms > arbitrationTimeoutMsMax)
    throw wrong(
      `expected a duration from ${arbitrationTimeoutMsMin / 1000}s to ${arbitrationTimeoutMsMax / 86_400_000}d, such as 5s`,
    );
  return `${ms}ms`;
}
