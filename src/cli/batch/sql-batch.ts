/** `obstandby sql --all` and `--migration`: runs a script through the API, with a result for each tenant. */
import { text as wholeText } from 'node:stream/consumers';
import type { ScriptOutcome, ScriptRequest } from '../../api/data-operations.ts';
import { runBatch, selectTenants, whyNotFollowing } from '../../api/tenant-batch.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { isObError, ObError, reviveError } from '../../base/errors.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { dialectDifference } from '../../sql/scripts/dialect-difference.ts';
import { hasLoneCarriageReturn } from '../../sql/scripts/script-reader.ts';
import { awakeTenant } from '../awake-tenant.ts';
import { forEachTenant, type ManyTenants, type Selection } from './batch.ts';
import type { CommandContext } from '../command.ts';
import { usageError } from '../exit-codes.ts';
import { type Output, table } from '../output.ts';
import { scriptInput } from '../script-input.ts';

export interface ScriptOptions {
  readonly execute?: string;
  readonly migration?: string;
  readonly plan?: boolean;
  readonly markApplied?: boolean;
  readonly dialect?: 'mysql' | 'sqlite';
}

export const asMany = (selection: Selection): ManyTenants =>
  selection.kind === 'many' ? selection : { kind: 'many', pattern: selection.name, parallel: 1 };

const isRestoredCopy = (tenant: TenantInfo): boolean =>
  tenant.role !== 'PRIMARY' && whyNotFollowing(tenant) !== null;

export async function runOnTenants(
  { api, output }: CommandContext,
  selection: Selection,
  options: ScriptOptions,
): Promise<number> {
  const request = await requestOf(options);
  const { migration, action } = request;
  const refusals = selection.kind === 'many' ? await checkDialects(api, selection, request) : undefined;
  const resultsOf = new Map<string, ScriptOutcome['results']>();
  const withRows: Output = {
    ...output,
    result: (value, text) => output.result(value, [...tablesOf(resultsOf), text].join('\n\n')),
  };
  return forEachTenant({ api, output: withRows }, asMany(selection), async tenant => {
    const refusal = refusals?.get(tenant.name);
    if (refusal !== undefined) throw refusal;
    const maySkip = selection.kind === 'many' && isRestoredCopy(tenant);
    const skipped = { state: 'skipped', detail: 'a restored copy, which is read-only' } as const;
    if (maySkip && migration !== null) return skipped;
    try {
      const { wasApplied, changes, results } = await send(api, tenant.name, request);
      if (wasApplied) return { state: 'skipped', detail: `${migration} was already applied` };
      if (action === 'mark') return { state: 'done', detail: `${migration} is marked as applied` };
      if (!output.json) resultsOf.set(tenant.name, results);
      return action === 'try'
        ? { state: 'planned', detail: `${changes} changed, and rolled back`, changes, results }
        : { state: 'done', detail: `${changes} changed`, changes, results };
    } catch (error) {
      if (maySkip && isObError(error) && readOnlyErrors.has(error.code)) return skipped;
      throw error;
    }
  });
}

const readOnlyErrors: ReadonlySet<ObError['code']> = new Set([
  'OBS_TENANT_READ_ONLY',
  'OBS_TENANT_READ_TRANSACTION',
]);

async function requestOf({
  execute,
  migration,
  plan,
  markApplied,
  dialect,
}: ScriptOptions): Promise<ScriptRequest> {
  const hasInput = execute !== undefined || !process.stdin.isTTY;
  const sql = hasInput ? await wholeText(scriptInput(execute)) : '';
  const action = markApplied === true ? 'mark' : plan === true ? 'try' : 'run';
  if (sql.trim() === '' && action !== 'mark')
    throw usageError('give the statements with --execute or on standard input');
  return { sql, migration: migration ?? null, action, dialect };
}

/** Release 0.4.0 has only `tenant-sql`, in which a carriage return never ends a comment. */
function send(api: ApiClient, name: string, request: ScriptRequest): Promise<ScriptOutcome> {
  const { sql, migration, action, dialect } = request;
  return action === 'run' && dialect === undefined && !hasLoneCarriageReturn(sql)
    ? api.call('tenant-sql', { name, sql, migration })
    : api.call('tenant-script', { name, ...request });
}

/** Returns an error for each tenant that must not run the script, because its dialect is in doubt. */
async function checkDialects(
  api: ApiClient,
  { pattern, parallel }: ManyTenants,
  { sql, migration, action, dialect }: ScriptRequest,
): Promise<ReadonlyMap<string, ObError>> {
  const refusals = new Map<string, ObError>();
  const what = dialect === undefined && action !== 'mark' ? dialectDifference(sql) : undefined;
  if (what === undefined) return refusals;
  const tenantOfDialect = new Map<string, string>();
  const outcomes = await runBatch(
    selectTenants(await api.call('tenant-list', {}), pattern),
    async tenant => {
      if (isRestoredCopy(await awakeTenant(api, tenant.name, tenant)))
        return { state: 'skipped', detail: '' };
      const found = await migrationsOf(api, tenant.name);
      tenantOfDialect.set(found.dialect, tenant.name);
      return { state: found.migrations.some(name => name === migration) ? 'skipped' : 'planned', detail: '' };
    },
    { parallel, now: () => performance.now() },
  );
  for (const { tenant, state, error } of outcomes) {
    if (error !== undefined) refusals.set(tenant, reviveError(error));
    else if (state === 'planned' && tenantOfDialect.size > 1)
      refusals.set(
        tenant,
        new ObError('OBS_SCRIPT_DIALECTS', { what, ...Object.fromEntries(tenantOfDialect) }),
      );
  }
  return refusals;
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

/** One table for each query, with the rows of all tenants whose result has the same columns. */
function tablesOf(resultsOf: ReadonlyMap<string, ScriptOutcome['results']>): string[] {
  const all = [...resultsOf]
    .sort(([one], [other]) => (one < other ? -1 : 1))
    .flatMap(([tenant, results]) => results.map((result, query) => ({ ...result, tenant, query })));
  return [...Map.groupBy(all, ({ query, columns }) => JSON.stringify([query, columns])).values()].map(alike =>
    table(
      ['TENANT', ...(alike[0]?.columns ?? [])],
      alike.flatMap(({ tenant, rows }) =>
        rows.map(row => [tenant, ...row.map(cell => String(cell ?? 'NULL'))]),
      ),
    ),
  );
}
