/** Two paired sites with many tenants, for benchmarks and tests. */
import type { RoleChangeOutcome } from '../api/site/site-types.ts';
import { runBatch } from '../api/tenant-batch.ts';
import type { TenantInfo } from '../api/tenant-types.ts';
import { ObError, reviveError } from '../base/errors.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { LocalSite } from './local-site.ts';
import { holdsWithin } from './wait.ts';

const pollMs = 250;
const waitMs = 600_000;

export const sitePassword = 'paired-sites';

export function mustSucceed(outcomes: readonly RoleChangeOutcome[]): void {
  for (const { error } of outcomes) if (error !== undefined) throw reviveError(error);
}

/** Creates the tenants at `primary`, and resolves with their names when `standby` follows all of them. */
export async function pairSites(primary: LocalSite, standby: LocalSite, count: number): Promise<string[]> {
  const names = Array.from({ length: count }, (_, index) => `shop-${String(index).padStart(3, '0')}`);
  const created = await runBatch(
    names.map(name => ({ name })),
    async ({ name }) => {
      await primary.api.call('tenant-create', { name, rootPassword: sitePassword });
      return { state: 'done', detail: '' };
    },
    { parallel: 4, now: () => performance.now() },
  );
  mustSucceed(created);
  await standby.api.call(
    'standby-follow',
    await primary.api.call('standby-credential', { site: standby.name }),
  );
  await untilFollowing(standby, count);
  return names;
}

export const isFollowing = ({ status, switchoverStatus, standby }: TenantInfo): boolean =>
  status === 'NORMAL' && switchoverStatus === 'NORMAL' && standby?.syncStatus === 'NORMAL';

export async function untilFollowing(
  standby: { readonly api: Pick<ApiClient, 'call'> },
  count: number,
): Promise<void> {
  let following = 0;
  const allFollow = async (): Promise<boolean> => {
    following = (await standby.api.call('tenant-list', {})).filter(isFollowing).length;
    return following >= count;
  };
  if (await holdsWithin(waitMs, allFollow, pollMs)) return;
  const what = `${following} of ${count} standbys follow`;
  throw new ObError('OBS_BENCH_TOOL_FAILED', { tool: 'standby follow', what });
}
