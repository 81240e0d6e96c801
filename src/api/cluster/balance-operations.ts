/** The operations that spread tenants over the servers of a cluster. */
import { z } from 'zod';
import { operation } from '../operation-row.ts';
import type { Progress } from '../tenant-types.ts';

export const balanceParallelDefault = 4;

const request = z.strictObject({
  planOnly: z.boolean().default(false),
  parallel: z.int().min(1).max(32).default(balanceParallelDefault),
});
const schedule = z.strictObject({
  /** An interval, a cron expression, or `off`. */
  when: z.string().min(1).max(128),
  timeZone: z.string().min(1).max(64).default('UTC'),
  parallel: request.shape.parallel,
});
export type BalanceSchedule = z.output<typeof schedule>;

export interface ServerShare {
  readonly replicas: number;
  readonly leaders: number;
  readonly busyLeaders: number;
}

export interface BalanceOutcome {
  readonly moves: readonly {
    readonly kind: 'replica' | 'leader';
    readonly tenant: string;
    readonly from: string;
    readonly to: string;
  }[];
  readonly servers: readonly {
    readonly address: string;
    readonly zone: string;
    readonly before: ServerShare;
    readonly after: ServerShare;
  }[];
  readonly schedule: BalanceSchedule | null;
}

export interface BalanceOperations {
  balance(options: z.output<typeof request>, progress?: Progress): Promise<BalanceOutcome>;
  scheduleBalance(options: BalanceSchedule): Promise<void>;
}

export const balanceOperations = {
  'cluster-balance': operation({
    summary: 'Spread replicas and leaders evenly over the servers of each zone, or plan that.',
    input: request,
    changes: true,
    method: 'balance',
    parameters: input => [input],
    route: { runsAt: 'root', arity: 1, repeatable: true },
  }),
  'cluster-balance-schedule': operation({
    summary: 'Balance the cluster on a schedule; off also stops a balance that is running.',
    input: schedule,
    changes: true,
    method: 'scheduleBalance',
    parameters: input => [input],
    route: { runsAt: 'root', arity: 1, repeatable: true },
  }),
};
