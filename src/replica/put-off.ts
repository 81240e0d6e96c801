/**
 * A server that starts, and a new root service, have work to do for every tenant, cold or not. No client
 * waits for most of it, so that part is put off while the tenants in use recover.
 */
import type { Clock } from '../platform/clock.ts';
import { wakeMsMax } from './limits.ts';
import type { Pressure } from './pressure.ts';

/**
 * Call at the start. The result tells whether such work should wait now. None waits longer than a wake.
 * Until `hasSys`, no tenant can recover, however calm the server is.
 */
export function recoveryFromNow(
  { clock, pressure }: { readonly clock: Clock; readonly pressure: Pick<Pressure, 'backgroundLevel'> },
  hasSys: () => boolean = () => true,
): () => boolean {
  const end = clock.now() + wakeMsMax;
  return () => clock.now() < end && (!hasSys() || pressure.backgroundLevel === 'behind');
}
