/**
 * Parses all forms of SET into assignments and their values. A value is a literal, a variable or one of the few functions
 * that dumps use. Result sizes are checked before evaluation, because a short statement can reference a large variable many
 * times.
 */
import type { Cell } from '../../../base/cell.ts';
import { ObError } from '../../../base/errors.ts';
import { replacedPieceBytes, searchStepsPerByte } from '../../limits.ts';
import type { Assignment, DialectContext, Plan, UserStatement } from '../../plan.ts';
import { bytesOf } from '../../session-settings.ts';
import { systemValue } from './session-values.ts';
import type { StatementText } from '../lex/statement-text.ts';
import { TokenCursor } from '../lex/token-cursor.ts';
import { VariableRoom } from './variable-room.ts';
import { isIsolationVariable } from '../../isolation.ts';
import { effectiveVariables, readOnlyVariables, splitVariable, systemVariables } from './variables.ts';

/** The plan of one SET statement. Throws OBS_SQL_PARSE, OBS_SQL_UNKNOWN_VARIABLE, OBS_SQL_READ_ONLY_VARIABLE, OBS_SQL_VARIABLE_BYTES. */
export function planSet(statement: StatementText, context: DialectContext): Plan {
  const plan = parseSet(statement, context);
  if (plan.kind !== 'set') return plan;
  for (const { name } of plan.assignments.filter(isIgnored))
    statement.warnings.push(new ObError('OBS_SQL_SETTING_IGNORED', { name }));
  return plan;
}

/** Restoring a variable's default asks for nothing. */
function isIgnored({ scope, name, value }: Assignment): boolean {
  if (scope === 'user' || isIsolationVariable(name) || (scope !== 'global' && effectiveVariables.has(name)))
    return false;
  return String(value).toLowerCase() !== String(systemVariables.get(name)).toLowerCase();
}

function parseSet(statement: StatementText, context: DialectContext): Plan {
  const cursor = new TokenCursor(statement);
  cursor.expect('set');
  if (cursor.take('names')) return names(cursor);
  if (cursor.take('character', 'set') || cursor.take('charset')) return names(cursor);
  if (cursor.word() === 'password') return { kind: 'user', statement: setPassword(cursor) };
  if (cursor.word() === 'role' || (cursor.word() === 'default' && cursor.word(1) === 'role'))
    return { kind: 'ok' };
  const transaction = transactionSettings(cursor);
  if (transaction !== null) return transaction;
  const assignments: Assignment[] = [];
  const room = new VariableRoom();
  let scope: Assignment['scope'] = 'session';
  for (const [from, to] of statement.list(cursor.at, cursor.end)) {
    const part = new TokenCursor(statement, from, to);
    const named = part.takeOne('session', 'local', 'global', 'persist', 'persist_only');
    if (named !== undefined) scope = named === 'session' || named === 'local' ? 'session' : 'global';
    assignments.push(assignment(part, scope, context, room));
    part.expectEnd();
  }
  if (assignments.length === 0) throw cursor.error();
  return { kind: 'set', assignments };
}

function names(cursor: TokenCursor): Plan {
  const given = cursor.take('default') ? 'utf8mb4' : cursor.nameOrString();
  const collation = cursor.take('collate') ? cursor.nameOrString() : null;
  cursor.expectEnd();
  const session = (name: string, value: string): Assignment => ({ scope: 'session', name, value });
  return {
    kind: 'set',
    assignments: [
      session('character_set_client', given),
      session('character_set_connection', given),
      session('character_set_results', given),
      ...(collation === null ? [] : [session('collation_connection', collation)]),
    ],
  };
}

/** SET [SESSION | GLOBAL] TRANSACTION ISOLATION LEVEL … , READ ONLY | READ WRITE. Without a scope they are the next transaction's. */
function transactionSettings(cursor: TokenCursor): Plan | null {
  const scoped = cursor.word(1) === 'transaction' && /^(session|local|global)$/.test(cursor.word());
  if (!scoped && cursor.word() !== 'transaction') return null;
  const scope = !scoped ? 'transaction' : cursor.word() === 'global' ? 'global' : 'session';
  cursor.at += scoped ? 2 : 1;
  const assignments: Assignment[] = [];
  do {
    if (cursor.take('isolation', 'level')) {
      const first = cursor.expectOne('read', 'repeatable', 'serializable');
      if (first === 'serializable')
        assignments.push({ scope, name: 'transaction_isolation', value: 'SERIALIZABLE' });
      else {
        const second =
          first === 'read' ? cursor.expectOne('committed', 'uncommitted') : cursor.expectOne('read');
        const value = `${first}-${second}`.toUpperCase();
        assignments.push({ scope, name: 'transaction_isolation', value });
      }
    } else {
      cursor.expect('read');
      const value = cursor.expectOne('only', 'write') === 'only' ? 1 : 0;
      assignments.push({ scope, name: 'transaction_read_only', value });
    }
  } while (cursor.takeSymbol(','));
  cursor.expectEnd();
  return { kind: 'set', assignments };
}

function assignment(
  cursor: TokenCursor,
  scope: Assignment['scope'],
  context: DialectContext,
  room: VariableRoom,
): Assignment {
  const token = cursor.peek();
  if (token?.kind === 'user-variable') {
    cursor.at++;
    equals(cursor);
    return { scope: 'user', name: token.text.toLowerCase(), value: value(cursor, context, room) };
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
  const given = isDefault ? (inherited ?? systemVariables.get(name) ?? null) : value(cursor, context, room);
  if (readOnlyVariables.has(name)) throw new ObError('OBS_SQL_READ_ONLY_VARIABLE', { name });
  return {
    scope: target,
    name,
    value: given,
    ...(isDefault && name === 'ob_query_timeout' && { unsets: true }),
  };
}

function equals(cursor: TokenCursor): void {
  if (!cursor.takeSymbol(':=')) cursor.expectSymbol('=');
}

/** A value to the end of the range. */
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
      throw new ObError('OBS_SQL_NOT_SUPPORTED', { what: 'parameters in SET' });
  }
}

function numberOf(text: string): number | bigint {
  const number = Number(text);
  return Number.isSafeInteger(number) || !/^\d+$/.test(text) ? number : BigInt(text);
}

function wordValue(cursor: TokenCursor, word: string, context: DialectContext, room: VariableRoom): Cell {
  const lower = word.toLowerCase();
  if (cursor.symbol() === '(') {
    const [from, to] = cursor.brackets();
    const args = cursor.statement
      .list(from, to)
      .map(([start, end]) => value(new TokenCursor(cursor.statement, start, end), context, room));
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
    if (lower === 'now' || lower === 'current_timestamp')
      return new Date(context.wall / 1000).toISOString().slice(0, 19).replace('T', ' ');
    throw new ObError('OBS_SQL_NOT_SUPPORTED', { what: `${word.toUpperCase()}() in SET` });
  }
  if (lower === 'null') return null;
  if (lower === 'true' || lower === 'on') return 1;
  if (lower === 'false' || lower === 'off') return 0;
  return word;
}

function textOf(value: Cell, room: VariableRoom): string {
  if (typeof value === 'string') return value;
  if (value instanceof Uint8Array)
    throw new ObError('OBS_SQL_NOT_SUPPORTED', { what: 'functions of binary values in SET' });
  room.take(bytesOf(value));
  return String(value ?? '');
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

function setPassword(cursor: TokenCursor): UserStatement {
  cursor.expect('password');
  let name: string | null = null;
  if (cursor.take('for')) {
    name = cursor.nameOrString();
    if (cursor.peek()?.kind === 'user-variable') cursor.at++;
  }
  cursor.expectSymbol('=');
  const bracketed = cursor.take('password');
  if (bracketed) cursor.expectSymbol('(');
  const password = cursor.string();
  if (bracketed) cursor.expectSymbol(')');
  cursor.expectEnd();
  return { kind: 'alter', users: [{ name, password }], ifExists: false };
}
