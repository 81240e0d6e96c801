/** What a worker is given when it starts, and what the server learns when it ends. */
import type { MessagePort } from 'node:worker_threads';

export type WorkerStart =
  /** `signals` is the descriptor of the worker's `WorkerSignals`. */
  | { readonly kind: 'thread'; readonly port: MessagePort; readonly signals: number }
  /** `work` is the memory of the process's `WorkCounter`. */
  | { readonly kind: 'process'; readonly work: SharedArrayBuffer; readonly lockPath: string | undefined };

/** At its heap's limit a thread would end, which it must not (`worker/process-end.ts`). */
export const unlimitedHeap = { maxOldGenerationSizeMb: 2 ** 20 };

/** The descriptors that a worker process inherits. */
export const workerDescriptors = { requests: 3, replies: 4, signals: 5 } as const;

/** `killed`: something outside the server ended the process, or kept it from starting. */
export type LossCause = 'crash' | 'memory' | 'stuck' | 'killed';

export interface ProcessLoss {
  readonly cause: LossCause;
  readonly why: string;
}

export interface WorkerEnd {
  /** `fatal` is a failed disk or a broken invariant, which must end the server. */
  readonly cause: LossCause | 'fatal';
  readonly why: string;
}

/** A statement can exhaust JavaScript's heap or stack too, or build a value beyond its limits. */
export function endOfError(error: unknown): WorkerEnd {
  const { code, message, name } = error as NodeJS.ErrnoException;
  if (code === 'ERR_WORKER_OUT_OF_MEMORY') return { cause: 'memory', why: 'it ran out of memory' };
  if (code === 'ERR_STRING_TOO_LONG' || (name === 'RangeError' && code === undefined))
    return { cause: 'crash', why: message };
  // `worker/statement-faults.ts` sets the mark. The message may have the statement's values.
  if (Object.hasOwn(Object(error) as object, 'isStatementFault'))
    return { cause: 'crash', why: `it met an internal ${name}` };
  return { cause: 'fatal', why: message ?? String(error) };
}
