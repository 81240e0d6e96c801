/**
 * At a takeover, gives a tenant that was restored to an earlier time the users and tokens at the end of its
 * archive. Its old site may have revoked more of them since the restore.
 *
 * Must never do so twice: that would undo a revocation at the new site.
 */
import type { TenantHost } from '../replica/host.ts';
import { openHostStore } from '../replica/sites/host-store.ts';
import type { UserTenant } from '../replica/user-tenant.ts';
import { withInternalSession, writeInternally } from '../sql/internal-session.ts';
import { hasUsersOf, replaceUsers, type UserRows } from '../sql/users.ts';
import { NewestUsers } from './newest-users.ts';

/** On a standby the function only reads the users, so that its call after the promotion is one commit. */
export function userRestorer(
  host: TenantHost,
): (tenant: UserTenant, location: string, incarnation: string) => Promise<void> {
  const newest = new NewestUsers(host);
  const prepared = new WeakMap<UserTenant, UserRows>();
  return async (tenant, location, incarnation) => {
    const { engine, role } = tenant;
    const isPrimary = role.view().row.role === 'PRIMARY';
    if (isPrimary) await tenant.replica.admit();
    if (isPrimary && (await withInternalSession(engine, {}, each => hasUsersOf(each, incarnation)))) return;
    const read = async (): Promise<UserRows> => {
      const store = await openHostStore(host, location, 'read');
      return newest.inArchive(store, incarnation, tenant.record.name).finally(() => store.close());
    };
    const users = prepared.get(tenant) ?? (await read());
    prepared.delete(tenant);
    if (isPrimary) await writeInternally(engine, session => replaceUsers(session, incarnation, users));
    else prepared.set(tenant, users);
  };
}
