/**
 * Isolation levels, and a tenant's defaults for sessions. They are stored in hidden tables, so they are
 * replicated: the level in `__obs_isolation`, and each switch as the existence of its table.
 */
import type { Cell } from '../base/cell.ts';
import { ObError } from '../base/errors.ts';
import type { TenantEngine } from '../tenant/engine.ts';
import { firstRow, withInternalSession, writeInternally } from './internal-session.ts';
import type { Assignment } from './plan.ts';

export const isolationLevels = [
  'READ-UNCOMMITTED',
  'READ-COMMITTED',
  'REPEATABLE-READ',
  'SERIALIZABLE',
] as const;

/** READ UNCOMMITTED runs as READ COMMITTED. */
export type IsolationLevel = (typeof isolationLevels)[number];

export const isolationVariable = 'transaction_isolation';

export const optimisticVariable = 'ob_optimistic_transactions';

export const refusalVariable = 'ob_refuse_differences';

export const foreignKeysVariable = 'foreign_key_checks';

export interface SessionDefaults {
  readonly isolation: IsolationLevel;
  readonly optimistic: boolean;
  readonly refusesDifferences: boolean;
  readonly checksForeignKeys: boolean;
}

/** The assignments that give a new session these defaults. */
export function assignmentsOf(defaults: SessionDefaults): Assignment[] {
  const values = new Map<string, Cell>();
  if (defaults.isolation !== 'SERIALIZABLE') values.set(isolationVariable, defaults.isolation);
  if (defaults.optimistic) values.set(optimisticVariable, 1);
  if (!defaults.refusesDifferences) values.set(refusalVariable, 0);
  if (!defaults.checksForeignKeys) values.set(foreignKeysVariable, 0);
  return Array.from(values, ([name, value]) => ({ scope: 'session', name, value }));
}

/** MySQL 5.7 has the second name. */
export const isIsolationVariable = (name: string): boolean =>
  name === isolationVariable || name === 'tx_isolation';

/** The variable's global value is stored in the tenant. */
export const isSessionDefault = (name: string): boolean =>
  name === optimisticVariable ||
  name === refusalVariable ||
  name === foreignKeysVariable ||
  isIsolationVariable(name);

/** Throws OBS_SQL_VARIABLE. */
export function parseIsolation(name: string, value: Cell): IsolationLevel {
  const given = String(value).toUpperCase().replaceAll(' ', '-');
  const level = isolationLevels.find(each => each === given);
  if (level !== undefined) return level;
  throw new ObError('OBS_SQL_VARIABLE', {
    name,
    value: value === null ? 'NULL' : String(value).slice(0, 64),
  });
}

export const readSessionDefaults = (engine: TenantEngine): Promise<SessionDefaults> =>
  withInternalSession(engine, { weak: true }, async session => {
    const [isStored, isOptimistic, accepts, hasKeysOff] = await firstRow(
      session,
      "SELECT sum(name = '__obs_isolation'), sum(name = '__obs_optimistic'), sum(name = '__obs_accept_differences'), sum(name = '__obs_foreign_keys_off') FROM sqlite_schema",
    );
    const [stored] = isStored === 1 ? await firstRow(session, 'SELECT level FROM __obs_isolation') : [];
    return {
      isolation: isolationLevels.find(level => level === stored) ?? 'SERIALIZABLE',
      optimistic: isOptimistic === 1,
      refusesDifferences: accepts !== 1,
      checksForeignKeys: hasKeysOff !== 1,
    };
  });

export const storeSessionDefault = (
  engine: TenantEngine,
  { isolation, optimistic, refusesDifferences, checksForeignKeys }: Partial<SessionDefaults>,
): Promise<void> =>
  writeInternally(engine, async session => {
    const switches = {
      __obs_optimistic: optimistic,
      __obs_accept_differences: refusesDifferences === undefined ? undefined : !refusesDifferences,
      __obs_foreign_keys_off: checksForeignKeys === undefined ? undefined : !checksForeignKeys,
    };
    for (const [table, isOn] of Object.entries(switches)) {
      if (isOn === true) await firstRow(session, `CREATE TABLE IF NOT EXISTS ${table} (unused)`);
      if (isOn === false) await firstRow(session, `DROP TABLE IF EXISTS ${table}`);
    }
    if (isolation === undefined) return;
    await firstRow(session, 'CREATE TABLE IF NOT EXISTS __obs_isolation (level TEXT NOT NULL)');
    await firstRow(session, 'REPLACE INTO __obs_isolation (rowid, level) VALUES (1, ?)', isolation);
  });
