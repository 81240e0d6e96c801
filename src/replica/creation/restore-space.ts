/** Checks that a copy of a tenant fits on the disk, before it starts and while it runs. */
import { isObError, ObError } from '../../base/errors.ts';
import { bytesText } from '../../base/quantities.ts';
import { sleep } from '../../platform/clock.ts';
import { isNoRoom } from '../../platform/disk.ts';
import type { TenantHost } from '../host.ts';
import { restoreReserveBytes } from '../limits.ts';

const checkMs = 50;

export const noSpace = (tenant: string, why: string): ObError =>
  new ObError('OBS_RESTORE_NO_SPACE', { tenant, why });

/** Throws OBS_RESTORE_NO_SPACE if the disk has filled up. */
export async function mustNotBeFull(
  { disk, dataDirectory }: Pick<TenantHost, 'disk' | 'dataDirectory'>,
  tenant: string,
): Promise<void> {
  if ((await disk.freeBytes(dataDirectory)) < restoreReserveBytes)
    throw noSpace(tenant, 'the file system has no free space');
}

/** Aborts `copy` with OBS_RESTORE_NO_SPACE before it fills the disk that other tenants write to. */
export async function whileSpaceLasts<Value>(
  host: Pick<TenantHost, 'clock' | 'disk' | 'dataDirectory'>,
  tenant: string,
  signal: AbortSignal,
  copy: (signal: AbortSignal) => Promise<Value>,
): Promise<Value> {
  const full = new AbortController();
  let isCopying = true;
  const watch = async (): Promise<void> => {
    for (; isCopying; await sleep(host.clock, checkMs)) await mustNotBeFull(host, tenant);
  };
  watch().catch((error: unknown) => full.abort(error));
  try {
    return await copy(AbortSignal.any([signal, full.signal]));
  } catch (error) {
    if (isNoRoom(error) || (isObError(error) && isNoRoom(error.cause)))
      throw noSpace(tenant, 'the file system has no free space');
    throw full.signal.aborted ? full.signal.reason : error;
  } finally {
    isCopying = false;
  }
}

/** A lower bound: how much the log will grow the database is not known. Throws OBS_RESTORE_NO_SPACE. */
export async function mustHaveSpace(
  { disk, dataDirectory }: Pick<TenantHost, 'disk' | 'dataDirectory'>,
  tenant: string,
  fileBytes: number,
  logBytes: number,
): Promise<void> {
  const needed = fileBytes + Math.max(0, logBytes) + restoreReserveBytes;
  const free = await disk.freeBytes(dataDirectory);
  if (free < needed)
    throw noSpace(tenant, `it needs at least ${bytesText(needed)}, and ${bytesText(free)} are free`);
}
