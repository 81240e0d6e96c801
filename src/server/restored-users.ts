/**
 * Gives a tenant that was restored to an earlier time the users and tokens at the end of its archive, so
 * that a revoked credential stays revoked, as in a rewind.
 *
 * Must never do so twice: that would undo a revocation at the new site.
 */
import { rm } from 'node:fs/promises';
import Database from 'better-sqlite3';
import { batchParallelDefault } from '../api/tenant-batch.ts';
import type { Cell } from '../base/cell.ts';
import { isObError, ObError } from '../base/errors.ts';
import { TaskLimiter } from '../base/task-limiter.ts';
import type { TenantHost } from '../replica/host.ts';
import { openHostStore } from '../replica/sites/host-store.ts';
import { copyArchive } from '../replica/transfer/database-copy.ts';
import { Staging } from '../replica/transfer/staging.ts';
import type { UserTenant } from '../replica/user-tenant.ts';
import { withInternalSession, writeInternally } from '../sql/internal-session.ts';
import { hasUsersOf, replaceUsers, selectUsers } from '../sql/users.ts';

/** On a standby the function only reads the users, so that its call after the promotion is one commit. */
export function userRestorer(
  host: TenantHost,
): (tenant: UserTenant, location: string, incarnation: string) => Promise<void> {
  const [staging, turns] = [new Staging(host), new TaskLimiter(batchParallelDefault)];
  const prepared = new WeakMap<UserTenant, Cell[][]>();
  return async (tenant, location, incarnation) => {
    const { engine, role } = tenant;
    const isPrimary = role.view().row.role === 'PRIMARY';
    if (isPrimary) await tenant.replica.admit();
    if (isPrimary && (await withInternalSession(engine, {}, each => hasUsersOf(each, incarnation)))) return;
    const { databasePages, pageBytes } = engine.state();
    const read = (path: string): Promise<Cell[][]> => archivedUsers(host, location, incarnation, path);
    const users =
      prepared.get(tenant) ??
      (await turns.run(() => staging.withExportPath(databasePages * pageBytes, read)));
    prepared.delete(tenant);
    if (isPrimary) await writeInternally(engine, session => replaceUsers(session, incarnation, users));
    else prepared.set(tenant, users);
  };
}

async function archivedUsers(
  host: TenantHost,
  location: string,
  incarnation: string,
  path: string,
): Promise<Cell[][]> {
  const store = await openHostStore(host, location, 'read');
  let database: Database.Database | undefined;
  try {
    await copyArchive({ store, clock: host.clock, identity: { incarnation } }, null, path, () => {});
    database = new Database(path);
    return database.prepare<[], Cell[]>(selectUsers).raw().all();
  } catch (error) {
    throw isObError(error) ? error : new ObError('OBS_EXPORT_FAILED', { path, why: String(error) }, error);
  } finally {
    database?.close();
    await Promise.all([rm(path, { force: true }), store.close()]);
  }
}
