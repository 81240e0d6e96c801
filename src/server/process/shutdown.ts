/** Closes a server's components once, in reverse order: on request, on a signal or after a failed start. */
import type { ProcessLogger } from '../../platform/logger.ts';
import { exitNow } from './fatal-exit.ts';

const stopMs = 15_000;

export class Shutdown {
  readonly #closers: { readonly what: string; readonly close: () => Promise<void> | void }[] = [];
  readonly #logger: ProcessLogger;
  readonly #begun = Promise.withResolvers<void>();
  readonly #ended = Promise.withResolvers<number>();
  readonly begun: Promise<void> = this.#begun.promise;
  /** Resolves with the exit code. */
  readonly ended: Promise<number> = this.#ended.promise;
  #stopping: Promise<void> | null = null;

  constructor(logger: ProcessLogger) {
    this.#logger = logger;
  }

  add(what: string, close: () => Promise<void> | void): void {
    this.#closers.push({ what, close });
  }

  watchSignals(): void {
    for (const signal of ['SIGTERM', 'SIGINT'] as const) {
      process.once(signal, () => {
        this.#logger.info({ signal }, 'stopping');
        void this.begin();
      });
    }
  }

  begin(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  async closeAll(): Promise<void> {
    for (let next = this.#closers.pop(); next !== undefined; next = this.#closers.pop()) {
      try {
        await next.close();
      } catch (error) {
        // The other components still close. Every acknowledged commit is durable already.
        this.#logger.warn({ what: next.what, error: String(error) }, 'failed to close a component');
      }
    }
  }

  async #stop(): Promise<void> {
    this.#begun.resolve();
    const late = setTimeout(() => {
      this.#logger.lastWords({}, 'shutdown timed out; the next start will recover from the log');
      exitNow();
    }, stopMs);
    await this.closeAll();
    // The process now ends by itself, unless a disk call is stuck.
    late.unref();
    this.#ended.resolve(0);
  }
}
