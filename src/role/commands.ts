/**
 * The operator's role commands. Each starts an operation or continues the existing one, and returns the same
 * result when repeated (W7).
 */

import { ObError } from '../base/errors.ts';
import { roleEpoch, type Scn, scnUnlimited, type WallMicros } from '../base/scalars.ts';
import { blocksSwitchover, blocksUnsealedSite, isArchiveFailure } from './archive-failure.ts';
import { awaitsHandover, unsettledHandover } from './deferred.ts';
import {
  beginActivate,
  forceActivate,
  refuseReturnedPrimary,
  underOrder,
  verifyActivation,
} from './failover/failover.ts';
import type { Reach } from './group/cut.ts';
import { reviewGroup } from './group/left-member.ts';
import { type GroupDefinition, GroupWait, joinGroup, refuseAlone } from './group/membership.ts';
import { type AutomaticOrder, isUnconfirmed } from './observer/eligibility.ts';
import { runOperation } from './operation.ts';
import { call, type Procedure, type RoleContext } from './procedure.ts';
import { changeProtection, type ProtectionChange } from './protection/record.ts';
import { beginRollback, stillSealed } from './switchover/rollback.ts';
import { decidedOrder, type FailoverOverride, isUnfinished, type RoleRow } from './row.ts';
import { type OperationKind, plannedSteps, roleSteps, type StepReport, stepReport } from './steps.ts';
import {
  beginSwitchover,
  beginToPrimary,
  catchUpBefore,
  checkOpenable,
  checkSwitchover,
} from './switchover/switchover-to-primary.ts';
import { beginSeal, checkSealable } from './switchover/switchover-to-standby.ts';
import { change, load, refuseFenced, refuseUnfinished, type RowChange, rowChanged } from './transition.ts';

/** `group` names the group on whose behalf the command is given. */
export type RoleCommand = Command & { readonly group?: string };

/** `operationId` is a fresh id, used if the command begins an operation of its own. */
type Command =
  | { readonly kind: 'switchover-to-standby'; readonly operationId: string; readonly verify: boolean }
  | { readonly kind: 'switchover-to-primary'; readonly verify: boolean }
  | {
      readonly kind: 'switchover';
      readonly operationId: string;
      readonly planOnly: boolean;
      /** The plan also waits for the standby to catch up, so no group member seals long before the rest. */
      readonly catchesUp?: boolean;
    }
  | {
      readonly kind: 'activate';
      readonly operationId: string;
      readonly maxLagMs: number | null;
      readonly force: boolean;
      readonly overrides?: readonly FailoverOverride[];
      readonly automatic?: AutomaticOrder;
      readonly skipsProbe?: boolean;
      readonly needsProof?: boolean;
      readonly decidedAt?: WallMicros;
      readonly verify: boolean;
    }
  | { readonly kind: 'resume' }
  /** Finishes a promotion that the tenant's group has decided, and nothing else. */
  | { readonly kind: 'complete' }
  /** `isRecovery`: the site undoes the change by itself. */
  | { readonly kind: 'rollback'; readonly isRecovery?: true }
  | { readonly kind: 'set-recovery-until'; readonly until: Scn | 'cancel' }
  | { readonly kind: 'protection'; readonly change: ProtectionChange }
  /** Stores the group that was reported to a standby. Without `told`, it reads the members' changed rows. */
  | {
      readonly kind: 'membership';
      readonly told?: GroupDefinition | null;
      readonly restoredScn?: Scn;
      /** No command drives the group's switchover any more. */
      readonly isGroupIdle?: true;
    }
  | { readonly kind: 'leave-restore' };

/** These are not role changes, so they may run during one. */
export const isSetting = ({ kind }: RoleCommand): boolean => kind === 'protection' || kind === 'membership';

/** The command of a group that replaces each role change of a member. */
const groupCommands: Partial<Record<Command['kind'], string>> = {
  'switchover-to-standby': 'switchover --to-standby',
  'switchover-to-primary': 'switchover --to-primary',
  switchover: 'switchover',
  activate: 'failover',
  resume: 'resume',
  rollback: 'rollback',
};

const promotions: ReadonlySet<Command['kind']> = new Set(['switchover-to-primary', 'switchover', 'activate']);

/** Returns a name that is equal for equivalent commands. It omits the fresh operation id. */
export function commandName(command: RoleCommand): string {
  const asked = Object.entries(command).filter(([key]) => key !== 'kind' && key !== 'operationId');
  return [command.kind, ...asked.map(([key, value]) => `${key}=${String(value)}`)].join(' ');
}

export interface CommandResult {
  readonly row: RoleRow;
  /** The operation that the steps belong to, or null if there was nothing to do. */
  readonly operationId: string | null;
  /** This site's steps in the order they ran, or the planned steps of a dry run. */
  readonly steps: readonly StepReport[];
  /** A group member's findings from its planned failover, or the change that would decide its promotion. */
  readonly reach?: Reach;
  readonly proposal?: RowChange;
}

/**
 * Runs a command. An error that leaves a role change unfinished keeps its code, and its details give the step
 * (`stoppedAt`) and whether it can be undone (`canRollBack`). A refused rollback has changed nothing.
 */
export function* runCommand(context: RoleContext, command: RoleCommand): Procedure<CommandResult> {
  try {
    return yield* carryOut(context, command);
  } catch (error) {
    const isDryRun = ('verify' in command && command.verify) || ('planOnly' in command && command.planOnly);
    if (isDryRun || isSetting(command) || !(error instanceof ObError) || error.code === 'OBS_GROUP_MEMBER')
      throw error;
    const { step, sealed, operation, tenant } = context.row();
    if ((command.kind === 'switchover' || command.kind === 'rollback') && awaitsHandover(context.row()))
      throw unsettledHandover(tenant, error);
    const stoppedAt = step ?? (sealed === null ? null : 'S6');
    // At O8 this site is primary already.
    if (stoppedAt === null || stoppedAt === 'O8' || error.code === 'OBS_ROLE_ROLLBACK_REFUSED') throw error;
    const canRollBack = command.kind !== 'rollback' && roleSteps[stoppedAt].rollback !== 'refused';
    const isSwitchover = command.kind !== 'activate' && operation?.kind !== 'activate';
    const explain = sealed === null ? blocksUnsealedSite : blocksSwitchover;
    const { details } = isSwitchover && isArchiveFailure(error) ? explain(error, tenant, canRollBack) : error;
    throw new ObError(error.code, { ...details, stoppedAt, canRollBack }, error);
  }
}

function* carryOut(context: RoleContext, command: RoleCommand): Procedure<CommandResult> {
  const row = yield* load(context);
  if (context.settings.isReader === true && promotions.has(command.kind))
    throw new ObError('OBS_SITE_READ_ONLY', { what: `become the primary of ${row.tenant}` });
  const groupCommand = groupCommands[command.kind];
  // A member finishes by itself what is decided, and the check of an automatic order.
  const isOwn =
    command.kind === 'resume' && (row.switchoverStatus === 'SWITCHING TO PRIMARY' || isUnconfirmed(row));
  if (groupCommand !== undefined && !isOwn) refuseAlone(row, command.group, groupCommand);
  switch (command.kind) {
    case 'switchover-to-standby':
      return yield* toStandby(context, row, command);
    case 'switchover-to-primary':
      return yield* toPrimary(context, row, command.verify);
    case 'switchover':
      return yield* switchover(context, row, command);
    case 'activate':
      return yield* activate(context, row, command);
    case 'resume':
      if (awaitsHandover(row)) throw unsettledHandover(row.tenant);
      if (row.operation === null) return { row, operationId: null, steps: [] };
      refuseFenced(context, row);
      yield* refuseReturnedPrimary(context);
      return yield* run(context, row);
    case 'complete':
      if (row.switchoverStatus === 'SWITCHING TO PRIMARY') return yield* run(context, row);
      return (
        (yield* openedBy(context, row, ['to-primary', 'switchover', 'activate'])) ?? {
          row,
          operationId: null,
          steps: [],
        }
      );
    case 'membership': {
      const { told, restoredScn } = command;
      return {
        row: told === undefined ? yield* reviewGroup(context) : yield* joinGroup(context, told, restoredScn),
        operationId: null,
        steps: [],
      };
    }
    case 'rollback':
      return yield* rollback(context, row, command.isRecovery === true);
    case 'set-recovery-until':
      return { row: yield* setRecoveryUntil(context, command.until), operationId: null, steps: [] };
    case 'protection':
      return { row: yield* changeProtection(context, command.change), operationId: null, steps: [] };
    case 'leave-restore':
      return { row: yield* leaveRestore(context), operationId: null, steps: [] };
  }
}

function* toStandby(
  context: RoleContext,
  row: RoleRow,
  command: Extract<RoleCommand, { kind: 'switchover-to-standby' }>,
): Procedure<CommandResult> {
  if (command.verify) {
    const finding = yield* checkSealable(context, null);
    return planned(row, 'to-standby', 'S1', finding);
  }
  if (underWay(row, ['to-standby'])) return yield* run(context, row);
  const { lastOperation } = row;
  if (row.role === 'STANDBY' && !isUnfinished(row) && lastOperation?.kind === 'to-standby') {
    return yield* repeated(context, row, lastOperation.id);
  }
  const { operationId, group } = command;
  return yield* run(context, yield* beginSeal(context, { operationId, target: null, group }));
}

function* toPrimary(context: RoleContext, row: RoleRow, verify: boolean): Procedure<CommandResult> {
  if (verify) {
    const { seal } = yield* checkOpenable(context);
    return planned(row, 'to-primary', 'O2', `sealed at LSN ${seal.position.lsn} by ${seal.site}`);
  }
  if (underWay(row, ['to-primary', 'switchover'])) return yield* run(context, row);
  const again = yield* openedBy(context, row, ['to-primary', 'switchover']);
  return again ?? (yield* run(context, yield* beginToPrimary(context)));
}

function* switchover(
  context: RoleContext,
  row: RoleRow,
  command: Extract<RoleCommand, { kind: 'switchover' }>,
): Procedure<CommandResult> {
  if (command.planOnly) {
    const plan = yield* checkSwitchover(context);
    if (command.catchesUp === true) {
      yield* catchUpBefore(context, plan);
      // This restores an apply delay, in case another member refuses.
      yield* call('local', 'startPulling');
    }
    return planned(row, 'switchover', 'O1', plan.finding);
  }
  if (underWay(row, ['to-primary', 'switchover'])) return yield* run(context, row);
  const again = yield* openedBy(context, row, ['to-primary', 'switchover']);
  return again ?? (yield* run(context, yield* beginSwitchover(context, command.operationId)));
}

function* activate(
  context: RoleContext,
  row: RoleRow,
  given: Extract<RoleCommand, { kind: 'activate' }>,
): Procedure<CommandResult> {
  const command = underOrder(row, given);
  if (given.verify) {
    const { detail, reach } = yield* verifyActivation(context, command);
    return { ...planned(row, 'activate', 'F1', detail), ...(reach && { reach }) };
  }
  if (underWay(row, ['activate'])) {
    // An automatic order must not lend its overrides to an operator's failover.
    if (command.automatic !== undefined && row.operation?.automatic === undefined) refuseUnfinished(row);
    if (!command.force) yield* refuseReturnedPrimary(context);
    return yield* run(context, yield* forceActivate(context, row, command));
  }
  const again = yield* openedBy(context, row, ['activate']);
  return again ?? (yield* run(context, yield* beginActivate(context, row, command)));
}

function* rollback(context: RoleContext, row: RoleRow, isRecovery: boolean): Procedure<CommandResult> {
  const { lastOperation } = row;
  const order = decidedOrder(row);
  if (order !== undefined)
    throw new ObError('OBS_ROLE_ROLLBACK_REFUSED', {
      operation: order.id,
      why: 'the failover of this site is decided',
      nextStep: `Finish the promotion: obstandby failover ${row.tenant}`,
    });
  if (row.operation === null && row.sealed === null) {
    try {
      const handed = yield* handLateClaimBack(context, row);
      if (handed !== null) return { row, operationId: null, steps: [handed] };
    } catch (error) {
      if (!isArchiveFailure(error)) throw error;
    }
    const kind = lastOperation?.kind ?? null;
    if (lastOperation !== null && (kind === 'reopen' || kind === 'undo' || kind === 'undo-activate')) {
      return yield* repeated(context, row, lastOperation.id);
    }
  }
  return yield* run(context, yield* beginRollback(context, isRecovery));
}

/**
 * Returns a late claim to the sealed primary. A claim that reached the archive after this site rolled back
 * its switchover would keep that primary closed. The report says that the primary must be rolled back too.
 */
function* handLateClaimBack(context: RoleContext, row: RoleRow): Procedure<StepReport | null> {
  if (row.role !== 'STANDBY' || (yield* call('archive', 'configured')) === null) return null;
  const head = yield* call('archive', 'head');
  const mine = head.site === row.site && head.epoch > row.epoch && head.operationId !== null;
  if (!mine || head.operationId === null || !row.cancelled.includes(head.operationId)) return null;
  const seal = yield* call('archive', 'sealed');
  if (seal === null) return null;
  const epoch = roleEpoch(head.epoch + 1);
  const claim = { epoch, site: seal.site, operationId: head.operationId };
  if ((yield* call('archive', 'claim', claim)).kind !== 'claimed') return null;
  const detail = `epoch ${epoch} returned to site ${seal.site}: ${stillSealed(seal.site)}`;
  return { step: 'U2', title: roleSteps.U2.title, site: row.site, state: 'failed', detail, ms: 0 };
}

/** Runs RECOVER STANDBY UNTIL on a standby with no role change. `cancel` stops it at its current SCN. */
function* setRecoveryUntil(context: RoleContext, until: Scn | 'cancel'): Procedure<RoleRow> {
  const { end } = yield* call('local', 'observe');
  const target = until === 'cancel' ? end.scn : until;
  const guard = (row: RoleRow): void => {
    refuseFenced(context, row);
    refuseUnfinished(row);
    if (row.role !== 'STANDBY') {
      throw new ObError('OBS_ROLE_NOT_STANDBY', { tenant: row.tenant, role: row.role });
    }
    if (target < end.scn) {
      throw new ObError('OBS_ROLE_RECOVERY_PASSED', { tenant: row.tenant, until: target, sync: end.scn });
    }
  };
  return yield* change(context, guard, row => ({ ...row, recoveryUntilScn: target }));
}

/** Completes a restore: the tenant becomes a standby that is paused at the restored SCN. */
function* leaveRestore(context: RoleContext): Procedure<RoleRow> {
  const { end } = yield* call('local', 'observe');
  return yield* change(
    context,
    row => {
      if (row.role === 'PRIMARY') throw rowChanged(row);
    },
    row =>
      row.role === 'STANDBY'
        ? row
        : {
            ...row,
            role: 'STANDBY',
            recoveryUntilScn: row.recoveryUntilScn === scnUnlimited ? end.scn : row.recoveryUntilScn,
          },
  );
}

const underWay = (row: RoleRow, kinds: readonly OperationKind[]): boolean =>
  row.operation !== null && kinds.includes(row.operation.kind);

function* openedBy(
  context: RoleContext,
  row: RoleRow,
  kinds: readonly OperationKind[],
): Procedure<CommandResult | null> {
  const { opening } = row;
  if (row.role !== 'PRIMARY' || isUnfinished(row) || opening === null || !kinds.includes(opening.kind)) {
    return null;
  }
  return yield* repeated(context, row, opening.operationId);
}

function* run(context: RoleContext, begun: RoleRow): Procedure<CommandResult> {
  const operationId = begun.operation?.id ?? begun.lastOperation?.id ?? null;
  let row = begun;
  try {
    row = yield* runOperation(context, begun);
  } catch (error) {
    if (error instanceof GroupWait)
      return {
        row: context.row(),
        operationId,
        steps: [],
        ...(error.proposal && { proposal: error.proposal }),
      };
    // The switchover is complete even if the old primary does not follow yet. Its step reports that.
    if (!(error instanceof ObError) || error.code !== 'OBS_ROLE_INCOMPLETE') throw error;
    row = context.row();
  }
  return operationId === null ? { row, operationId, steps: [] } : yield* repeated(context, row, operationId);
}

function* repeated(context: RoleContext, row: RoleRow, operationId: string): Procedure<CommandResult> {
  const journal = yield* call('store', 'readJournal', operationId);
  return { row, operationId, steps: journal.map(stepReport) };
}

function planned(row: RoleRow, kind: OperationKind, step: string, finding: string): CommandResult {
  const steps = plannedSteps(kind, row.site).map(each =>
    each.step === step ? { ...each, state: 'done' as const, detail: finding } : each,
  );
  return { row, operationId: null, steps };
}
