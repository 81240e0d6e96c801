/** Keeps a pairing from ending while commits wait for the standbys at its site. */
import { wakeTenant } from '../../../api/status/awake-status.ts';
import { batchParallelDefault, runBatch } from '../../../api/tenant-batch.ts';
import type { TenantInfo } from '../../../api/tenant-types.ts';
import { ObError } from '../../../base/errors.ts';
import { standbyReturnMs } from '../../../cluster/limits.ts';
import { sleep } from '../../../platform/clock.ts';
import { standbyPollMs } from '../limits.ts';
import type { SiteControlOptions } from '../site-control.ts';
import type { Pairing } from '../site-store.ts';

type Options = Pick<SiteControlOptions, 'store' | 'operations' | 'clock'>;

/** `user` is that of the pairing's credential. Throws OBS_PROTECTION_STANDBY_IN_USE. */
export async function mustProtectNothing(options: Options, pairing: Pairing, user: string): Promise<void> {
  const waiting = (await protectedPrimaries(options)).find(({ protection, cold }) =>
    cold
      ? protection?.problem === null && protection.standby === pairing.id
      : protection?.standbyUser === user,
  );
  if (waiting !== undefined)
    throw new ObError('OBS_PROTECTION_STANDBY_IN_USE', { tenant: waiting.name, what: 'lose its credential' });
}

/**
 * A primary reports its standby's user only while the standby is connected, so dormant primaries are woken
 * and their standbys get time to reconnect.
 */
async function protectedPrimaries({ store, operations, clock }: Options): Promise<readonly TenantInfo[]> {
  const roles = await store.roles();
  const list = async (): Promise<TenantInfo[]> =>
    (await operations.tenants()).filter(({ tenantId }) => {
      const stored = roles.get(tenantId);
      return stored?.isProtected === true && stored.role === 'PRIMARY';
    });
  let primaries = await list();
  await runBatch(
    primaries.filter(({ dormant }) => dormant !== undefined),
    ({ name }) => wakeTenant(operations, name).then(() => ({ state: 'done' as const, detail: '' })),
    { parallel: batchParallelDefault, now: () => clock.now(), onOutcome: () => {} },
  );
  const deadline = clock.now() + standbyReturnMs;
  while (
    primaries.some(({ protection, cold }) => !cold && protection?.standbyUser === undefined) &&
    clock.now() < deadline
  ) {
    await sleep(clock, standbyPollMs);
    primaries = await list();
  }
  return primaries;
}
