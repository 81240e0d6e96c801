/** The record of the migrations that a tenant has applied, in the hidden table `__obs_migration`. */
import { hash } from 'node:crypto';
import type { RecordChange } from '../../api/data-operations.ts';
import { ObError } from '../../base/errors.ts';
import type { EngineSession, TenantEngine } from '../../tenant/engine.ts';
import type { TenantAccess } from '../directory.ts';
import { firstRow, withInternalSession, writeInternally } from '../internal-session.ts';

const digestOf = (sql: string): string => hash('sha256', sql.replaceAll('\r\n', '\n').trim());
/** An editor or a checkout may change the line ends. A stored record may be of the text as it was. */
const withLineFeeds = (sql: string): string => (sql.includes('\n') ? sql : sql.replaceAll('\r', '\n'));

const recordOf = (sql: string | null): string | null => (sql === null ? null : digestOf(withLineFeeds(sql)));

const hasRecord = async (session: EngineSession): Promise<boolean> =>
  (await firstRow(session, "SELECT 1 FROM sqlite_schema WHERE name = '__obs_migration'")).length > 0;

/** Texts are compared unless one is null, as for a mark without a text. Throws OBS_MIGRATION_CHANGED. */
export const hasApplied = (tenant: TenantAccess, migration: string, sql: string | null): Promise<boolean> =>
  withInternalSession(tenant.engine, {}, async session => {
    if (!(await hasRecord(session))) return false;
    const [digest] = await firstRow(session, 'SELECT digest FROM __obs_migration WHERE name = ?', migration);
    if (digest === undefined) return false;
    if (digest === null || sql === null) return true;
    if (digest === digestOf(sql) || digest === digestOf(withLineFeeds(sql))) return true;
    throw new ObError('OBS_MIGRATION_CHANGED', { migration, tenant: tenant.name });
  });

export const recordMigration = (engine: TenantEngine, migration: string, sql: string | null): Promise<void> =>
  writeInternally(engine, async session => {
    await firstRow(
      session,
      'CREATE TABLE IF NOT EXISTS __obs_migration (name TEXT PRIMARY KEY, digest TEXT) WITHOUT ROWID',
    );
    await firstRow(session, 'INSERT INTO __obs_migration VALUES (?, ?)', migration, recordOf(sql));
  });

/** Changes the record without running anything. Returns false if the tenant has no record of this name. */
export const amendMigration = (
  engine: TenantEngine,
  { migration, action, sql }: RecordChange,
): Promise<boolean> =>
  writeInternally(engine, async session => {
    if (!(await hasRecord(session))) return false;
    const [found] = await firstRow(session, 'SELECT 1 FROM __obs_migration WHERE name = ?', migration);
    if (found === undefined) return false;
    await firstRow(session, 'DELETE FROM __obs_migration WHERE name = ?', migration);
    const digest = recordOf(sql.trim() === '' ? null : sql);
    if (action === 'replace')
      await firstRow(session, 'INSERT INTO __obs_migration VALUES (?, ?)', migration, digest);
    return true;
  });

/** Each name with the digest of its text, in the order of the names. */
export const readMigrations = (engine: TenantEngine): Promise<[name: string, digest: string | null][]> =>
  withInternalSession(engine, {}, async session => {
    if (!(await hasRecord(session))) return [];
    const [records] = await firstRow(
      session,
      'SELECT json_group_array(json_array(name, digest) ORDER BY name) FROM __obs_migration',
    );
    return JSON.parse(String(records)) as [string, string | null][];
  });
