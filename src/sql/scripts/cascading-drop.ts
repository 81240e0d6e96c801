/**
 * With foreign keys on, SQLite deletes a table's rows before it drops the table, and the deletes cascade. An
 * operator who replaces a table with its copy does not expect that.
 */
import { ObError } from '../../base/errors.ts';
import { doubleQuoted, firstToken, sqliteTokens, tokenName } from '../../base/sqlite-script.ts';

/** Runs a statement in the operator's session, and returns its rows. */
type Query = (sql: string) => Promise<readonly (readonly unknown[])[]>;

const actingKeysSql = `SELECT f."table", t.name, f."from"
  FROM sqlite_schema AS t JOIN pragma_foreign_key_list(t.name) AS f
  WHERE t.type = 'table' AND f.seq = 0 AND f.on_delete NOT IN ('NO ACTION', 'RESTRICT')
    AND f."table" COLLATE NOCASE IN (SELECT name FROM sqlite_schema WHERE type = 'table' AND name <> t.name)
    AND (SELECT foreign_keys FROM pragma_foreign_keys)`;

/** The table that a statement of the SQLite dialect drops, in lower case. */
export function droppedTable(text: string): string | undefined {
  if (firstToken(text) !== 'drop') return undefined;
  const tokens = [...sqliteTokens(text)].filter(token => token.text !== ';');
  return tokens[1]?.text === 'table' ? tokenName(text, tokens.at(-1)) : undefined;
}

/** Throws OBS_SCRIPT_CASCADING_DROP if the statement would delete or change rows of another table. */
export async function refuseCascadingDrop(text: string, query: Query): Promise<void> {
  const dropped = droppedTable(text);
  if (dropped === undefined) return;
  for (const key of await query(actingKeysSql)) {
    const [table = '', child = '', column = ''] = key.map(String);
    if (table.toLowerCase() !== dropped) continue;
    const referring = await query(
      `SELECT 1 FROM ${doubleQuoted(child)} WHERE ${doubleQuoted(column)} IS NOT NULL
        AND EXISTS (SELECT 1 FROM ${doubleQuoted(table)}) LIMIT 1`,
    );
    if (referring.length > 0) throw new ObError('OBS_SCRIPT_CASCADING_DROP', { table, child });
  }
}
