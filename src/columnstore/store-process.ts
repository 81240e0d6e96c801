/** The server's handle on the process of one columnstore. Every request ends with a response, or with the exit of the process. */
import type { ChildProcess } from 'node:child_process';
import { abortable } from '../base/abortable.ts';
import { ObError, reviveError } from '../base/errors.ts';
import type { Clock, Timer } from '../platform/clock.ts';
import { startProcess } from '../platform/process.ts';
import { silenceMs } from './limits.ts';
import type { StoreOperations, StoreResponse } from './messages.ts';

export class StoreProcess {
  readonly #child: ChildProcess;
  readonly #clock: Clock;
  readonly #waiting = new Map<number, PromiseWithResolvers<unknown>>();
  readonly #exited = Promise.withResolvers<void>();
  #failure: ObError | null = null;
  #silence: Timer | undefined;
  #lastId = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    try {
      this.#child = startProcess('./store/process', import.meta.url);
    } catch (error) {
      throw new ObError('OBS_COLUMNSTORE_FAILED', { why: String(error) }, error);
    }
    this.#child.on('message', (response: StoreResponse) => this.#receive(response));
    this.#child.on('exit', (code, signal) => {
      this.#fail(`its process exited with ${signal ?? code}`);
      this.#exited.resolve();
    });
    this.#child.on('error', error => {
      void this.kill(error.message);
      // A process that could not be started reports no exit.
      if (this.#child.pid === undefined) this.#exited.resolve();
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
    // One that started without file descriptors has no channel.
    if (!this.#child.connected) void this.kill('its process is not connected');
    if (this.#failure !== null) throw this.#failure;
    const id = ++this.#lastId;
    const response = Promise.withResolvers<unknown>();
    this.#waiting.set(id, response);
    this.#child.send({ kind, id, body });
    try {
      const value = await (signal === undefined ? response.promise : abortable(response.promise, signal));
      return value as StoreOperations[Kind]['response'];
    } finally {
      if (this.#waiting.delete(id) && this.#child.connected) this.#child.send({ kind: 'cancel', id });
    }
  }

  /** Resolves when the process has closed its files. DuckDB recovers its own from its WAL. */
  kill(why: string): Promise<void> {
    this.#fail(why);
    // Otherwise a server that is stopping could run out of work before the exit is reported.
    this.#child.ref();
    this.#child.kill('SIGKILL');
    return this.#exited.promise;
  }

  #receive(response: StoreResponse): void {
    if (this.#failure !== null) return;
    this.#expectMessage();
    if (response.kind === 'alive') return;
    const waiting = this.#waiting.get(response.id);
    this.#waiting.delete(response.id);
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
    for (const { reject } of this.#waiting.values()) reject(this.#failure);
    this.#waiting.clear();
  }
}
