/** Names of the cluster parameters and arbitration states that the API and the views expose. */

/** The states of DBA_OB_TENANTS. The root service drives ENABLING and DISABLING to their end. */
export const arbitrationStates = ['DISABLED', 'ENABLING', 'ENABLED', 'DISABLING'] as const;

export type ArbitrationState = (typeof arbitrationStates)[number];

export const parameterNames = ['arbitration_timeout', 'arbitration_degradation_policy'] as const;

export type ParameterName = (typeof parameterNames)[number];
