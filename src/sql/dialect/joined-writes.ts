/**
 * Translates multi-table UPDATE and DELETE. The join runs as a query that yields the keys of the target's rows, and their new
 * values, before any row changes. A statement that changes several tables is refused.
 */
import { must } from '../../base/assert.ts';
import { ObError } from '../../base/errors.ts';
import type { TableShape } from '../plan.ts';
import { type Fragment, joined, quoteName, sql, trimmed } from './print/fragment.ts';
import { rewriteAssignments } from './assignments.ts';
import { Rewriter } from './rewriter.ts';
import { knownShapes, type ShapeLookup } from './bind/shape-lookup.ts';
import type { StatementText } from './lex/statement-text.ts';
import { TokenCursor } from './lex/token-cursor.ts';

interface JoinedTable {
  /** its alias, or else its name */
  readonly row: string;
  readonly shape: TableShape;
}

const setWord = new Set(['set']);
const whereWord = new Set(['where']);
const sourceWords = new Set(['from', 'using']);
const singleTableClauses = new Set(['order', 'limit', 'returning']);
const joinWords = new Set(['join', 'straight_join']);
const noAlias = /^(on|using|inner|left|right|cross|natural|join|straight_join|use|force|ignore|partition)$/;

const sameName = (a: string, b: string): boolean => a.toLowerCase() === b.toLowerCase();
const severalTargets = (): ObError =>
  new ObError('OBS_SQL_NOT_SUPPORTED', { what: 'changing several tables in one statement' });

export function updatesJoin(statement: StatementText, from: number): boolean {
  const set = statement.find(from, statement.tokens.length, setWord);
  return statement.find(from, set, joinWords) < set || statement.list(from, set).length > 1;
}

/** `from`: the first table reference. `or`: SQLite's conflict clause. */
export function rewriteJoinedUpdate(
  statement: StatementText,
  from: number,
  or: string,
  shapeOf: ShapeLookup,
): Fragment {
  const rewriter = new Rewriter(statement, shapeOf);
  const set = statement.find(from, statement.tokens.length, setWord);
  const where = statement.find(set, statement.tokens.length, whereWord);
  const tables = joinedTables(statement, from, set, shapeOf);
  const assignments = statement
    .list(set + 1, where)
    .map(([start, end]) => ({ start, end, ...assigned(statement, start, tables) }));
  const target = assignments[0]?.table;
  if (target === undefined) throw statement.errorAt(set + 1);
  if (assignments.some(({ table }) => table !== target)) throw severalTargets();
  const updated = { table: target.shape.name, row: target.row, ignores: or === ' OR IGNORE' };
  const values = assignments.map(({ start, end }, index) => {
    const [assignment] = rewriteAssignments(rewriter, start, end, updated, shapeOf);
    return sql`${assignment?.value ?? []} AS v${String(index)}`;
  });
  const keys = keysOf(target.shape);
  const selected = keys.map((key, index) => sql`${quoteName(target.row)}.${key} AS k${String(index)}`);
  const query = sql`SELECT ${joined([...selected, ...values], ', ')} ${joinClauses(rewriter, from, set, where)}`;
  const sets = assignments.map(({ column }, index) => `${quoteName(column)} = changed.v${index}`).join(', ');
  const matches = keys.map((key, index) => `target.${key} = changed.k${index}`).join(' AND ');
  return sql`UPDATE${or} ${quoteName(target.shape.name)} AS target SET ${sets} FROM (${query}) AS changed WHERE ${matches}`;
}

/** `DELETE target FROM tables …` and `DELETE FROM target USING tables …`; the cursor is at the target. */
export function rewriteJoinedDelete(cursor: TokenCursor, shapeOf: ShapeLookup): Fragment {
  const { statement } = cursor;
  let name = cursor.name();
  while (cursor.takeSymbol('.') && !cursor.takeSymbol('*')) name = cursor.name();
  if (cursor.symbol() === ',') throw severalTargets();
  cursor.expectOne(...sourceWords);
  const where = statement.find(cursor.at, cursor.end, whereWord);
  const target = joinedTables(statement, cursor.at, where, shapeOf).find(({ row }) => sameName(row, name));
  if (target === undefined) throw new ObError('OBS_SQL_NO_SUCH_TABLE', { table: name });
  const keys = keysOf(target.shape);
  const selected = keys.map(key => `${quoteName(target.row)}.${key}`).join(', ');
  const clauses = joinClauses(new Rewriter(statement, shapeOf), cursor.at, where, where);
  return sql`DELETE FROM ${quoteName(target.shape.name)} WHERE (${keys.join(', ')}) IN (SELECT ${selected} ${clauses})`;
}

function joinClauses(rewriter: Rewriter, from: number, to: number, where: number): Fragment {
  const { statement } = rewriter;
  const end = statement.tokens.length;
  const refused = statement.find(to, end, singleTableClauses);
  const early = statement.find(from, to, singleTableClauses);
  if (refused < end || early < to) throw statement.errorAt(early < to ? early : refused);
  return sql`FROM ${trimmed(rewriter.range(from, to))} ${trimmed(rewriter.range(where, end))}`;
}

/** The stored tables among the references; a derived table or a common table expression cannot be a target. */
function joinedTables(
  statement: StatementText,
  from: number,
  to: number,
  shapeOf: ShapeLookup,
): JoinedTable[] {
  const named: { readonly name: string; readonly row: string }[] = [];
  for (const [start, end] of statement.list(from, to)) {
    for (let at = start; at < end; at = statement.find(at, end, joinWords) + 1) {
      if (statement.symbol(at) === '(') continue;
      const cursor = new TokenCursor(statement, at, end);
      const { name } = cursor.qualifiedName();
      const isAliased = cursor.take('as') || (!cursor.done && !noAlias.test(cursor.word()));
      named.push({ name, row: isAliased ? cursor.name() : name });
    }
  }
  const shapes = knownShapes(
    named.map(({ name }) => name),
    shapeOf,
  );
  return named.flatMap(({ row }, index) => {
    const shape = shapes[index];
    return shape ? [{ row, shape }] : [];
  });
}

/** The column that the assignment at `start` sets, and its table. */
function assigned(
  statement: StatementText,
  start: number,
  tables: readonly JoinedTable[],
): { readonly table: JoinedTable; readonly column: string } {
  const cursor = new TokenCursor(statement, start);
  const parts = [cursor.name()];
  while (cursor.takeSymbol('.')) parts.push(cursor.name());
  const column = must(parts.at(-1), 'a column name');
  const qualifier = parts.at(-2);
  const [table, other] = tables.filter(
    ({ row, shape }) =>
      sameName(row, qualifier ?? row) && shape.columns.some(({ name }) => sameName(name, column)),
  );
  if (table === undefined) throw new ObError('OBS_SQL_NO_SUCH_COLUMN', { column: parts.join('.') });
  if (other !== undefined) throw new ObError('OBS_SQL_AMBIGUOUS_COLUMN', { column });
  return { table, column };
}

const keysOf = (shape: TableShape): readonly string[] =>
  /\)[^)]*\bWITHOUT\s+ROWID\b[^)]*$/i.test(shape.sql) ? shape.primaryKey.map(quoteName) : ['_rowid_'];
