/** What a worker is given when it starts, and what the server learns when it ends. */
import type { MessagePort } from 'node:worker_threads';

export type WorkerStart =
  /** `signals` is the descriptor of the worker's `WorkerSignals`. */
  | { readonly kind: 'thread'; readonly port: MessagePort; readonly signals: number }
  /** `work` is the memory of the process's `WorkCounter`. */
  | { readonly kind: 'process'; readonly work: SharedArrayBuffer; readonly lockPath: string | undefined };

/** The descriptors that a worker process inherits. */
export const workerDescriptors = { requests: 3, replies: 4, signals: 5 } as const;

/** `killed`: something outside the server ended the process, or kept it from starting. */
export type LossCause = 'crash' | 'memory' | 'stuck' | 'killed';

export interface WorkerEnd {
  /** `fatal` is a failed disk or a broken invariant, which must end the server. */
  readonly cause: LossCause | 'fatal';
  readonly why: string;
}
