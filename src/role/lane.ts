/** The role core's procedures, and their claims on its lane, the serial queue of role changes. */
import type { CommandResult, RoleCommand } from './commands.ts';
import type { Procedure } from './procedure.ts';
import type { ControlReply } from './protocol/control-ops.ts';
import { isUndecidedSwitchover } from './recovery.ts';
import type { RoleRow } from './row.ts';

export interface Running {
  readonly name: string;
  readonly lane: boolean;
  readonly tokens: number[];
  /** The row when it started. */
  readonly row: RoleRow;
  readonly procedure: Procedure<CommandResult | ControlReply | undefined>;
  effects: number;
  /** The id of its pending effect, if that waits for another site. */
  remoteWait: number | null;
}

/** A role change that wants the lane. */
export interface Entrant {
  readonly name: string;
  readonly token: number;
  readonly procedure: Procedure<CommandResult | ControlReply>;
  /** Absent for a remote site's request and for this site's own work. */
  readonly command?: RoleCommand;
}

export const isAutomatic = ({ command }: Entrant): boolean =>
  command?.kind === 'activate' && command.automatic !== undefined;

/** The lane's name while a restarted site finishes an opening whose decision was durable. */
export const ownOpening = 'own opening';
/** The lane's name while the site ends a role change that no command drives any more. */
export const ownRecovery = 'own recovery';

/** Whether the lane runs a switchover to this site, or the rollback of one. */
export function runsSwitchover(lane: Running | null, row: RoleRow): boolean {
  const name = lane?.name ?? '';
  const isRecorded = isUndecidedSwitchover(row) || row.operation?.kind === 'undo';
  return name.startsWith('switchover ') || (isRecorded && [ownRecovery, 'resume', 'rollback'].includes(name));
}
