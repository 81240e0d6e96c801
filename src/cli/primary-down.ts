/** Asks on a terminal whether the primary has stopped, when a failover is refused for lack of proof. */
import type { SiteRoleChange } from '../api/site/site-types.ts';
import type { TenantOutcome } from '../api/tenant-batch.ts';
import { isObError } from '../base/errors.ts';
import { ask } from './question.ts';
import { twoPrimariesRisk } from '../base/catalogue/failover.ts';

const unproven = 'OBS_ROLE_STOP_UNPROVEN';

const isConfirmed = async (refusal: string): Promise<boolean> =>
  (await ask(`${refusal}\n${twoPrimariesRisk} Type "down" if you know that it has stopped: `)) === 'down';

/**
 * Runs the failover, and repeats it with the `primary` override if the operator confirms. `outcomesOf` is for
 * a failover of many tenants, whose refusals are in its result.
 */
export async function askingIfDown<
  Request extends { readonly overrides?: SiteRoleChange['overrides'] | undefined },
  Result,
>(
  request: Request,
  failOver: (request: Request) => Promise<Result>,
  outcomesOf: (result: Result) => readonly TenantOutcome[] = () => [],
): Promise<Result> {
  try {
    const result = await failOver(request);
    const refusal = outcomesOf(result).find(({ error }) => error?.code === unproven)?.error;
    if (refusal === undefined || !(await isConfirmed(refusal.message))) return result;
  } catch (error) {
    if (!isObError(error, unproven) || !(await isConfirmed(error.message))) throw error;
  }
  return failOver({ ...request, overrides: ['primary', ...(request.overrides ?? [])] });
}
