/**
 * Stores a tenant's users in its own database (`__obs_user`), so that they are replicated and a standby has
 * the primary's users. A row never contains the password, only three verifiers: MySQL's two double hashes,
 * and a SCRAM verifier for standby logins.
 *
 * The table is hidden from clients, so all functions need a session opened with `internal`.
 */
import type { Cell } from '../base/cell.ts';
import { isSurvivable, ObError } from '../base/errors.ts';
import type { Lsn } from '../base/scalars.ts';
import { usersMax } from '../base/tenant-usage.ts';
import { deriveScramKeys, type ScramVerifier, scramVerifierOf } from '../codec/scram.ts';
import { doubleHash } from '../mysql/scrambles.ts';
import type { Random } from '../platform/random.ts';
import type { EngineSession, TenantEngine } from '../tenant/engine.ts';
import { accountOf, anyHost, hostSeparator } from './accounts.ts';
import { refuseActingKeys, storeForeignKeysSql } from './acting-keys.ts';
import { inWriteTransaction, withInternalSession } from './internal-session.ts';
import { passwordLengthMax, rememberedUsersMax, scramIterations, userNameLengthMax } from './limits.ts';
import { type DialectName, readTenantDialect, storeDialectSql } from './native/tenant-dialect.ts';
import { holds, type PrivilegeSet, parsePrivileges, privilegesText } from './privileges.ts';
import { initializeWholeDoubles } from './whole-doubles.ts';

/** The checks of one password. The hashes of the empty password are empty. */
export interface Credentials {
  readonly nativeHash: Uint8Array;
  readonly sha2Hash: Uint8Array;
  readonly scram: ScramVerifier;
}

export interface StoredUser extends Credentials {
  /** The key of the account (`accounts.ts`). */
  readonly name: string;
  readonly privileges: PrivilegeSet;
  readonly locked: boolean;
  readonly requiresTls?: boolean;
  /** Otherwise an account of the host `%` may be from 0.7 or earlier, which dropped the given host. */
  readonly isHostKnown?: boolean;
}

/** It is stored among the privileges, where other releases ignore an unknown name. */
const hostKnownMark = ',HOST KNOWN';

/** The bits of the column `locked`. A release that does not know a bit takes the user for locked. */
const lockBits = { always: 1, withoutTls: 2 };

/** Only a login at the SQL port can check these restrictions. */
const isRestricted = ({ name, requiresTls }: StoredUser): boolean =>
  requiresTls === true || accountOf(name).host !== anyHost;

/** The user that exists in every tenant, holds everything and cannot be dropped. */
export const rootUser = 'root';

export const createUserTable = `CREATE TABLE IF NOT EXISTS __obs_user (
  name TEXT NOT NULL PRIMARY KEY,
  native_hash BLOB NOT NULL,
  sha2_hash BLOB NOT NULL,
  scram_salt BLOB NOT NULL,
  scram_iterations INTEGER NOT NULL,
  scram_stored_key BLOB NOT NULL,
  scram_server_key BLOB NOT NULL,
  privileges TEXT NOT NULL,
  locked INTEGER NOT NULL
) WITHOUT ROWID`;

export const selectUsers = `SELECT name, native_hash, sha2_hash, scram_salt, scram_iterations, scram_stored_key, scram_server_key,
  privileges, locked FROM __obs_user`;

/** The rows of `selectUsers`. */
export type UserRows = readonly (readonly Cell[])[];

export const upsertUser = `INSERT INTO __obs_user (name, native_hash, sha2_hash, scram_salt, scram_iterations, scram_stored_key,
  scram_server_key, privileges, locked) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)
  ON CONFLICT (name) DO UPDATE SET native_hash = excluded.native_hash, sha2_hash = excluded.sha2_hash,
  scram_salt = excluded.scram_salt, scram_iterations = excluded.scram_iterations,
  scram_stored_key = excluded.scram_stored_key, scram_server_key = excluded.scram_server_key,
  privileges = excluded.privileges, locked = excluded.locked`;

/** Hashes a password. The clear text is not kept. */
export async function credentialsOf(password: string, random: Random): Promise<Credentials> {
  if (password.length > passwordLengthMax) {
    throw new ObError('OBS_SQL_USER_INVALID', {
      what: `a password can have at most ${passwordLengthMax} characters`,
    });
  }
  const keys = await deriveScramKeys(password, random.bytes(16), scramIterations);
  const empty = password === '';
  return {
    nativeHash: empty ? new Uint8Array() : doubleHash('mysql_native_password', password),
    sha2Hash: empty ? new Uint8Array() : doubleHash('caching_sha2_password', password),
    scram: scramVerifierOf(keys),
  };
}

export const rootWith = (credentials: Credentials): StoredUser => ({
  ...credentials,
  name: rootUser,
  privileges: new Set(['ALL']),
  locked: false,
});

interface InitialSettings {
  readonly dialect?: DialectName | undefined;
  readonly isAdopted?: boolean;
  readonly foreignKeys?: 'on' | 'off' | undefined;
}

/**
 * Makes the user table and root, who holds everything. Part of creating a tenant; repeating it changes
 * nothing. The session must be internal and outside a transaction.
 */
export async function createInitialUsers(
  session: EngineSession,
  rootPassword: string,
  random: Random,
  { dialect, isAdopted = false, foreignKeys }: InitialSettings = {},
): Promise<void> {
  const credentials = await credentialsOf(rootPassword, random);
  await inWriteTransaction(session, async () => {
    await run(session, createUserTable, []);
    if ((await findUser(session, rootUser)) !== undefined) return;
    // In the same commit, so that no copy of a new tenant can be taken for one that was stored without it.
    await initializeWholeDoubles(session, 'auto');
    if (foreignKeys !== undefined) await run(session, storeForeignKeysSql(foreignKeys), []);
    if (dialect !== undefined) for (const sql of storeDialectSql(dialect)) await run(session, sql, []);
    // The command stores the dialect before it uploads a file, but other callers of the API do not.
    if (isAdopted && !(await hasTable(session, '__obs_dialect'))) {
      if (foreignKeys === undefined) await refuseActingKeys(session);
      for (const sql of storeDialectSql('sqlite')) await run(session, sql, []);
    }
    await storeUser(session, rootWith(credentials));
  });
}

/** The user, or undefined. A tenant whose user table has not arrived yet (an empty standby) has no users. */
export async function findUser(session: EngineSession, name: string): Promise<StoredUser | undefined> {
  if (!(await hasTable(session, '__obs_user'))) return undefined;
  const [row] = await rows(session, `${selectUsers} WHERE name = ?`, [name]);
  return row === undefined ? undefined : userOfRow(row);
}

export async function usersWithPrefix(session: EngineSession, prefix: string): Promise<StoredUser[]> {
  if (!(await hasTable(session, '__obs_user'))) return [];
  const sql = `${selectUsers} WHERE instr(name, ?) = 1 ORDER BY name`;
  return (await rows(session, sql, [prefix], usersMax)).map(userOfRow);
}

/** The accounts of one user name, whatever their hosts. */
export async function findAccounts(session: EngineSession, name: string): Promise<StoredUser[]> {
  if (!(await hasTable(session, '__obs_user'))) return [];
  // Every host that CREATE USER accepts sorts before the tilde.
  const sql = `${selectUsers} WHERE name = ? OR name BETWEEN ? AND ?`;
  const keys = [name, name + hostSeparator, `${name}${hostSeparator}~`];
  return (await rows(session, sql, keys, usersMax)).map(userOfRow);
}

async function hasTable(session: EngineSession, table: string): Promise<boolean> {
  const sql = "SELECT 1 FROM sqlite_schema WHERE type = 'table' AND name = ?";
  return (await rows(session, sql, [table])).length > 0;
}

export async function storeUser(session: EngineSession, user: StoredUser): Promise<void> {
  const { name } = accountOf(user.name);
  if (name === '' || name.length > userNameLengthMax) {
    throw new ObError('OBS_SQL_USER_INVALID', {
      what: `a user name must have 1 to ${userNameLengthMax} characters`,
    });
  }
  const [count] = await rows(session, 'SELECT count(*) FROM __obs_user WHERE name <> ?', [user.name]);
  if (Number(count?.[0] ?? 0) >= usersMax) {
    throw new ObError('OBS_SQL_USER_INVALID', { what: `a tenant can have at most ${usersMax} users` });
  }
  await run(session, upsertUser, rowOfUser(user));
}

/** The parameters of `upsertUser`. */
export const rowOfUser = (user: StoredUser): Cell[] => [
  user.name,
  user.nativeHash,
  user.sha2Hash,
  user.scram.salt,
  user.scram.iterations,
  user.scram.storedKey,
  user.scram.serverKey,
  privilegesText(user.privileges) + (user.isHostKnown === true ? hostKnownMark : ''),
  (user.locked ? lockBits.always : 0) | (user.requiresTls === true ? lockBits.withoutTls : 0),
];

export async function removeUser(session: EngineSession, name: string): Promise<void> {
  await run(session, 'DELETE FROM __obs_user WHERE name = ?', [name]);
}

export const readUserRows = (engine: TenantEngine): Promise<UserRows> =>
  withInternalSession(engine, { weak: true }, session => rows(session, selectUsers, [], usersMax));

export const hasUsersOf = async (session: EngineSession, origin: string): Promise<boolean> =>
  (await hasTable(session, '__obs_user_origin')) &&
  (await rows(session, 'SELECT 1 FROM __obs_user_origin WHERE incarnation = ?', [origin])).length > 0;

/** Replaces all users with the rows of `selectUsers` from the incarnation `origin`, at most once. */
export async function replaceUsers(session: EngineSession, origin: string, users: UserRows): Promise<void> {
  if (await hasUsersOf(session, origin)) return;
  await run(session, 'CREATE TABLE IF NOT EXISTS __obs_user_origin (incarnation TEXT)', []);
  await run(session, 'INSERT INTO __obs_user_origin VALUES (?)', [origin]);
  await run(session, 'DELETE FROM __obs_user', []);
  for (const user of users) await run(session, upsertUser, user);
}

/**
 * What a standby's login is checked against: undefined for an unknown, locked or restricted user, one without
 * REPLICATION SLAVE, and one without a password.
 */
export async function verifierFor(engine: TenantEngine, name: string): Promise<ScramVerifier | undefined> {
  const user = await readUser(engine, name);
  if (user === undefined || user.locked || isRestricted(user) || user.nativeHash.length === 0)
    return undefined;
  return holds(user.privileges, 'REPLICATION SLAVE') ? user.scram : undefined;
}

/** What a login needs of a database that has at most `rememberedUsersMax` users, as of a log position. */
interface Remembered {
  readonly lsn: Lsn;
  readonly users: readonly StoredUser[];
  readonly dialect: DialectName;
}

const remembered = new WeakMap<TenantEngine, Remembered>();

/** Call before an idle database closes, so logins do not reopen it. Any later log entry voids the cache. */
export async function rememberUsers(engine: TenantEngine): Promise<void> {
  const { appliedLsn: lsn } = engine.state();
  if (remembered.get(engine)?.lsn === lsn) return;
  const read = async (session: EngineSession): Promise<void> => {
    if (!(await hasTable(session, '__obs_user'))) return;
    const count = rememberedUsersMax + 1;
    const all = await rows(session, `${selectUsers} LIMIT ${count}`, [], count);
    if (all.length === count) return;
    const { dialect } = await readTenantDialect(engine);
    remembered.set(engine, { lsn, users: all.map(userOfRow), dialect });
  };
  try {
    await withInternalSession(engine, { weak: true }, read);
  } catch (error) {
    // A login then reads the database itself.
    if (!isSurvivable(error)) throw error;
  }
}

/** Undefined unless the database is closed, and unchanged since `rememberUsers`. */
export function rememberedOf(engine: TenantEngine): Remembered | undefined {
  const known = remembered.get(engine);
  if (known === undefined) return undefined;
  const { isSuspended, appliedLsn } = engine.state();
  return isSuspended && known.lsn === appliedLsn ? known : undefined;
}

export async function readUser(engine: TenantEngine, name: string): Promise<StoredUser | undefined> {
  const known = rememberedOf(engine);
  if (known !== undefined) return known.users.find(user => user.name === name);
  return withInternalSession(engine, { weak: true }, session => findUser(session, name));
}

/** Returns at least the accounts of this user name. */
export async function readAccounts(engine: TenantEngine, name: string): Promise<readonly StoredUser[]> {
  const known = rememberedOf(engine);
  return known?.users ?? withInternalSession(engine, { weak: true }, session => findAccounts(session, name));
}

async function rows(
  session: EngineSession,
  sql: string,
  parameters: readonly Cell[],
  rowsMax = 2,
): Promise<readonly (readonly Cell[])[]> {
  const result = await session.execute({ sql, parameters, rowsMax });
  return result.kind === 'rows' ? result.rows : [];
}

async function run(session: EngineSession, sql: string, parameters: readonly Cell[]): Promise<void> {
  await session.execute({ sql, parameters, rowsMax: 0 });
}

const bytesOf = (cell: Cell | undefined): Uint8Array =>
  cell instanceof Uint8Array ? cell : new Uint8Array();

const userOfRow = (row: readonly Cell[]): StoredUser => ({
  name: String(row[0]),
  nativeHash: bytesOf(row[1]),
  sha2Hash: bytesOf(row[2]),
  scram: {
    salt: bytesOf(row[3]),
    iterations: Number(row[4]),
    storedKey: bytesOf(row[5]),
    serverKey: bytesOf(row[6]),
  },
  privileges: parsePrivileges(String(row[7])),
  isHostKnown: String(row[7]).endsWith(hostKnownMark),
  locked: (Number(row[8]) & ~lockBits.withoutTls) !== 0,
  requiresTls: (Number(row[8]) & lockBits.withoutTls) !== 0,
});
