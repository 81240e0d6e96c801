/** `obstandby sql --all` and `--migration`: runs a script through the API, with a result for each tenant. */
import type { ScriptOutcome, ScriptRequest } from '../../api/data-operations.ts';
import { isObError, type ObError } from '../../base/errors.ts';
import { forEachTenant, type ManyTenants, type Selection } from './batch.ts';
import type { CommandContext } from '../command.ts';
import { usageError } from '../exit-codes.ts';
import { type Output, verbatimTable } from '../output.ts';
import { wholeScript } from '../script-input.ts';
import { isRestoredCopy, surveyTenants } from './script-survey.ts';

export interface ScriptOptions {
  readonly execute?: string;
  readonly migration?: string;
  readonly plan?: boolean;
  readonly markApplied?: boolean;
  readonly replaceRecord?: boolean;
  readonly removeRecord?: boolean;
  readonly dialect?: 'mysql' | 'sqlite';
}

export const asMany = (selection: Selection): ManyTenants =>
  selection.kind === 'many' ? selection : { kind: 'many', pattern: selection.name, parallel: 1 };

const skippedCopy = { state: 'skipped', detail: 'a restored copy, which is read-only' } as const;
/** Only a named migration shows whether a copy already has the changes of its template. */
const possiblyChanged = {
  state: 'incomplete',
  detail: 'left out: it was created while this command ran, and may have the changes from its template',
} as const;

export async function runOnTenants(
  { api, output }: CommandContext,
  selection: Selection,
  options: ScriptOptions,
): Promise<number> {
  const request = await requestOf(options);
  const { migration, action } = request;
  const survey = selection.kind === 'many' ? await surveyTenants(api, selection, request) : undefined;
  const resultsOf = new Map<string, ScriptOutcome['results']>();
  const withRows: Output = {
    ...output,
    result: (value, text) => output.result(value, text, tablesOf(resultsOf).join('\n\n')),
  };
  let hasChangedRows = false;
  return forEachTenant({ api, output: withRows }, asMany(selection), async (tenant, isNew) => {
    if (isNew && hasChangedRows && migration === null) return possiblyChanged;
    const known = survey?.(tenant.name);
    if (isObError(known)) throw known;
    const maySkip = selection.kind === 'many' && isRestoredCopy(tenant);
    if (maySkip && migration !== null) return skippedCopy;
    try {
      const { wasApplied, changes, results } =
        known ?? (await api.call('tenant-script', { name: tenant.name, ...request }));
      hasChangedRows ||= action === 'run' && changes > 0;
      if (wasApplied) return { state: 'skipped', detail: `${migration} was already applied` };
      if (action === 'mark') return { state: 'done', detail: `${migration} is marked as applied` };
      if (!output.json) resultsOf.set(tenant.name, results);
      return action === 'try'
        ? { state: 'planned', detail: `${changes} changed, and rolled back`, changes, results }
        : { state: 'done', detail: `${changes} changed`, changes, results };
    } catch (error) {
      if (maySkip && isObError(error) && readOnlyErrors.has(error.code)) return skippedCopy;
      throw error;
    }
  });
}

/** `--replace-record` and `--remove-record`. A tenant that lacks the migration keeps lacking it. */
export async function amendRecords(
  context: CommandContext,
  selection: Selection,
  migration: string,
  { execute, removeRecord }: ScriptOptions,
): Promise<number> {
  const action = removeRecord === true ? 'remove' : 'replace';
  const sql = action === 'remove' ? '' : await textOf(execute);
  if (action === 'replace' && execute === undefined && sql.trim() === '') throw noStatements();
  return forEachTenant(context, asMany(selection), async tenant => {
    const { name } = tenant;
    if (selection.kind === 'many' && isRestoredCopy(tenant)) return skippedCopy;
    const { wasRecorded } = await context.api.call('tenant-migration-amend', {
      name,
      migration,
      action,
      sql,
    });
    return wasRecorded
      ? { state: 'done', detail: `the record of ${migration} is ${action}d` }
      : { state: 'skipped', detail: `${migration} is not recorded` };
  });
}

const readOnlyErrors: ReadonlySet<ObError['code']> = new Set([
  'OBS_TENANT_READ_ONLY',
  'OBS_TENANT_READ_TRANSACTION',
]);

const noStatements = (): ObError => usageError('give the statements with --execute or on standard input');

const textOf = async (execute: string | undefined): Promise<string> =>
  execute !== undefined || !process.stdin.isTTY ? wholeScript(execute) : '';

async function requestOf({
  execute,
  migration,
  plan,
  markApplied,
  dialect,
}: ScriptOptions): Promise<ScriptRequest> {
  const sql = await textOf(execute);
  const action = markApplied === true ? 'mark' : plan === true ? 'try' : 'run';
  if (sql.trim() === '' && action !== 'mark') throw noStatements();
  return { sql, migration: migration ?? null, action, dialect };
}

/** One table for each query, with the rows of all tenants whose result has the same columns. */
function tablesOf(resultsOf: ReadonlyMap<string, ScriptOutcome['results']>): string[] {
  const all = [...resultsOf]
    .sort(([one], [other]) => (one < other ? -1 : 1))
    .flatMap(([tenant, results]) => results.map((result, query) => ({ ...result, tenant, query })));
  return [...Map.groupBy(all, ({ query, columns }) => JSON.stringify([query, columns])).values()].map(alike =>
    verbatimTable(
      ['TENANT', ...(alike[0]?.columns ?? [])],
      alike.flatMap(({ tenant, rows }) =>
        rows.map(row => [tenant, ...row.map(cell => String(cell ?? 'NULL'))]),
      ),
    ),
  );
}
