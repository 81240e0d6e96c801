/**
 * Executes CREATE, ALTER and DROP DATABASE as `database-names.ts` decides. The database's name is stored in
 * the hidden table `__obs_database`, so that it is replicated and later connections find it. The table exists
 * only once a name was stored. The default collation is kept in the same way, in `__obs_collation`.
 */
import { ObError } from '../base/errors.ts';
import type { EngineSession, TenantEngine } from '../tenant/engine.ts';
import type { DatabaseInfo, DatabaseNames } from './database-names.ts';
import { visibleObjects } from './dialect/session/information-schema.ts';
import { firstRow, withInternalSession, writeInternally } from './internal-session.ts';
import type { DatabasePlan } from './plan.ts';
import { holds, mustHold } from './privileges.ts';
import type { SessionOwner } from './session-state.ts';

const privilegeOf = { create: 'CREATE', alter: 'ALTER', drop: 'DROP' } as const;

/** Reads this replica's copy, so it also works on a follower and beside the client's open transaction. */
export const readDatabaseInfo = (engine: TenantEngine): Promise<DatabaseInfo> =>
  withInternalSession(engine, { weak: true }, databaseInfoOf);

/**
 * The client's own transaction must have ended. Only a statement that changes the stored name needs a
 * privilege and the writer. Returns the tenant's default collation.
 */
export async function executeDatabaseStatement(
  plan: DatabasePlan,
  names: DatabaseNames,
  owner: SessionOwner,
): Promise<string | null> {
  const { action, name, collation = null } = plan;
  const seen = await readDatabaseInfo(owner.tenant.engine);
  if (action === 'alter') {
    names.stored = seen.storedName;
    if (name !== '' && !names.isOwn(name)) throw new ObError('OBS_SQL_UNKNOWN_DATABASE', { database: name });
  } else await storeName({ ...plan, action }, names, owner, seen);
  // CREATE DATABASE IF NOT EXISTS changes nothing about a database that has tables.
  const chooses = collation !== null && (action === 'alter' || seen.empty);
  if (chooses && collation !== seen.collation) {
    mustHold(owner.privileges, privilegeOf[action]);
    await storeCollation(collation, owner);
  }
  return chooses ? collation : seen.collation;
}

async function storeCollation(collation: string, { tenant }: SessionOwner): Promise<void> {
  await tenant.admit();
  await storeTenantCollation(tenant.engine, collation);
}

export const storeTenantCollation = (engine: TenantEngine, collation: string): Promise<void> =>
  writeInternally(engine, async session => {
    await firstRow(session, 'CREATE TABLE IF NOT EXISTS __obs_collation (name TEXT)');
    await firstRow(session, 'REPLACE INTO __obs_collation (rowid, name) VALUES (1, ?)', collation);
  });

async function storeName(
  { action, name, conditional }: DatabasePlan & { readonly action: 'create' | 'drop' },
  names: DatabaseNames,
  { tenant, privileges }: SessionOwner,
  seen: DatabaseInfo,
): Promise<void> {
  if (names[action](name, conditional, seen) === seen.storedName) return;
  const mayWrite = holds(privileges, privilegeOf[action]);
  // The database exists under this name already, so IF NOT EXISTS succeeds even where the name cannot be
  // stored.
  if (!seen.empty && !(mayWrite && tenant.writable())) return;
  mustHold(privileges, privilegeOf[action]);
  await tenant.admit();
  names.stored = await writeInternally(tenant.engine, async session => {
    // Another client may have created a table since the first read.
    const stored = names[action](name, conditional, await databaseInfoOf(session));
    await storeDatabaseName(session, stored);
    return stored;
  });
}

/** Must run in a write transaction of an internal session. */
export async function storeDatabaseName(session: EngineSession, name: string | null): Promise<void> {
  await firstRow(session, 'CREATE TABLE IF NOT EXISTS __obs_database (name TEXT NOT NULL)');
  await firstRow(session, 'DELETE FROM __obs_database');
  if (name !== null) await firstRow(session, 'INSERT INTO __obs_database VALUES (?)', name);
}

export async function databaseInfoOf(session: EngineSession): Promise<DatabaseInfo> {
  const [hasName, hasCollation, hasTables] = await firstRow(
    session,
    `SELECT EXISTS (SELECT 1 FROM sqlite_schema WHERE name = '__obs_database'), EXISTS (SELECT 1 FROM sqlite_schema WHERE name = '__obs_collation'), EXISTS ${visibleObjects}`,
  );
  const [name] = Number(hasName) === 1 ? await firstRow(session, 'SELECT name FROM __obs_database') : [];
  const [collation] =
    Number(hasCollation) === 1 ? await firstRow(session, 'SELECT name FROM __obs_collation') : [];
  return {
    storedName: typeof name === 'string' ? name : null,
    collation: typeof collation === 'string' ? collation : null,
    empty: Number(hasTables) === 0,
  };
}
