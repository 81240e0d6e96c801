/**
 * Closes a server's components once, in reverse order: on request, on a signal or after a failed start. A
 * running server first gets to hand its work over.
 */
import type { ProcessLogger } from '../../platform/logger.ts';
import { exitNow } from './fatal-exit.ts';

/** The time limits in `config/systemd` and `deploy` must exceed this and the handover's together. */
const closeMs = 15_000;

export class Shutdown {
  readonly #closers: { readonly what: string; readonly close: () => Promise<void> | void }[] = [];
  readonly #logger: ProcessLogger;
  readonly #begun = Promise.withResolvers<void>();
  readonly #ended = Promise.withResolvers<number>();
  readonly begun: Promise<void> = this.#begun.promise;
  /** Resolves with the exit code. */
  readonly ended: Promise<number> = this.#ended.promise;
  /** Runs before anything closes, and has its own time limit. A second signal hurries it. */
  handOver: ((isHurried: () => boolean) => Promise<void>) | null = null;
  #stopping: Promise<void> | null = null;
  #isHandingOver = false;
  #isHurried = false;

  constructor(logger: ProcessLogger) {
    this.#logger = logger;
  }

  add(what: string, close: () => Promise<void> | void): void {
    this.#closers.push({ what, close });
  }

  watchSignals(): void {
    const seen = new Set<NodeJS.Signals>();
    const onSignal = (signal: NodeJS.Signals): void => {
      if (seen.size === 0) {
        this.#logger.info({ signal }, 'stopping');
        void this.begin();
      } else if (this.#isHandingOver && !this.#isHurried) {
        // A tenant in the middle of its switchover might have no primary until this server returns.
        this.#isHurried = true;
        this.#logger.info({ signal }, 'ending the handover early; another signal ends the process at once');
      } else if (seen.has(signal)) {
        process.off(signal, onSignal);
        process.kill(process.pid, signal);
      }
      seen.add(signal);
    };
    for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, onSignal);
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
    this.#isHandingOver = true;
    await this.handOver?.(() => this.#isHurried).catch((error: unknown) =>
      this.#logger.warn({ error: String(error) }, 'failed to hand the primaries over'),
    );
    this.#isHandingOver = false;
    const late = setTimeout(() => {
      this.#logger.lastWords({}, 'shutdown timed out; the next start will recover from the log');
      exitNow();
    }, closeMs);
    await this.closeAll();
    // The process now ends by itself, unless a disk call is stuck.
    late.unref();
    this.#ended.resolve(0);
  }
}
