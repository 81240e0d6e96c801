/**
 * Turns a template into an upload for an adoption. The copy gets its root and its token before it becomes a
 * tenant, so a repeated sign-up has nothing to add, and cannot bring back a token that was revoked.
 *
 * Must never leave a credential of the template in the copy.
 */
import type { SignUpCalls } from '../../api/sign-up.ts';
import type { TenantHost } from '../../replica/host.ts';
import type { TenantRegistry } from '../../replica/lifecycle/tenant-registry.ts';
import { copyApplied } from '../../replica/transfer/database-copy.ts';
import type { Staging } from '../../replica/transfer/staging.ts';
import { tokenUser } from '../../sql/libsql/tokens.ts';
import { createUserTable, credentialsOf, rootWith, rowOfUser, upsertUser } from '../../sql/users.ts';
import { dropServerTables, withDatabase } from './sqlite-files.ts';

export function templateStager(
  { random }: TenantHost,
  registry: TenantRegistry,
  staging: Staging,
): SignUpCalls['stageTemplate'] {
  return async (template, { rootPassword, tokenName, tokenSecret }) => {
    const users = [
      rootWith(await credentialsOf(rootPassword, random)),
      await tokenUser({ name: tokenName, readOnly: false }, tokenSecret, random),
    ];
    const tenant = registry.get(template);
    // Only a leader with a lease is sure to show the latest migration.
    await tenant.replica.admit();
    const { databasePages, pageBytes } = tenant.engine.state();
    return staging.stage(databasePages * pageBytes, async path => {
      await copyApplied(tenant, { path });
      withDatabase(path, database => {
        dropServerTables(database, 'template');
        database.exec(createUserTable);
        for (const user of users) database.prepare(upsertUser).run(rowOfUser(user));
        database.pragma('journal_mode = WAL');
      });
    });
  };
}
