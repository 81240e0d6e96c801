/** A tenant's default dialect, replicated in the hidden table `__obs_dialect`. Without that, it is MySQL. */
import type { Cell } from '../../base/cell.ts';
import { ObError } from '../../base/errors.ts';
import { tokenUserPrefix } from '../../base/tenant-token.ts';
import type { TenantEngine } from '../../tenant/engine.ts';
import { mayBeDeclaredTriggerSql } from '../dialect/schema/shadow-tables.ts';
import { firstRow, withInternalSession, writeInternally } from '../internal-session.ts';
import { mayNestJsonSql } from './stored-json.ts';
import { mentionsModifierSql } from './local-zone.ts';

export type DialectName = 'mysql' | 'sqlite';

/** Only a session can choose `duckdb`, which sends its queries to the columnstore. */
export type SessionDialect = DialectName | 'duckdb';

export const dialectVariable = 'ob_sql_dialect';

/** Throws OBS_SQL_VARIABLE. */
export function parseDialect(value: Cell): DialectName {
  const name = String(value).toLowerCase();
  if (name === 'mysql' || name === 'sqlite') return name;
  throw new ObError('OBS_SQL_VARIABLE', { name: dialectVariable, value: name.slice(0, 64) });
}

export const parseSessionDialect = (value: Cell): SessionDialect =>
  String(value).toLowerCase() === 'duckdb' ? 'duckdb' : parseDialect(value);

export const storeDialectSql = (dialect: DialectName): readonly string[] => [
  'CREATE TABLE IF NOT EXISTS __obs_dialect (name TEXT NOT NULL)',
  `REPLACE INTO __obs_dialect (rowid, name) VALUES (1, '${dialect}')`,
];

interface TenantDialect {
  readonly dialect: DialectName;
  readonly isUtf16: boolean;
  readonly collation: string | null;
  readonly databaseName: string | null;
  /** If false, it neither has nor needs a zone for local time. */
  readonly mayHaveZone: boolean;
  /** If false, no view or trigger has JSON from a subquery. */
  readonly mayNestJson: boolean;
  /** If false, no trigger is one of the MySQL dialect. */
  readonly mayHaveTriggers: boolean;
}

/** Also reads the database's text encoding, default collation and name, on which translation depends too. */
export const readTenantDialect = (engine: TenantEngine): Promise<TenantDialect> =>
  withInternalSession(engine, { weak: true }, async session => {
    const [hasDialect, hasCollation, hasName, letterBytes, zones, jsons, triggers] = await firstRow(
      session,
      `SELECT sum(name = '__obs_dialect'), sum(name = '__obs_collation'), sum(name = '__obs_database'), length(CAST('a' AS BLOB)),
        sum(name = '__obs_local_zone' OR ${mentionsModifierSql}), sum(${mayNestJsonSql}), sum(${mayBeDeclaredTriggerSql}) FROM sqlite_schema`,
    );
    const nameIn = (table: string, exists: Cell | undefined): string =>
      Number(exists) === 0 ? 'NULL' : `(SELECT name FROM ${table})`;
    const [name, collation, databaseName] = await firstRow(
      session,
      `SELECT ${nameIn('__obs_dialect', hasDialect)}, ${nameIn('__obs_collation', hasCollation)}, ${nameIn('__obs_database', hasName)}`,
    );
    return {
      dialect: name === 'sqlite' ? 'sqlite' : 'mysql',
      isUtf16: Number(letterBytes) === 2,
      collation: typeof collation === 'string' ? collation : null,
      databaseName: typeof databaseName === 'string' ? databaseName : null,
      mayHaveZone: Number(zones) > 0,
      mayNestJson: Number(jsons) > 0,
      mayHaveTriggers: Number(triggers) > 0,
    };
  });

/** The tenant has MySQL's dialect only because nobody chose one, and a token shows a libSQL application. */
export const isDialectInDoubt = (engine: TenantEngine): Promise<boolean> =>
  withInternalSession(engine, { weak: true }, async session => {
    const [isInDoubt] = await firstRow(
      session,
      `SELECT EXISTS (SELECT 1 FROM __obs_user WHERE instr(name, ?) = 1)
        AND NOT EXISTS (SELECT 1 FROM sqlite_schema WHERE name = '__obs_dialect')`,
      tokenUserPrefix,
    );
    return isInDoubt === 1;
  });

export const storeTenantDialect = (engine: TenantEngine, dialect: DialectName): Promise<void> =>
  writeInternally(engine, async session => {
    for (const sql of storeDialectSql(dialect)) await firstRow(session, sql);
  });
