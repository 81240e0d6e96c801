/**
 * Driver of one tenant's role core. Executes the core's effects against the ports, and turns commands,
 * requests from remote sites and reports of newer epochs into inputs.
 *
 * Must never make decisions. Calls that change the local tenant run serially, in the order that the core
 * issued them, so the last call of a fence determines the final state. A call to refuse writes bypasses that
 * queue.
 */
import { must } from '../base/assert.ts';
import { refuseEpochLeap } from '../base/epoch-leap.ts';
import { isSurvivable, ObError } from '../base/errors.ts';
import type { CommandResult, RoleCommand } from './commands.ts';
import { type ControlReply, decodeControlRequest } from './protocol/control-ops.ts';
import { type Outcome, RoleCore, type RoleInput, type RoleOutput, type RoleView } from './core.ts';
import type { Follower, RoleClock, RolePorts } from './ports.ts';
import type { EpochSign, RoleEffect, RoleSettings } from './procedure.ts';
import type { StepReport } from './steps.ts';

export interface RoleDriverOptions {
  readonly ports: RolePorts;
  readonly settings: RoleSettings;
  readonly clock: RoleClock;
  /** Called when the row, the reason for refusing writes or the running role change has changed. */
  readonly onChange?: (view: RoleView) => void;
  /** Called when work that no caller waits for has failed. The core decides whether to repeat it. */
  readonly onTaskFailed?: (task: string, error: ObError) => void;
  /** Called when a port throws an uncatalogued error or an invariant breaks. The process must exit. */
  readonly onFatal: (error: unknown) => void;
}

interface Caller {
  readonly resolve: (value: CommandResult | ControlReply) => void;
  readonly reject: (error: unknown) => void;
  readonly progress: ((report: StepReport) => void) | undefined;
}

/** These effects bypass the queue that serializes the other effects on the local tenant. */
const unqueued: ReadonlySet<RoleEffect['kind']> = new Set([
  'local.observe',
  'local.refuseWrites',
  'local.caughtUpTo',
  'local.holds',
  'local.finalSeal',
  'local.countSuffix',
]);

export class RoleDriver {
  readonly #options: RoleDriverOptions;
  readonly #core: RoleCore;
  readonly #callers = new Map<number, Caller>();
  #nextToken = 1;
  #localQueue: Promise<unknown> = Promise.resolve();
  /** Counts write refusals, so that one that arrives during a promotion is repeated after it. */
  #refusals = 0;
  #refusal = '';
  #closed = false;

  private constructor(options: RoleDriverOptions, core: RoleCore) {
    this.#options = options;
    this.#core = core;
  }

  /** Loads the stored row and boots: pulls, serves, or finishes an opening, whatever the row says. */
  static async start(options: RoleDriverOptions): Promise<RoleDriver> {
    const row = await options.ports.store.load();
    const core = new RoleCore({ row, settings: options.settings, now: options.clock.wall() });
    const driver = new RoleDriver(options, core);
    driver.#step({ kind: 'boot' });
    return driver;
  }

  view(): RoleView {
    return this.#core.view();
  }

  /** Runs an operator's command, or rejects with its refusal. `progress` gets each step's start and end. */
  command(command: RoleCommand, progress?: (report: StepReport) => void): Promise<CommandResult> {
    return this.#ask(token => ({ kind: 'command', token, command }), progress) as Promise<CommandResult>;
  }

  /** Handles a request from an authenticated remote site. `body` is unvalidated JSON. */
  async control(op: string, body: unknown): Promise<ControlReply> {
    const request = decodeControlRequest(
      typeof body === 'object' && body !== null && !Array.isArray(body) ? { ...body, op } : { op },
    );
    if (request.op === 'fence-notice') refuseEpochLeap(request.epoch, this.#core.view().row.epoch);
    return (await this.#ask(token => ({ kind: 'control', token, request }))) as ControlReply;
  }

  /** Reports an epoch seen in a remote site's handshake, in a logged role entry, or by a fenced archiver. */
  epochSeen(sign: EpochSign): void {
    this.#step({ kind: 'epoch-seen', sign });
  }

  /** `RoleSettings.awaitsSource` has become false. */
  sourceAwake(): void {
    this.#step({ kind: 'source-awake' });
  }

  /** `RoleSettings.awaitsBatch` has become false. */
  batchEnded(): void {
    this.#step({ kind: 'batch-ended' });
  }

  /** A site has logged in, and is stored as a standby. */
  standbySeen(standby: Follower): void {
    this.#step({ kind: 'standby-seen', standby });
  }

  /** Whether another site's request for the seal is running. The row shows it only after its checks. */
  get isSealing(): boolean {
    return this.view().running?.startsWith('seal ') === true;
  }

  /** Skips the restart check at an operator's request. */
  openAnyway(): void {
    this.#step({ kind: 'open-anyway' });
  }

  /** Runs other work that changes the engine's mode in turn with the role changes. `close` waits for it. */
  inTurn(work: () => Promise<void>): Promise<void> {
    const done = this.#localQueue.then(() => (this.#closed ? Promise.reject(this.#stoppedError()) : work()));
    this.#localQueue = Promise.allSettled([done]);
    return done;
  }

  /** Abandons running procedures and rejects their callers. The row records what to resume. */
  async close(): Promise<void> {
    this.#closed = true;
    const error = this.#stoppedError();
    for (const caller of this.#callers.values()) caller.reject(error);
    this.#callers.clear();
    await this.#localQueue;
  }

  #stoppedError(): ObError {
    return new ObError('OBS_ROLE_STOPPED', { tenant: this.#core.view().row.tenant });
  }

  #ask(
    input: (token: number) => RoleInput,
    progress?: (report: StepReport) => void,
  ): Promise<CommandResult | ControlReply> {
    return new Promise((resolve, reject) => {
      if (this.#closed) {
        reject(this.#stoppedError());
        return;
      }
      const token = this.#nextToken;
      this.#nextToken += 1;
      this.#callers.set(token, { resolve, reject, progress });
      this.#step(input(token));
    });
  }

  #step(input: RoleInput): void {
    if (this.#closed) return;
    let outputs: readonly RoleOutput[];
    try {
      outputs = this.#core.step(input, this.#options.clock.wall());
    } catch (error) {
      this.#fail(error);
      return;
    }
    for (const output of outputs) this.#carryOut(output);
    if (outputs.some(output => output.kind === 'changed')) this.#options.onChange?.(this.#core.view());
  }

  #carryOut(output: RoleOutput): void {
    switch (output.kind) {
      case 'effect':
        this.#perform(output.effectId, output.effect);
        return;
      case 'reply': {
        // Token 0 has no caller: it belongs to work that the core started itself.
        const caller = this.#callers.get(output.token);
        this.#callers.delete(output.token);
        if (output.outcome.kind === 'ok') caller?.resolve(output.outcome.value);
        else caller?.reject(output.outcome.error);
        return;
      }
      case 'progress':
        this.#callers.get(output.token)?.progress?.(output.report);
        return;
      case 'task-failed':
        this.#options.onTaskFailed?.(output.task, output.error);
        return;
      case 'changed':
        return;
    }
  }

  #perform(effectId: number, effect: RoleEffect): void {
    const queued = effect.port === 'local' && !unqueued.has(effect.kind);
    const work = queued ? this.#localQueue.then(() => this.#invoke(effect)) : this.#invoke(effect);
    const settled = work.then(
      (value): Outcome<unknown> => ({ kind: 'ok', value }),
      (error: unknown): Outcome<unknown> => {
        if (isSurvivable(error)) {
          return { kind: 'failed', error };
        }
        this.#fail(error);
        return { kind: 'failed', error: new ObError('OBS_BUG', { what: effect.kind }, error) };
      },
    );
    if (queued) this.#localQueue = settled;
    void settled.then(outcome => this.#step({ kind: 'done', effectId, outcome }));
  }

  async #invoke(effect: RoleEffect): Promise<unknown> {
    if (effect.kind === 'local.refuseWrites') {
      this.#refusals += 1;
      this.#refusal = effect.parameters[0];
    }
    const before = this.#refusals;
    const port = this.#options.ports[effect.port] as unknown as Record<
      string,
      ((...parameters: readonly unknown[]) => Promise<unknown>) | undefined
    >;
    const method = must(port[effect.method], `method of the port ${effect.port}`);
    const result = await method.call(port, ...effect.parameters);
    // Writes were refused during the promotion. The engine must not stay open until the queued fence runs.
    if (effect.kind === 'local.promote' && this.#refusals !== before) {
      await this.#options.ports.local.refuseWrites(this.#refusal);
    }
    return result;
  }

  #fail(error: unknown): void {
    this.#closed = true;
    for (const caller of this.#callers.values()) caller.reject(error);
    this.#callers.clear();
    this.#options.onFatal(error);
  }
}
