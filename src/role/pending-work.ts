/**
 * Which fields of a role row stand for work that the tenant's leader has yet to do. Every field is listed, so
 * that a new one cannot be ignored by cooling or by the role changes of cold tenants. Pure.
 */
import type { RoleRow } from './row.ts';

export type PendingWork =
  /** A role change, a fence or a group, which only a running leader can handle. */
  | 'leader'
  /** Part of a role change that was stored while the tenant was cold. */
  | 'deferred'
  /** The move to a new primary. It keeps the tenant warm, but a role change of its own replaces it. */
  | 'move';

/** The work that is pending while a field is neither null nor absent. */
const workByField: Record<keyof RoleRow, PendingWork | null> = {
  operation: 'leader',
  sealed: 'leader',
  fenced: 'leader',
  unfenced: 'leader',
  unfencedArchive: 'leader',
  group: 'leader',
  order: 'deferred',
  handover: 'deferred',
  unopened: 'deferred',
  unfollowed: 'deferred',
  leaving: 'move',
  tenant: null,
  incarnation: null,
  site: null,
  revision: null,
  role: null,
  switchoverStatus: null,
  epoch: null,
  step: null,
  sealRequest: null,
  opening: null,
  openings: null,
  cancelled: null,
  ceded: null,
  recoveryUntilScn: null,
  certificate: null,
  failoverTime: null,
  lastOperation: null,
  replaced: null,
  primary: null,
  passedOver: null,
  archivedSeal: null,
  heirs: null,
  siblings: null,
  protection: null,
  promisedEpoch: null,
  olderCopyIn: null,
  droppedIn: null,
};

const fields = (Object.keys(workByField) as (keyof RoleRow)[]).filter(field => workByField[field] !== null);

/** Whether the row has pending work of this kind, or of any kind. */
export const hasPendingWork = (row: RoleRow, kind?: PendingWork): boolean =>
  fields.some(field => (kind === undefined || workByField[field] === kind) && (row[field] ?? null) !== null);
