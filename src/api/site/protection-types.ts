/** The arguments and the result of the operations on protection modes. */
import { z } from 'zod';
import type {
  DegradedInterval,
  ProtectionLevel,
  ProtectionMode,
  ProtectionSetting,
} from '../../role/protection/record.ts';

export const protectionModes = [
  'maximum-performance',
  'maximum-availability',
  'maximum-protection',
  'bounded-rpo',
] as const satisfies readonly ProtectionMode[];

export interface ProtectionOrder {
  /** `maximum-performance` with `maxLagMs` means `bounded-rpo` */
  readonly mode: ProtectionMode;
  readonly maxLagMs?: number | undefined;
  /** If omitted, the timeout is unchanged. */
  readonly timeoutMs?: number | undefined;
  /** If omitted, the setting is unchanged. */
  readonly provisionalReads?: boolean | undefined;
  /** The id of the standby's site. Required only if several standbys qualify. */
  readonly standby?: string | undefined;
}

export interface ProtectionInfo extends Pick<ProtectionSetting, 'pending' | 'origin' | 'provisionalReads'> {
  readonly mode: ProtectionMode;
  /** The level currently in effect. */
  readonly level: ProtectionLevel;
  readonly maxLagMs: number | null;
  readonly timeoutMs: number;
  /** At a primary, the site that commits wait for. */
  readonly standby: string | null;
  /** The standby's login user. Present at a primary whose commits wait for a connected standby. */
  readonly standbyUser?: string;
  /** Present at a standby that is connected to a primary whose commits wait for it. */
  readonly isAwaited?: true;
  readonly degraded: readonly DegradedInterval[];
  /** The age of the oldest reply that is waiting for the standby. */
  readonly waitedMs: number;
  /** A problem that needs an operator's attention, or null. */
  readonly problem: string | null;
}

/** A mode or level as OceanBase's views spell it. */
export const protectionName = (level: ProtectionLevel = 'maximum-performance'): string =>
  level.replaceAll('-', ' ').toUpperCase();

export const protectionTimeoutMs = { min: 1_000, max: 1_200_000 } as const;

/** The arguments that a tenant's mode and a pairing's policy have in common. */
export const protectionInput = {
  mode: z.enum(protectionModes),
  maxLagMs: z.int().min(10).max(86_400_000).optional(),
  timeoutMs: z.int().min(protectionTimeoutMs.min).max(protectionTimeoutMs.max).optional(),
  provisionalReads: z.boolean().optional(),
};
