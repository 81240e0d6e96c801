/**
 * Runs one locality task: performs the observations and commands that its core requests, one at a time, until
 * the task is finished or this server is no longer the root service leader.
 */
import { unreachable } from '../../base/assert.ts';
import { isSurvivable, type ObError } from '../../base/errors.ts';
import { type MonoMs, monoMs } from '../../base/scalars.ts';
import { type Clock, Sleepers } from '../../platform/clock.ts';
import { localityRetryMs } from '../limits.ts';
import {
  type LocalityAction,
  LocalityCore,
  type LocalityEffect,
  type LocalityInput,
  type LocalitySight,
  type LocalityTask,
} from './locality-core.ts';

export interface LocalityDriverPorts {
  readonly clock: Clock;
  /** Returns the stored task and the cluster's current state, or null if the task no longer exists. */
  readonly observe: () => Promise<{ readonly task: LocalityTask; readonly sight: LocalitySight } | null>;
  /** Throws when it was refused, failed, or may have failed. */
  readonly perform: (action: LocalityAction) => Promise<void>;
  readonly note: (detail: string) => Promise<void>;
}

export class LocalityDriver {
  readonly #ports: LocalityDriverPorts;
  readonly #core = new LocalityCore();
  readonly #ended: Promise<void>;
  #stopped = false;
  readonly #sleepers = new Sleepers();

  constructor(ports: LocalityDriverPorts) {
    this.#ports = ports;
    this.#ended = this.#run();
  }

  /** Resolves when it is finished or stopped; rejects for a broken invariant. */
  get ended(): Promise<void> {
    return this.#ended;
  }

  /** Observes at once instead of waiting. Call when the target has changed. */
  look(): void {
    this.#sleepers.wake();
  }

  stop(): void {
    this.#stopped = true;
    this.#sleepers.wake();
  }

  async #run(): Promise<void> {
    let input: LocalityInput | null = { kind: 'look' };
    while (input !== null && !this.#stopped) {
      const effects: readonly LocalityEffect[] = this.#core.step(input, this.#ports.clock.now());
      input = null;
      for (const effect of effects) input = (await this.#carryOut(effect)) ?? input;
    }
  }

  /** Performs an effect, and returns the resulting input, if any. */
  async #carryOut(effect: LocalityEffect): Promise<LocalityInput | null> {
    const { perform, note } = this.#ports;
    switch (effect.kind) {
      case 'progress':
        await attempt(() => note(effect.detail));
        return null;
      case 'wakeAt':
        await this.#sleepUntil(effect.at);
        return { kind: 'wake' };
      case 'act': {
        const failure = await attempt(() => perform(effect.action));
        return { kind: 'done', ok: failure === null, detail: failure?.message ?? '' };
      }
      case 'observe':
        return this.#observe();
      default:
        return unreachable(effect);
    }
  }

  async #observe(): Promise<LocalityInput | null> {
    const { clock, observe } = this.#ports;
    while (!this.#stopped) {
      try {
        const seen = await observe();
        return seen === null ? null : { kind: 'sight', ...seen };
      } catch (error) {
        mustBeKnown(error);
      }
      await this.#sleepUntil(monoMs(clock.now() + localityRetryMs));
    }
    return null;
  }

  #sleepUntil(at: MonoMs): Promise<void> {
    const { clock } = this.#ports;
    if (this.#stopped) return Promise.resolve();
    return this.#sleepers.sleep(clock, Math.max(0, at - clock.now()));
  }
}

/** Returns the error, or null on success. */
async function attempt(work: () => Promise<void>): Promise<ObError | null> {
  try {
    await work();
    return null;
  } catch (error) {
    return mustBeKnown(error);
  }
}

/** Rethrows broken invariants and disk failures, which end the process. */
function mustBeKnown(error: unknown): ObError {
  if (!isSurvivable(error)) throw error;
  return error;
}
