/**
 * Applies one SET or PRAGMA assignment to a session, handling its privilege, its effect on the transaction
 * and the tenant's stored defaults.
 */
import { unreachable } from '../base/assert.ts';
import type { Cell } from '../base/cell.ts';
import { isObError, ObError } from '../base/errors.ts';
import { writePragmas } from '../tenant/write-pragmas.ts';
import { databaseNameVariable, parseDatabaseName } from './database-names.ts';
import { storeDatabaseName } from './database-statements.ts';
import { writeInternally } from './internal-session.ts';
import { isSessionDefault, storeSessionDefault } from './isolation.ts';
import { localZoneVariable, parseLocalZone, storeLocalZone } from './native/local-zone.ts';
import { dialectVariable, parseDialect, storeTenantDialect } from './native/tenant-dialect.ts';
import type { Assignment } from './plan.ts';
import { mustHold } from './privileges.ts';
import { isOn, parseSessionDefault } from './session-settings.ts';
import type { SessionState } from './session-state.ts';
import type { SessionTransaction } from './session-transaction.ts';
import { parseWholeDoubles, storeWholeDoubles, wholeDoublesVariable } from './whole-doubles.ts';

export async function assign(
  assignment: Assignment,
  state: SessionState,
  transaction: SessionTransaction,
): Promise<void> {
  const { tenant, privileges } = state.owner;
  if (assignment.name === 'pragma.foreign_keys' && assignment.scope === 'session')
    return setForeignKeysPragma(assignment, state, transaction);
  if (
    assignment.name === 'pragma.ignore_check_constraints' &&
    assignment.value === 1 &&
    assignment.scope === 'session'
  )
    mustHold(privileges, 'DDL');
  if (assignment.scope === 'transaction' && transaction.isOpen)
    throw new ObError('OBS_SQL_TRANSACTION_SETTING');
  if (assignment.scope === 'global') mustHold(privileges, 'SUPER');
  if (assignment.scope === 'global' && assignment.name === dialectVariable) {
    const dialect = parseDialect(assignment.value);
    await transaction.commitOpen();
    await tenant.admit();
    await storeTenantDialect(tenant.engine, dialect);
    state.tenantDialect = dialect;
    return;
  }
  if (assignment.scope === 'global' && assignment.name === wholeDoublesVariable) {
    const rule = parseWholeDoubles(assignment.value);
    await transaction.commitOpen();
    await tenant.admit();
    await writeInternally(tenant.engine, session => storeWholeDoubles(session, rule));
    state.storedWholeDoubles = rule;
    return;
  }
  const isOnlyGlobal = assignment.name === databaseNameVariable || assignment.name === localZoneVariable;
  if (isOnlyGlobal && assignment.scope !== 'user' && assignment.scope !== 'global')
    throw new ObError('OBS_SQL_NOT_SUPPORTED', {
      what: `${assignment.name} for one session; use SET GLOBAL`,
    });
  if (assignment.scope === 'global' && assignment.name === localZoneVariable) {
    const zone = parseLocalZone(assignment.value);
    await transaction.commitOpen();
    await tenant.admit();
    await state.shapes.change(() => storeLocalZone(tenant.engine, zone));
    state.localZone = zone;
    return;
  }
  if (assignment.scope === 'global' && assignment.name === databaseNameVariable) {
    const name = parseDatabaseName(assignment.value);
    await transaction.commitOpen();
    await tenant.admit();
    await writeInternally(tenant.engine, session => storeDatabaseName(session, name));
    state.databases.stored = name;
    return;
  }
  if (assignment.scope === 'global' && isSessionDefault(assignment.name)) {
    const chosen = parseSessionDefault(assignment);
    await transaction.commitOpen();
    await tenant.admit();
    await state.shapes.change(() => storeSessionDefault(tenant.engine, chosen));
    state.settings.tenantDefaults = { ...state.settings.tenantDefaults, ...chosen };
    return;
  }
  if (assignment.scope === 'session' && /^(last_insert_id|identity)$/.test(assignment.name)) {
    const { name, value } = assignment;
    if (!/^\d{1,18}$/.test(String(value)))
      throw new ObError('OBS_SQL_VARIABLE', { name, value: String(value).slice(0, 64) });
    state.lastInsertId = typeof value === 'number' ? value : BigInt(String(value));
    return;
  }
  const change = state.settings.assign(assignment);
  switch (change.kind) {
    case 'autocommit':
      try {
        if (change.on) await transaction.commitOpen();
      } catch (error) {
        state.mustClose = true;
        throw error;
      }
      return;
    case 'foreign-keys':
      try {
        await transaction.setForeignKeys(change.on);
      } catch (error) {
        state.settings.assign({ ...assignment, value: 1 });
        throw error;
      }
      return;
    case 'none':
      return;
    default:
      return unreachable(change);
  }
}

/**
 * SQLite ignores this PRAGMA between BEGIN and COMMIT. Before a transaction's first write, a client could
 * expect either that or no cascades, so turning the keys off there throws OBS_SQL_LATE_PRAGMA.
 */
async function setForeignKeysPragma(
  assignment: Assignment,
  state: SessionState,
  transaction: SessionTransaction,
): Promise<void> {
  const set = (value: Cell): Promise<void> =>
    assign({ ...assignment, name: 'foreign_key_checks', value }, state, transaction);
  // With autocommit off, a read begins a transaction too, which it does not in a SQLite driver.
  const hasBegun = state.inTransaction && state.autocommit;
  if (hasBegun && (assignment.value === 1 || !isOn(state.variable('foreign_key_checks') ?? 1))) return;
  try {
    await set(assignment.value);
  } catch (error) {
    if (!isObError(error, 'OBS_SQL_FOREIGN_KEYS_IN_TRANSACTION')) throw error;
    return state.addWarnings([error]);
  }
  if (!hasBegun) return;
  await set(1);
  throw new ObError('OBS_SQL_LATE_PRAGMA');
}

/** The PRAGMAs that decide what a write does to the data. All are off in a new session. */
const guardingPragmas: ReadonlySet<string> = new Set([...writePragmas, 'query_only']);

/**
 * Refuses a PRAGMA at the end of its session, unless the client's next session has that value anyway. Throws
 * OBS_SQL_SETTING_UNUSED.
 */
export function refuseUnusedPragma(
  { name, value }: Assignment,
  { settings, inTransaction }: SessionState,
): void {
  const pragma = name.slice('pragma.'.length);
  const isOfKeys = pragma === 'foreign_keys';
  const { checksForeignKeys } = settings.tenantDefaults;
  if (isOfKeys ? value === Number(checksForeignKeys) : value === 0 || !guardingPragmas.has(pragma)) return;
  // The client knows that this one ends with the transaction.
  if (pragma === 'defer_foreign_keys' && inTransaction) return;
  const together = 'Send it in one script with the statements that need it';
  throw new ObError('OBS_SQL_SETTING_UNUSED', {
    statement: `PRAGMA ${pragma} = ${value === 0 ? 'OFF' : 'ON'}`,
    remedy: isOfKeys
      ? `${together}, or change the tenant's setting with SET GLOBAL foreign_key_checks. In place of drizzle-kit push, use generate and migrate`
      : together,
  });
}
