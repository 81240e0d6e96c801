/** Translates single-table UPDATE and DELETE. The multi-table forms are in `joined-writes.ts`. */
import type { TableShape } from '../plan.ts';
import { type Assignment, assignmentList, rewriteAssignments, type UpdatedRow } from './assignments.ts';
import { type Fragment, quoteName, sql, textOf, trimmed } from './print/fragment.ts';
import { rewriteJoinedDelete, rewriteJoinedUpdate, updatesJoin } from './joined-writes.ts';
import { Rewriter } from './rewriter.ts';
import { knownShape, type ShapeLookup } from './bind/shape-lookup.ts';
import type { StatementText } from './lex/statement-text.ts';
import { TokenCursor } from './lex/token-cursor.ts';
import { rowIdKey } from './written-values.ts';

const updateEnds = new Set(['where', 'order', 'limit', 'returning', 'from']);
const orderWord = new Set(['order']);
const limitWord = new Set(['limit']);
const sqliteClauses = new Set(['returning', 'from']);
const usingWord = new Set(['using']);
const hintWords = new Set(['use', 'force', 'ignore']);

/** One UPDATE as SQLite text; it begins at `from`, behind its WITH. Throws TableNeeded, OBS_SQL_PARSE, OBS_SQL_NOT_SUPPORTED. */
export function rewriteUpdate(statement: StatementText, shapeOf: ShapeLookup, from = 0): Fragment {
  const cursor = new TokenCursor(statement, from);
  const rewriter = new Rewriter(statement, shapeOf);
  cursor.expect('update');
  let or = '';
  if (cursor.take('or'))
    or = ` OR ${cursor.expectOne('replace', 'ignore', 'abort', 'fail', 'rollback').toUpperCase()}`;
  cursor.take('low_priority');
  if (cursor.take('ignore')) or = ' OR IGNORE';
  if (updatesJoin(statement, cursor.at)) return rewriteJoinedUpdate(statement, cursor.at, or, shapeOf);
  const { table, row, text } = tableWithAlias(cursor);
  cursor.expect('set');
  const end = statement.find(cursor.at, cursor.end, updateEnds);
  const assignments = rewriteAssignments(
    rewriter,
    cursor.at,
    end,
    { table, row, ignores: or === ' OR IGNORE' },
    shapeOf,
  );
  const shape = knownShape(table, shapeOf);
  const isOrdered =
    statement.find(end, cursor.end, orderWord) < cursor.end &&
    statement.find(end, cursor.end, sqliteClauses) === cursor.end;
  if (isOrdered && or === '' && shape !== null && dependsOnOrder(shape, assignments)) {
    // SQLite updates rows in its own order, but inserts them in that of the query. Each of these meets itself.
    const columns = shape.columns.flatMap(({ name, generated }) => (generated ? [] : quoteName(name)));
    const names = (shape.primaryKey.length === 0 ? ['_rowid_', ...columns] : columns).join(', ');
    const rows = sql`SELECT ${names} FROM ${text}${statement.word(end) === 'where' ? '' : ' WHERE true'}${tail(rewriter, end, cursor.end)}`;
    return sql`INSERT INTO ${text} (${names}) ${rows} ON CONFLICT DO UPDATE SET ${assignmentList(assignments)}`;
  }
  return sql`UPDATE${or} ${text} SET ${assignmentList(assignments)}${tail(rewriter, end, cursor.end)}`;
}

/** Whether a unique key is shifted, as in `SET position = position + 1`, and an insert of each row would have no effect of its own. */
function dependsOnOrder(shape: TableShape, assignments: readonly Assignment[]): boolean {
  const unique = shape.keys.flatMap(key => (key.unique ? key.columns.map(({ name }) => name ?? '') : []));
  const keyed = new Set([...shape.primaryKey, ...unique].map(name => name.toLowerCase()));
  // A native primary key may hold NULL, which meets no row.
  const isIdentified = shape.columns.every(
    column =>
      column.mysqlType !== undefined ||
      column.notNull ||
      rowIdKey(shape) === column.name ||
      !shape.primaryKey.includes(column.name),
  );
  const firesOnInsert = shape.attached.some(
    ({ kind, sql }) => kind === 'trigger' && /(?<!AFTER\s+)\bINSERT\s+ON\b/i.test(sql),
  );
  return (
    isIdentified &&
    !firesOnInsert &&
    assignments.some(({ column, value }) => {
      const name = column.toLowerCase();
      // Without its literals, among which is the column's name for strict mode.
      return (
        keyed.has(name) &&
        textOf(value)
          .replaceAll(/'[^']*'/g, '')
          .toLowerCase()
          .split(/[^\p{L}\d_$]+/u)
          .includes(name)
      );
    })
  );
}

export function rewriteDelete(statement: StatementText, shapeOf: ShapeLookup): Fragment {
  const cursor = new TokenCursor(statement);
  const rewriter = new Rewriter(statement, shapeOf);
  cursor.expect('delete');
  while (cursor.takeOne('low_priority', 'quick', 'ignore') !== undefined);
  if (!cursor.take('from') || statement.find(cursor.at, cursor.end, usingWord) < cursor.end)
    return rewriteJoinedDelete(cursor, shapeOf);
  const { text } = tableWithAlias(cursor);
  if (!cursor.done && !updateEnds.has(cursor.word())) throw cursor.error();
  return sql`DELETE FROM ${text}${tail(rewriter, cursor.at, cursor.end)}`;
}

/** The clauses from WHERE on. SQLite takes an ORDER BY only with a LIMIT. */
function tail(rewriter: Rewriter, from: number, to: number): Fragment {
  const { statement } = rewriter;
  const lacksLimit = statement.find(from, to, orderWord) < to && statement.find(from, to, limitWord) === to;
  return from < to ? sql` ${trimmed(rewriter.range(from, to))}${lacksLimit ? ' LIMIT -1' : ''}` : [];
}

function tableWithAlias(cursor: TokenCursor): Omit<UpdatedRow, 'ignores'> & { readonly text: string } {
  const table = cursor.qualifiedName().name;
  let row = table;
  if (cursor.word() === 'partition' && cursor.symbol(1) === '(') {
    cursor.at++;
    cursor.brackets();
  }
  const aliased = cursor.take('as') || isAlias(cursor);
  if (aliased) row = cursor.name();
  while (hintWords.has(cursor.word()) && (cursor.word(1) === 'index' || cursor.word(1) === 'key')) {
    cursor.at += 2;
    while (!cursor.done && cursor.symbol() !== '(') cursor.at++;
    cursor.brackets();
  }
  return { table, row, text: aliased ? `${quoteName(table)} AS ${quoteName(row)}` : quoteName(table) };
}

function isAlias(cursor: TokenCursor): boolean {
  const token = cursor.peek();
  if (token?.kind === 'quoted') return true;
  if (token?.kind !== 'word') return false;
  const word = token.lower;
  return (
    !updateEnds.has(word) &&
    !hintWords.has(word) &&
    !/^(set|using|inner|left|right|cross|join|natural|straight_join|indexed|not)$/.test(word)
  );
}
