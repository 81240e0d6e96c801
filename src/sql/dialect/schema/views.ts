/**
 * Runs CREATE VIEW. A view is translated for the column types of its tables, and records those of its own
 * columns. So it is translated again when ALTER TABLE changes them, or when a view that it reads is replaced.
 * As in MySQL, a `*` stands for the columns that exist when the view is created.
 */
import { allWeights } from '../../../base/collations.ts';
import { declarationOf, withSource } from '../../../base/stored-schema.ts';
import type { AlterPlan, SchemaQuery } from '../../plan.ts';
import { isSystemDatabase } from '../../database-names.ts';
import { resultValues } from '../bind/queries.ts';
import { viewSource } from '../bind/view-queries.ts';
import type { Query, SelectItem } from '../bind/typed-tree.ts';
import { dialectNestingMax } from '../../limits.ts';
import { finish, quoteName } from '../print/fragment.ts';
import { definitionAt, mustCreate, nativeStatements } from './native-definitions.ts';
import { reading } from './reading.ts';
import { defaultMode, mysqlName, portableText } from '../lex/portable-text.ts';
import {
  definedColumns,
  type TokenRange,
  type TranslationOptions,
  translateQuery,
} from '../data-statements.ts';
import { warnOfServerFunction } from './schema-warnings.ts';
import { portableLookup, type ShapeLookup } from '../bind/shape-lookup.ts';
import { notSupported, StatementText } from '../lex/statement-text.ts';
import { tableReferences } from '../lex/table-references.ts';
import { withShapes } from './table-shape.ts';
import { TokenCursor } from '../lex/token-cursor.ts';
import { literalCollation } from '../print/collations.ts';
import { retranslateTriggers, triggerPrivileges } from './triggers.ts';

const optionsMax = 12;

/** A dump first creates each view as a row of constants, whose types are not those of its columns. */
const isPlaceholder = ({ body }: Query): boolean => body.kind === 'select' && body.from === null;

/** The columns of a `*` in MySQL's syntax. Empty if they are not known. */
const starColumns = (items: readonly SelectItem[]): string[] =>
  resultValues(items).map(({ name, value }) => {
    const isQualified = value.kind === 'column' && value.sql !== quoteName(name);
    const table = isQualified ? value.field?.source.name?.text : undefined;
    return `${table === undefined ? '' : `${mysqlName(table)}.`}${mysqlName(name)}`;
  });

/** Translates the text from a view's column list or AS on. */
function translateView(statement: StatementText, [from, to]: TokenRange, options: TranslationOptions) {
  const cursor = new TokenCursor(statement, from, to);
  const names = cursor.symbol() === '(' ? `(${statement.source(...cursor.brackets())}) ` : '';
  cursor.expect('as');
  const { fragment, query } = translateQuery(statement, { ...options, isView: true }, [cursor.at, to]);
  const { sql, parameters } = finish(fragment);
  if (parameters.length > 0) throw notSupported('parameters and session values in a view');
  return { names, sql, query };
}

/** The MySQL text to keep: with the columns of each `*`, and without the database, which a copy may lack. */
function keptText(statement: StatementText, from: number, shapeOf: ShapeLookup): string {
  let end = definitionAt(statement, from);
  if (statement.word(end - 1) === 'option' && statement.word(end - 2) === 'check') {
    end -= statement.word(end - 3) === 'with' ? 3 : 4;
    statement.warnOnce('OBS_SQL_NOT_KEPT', { what: 'WITH CHECK OPTION' });
  }
  const replaced = new Map<number, string>();
  const replace = ([start, after]: TokenRange, text: string): void => {
    for (let at = start; at < after; at++) replaced.set(at, at === start ? text : '');
  };
  for (const { database, from: at } of tableReferences(statement))
    if (database !== null && !isSystemDatabase(database)) replace([at, at + 2], '');
  translateView(statement, [from, end], {
    shapeOf,
    onStar({ at }, items) {
      const columns = starColumns(items);
      // EXISTS reads no column, and would keep every one of them from being dropped.
      if (columns.length > 0 && statement.word(at[0] - 3) !== 'exists') replace(at, columns.join(', '));
    },
  });
  return portableText(statement, from, end, replaced);
}

function viewBody(declared: StatementText, from: number, given: ShapeLookup, collation?: string): string {
  const shapeOf = portableLookup(given);
  const text = keptText(declared, from, shapeOf);
  const statement = new StatementText(`CREATE VIEW v ${text}`, defaultMode);
  const { names, sql, query } = translateView(statement, [3, statement.tokens.length], {
    shapeOf,
    collation: literalCollation(collation),
  });
  const columns = isPlaceholder(query) ? [] : definedColumns(query);
  // A view of system tables is left to SQLite.
  if (tableReferences(statement).some(({ database }) => database !== null)) return `${names}AS ${sql}`;
  const types = columns.flatMap(({ name, type }) =>
    type === undefined || names !== '' ? [] : [[name.toLowerCase(), type] as const],
  );
  const weights = query.body.outputs.list.flatMap(({ name, type }) =>
    allWeights
      .filter(known => known === type.collation?.name)
      .map(known => [name.toLowerCase(), known] as const),
  );
  return withSource(text, `${names}AS ${sql}`, {
    collation,
    types: Object.fromEntries(types),
    columnWeights: Object.fromEntries(weights),
  });
}

/** Null for any other statement. */
export function planCreateView(
  statement: StatementText,
  shapeOf: ShapeLookup,
  collation: string | undefined,
): AlterPlan | null {
  const limit = Math.min(optionsMax, statement.tokens.length);
  const view = statement.find(1, limit, 'view');
  if (
    statement.word(0) !== 'create' ||
    view === limit ||
    !/^(view|or|algorithm|definer|sql)$/.test(statement.word(1))
  )
    return null;
  const replaces = statement.word(1) === 'or' && statement.word(2) === 'replace';
  const cursor = new TokenCursor(statement, view + 1);
  const ifNotExists = cursor.take('if', 'not', 'exists');
  const { name } = cursor.qualifiedName();
  const clauseAt = definitionAt(statement, cursor.at);
  const isNative = clauseAt === cursor.at && !cursor.done;
  const native = nativeStatements(statement, clauseAt, isNative ? /^(view|trigger)$/ : /^trigger$/);
  if (isNative) mustCreate('VIEW', name, native[0]);
  else warnOfServerFunction(statement, viewBody(statement, cursor.at, shapeOf, collation));
  const apply = async (query: SchemaQuery): Promise<void> => {
    const [[old] = []] = (await query('SELECT type FROM sqlite_schema WHERE lower(name) = lower(?)', [name]))
      .rows;
    if (replaces && old === 'view') await query(`DROP VIEW ${quoteName(name)}`);
    else if (ifNotExists && old !== undefined) return;
    if (!isNative) {
      const body = await withShapes(query, current => viewBody(statement, cursor.at, current, collation));
      await query(`CREATE VIEW ${quoteName(name)} ${body}`);
      // SQLite resolves the names of a view only when it is read.
      if (statement.refusesDifferences) await query('SELECT 1 FROM pragma_table_xinfo(?)', [name]);
    }
    for (const sql of native) await query(sql);
    await retranslateDependents(query, name);
  };
  return { kind: 'alter', alsoNeeds: native.length > Number(isNative) ? triggerPrivileges : reading, apply };
}

/** Translates the views and triggers again that name a table or a view, and those that name these views. */
export async function retranslateDependents(query: SchemaQuery, table: string, depth = 0): Promise<void> {
  // Views may read each other in a circle.
  if (depth > dialectNestingMax) return;
  const { rows } = await query(
    "SELECT name, sql FROM sqlite_schema WHERE type = 'view' AND instr(lower(sql), lower(?)) > 0 AND lower(name) <> lower(?)",
    [table, table],
  );
  for (const [name = '', sql = ''] of rows.map(row => row.map(String))) {
    const head = `CREATE VIEW ${quoteName(name)} `;
    const text = viewSource({ name, sql });
    if (text === undefined) continue;
    const statement = new StatementText(`CREATE VIEW ${mysqlName(name)} ${text}`, defaultMode);
    const renewed =
      head +
      (await withShapes(query, shapeOf => viewBody(statement, 3, shapeOf, declarationOf(sql).collation)));
    if (renewed === sql) continue;
    const triggers = await query(
      "SELECT sql FROM sqlite_schema WHERE type = 'trigger' AND lower(tbl_name) = lower(?) ORDER BY rowid",
      [name],
    );
    for (const step of [`DROP VIEW ${quoteName(name)}`, renewed, ...triggers.rows.map(String)])
      await query(step);
    await retranslateDependents(query, name, depth + 1);
  }
  await retranslateTriggers(query, table);
}
