/**
 * Paces a staged commit (`pages/staged-commit.ts`) from the main thread. The worker announces one when a
 * commit turns out to be large, and then writes its next entry only on request. At most two entries are in
 * flight, and each waits for the log and the protection mode as a client's commit does. Memory therefore does
 * not grow with the transaction, and a synchronous standby does not fall behind.
 *
 * The commit is abandoned as soon as the engine refuses writes, so it does not delay a role change.
 */
import { messageOf, ObError } from '../../base/errors.ts';
import { errorMessage } from '../worker-messages.ts';
import type { SessionHost } from './engine-session.ts';
import type { WriterTurn } from './writer-queue.ts';

export class Staging {
  readonly #host: SessionHost;
  #current: PromiseWithResolvers<void> | undefined;
  #pause: Promise<void> | undefined;
  #changes = 0;

  constructor(host: SessionHost) {
    this.#host = host;
  }

  /** Resolves when the running staged commit has ended. Undefined if there is none. */
  get ended(): Promise<void> | undefined {
    return this.#current?.promise;
  }

  /** Counts beginnings and ends. After an end, the worker runs the writes that were waiting. */
  get changes(): number {
    return this.#changes;
  }

  begin(): void {
    this.#changes += 1;
    this.#current = Promise.withResolvers();
    void this.#drive(this.#current.promise);
  }

  end(): void {
    this.#changes += 1;
    this.#current?.resolve();
    this.#current = undefined;
  }

  /** Requests no further entry until the turn is released. One caller at a time. */
  pause(): WriterTurn {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#pause = promise;
    const release = (): void => {
      if (this.#pause === promise) this.#pause = undefined;
      resolve();
    };
    return { release };
  }

  async #drive(commit: Promise<void>): Promise<void> {
    const host = this.#host;
    let previous: Promise<ObError | undefined> | undefined;
    let failure: unknown;
    while (this.ended === commit) {
      if (this.#pause !== undefined) {
        await this.#pause;
        continue;
      }
      failure ??= this.#refusal();
      if (failure !== undefined) {
        const cause = new ObError('OBS_TENANT_UNDONE', { tenant: host.tenant, why: messageOf(failure) });
        // It fails only if the database has been closed, which ends the commit too.
        await host.channel.ask('abandonStaged', { cause: errorMessage(cause) }).catch(() => undefined);
        return;
      }
      const step = this.#step();
      failure = await previous;
      previous = step;
    }
  }

  #refusal(): unknown {
    try {
      this.#host.beginCall(false);
      this.#host.refuseWrites();
      return undefined;
    } catch (error) {
      return error;
    }
  }

  /** Resolves when the step's entry is committed, or with the reason why it is not. */
  #step(): Promise<ObError | undefined> {
    const { channel, pipeline } = this.#host;
    return new Promise(resolve =>
      channel.send(
        'continueStaged',
        {},
        { settle: ({ sequence }) => pipeline.settle(sequence, { release: resolve, undone: resolve }) },
      ),
    );
  }
}
