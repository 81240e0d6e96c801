/**
 * Looks at all selected tenants before any of them runs a script. It must not run where its dialect is in
 * doubt, or give a migration a second text, after which neither text would succeed for all tenants.
 */
import type { ScriptOutcome, ScriptRequest } from '../../api/data-operations.ts';
import { runBatch, selectTenants, whyNotFollowing } from '../../api/tenant-batch.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { isObError, ObError, reviveError } from '../../base/errors.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { dialectDifference, doubtfulText } from '../../sql/scripts/dialect-difference.ts';
import { awakeTenant } from '../awake-tenant.ts';
import type { ManyTenants } from './batch.ts';

export const isRestoredCopy = (tenant: TenantInfo): boolean =>
  tenant.role !== 'PRIMARY' && whyNotFollowing(tenant) !== null;

/** What is already known of a tenant's result. Undefined means that it may run the script. */
export type Survey = (tenant: string) => ScriptOutcome | ObError | undefined;

export async function surveyTenants(
  api: ApiClient,
  { pattern, parallel }: ManyTenants,
  request: ScriptRequest,
): Promise<Survey> {
  const { sql, migration, action, dialect } = request;
  const what = dialect === undefined && action !== 'mark' ? doubtfulText(sql) : undefined;
  if (what === undefined && migration === null) return () => undefined;
  const known = new Map<string, ScriptOutcome | ObError>();
  const tenantOfDialect = new Map<string, string>();
  const undecided: string[] = [];
  const outcomes = await runBatch(
    // A tenant that is being created cannot answer yet, and its turn comes when it can.
    selectTenants(await api.call('tenant-list', {}), pattern).filter(({ status }) => status !== 'CREATING'),
    async tenant => {
      const { name } = tenant;
      if (isRestoredCopy(await awakeTenant(api, name, tenant))) return { state: 'skipped', detail: '' };
      const found = await api.call('tenant-migrations', { name });
      tenantOfDialect.set(found.dialect, name);
      // A tenant that has the name runs nothing, and compares the texts.
      if (found.migrations.some(each => each === migration))
        known.set(name, await api.call('tenant-script', { name, ...request }));
      else if (found.isDialectInDoubt === true) undecided.push(name);
      return { state: 'done', detail: '' };
    },
    { parallel, now: () => performance.now() },
  );
  for (const { tenant, error } of outcomes) if (error !== undefined) known.set(tenant, reviveError(error));
  const difference = what === undefined ? undefined : dialectDifference(sql);
  let refusal: ObError | undefined = [...known.values()].find(each =>
    isObError(each, 'OBS_MIGRATION_CHANGED'),
  );
  if (difference !== undefined && tenantOfDialect.size > 1)
    refusal = new ObError('OBS_SCRIPT_DIALECTS', {
      what: difference,
      ...Object.fromEntries(tenantOfDialect),
    });
  else if (what !== undefined && undecided.length > 0)
    refusal = new ObError('OBS_SCRIPT_NO_DIALECT', { what, tenant: undecided[0] });
  const copies = new Set(outcomes.filter(({ state }) => state === 'skipped').map(({ tenant }) => tenant));
  return tenant => (copies.has(tenant) ? undefined : (known.get(tenant) ?? refusal));
}
