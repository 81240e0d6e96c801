/** What automatic failover needs from the rest of the server. */
import type { ServerOperations } from '../../api/operations.ts';
import type { TenantId } from '../../base/scalars.ts';
import type { ServicePorts } from '../../platform/service-ports.ts';
import type { SiteSightings } from '../../replica/sites/site-sightings.ts';
import type { NewEvent } from '../events/event-log.ts';
import type { GroupControl } from '../group/group-control.ts';
import type { ColdRoles } from '../role-change/cold-roles.ts';
import type { PromotionQueue } from '../role-change/promotion-queue.ts';
import type { Router } from '../router.ts';
import type { SharedArchive } from '../site/archives/promise-keeper.ts';
import type { Pairing } from '../site/site-store.ts';
import type { Compared } from '../site/reconcile/uncopied.ts';
import type { ArchiveObserverPorts } from './archive-observer.ts';
import type { FailoverStore } from './failover-store.ts';
import type { ProcessLink, ProcessRoute } from './observer-link.ts';

/** A connection to a paired site's root service. It logs in when it is first used, and after a failure. */
export interface PeerLink {
  ask(request: object, timeoutMs: number): Promise<unknown>;
  close(): void;
}

export interface FailoverPorts extends ServicePorts, ArchiveObserverPorts {
  readonly site: { readonly id: string; readonly name: string };
  readonly store: FailoverStore;
  readonly operations: ServerOperations & Pick<Router, 'tenantsExcept'>;
  readonly changeGroup: GroupControl['change'];
  readonly promotions: Pick<PromotionQueue, 'run'>;
  /** Null unless tenants become cold at this site. Throws unless the whole root service leads here. */
  readonly coldRoles?: () => ColdRoles | null;
  /** The ids of the cold tenants, by name. Throws as `coldRoles` does. */
  readonly coldTenants?: () => ReadonlyMap<string, TenantId>;
  /** Whether this leadership of the sys tenant is inside its lease. */
  readonly leads: () => boolean;
  readonly pairings: () => readonly Pairing[];
  /** Whether a log write of this server has been pending for long. */
  readonly isDiskStuck: () => boolean;
  readonly connectObserver: (route: ProcessRoute) => ProcessLink;
  /** `user` names the pairing. Null until the whole root service has started. */
  readonly sharedArchive: (user: string) => SharedArchive | null;
  /** `user` names the pairing. A link for leases keeps a slow connection until another has logged in. */
  readonly connectPeer: (user: string, purpose?: 'leases') => PeerLink;
  /** The incarnations of the paired site's tenants. */
  readonly listPeer: (user: string) => Promise<readonly string[]>;
  /**
   * What the last comparison with the paired site found. Undefined until the whole root service has started.
   */
  readonly compared?: (user: string) => Compared | undefined;
  /**
   * Checks that every server honours the lease. With `reset`, each drops its lease and needs a new one.
   * Resolves with their number. Throws OBS_FAILOVER_REFUSED.
   */
  readonly askServers: (reset: boolean) => Promise<number>;
  readonly sightings?: SiteSightings;
  /** Whether no site except `peer` follows this one. */
  readonly canAssure: (peer: string) => Promise<boolean>;
  readonly record: (event: NewEvent) => void;
}
