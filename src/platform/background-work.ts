/**
 * Runs one kind of work that no command waits for, and that is retried until it succeeds. Each key, such as a
 * tenant or a location, has one run at a time and its own backoff. Failures are logged once for each cause,
 * and kept for `status`. There is no timer here: the owner's own loop starts what is due.
 *
 * Must never log a key, because a location may hold credentials.
 */
import { KeyedBackoff } from '../base/backoff.ts';
import { failureOf, type ObError } from '../base/errors.ts';
import type { WallMicros } from '../base/scalars.ts';
import type { Clock } from './clock.ts';
import { FailureLog } from './failure-log.ts';
import type { ServicePorts } from './service-ports.ts';

/** Longer than an election or a restart, which make most work fail for a while, and than any pause. */
export const stuckAfterMs = 120_000;

export interface WorkKind {
  /** The part of the server that does the work. */
  readonly subject: string;
  /** Completes "failed to", and names no tenant. */
  readonly what: string;
  /** The pause after a failure doubles between these bounds. Without them, work is due again at once. */
  readonly pause?: { readonly firstMs: number; readonly maxMs: number };
}

/** A series of failed runs. */
export interface WorkFailure {
  /** That of the latest run. */
  readonly error: ObError;
  readonly since: WallMicros;
  /** When the first and the latest run ended, on the monotonic clock. */
  readonly firstAt: number;
  readonly lastAt: number;
}

export class BackgroundWork {
  readonly kind: WorkKind;
  readonly #clock: Clock;
  readonly #log: FailureLog;
  readonly #backoff: KeyedBackoff<string>;
  readonly #failures = new Map<string, WorkFailure>();
  readonly #running = new Map<string, Promise<void>>();

  constructor(ports: Pick<ServicePorts, 'clock' | 'logger'>, kind: WorkKind) {
    this.kind = kind;
    this.#clock = ports.clock;
    this.#log = new FailureLog(ports, kind.subject);
    this.#backoff = new KeyedBackoff(kind.pause?.firstMs ?? 1);
  }

  /** The keys whose latest run has failed. */
  get failures(): ReadonlyMap<string, WorkFailure> {
    return this.#failures;
  }

  get running(): ReadonlyMap<string, Promise<void>> {
    return this.#running;
  }

  /** The keys that keep failing. Work that is no longer retried is no longer needed, and is left out. */
  get stuck(): [string, WorkFailure][] {
    const now = this.#clock.now();
    return [...this.#failures].filter(
      ([key, { firstAt, lastAt }]) =>
        lastAt - firstAt >= stuckAfterMs && (this.#running.has(key) || now - lastAt < stuckAfterMs),
    );
  }

  isDue(key: string): boolean {
    return !this.#running.has(key) && this.#backoff.isDue(key, this.#clock.now());
  }

  /** Ends the pause after a failure. */
  hurry(key: string): void {
    this.#backoff.hurry(key);
  }

  /** Forgets the failures of the keys that no longer have work. */
  retain(hasWork: (key: string) => boolean): void {
    for (const key of this.#failures.keys()) if (!hasWork(key)) this.#forget(key);
  }

  /** Runs `work` after the key's run in progress, without a pause. Rejects only with a fatal error. */
  async run(key: string, work: () => Promise<unknown>): Promise<void> {
    while (this.#running.has(key)) await this.#running.get(key);
    const startedAt = this.#clock.now();
    const run = failureOf(work())
      .then(error => (error === null ? this.#forget(key) : this.#failed(key, error, startedAt)))
      .finally(() => this.#running.delete(key));
    this.#running.set(key, run);
    return run;
  }

  /** Runs work of a kind that needs no keys. */
  attempt(work: () => Promise<unknown>): Promise<void> {
    return this.run('', work);
  }

  /** Runs the keys that are due and have work. `atOnce` includes the runs that are already in progress. */
  async runDue(
    keys: IterableIterator<string>,
    atOnce: number,
    workOf: (key: string) => (() => Promise<unknown>) | null,
  ): Promise<void> {
    const worker = async (): Promise<void> => {
      for (const key of keys) {
        const work = this.isDue(key) ? workOf(key) : null;
        if (work !== null) await this.run(key, work);
      }
    };
    await Promise.all(Array.from({ length: atOnce - this.#running.size }, worker));
  }

  #failed(key: string, error: ObError, startedAt: number): void {
    const now = this.#clock.now();
    const before = this.#failures.get(key);
    const isRetry = before !== undefined && startedAt - before.lastAt < stuckAfterMs;
    const { since, firstAt } = isRetry ? before : { since: this.#clock.wall(), firstAt: now };
    this.#failures.set(key, { error, since, firstAt, lastAt: now });
    this.#backoff.pause(key, now, this.kind.pause?.maxMs ?? 0);
    this.#log.note(this.kind.what, error);
  }

  #forget(key: string): void {
    this.#failures.delete(key);
    this.#backoff.reset(key);
  }
}
