/** Waits until a new copy has applied its log, so that reads return the data. */
import type { Progress } from '../../api/tenant-types.ts';
import { ObError } from '../../base/errors.ts';
import { type Lsn, lsn } from '../../base/scalars.ts';
import type { Clock } from '../../platform/clock.ts';
import { standbyPullMs } from '../limits.ts';
import type { UserTenant } from '../user-tenant.ts';

const progressMs = 1_000;

/**
 * Resolves when readers see the copied log, and the source's log up to `sourceEnd` unless pulling it fails
 * (`status` reports that). Log that an apply delay holds back is not waited for. Throws what stopped the
 * replay, and OBS_STANDBY_NOT_CAUGHT_UP.
 */
export async function untilReadable(
  clock: Clock,
  userTenant: UserTenant,
  { copiedEnd, sourceEnd }: { readonly copiedEnd: Lsn; readonly sourceEnd: Lsn },
  progress: Progress,
  /** May throw to end the wait. */
  check: () => Promise<void> = () => Promise.resolve(),
): Promise<void> {
  const { apply } = userTenant.replica;
  const [started, asOf] = [clock.now(), clock.wall()];
  const report = (state: 'running' | 'done'): void => {
    const detail = `to LSN ${apply.applied.lsn}`;
    progress({ step: 'apply the log', site: '', state, detail, ms: clock.now() - started });
  };
  let last = { lsn: apply.applied.lsn, at: started };
  for (;;) {
    const pulled = (await userTenant.whenLed()).pull.status();
    const target = (pulled?.problem ?? null) === null ? lsn(Math.max(copiedEnd, sourceEnd)) : copiedEnd;
    if (apply.shows(target, asOf)) break;
    await check();
    if (apply.problem instanceof Error) throw apply.problem;
    const waitedMs = clock.now() - last.at;
    if (apply.applied.lsn > last.lsn && waitedMs >= progressMs) {
      last = { lsn: apply.applied.lsn, at: clock.now() };
      report('running');
    } else if (waitedMs > standbyPullMs) {
      throw new ObError('OBS_STANDBY_NOT_CAUGHT_UP', {
        lsn: target,
        flushed: userTenant.log.state().end.lsn,
        applied: last.lsn,
        status: pulled?.status ?? 'no source',
      });
    }
    await userTenant.replica.waits.next();
  }
  report('done');
}
