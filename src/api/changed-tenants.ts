/** The operation that names the tenants whose data has changed. */
import { z } from 'zod';
import { operation } from './operation-row.ts';

/** The cursor before all changes. */
export const firstCursor = 'start';
/** The latest changes that a cursor names singly. */
export const cursorChangesMax = 32;

/** `ops/changed-tenants.ts` describes the fields. */
const cursorForm = new RegExp(
  `^(${firstCursor}|c1(-[0-9a-f]{12}){4}(-[0-9a-z]{1,11}){9}(-[0-9a-f]{12}[0-9a-z]{1,11}){0,${cursorChangesMax}})$`,
);

export interface ChangedTenants {
  /** In order of their names. */
  readonly tenants: readonly string[];
  /** For the next call, at this site or at the other one of its pair. */
  readonly cursor: string;
  /** The tenants that cannot be judged now. While there are any, `cursor` is the one that was given. */
  readonly unknown: readonly string[];
}

export interface ChangeOperations {
  /** Wakes no tenant. Throws OBS_CLUSTER_NO_LEADER. */
  changedTenants(since: string): Promise<ChangedTenants>;
}

export const changeOperations = {
  'tenant-list-changed': operation({
    summary: 'List the tenants whose data has changed since a cursor, without waking any.',
    input: z.strictObject({
      since: z
        .string()
        .regex(cursorForm, `must be "${firstCursor}", or the cursor that an earlier call has returned`)
        .default(firstCursor),
    }),
    changes: false,
    method: 'changedTenants',
    parameters: ({ since }) => [since],
    route: { runsAt: 'here' },
  }),
};
