/** Isolation levels, and a tenant's default level. That is stored in the hidden table `__obs_isolation`, so it is replicated. */
import type { Cell } from '../base/cell.ts';
import { ObError } from '../base/errors.ts';
import type { TenantEngine } from '../tenant/engine.ts';
import { firstRow, withInternalSession, writeInternally } from './internal-session.ts';

const levels = ['READ-UNCOMMITTED', 'READ-COMMITTED', 'REPEATABLE-READ', 'SERIALIZABLE'] as const;

/** READ UNCOMMITTED runs as READ COMMITTED. */
export type IsolationLevel = (typeof levels)[number];

export const isolationVariable = 'transaction_isolation';

/** MySQL 5.7 has the second name. */
export const isIsolationVariable = (name: string): boolean =>
  name === isolationVariable || name === 'tx_isolation';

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

export const readTenantIsolation = (engine: TenantEngine): Promise<IsolationLevel> =>
  withInternalSession(engine, { weak: true }, async session => {
    const [isStored] = await firstRow(session, "SELECT 1 FROM sqlite_schema WHERE name = '__obs_isolation'");
    const [stored] = isStored === 1 ? await firstRow(session, 'SELECT level FROM __obs_isolation') : [];
    return levels.find(level => level === stored) ?? 'SERIALIZABLE';
  });

export const storeTenantIsolation = (engine: TenantEngine, level: IsolationLevel): Promise<void> =>
  writeInternally(engine, async session => {
    await firstRow(session, 'CREATE TABLE IF NOT EXISTS __obs_isolation (level TEXT NOT NULL)');
    await firstRow(session, 'REPLACE INTO __obs_isolation (rowid, level) VALUES (1, ?)', level);
  });
