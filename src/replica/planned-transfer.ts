/** Leader transfers that let write transactions finish first. */
import { isSurvivable } from '../base/errors.ts';
import type { NodeId } from '../base/scalars.ts';
import type { LogStream } from '../logstream/log-stream.ts';
import type { Clock } from '../platform/clock.ts';
import type { ReplyHold } from '../tenant/main/commit-pipeline.ts';
import type { TenantEngine } from '../tenant/engine.ts';
import type { ReplicaHost } from './host.ts';
import { transferStandbyWaitMs } from './limits.ts';

interface Replica {
  readonly log: LogStream;
  readonly hasEngine: boolean;
  readonly engine: TenantEngine;
  readonly damageInfo: object | null;
  readonly replyHold: ReplyHold | null;
}

const ignoreSurvivable = (error: unknown): void => {
  if (!isSurvivable(error)) throw error;
};

/**
 * Takes the tenant's writer for the transfer, waiting up to `drainMs` for it. Writes that come later wait
 * behind it: they are sent to the new leader, or run here if the transfer fails.
 */
export async function transferAfterWrites(
  replica: Replica,
  to: NodeId,
  { clock, settings }: { readonly clock: Clock; readonly settings: { readonly drainMs: number } },
  options: { readonly isOptional?: boolean } = {},
): Promise<void> {
  if (!replica.hasEngine || !replica.engine.leads || replica.damageInfo !== null)
    return replica.log.transfer(to, options);
  const session = replica.engine.openSession({ internal: true });
  try {
    await session.begin('write', { lockWaitMs: settings.drainMs }).catch(ignoreSurvivable);
    await untilConfirmed(replica, clock);
    await replica.log.transfer(to, options);
  } finally {
    await session.close();
  }
}

/** Replies that still wait for a standby when the leadership ends would report an unknown outcome. */
function untilConfirmed({ replyHold, log }: Replica, clock: Clock): Promise<void> {
  if (replyHold === null || replyHold.isOpen) return Promise.resolve();
  return new Promise(resolve => {
    const timer = clock.after(transferStandbyWaitMs, resolve);
    const end = (): void => {
      timer.cancel();
      resolve();
    };
    replyHold.hold(log.state().end.lsn, { release: end, undone: end });
  });
}

/**
 * Transfers to each better member that the log names, one at a time. The log names it until that succeeds.
 *
 * A new leader calls `sys` several times before it serves. While those calls are slow, a transfer would pause
 * the tenant for long and slow them further, so a leader that is fit stays.
 */
export function followSuccessors(
  replica: Replica,
  host: ReplicaHost,
): (node: NodeId, mayStay: boolean) => void {
  let isRunning = false;
  return (node, mayStay) => {
    if (isRunning) return;
    isRunning = true;
    const transfer = async (): Promise<void> => {
      if (mayStay && host.pressure.sysCalls.isSlow) return;
      await transferAfterWrites(replica, node, host, { isOptional: true });
    };
    host.returns
      .run(transfer)
      .catch(ignoreSurvivable)
      .then(() => {
        isRunning = false;
      }, host.onFatal);
  };
}
