/** Isolation levels, and a tenant's default level. That is stored in the hidden table `__obs_isolation`, so it is replicated. */
import type { Cell } from '../base/cell.ts';
import { ObError } from '../base/errors.ts';
import type { TenantEngine } from '../tenant/engine.ts';
import { inWriteTransaction } from './users.ts';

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

export async function readTenantIsolation(engine: TenantEngine): Promise<IsolationLevel> {
  const session = engine.openSession({ internal: true, weak: true });
  const first = async (sql: string): Promise<Cell | undefined> => {
    const result = await session.execute({ sql, parameters: [], rowsMax: 1 });
    return result.kind === 'rows' ? result.rows[0]?.[0] : undefined;
  };
  try {
    const isStored = (await first("SELECT 1 FROM sqlite_schema WHERE name = '__obs_isolation'")) === 1;
    const stored = isStored ? await first('SELECT level FROM __obs_isolation') : undefined;
    return levels.find(level => level === stored) ?? 'SERIALIZABLE';
  } finally {
    await session.close();
  }
}

export async function storeTenantIsolation(engine: TenantEngine, level: IsolationLevel): Promise<void> {
  const session = engine.openSession({ internal: true });
  const run = (sql: string, ...parameters: Cell[]) => session.execute({ sql, parameters, rowsMax: 0 });
  try {
    await inWriteTransaction(session, async () => {
      await run('CREATE TABLE IF NOT EXISTS __obs_isolation (level TEXT NOT NULL)');
      await run('REPLACE INTO __obs_isolation (rowid, level) VALUES (1, ?)', level);
    });
  } finally {
    await session.close();
  }
}
