/**
 * Divides a server's file descriptors and memory between databases and client connections. Pure.
 *
 * Each stops short of the limit, because logs, checkpoints and the other servers must always find a
 * descriptor. Connections stop earlier than databases, so that those who are connected can be served.
 */
import {
  connectionsAlwaysAdmitted,
  databaseDescriptors,
  databasesAlwaysAdmitted,
  descriptorReserve,
  memoryShares,
} from './limits.ts';
import { bytesText } from './quantities.ts';

export interface Usage {
  readonly used: number;
  readonly limit: number;
}

export interface Resources {
  /** Null where the system does not tell. */
  readonly descriptors: Usage | null;
  readonly memory: Usage;
  /** Processes and threads. Null without a limit, and undefined where they were not measured. */
  readonly tasks?: Usage | null;
}

/** Describes the shortage if fewer than that many reserves would be free after `more` descriptors. */
function lackOfDescriptors({ descriptors }: Resources, reserves: number, more = 0): string | null {
  if (descriptors === null) return null;
  const { used, limit } = descriptors;
  const { share, min, max } = descriptorReserve;
  const reserve = Math.min(max, Math.max(min, limit * share));
  return used + more + reserves * reserve > limit ? `file descriptors (${used} of ${limit} in use)` : null;
}

const lackOfMemory = ({ memory: { used, limit } }: Resources, share: number): string | null =>
  used > limit * share ? `memory (${bytesText(used)} of ${bytesText(limit)} in use)` : null;

/** Whether idle databases should close early, once that many more have opened. */
export const isTight = (resources: Resources, databases = 0): boolean =>
  (lackOfDescriptors(resources, 2, databases * databaseDescriptors) ??
    lackOfMemory(resources, memoryShares.tight)) !== null;

/** What is missing for a new tenant, which takes some memory for good, or null. */
export const lackForTenant = (resources: Resources): string | null =>
  lackOfMemory(resources, memoryShares.full);

/** A process may not return the memory that it frees, so a few databases open without any. */
export const lackForDatabase = (resources: Resources, databases: number): string | null =>
  lackOfDescriptors(resources, 1, databaseDescriptors) ??
  (databases < databasesAlwaysAdmitted ? null : lackForTenant(resources));

/** The descriptors of open databases count as free in part, because those databases can close. */
export const lackForConnection = (
  resources: Resources,
  databases: number,
  connections: number,
): string | null =>
  lackOfDescriptors(resources, 0.5) ??
  lackOfDescriptors(resources, 2, -databases * databaseDescriptors) ??
  (connections < connectionsAlwaysAdmitted ? null : lackOfMemory(resources, memoryShares.critical));
