/** Parses WITH, SELECT, VALUES, compounds and table references. Drops index hints and optimiser options. */
import { joinedTablesMax } from '../../limits.ts';
import { pastLimit, statementLimits } from '../../statement-size.ts';
import { quoteName } from '../print/fragment.ts';
import { parseOrder, parseWindow } from './calls.ts';
import { parseExpression } from './expressions.ts';
import { type Parser, wordSet } from './parser.ts';
import type {
  Expression,
  From,
  JoinOperator,
  Limit,
  Query,
  QueryBody,
  Select,
  SelectItem,
  TableName,
  With,
} from './tree.ts';
import { notSupported } from '../lex/statement-text.ts';

export function parseWith(parser: Parser): With | null {
  if (!parser.take('with')) return null;
  const recursive = parser.take('recursive');
  const tables = parser.list(() => {
    const [name, columns] = [parser.identifier(), parser.columnNames()];
    parser.commonTables.add(name.text.toLowerCase());
    parser.expect('as');
    const hint = parser.take('materialized')
      ? 'MATERIALIZED '
      : parser.take('not', 'materialized')
        ? 'NOT MATERIALIZED '
        : '';
    return { name, columns, hint, query: parser.inParentheses(parseQuery) };
  });
  return { recursive, tables };
}

export const parseQuery = (parser: Parser): Query => parseQueryAfter(parser, parseWith(parser));

export function parseQueryAfter(parser: Parser, common: With | null): Query {
  const body = parseCompound(parser, ['union', 'except'], () =>
    parseCompound(parser, ['intersect'], () => parseMember(parser)),
  );
  const [order, limit] = [parseOrder(parser), parseLimit(parser)];
  skipLocks(parser);
  refuseInto(parser);
  const isOnlyNested = body.kind === 'nested' && common === null && order.length === 0 && limit === null;
  return isOnlyNested ? body.query : { with: common, body, order, limit };
}

function parseCompound(parser: Parser, words: readonly string[], member: () => QueryBody): QueryBody {
  const first = member();
  const [members, operators] = [[first], [] as string[]];
  for (let word = parser.takeOne(...words); word !== undefined; word = parser.takeOne(...words)) {
    const operator = `${word}${parser.takeOne('all', 'distinct') === 'all' ? ' all' : ''}`.toUpperCase();
    if (operator === 'EXCEPT ALL' || operator === 'INTERSECT ALL') throw notSupported(operator);
    operators.push(operator);
    members.push(member());
  }
  return operators.length === 0 ? first : { kind: 'compound', members, operators };
}

function parseMember(parser: Parser): QueryBody {
  if (parser.symbol() === '(') return { kind: 'nested', query: parser.inParentheses(parseQuery) };
  if (!parser.take('values')) return parseSelect(parser);
  const rows = parser.list(() => {
    parser.take('row');
    return parser.inParentheses(() => parser.list(parseExpression));
  });
  return { kind: 'values', rows };
}

const selectOptions = wordSet(`
  all distinct distinctrow high_priority straight_join sql_small_result sql_big_result sql_buffer_result sql_no_cache sql_cache
  sql_calc_found_rows`);

const hasLockingClause = ({ statement }: Parser): boolean =>
  statement.tokens.some(({ lower }, at) =>
    /^(for update|for share|lock in)$/.test(`${lower} ${statement.word(at + 1)}`),
  );

function parseSelect(parser: Parser): Select {
  parser.expect('select');
  let distinct = false;
  for (; selectOptions.has(parser.word()); parser.at++) {
    distinct ||= parser.word().startsWith('distinct');
    if (parser.word() === 'high_priority' && hasLockingClause(parser))
      throw notSupported('HIGH_PRIORITY with a locking clause');
  }
  const items = parser.list(parseItem);
  refuseInto(parser);
  const isDual = parser.symbol(2) !== '.' && parser.take('from', 'dual');
  const from = !isDual && parser.take('from') ? parseFrom(parser) : null;
  const where = parseCondition(parser, 'where');
  const group = parser.take('group', 'by') ? parser.list(parseExpression) : [];
  if (parser.take('with', 'rollup')) throw notSupported('WITH ROLLUP');
  const having = parseCondition(parser, 'having');
  const windows = parser.take('window') ? parser.list(parseNamedWindow) : [];
  skipLocks(parser);
  return { kind: 'select', distinct, items, from, where, group, having, windows };
}

function parseNamedWindow(parser: Parser): Select['windows'][number] {
  const name = parser.identifier();
  parser.expect('as');
  return { name, window: parseWindow(parser) };
}

export const parseCondition = (parser: Parser, clause: string): Expression | null =>
  parser.take(clause) ? parseExpression(parser) : null;

export function parseItem(parser: Parser): SelectItem {
  const from = parser.at;
  if (parser.takeSymbol('*')) return { kind: 'star', table: null, at: [from, parser.at] };
  const value = parseExpression(parser);
  if (value.kind === 'name' && parser.takeSymbol('.')) {
    parser.expectSymbol('*');
    return { kind: 'star', table: value.path.at(-1) ?? null, at: [from, parser.at] };
  }
  const source = parser.statement.source(from, parser.at);
  return { kind: 'value', value, alias: parser.alias(), source };
}

export function parseLimit(parser: Parser): Limit<Expression> | null {
  if (!parser.take('limit')) return null;
  const first = parseExpression(parser);
  if (parser.takeSymbol(',')) return { count: parseExpression(parser), offset: first };
  return { count: first, offset: parseCondition(parser, 'offset') };
}

function skipLocks(parser: Parser): void {
  for (;;) {
    if (parser.take('for', 'update')) parser.locks = 'update';
    else if (parser.take('for', 'share') || parser.take('lock', 'in', 'share', 'mode'))
      parser.locks ??= 'share';
    else return;
    if (parser.take('of')) parser.list(() => parser.path());
    if (!parser.take('nowait')) parser.take('skip', 'locked');
  }
}

function refuseInto(parser: Parser): void {
  if (parser.take('into'))
    throw notSupported(`INTO ${(parser.takeOne('outfile', 'dumpfile') ?? 'a variable').toUpperCase()}`);
}

/** As in SQLite, a comma binds like any other join. This accepts every name that MySQL's rule allows. */
export function parseFrom(parser: Parser): From {
  let left = parseTableFactor(parser);
  for (let tables = 1, hasComma = false; ; tables++) {
    if (tables > joinedTablesMax) throw pastLimit(statementLimits.tables);
    const isNatural = parser.take('natural');
    const operator = parseJoinOperator(parser);
    if (operator === null && isNatural) throw parser.error();
    if (operator === null) return left;
    if (hasComma && (isNatural || operator === 'RIGHT JOIN'))
      parser.statement.differs('this join includes the tables before the comma', 'put it in parentheses');
    hasComma ||= operator === ',';
    const right = parseTableFactor(parser);
    const isUpsert =
      parser.word(1) === 'conflict' || (parser.word(1) === 'duplicate' && parser.word(2) === 'key');
    const on = isUpsert ? null : parseCondition(parser, 'on');
    const using = on === null && parser.symbol(1) === '(' && parser.take('using') ? parser.columnNames() : [];
    left = { kind: 'join', operator, left, right, on, using: isNatural ? 'natural' : using };
  }
}

function parseJoinOperator(parser: Parser): JoinOperator | null {
  if (parser.takeSymbol(',')) return ',';
  if (parser.takeOne('join', 'straight_join') !== undefined || parser.take('inner', 'join')) return 'JOIN';
  const side = parser.takeOne('cross', 'left', 'right', 'full');
  if (side === undefined) return null;
  parser.take('outer');
  parser.expect('join');
  return ({ cross: 'CROSS JOIN', left: 'LEFT JOIN', right: 'RIGHT JOIN', full: 'FULL JOIN' } as const)[side];
}

function parseTableFactor(parser: Parser): From {
  if (parser.word() === 'lateral' && parser.symbol(1) === '(') throw notSupported('LATERAL');
  if (parser.isAtSubquery)
    return {
      kind: 'derived',
      query: parser.inParentheses(parseQuery),
      alias: parser.alias(),
      columns: parser.columnNames(),
    };
  if (parser.symbol() === '(') {
    const inner = parser.inParentheses(parseFrom);
    return inner.kind === 'join' ? inner : { ...inner, alias: parser.alias() ?? inner.alias };
  }
  const table = parseTableName(parser);
  const args = parser.symbol() === '(' ? parser.parenthesisedList(parseExpression) : null;
  return { ...table, args, alias: parser.alias(), hint: parseIndexHints(parser) };
}

/** Without an alias. */
export function parseTableName(parser: Parser): TableName {
  const { at } = parser;
  const first = parser.peek()?.kind === 'string' ? parser.anyName() : parser.identifier();
  const [database, name] = parser.takeSymbol('.') ? [first, parser.anyName()] : [null, first];
  if (parser.symbol(1) === '(' && parser.word() === 'partition') throw notSupported('PARTITION; use WHERE');
  const table: TableName = { kind: 'table', database, name, alias: null, args: null, hint: '', at };
  parser.tables.push(table);
  return table;
}

/** MySQL's hints are dropped, and SQLite's are returned. */
function parseIndexHints(parser: Parser): string {
  if (parser.take('not', 'indexed')) return ' NOT INDEXED';
  if (parser.take('indexed', 'by')) return ` INDEXED BY ${quoteName(parser.name())}`;
  while (/^(index|key)$/.test(parser.word(1)) && parser.takeOne('use', 'force', 'ignore') !== undefined) {
    parser.at++;
    if (parser.take('for') && parser.expectOne('join', 'order', 'group') !== 'join') parser.expect('by');
    parser.brackets();
  }
  return '';
}
