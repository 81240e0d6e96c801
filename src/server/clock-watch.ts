/**
 * Warns when the wall clock jumps, that is, when it advanced more or less than the monotonic clock between two checks. No
 * other action is needed: leases and timeouts use the monotonic clock, and SCNs never decrease.
 */
import { ObError } from '../base/errors.ts';
import type { Clock } from '../platform/clock.ts';
import type { Logger } from '../platform/logger.ts';
import { Periodic } from '../platform/periodic.ts';

const checkMs = 5_000;
/** A time service that slews the clock moves it by far less between two checks. */
const jumpMsMin = 1_000;

/** Returns the function that stops watching. */
export function watchClock(logger: Logger, clock: Clock): () => void {
  const offsetMs = (): number => clock.wall() / 1_000 - clock.now();
  let lastMs = offsetMs();
  const checks = new Periodic(clock, checkMs, () => {
    const jumpMs = offsetMs() - lastMs;
    lastMs += jumpMs;
    if (Math.abs(jumpMs) >= jumpMsMin) {
      const { code, hint, message } = new ObError('OBS_SERVER_CLOCK_JUMPED', {
        seconds: Math.round(Math.abs(jumpMs) / 1_000),
        direction: jumpMs > 0 ? 'forward' : 'back',
      });
      logger.error({ code, hint }, message);
    }
  }).start();
  return () => checks.stop();
}
