/** The shape of a row of the operations table, typed so that its input, method and route must agree. */
import type { z } from 'zod';
import type { Progress } from './tenant-types.ts';
import type { ServerOperations } from './server-operations.ts';

type Method = keyof ServerOperations;

type ParametersOf<M extends Method> =
  Required<Parameters<ServerOperations[M]>> extends [...infer Leading, Progress]
    ? Leading
    : Parameters<ServerOperations[M]>;

/**
 * How far a cold or dormant tenant wakes before an operation runs. Each stage includes those before it.
 *
 * - `elected`: it has a leader, which may be another server.
 * - `leading`: this server leads it. For operations that must not wait for a tenant that cannot open.
 * - `serving`: it has taken its role. A primary accepts writes and archives them, and a standby pulls log.
 * - `following`: a standby has reconnected to its source, which has therefore woken too.
 * - `followed`: the standbys of a primary have reconnected.
 */
export const wakeStages = ['elected', 'leading', 'serving', 'following', 'followed'] as const;
export type WakeStage = (typeof wakeStages)[number];

/** How a call reaches the server that must run it. */
export interface ForwardedRoute<Arity extends number = number> {
  /** The leader of the root service, or the leader of the tenant that the first parameter names. */
  readonly runsAt: 'root' | 'tenant-leader';
  readonly arity: Arity;
  /**
   * Whether the next leader may run the call again if leadership was lost while it ran. True only where a
   * second run changes nothing more. Calls that move leaders need it, because they may move the root service
   * itself.
   */
  readonly repeatable: boolean;
  /**
   * How far the tenant that the first parameter names wakes before the handler runs. At a tenant's leader,
   * the default is `serving`. At the root service, the default is to wake no tenant.
   */
  readonly wakes?: Exclude<WakeStage, 'elected'>;
  /** At the root service: an option of the last parameter that makes the wake unnecessary when it is true. */
  readonly wakesUnless?: string;
  /** For work that jobs and `--all` do on every tenant: its wake yields to those of clients. */
  readonly demand?: 'guest';
}

/** `here`: the server that receives the call runs it, by a method written out in `ops/router.ts`. */
type Route<M extends Method> = ForwardedRoute<ParametersOf<M>['length']> | { readonly runsAt: 'here' };

type Operation<Input extends z.ZodType, M extends Method, R extends Route<M>> = {
  /** One sentence for API documentation. */
  readonly summary: string;
  readonly input: Input;
  readonly changes: boolean;
  readonly method: M;
  readonly parameters: (input: z.output<Input>) => NoInfer<ParametersOf<M>>;
  readonly route: R;
};

export const operation = <Input extends z.ZodType, M extends Method, const R extends Route<M>>(
  row: Operation<Input, M, R>,
): Operation<Input, M, R> => row;
