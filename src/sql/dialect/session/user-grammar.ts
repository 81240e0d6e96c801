/**
 * Parser for CREATE USER, ALTER USER, DROP USER, GRANT and REVOKE. Passwords are extracted here and never
 * appear in an error.
 *
 * Must never accept a restriction that the server does not enforce, or turn a privilege into a wider one.
 */
import { ObError } from '../../../base/errors.ts';
import { accountKey, anyHost, hostSeparator } from '../../accounts.ts';
import type { Privilege, UserStatement } from '../../plan.ts';
import { databasePrivileges, globalPrivileges } from '../../privileges.ts';
import { notSupported, type StatementText } from '../lex/statement-text.ts';
import { TokenCursor } from '../lex/token-cursor.ts';

/** Null when the statement is none of these. */
export function parseUserStatement(statement: StatementText): UserStatement | null {
  const cursor = new TokenCursor(statement);
  if (cursor.take('create', 'user')) return createUser(cursor);
  if (cursor.take('alter', 'user')) return alterUser(cursor);
  if (cursor.take('drop', 'user')) return dropUser(cursor);
  if (cursor.take('grant')) return grant(cursor, 'grant');
  if (cursor.take('revoke')) return grant(cursor, 'revoke');
  return null;
}

/** Reads `name` or `'name'@'host'`, and returns the key of that account. */
export function userName(cursor: TokenCursor): string {
  const name = cursor.nameOrString();
  if (name.includes(hostSeparator)) throw notSupported('control characters in the name of a user');
  const host = cursor.peek();
  if (host?.kind !== 'user-variable') return accountKey(name, anyHost);
  cursor.at++;
  return accountKey(name, host.text);
}

function currentUser(cursor: TokenCursor): boolean {
  if (
    !cursor.take('current_user') &&
    !(cursor.word() === 'user' && cursor.symbol(1) === '(' && cursor.take('user'))
  )
    return false;
  if (cursor.takeSymbol('(')) cursor.expectSymbol(')');
  return true;
}

const passwordPlugins = /^(mysql_native|caching_sha2|sha256)_password$/i;

/** The password behind IDENTIFIED; hashes are refused, as the other verifiers could not be made from one. */
function identified(cursor: TokenCursor): { password?: string; oldPassword?: string } {
  if (!cursor.take('identified')) return {};
  if (cursor.take('with')) {
    if (!passwordPlugins.test(cursor.nameOrString()))
      throw notSupported('authentication without a password; use IDENTIFIED BY');
    if (cursor.word() === 'as') throw notSupported('creating users from a password hash');
    if (!cursor.take('by')) throw notSupported('IDENTIFIED WITH without BY and a password');
  } else {
    cursor.expect('by');
  }
  if (cursor.word() === 'password' || cursor.word() === 'random')
    throw notSupported(`IDENTIFIED BY ${cursor.word().toUpperCase()}`);
  const password = cursor.string();
  const old = cursor.take('replace') ? { oldPassword: cursor.string() } : {};
  if (cursor.word() === 'retain') throw notSupported('RETAIN CURRENT PASSWORD; a user has one password');
  return { password, ...old };
}

interface AccountOptions {
  locked?: boolean;
  requiresTls?: boolean;
}

function accountOptions(cursor: TokenCursor): AccountOptions {
  const options: AccountOptions = {};
  while (!cursor.done) {
    if (cursor.take('account')) options.locked = cursor.expectOne('lock', 'unlock') === 'lock';
    else if (cursor.take('require')) {
      if (/^(x509|issuer|subject|cipher)$/.test(cursor.word()))
        throw notSupported(`REQUIRE ${cursor.word().toUpperCase()}; REQUIRE SSL is supported`);
      options.requiresTls = cursor.expectOne('none', 'ssl') === 'ssl';
    } else if (cursor.take('password', 'expire')) {
      if (cursor.takeOne('never', 'default') === undefined)
        throw notSupported('passwords that expire; ACCOUNT LOCK shuts a user out');
    } else if (cursor.takeOne('comment', 'attribute') !== undefined) cursor.string();
    else throw cursor.error();
  }
  return options;
}

function createUser(cursor: TokenCursor): UserStatement {
  const ifNotExists = cursor.take('if', 'not', 'exists');
  const users = cursor.list(() => {
    const name = userName(cursor);
    const { password = '', oldPassword } = identified(cursor);
    if (oldPassword !== undefined) throw notSupported('REPLACE in CREATE USER');
    return { name, password };
  });
  const options = accountOptions(cursor);
  return { kind: 'create', users: users.map(user => ({ ...user, locked: false, ...options })), ifNotExists };
}

function alterUser(cursor: TokenCursor): UserStatement {
  const ifExists = cursor.take('if', 'exists');
  const users = cursor.list(() => ({
    name: currentUser(cursor) ? null : userName(cursor),
    ...identified(cursor),
  }));
  const options = accountOptions(cursor);
  return { kind: 'alter', users: users.map(user => ({ ...user, ...options })), ifExists };
}

function dropUser(cursor: TokenCursor): UserStatement {
  const ifExists = cursor.take('if', 'exists');
  const names = cursor.list(userName);
  cursor.expectEnd();
  return { kind: 'drop', names, ifExists };
}

const grantable: readonly Privilege[] = [...globalPrivileges, 'DDL', 'GRANT OPTION'];
const aliases: ReadonlyMap<string, string> = new Map([
  ['ALL PRIVILEGES', 'ALL'],
  ['ALTER SYSTEM', 'SUPER'],
]);

/** No statement checks these: every user may do what they name, or the server lacks the feature. */
const uncheckedNames: ReadonlySet<string> = new Set([
  'SHOW VIEW',
  'SHOW DATABASES',
  'PROCESS',
  'REPLICATION CLIENT',
  'LOCK TABLES',
  'CREATE TEMPORARY TABLES',
  'EXECUTE',
  'CREATE ROUTINE',
  'ALTER ROUTINE',
  'EVENT',
]);

function privilegeName(cursor: TokenCursor): string {
  const from = cursor.at;
  const words: string[] = [];
  while (!/^(|on|from|to)$/.test(cursor.word()) && words.length < 3) {
    words.push(cursor.word().toUpperCase());
    cursor.at++;
  }
  if (cursor.symbol() === '(') throw notSupported('column-level privileges');
  const name = aliases.get(words.join(' ')) ?? words.join(' ');
  if (['ALL', 'USAGE', ...grantable].includes(name) || uncheckedNames.has(name)) return name;
  throw cursor.statement.errorAt(from);
}

function grant(cursor: TokenCursor, kind: 'grant' | 'revoke'): UserStatement {
  const named = cursor.list(privilegeName);
  const hasLevel = cursor.take('on');
  if (!hasLevel && (kind === 'grant' || !named.includes('ALL'))) throw cursor.error();
  const level = hasLevel ? grantLevel(cursor) : {};
  cursor.expect(kind === 'grant' ? 'to' : 'from');
  const names = cursor.list(() => {
    const name = userName(cursor);
    if (cursor.word() === 'identified') throw notSupported('GRANT … IDENTIFIED BY');
    return name;
  });
  if (kind === 'grant' && cursor.take('with', 'grant', 'option')) named.push('GRANT OPTION');
  cursor.expectEnd();
  const privileges = named.flatMap(name => privilegesNamed(name, kind, level.database === undefined));
  return { kind, privileges: [...new Set(privileges)], names, ...level };
}

function privilegesNamed(name: string, kind: 'grant' | 'revoke', isGlobal: boolean): readonly Privilege[] {
  // A user has one list of privileges, so REVOKE ALL leaves none, at whichever level they were granted.
  if (name === 'ALL') return kind === 'revoke' ? ['ALL'] : isGlobal ? globalPrivileges : databasePrivileges;
  if (kind === 'revoke' && uncheckedNames.has(name))
    throw notSupported(`revoking ${name}, which no statement checks`);
  const privileges = grantable.filter(privilege => privilege === name);
  const isOfServer = (privilege: Privilege): boolean =>
    globalPrivileges.includes(privilege) && !databasePrivileges.includes(privilege);
  if (!isGlobal && privileges.some(isOfServer))
    throw new ObError('OBS_SQL_GLOBAL_PRIVILEGE', { privilege: name });
  return privileges;
}

/** Reads `*.*`, `db.*`, or `*` for the current database. Privileges hold for all tables of the tenant. */
function grantLevel(cursor: TokenCursor): { readonly database?: string | null } {
  cursor.take('table');
  if (cursor.takeSymbol('*')) {
    if (!cursor.takeSymbol('.')) return { database: null };
    cursor.expectSymbol('*');
    return {};
  }
  // MySQL reads the name as a pattern, so scripts escape its underscores.
  const database = cursor.name().replaceAll(/\\([_%])/g, '$1');
  if (cursor.takeSymbol('.') && cursor.takeSymbol('*')) return { database };
  throw notSupported('table-level privileges');
}
