/**
 * Ends a role change that no command drives any more (W12). A decided promotion is finished. An undecided
 * switchover is resumed once by its target, and rolled back if that fails or if the primary never stopped
 * serving. A primary that was sealed for a target that has given up reopens.
 *
 * Only chooses between `resume` and `rollback`, whose own guards keep W1. Must never continue an undecided
 * failover or manual half. While the other site is unreachable, it acts only on a seal in the archive, and
 * only under the site lease. Anything else would delay a failover.
 */
import { isObError } from '../base/errors.ts';
import { isSilence } from '../base/silence.ts';
import { type CommandResult, type RoleCommand, runCommand } from './commands.ts';
import type { SiteDescription } from './protocol/control-ops.ts';
import { onBehalfOf } from './group/membership.ts';
import { call, type Procedure, type RoleContext } from './procedure.ts';
import { protectionOf } from './protection/record.ts';
import type { RoleRow, SealRecord } from './row.ts';
import { findArchivedSeal, takeArchivedSeal } from './switchover/archived-seal.ts';
import { refuseOtherTenant } from './switchover/seal-search.ts';
import { askLeader } from './protocol/site-request.ts';
import { load, rowChanged } from './transition.ts';

/** With a seal, the switchover is resumed from the archive. */
type Remedy = 'resume' | 'rollback' | SealRecord;

/** The target of a full switchover, before its decision. */
export const isUndecidedSwitchover = ({ operation, switchoverStatus }: RoleRow): boolean =>
  operation?.kind === 'switchover' && switchoverStatus === 'PREPARE SWITCHING TO PRIMARY';

const operationIdOf = ({ operation, sealed }: RoleRow): string | undefined =>
  operation?.id ?? sealed?.operationId;

/** The address of the other site of an unfinished full switchover or of its rollback, or null. */
function counterpartOf(row: RoleRow): string | null {
  const { operation, sealRequest } = row;
  if (operation?.kind === 'switchover' || operation?.kind === 'undo') return operation.peer?.address ?? null;
  return sealRequest?.operationId === operationIdOf(row) ? (sealRequest?.address ?? null) : null;
}

export class Recovery {
  /** A member cannot tell whether it waits for a slower one, so the root service reports this. */
  isGroupIdle = false;
  readonly #context: RoleContext;
  /** The switchover that has had its one further attempt. */
  #resumedId: string | undefined;

  constructor(context: RoleContext) {
    this.#context = context;
  }

  isNeeded(): boolean {
    const context = this.#context;
    const row = context.row();
    if ((context.settings.recoverMs ?? 0) === 0 || context.fencing() !== null) return false;
    if (row.switchoverStatus === 'SWITCHING TO PRIMARY') return !context.owesRestartCheck();
    if (isUndecidedSwitchover(row) && row.group !== undefined && !this.isGroupIdle) return false;
    return counterpartOf(row) !== null;
  }

  /** Waits, outside the lane, and returns the role change to run in it. Null if there is none yet. */
  *plan(): Procedure<Procedure<CommandResult> | null> {
    const { settings } = this.#context;
    yield* call('timer', 'sleep', settings.fenceRetryMs);
    if ((yield* this.#examine()) === null) return null;
    // An operator's own choice goes first, and so does the notice of a failover at a third site.
    yield* call('timer', 'sleep', settings.recoverMs ?? 0);
    const row = this.#context.row();
    const remedy = yield* this.#examine();
    return remedy === null ? null : this.#apply(remedy, row);
  }

  /** Chooses from this site's row and the other site's description of itself. */
  choose(row: RoleRow, other: SiteDescription): Remedy | null {
    const { operation } = row;
    if (operation?.kind === 'undo') return 'resume';
    if (row.step === 'O8') return other.fencedBy === null ? 'resume' : null;
    if (operation?.kind !== 'switchover') {
      if (other.epoch > row.epoch || other.switchoverStatus.endsWith('FLASHBACK')) return null;
      if (operation?.kind === 'reopen') return 'resume';
      // The target records its switchover before it requests the seal, so an idle one has given up.
      return other.switchoverStatus === 'NORMAL' ? 'rollback' : null;
    }
    // A grant still lets this site open after the primary was forced past its seal.
    const isWaiting =
      other.sealed?.operationId === operation.id ||
      (row.step === 'T1' && other.switchoverStatus === 'PREPARE SWITCHING TO STANDBY');
    // A member can roll back by itself, but only its group can decide.
    return isWaiting && row.group === undefined && this.#resumedId !== operation.id ? 'resume' : 'rollback';
  }

  *#examine(): Procedure<Remedy | null> {
    if (!this.isNeeded()) return null;
    const row = this.#context.row();
    if (row.switchoverStatus === 'SWITCHING TO PRIMARY') return 'resume';
    const address = counterpartOf(row);
    if (address === null) return null;
    try {
      const reply = yield* askLeader(this.#context, address, { op: 'describe' });
      if (reply.kind !== 'description') return null;
      refuseOtherTenant(this.#context, address, reply.description);
      return this.choose(row, reply.description);
    } catch (error) {
      if (!isObError(error)) throw error;
      return isSilence(error) ? yield* this.#archivedSeal(row) : null;
    }
  }

  *#archivedSeal(row: RoleRow): Procedure<SealRecord | null> {
    const context = this.#context;
    const peer = context.settings.heldLease?.peer;
    if (!isUndecidedSwitchover(row) || row.group !== undefined || context.owesRestartCheck()) return null;
    // Such a primary acknowledges nothing without its standby, and could no longer fail over.
    if (protectionOf(row).mode === 'maximum-protection') return null;
    const isPair = peer !== undefined && peer === row.operation?.peer?.site;
    return isPair ? yield* findArchivedSeal(context, row) : null;
  }

  *#apply(remedy: Remedy, examined: RoleRow): Procedure<CommandResult> {
    const row = yield* load(this.#context);
    if (!this.isNeeded() || operationIdOf(row) !== operationIdOf(examined) || row.step !== examined.step)
      throw rowChanged(row);
    this.#resumedId = operationIdOf(row);
    if (typeof remedy === 'object') yield* takeArchivedSeal(this.#context, row, remedy);
    const command: RoleCommand =
      remedy === 'rollback' ? { kind: remedy, isRecovery: true } : { kind: 'resume' };
    return yield* runCommand(this.#context, { ...command, ...onBehalfOf(row) });
  }
}
