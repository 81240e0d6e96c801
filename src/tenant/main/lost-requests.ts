/**
 * Decides what becomes of the requests that a lost worker had not answered. None of them has had an effect: a
 * commit arrives in the same message as its answers, and recovery discards those that did not arrive (K14).
 * So a request is sent again, unless it continues something that only that worker knew.
 */
import { ObError } from '../../base/errors.ts';
import { type Clock, sleep } from '../../platform/clock.ts';
import { workerLossesMax, workerRetryStepMs } from '../limits.ts';
import type { OperationName, WorkerOperations } from '../worker-messages.ts';
import type { Settled, Settler, WorkerChannel } from './worker-pool.ts';

/** The arguments of one `WorkerChannel.send`. */
export interface ChannelRequest {
  readonly kind: OperationName;
  readonly request: WorkerOperations[OperationName]['request'];
  readonly settler: Settler<never>;
}

export type Asker = Pick<WorkerChannel, 'ask'>;

/** Awaits a step of work that no other worker can continue, such as a checkpoint. */
export class PinnedAnswer<Value> implements Settler<Value> {
  readonly #answer = Promise.withResolvers<Value>();

  get promise(): Promise<Value> {
    return this.#answer.promise;
  }

  settle(settled: Settled<Value>): void {
    if (settled.kind === 'answer') this.#answer.resolve(settled.value);
    else this.#answer.reject(settled.error);
  }
}

export const engineLost = (tenant: string): ObError => new ObError('OBS_TENANT_ENGINE_LOST', { tenant });

export const transactionLost = (): ObError =>
  new ObError('OBS_TENANT_TRANSACTION_ENDED', { why: 'the worker that ran it has ended' });

/** A worker that cannot start is lost at once. */
export async function pauseAfter(clock: Clock, lossesInARow: number): Promise<void> {
  if (lossesInARow > 1) await sleep(clock, Math.min(lossesInARow - 1, workerLossesMax) * workerRetryStepMs);
}

/** How many workers were lost while they had a request. It may be what ends them. */
const losses = new WeakMap<ChannelRequest['request'], number>();

export function countLoss({ request }: ChannelRequest): void {
  losses.set(request, (losses.get(request) ?? 0) + 1);
}

/** A demotion or a shutdown must not fail. These are answered without a worker if there is none. */
const endings: ReadonlySet<OperationName> = new Set(['barrier', 'catchUp', 'rollback', 'demote', 'close']);

/** Returns the reply that a request gets at a loss, or undefined if it waits for the next worker. */
export function replyAfterLoss(tenant: string, sent: ChannelRequest): Settled<never> | undefined {
  const { kind, request, settler } = sent;
  if (settler instanceof PinnedAnswer || kind === 'preparePast') return failure(engineLost(tenant));
  // Their work is done by the recovery.
  if (kind === 'undo' || kind === 'continueStaged' || kind === 'discardStaged' || kind === 'abandonStaged')
    return { kind: 'answer', sequence: 0, value: null as never };
  if (needsTransaction(sent)) return failure(transactionLost());
  const mayRepeat = endings.has(kind) || (losses.get(request) ?? 0) < workerLossesMax;
  return mayRepeat ? undefined : failure(engineLost(tenant));
}

/** True if the request belongs to a transaction that its session already takes to be open. */
function needsTransaction({ kind, request }: ChannelRequest): boolean {
  if ('access' in request) return request.access === 'write' || request.access === 'upgrade';
  if ('inTransaction' in request) return request.inTransaction;
  if (kind === 'transaction') return !('whole' in request);
  return kind === 'beginOptimistic' || kind === 'step' || kind === 'fetch' || kind === 'commit';
}

const failure = (error: ObError): Settled<never> => ({
  kind: 'failure',
  sequence: 0,
  error,
  transactionEnded: true,
});
