/** The server's handle on a columnstore process. Every request ends with a response or the process's exit. */
import type { ChildProcess } from 'node:child_process';
import { abortable } from '../base/abortable.ts';
import { ObError, reviveError } from '../base/errors.ts';
import type { Clock, Timer } from '../platform/clock.ts';
import type { Runner } from '../platform/job-pool.ts';
import { PendingRequests } from '../platform/pending-requests.ts';
import { processRunner, startProcess } from '../platform/process.ts';
import { silenceMs } from './limits.ts';
import type { StoreOperations, StoreResponse } from './messages.ts';

export class StoreProcess {
  readonly #child: ChildProcess;
  readonly #runner: Runner<object>;
  readonly #clock: Clock;
  readonly #waiting = new PendingRequests<unknown>();
  readonly #exited = Promise.withResolvers<void>();
  #failure: ObError | null = null;
  #silence: Timer | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
    try {
      this.#child = startProcess('./store/process', import.meta.url);
    } catch (error) {
      throw new ObError('OBS_COLUMNSTORE_FAILED', { why: String(error) }, error);
    }
    this.#runner = processRunner<StoreResponse>(this.#child, {
      onReply: response => this.#receive(response),
      onExit: why => {
        this.#fail(why);
        this.#exited.resolve();
      },
    });
    this.#expectMessage();
  }

  get pid(): number | undefined {
    return this.#child.pid;
  }

  /** Why the process has ended; null while it runs. */
  get failure(): ObError | null {
    return this.#failure;
  }

  /** `signal` cancels a query. */
  async request<Kind extends keyof StoreOperations>(
    kind: Kind,
    body: StoreOperations[Kind]['request'],
    signal?: AbortSignal,
  ): Promise<StoreOperations[Kind]['response']> {
    if (this.#failure !== null) throw this.#failure;
    const id = this.#waiting.nextId();
    const response = this.#waiting.add(id);
    this.#runner.send({ kind, id, body });
    try {
      const value = await (signal === undefined ? response : abortable(response, signal));
      return value as StoreOperations[Kind]['response'];
    } finally {
      if (this.#waiting.take(id) !== undefined) this.#runner.send({ kind: 'cancel', id });
    }
  }

  /** Resolves when the process has closed its files. DuckDB recovers its own from its WAL. */
  kill(why: string): Promise<void> {
    this.#fail(why);
    this.#runner.kill();
    return this.#exited.promise;
  }

  #receive(response: StoreResponse): void {
    if (this.#failure !== null) return;
    this.#expectMessage();
    if (response.kind === 'alive') return;
    const waiting = this.#waiting.take(response.id);
    if (response.kind === 'response') waiting?.resolve(response.value);
    else waiting?.reject(reviveError(response.error));
  }

  #expectMessage(): void {
    this.#silence?.cancel();
    this.#silence = this.#clock.after(silenceMs, () => void this.kill('its process stopped responding'));
  }

  #fail(why: string): void {
    this.#failure ??= new ObError('OBS_COLUMNSTORE_FAILED', { why });
    this.#silence?.cancel();
    this.#waiting.rejectAll(() => this.#failure);
  }
}
