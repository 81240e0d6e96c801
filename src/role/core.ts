/**
 * The role manager of one tenant on one site, as a pure state machine: inputs in, effects out. It holds the
 * role row, the procedures in progress (each waits for exactly one effect) and the lane, a serial queue of
 * role changes.
 *
 * Decides which role change may start, how to react to a newer epoch, when a restarted primary may serve, and
 * why writes are refused. Must never await, read a clock, or run two role changes at once. Maintains W1 to
 * W9.
 */
import { assert, must, unreachable } from '../base/assert.ts';
import { ObError } from '../base/errors.ts';
import type { RoleEpoch, WallMicros } from '../base/scalars.ts';
import { type CommandResult, commandName, isSetting, type RoleCommand, runCommand } from './commands.ts';
import { handleControl, needsLane } from './protocol/control-handlers.ts';
import type { ControlReply, ControlRequest } from './protocol/control-ops.ts';
import { finishDeferred, isOwed, meetOtherSite, openTakenLog } from './deferred-steps.ts';
import { completeFence, heedEpoch, mustStop, staleEpoch, wroteHistory } from './fencing/fence.ts';
import { asksTargetFirst, type Notice, notifyOldPrimary, owesNotice } from './fencing/fence-notice.ts';
import {
  awaitGroup,
  awaitRestartChecks,
  closeOtherMembers,
  isLeftOut,
  isReplacedMember,
} from './group/left-member.ts';
import { archiveToFence, fenceArchive } from './fencing/late-fence.ts';
import { type Entrant, isAutomatic, ownOpening, ownRecovery, type Running, runsSwitchover } from './lane.ts';
import { deferredPausesMax, roleEffectsMax, roleProceduresMax } from './limits.ts';
import { lacksLineage, recoverLineage } from './fencing/lineage.ts';
import { isUnconfirmed } from './observer/eligibility.ts';
import { runOperation } from './operation.ts';
import { skips } from './failover/overrides.ts';
import type { Follower } from './ports.ts';
import { findPrimary, followPrimary, pause, reachPrimary, searches } from './fencing/primary-search.ts';
import {
  call,
  type EpochSign,
  type Procedure,
  type RoleContext,
  type RoleEffect,
  type RoleSettings,
} from './procedure.ts';
import { Recovery } from './recovery.ts';
import { confirmEpoch, unconfirmed } from './fencing/restart-check.ts';
import { noWaiver, type Waiver } from './fencing/restart-verdict.ts';
import {
  decidedOrder,
  type FailoverOverride,
  fenceOf,
  holdsWrites,
  isUncounted,
  isUnfinished,
  type RoleRow,
} from './row.ts';
import { SiblingNotices } from './fencing/sibling-notice.ts';
import { roleSteps, type StepId, type StepReport } from './steps.ts';
import {
  awaitsArchivedClaim,
  followArchivedSuccessor,
  isFormerPrimary,
} from './switchover/archived-successor.ts';
import { explainChange, load } from './transition.ts';

export type Outcome<T> =
  { readonly kind: 'ok'; readonly value: T } | { readonly kind: 'failed'; readonly error: ObError };

export type RoleInput =
  /** The first input, sent once when the site starts. */
  | { readonly kind: 'boot' }
  | { readonly kind: 'command'; readonly token: number; readonly command: RoleCommand }
  | { readonly kind: 'control'; readonly token: number; readonly request: ControlRequest }
  | { readonly kind: 'epoch-seen'; readonly sign: EpochSign }
  /** An operator confirms that no other primary exists. */
  | { readonly kind: 'open-anyway' }
  | { readonly kind: 'source-awake' }
  | { readonly kind: 'batch-ended' }
  | { readonly kind: 'standby-seen'; readonly standby: Follower }
  | { readonly kind: 'done'; readonly effectId: number; readonly outcome: Outcome<unknown> };

export type RoleOutput =
  | { readonly kind: 'effect'; readonly effectId: number; readonly effect: RoleEffect }
  | {
      readonly kind: 'reply';
      readonly token: number;
      readonly outcome: Outcome<CommandResult | ControlReply>;
    }
  | { readonly kind: 'progress'; readonly token: number; readonly report: StepReport }
  /** Work that no caller waits for has failed. */
  | { readonly kind: 'task-failed'; readonly task: string; readonly error: ObError }
  /** The row, the reason for refusing writes or the running role change has changed. */
  | { readonly kind: 'changed' };

export interface RoleView {
  readonly row: RoleRow;
  /** Why a current or former primary refuses writes. Null if it accepts them, or is a standby. */
  readonly writesRefused: ObError | null;
  /** Why other sites may not copy this log (a newer primary may lack part of it), or null if they may. */
  readonly logRefused: ObError | null;
  /** The id of the running role change. */
  readonly running: string | null;
  /** A restarted primary has neither passed its restart check nor stored a newer epoch. */
  readonly isChecking: boolean;
}

export class RoleCore {
  #row: RoleRow;
  #now: WallMicros;
  #fencing: EpochSign | null = null;
  #openAnyway = false;
  /** Why the restart check blocks writes. Null once it has passed, or if it was not needed. */
  #unconfirmed: ObError | null;
  /** The epoch that this site started in, until its restart check has passed. */
  #uncheckedEpoch: RoleEpoch | null;
  /** The names of the running background tasks. At most one of each runs. */
  readonly #errands = new Set<string>();
  /** The fence notices that await a response. Each is a procedure, so the procedure limit bounds them. */
  readonly #notices = new Set<Notice>();
  /** The last epoch whose primary was searched for. */
  #searchedEpoch = 0;
  #isSearchDeferred = false;
  /** The last epoch in which this former primary was found to need no source from its archive. */
  #followedEpoch = 0;
  /** The last epoch in which this replaced member found no other member primary at its site. */
  #groupClosedEpoch = 0;
  /** True if the log after the fork point is gone, so that no retry can count it. */
  #isSuffixRecycled = false;
  /** Why the last attempt to finish a deferred role change failed. */
  #deferredFailure: ObError | null = null;
  #lane: Running | null = null;
  /** The restarted site is still determining its role. */
  #booting = false;
  /** The role changes that wait for the lane during startup, in arrival order. */
  #queue: Entrant[] = [];
  #nextEffectId = 1;
  /** The restart check is waiting for a site that did not respond. */
  #silent = false;
  /**
   * The waiver of the commands that wait to finish an interrupted failover. It lasts one round of the restart
   * check.
   */
  #waiver: Waiver = noWaiver;
  readonly #waiting = new Map<number, Running>();
  /** The pending effects whose results no procedure waits for any more. */
  readonly #abandoned = new Set<number>();
  #outputs: RoleOutput[] = [];
  #active: Running | null = null;
  readonly #stepStarts = new Map<StepId, WallMicros>();
  /** The operation that `#stepStarts` belongs to. */
  #steppedOperation = '';
  readonly #context: RoleContext;
  readonly #recovery: Recovery;
  readonly #siblings: SiblingNotices;

  /** `row` is the stored row at start; until `boot` has been stepped nothing is served. */
  constructor(options: { readonly row: RoleRow; readonly settings: RoleSettings; readonly now: WallMicros }) {
    this.#row = options.row;
    this.#now = options.now;
    const { role, tenant, epoch } = options.row;
    const mayOpen = wroteHistory(options.row) || isUnfinished(options.row);
    this.#uncheckedEpoch = mayOpen && !options.settings.wasJustServed ? epoch : null;
    this.#unconfirmed = role === 'PRIMARY' ? unconfirmed(tenant, ['restart check']) : null;
    this.#context = {
      settings: options.settings,
      now: () => this.#now,
      row: () => this.#row,
      fencing: () => this.#fencing,
      openAnyway: () => this.#openAnyway,
      unconfirmed: () => this.#unconfirmed,
      owesRestartCheck: () => this.#uncheckedEpoch === this.#row.epoch,
      restartCheckPassed: () => {
        this.#uncheckedEpoch = null;
      },
      sealAskers: [],
      learn: row => this.#learn(row),
      progress: report => this.#progress(report),
      stepStart: (operationId, step, begins) => {
        if (operationId !== this.#steppedOperation) this.#stepStarts.clear();
        this.#steppedOperation = operationId;
        const known = this.#stepStarts.get(step);
        if (known !== undefined && !begins) return known;
        this.#stepStarts.set(step, this.#now);
        return this.#now;
      },
    };
    this.#recovery = new Recovery(this.#context);
    this.#siblings = new SiblingNotices(this.#context);
  }

  /** Takes one input; the outputs are to be carried out in order. Throws only on a broken invariant. */
  step(input: RoleInput, now: WallMicros): readonly RoleOutput[] {
    this.#now = now;
    this.#outputs = [];
    const lane = this.#lane;
    switch (input.kind) {
      case 'boot':
        this.#booting = true;
        this.#start('boot', this.#boot());
        break;
      case 'command':
        this.#command(input.token, input.command);
        break;
      case 'control':
        this.#control(input.token, input.request);
        break;
      case 'epoch-seen':
        this.#epochSeen(input.sign);
        break;
      case 'open-anyway':
        this.#openAnyway = true;
        break;
      case 'source-awake':
        if (this.#isSearchDeferred) this.#startErrands();
        break;
      case 'batch-ended':
        this.#startErrands();
        break;
      case 'standby-seen':
        this.#siblings.standbySeen(input.standby);
        this.#startErrands();
        break;
      case 'done': {
        if (this.#abandoned.delete(input.effectId)) break;
        const running = must(this.#waiting.get(input.effectId), 'procedure that waits for the effect');
        this.#waiting.delete(input.effectId);
        this.#resume(running, input.outcome);
        break;
      }
      default:
        unreachable(input);
    }
    if (this.#lane !== lane) this.#outputs.push({ kind: 'changed' });
    return this.#outputs;
  }

  view(): RoleView {
    const fence = fenceOf(this.#row);
    const forked = fence === null ? this.#superseded() : staleEpoch(this.#row, fence.by);
    return {
      row: this.#row,
      writesRefused: this.#writesRefused(),
      // A site that does not respond may need this log first, because it can contain a changed password.
      logRefused: forked ?? (this.#silent ? null : this.#unconfirmed),
      running: this.#lane?.name ?? null,
      isChecking: holdsWrites(this.#row) && this.#context.owesRestartCheck(),
    };
  }

  #superseded(): ObError | null {
    const row = this.#row;
    if (row.fenced !== null) return staleEpoch(row, row.fenced.by);
    return this.#fencing !== null && holdsWrites(row) ? staleEpoch(row, this.#fencing) : null;
  }

  #writesRefused(): ObError | null {
    const superseded = this.#superseded();
    if (superseded !== null) return superseded;
    const row = this.#row;
    if (decidedOrder(row) !== undefined) return this.#deferredFailure;
    // If a promotion waits for an unresponsive site, the operator needs to see that cause.
    if (this.#silent && this.#unconfirmed !== null) return this.#unconfirmed;
    if (row.sealed !== null || isUnfinished(row)) {
      if (row.operation?.kind === 'undo' || (row.role === 'STANDBY' && row.opening === null)) return null;
      const { operation, step, tenant } = row;
      const id = operation?.id ?? row.sealed?.operationId;
      return new ObError('OBS_ROLE_SEALED', { tenant, operation: id, step: step ?? 'S6' });
    }
    return row.role === 'PRIMARY' ? this.#unconfirmed : null;
  }

  /** A retry of an interrupted failover relaxes the restart check and waits for its next round. */
  #command(token: number, command: RoleCommand): void {
    if (command.group !== undefined)
      this.#recovery.isGroupIdle = command.kind === 'membership' && command.isGroupIdle === true;
    if (isSetting(command)) {
      this.#start(command.kind, runCommand(this.#context, command), token);
      return;
    }
    const entrant = {
      name: commandName(command),
      token,
      procedure: runCommand(this.#context, command),
      command,
    };
    const { operation, switchoverStatus } = this.#row;
    const isChecking = this.#booting || this.#lane?.name === ownOpening;
    const isDecided = operation?.kind === 'activate' && switchoverStatus === 'SWITCHING TO PRIMARY';
    const repeats = command.kind === 'resume' || (command.kind === 'activate' && !command.verify);
    if (!isChecking || !isDecided || !repeats || this.#queue.length >= roleProceduresMax) {
      this.#enterLane(entrant);
      return;
    }
    const isSkipped = (guard: FailoverOverride): boolean =>
      skips(operation, guard) || (command.kind === 'activate' && skips(command, guard));
    this.#waiver = {
      sites: this.#waiver.sites === 'forced' || isSkipped('primary') ? 'forced' : 'unreachable',
      archive: this.#waiver.archive || isSkipped('archive'),
    };
    this.#queue.push({ ...entrant, procedure: this.#repeat(command) });
  }

  /** If the check has found a newer primary, the command must not become a new failover past that one. */
  *#repeat(command: RoleCommand): Procedure<CommandResult> {
    const row = this.#row;
    if (holdsWrites(row)) return yield* runCommand(this.#context, command);
    throw staleEpoch(
      row,
      row.fenced?.by ?? { epoch: row.epoch, site: row.openings.at(-1)?.site ?? 'unknown' },
    );
  }

  #control(token: number, request: ControlRequest): void {
    if (request.op === 'sibling-notice') {
      this.#start(request.op, this.#siblings.store(request.siblings), token);
      return;
    }
    const procedure =
      request.op === 'fence-notice' ? this.#answerNotice(request) : handleControl(this.#context, request);
    if (request.op === 'fence-notice') this.#stopFor(request);
    const id = 'operationId' in request ? request.operationId : '';
    if (needsLane(request)) this.#enterLane({ name: `${request.op} ${id}`, token, procedure });
    else this.#start(request.op, procedure, token);
  }

  /** A notice applies to each new row until it is answered, since a standby may decide to open meanwhile. */
  *#answerNotice(notice: Notice): Procedure<ControlReply> {
    this.#notices.add(notice);
    try {
      return yield* handleControl(this.#context, notice);
    } catch (error) {
      // The sender may never retry, so the fence that is in memory must still reach the row.
      if (this.#fencing !== null && error instanceof ObError)
        this.#startErrand('heed-notice', this.#heed(this.#fencing));
      throw error;
    } finally {
      this.#notices.delete(notice);
    }
  }

  #stopFor(notice: Notice): void {
    if (asksTargetFirst(this.#row, notice)) return;
    const { epoch, site, address, openings } = notice;
    this.#stopAtOnce({ epoch, site, address, openings, certainty: 'opened' });
  }

  /**
   * Runs one role change at a time. A repeated request joins the running one, and a different one is refused.
   * Requests wait for a restarted site's own work (its restart check, or a promotion that it finishes),
   * unless that work is blocked on an unresponsive site. Commands also wait for a recovery. Remote requests
   * do not, because two sites could then wait for each other.
   */
  #enterLane(entrant: Entrant): void {
    const { name, token, procedure, command } = entrant;
    const awaitsRecovery = this.#lane?.name === ownRecovery && command !== undefined;
    const switchover = isAutomatic(entrant) && runsSwitchover(this.#lane, this.#row) ? this.#lane : null;
    if (awaitsRecovery || switchover !== null || (this.#isSettling && name !== ownOpening)) {
      if (this.#queue.length < roleProceduresMax) this.#queue.push(entrant);
      else this.#refuseLane(entrant);
      if (switchover !== null) this.#interrupt(switchover);
    } else if (this.#lane === null) {
      this.#lane = this.#start(name, procedure, token, true);
      if (this.#lane !== null && !this.#isWaiting(this.#lane)) this.#lane = null;
    } else if (this.#lane.name === name && this.#lane.tokens.length < roleProceduresMax) {
      this.#lane.tokens.push(token);
    } else {
      this.#refuseLane(entrant);
    }
  }

  /** A switchover that waits for a lost primary would keep the automatic failover out until a timeout. */
  #interrupt(switchover: Running): void {
    const { remoteWait } = switchover;
    if (remoteWait === null || !this.#waiting.delete(remoteWait)) return;
    this.#abandoned.add(remoteWait);
    this.#failWait(switchover);
  }

  #failWait(switchover: Running): void {
    const details = { operation: 'automatic failover', tenant: this.#row.tenant };
    this.#resume(switchover, { kind: 'failed', error: new ObError('OBS_ROLE_OPERATION_RUNNING', details) });
  }

  #refuseLane({ token, command }: Entrant): void {
    this.#outputs.push({
      kind: 'reply',
      token,
      outcome: { kind: 'failed', error: this.#laneRefusal(command) },
    });
  }

  /** If the restart check blocks a promotion, waiting cannot help, so the error gives the check's cause. */
  #laneRefusal(command: RoleCommand | undefined): ObError {
    const { tenant, step } = this.#row;
    const operation = this.#row.operation?.id ?? this.#lane?.name;
    const cause = this.#silent && this.#lane?.name === ownOpening ? this.#unconfirmed : null;
    if (cause === null || command === undefined)
      return new ObError('OBS_ROLE_OPERATION_RUNNING', { operation, tenant });
    if (command.kind !== 'rollback' || step === null || roleSteps[step].rollback !== 'refused') return cause;
    const why = `step ${step} is past the point of no return`;
    return new ObError('OBS_ROLE_ROLLBACK_REFUSED', { operation, why });
  }

  get #isSettling(): boolean {
    return !this.#silent && (this.#booting || this.#lane?.name === ownOpening);
  }

  #letIn(): void {
    if (this.#isSettling || (this.#waiver.sites !== 'none' && this.#lane?.name === ownOpening)) return;
    const queue = this.#queue;
    this.#queue = [];
    for (const entrant of queue) this.#enterLane(entrant);
  }

  #epochSeen(sign: EpochSign): void {
    if (sign.epoch < this.#row.epoch || this.#fencing?.epoch === sign.epoch) return;
    if (sign.epoch === this.#row.epoch && !mustStop(this.#row, sign)) return;
    this.#stopAtOnce(sign);
    this.#start('heed-epoch', this.#heed(sign));
  }

  /** Fences in memory, before any effect, so that no procedure passes a guard from here on. */
  #stopAtOnce(sign: EpochSign): void {
    if (!mustStop(this.#row, sign)) return;
    if (this.#fencing === null || this.#fencing.epoch < sign.epoch) this.#fencing = sign;
    this.#outputs.push({ kind: 'changed' });
  }

  /** Retries until the row records the newer epoch, however long the store is unavailable. */
  *#heed(sign: EpochSign): Procedure<undefined> {
    for (;;) {
      try {
        yield* heedEpoch(this.#context, sign);
        return undefined;
      } catch (error) {
        if (!(error instanceof ObError)) throw error;
        this.#report(error);
        if (!mustStop(this.#row, sign)) return undefined;
      }
      yield* call('timer', 'sleep', this.#context.settings.fenceRetryMs);
    }
  }

  /** Waits out an outage of the store, because nothing would start the site again. */
  *#loadAtStart(): Procedure<RoleRow> {
    for (;;) {
      try {
        return yield* load(this.#context);
      } catch (error) {
        if (!(error instanceof ObError) || error.code === 'OBS_ROLE_STOPPED') throw error;
        this.#report(error);
      }
      yield* call('timer', 'sleep', this.#context.settings.fenceRetryMs);
    }
  }

  *#boot(): Procedure<undefined> {
    const row = yield* this.#loadAtStart();
    yield* this.#insist(meetOtherSite);
    if (row.fenced !== null) {
      yield* completeFence(this.#context, null);
      return undefined;
    }
    if (row.switchoverStatus === 'SWITCHING TO PRIMARY') {
      if (this.#lane === null) {
        this.#enterLane({ name: ownOpening, token: 0, procedure: this.#finishOpening() });
      }
      return undefined;
    }
    if (row.role === 'PRIMARY') {
      yield* this.#serve();
      return undefined;
    }
    const kind = decidedOrder(row) === undefined ? row.operation?.kind : 'activate';
    if (row.role === 'STANDBY' && kind !== 'activate' && kind !== 'undo-activate' && kind !== 'reopen') {
      yield* call('local', 'startPulling');
    }
    return undefined;
  }

  /** Repeats a step without which the tenant cannot serve. */
  *#insist(step: (context: RoleContext) => Procedure<void>): Procedure<void> {
    for (;;) {
      try {
        return yield* step(this.#context);
      } catch (error) {
        if (!(error instanceof ObError) || error.code === 'OBS_ROLE_STOPPED') throw error;
        this.#report(error);
        if (holdsWrites(this.#row)) this.#wait(error);
      }
      yield* call('timer', 'sleep', this.#context.settings.fenceRetryMs);
    }
  }

  /** Finishes, without a command, a promotion whose decision was durable before the site stopped. */
  *#finishOpening(): Procedure<CommandResult> {
    const context = this.#context;
    const row = yield* this.#loadAtStart();
    if (
      !(yield* confirmEpoch(
        context,
        refusal => this.#wait(refusal),
        () => this.#waiver,
      ))
    ) {
      return { row: this.#row, operationId: null, steps: [] };
    }
    this.#wait(null);
    const after = yield* runOperation(context, row);
    return { row: after, operationId: row.operation?.id ?? null, steps: [] };
  }

  /** Opens a restarted primary for writes once no site can be primary of a newer epoch. */
  *#serve(): Procedure<undefined> {
    const hasRestarted = this.#context.owesRestartCheck();
    if (!(yield* confirmEpoch(this.#context, refusal => this.#wait(refusal)))) return undefined;
    if (hasRestarted) yield* awaitRestartChecks(this.#context, refusal => this.#wait(refusal));
    yield* this.#insist(openTakenLog);
    return yield* this.#open();
  }

  /** Opens a primary's engine, once its group allows that. */
  *#open(): Procedure<undefined> {
    yield* awaitGroup(this.#context, refusal => this.#wait(refusal));
    for (;;) {
      this.#wait(null);
      const row = this.#row;
      if (row.role !== 'PRIMARY' || row.switchoverStatus !== 'NORMAL' || row.fenced !== null)
        return undefined;
      if (this.#fencing !== null) return undefined;
      try {
        yield* call('local', 'promote');
        return undefined;
      } catch (error) {
        if (!(error instanceof ObError) || error.code === 'OBS_ROLE_STOPPED') throw error;
        // Another program may hold the database lock, or the engine may be reopening. Only this loop retries.
        this.#wait(error);
      }
      yield* call('timer', 'sleep', this.#context.settings.fenceRetryMs);
    }
  }

  #wait(refusal: ObError | null): void {
    this.#unconfirmed = holdsWrites(this.#row) ? refusal : null;
    this.#silent = refusal !== null;
    this.#waiver = noWaiver;
    this.#outputs.push({ kind: 'changed' });
    this.#letIn();
  }

  #learn(row: RoleRow): void {
    if (row.revision < this.#row.revision) return;
    const wasFenced = this.#row.fenced !== null;
    this.#row = row;
    if (this.#fencing !== null && !mustStop(row, this.#fencing)) this.#fencing = null;
    // The refusal concerned the epoch that this site has lost. A later promotion runs its own checks.
    if (!holdsWrites(row)) this.#unconfirmed = null;
    else for (const notice of this.#notices) this.#stopFor(notice);
    this.#outputs.push({ kind: 'changed' });
    // The response to the write that cleared the fence may be lost, so any procedure may learn it first.
    if (wasFenced && searches(row)) this.#start('start-pulling', this.#startPulling());
  }

  *#startPulling(): Procedure<undefined> {
    yield* this.#insist(function* (context) {
      if (searches(context.row())) yield* call('local', 'startPulling');
    });
  }

  #progress(report: StepReport): void {
    for (const token of this.#active?.tokens ?? []) this.#outputs.push({ kind: 'progress', token, report });
  }

  /**
   * Leaves a trace of a failure that no caller receives. It is no failure if the leader's term has ended, or
   * if another procedure has changed the row first, as when a login and a fence notice report the same epoch.
   */
  #report(error: ObError): void {
    if (error.code === 'OBS_ROLE_STOPPED' || error.code === 'OBS_ROLE_ROW_CHANGED') return;
    this.#outputs.push({ kind: 'task-failed', task: must(this.#active, 'a procedure').name, error });
  }

  #start(
    name: string,
    procedure: Procedure<CommandResult | ControlReply | undefined>,
    token: number | null = null,
    lane = false,
  ): Running | null {
    if (this.#waiting.size >= roleProceduresMax) {
      const error = new ObError('OBS_ROLE_BUSY', { tenant: this.#row.tenant });
      if (token !== null) this.#outputs.push({ kind: 'reply', token, outcome: { kind: 'failed', error } });
      return null;
    }
    const tokens = token === null ? [] : [token];
    const running: Running = { name, lane, tokens, row: this.#row, procedure, effects: 0, remoteWait: null };
    this.#resume(running, { kind: 'ok', value: undefined });
    return running;
  }

  #resume(running: Running, outcome: Outcome<unknown>): void {
    const before = this.#active;
    this.#active = running;
    try {
      const { procedure } = running;
      const next = outcome.kind === 'ok' ? procedure.next(outcome.value) : procedure.throw(outcome.error);
      if (next.done === true) {
        this.#end(running, { kind: 'ok', value: next.value });
        return;
      }
      // A sleep resets the count, because the restart check retries for as long as a site is unreachable.
      running.effects = next.value.port === 'timer' ? 0 : running.effects + 1;
      assert(!running.lane || running.effects <= roleEffectsMax, 'a role change ends');
      const isRemote = ['peers.control', 'local.caughtUpTo'].includes(next.value.kind);
      // The switchover may have been busy when the failover arrived, or may have ignored the interruption.
      if (
        isRemote &&
        running === this.#lane &&
        runsSwitchover(running, this.#row) &&
        this.#queue.some(isAutomatic)
      )
        return this.#failWait(running);
      const effectId = this.#nextEffectId;
      this.#nextEffectId += 1;
      this.#waiting.set(effectId, running);
      running.remoteWait = isRemote ? effectId : null;
      this.#outputs.push({ kind: 'effect', effectId, effect: next.value });
    } catch (error) {
      if (!(error instanceof ObError)) throw error;
      // Token 0 belongs to a role change that the core started itself.
      if (running.tokens.every(token => token === 0)) this.#report(error);
      this.#end(running, { kind: 'failed', error: explainChange(this.#context, running.row, error) });
    } finally {
      this.#active = before;
    }
  }

  #end(running: Running, outcome: Outcome<CommandResult | ControlReply | undefined>): void {
    if (this.#lane === running) this.#lane = null;
    for (const token of running.tokens) {
      if (outcome.kind === 'failed') this.#outputs.push({ kind: 'reply', token, outcome });
      else if (outcome.value !== undefined) {
        this.#outputs.push({ kind: 'reply', token, outcome: { kind: 'ok', value: outcome.value } });
      }
    }
    if (running.name === 'boot') this.#booting = false;
    this.#errands.delete(running.name);
    this.#startErrands();
    this.#letIn();
  }

  #startErrands(): void {
    const row = this.#row;
    if (!isUnfinished(row) && this.#context.settings.awaitsBatch !== true) {
      if (owesNotice(row)) this.#startErrand('notify-old-primary', this.#notify());
      if (archiveToFence(row) !== null) this.#startErrand('fence-archive', this.#fenceArchive());
    }
    if (this.#booting) return;
    if (this.#canCountSuffix()) this.#startErrand('complete-fence', this.#retryFence());
    if (isOwed(row)) this.#startErrand('finish-deferred', this.#finishDeferred());
    if (decidedOrder(row) !== undefined) return;
    if (isLeftOut(row)) this.#startErrand('await-group', this.#open());
    if (row.epoch > this.#groupClosedEpoch && isReplacedMember(row))
      this.#startErrand('close-members', this.#closeMembers());
    if (this.#siblings.isDue) this.#startErrand('name-siblings', this.#siblings.send());
    if (isUnconfirmed(row) && this.#lane === null) this.#startErrand('confirm-failover', this.#confirm());
    if (this.#lane === null && this.#recovery.isNeeded()) this.#startErrand('recover', this.#recover());
    if (this.#mayNeedArchivedSuccessor()) this.#startErrand('follow-archive', this.#followArchive());
    this.#isSearchDeferred = this.#context.settings.awaitsSource === true;
    if (this.#isSearchDeferred) return;
    // The search runs at every new epoch, and at every start because an address may have changed.
    if (row.epoch > this.#searchedEpoch && searches(row)) this.#startErrand('find-primary', this.#search());
    if (lacksLineage(row)) this.#startErrand('recover-lineage', recoverLineage(this.#context));
  }

  #startErrand(name: string, procedure: Procedure<undefined>): void {
    if (this.#errands.has(name)) return;
    this.#errands.add(name);
    // If too many procedures are running, the task starts when the next one ends.
    if (this.#start(name, procedure) === null) this.#errands.delete(name);
  }

  *#notify(): Procedure<undefined> {
    const newer = yield* notifyOldPrimary(this.#context);
    if (newer !== null) this.#epochSeen(newer);
  }

  *#fenceArchive(): Procedure<undefined> {
    const newer = yield* fenceArchive(this.#context);
    if (newer === null) return;
    this.#epochSeen(newer);
    // The task restarts at once if the row does not record the fence yet.
    yield* call('timer', 'sleep', this.#context.settings.fenceRetryMs);
  }

  #canCountSuffix(): boolean {
    return isUncounted(this.#row) && this.#row.fenced?.cut !== null && !this.#isSuffixRecycled;
  }

  /** Completes a fence after a failed step. A repeated fence notice does that too, but none may be sent. */
  *#retryFence(): Procedure<undefined> {
    // A run that is only slow must finish by itself, because its sign may give a better fork point.
    const isDue = (): boolean =>
      this.#canCountSuffix() && [...this.#waiting.values()].every(({ name }) => this.#errands.has(name));
    for (let tries = 1; this.#canCountSuffix(); tries += 1) {
      yield* pause(this.#context, tries);
      try {
        if (isDue()) yield* load(this.#context);
        if (isDue()) yield* completeFence(this.#context, null);
      } catch (error) {
        if (!(error instanceof ObError) || error.code === 'OBS_ROLE_STOPPED') throw error;
        this.#report(error);
        this.#isSuffixRecycled = error.code === 'OBS_LOG_RECYCLED';
      }
    }
  }

  *#confirm(): Procedure<undefined> {
    yield* call('timer', 'sleep', this.#context.settings.fenceRetryMs);
    if (!isUnconfirmed(this.#row) || this.#lane !== null) return;
    const procedure = runCommand(this.#context, { kind: 'resume' });
    this.#enterLane({ name: 'automatic failover', token: 0, procedure });
  }

  *#finishDeferred(): Procedure<undefined> {
    for (let tries = 1; isOwed(this.#row); tries += 1) {
      if (this.#lane === null)
        this.#enterLane({ name: ownRecovery, token: 0, procedure: this.#tryDeferred() });
      yield* pause(this.#context, Math.min(tries, deferredPausesMax));
    }
  }

  *#tryDeferred(): Procedure<CommandResult> {
    const row = this.#row;
    try {
      return yield* finishDeferred(this.#context);
    } catch (error) {
      if (error instanceof ObError) this.#deferredFailure = explainChange(this.#context, row, error);
      throw error;
    }
  }

  *#closeMembers(): Procedure<undefined> {
    const { epoch } = this.#row;
    yield* closeOtherMembers(this.#context);
    this.#groupClosedEpoch = epoch;
  }

  *#recover(): Procedure<undefined> {
    const procedure = yield* this.#recovery.plan();
    if (procedure !== null && this.#lane === null)
      this.#enterLane({ name: ownRecovery, token: 0, procedure });
  }

  #mayNeedArchivedSuccessor(): boolean {
    const row = this.#row;
    return awaitsArchivedClaim(row) || (isFormerPrimary(row) && row.epoch > this.#followedEpoch);
  }

  *#followArchive(): Procedure<undefined> {
    try {
      yield* followArchivedSuccessor(this.#context);
    } catch (error) {
      // The task restarts at once.
      if (error instanceof ObError) yield* call('timer', 'sleep', this.#context.settings.fenceRetryMs);
      throw error;
    }
    if (isFormerPrimary(this.#row)) this.#followedEpoch = this.#row.epoch;
  }

  *#search(): Procedure<undefined> {
    const { epoch } = this.#row;
    const succession = yield* findPrimary(this.#context);
    if (searches(this.#row)) this.#searchedEpoch = epoch;
    if (succession === null || !(yield* reachPrimary(this.#context, succession))) return;
    while (this.#lane !== null) yield* call('timer', 'sleep', this.#context.settings.fenceRetryMs);
    const procedure = followPrimary(this.#context, succession);
    this.#enterLane({ name: 'follow the new primary', token: 0, procedure });
  }

  #isWaiting(running: Running): boolean {
    return [...this.#waiting.values()].includes(running);
  }
}
