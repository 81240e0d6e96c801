/** Operations on the site catalogue: absent tenants, undrop and erase. Times are microseconds since 1970. */
import { z } from 'zod';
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

export interface CatalogueOperations {
  missingTenants(): Promise<readonly MissingTenant[]>;
  /** Newest first. */
  droppedTenants(name: string | null): Promise<readonly DroppedTenant[]>;
  /** `notes` names what did not come back. */
  undropTenant(request: UndropRequest, progress?: Progress): Promise<{ readonly notes: readonly string[] }>;
  eraseTenant(request: EraseRequest): Promise<readonly ErasedTenant[]>;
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
  'tenant-undrop': operation({
    summary: 'Bring a dropped tenant back from its archive.',
    input: undropInput,
    changes: true,
    method: 'undropTenant',
    parameters: request => [request],
    route: { runsAt: 'root', arity: 1, repeatable: false },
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
