/**
 * Waits for tenants in a transient state that needs no operator: electing a leader, opening, running the
 * restart check, or starting the archiver.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { advisesWaiting } from '../api/status/advice.ts';
import type { TenantInfo } from '../api/tenant-types.ts';

const pollMs = 200;

const isTransient = (info: TenantInfo): boolean =>
  info.settling ||
  info.awaited?.isPending === true ||
  (info.nextStep === null ? info.standby?.syncStatus === 'NOT AVAILABLE' : advisesWaiting(info));

/** An archiver that fails or hangs leaves these states for `INTERRUPTED`. */
const isStartingArchiver = ({ role, cold, writesRefused, archive }: TenantInfo): boolean =>
  role === 'PRIMARY' &&
  cold !== true &&
  writesRefused === null &&
  (archive?.state === 'PREPARE' || archive?.state === 'BEGINNING');

/**
 * The last list that was read; after `waitMs` some may still be in a transient state. It also waits for the
 * root service, which a starting server may not have while its list is empty or cold.
 */
export async function settledTenants(
  list: () => Promise<readonly TenantInfo[]>,
  waitMs: number,
  hasRootService: () => Promise<boolean> = () => Promise.resolve(true),
): Promise<readonly TenantInfo[]> {
  const deadline = performance.now() + waitMs;
  for (;;) {
    const tenants = await list();
    const isSettled = !tenants.some(info => isTransient(info) || isStartingArchiver(info));
    if (performance.now() >= deadline || (isSettled && (await hasRootService()))) return tenants;
    await sleep(pollMs);
  }
}
