/**
 * Parses all forms of SET into assignments and their values. Literals, variables and the few functions that
 * drivers and dumps use are evaluated here, and any other expression by a query. Result sizes are checked
 * before evaluation, because a short statement can reference a large variable many times.
 */
import type { Cell } from '../../../base/cell.ts';
import { losesDigits } from '../../../base/decimal.ts';
import { isObError, ObError } from '../../../base/errors.ts';
import { supportedCollation } from '../../../mysql/character-sets.ts';
import { isolationLevels } from '../../isolation.ts';
import { replacedPieceBytes, searchStepsPerByte } from '../../limits.ts';
import type { Assignment, DialectContext, Plan, UserStatement } from '../../plan.ts';
import { bytesOf, scaleVariable } from '../../session-settings.ts';
import { systemValue } from './session-values.ts';
import type { Token } from '../lex/lexer.ts';
import { notSupported, type StatementText } from '../lex/statement-text.ts';
import { TokenCursor } from '../lex/token-cursor.ts';
import { userName } from './user-grammar.ts';
import { VariableRoom } from './variable-room.ts';
import { isStoredVariable } from '../../plan-writes.ts';
import { effectiveVariables, readOnlyVariables, splitVariable, systemVariables } from './variables.ts';

/**
 * The plan of one SET statement, and the expressions that its assignments with a `column` need. Throws
 * OBS_SQL_PARSE, OBS_SQL_UNKNOWN_VARIABLE, OBS_SQL_READ_ONLY_VARIABLE, OBS_SQL_VARIABLE_BYTES,
 * OBS_SQL_NOT_SUPPORTED.
 */
export function planSet(
  statement: StatementText,
  context: DialectContext,
): { plan: Plan; expressions: readonly string[] } {
  const expressions: string[] = [];
  const plan = parseSet(statement, context, expressions);
  const assignments = plan.kind === 'set' ? plan.assignments : [];
  for (const each of assignments) refuseIfResultsWouldDiffer(each);
  const ignored = assignments.filter(isIgnored);
  for (const { name } of ignored)
    if (statement.refusesDifferences && sessionOnly.test(name))
      statement.differs(`the global ${name} does not reach other sessions`, 'set it in each session');
  const warnings = ignored.map(({ name }) => new ObError('OBS_SQL_SETTING_IGNORED', { name }));
  return { plan: warnings.length === 0 ? plan : { ...plan, warnings }, expressions };
}

/** These variables and modes would change MySQL's results, so they are refused, each with an alternative. */
const refusedSettings: ReadonlyMap<string, string> = new Map([
  ['auto_increment_increment', 'supply the ids in INSERT'],
  ['auto_increment_offset', 'use ALTER TABLE … AUTO_INCREMENT'],
  ['completion_type', 'use COMMIT AND CHAIN'],
  ['div_precision_increment', 'CAST the dividend to a DECIMAL with more digits'],
  ['explicit_defaults_for_timestamp', 'declare DEFAULT and ON UPDATE'],
  ['insert_id', 'supply the id in INSERT'],
  ['lc_time_names', 'format dates in the application'],
  ['sql_auto_is_null', 'use LAST_INSERT_ID()'],
  ['sql_generate_invisible_primary_key', 'declare a primary key'],
  ['sql_require_primary_key', 'check the schema in the application'],
  ['timestamp', 'pass the time as a value'],
  ['HIGH_NOT_PRECEDENCE', 'use parentheses'],
  ['PAD_CHAR_TO_FULL_LENGTH', 'use RPAD'],
  ['TIME_TRUNCATE_FRACTIONAL', 'cut the fraction in the application'],
]);

/** These change results, and have no global value here. */
const sessionOnly =
  /^(autocommit|default_week_format|group_concat_max_len|sql_mode|sql_safe_updates|sql_select_limit)$/;

function refuseIfResultsWouldDiffer(assignment: Assignment): void {
  const { scope, name, value } = assignment;
  const modes = scope !== 'user' && name === 'sql_mode' ? String(value).toUpperCase().split(/\W+/) : [];
  for (const setting of isIgnored(assignment) ? [name, ...modes] : modes) {
    const remedy = refusedSettings.get(setting);
    if (remedy !== undefined) throw notSupported(`setting ${setting}; ${remedy}`);
  }
}

/** Restoring a variable's default asks for nothing. */
function isIgnored({ scope, name, value }: Assignment): boolean {
  if (scope === 'user' || isStoredVariable(name) || (scope !== 'global' && effectiveVariables.has(name)))
    return false;
  return String(value).toLowerCase() !== String(systemVariables.get(name)).toLowerCase();
}

function parseSet(statement: StatementText, context: DialectContext, expressions: string[]): Plan {
  const cursor = new TokenCursor(statement);
  cursor.expect('set');
  if (cursor.word() === 'password') return { kind: 'user', statement: setPassword(cursor) };
  if (cursor.word() === 'role' || (cursor.word() === 'default' && cursor.word(1) === 'role'))
    return setRole(cursor);
  const transaction = transactionSettings(cursor);
  if (transaction !== null) return transaction;
  const assignments: Assignment[] = [];
  const room = new VariableRoom();
  let scope: Assignment['scope'] = 'session';
  for (const part of cursor.parts()) {
    const named = part.takeOne('session', 'local', 'global', 'persist', 'persist_only');
    if (named !== undefined) scope = named === 'session' || named === 'local' ? 'session' : 'global';
    if (part.take('names')) assignments.push(...names(part));
    else if (part.take('character', 'set') || part.take('char', 'set') || part.take('charset'))
      assignments.push(...names(part, context.variable('collation_database') ?? null));
    else
      assignments.push(
        assignment(part, scope, context, () => valueOrColumn(part, context, room, expressions)),
      );
    part.expectEnd();
  }
  if (assignments.length === 0) throw cursor.error();
  return { kind: 'set', assignments };
}

/** SET CHARACTER SET gives the connection the collation `ofDatabase`, and not the client's character set. */
function names(cursor: TokenCursor, ofDatabase?: Cell): readonly Assignment[] {
  const given = cursor.take('default') ? 'utf8mb4' : cursor.nameOrString();
  const hasCollation = cursor.take('collate') && !cursor.take('default');
  // NULL stands for the default of the character set. A wrong name is refused before that set changes.
  const collation = hasCollation ? supportedCollation(cursor.nameOrString()) : null;
  const session = (name: string, value: Cell): Assignment => ({ scope: 'session', name, value });
  return [
    session('character_set_client', given),
    session('character_set_connection', ofDatabase === undefined ? given : 'utf8mb4'),
    session('character_set_results', given),
    session('collation_connection', collation ?? ofDatabase ?? null),
  ];
}

/**
 * Parses SET [SESSION | GLOBAL] TRANSACTION ISOLATION LEVEL … , READ ONLY | READ WRITE. Without a scope, the
 * settings apply to the next transaction.
 */
function transactionSettings(cursor: TokenCursor): Plan | null {
  const scoped = cursor.word(1) === 'transaction' && /^(session|local|global)$/.test(cursor.word());
  if (!scoped && cursor.word() !== 'transaction') return null;
  const scope = !scoped ? 'transaction' : cursor.word() === 'global' ? 'global' : 'session';
  cursor.at += scoped ? 2 : 1;
  const assignments = cursor.list((): Assignment => {
    if (!cursor.take('isolation', 'level')) {
      cursor.expect('read');
      return {
        scope,
        name: 'transaction_read_only',
        value: Number(cursor.expectOne('only', 'write') === 'only'),
      };
    }
    const level = isolationLevels.find(name => cursor.take(...name.toLowerCase().split('-')));
    if (level === undefined) throw cursor.error();
    return { scope, name: 'transaction_isolation', value: level };
  });
  cursor.expectEnd();
  return { kind: 'set', assignments };
}

function assignment(
  cursor: TokenCursor,
  scope: Assignment['scope'],
  context: DialectContext,
  given: () => Pick<Assignment, 'value' | 'column'>,
): Assignment {
  const token = cursor.peek();
  if (token?.kind === 'user-variable') {
    cursor.at++;
    equals(cursor);
    return { scope: 'user', name: token.text.toLowerCase(), ...given() };
  }
  let target = scope;
  let name: string;
  if (token?.kind === 'system-variable') {
    cursor.at++;
    const split = splitVariable(token.text);
    target = split.scope ?? 'session';
    ({ name } = split);
  } else {
    name = cursor.name().toLowerCase();
  }
  equals(cursor);
  if (!systemVariables.has(name)) throw new ObError('OBS_SQL_UNKNOWN_VARIABLE', { name });
  const inherited = target === 'global' ? undefined : context.variable(`global.${name}`);
  const isDefault = cursor.take('default');
  const usual = inherited ?? systemVariables.get(name) ?? null;
  const assigned = isDefault ? { value: usual } : given();
  if (readOnlyVariables.has(name)) throw new ObError('OBS_SQL_READ_ONLY_VARIABLE', { name });
  return {
    scope: target,
    name,
    ...assigned,
    ...(isDefault && name === 'ob_query_timeout' && { unsets: true }),
  };
}

function equals(cursor: TokenCursor): void {
  if (!cursor.takeSymbol(':=')) cursor.expectSymbol('=');
}

function valueOrColumn(
  cursor: TokenCursor,
  context: DialectContext,
  room: VariableRoom,
  expressions: string[],
): Pick<Assignment, 'value' | 'column'> {
  const { statement, at, end } = cursor;
  if (cursor.done) throw cursor.error();
  const only = end === at + 1 ? cursor.peek() : undefined;
  if (only?.kind === 'number' && losesDigits(only.text))
    throw notSupported('a variable with more than 15 digits; use a string');
  const isDecimal = ({ kind, text }: Token): boolean =>
    kind === 'number'
      ? text.includes('.')
      : kind === 'user-variable' && context.variable(scaleVariable(text)) !== undefined;
  // Only a query knows the scale that a user variable keeps.
  if (
    statement.tokens[at - 2]?.kind !== 'user-variable' ||
    !statement.tokens.slice(at, end).some(isDecimal)
  ) {
    try {
      const simple = value(cursor, context, room);
      cursor.expectEnd();
      return { value: simple };
    } catch (error) {
      if (!isObError(error, 'OBS_SQL_PARSE')) throw error;
    }
  }
  cursor.at = end;
  return { value: null, column: expressions.push(`(${statement.source(at, end)})`) - 1 };
}

/** Throws OBS_SQL_PARSE for an expression that needs a query. */
function value(cursor: TokenCursor, context: DialectContext, room: VariableRoom): Cell {
  const token = cursor.peek();
  if (token === undefined) throw cursor.error();
  if (token.kind === 'symbol') {
    if (cursor.takeSymbol('(')) {
      const inner = value(cursor, context, room);
      cursor.expectSymbol(')');
      return inner;
    }
    const sign = cursor.symbol();
    if (sign !== '-' && sign !== '+') throw cursor.error();
    cursor.at++;
    // A chain of signs would recurse without a bound.
    if (/^[+-]{2}$/.test(cursor.symbol() + cursor.symbol(1))) throw cursor.error();
    const number = value(cursor, context, room);
    if (typeof number !== 'number' && typeof number !== 'bigint') throw cursor.error();
    if (sign === '+') return number;
    room.take(bytesOf(number));
    return -number;
  }
  cursor.at++;
  switch (token.kind) {
    case 'string':
      return token.text;
    case 'blob':
      return token.bytes ?? null;
    case 'number':
      if (losesDigits(token.text)) throw cursor.error();
      return numberOf(token.text);
    case 'user-variable':
      return context.userVariable(token.text.toLowerCase());
    case 'system-variable':
      return systemValue(token.text, context);
    case 'quoted':
      return token.text;
    case 'word':
      return wordValue(cursor, token.text, context, room);
    case 'parameter':
      throw cursor.error();
  }
}

function numberOf(text: string): number | bigint {
  const number = Number(text);
  return Number.isSafeInteger(number) || !/^\d+$/.test(text) ? number : BigInt(text);
}

function wordValue(cursor: TokenCursor, word: string, context: DialectContext, room: VariableRoom): Cell {
  const lower = word.toLowerCase();
  if (cursor.symbol() === '(') {
    const args = cursor.parts(...cursor.brackets()).map(argument => {
      const cell = value(argument, context, room);
      argument.expectEnd();
      return cell;
    });
    const isText = args.every(argument => argument !== null && !(argument instanceof Uint8Array));
    if (!isText && lower !== 'ifnull' && lower !== 'coalesce') throw cursor.error();
    const texts = (): readonly string[] => args.map(argument => textOf(argument, room));
    if (lower === 'concat') return joined(texts(), '', room);
    if (lower === 'concat_ws') {
      const [separator = '', ...rest] = texts();
      return joined(rest, separator, room);
    }
    if (lower === 'replace' && args.length === 3) {
      const [text = '', from = '', to = ''] = texts();
      if (from !== '') return replaced(text, from, to, room);
    }
    if (lower === 'ifnull' || lower === 'coalesce') return args.find(argument => argument !== null) ?? null;
    if (lower === 'last_insert_id' && args.length === 0) return context.lastInsertId;
    if (lower === 'database' || lower === 'schema') return context.schema;
    if (lower === 'connection_id') return context.connectionId;
    throw cursor.error();
  }
  if (/^(current_\w+|local(time|timestamp)|utc_\w+)$/.test(lower)) throw cursor.error();
  if (lower === 'null') return null;
  if (lower === 'true' || lower === 'on') return 1;
  if (lower === 'false' || lower === 'off') return 0;
  return word;
}

function textOf(value: Cell, room: VariableRoom): string {
  if (typeof value === 'string') return value;
  room.take(bytesOf(value));
  return String(value);
}

function joined(texts: readonly string[], separator: string, room: VariableRoom): string {
  let length = separator.length * Math.max(0, texts.length - 1);
  for (const text of texts) length += text.length;
  room.take(length);
  return texts.join(separator);
}

function replaced(text: string, from: string, to: string, room: VariableRoom): string {
  room.take((text.length * from.length) / searchStepsPerByte);
  let { length } = text;
  for (let at = text.indexOf(from); at !== -1; at = text.indexOf(from, at + from.length)) {
    room.take(replacedPieceBytes);
    length += to.length - from.length;
  }
  room.take(length);
  // Given as a text, `$&` and its like would stand for something else, of any length.
  return text.replaceAll(from, () => to);
}

/** No user has a role, so only the forms that name none are true. */
function setRole(cursor: TokenCursor): Plan {
  const isDefault = cursor.take('default');
  cursor.expect('role');
  if (cursor.takeOne('none', 'all', 'default') === undefined)
    throw new ObError('OBS_SQL_NOT_SUPPORTED', { what: 'roles' });
  if (isDefault && cursor.take('to')) cursor.list(userName);
  cursor.expectEnd();
  return { kind: 'ok' };
}

function setPassword(cursor: TokenCursor): UserStatement {
  cursor.expect('password');
  const name = cursor.take('for') ? userName(cursor) : null;
  cursor.expectSymbol('=');
  const bracketed = cursor.take('password');
  if (bracketed) cursor.expectSymbol('(');
  const password = cursor.string();
  if (bracketed) cursor.expectSymbol(')');
  cursor.expectEnd();
  return { kind: 'alter', users: [{ name, password }], ifExists: false };
}
