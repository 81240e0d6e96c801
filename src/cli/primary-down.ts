/** Asks on a terminal whether the primary has stopped, when a failover or a takeover lacks proof. */
import type { SiteRoleChange } from '../api/site/site-types.ts';
import type { TenantOutcome } from '../api/tenant-batch.ts';
import { isObError } from '../base/errors.ts';
import { ask } from './question.ts';
import { twoPrimariesRisk } from '../base/catalogue/failover.ts';

const unproven = 'OBS_ROLE_STOP_UNPROVEN';

const confirms = async (refusal: string): Promise<boolean> =>
  (await ask([refusal, `${twoPrimariesRisk} Type "down" if you know that it has stopped: `])) === 'down';

/**
 * Runs the command, and repeats it with the operator's word if that is given. `outcomesOf` is for a failover
 * of many tenants, whose refusals are in its result.
 */
export async function askingIfDown<Result>(
  run: (isConfirmed: boolean) => Promise<Result>,
  outcomesOf: (result: Result) => readonly TenantOutcome[] = () => [],
): Promise<Result> {
  try {
    const result = await run(false);
    const refusal = outcomesOf(result).find(({ error }) => error?.code === unproven)?.error;
    if (refusal === undefined || !(await confirms(refusal.message))) return result;
  } catch (error) {
    if (!isObError(error, unproven) || !(await confirms(error.message))) throw error;
  }
  return run(true);
}

/** As `askingIfDown`, for a failover, to which the word adds the `primary` override. */
export const failOverAsking = <
  Request extends { readonly overrides?: SiteRoleChange['overrides'] | undefined },
  Result,
>(
  request: Request,
  failOver: (request: Request) => Promise<Result>,
  outcomesOf?: (result: Result) => readonly TenantOutcome[],
): Promise<Result> =>
  askingIfDown(
    isConfirmed =>
      failOver(isConfirmed ? { ...request, overrides: ['primary', ...(request.overrides ?? [])] } : request),
    outcomesOf,
  );
