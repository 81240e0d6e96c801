/**
 * Operations on the site catalogue: absent tenants, undrop, erase and revocations. Times are microseconds
 * since 1970.
 */
import { z } from 'zod';
import { tenantTokenName } from '../../base/tenant-token.ts';
import { type EventFilter, eventFilter } from '../cluster/event-filter.ts';
import type { ArchivedEvents } from '../cluster/event-types.ts';
import { operation } from '../operation-row.ts';
import type { TenantOutcome } from '../tenant-batch.ts';
import type { Progress } from '../tenant-types.ts';

const chosen = {
  name: z.string().regex(/^[\w-]{1,64}$/),
  /** Selects one of the tenants that have had the name. */
  incarnation: z.string().min(1).max(128).nullable().default(null),
};
const undropInput = z.strictObject(chosen);
const eraseInput = z.strictObject({
  ...chosen,
  planOnly: z.boolean().default(true),
  /** Stops retrying the places that this attempt cannot reach. */
  abandon: z.boolean().default(false),
});

export type UndropRequest = z.output<typeof undropInput>;
export type EraseRequest = z.output<typeof eraseInput>;

export interface DropOptions {
  readonly force: boolean;
  readonly ifExists: boolean;
  /** Paired sites drop their standbys too. An unforced drop fails if the archive lacks the last commits. */
  readonly withStandbys?: boolean | undefined;
}

/** A tenant of a followed site that has no copy at this one. */
export interface MissingTenant {
  readonly name: string;
  readonly site: string;
}

export const missingOutcome = ({ name, site }: MissingTenant): TenantOutcome => ({
  tenant: name,
  state: 'incomplete',
  detail: `left out: this tenant of ${site} has no copy here; see obstandby status`,
  ms: 0,
});

export interface DroppedTenant {
  readonly name: string;
  readonly incarnation: string;
  readonly dropTime: number;
  /** When retention removes it. Null if this site keeps it until it is erased. */
  readonly expireTime: number | null;
  readonly archive: string | null;
  /** The archive has every acknowledged commit. */
  readonly isArchived: boolean;
}

export interface ErasedPlace {
  readonly place: string;
  /** `pending`: the site keeps trying. `manual`: only an operator can remove what is there. */
  readonly state: 'planned' | 'done' | 'pending' | 'manual';
  readonly detail: string;
}

export interface ErasedTenant {
  readonly incarnation: string;
  readonly isLiving: boolean;
  readonly places: readonly ErasedPlace[];
}

export interface CopiesRevocation {
  /** The dropped tenants that lose the token if they come back. */
  readonly dropped: readonly string[];
  /** The sites and archives that may still accept it, or bring it back. */
  readonly unconfirmedCopies: readonly string[];
}

export interface CatalogueOperations {
  missingTenants(): Promise<readonly MissingTenant[]>;
  /** Newest first. */
  droppedTenants(name: string | null): Promise<readonly DroppedTenant[]>;
  /** `notes` names what did not come back. */
  undropTenant(request: UndropRequest, progress?: Progress): Promise<{ readonly notes: readonly string[] }>;
  eraseTenant(request: EraseRequest): Promise<readonly ErasedTenant[]>;
  archivedEvents(filter: EventFilter): Promise<ArchivedEvents>;
  /** Returns the sites and archives that have not confirmed the revocation of an API token. */
  publishRevocation(name: string): Promise<readonly string[]>;
  revokeInCopies(tenant: string | null, token: string): Promise<CopiesRevocation>;
}

export const catalogueOperations = {
  'tenant-list-missing': operation({
    summary: 'List the tenants of followed sites that have no copy at this site.',
    input: z.strictObject({}),
    changes: false,
    method: 'missingTenants',
    parameters: () => [],
    route: { runsAt: 'root', arity: 0, repeatable: true },
  }),
  'tenant-list-dropped': operation({
    summary: 'List the dropped tenants that retention has not removed.',
    input: z.strictObject({ name: z.string().max(64).nullable().default(null) }),
    changes: false,
    method: 'droppedTenants',
    parameters: ({ name }) => [name],
    route: { runsAt: 'root', arity: 1, repeatable: true },
  }),
  'event-list-archived': operation({
    summary: "List the newest events in the archive, of all sites, that this site's own history lacks.",
    input: eventFilter,
    changes: false,
    method: 'archivedEvents',
    parameters: filter => [filter],
    route: { runsAt: 'root', arity: 1, repeatable: true },
  }),
  'tenant-undrop': operation({
    summary: 'Bring a dropped tenant back from its archive.',
    input: undropInput,
    changes: true,
    method: 'undropTenant',
    parameters: request => [request],
    route: { runsAt: 'root', arity: 1, repeatable: false },
  }),
  'token-revoke-confirm': operation({
    summary: 'List the paired sites and archives that have not confirmed the revocation of an API token.',
    input: z.strictObject({ name: z.string().min(1).max(64) }),
    changes: false,
    method: 'publishRevocation',
    parameters: ({ name }) => [name],
    route: { runsAt: 'root', arity: 1, repeatable: true },
  }),
  'tenant-token-revoke-copies': operation({
    summary:
      'After tenant-token-revoke for one tenant or all: wait for the standbys, and revoke the token in dropped tenants.',
    input: z.strictObject({
      tenant: chosen.name.nullable().default(null),
      name: z.string().regex(tenantTokenName),
    }),
    changes: true,
    method: 'revokeInCopies',
    parameters: ({ tenant, name }) => [tenant, name],
    route: { runsAt: 'root', arity: 2, repeatable: true },
  }),
  'tenant-erase': operation({
    summary:
      'Plan the removal of a tenant from all sites, archives and saved copies; with planOnly false, remove it.',
    input: eraseInput,
    changes: true,
    method: 'eraseTenant',
    parameters: request => [request],
    route: { runsAt: 'root', arity: 1, repeatable: false },
  }),
};
