/** The operations that change the content of a tenant's database. */
import { z } from 'zod';
import { type Scn, scn } from '../base/scalars.ts';
import { operation } from './operation-row.ts';

export interface RewindOutcome {
  /** A rewind to this SCN undoes the rewind. */
  readonly undoScn: Scn;
  readonly warnings: readonly string[];
}

export interface DataOperations {
  rewindTenant(name: string, options: { untilScn: Scn }): Promise<RewindOutcome>;
}

const name = z.string().min(1).max(64);

export const dataOperations = {
  'tenant-rewind': operation({
    summary: 'Give a primary tenant the tables and rows that it had at an earlier time.',
    input: z.strictObject({ name, untilScn: z.int().min(0) }),
    changes: true,
    method: 'rewindTenant',
    parameters: input => [input.name, { untilScn: scn(input.untilScn) }],
    route: { runsAt: 'tenant-leader', arity: 2, repeatable: false },
  }),
};
