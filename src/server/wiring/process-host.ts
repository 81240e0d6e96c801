/** The parts of a tenant host that the composition root supplies. `tenant-host.ts` creates the others. */
import type { TenantHost } from '../../replica/host.ts';

type WiredLater =
  | 'archiveIds'
  | 'failedStores'
  | 'catalogue'
  | 'checkLogins'
  | 'cluster'
  | 'cold'
  | 'dataDirectory'
  | 'forkCopies'
  | 'groups'
  | 'pressure'
  | 'returns'
  | 'roleFailures'
  | 'roleRetries'
  | 'self'
  | 'settings'
  | 'sightings'
  | 'siteId'
  | 'durableEnds'
  | 'siteLease'
  | 'siteMoves'
  | 'sourceContacts'
  | 'space'
  | 'store'
  | 'takeovers';

export type ProcessHost = Omit<TenantHost, WiredLater>;
