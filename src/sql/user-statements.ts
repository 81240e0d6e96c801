/**
 * Executes CREATE USER, ALTER USER, DROP USER, GRANT, REVOKE and SHOW GRANTS on the tenant's user table, each
 * as one transaction. The caller must hold every privilege that the statement grants or affects, and root's
 * privileges cannot be reduced.
 *
 * The caller's privileges are read in that transaction, because the connection may predate a REVOKE or DROP
 * USER of the caller.
 */
import { unreachable } from '../base/assert.ts';
import { ObError } from '../base/errors.ts';
import { isTokenUser, tokenUserPrefix } from '../base/tenant-token.ts';
import { doubleHash } from '../mysql/scrambles.ts';
import type { Random } from '../platform/random.ts';
import type { EngineSession } from '../tenant/engine.ts';
import { accountOf, accountText, anyHost, isCheckableHost } from './accounts.ts';
import type { DatabaseNames } from './database-names.ts';
import { databaseInfoOf } from './database-statements.ts';
import { inWriteTransaction } from './internal-session.ts';
import type { PlanAnswer, UserStatement } from './plan.ts';
import { granted, grantsText, mustHold, partsOf, type PrivilegeSet, revoked } from './privileges.ts';
import {
  credentialsOf,
  findAccounts,
  findUser,
  removeUser,
  rootUser,
  type StoredUser,
  storeUser,
} from './users.ts';

interface UserStatementContext {
  /** An internal session with no open transaction. */
  readonly session: EngineSession;
  readonly random: Random;
  /** The key of the caller's account. */
  readonly user: string;
  readonly databases: DatabaseNames;
}

export async function executeUserStatement(
  statement: UserStatement,
  context: UserStatementContext,
): Promise<PlanAnswer> {
  switch (statement.kind) {
    case 'create':
      return createUsers(statement, context);
    case 'alter':
      return alterUsers(statement, context);
    case 'drop':
      return dropUsers(statement, context);
    case 'grant':
    case 'revoke':
      return changeGrants(statement, context);
    case 'show-grants':
      return showGrants(statement.name ?? context.user, context);
    default:
      return unreachable(statement);
  }
}

const done: PlanAnswer = { kind: 'ok' };

async function heldBy({ session, user }: UserStatementContext): Promise<PrivilegeSet> {
  const asker = await findUser(session, user);
  if (asker === undefined || asker.locked)
    throw new ObError('OBS_SQL_PRIVILEGE', { privilege: 'CREATE USER' });
  return asker.privileges;
}

/** Whoever resets a password can log in as that user, and so must hold all that the user holds. */
function mustCover(held: PrivilegeSet, wanted: PrivilegeSet): void {
  for (const privilege of partsOf(wanted)) mustHold(held, privilege);
}

const invalid = (what: string, nextStep?: string): ObError =>
  new ObError('OBS_SQL_USER_INVALID', nextStep === undefined ? { what } : { what, nextStep });

function mustBeCreatable(account: string): void {
  const { name, host } = accountOf(account);
  if (isTokenUser(name))
    throw invalid(
      `names that begin with ${tokenUserPrefix} are reserved for tokens`,
      'Choose another name, or create a token with obstandby token create.',
    );
  if (name === rootUser && host !== anyHost) throw invalid("root has only the account 'root'@'%'");
  if (!isCheckableHost(host))
    throw new ObError('OBS_SQL_NOT_SUPPORTED', {
      what: "this host; write '%', 'localhost', an IP address, a pattern such as '10.0.%' or a network such as '10.0.0.0/16'",
    });
}

async function createUsers(
  statement: Extract<UserStatement, { kind: 'create' }>,
  context: UserStatementContext,
): Promise<PlanAnswer> {
  const made: StoredUser[] = [];
  for (const { password, ...account } of statement.users) {
    mustBeCreatable(account.name);
    const credentials = await credentialsOf(password, context.random);
    made.push({ ...credentials, ...account, privileges: new Set(), isHostKnown: true });
  }
  await inWriteTransaction(context.session, async () => {
    const held = await heldBy(context);
    mustHold(held, 'CREATE USER');
    const names = made.map(({ name }) => name);
    for (const user of made) {
      const namesakes = await findAccounts(context.session, accountOf(user.name).name);
      if (!namesakes.some(({ name }) => name === user.name)) {
        if (statement.ifNotExists)
          await mustNotMeanOldAccount(context.session, user.name, 'CREATE USER', names);
        // The new account takes their place for its hosts.
        for (const { privileges } of namesakes) mustCover(held, privileges);
        await storeUser(context.session, user);
      } else if (!statement.ifNotExists) {
        throw new ObError('OBS_SQL_USER_EXISTS', { user: accountText(user.name) });
      }
    }
  });
  return done;
}

async function alterUsers(
  statement: Extract<UserStatement, { kind: 'alter' }>,
  context: UserStatementContext,
): Promise<PlanAnswer> {
  const changes: { name: string; oldPassword: string | undefined; change: Partial<StoredUser> }[] = [];
  for (const { name, password, oldPassword, ...options } of statement.users) {
    const credentials = password === undefined ? {} : await credentialsOf(password, context.random);
    changes.push({ name: name ?? context.user, oldPassword, change: { ...credentials, ...options } });
  }
  await inWriteTransaction(context.session, async () => {
    const held = await heldBy(context);
    const names = changes.map(({ name }) => name);
    for (const { name, oldPassword, change } of changes) {
      // Users may change their own password without any privilege, but not their restrictions.
      if (name !== context.user || change.locked !== undefined || change.requiresTls !== undefined)
        mustHold(held, 'CREATE USER');
      const found = await existing(context.session, name, 'ALTER USER', statement.ifExists, names);
      if (found === undefined) continue;
      if (name !== context.user) mustCover(held, found.privileges);
      if (name === rootUser && change.locked === true) throw invalid('root cannot be locked');
      if (isTokenUser(name) && change.requiresTls === true)
        throw invalid('a token cannot require TLS', 'Set libsql.tlsCertFile to encrypt the libSQL port.');
      if (oldPassword !== undefined && !hasPassword(found, oldPassword))
        throw invalid(
          'the password after REPLACE is not the current one',
          'Repeat it with the current password.',
        );
      await storeUser(context.session, { ...found, ...change });
    }
  });
  return done;
}

const hasPassword = ({ sha2Hash }: StoredUser, password: string): boolean =>
  password === ''
    ? sha2Hash.length === 0
    : Buffer.compare(sha2Hash, doubleHash('caching_sha2_password', password)) === 0;

async function dropUsers(
  statement: Extract<UserStatement, { kind: 'drop' }>,
  context: UserStatementContext,
): Promise<PlanAnswer> {
  await inWriteTransaction(context.session, async () => {
    const held = await heldBy(context);
    mustHold(held, 'CREATE USER');
    for (const name of statement.names) {
      const found = await existing(context.session, name, 'DROP USER', statement.ifExists, statement.names);
      if (found === undefined) continue;
      if (name === rootUser) throw invalid('root cannot be dropped');
      mustCover(held, found.privileges);
      await removeUser(context.session, name);
    }
  });
  return done;
}

async function changeGrants(
  statement: Extract<UserStatement, { kind: 'grant' | 'revoke' }>,
  context: UserStatementContext,
): Promise<PlanAnswer> {
  const grants = statement.kind === 'grant';
  await inWriteTransaction(context.session, async () => {
    const held = await heldBy(context);
    mustHold(held, 'GRANT OPTION');
    if (statement.database !== undefined) await mustBeOwnDatabase(statement.database, context);
    for (const name of statement.names) {
      const found = await existing(context.session, name, grants ? 'GRANT' : 'REVOKE', false);
      if (found === undefined) continue;
      const { privileges } = statement;
      mustCover(held, !grants && privileges.includes('ALL') ? found.privileges : new Set(privileges));
      if (name === rootUser && !grants) throw invalid('privileges cannot be revoked from root');
      const change = grants ? granted : revoked;
      await storeUser(context.session, { ...found, privileges: change(found.privileges, privileges) });
    }
  });
  return done;
}

/** `named` is null for the current database. Throws OBS_SQL_OTHER_DATABASE, OBS_SQL_NO_DATABASE. */
async function mustBeOwnDatabase(
  named: string | null,
  { session, databases }: UserStatementContext,
): Promise<void> {
  const database = named ?? databases.current;
  if (database === null) throw new ObError('OBS_SQL_NO_DATABASE');
  databases.stored = (await databaseInfoOf(session)).storedName;
  if (!databases.isOwn(database)) throw new ObError('OBS_SQL_OTHER_DATABASE', { database });
}

async function showGrants(account: string, context: UserStatementContext): Promise<PlanAnswer> {
  if (account !== context.user) mustHold(await heldBy(context), 'CREATE USER');
  const found = await existing(context.session, account, 'SHOW GRANTS', false);
  const { name, host } = accountOf(account);
  const column = { name: `Grants for ${name}@${host}`, declaredType: null, table: null, originColumn: null };
  const rows = found === undefined ? [] : [[grantsText(account, found.privileges)]];
  return { kind: 'rows', columns: [column], rows };
}

async function existing(
  session: EngineSession,
  account: string,
  operation: string,
  mayLack: boolean,
  named: readonly string[] = [],
): Promise<StoredUser | undefined> {
  const found = await findUser(session, account);
  if (found !== undefined) return found;
  if (mayLack) return mustNotMeanOldAccount(session, account, operation, named);
  const [namesake] = await findAccounts(session, accountOf(account).name);
  const other = namesake === undefined ? '' : `, but '${accountText(namesake.name)}' does`;
  throw new ObError('OBS_SQL_NO_SUCH_USER', { operation, user: accountText(account), other });
}

/**
 * For an account that does not exist. An old account of its name may have been created with its host, and
 * would keep its access unnoticed, unless the statement has `named` it too. Throws OBS_SQL_NO_SUCH_USER.
 */
async function mustNotMeanOldAccount(
  session: EngineSession,
  account: string,
  operation: string,
  named: readonly string[],
): Promise<undefined> {
  const { name } = accountOf(account);
  const old = named.includes(name) ? undefined : await findUser(session, name);
  if (old === undefined || old.isHostKnown === true) return;
  const other = `, but '${accountText(name)}' does, and may be that account, because releases before 0.8 stored no host`;
  const nextStep = `Name '${accountText(name)}' in the statement. To give it a host, drop it and create it again.`;
  throw new ObError('OBS_SQL_NO_SUCH_USER', { operation, user: accountText(account), other, nextStep });
}
