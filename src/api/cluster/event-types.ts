/** The cluster's events, as `event-list` reports them. */
import type { ServerEventInfo } from './cluster-types.ts';

export const eventModules = [
  'AUDIT',
  'ROLE',
  'ELECTION',
  'ARBITRATION',
  'SERVER',
  'DRILL',
  'RESTORE',
  'JOB',
] as const;
export type EventModule = (typeof eventModules)[number];

export interface ClusterEvent extends ServerEventInfo {
  /** Null if the event is not about one tenant. `tenantId` is then the sys tenant's. */
  readonly tenant: string | null;
}

export interface ArchivedEvents {
  /** Oldest first. `site` is the name of the site that recorded the event. */
  readonly events: readonly (ClusterEvent & { readonly site: string })[];
  /** Retention may have deleted the events before this time, in microseconds since 1970. 0 if none. */
  readonly keptSince: number;
  /** Why some archives or objects could not be read. Events may be missing unless this is empty. */
  readonly problems: readonly string[];
  /** Why this site's newest events are not in the archive yet. Null unless the last attempt has failed. */
  readonly writeProblem: string | null;
}

/** Whether an operation, as an audit record names it, changes roles. */
export const isRoleCommand = (operation: string): boolean =>
  /^(switchover.*|failover|resume|rollback|reinstate|(site|group)-role-change)$/.test(operation);

/** The name of the data directory's token in messages and audit records. No named token can have it. */
export const ownTokenName = '(http.token)';

export interface Caller {
  readonly via: 'token' | 'dashboard' | 'sql' | 'peer';
  /** The name of the token, user@tenant, an invitation or a paired site. */
  readonly name: string;
  /** The IP address that the request came from. */
  readonly from: string;
}
