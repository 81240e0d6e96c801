/**
 * A role change that a crashed root service started goes on at the tenant's leader, which refuses another.
 * The command that continues at the next root service waits for it.
 */
import { isObError } from '../../base/errors.ts';
import { type Clock, sleep } from '../../platform/clock.ts';
import type { ChangeGroup } from '../group/group-change.ts';
import { runningChangePollMs, runningChangeWaitMs } from '../site/limits.ts';

const running = 'OBS_ROLE_OPERATION_RUNNING';

/**
 * Repeats `change` while it throws OBS_ROLE_OPERATION_RUNNING, or while `mustRepeat` holds for its result.
 * The last attempt counts after `runningChangeWaitMs`, or once `isStopped`.
 */
export async function afterRunningChange<Result>(
  clock: Clock,
  isStopped: () => boolean,
  change: () => Promise<Result>,
  mustRepeat: (result: Result) => boolean = () => false,
): Promise<Result> {
  const deadline = clock.now() + runningChangeWaitMs;
  for (;;) {
    const attempt = change();
    const isRunning = await attempt.then(mustRepeat, (error: unknown) => isObError(error, running));
    if (!isRunning || clock.now() >= deadline) return attempt;
    await sleep(clock, runningChangePollMs);
    if (isStopped()) return attempt;
  }
}

/** The members share one request, so it is the group's request that waits. */
export const afterRunningMembers =
  (clock: Clock, isStopped: () => boolean, changeGroup: ChangeGroup): ChangeGroup =>
  request =>
    afterRunningChange(
      clock,
      isStopped,
      () => changeGroup(request),
      ({ members }) => members.some(({ error }) => error?.code === running),
    );
