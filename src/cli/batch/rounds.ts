/** Lets a command on many tenants also cover those that are created while it runs. */
import { setTimeout as sleep } from 'node:timers/promises';
import { failedResult, lateOutcome, newcomerRoundsMax, type TenantOutcome } from '../../api/tenant-batch.ts';

/** How long a round waits for tenants that are being created. */
const creationPollMs = 200;
const creationPollsMax = 50;

interface Listed {
  readonly name: string;
  readonly status: string;
}

/**
 * Gives `work` the tenants of `first`, and then those that `list` has gained. Returns outcomes for those that
 * it has left out, and for a listing that failed.
 */
export async function inRounds<Tenant extends Listed>(
  first: readonly Tenant[],
  list: () => Promise<readonly Tenant[]>,
  work: (tenants: readonly Tenant[]) => Promise<void>,
): Promise<TenantOutcome[]> {
  const seen = new Set<string>();
  const listNew = async (): Promise<Tenant[]> =>
    (await list()).filter(({ name, status }) => !seen.has(name) && status !== 'DROPPING');
  const isReady = ({ status }: Listed): boolean => status !== 'CREATING';
  let tenants = first;
  for (let round = 0; round <= newcomerRoundsMax && tenants.length > 0; round += 1) {
    const ready = tenants.filter(isReady);
    for (const { name } of ready) seen.add(name);
    if (ready.length > 0) await work(ready);
    try {
      tenants = await listNew();
      const awaited = new Set(tenants.map(({ name }) => name));
      const isAwaited = (tenant: Listed): boolean => awaited.has(tenant.name) && !isReady(tenant);
      for (let polls = 0; polls < creationPollsMax && tenants.some(isAwaited); polls += 1) {
        await sleep(creationPollMs);
        tenants = await listNew();
      }
    } catch (error) {
      return [{ ...failedResult(error), tenant: '(new tenants)', ms: 0 }];
    }
    // Its copy takes longer, and another round would only wait for it again.
    if (!tenants.some(isReady)) break;
  }
  return tenants.map(({ name }) => lateOutcome(name));
}
