/** What a session may see of the server's other sessions, and do to them. */
import { ObError } from '../base/errors.ts';
import { isTokenUser } from '../base/tenant-token.ts';
import type { Plan, PlanAnswer, SessionRow } from './plan.ts';
import { holds, mustHold } from './privileges.ts';
import type { SessionHost } from './session-host.ts';
import type { SessionState } from './session-state.ts';

export function kill(
  { connectionId, query }: Extract<Plan, { kind: 'kill' }>,
  state: SessionState,
  host: SessionHost,
): PlanAnswer {
  const connection = host.connection(connectionId, state.tenant);
  if (connectionId !== state.connectionId && connection?.belongsTo(state.owner) !== true)
    mustHold(state.owner.privileges, 'SUPER');
  if (connection === undefined) throw new ObError('OBS_SQL_NO_SUCH_CONNECTION', { connection: connectionId });
  if (!query) connection.kill();
  else if (!connection.interrupt())
    return { kind: 'ok', info: 'No read was running; a write is interrupted only if it runs long' };
  return { kind: 'ok' };
}

/** Statements are shown by the rule of KILL, and never to another tenant, not even to sys. */
export function visibleSessions(
  { sys, tenant, owner }: SessionState,
  host: SessionHost,
): readonly SessionRow[] {
  const { user, privileges } = owner;
  const showsStatement = (row: SessionRow): boolean =>
    row.tenant === tenant && (holds(privileges, 'SUPER') || (row.user === user && !isTokenUser(user)));
  return host
    .sessions()
    .filter(row => sys || row.tenant === tenant)
    .map(row => (showsStatement(row) ? row : { ...row, statement: undefined }));
}
