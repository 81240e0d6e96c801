/** Which guards a failover skips: all of them with `--force`, or those that the operator named. */
import type { FailoverOverride } from '../row.ts';

/** A command, or the operation that it recorded. */
export type Failover = { readonly overrides?: readonly FailoverOverride[] } & (
  | { readonly force: boolean }
  | { readonly forced: boolean }
);

const isForced = (failover: Failover): boolean => ('force' in failover ? failover.force : failover.forced);

export const skips = (failover: Failover, guard: FailoverOverride): boolean =>
  isForced(failover) || failover.overrides?.includes(guard) === true;

export const isOverridden = (failover: Failover): boolean =>
  isForced(failover) || (failover.overrides ?? []).length > 0;
