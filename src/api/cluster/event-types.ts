/** The cluster's events, as `event-list` reports them. */
import type { ServerEventInfo } from './cluster-types.ts';

export const eventModules = ['AUDIT', 'ROLE', 'ELECTION', 'ARBITRATION', 'SERVER', 'DRILL'] as const;
export type EventModule = (typeof eventModules)[number];

export interface ClusterEvent extends ServerEventInfo {
  /** The tenant's name. If the event is not about one tenant, this is null and `tenantId` is the sys tenant's. */
  readonly tenant: string | null;
}

/** A null field matches every event. */
export interface EventFilter {
  readonly module: EventModule | null;
  readonly tenant: string | null;
  /** the number of events, counted from the newest */
  readonly limit: number;
}

export interface Caller {
  readonly via: 'token' | 'dashboard' | 'sql' | 'peer';
  /** the name of the token, user@tenant, an invitation or a paired site */
  readonly name: string;
  /** the IP address that the request came from */
  readonly from: string;
}
