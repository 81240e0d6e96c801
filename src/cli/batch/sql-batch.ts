/** `obstandby sql --all` and `--migration`: runs a script through the API, with a result for each tenant. */
import { isUtf8 } from 'node:buffer';
import { buffer } from 'node:stream/consumers';
import type { ScriptOutcome } from '../../api/data-operations.ts';
import { decodeTextFile } from '../../base/text-file.ts';
import { forEachTenant, type Selection } from './batch.ts';
import type { CommandContext } from '../command.ts';
import { usageError } from '../exit-codes.ts';
import { type Output, table } from '../output.ts';

export async function runOnTenants(
  { api, output }: CommandContext,
  selection: Selection,
  { execute, migration }: { readonly execute?: string; readonly migration?: string },
): Promise<number> {
  const sql = execute ?? (process.stdin.isTTY ? '' : decodeScript(await buffer(process.stdin)));
  if (sql.trim() === '') throw usageError('give the statements with --execute or on standard input');
  const resultsOf = new Map<string, ScriptOutcome['results']>();
  const withRows: Output = {
    ...output,
    result: (value, text) => output.result(value, [...tablesOf(resultsOf), text].join('\n\n')),
  };
  const many =
    selection.kind === 'many' ? selection : ({ kind: 'many', pattern: selection.name, parallel: 1 } as const);
  return forEachTenant({ api, output: withRows }, many, async ({ name }) => {
    const { wasApplied, changes, results } = await api.call('tenant-sql', { name, sql, migration });
    if (wasApplied) return { state: 'skipped', detail: `${migration} was already applied` };
    if (!output.json) resultsOf.set(name, results);
    return { state: 'done', detail: `${changes} changed`, changes, results };
  });
}

export function decodeScript(bytes: Uint8Array): string {
  const text = decodeTextFile(bytes);
  if (text.includes('\uFFFD') && !isUtf8(bytes))
    throw usageError('the script has bytes that are not valid text; save it as UTF-8');
  // Only a line feed ends a comment, so without one the first comment would hide all later statements.
  return text.includes('\n') ? text : text.replaceAll('\r', '\n');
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
