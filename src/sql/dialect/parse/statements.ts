/** Parses a query, INSERT, REPLACE, UPDATE or DELETE, with the clauses that SQLite adds to them. */
import { parseOrder, parseSortKey } from './calls.ts';
import { parseExpression } from './expressions.ts';
import type { Parser } from './parser.ts';
import {
  parseCondition,
  parseFrom,
  parseItem,
  parseLimit,
  parseQuery,
  parseQueryAfter,
  parseTableName,
  parseWith,
} from './queries.ts';
import type {
  Assignment,
  ConflictClause,
  Delete,
  From,
  Insert,
  Name,
  Resolution,
  SelectItem,
  Statement,
  Update,
  With,
  WrittenValue,
} from './tree.ts';

/** Reads to the end of the parser's range. Throws OBS_SQL_SYNTAX, OBS_SQL_NOT_SUPPORTED. */
export function parseStatement(parser: Parser): Statement {
  const common = parseWith(parser);
  const statement = parseWrite(parser, common) ?? { kind: 'query', query: parseQueryAfter(parser, common) };
  parser.expectEnd();
  return statement;
}

function parseWrite(parser: Parser, common: With | null): Statement | null {
  const verb = parser.takeOne('insert', 'replace', 'update', 'delete');
  if (verb === undefined) return null;
  const resolution = parseResolution(parser);
  if (verb === 'update') return parseUpdate(parser, common, resolution);
  if (verb === 'delete') return parseDelete(parser, common, resolution);
  return { verb, ...parseInsert(parser, common, verb === 'replace' ? 'REPLACE' : resolution) };
}

const resolutions = ['REPLACE', 'IGNORE', 'ABORT', 'FAIL', 'ROLLBACK'] as const;

/** Also skips the options that have no effect. */
function parseResolution(parser: Parser): Resolution {
  let resolution = parser.take('or') ? resolutions.find(each => parser.take(each.toLowerCase())) : null;
  if (resolution === undefined) throw parser.error();
  for (; /^(low_priority|high_priority|delayed|quick|ignore)$/.test(parser.word()); parser.at++)
    if (parser.word() === 'ignore') resolution = 'IGNORE';
  return resolution;
}

const parseWrittenValue = (parser: Parser): WrittenValue =>
  parser.word() === 'default' && parser.symbol(1) !== '('
    ? { kind: parser.expectOne('default') }
    : parseExpression(parser);

/** A column that is written. Its name is quoted for SQLite, so it may be a reserved word. */
const parseColumn = (parser: Parser): Name[] => (parser.isAtName ? parser.path() : [parser.anyName()]);

function parseAssignment(parser: Parser): Assignment {
  const columns = parser.symbol() === '(' ? parser.parenthesisedList(parseColumn) : [parseColumn(parser)];
  if (!parser.takeSymbol(':=')) parser.expectSymbol('=');
  return { columns, value: parseWrittenValue(parser) };
}

const parseReturning = (parser: Parser): SelectItem[] =>
  parser.take('returning') ? parser.list(parseItem) : [];

function parseInsert(parser: Parser, common: With | null, resolution: Resolution): Omit<Insert, 'verb'> {
  parser.take('into');
  const name = parseTableName(parser);
  const table = parser.take('as') ? { ...name, alias: parser.identifier() } : name;
  const rows = parser.take('set') ? parseSetRow(parser) : parseRows(parser);
  const newRow = parser.take('as') ? { name: parser.identifier(), columns: parser.columnNames() } : null;
  const onDuplicate = parser.take('on', 'duplicate', 'key', 'update') ? parser.list(parseAssignment) : [];
  const onConflict: ConflictClause[] = [];
  while (parser.take('on', 'conflict')) onConflict.push(parseConflictClause(parser));
  const returning = parseReturning(parser);
  return {
    kind: 'insert',
    with: common,
    resolution,
    table,
    ...rows,
    newRow,
    onDuplicate,
    onConflict,
    returning,
  };
}

function parseSetRow(parser: Parser): Pick<Insert, 'columns' | 'source'> {
  const assignments = parser.list(parseAssignment);
  return {
    columns: assignments.flatMap(({ columns }) => columns.flatMap(path => path.slice(-1))),
    source: { kind: 'rows', rows: [assignments.map(({ value }) => value)] },
  };
}

function parseRows(parser: Parser): Pick<Insert, 'columns' | 'source'> {
  const hasNames = parser.symbol() === '(' && !parser.isAtSubquery;
  const names = hasNames ? parser.parenthesisedList(parseColumn).flatMap(path => path.slice(-1)) : [];
  const columns = names.length === 0 ? null : names;
  if (parser.take('default', 'values')) return { columns, source: { kind: 'rows', rows: [[]] } };
  if (parser.takeOne('values', 'value') === undefined)
    return { columns, source: { kind: 'query', query: parseQuery(parser) } };
  const rows = parser.list(() => {
    parser.take('row');
    return parser.parenthesisedList(parseWrittenValue);
  });
  return { columns, source: { kind: 'rows', rows } };
}

function parseConflictClause(parser: Parser): ConflictClause {
  const key = parser.symbol() === '(' ? parser.parenthesisedList(parseSortKey) : [];
  const keyWhere = parseCondition(parser, 'where');
  if (parser.take('do', 'nothing')) return { key, keyWhere, assignments: [], where: null };
  parser.expect('do', 'update', 'set');
  return { key, keyWhere, assignments: parser.list(parseAssignment), where: parseCondition(parser, 'where') };
}

/** The clauses from WHERE on. A write to a join has no others. */
function parseSelection(
  parser: Parser,
  isJoined: boolean,
): Pick<Update, 'where' | 'returning' | 'order' | 'limit'> {
  const where = parseCondition(parser, 'where');
  if (isJoined) parser.expectEnd();
  return { where, returning: parseReturning(parser), order: parseOrder(parser), limit: parseLimit(parser) };
}

function parseUpdate(parser: Parser, common: With | null, resolution: Resolution): Update {
  const tables = parseFrom(parser);
  parser.expect('set');
  const assignments = parser.list(parseAssignment);
  const from = tables.kind === 'table' && parser.take('from') ? parseFrom(parser) : null;
  const selection = parseSelection(parser, tables.kind !== 'table');
  return { kind: 'update', with: common, resolution, tables, assignments, from, ...selection };
}

function parseDelete(parser: Parser, common: With | null, resolution: Resolution): Delete {
  const deleting = (targets: readonly Name[], tables: From): Delete => {
    if (targets.length === 0 && tables.kind !== 'table') throw parser.error();
    return {
      kind: 'delete',
      with: common,
      resolution,
      targets,
      tables,
      ...parseSelection(parser, targets.length > 0),
    };
  };
  const startsWithFrom = parser.take('from');
  if (startsWithFrom && !parser.has('using')) return deleting([], parseFrom(parser));
  const targets = parser.list(parseDeleteTarget).flat();
  parser.expect(startsWithFrom ? 'using' : 'from');
  return deleting(targets, parseFrom(parser));
}

/** `t`, `t.*` or `db.t` */
function parseDeleteTarget(parser: Parser): Name[] {
  const path = parser.path();
  if (parser.takeSymbol('.')) parser.expectSymbol('*');
  return path.slice(-1);
}
