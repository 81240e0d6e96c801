/**
 * Translates INSERT and REPLACE: modifiers, the SET form, DEFAULT and 0 for generated ids, and ON DUPLICATE KEY UPDATE.
 *
 * The table's schema is looked up first. It determines what a value means (DEFAULT in any column; 0 or a parameter in an
 * AUTO_INCREMENT column) and whether there is an insert id to report. With IGNORE, NOT NULL columns get a zero value instead
 * of NULL, because SQLite would skip the row.
 */
import { ObError } from '../../base/errors.ts';
import { rememberingFunction } from '../../tenant/remembered-id.ts';
import { nullErrorFunction } from '../../builtins/values/value-functions.ts';
import { isString, valueType } from '../../builtins/values/value-type.ts';
import type { IdSource, TableShape } from '../plan.ts';
import { countingChanged, countingReplaced } from './affected-rows.ts';
import { assignmentList, rewriteAssignments } from './assignments.ts';
import {
  inZone,
  omittedValue,
  storing,
  strictColumn,
  type TypedColumn,
  typedColumns,
} from './print/column-values.ts';
import { decimalText } from './decimal-operations.ts';
import { type Fragment, joined, quoteName, quoteText, sql, trimmed } from './print/fragment.ts';
import { Rewriter } from './rewriter.ts';
import { knownShape, type ShapeLookup } from './bind/shape-lookup.ts';
import type { StatementText } from './lex/statement-text.ts';
import { TokenCursor } from './lex/token-cursor.ts';
import { raising } from './print/type-checks.ts';
import {
  defaultOf,
  hasFraction,
  orZero,
  rowIdKey,
  specialValue,
  stored,
  strictValue,
  targetColumns,
  valueFor,
  zeroOf,
} from './written-values.ts';

type Conflict = 'abort' | 'ignore' | 'replace';

interface Target {
  readonly table: string;
  readonly replaces: boolean;
  /** null: all columns, in the table's order */
  readonly columns: readonly string[] | null;
  /** with IGNORE, by value: the zero value that takes the place of NULL */
  readonly zeros: readonly (string | undefined)[];
  /** by value: its column, if that is in strict mode */
  readonly strict: readonly (TypedColumn | undefined)[];
  /** the key that is SQLite's row id, if it must refuse NULL; SQLite would generate an id for it */
  readonly requiredKey?: TypedColumn | undefined;
  /** columns that the statement omits and SQLite would not fill as MySQL does, with their values */
  readonly omitted: readonly { readonly name: string; readonly value: string }[];
}

function targetOf(
  table: string,
  columns: readonly string[] | null,
  conflict: Conflict,
  shapeOf: ShapeLookup,
  zone: string | undefined,
): Target {
  const [ignores, replaces] = [conflict === 'ignore', conflict === 'replace'];
  const shape = knownShape(table, shapeOf);
  const given = targetColumns({ columns }, shape);
  const strict = given.map(column => {
    const typed = strictColumn(shape, column?.name, ignores);
    return typed && inZone(typed, zone);
  });
  const zeros = ignores ? given.map(column => zeroOf(column, shape)) : [];
  // SQLite reports an unknown column, which says more than the missing one would.
  if (shape === null || given.includes(undefined))
    return { table, columns, zeros, strict, omitted: [], replaces: false };
  const omitted = [...typedColumns(shape).values()].flatMap(typed => {
    const { column } = typed;
    if (given.includes(column)) return [];
    const value =
      ignores && column.defaultSql === null
        ? zeroOf(column, shape)
        : omittedValue(shape, inZone(typed, zone));
    return value === undefined ? [] : [{ name: column.name, value }];
  });
  const key = strict.find(typed => typed?.column.name === rowIdKey(shape));
  const isFilled =
    ignores || key === undefined || key.portable || key.column.autoIncrement || key.column.fillsKey === true;
  return { table, columns, zeros, strict, omitted, replaces, requiredKey: isFilled ? undefined : key };
}

const columnNames = ({ columns, omitted }: Target): string =>
  [...(columns ?? []), ...omitted.map(({ name }) => name)].map(quoteName).join(', ');

/** The value for a column that takes no NULL, where SQLite would not treat NULL as MySQL does. */
function notNull(value: Fragment, { strict, requiredKey, zeros, replaces }: Target, index: number): Fragment {
  const typed = strict[index];
  // SQLite's REPLACE would store the default.
  const isRequired =
    replaces &&
    typed?.column.notNull === true &&
    !typed.column.autoIncrement &&
    typed.column.fillsKey !== true;
  if (typed === undefined || (typed !== requiredKey && !isRequired)) return orZero(value, zeros[index]);
  const { name } = typed.column;
  return sql`IFNULL(${value}, ${typed.portable ? raising('NULL', name) : `${nullErrorFunction}(${quoteText(name)})`})`;
}

/**
 * Returns the source of the id of each row that the INSERT or REPLACE at `from` inserts. Throws TableNeeded,
 * OBS_SQL_PARSE.
 */
export const insertedIds = (
  statement: StatementText,
  from: number,
  shapeOf: ShapeLookup,
): readonly IdSource[] | undefined => generatedId(statement, from, shapeOf)?.sources;

const rowsBegin: ReadonlySet<string> = new Set(['values', 'value', 'select']);

/**
 * Whether the INSERT at `from` may be a command to an FTS5 table: it names the column that has the table's name. Throws
 * TableNeeded.
 */
export function mayCommandFullText(statement: StatementText, from: number, shapeOf: ShapeLookup): boolean {
  const cursor = new TokenCursor(statement, from);
  insertVerb(cursor);
  const table = cursor.qualifiedName().name;
  if (knownShape(table, shapeOf)?.fullText !== true) return false;
  if (cursor.take('as')) cursor.nameOrString();
  skipPartition(cursor);
  const end = cursor.word() === 'set' ? cursor.end : statement.find(cursor.at, cursor.end, rowsBegin);
  return statement.tokens
    .slice(cursor.at, end)
    .some(({ text }) => text.toLowerCase() === table.toLowerCase());
}

interface GeneratedId {
  readonly column: string;
  /** as `ids` of the plan */
  readonly sources: readonly IdSource[];
}

/**
 * The column whose ids the INSERT at `from` has generated: that of AUTO_INCREMENT, or else a key that is SQLite's row id, which
 * SQLite fills when the statement does not.
 */
function generatedId(statement: StatementText, from: number, shapeOf: ShapeLookup): GeneratedId | undefined {
  const cursor = new TokenCursor(statement, from);
  insertVerb(cursor);
  const shape = knownShape(cursor.qualifiedName().name, shapeOf);
  if (shape === null) return undefined;
  const generated = shape.columns.find(({ autoIncrement }) => autoIncrement);
  const column = generated?.name ?? rowIdKey(shape);
  if (column === undefined) return undefined;
  const given = idSources(cursor, column.toLowerCase(), shape, generated !== undefined);
  // The affected rows of REPLACE do not tell how many it has inserted.
  const sources =
    given.length === 0 && statement.word(from) === 'replace' ? madeForEachRow(statement, from) : given;
  return generated === undefined && !areMade(sources) ? undefined : { column, sources };
}

function madeForEachRow(statement: StatementText, from: number): readonly IdSource[] {
  const end = statement.tokens.length;
  const rows = statement.find(from, end, new Set([...rowsBegin, 'set']));
  if (statement.word(rows) === 'set') return ['made'];
  return statement.word(rows) === 'select' ? [] : statement.list(rows + 1, end).map(() => 'made');
}

const areMade = (sources: readonly IdSource[]): boolean => sources.every(source => source === 'made');

/**
 * Returns what the statement supplies for the column in each row; empty if it omits the column. The cursor is after the
 * table's name. Only a column that `generates` ids (AUTO_INCREMENT) replaces a supplied value, such as 0, with a new
 * id.
 */
function idSources(
  cursor: TokenCursor,
  column: string,
  shape: TableShape,
  generates: boolean,
): readonly IdSource[] {
  skipPartition(cursor);
  const { statement } = cursor;
  const isIt = (name: string | undefined): boolean => name?.toLowerCase() === column;
  const sourceOf = (from: number, to: number): IdSource => {
    if (from >= to) return 'made';
    return generates ? idSource(statement, from, to) : 'given';
  };
  if (cursor.take('set')) {
    const assignments = statement
      .list(cursor.at, statement.find(cursor.at, cursor.end, setEnds))
      .map(([from, to]) => new TokenCursor(statement, from, to));
    const own = assignments.find(assignment => isIt(assignment.qualifiedName().name));
    return own === undefined ? [] : [sourceOf(own.at + 1, own.end)];
  }
  const columns = columnList(cursor) ?? targetColumns({ columns: null }, shape).map(each => each?.name);
  const index = columns.findIndex(isIt);
  if (index < 0 || cursor.word() === 'default') return [];
  if (cursor.takeOne('values', 'value') === undefined) {
    return generates ? [] : ['given'];
  }
  const sources: IdSource[] = [];
  do {
    cursor.take('row');
    const [from, to] = cursor.brackets();
    sources.push(sourceOf(...(statement.list(from, to)[index] ?? [to, to])));
  } while (cursor.takeSymbol(','));
  return sources;
}

/**
 * The value of an expression or query is unknown. If it were NULL but counted as supplied, LAST_INSERT_ID() would keep
 * the id of an older row.
 */
function idSource(statement: StatementText, from: number, to: number): IdSource {
  if (to - from === 1 && statement.tokens[from]?.kind === 'parameter') return statement.parameterNumber(from);
  const value = statement.symbol(from) === '-' ? from + 1 : from;
  return isLiteral(statement, value, to) && specialValue(statement, value, to) !== 'zero' ? 'given' : 'made';
}

function skipPartition(cursor: TokenCursor): void {
  if (cursor.word() !== 'partition' || cursor.symbol(1) !== '(') return;
  cursor.at++;
  cursor.brackets();
}

/** One INSERT or REPLACE as SQLite text; it begins at `from`, after its WITH. Throws TableNeeded, OBS_SQL_PARSE. */
export function rewriteInsert(statement: StatementText, shapeOf: ShapeLookup, from = 0): Fragment {
  const cursor = new TokenCursor(statement, from);
  const rewriter = new Rewriter(statement, shapeOf);
  const verb = insertVerb(cursor);
  const table = cursor.qualifiedName().name;
  skipPartition(cursor);
  const head = sql`${verb} ${quoteName(table)}`;
  const conflict =
    verb === 'INSERT OR IGNORE INTO' ? 'ignore' : verb === 'REPLACE INTO' ? 'replace' : 'abort';
  // The function that reports the first id is not allowed after WITH.
  const ignores = conflict === 'ignore' && from === 0;
  if (cursor.take('set')) return sql`${head} ${setForm(cursor, rewriter, table, conflict, shapeOf)}`;
  const columns = columnList(cursor);
  const target = targetOf(table, columns, conflict, shapeOf, rewriter.zone);
  const columnText: Fragment = columns === null ? [] : sql` (${columnNames(target)})`;
  if (cursor.take('default', 'values')) {
    cursor.expectEnd();
    return sql`${head} DEFAULT VALUES`;
  }
  if (cursor.word() === 'values' || cursor.word() === 'value') {
    cursor.at++;
    const first = cursor.at;
    const rows = valueRows(cursor, rewriter, target, shapeOf);
    const leavesOut = ignores && cursor.done && statement.list(first, cursor.end).length > 1;
    rowAlias(cursor, rewriter);
    const tail = leavesOut
      ? firstUsedId(statement, shapeOf)
      : conflictClause(cursor, rewriter, table, shapeOf);
    return rows === null
      ? sql`${head} DEFAULT VALUES${tail}`
      : sql`${head}${columnText} ${listedRows(rows, tail, target, shapeOf)}`;
  }
  const query = selectForm(cursor, rewriter, target, shapeOf);
  const leavesOut = ignores && statement.find(0, cursor.end, ownEnds) === cursor.end;
  return sql`${head}${columnText} ${query}${leavesOut ? firstUsedId(statement, shapeOf) : []}`;
}

function listedRows(rows: Fragment, tail: Fragment, target: Target, shapeOf: ShapeLookup): Fragment {
  const values = sql`VALUES ${rows}`;
  return sql`${tail.length === 0 ? countedRows(values, target, shapeOf) : values}${tail}`;
}

/** The same rows; those of REPLACE count the rows that they replace. */
function countedRows(rows: Fragment, target: Target, shapeOf: ShapeLookup): Fragment {
  const shape = knownShape(target.table, shapeOf);
  if (!target.replaces || shape === null || shape.portable === true) return rows;
  const columns = [...targetColumns(target, shape), ...target.omitted].map(
    column => column?.name.toLowerCase() ?? '',
  );
  const names = columns.map((_, index) => `c${index}`);
  const counting = countingReplaced(
    shape,
    new Map(columns.map((column, index) => [column, `new.c${index}`])),
  );
  if (counting === null) return rows;
  return sql`WITH "new rows"(${names.join(', ')}) AS MATERIALIZED (${rows}) SELECT * FROM "new rows" AS new WHERE ${counting}`;
}

/**
 * An id is also generated for a row that IGNORE skips, so the first used id cannot be derived from the count. Its row
 * reports it instead.
 */
function firstUsedId(statement: StatementText, shapeOf: ShapeLookup): Fragment {
  const id = generatedId(statement, 0, shapeOf);
  if (id === undefined || !areMade(id.sources)) return [];
  return sql` RETURNING ${rememberingFunction}(NULL, ${quoteName(id.column)}) AS ${rememberingFunction}`;
}

function insertVerb(cursor: TokenCursor): string {
  if (cursor.take('replace')) {
    cursor.takeOne('low_priority', 'delayed');
    cursor.take('into');
    return 'REPLACE INTO';
  }
  cursor.expect('insert');
  let or = '';
  if (cursor.take('or'))
    or = ` OR ${cursor.expectOne('replace', 'ignore', 'abort', 'fail', 'rollback').toUpperCase()}`;
  cursor.takeOne('low_priority', 'delayed', 'high_priority');
  if (cursor.take('ignore')) or = ' OR IGNORE';
  cursor.take('into');
  return `INSERT${or} INTO`;
}

/** Parses `(a, b)` before VALUES; null if there is no column list or the bracket opens a query. */
function columnList(cursor: TokenCursor): string[] | null {
  if (cursor.symbol() !== '(') return null;
  const first = cursor.word(1);
  if (first === 'select' || first === 'with' || cursor.symbol(1) === '(') return null;
  const [from, to] = cursor.brackets();
  const inner = new TokenCursor(cursor.statement, from, to);
  const columns: string[] = [];
  while (!inner.done) {
    if (columns.length > 0) inner.expectSymbol(',');
    columns.push(inner.qualifiedName().name);
  }
  return columns.length === 0 ? null : columns;
}

/** Words that end the assignments of SET. */
const setEnds: ReadonlySet<string> = new Set(['on', 'as', 'returning']);

function setForm(
  cursor: TokenCursor,
  rewriter: Rewriter,
  table: string,
  conflict: Conflict,
  shapeOf: ShapeLookup,
): Fragment {
  const { statement } = cursor;
  const end = statement.find(cursor.at, cursor.end, setEnds);
  const columns: string[] = [];
  const ranges: (readonly [number, number])[] = [];
  for (const [from, to] of statement.list(cursor.at, end)) {
    const assignment = new TokenCursor(statement, from, to);
    columns.push(assignment.qualifiedName().name);
    if (!assignment.takeSymbol(':=')) assignment.expectSymbol('=');
    if (assignment.done) throw assignment.error();
    ranges.push([assignment.at, to]);
  }
  cursor.at = end;
  rowAlias(cursor, rewriter);
  const target = targetOf(table, columns, conflict, shapeOf, rewriter.zone);
  const row = valueRow(rewriter, ranges, target, shapeOf);
  const tail = conflictClause(cursor, rewriter, table, shapeOf);
  return sql`(${columnNames(target)}) ${listedRows(row, tail, target, shapeOf)}`;
}

/** The rows of VALUES; null for a single `()`, which is DEFAULT VALUES. */
function valueRows(
  cursor: TokenCursor,
  rewriter: Rewriter,
  target: Target,
  shapeOf: ShapeLookup,
): Fragment | null {
  const rows: Fragment[] = [];
  let empty = 0;
  do {
    cursor.take('row');
    const [from, to] = cursor.brackets();
    if (from === to) empty++;
    rows.push(
      from === to
        ? emptyRow(target, shapeOf)
        : valueRow(rewriter, cursor.statement.list(from, to), target, shapeOf),
    );
  } while (cursor.takeSymbol(','));
  const isAsDeclared = target.zeros.length === 0 && target.strict.every(typed => typed === undefined);
  if (empty > 0 && rows.length === 1 && isAsDeclared) return null;
  return joined(rows, ', ');
}

/** `()` among other rows: every column's default. */
function emptyRow(target: Target, shapeOf: ShapeLookup): Fragment {
  const shape = knownShape(target.table, shapeOf);
  const values = targetColumns({ columns: null }, shape).map((column, index) => {
    const typed = target.strict[index];
    const asksRule = shape !== null && typed !== undefined && target.zeros.length === 0;
    const omitted = asksRule ? omittedValue(shape, typed) : undefined;
    if (omitted !== undefined) return [omitted];
    return column === undefined ? [] : orZero(defaultOf(column), target.zeros[index]);
  });
  return sql`(${joined(values, ', ')})`;
}

function valueRow(
  rewriter: Rewriter,
  ranges: readonly (readonly [number, number])[],
  target: Target,
  shapeOf: ShapeLookup,
): Fragment {
  const values = ranges.map(([from, to], index) => {
    const typed = target.strict[index];
    const value =
      typed === undefined
        ? lenientValue(rewriter, from, to, index, target, shapeOf)
        : strictValue(rewriter, from, to, typed, true);
    if (isLiteral(rewriter.statement, from, to)) return value;
    return notNull(value, target, index);
  });
  return sql`(${joined([...values, ...target.omitted.map(({ value }) => [value])], ', ')})`;
}

/** The value for a column of an earlier release, which accepts any value. */
function lenientValue(
  rewriter: Rewriter,
  from: number,
  to: number,
  index: number,
  target: Target,
  shapeOf: ShapeLookup,
): Fragment {
  const special = specialValue(rewriter.statement, from, to);
  const written = trimmed(rewriter.range(from, to));
  return special === null ? written : valueFor(special, written, index, target, shapeOf);
}

const isLiteral = (statement: StatementText, from: number, to: number): boolean =>
  to - from === 1 && /^(string|number|blob)$/.test(statement.tokens[from]?.kind ?? '');

/** Parses `AS new` or `AS new(a, b)` after the values. */
function rowAlias(cursor: TokenCursor, rewriter: Rewriter): void {
  if (!cursor.take('as')) return;
  rewriter.qualifiers.set(cursor.name().toLowerCase(), 'excluded');
  if (cursor.symbol() === '(') throw cursor.error();
}

/** Translates the rest of the statement: ON DUPLICATE KEY UPDATE, or SQLite's own ON CONFLICT and RETURNING. */
function conflictClause(
  cursor: TokenCursor,
  rewriter: Rewriter,
  table: string,
  shapeOf: ShapeLookup,
): Fragment {
  if (cursor.done) return [];
  if (!cursor.take('on', 'duplicate', 'key', 'update')) {
    if (cursor.word() !== 'on' && cursor.word() !== 'returning') throw cursor.error();
    return sqliteClauses(rewriter, cursor.at, cursor.end, table, shapeOf);
  }
  rewriter.upsertRow = 'excluded';
  const assignments = rewriteAssignments(
    rewriter,
    cursor.at,
    cursor.end,
    { table, row: table, ignores: false },
    shapeOf,
  );
  const isCounted = !rewriter.isPortable && cursor.statement.word(0) !== 'with';
  const conditions = isCounted
    ? sql` WHERE ${countingChanged(assignments)}${foundId(generatedId(cursor.statement, 0, shapeOf))}`
    : [];
  return sql` ON CONFLICT DO UPDATE SET ${assignmentList(assignments)}${conditions}`;
}

const setWord: ReadonlySet<string> = new Set(['set']);
const upsertEnds: ReadonlySet<string> = new Set(['where', 'on', 'returning']);

/** SQLite's ON CONFLICT and RETURNING. Its assignments all read the old row, but obey strict mode like any other. */
function sqliteClauses(
  rewriter: Rewriter,
  from: number,
  to: number,
  table: string,
  shapeOf: ShapeLookup,
): Fragment {
  const { statement } = rewriter;
  if (from >= to) return [];
  const set = statement.find(from, to, setWord);
  if (set === to) return sql` ${trimmed(rewriter.range(from, to))}`;
  const end = statement.find(set, to, upsertEnds);
  const assignments = statement.list(set + 1, end).map(([start, stop]) => {
    const typed = strictColumn(knownShape(table, shapeOf), statement.tokens[start]?.text);
    const value = (statement.symbol(start) === '(' ? statement.partner(start) : start) + 2;
    if (statement.symbol(value - 1) !== '=') throw statement.errorAt(value - 1);
    const given =
      typed === undefined
        ? trimmed(rewriter.range(value, stop))
        : strictValue(rewriter, value, stop, typed, false);
    return sql`${trimmed(new Rewriter(statement).range(start, value - 1))} = ${given}`;
  });
  const rest = sqliteClauses(rewriter, end, to, table, shapeOf);
  return sql` ${trimmed(rewriter.range(from, set))} SET ${joined(assignments, ', ')}${rest}`;
}

/**
 * Reports the generated id of an existing row. It is an always-true condition, because assigning the id would trigger
 * foreign key checks.
 */
function foundId(id: GeneratedId | undefined): Fragment {
  if (id === undefined) return [];
  const name = quoteName(id.column);
  const given = id.sources.length > 0 && id.sources.every(source => source === 'given');
  const unused = given ? 'NULL' : `excluded.${name}`;
  return sql` AND ${rememberingFunction}(${name}, ${unused}) IS NOT NULL`;
}

/** words of the clauses that may follow an INSERT's query */
const ownEnds: ReadonlySet<string> = new Set(['conflict', 'returning', 'duplicate']);

function selectForm(cursor: TokenCursor, rewriter: Rewriter, target: Target, shapeOf: ShapeLookup): Fragment {
  const { statement } = cursor;
  if (
    cursor.word() !== 'select' &&
    cursor.word() !== 'with' &&
    cursor.symbol() !== '(' &&
    cursor.word() !== 'table'
  )
    throw cursor.error();
  let end = statement.find(cursor.at, cursor.end, ownEnds);
  while (end < cursor.end && statement.word(end) !== 'returning' && statement.word(end - 1) !== 'on')
    end = statement.find(end + 1, cursor.end, ownEnds);
  if (end < cursor.end && statement.word(end) !== 'returning') end--;
  rewriter.insertedTypes = target.strict.map(typed => typed?.type);
  rewriter.checksOperands = !rewriter.isPortable && target.strict.some(typed => typed !== undefined);
  const written = trimmed(rewriter.range(cursor.at, end));
  rewriter.checksOperands = false;
  const isStrict = target.strict.some(typed => typed !== undefined) || target.omitted.length > 0;
  const changes = isStrict || target.zeros.length > 0 || hasFraction(statement, cursor.at, end);
  const query = changes ? storedRows(written, rewriter, target, shapeOf) : written;
  cursor.at = end;
  if (cursor.done) {
    if (
      !target.replaces ||
      insertedIds(statement, statement.find(0, end, new Set(['replace'])), shapeOf) === undefined
    )
      return countedRows(query, target, shapeOf);
    // The session derives the first generated id from the count.
    statement.warnOnce(new ObError('OBS_SQL_DIFFERS', { what: 'this REPLACE counts a replaced row once' }));
    return query;
  }
  return sql`SELECT * FROM (${query}) WHERE true${conflictClause(cursor, rewriter, target.table, shapeOf)}`;
}

/** This name is not a system name, which clients may not use, and no client's table has it. */
const queriedRows = quoteName('rows of the query');

/** Converts the rows of a query to the stored form of the columns. */
function storedRows(
  query: Fragment,
  { statement, notes }: Rewriter,
  target: Target,
  shapeOf: ShapeLookup,
): Fragment {
  const shape = knownShape(target.table, shapeOf);
  const columns = targetColumns(target, shape);
  if (columns.length === 0) return query;
  const names = columns.map((_, index) => `c${index}`);
  const values = names.map((name, index) => {
    const typed = target.strict[index];
    const given = valueType(
      notes.resultTypes?.find(({ column }) => column === index || column === index - names.length)?.type ??
        '',
    );
    const text =
      given.kind === 'decimal' && typed !== undefined && isString(typed.type)
        ? decimalText([name], given.scale)
        : [name];
    const value = typed === undefined ? stored([name], columns[index]) : storing(text, typed);
    if (!statement.noAutoValueOnZero && typed?.column.autoIncrement === true) return sql`NULLIF(${value}, 0)`;
    return notNull(value, target, index);
  });
  values.push(...target.omitted.map(({ value }) => [value]));
  return sql`WITH ${queriedRows}(${names.join(', ')}) AS (${query}) SELECT ${joined(values, ', ')} FROM ${queriedRows}`;
}
