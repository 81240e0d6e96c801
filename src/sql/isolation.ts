/**
 * Isolation levels, and a tenant's defaults for transactions. They are stored in hidden tables, so they are replicated: the level in
 * `__obs_isolation`, and the optimistic mode as the existence of `__obs_optimistic`.
 */
import type { Cell } from '../base/cell.ts';
import { ObError } from '../base/errors.ts';
import type { TenantEngine } from '../tenant/engine.ts';
import { firstRow, withInternalSession, writeInternally } from './internal-session.ts';

const levels = ['READ-UNCOMMITTED', 'READ-COMMITTED', 'REPEATABLE-READ', 'SERIALIZABLE'] as const;

/** READ UNCOMMITTED runs as READ COMMITTED. */
export type IsolationLevel = (typeof levels)[number];

export const isolationVariable = 'transaction_isolation';

export const optimisticVariable = 'ob_optimistic_transactions';

export interface TransactionDefaults {
  readonly isolation: IsolationLevel;
  readonly optimistic: boolean;
}

/** MySQL 5.7 has the second name. */
export const isIsolationVariable = (name: string): boolean =>
  name === isolationVariable || name === 'tx_isolation';

/** The variable's global value is stored in the tenant. */
export const isTransactionDefault = (name: string): boolean =>
  name === optimisticVariable || isIsolationVariable(name);

/** Throws OBS_SQL_VARIABLE. */
export function parseIsolation(name: string, value: Cell): IsolationLevel {
  const given = String(value).toUpperCase().replaceAll(' ', '-');
  const level = levels.find(each => each === given);
  if (level !== undefined) return level;
  throw new ObError('OBS_SQL_VARIABLE', {
    name,
    value: value === null ? 'NULL' : String(value).slice(0, 64),
  });
}

export const readTransactionDefaults = (engine: TenantEngine): Promise<TransactionDefaults> =>
  withInternalSession(engine, { weak: true }, async session => {
    const [isStored, isOptimistic] = await firstRow(
      session,
      "SELECT sum(name = '__obs_isolation'), sum(name = '__obs_optimistic') FROM sqlite_schema",
    );
    const [stored] = isStored === 1 ? await firstRow(session, 'SELECT level FROM __obs_isolation') : [];
    return {
      isolation: levels.find(level => level === stored) ?? 'SERIALIZABLE',
      optimistic: isOptimistic === 1,
    };
  });

export const storeTransactionDefault = (
  engine: TenantEngine,
  { isolation, optimistic }: Partial<TransactionDefaults>,
): Promise<void> =>
  writeInternally(engine, async session => {
    if (optimistic === true) await firstRow(session, 'CREATE TABLE IF NOT EXISTS __obs_optimistic (unused)');
    if (optimistic === false) await firstRow(session, 'DROP TABLE IF EXISTS __obs_optimistic');
    if (isolation === undefined) return;
    await firstRow(session, 'CREATE TABLE IF NOT EXISTS __obs_isolation (level TEXT NOT NULL)');
    await firstRow(session, 'REPLACE INTO __obs_isolation (rowid, level) VALUES (1, ?)', isolation);
  });
