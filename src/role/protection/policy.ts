/** Applies a pairing's protection policy to one primary. Pure. Must never change an exempt tenant's mode. */
import {
  isSameSetting,
  originOf,
  type ProtectionGoal,
  type ProtectionSetting,
  settingOf,
  type StandbyId,
  strengthOf,
  wantsStandby,
} from './record.ts';

export interface ProtectionPolicy extends ProtectionGoal {
  readonly timeoutMs: number;
  readonly provisionalReads: boolean;
}

export interface Inheritance {
  /** The tenant's standby at the paired site. */
  readonly standby: StandbyId;
  /** Without a policy, the standby only replaces the one that a pending mode waits for, or a lost one. */
  readonly policy?: ProtectionPolicy;
  /** The ids of the sites that an operator has declared lost. */
  readonly lost?: readonly string[] | undefined;
}

/** Returns null if unchanged. A stronger mode becomes pending, so no commit waits for a lagging standby. */
export function inherited(
  stored: ProtectionSetting,
  { standby, policy, lost = [] }: Inheritance,
): ProtectionSetting | null {
  const changed = (change: Partial<ProtectionSetting>): ProtectionSetting | null => {
    const setting = { ...settingOf(stored), ...change, standby };
    return (wantsStandby(stored) || wantsStandby(setting)) && !isSameSetting(stored, setting)
      ? setting
      : null;
  };
  const mayMove = stored.mode === 'maximum-performance' || lost.some(site => site === stored.standby?.site);
  if (policy === undefined) return mayMove ? changed({}) : null;
  if (originOf(stored) === 'tenant') return null;
  const { mode, maxLagMs, timeoutMs, provisionalReads } = policy;
  const goal = { mode, maxLagMs };
  const change = strengthOf(goal) > strengthOf(stored) ? { pending: goal } : { ...goal, pending: undefined };
  return changed({ ...change, timeoutMs, provisionalReads });
}
