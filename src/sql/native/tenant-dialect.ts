/** A tenant's default dialect. It is stored in the hidden table `__obs_dialect`, so it is replicated; without the table it is MySQL. */
import type { Cell } from '../../base/cell.ts';
import { ObError } from '../../base/errors.ts';
import type { TenantEngine } from '../../tenant/engine.ts';
import { inWriteTransaction } from '../users.ts';

export type DialectName = 'mysql' | 'sqlite';

export const dialectVariable = 'ob_sql_dialect';

/** Throws OBS_SQL_VARIABLE. */
export function parseDialect(value: Cell): DialectName {
  const name = String(value).toLowerCase();
  if (name === 'mysql' || name === 'sqlite') return name;
  throw new ObError('OBS_SQL_VARIABLE', { name: dialectVariable, value: name.slice(0, 64) });
}

export const storeDialectSql = (dialect: DialectName): readonly string[] => [
  'CREATE TABLE IF NOT EXISTS __obs_dialect (name TEXT NOT NULL)',
  `REPLACE INTO __obs_dialect (rowid, name) VALUES (1, '${dialect}')`,
];

/** Also reads the encoding of the database's text, which translation depends on too. */
export async function readTenantDialect(
  engine: TenantEngine,
): Promise<{ readonly dialect: DialectName; readonly isUtf16: boolean }> {
  const session = engine.openSession({ internal: true, weak: true });
  const firstRow = async (sql: string): Promise<readonly Cell[]> => {
    const result = await session.execute({ sql, parameters: [], rowsMax: 1 });
    return (result.kind === 'rows' ? result.rows[0] : undefined) ?? [];
  };
  try {
    const [hasTable, letterBytes] = await firstRow(
      "SELECT count(*), length(CAST('a' AS BLOB)) FROM sqlite_schema WHERE name = '__obs_dialect'",
    );
    const [name] = Number(hasTable) === 0 ? [] : await firstRow('SELECT name FROM __obs_dialect LIMIT 1');
    return { dialect: name === 'sqlite' ? 'sqlite' : 'mysql', isUtf16: Number(letterBytes) === 2 };
  } finally {
    await session.close();
  }
}

export async function storeTenantDialect(engine: TenantEngine, dialect: DialectName): Promise<void> {
  const session = engine.openSession({ internal: true });
  try {
    await inWriteTransaction(session, async () => {
      for (const sql of storeDialectSql(dialect)) await session.execute({ sql, parameters: [], rowsMax: 0 });
    });
  } finally {
    await session.close();
  }
}
