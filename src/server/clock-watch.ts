/**
 * Tells the operator when the wall clock jumps: it went further, or less far, than the monotonic one between two looks. Nothing else is
 * done about it: leases and timeouts run by the monotonic clock, and SCNs never go back.
 */
import { ObError } from '../base/errors.ts';
import type { Clock } from '../platform/clock.ts';
import type { Logger } from '../platform/logger.ts';

const lookMs = 5_000;
/** A time service that slews the clock moves it by far less between two looks. */
const jumpMsMin = 1_000;

/** Returns the function that stops watching. */
export function watchClock(logger: Logger, clock: Clock): () => void {
  const offsetMs = (): number => clock.wall() / 1_000 - clock.now();
  let lastMs = offsetMs();
  const look = (): void => {
    const jumpMs = offsetMs() - lastMs;
    lastMs += jumpMs;
    if (Math.abs(jumpMs) >= jumpMsMin) {
      const { code, hint, message } = new ObError('OBS_SERVER_CLOCK_JUMPED', {
        seconds: Math.round(Math.abs(jumpMs) / 1_000),
        direction: jumpMs > 0 ? 'forward' : 'back',
      });
      logger.error({ code, hint }, message);
    }
    next = clock.after(lookMs, look);
  };
  let next = clock.after(lookMs, look);
  return () => next.cancel();
}
