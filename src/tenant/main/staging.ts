/**
 * Paces a staged commit (`pages/staged-commit.ts`) from the main thread. The worker announces one when a
 * commit turns out to be large, and then takes its next step only on request. The first steps find out how
 * much disk space the commit needs, and it writes nothing until the server's ledger has reserved that.
 *
 * At most two entries are in flight, and each waits for the log and the protection mode as a client's commit
 * does. Memory therefore does not grow with the transaction, and a synchronous standby does not fall behind.
 *
 * The commit is abandoned as soon as the engine refuses writes, so it does not delay a role change.
 */
import { messageOf, ObError } from '../../base/errors.ts';
import { within } from '../../platform/clock.ts';
import type { StatementLimit } from '../isolation/statement-limit.ts';
import type { SpaceNeeds } from '../space/decisions.ts';
import type { SpaceClaim, SpaceLedger } from '../space/ledger.ts';
import { giveBackMsMax, spaceReviewMs } from '../space/limits.ts';
import { errorMessage } from '../worker-messages.ts';
import type { SessionHost } from './engine-session.ts';
import { ignored } from './pending-answer.ts';
import type { WriterTurn } from './writer-queue.ts';

interface StagingSpace {
  readonly ledger: SpaceLedger;
  /** Frees the WAL, the log and the spare pages that a commit has left. Never rejects. */
  readonly giveBack: () => Promise<void>;
}

interface Commit {
  readonly ended: PromiseWithResolvers<void>;
  /** The limits of the statements that it commits. */
  readonly owners: readonly StatementLimit[];
  /** Resolves when it has its reservation, or will get none. */
  readonly decided: PromiseWithResolvers<void>;
  /** The next step of a discarded commit ends it. */
  state: 'planning' | 'waiting' | 'writing' | 'discarded';
  claim?: SpaceClaim;
  hasWritten?: true;
}

export class Staging {
  readonly #host: SessionHost;
  readonly #space: StagingSpace;
  #current: Commit | undefined;
  #pause: Promise<void> | undefined;
  #changes = 0;

  constructor(host: SessionHost, space: StagingSpace) {
    this.#host = host;
    this.#space = space;
  }

  /** Resolves when the running staged commit has ended. Undefined if there is none. */
  get ended(): Promise<void> | undefined {
    return this.#current?.ended.promise;
  }

  /** Counts beginnings and ends. After an end, the worker runs the writes that were waiting. */
  get changes(): number {
    return this.#changes;
  }

  begin(owners: readonly StatementLimit[]): void {
    this.#changes += 1;
    const [ended, decided] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    this.#current = { ended, owners, decided, state: 'planning' };
    void this.#drive(this.#current);
  }

  /** Also call when the worker is lost. */
  end(): void {
    const commit = this.#current;
    this.#changes += 1;
    this.#current = undefined;
    if (commit === undefined) return;
    commit.ended.resolve();
    commit.decided.resolve();
    void this.#release(commit);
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

  async #drive(commit: Commit): Promise<void> {
    const host = this.#host;
    let previous: Promise<ObError | undefined> | undefined;
    let failure: unknown;
    while (this.#current === commit) {
      if (this.#pause !== undefined) {
        await this.#pause;
        continue;
      }
      failure ??= this.#refusal();
      if (failure !== undefined) {
        const cause = new ObError('OBS_TENANT_UNDONE', { tenant: host.tenant, why: messageOf(failure) });
        // It fails only if the database has been closed, which ends the commit too.
        await host.channel.ask('abandonStaged', { cause: errorMessage(cause) }).catch(() => undefined);
        if (this.#current === commit) commit.claim?.release();
        return;
      }
      if (commit.state === 'waiting') await this.#wait(commit);
      else if (commit.state === 'planning') failure = await this.#step(commit);
      else {
        const step = this.#step(commit);
        failure = await previous;
        previous = step;
      }
    }
  }

  /** Returns after a short time, so that the caller notices a role change. */
  async #wait(commit: Commit): Promise<void> {
    const { clock, tenant } = this.#host;
    const reason = commit.owners.find(owner => owner.reason !== undefined)?.reason;
    if (reason === undefined) return within(clock, spaceReviewMs, commit.decided.promise);
    commit.claim?.release();
    const isOwn = commit.owners.length === 1 && reason instanceof ObError;
    const why = 'a statement of their commit was interrupted';
    this.#discard(commit, isOwn ? reason : new ObError('OBS_TENANT_UNDONE', { tenant, why }));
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
  #step(commit: Commit): Promise<ObError | undefined> {
    const { channel, pipeline } = this.#host;
    if (commit.state === 'writing') commit.hasWritten = true;
    return new Promise(resolve =>
      channel.send(
        'continueStaged',
        {},
        {
          settle: settled => {
            if (settled.kind === 'answer' && settled.value !== null) this.#noteNeeds(commit, settled.value);
            // A step that only plans need not wait for a standby.
            if (commit.hasWritten !== true && settled.kind === 'answer') resolve(undefined);
            else pipeline.settle(settled.sequence, { release: resolve, undone: resolve });
          },
        },
      ),
    );
  }

  #noteNeeds(commit: Commit, needs: SpaceNeeds): void {
    if (this.#current !== commit) return;
    if (commit.claim !== undefined) {
      commit.claim.needs = needs;
      return;
    }
    commit.state = 'waiting';
    commit.claim = this.#space.ledger.claim(needs, {
      onGranted: () => {
        commit.state = 'writing';
        commit.decided.resolve();
      },
      onRefused: error => this.#discard(commit, error),
    });
  }

  /**
   * Frees the commit's temporary file at once, because its entries or a checkpoint may be waiting for that
   * space. Ending the commit would start the writes behind it, which a pause forbids.
   */
  #discard(commit: Commit, cause: ObError): void {
    if (this.#current !== commit) return;
    commit.state = 'discarded';
    commit.decided.resolve();
    this.#host.channel.send('discardStaged', { cause: errorMessage(cause) }, ignored);
  }

  async #release({ claim, hasWritten }: Commit): Promise<void> {
    const { ledger, giveBack } = this.#space;
    if (hasWritten === true && ledger.isShort) await within(this.#host.clock, giveBackMsMax, giveBack());
    claim?.release();
  }
}
