/** Names of the cluster parameters and arbitration states that the API and the views expose. */

/** As DBA_OB_TENANTS shows it. ENABLING, DISABLING: a change is in progress, driven by the root service leader. */
export const arbitrationStates = ['DISABLED', 'ENABLING', 'ENABLED', 'DISABLING'] as const;

export type ArbitrationState = (typeof arbitrationStates)[number];

export const parameterNames = ['arbitration_timeout', 'arbitration_degradation_policy'] as const;

export type ParameterName = (typeof parameterNames)[number];
