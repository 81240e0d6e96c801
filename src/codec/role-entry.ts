/**
 * The body of a role entry: a tenant's role change, written into its own log so that every copy of the log
 * carries it (W5). Versioned JSON; unknown fields are ignored. Decoding never throws on untrusted bytes.
 */
import { assert } from '../base/assert.ts';
import { type Lsn, lsn, type RoleEpoch, roleEpoch, type Scn, scn } from '../base/scalars.ts';
import { roleEntryBytesMax } from './limits.ts';
import { type Problem, problem } from './untrusted-input.ts';
import { parseJson } from './json-bytes.ts';

const roleEntryVersion = 1;

type RoleEvent =
  /** The first entry of a primary. It begins a new epoch. */
  | 'opened'
  /** The last entry of a primary before a switchover. */
  | 'sealed'
  /** The first entry of a primary whose switchover was rolled back. It also begins a new epoch. */
  | 'reopened';

export interface RoleEntry {
  readonly event: RoleEvent;
  readonly epoch: RoleEpoch;
  /** The site that wrote it. */
  readonly site: string;
  /** The id of the switchover or failover; empty for the first epoch. */
  readonly operationId: string;
  /** For `sealed`, the site that may become primary next. */
  readonly target?: string;
  /** For `sealed`, whether the target's journal or the archive chain decides if the target was promoted. */
  readonly arbiter?: 'network' | 'archive';
  /** For `opened`, the end of the inherited log. */
  readonly cutLsn?: Lsn;
  readonly cutScn?: Scn;
}

export function encodeRoleEntry(entry: RoleEntry): Uint8Array {
  const bytes = Buffer.from(JSON.stringify({ version: roleEntryVersion, ...entry }), 'utf8');
  assert(bytes.length <= roleEntryBytesMax, 'a role entry keeps to its size limit');
  return bytes;
}

export function decodeRoleEntry(bytes: Uint8Array): RoleEntry | Problem {
  if (bytes.length > roleEntryBytesMax) return problem('a role entry is larger than the limit');
  const value = parseJson(bytes);
  if (value === undefined) return problem('a role entry is not JSON');
  if (typeof value !== 'object' || value === null) return problem('a role entry is not an object');
  const raw = value as Record<string, unknown>;
  if (raw['version'] !== roleEntryVersion)
    return problem(`the role entry has version ${String(raw['version'])}, not ${roleEntryVersion}`);
  const { event, epoch, site, operationId, target, arbiter, cutLsn, cutScn } = raw;
  if (event !== 'opened' && event !== 'sealed' && event !== 'reopened') return problem('unknown role event');
  if (!isWhole(epoch) || typeof site !== 'string' || typeof operationId !== 'string')
    return problem('a role entry lacks its epoch, site or operation');
  if (target !== undefined && typeof target !== 'string') return problem('the target is not a string');
  if (arbiter !== undefined && arbiter !== 'network' && arbiter !== 'archive')
    return problem('unknown arbiter');
  if (cutLsn !== undefined && !isWhole(cutLsn)) return problem('the fork point has an invalid LSN');
  if (cutScn !== undefined && !isWhole(cutScn)) return problem('the fork point has an invalid SCN');
  return {
    event,
    epoch: roleEpoch(epoch),
    site,
    operationId,
    ...(target === undefined ? {} : { target }),
    ...(arbiter === undefined ? {} : { arbiter }),
    ...(cutLsn === undefined ? {} : { cutLsn: lsn(cutLsn) }),
    ...(cutScn === undefined ? {} : { cutScn: scn(cutScn) }),
  };
}

const isWhole = (value: unknown): value is number =>
  typeof value === 'number' && Number.isSafeInteger(value) && value >= 0;
