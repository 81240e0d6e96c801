/** The operation that moves a tenant to another pair. */
import { z } from 'zod';
import { operation } from '../operation-row.ts';
import type { Progress } from '../tenant-types.ts';

export interface MoveOptions {
  /** An invitation of the kind `tenant`. It is ignored while a move of the tenant is in progress. */
  readonly secret: string | null;
  /** Rolls the move back, unless the other pair has opened the tenant. */
  readonly cancel: boolean;
}

export interface MoveOperations {
  /** Resolves when the tenant has left. The move continues if the call is interrupted. */
  moveTenant(name: string, options: MoveOptions, progress?: Progress): Promise<{ readonly site: string }>;
}

export const moveOperations = {
  'tenant-move': operation({
    summary: 'Move a tenant to the pair that issued an invitation, or wait for or cancel such a move.',
    input: z.strictObject({
      name: z.string().regex(/^[\w-]{1,64}$/),
      secret: z.string().max(4096).nullable().default(null),
      cancel: z.boolean().default(false),
    }),
    changes: true,
    method: 'moveTenant',
    parameters: ({ name, ...options }) => [name, options],
    route: { runsAt: 'root', arity: 2, repeatable: true },
  }),
};
