/**
 * Looks at all selected tenants before any of them runs a script. It must not run where its dialect is in
 * doubt, or give a migration a second text, after which neither text would succeed for all tenants.
 */
import type { ScriptOutcome, ScriptRequest } from '../../api/data-operations.ts';
import { runBatch, selectTenants, whyNotFollowing } from '../../api/tenant-batch.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { isObError, ObError, reviveError } from '../../base/errors.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { dialectDifference } from '../../sql/scripts/dialect-difference.ts';
import { hasLoneCarriageReturn } from '../../sql/scripts/script-reader.ts';
import { awakeTenant } from '../awake-tenant.ts';
import type { ManyTenants } from './batch.ts';

export const isRestoredCopy = (tenant: TenantInfo): boolean =>
  tenant.role !== 'PRIMARY' && whyNotFollowing(tenant) !== null;

/** Release 0.4.0 has only `tenant-sql`, in which a carriage return never ends a comment. */
export function sendScript(api: ApiClient, name: string, request: ScriptRequest): Promise<ScriptOutcome> {
  const { sql, migration, action, dialect } = request;
  return action === 'run' && dialect === undefined && !hasLoneCarriageReturn(sql)
    ? api.call('tenant-sql', { name, sql, migration })
    : api.call('tenant-script', { name, ...request });
}

/** What is already known of a tenant's result. Undefined means that it may run the script. */
export type Survey = (tenant: string) => ScriptOutcome | ObError | undefined;

export async function surveyTenants(
  api: ApiClient,
  { pattern, parallel }: ManyTenants,
  request: ScriptRequest,
): Promise<Survey> {
  const { sql, migration, action, dialect } = request;
  const what = dialect === undefined && action !== 'mark' ? dialectDifference(sql) : undefined;
  if (what === undefined && migration === null) return () => undefined;
  const known = new Map<string, ScriptOutcome | ObError>();
  const tenantOfDialect = new Map<string, string>();
  const outcomes = await runBatch(
    // A tenant that is being created cannot answer yet, and its turn comes when it can.
    selectTenants(await api.call('tenant-list', {}), pattern).filter(({ status }) => status !== 'CREATING'),
    async tenant => {
      const { name } = tenant;
      if (isRestoredCopy(await awakeTenant(api, name, tenant))) return { state: 'skipped', detail: '' };
      const found = await migrationsOf(api, name);
      tenantOfDialect.set(found.dialect, name);
      // A tenant that has the name runs nothing, and compares the texts by the rule of its own release.
      if (found.migrations.some(each => each === migration))
        known.set(name, await sendScript(api, name, request));
      return { state: 'done', detail: '' };
    },
    { parallel, now: () => performance.now() },
  );
  for (const { tenant, error } of outcomes) if (error !== undefined) known.set(tenant, reviveError(error));
  const refusal =
    what !== undefined && tenantOfDialect.size > 1
      ? new ObError('OBS_SCRIPT_DIALECTS', { what, ...Object.fromEntries(tenantOfDialect) })
      : [...known.values()].find(each => isObError(each, 'OBS_MIGRATION_CHANGED'));
  const copies = new Set(outcomes.filter(({ state }) => state === 'skipped').map(({ tenant }) => tenant));
  return tenant => (copies.has(tenant) ? undefined : (known.get(tenant) ?? refusal));
}

/** A server of release 0.4.0 refuses the operation, whether it gets it directly or forwarded. */
async function migrationsOf(
  api: ApiClient,
  name: string,
): Promise<{ readonly dialect: string; readonly migrations: readonly string[] }> {
  try {
    return await api.call('tenant-migrations', { name });
  } catch (error) {
    if (!isObError(error, 'OBS_API_NO_SUCH_VERB') && !isObError(error, 'OBS_NODE_BAD_REQUEST')) throw error;
    const { results } = await api.call('tenant-sql', { name, sql: 'SELECT @@ob_sql_dialect' });
    return { dialect: String(results[0]?.rows[0]?.[0]), migrations: [] };
  }
}
