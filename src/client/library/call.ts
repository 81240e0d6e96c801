/** The deadline and the abort signal of one call. Every wait of the call ends when the call does. */
import { backoffMs } from '../../base/backoff.ts';
import { ObError } from '../../base/errors.ts';
import { retryMsFirst, retryMsMax } from './limits.ts';

export class Call {
  /** Set when the deadline has passed, the signal has fired or the client has closed. */
  ended: ObError | undefined;
  /** The last obstacle, for the message of the deadline. */
  why = 'the server did not respond';
  readonly deadline: number;
  readonly #timer: NodeJS.Timeout;
  readonly #signal: AbortSignal | undefined;
  readonly #waits = new Set<(error: ObError) => void>();
  #retries = 0;

  constructor(timeoutMs: number, signal?: AbortSignal) {
    this.deadline = performance.now() + timeoutMs;
    this.#timer = setTimeout(
      () => this.end(new ObError('OBS_CLIENT_DEADLINE', { ms: Math.round(timeoutMs), why: this.why })),
      timeoutMs,
    );
    this.#signal = signal;
    if (signal?.aborted === true) this.handleEvent();
    else signal?.addEventListener('abort', this);
  }

  /** The signal's listener. */
  handleEvent(): void {
    this.end(new ObError('OBS_CLIENT_ABORTED', {}, this.#signal?.reason));
  }

  end(error: ObError): void {
    this.ended ??= error;
    for (const reject of this.#waits) reject(this.ended);
    this.#waits.clear();
  }

  dispose(): void {
    clearTimeout(this.#timer);
    this.#signal?.removeEventListener('abort', this);
  }

  throwIfEnded(): void {
    if (this.ended !== undefined) throw this.ended;
  }

  /** Settles as `work` does, or rejects with `ended`. It does not stop the work. */
  wait<Result>(work: Promise<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      if (this.ended === undefined) this.#waits.add(reject);
      else reject(this.ended);
      work.then(
        result => {
          this.#waits.delete(reject);
          resolve(result);
        },
        (error: unknown) => {
          this.#waits.delete(reject);
          reject(error);
        },
      );
    });
  }

  backOff(why: string): Promise<void> {
    this.why = why;
    const ms = backoffMs(this.#retries++, retryMsFirst, retryMsMax) * (0.5 + Math.random() / 2);
    return this.wait(new Promise(resolve => setTimeout(resolve, ms)));
  }
}
