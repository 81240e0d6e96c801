/**
 * Every item of session state, across a reset, a change of user, a move by the proxy, and a read on a
 * replica.
 */
import { type Connection, createConnection } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { scrambleOf } from '../../support/scramble.ts';
import { command } from '../../../src/mysql/wire-constants.ts';
import { effectiveVariables } from '../../../src/sql/dialect/session/variables.ts';
import { counterItems, snapshotItems } from '../../../src/sql/session-items.ts';
import { writePragmas } from '../../../src/tenant/write-pragmas.ts';
import { rootPassword } from '../../support/front-end.ts';
import { serverOf, startProxyFor, startServer } from '../../support/leader-and-replica.ts';
import { isOk, readResult, WireClient } from '../../support/mysql-wire.ts';
import { rowOf } from '../../support/test-proxy.ts';
import type { WholeFrontEnd } from '../../support/whole-front-end.ts';

let a: WholeFrontEnd;
let b: WholeFrontEnd;
beforeAll(async () => {
  [a, b] = await Promise.all([startServer('a'), startServer('b')]);
});
afterAll(() => Promise.all([a.stop(), b.stop()]));

const login = { user: 'root@acme', password: rootPassword };

interface Case {
  readonly item: string;
  readonly name: string;
  set(client: Connection): Promise<unknown>;
  read(client: Connection): Promise<unknown>;
  readonly survivesReset?: true;
  /** What `read` gives after a move, if not what was set. */
  readonly moved?: unknown;
  /** The leader serves the session's reads. */
  readonly staysOnLeader?: true;
  /** Any statement replaces it, so `read` must be the one that a replica serves. */
  readonly isOfLastStatement?: true;
}

/** The first value of a statement's result, or its error. */
const valueOf = (client: Connection, sql: string): Promise<unknown> =>
  rowOf(client, sql).then(
    row => row?.[0] ?? null,
    ({ errno, message }) => /OBS_\w+/.exec(message)?.[0] ?? errno,
  );

function sqlCase(item: string, sets: string, reads: string, more: Partial<Case> = {}): Case {
  const set = async (client: Connection): Promise<void> => {
    for (const sql of sets.split('; ')) await client.query(sql);
  };
  return { item, name: sets, set, read: client => valueOf(client, reads), ...more };
}

const variables = {
  autocommit: '0',
  character_set_client: 'latin1',
  character_set_connection: 'latin1',
  character_set_results: 'latin1',
  collation_connection: 'utf8mb4_unicode_520_ci',
  default_week_format: '3',
  foreign_key_checks: '0',
  group_concat_max_len: '70',
  identity: '7',
  innodb_lock_wait_timeout: '7',
  interactive_timeout: '700',
  last_insert_id: '7',
  max_execution_time: '70000',
  ob_optimistic_transactions: '1',
  ob_query_timeout: '70000000',
  ob_read_consistency: "'WEAK'",
  ob_refuse_differences: '0',
  sql_mode: "'ANSI_QUOTES'",
  sql_safe_updates: '1',
  sql_select_limit: '7',
  time_zone: "'+02:00'",
  transaction_isolation: "'READ-COMMITTED'",
  transaction_read_only: '1',
  tx_isolation: "'READ-COMMITTED'",
  tx_read_only: '1',
  wait_timeout: '700',
};
const pragmas = [...writePragmas, 'query_only', 'busy_timeout'].map(name => [name, 1]);
const inSqlite = "SET ob_sql_dialect = 'sqlite'";

const isInTransaction = async (client: Connection): Promise<boolean> =>
  (((await client.query('SET @unused = 1'))[0] as { serverStatus: number }).serverStatus & 1) !== 0;
const statements = new WeakMap<Connection, { execute(values: unknown[]): Promise<unknown[]> }>();

const cases: readonly Case[] = [
  ...Object.entries(variables).map(([name, value]) =>
    sqlCase(
      'assignments',
      `SET ${name} = ${value}`,
      `SELECT @@${name}`,
      name === 'autocommit' ? { staysOnLeader: true } : {},
    ),
  ),
  ...[...pragmas, ['foreign_keys', 0]].map(([name, value]) =>
    sqlCase('assignments', `${inSqlite}; PRAGMA ${name} = ${value}`, `PRAGMA ${name}`, {
      read: async client => (await client.query(inSqlite), valueOf(client, `PRAGMA ${name}`)),
      // A read is a transaction, whose end turns it off.
      ...(name === 'defer_foreign_keys' && { isOfLastStatement: true }),
    }),
  ),
  sqlCase('assignments', inSqlite, "SELECT 'a' || 'b' FROM server"),
  sqlCase('assignments', "SET time_zone = '+03:00'", 'SELECT HOUR(FROM_UNIXTIME(0)) FROM server'),
  sqlCase('assignments', 'SET @user = 1', 'SELECT @user FROM server'),
  sqlCase('assignments', 'SET TRANSACTION READ ONLY', 'DELETE FROM log WHERE 0', { isOfLastStatement: true }),
  sqlCase('names', 'USE acme', 'SELECT DATABASE() FROM server', { survivesReset: true }),
  sqlCase('warnings', 'SET @a = 1; SET net_write_timeout = 9', 'SHOW COUNT(*) WARNINGS', {
    isOfLastStatement: true,
  }),
  sqlCase('deferred', 'SET TRANSACTION ISOLATION LEVEL READ COMMITTED; BEGIN', '', {
    read: isInTransaction,
    staysOnLeader: true,
  }),
  sqlCase('holdsLocks', "DO GET_LOCK('item', 60)", 'SELECT RELEASE_ALL_LOCKS()', {
    moved: 'OBS_SQL_LOCKS_LOST',
    staysOnLeader: true,
  }),
  sqlCase('lastInsertId', "INSERT INTO log (entry) VALUES ('id')", 'SELECT LAST_INSERT_ID() > 0 FROM server'),
  sqlCase('rowCount', "INSERT INTO log (entry) VALUES ('a'), ('b')", 'SELECT ROW_COUNT() = 2 FROM server', {
    isOfLastStatement: true,
  }),
  sqlCase('foundRows', 'SELECT 1 UNION SELECT 2', 'SELECT FOUND_ROWS() = 2 FROM server', {
    isOfLastStatement: true,
  }),
  {
    item: 'prepared',
    name: 'a prepared statement',
    set: async client => statements.set(client, await client.prepare('SELECT ? AS given FROM server')),
    read: async client =>
      statements
        .get(client)
        ?.execute(['x'])
        .then(
          ([rows]) => rows,
          () => undefined,
        ),
  },
];

test('every item and every variable that has an effect is tested', () => {
  expect(new Set([...cases.map(({ item }) => item), 'multiStatements', 'hasSeenOk'])).toEqual(
    new Set(Object.keys({ ...snapshotItems, ...counterItems })),
  );
  expect(new Set(Object.keys(variables))).toEqual(effectiveVariables);
});

async function connectDirectly(more = {}): Promise<Connection> {
  const client = await createConnection({ host: '127.0.0.1', port: a.port, ...login, ...more });
  onTestFinished(() => client.destroy());
  return client;
}

test.each(cases)(
  '$item: $name',
  async ({ set, read, survivesReset, moved, staysOnLeader, isOfLastStatement }) => {
    const direct = await connectDirectly();
    const initial = await read(direct);
    await set(direct);
    expect(await read(await connectDirectly()), 'in another session').toEqual(initial);
    const changed = await read(direct);
    expect(changed).not.toEqual(initial);

    const proxy = await startProxyFor(a, b);
    const proxied = await proxy.root();
    for (const client of [direct, proxied]) {
      await client.reset();
      await set(client);
      await client.reset();
      expect(await read(client), 'after a reset').toEqual(survivesReset ? changed : initial);
      await set(client);
      await client.changeUser(login);
      expect(await read(client), 'after a change of user').toEqual(initial);
    }

    const reader = await proxy.root();
    await proxy.untilSplit(reader);
    await set(reader);
    await proxy.catchUp();
    if (!isOfLastStatement) expect(await serverOf(reader)).toBe(staysOnLeader ? 'a' : 'b');
    expect(await read(reader), 'with split reads').toEqual(changed);

    await proxied.reset();
    await set(proxied);
    await proxy.changeLeader();
    expect(await read(proxied), 'after a move').toEqual(moved ?? changed);
  },
);

test('multiStatements: COM_SET_OPTION survives a split read, a reset and a move, but not a change of user', async () => {
  const proxy = await startProxyFor(a, b);
  const client = new WireClient(proxy.port);
  await client.login(login.user, rootPassword);
  const send = (code: number, ...parts: (Buffer | string)[]) => (
    client.command(code, ...parts), client.next()
  );
  const runsSeveral = async (): Promise<boolean> =>
    isOk(await send(command.query, 'SET @a = 1; SET @b = 2')) && isOk(await client.next());
  expect(await runsSeveral()).toBe(false);
  await send(command.setOption, Buffer.of(0, 0));
  const readServer = async (): Promise<string> => {
    await proxy.catchUp();
    // The column count, its column, the row and the end.
    const result = [await send(command.query, 'SELECT name FROM server')];
    while (result.length < 4) result.push(await client.next());
    return String(readResult(result, 'text').rows);
  };
  await expect.poll(readServer).toBe('b');
  expect(await runsSeveral()).toBe(true);
  await send(command.resetConnection);
  await proxy.changeLeader();
  expect(await runsSeveral()).toBe(true);
  const challenge = (await send(command.changeUser, 'root@acme\0\0\0'))?.payload.subarray(-21, -1);
  client.send(scrambleOf('mysql_native_password', challenge, rootPassword), 2);
  expect(isOk(await client.next())).toBe(true);
  expect(await runsSeveral()).toBe(false);
});

test('holdsLocks: a table lock ends at a reset, keeps reads on the leader, and is reported lost after a move', async () => {
  const proxy = await startProxyFor(a, b);
  const [client, other] = [await proxy.root(), await connectDirectly()];
  await proxy.untilSplit(client);
  await client.query('LOCK TABLES log WRITE');
  await client.reset();
  await other.query('DELETE FROM log WHERE 0');
  await client.query('LOCK TABLES log WRITE');
  await proxy.catchUp();
  expect(await serverOf(client)).toBe('a');
  proxy.relay.cut();
  await expect.poll(() => valueOf(client, 'SELECT 1')).toBe('OBS_SQL_LOCKS_LOST');
  await other.query('DELETE FROM log WHERE 0');
});

test('hasSeenOk: a driver that obeys late stays trusted after a split read and a move', async () => {
  const proxy = await startProxyFor(a, b);
  const client = await proxy.root({ connectAttributes: { _client_name: 'pymysql' } });
  await proxy.untilSplit(client);
  await client.query(inSqlite);
  const text = "SELECT name || '\\n' FROM server";
  expect(await valueOf(client, text)).toBe('b\\n');
  await proxy.changeLeader();
  expect(await valueOf(client, "SELECT '\\n'")).toBe('\\n');
});

describe.each(['server', 'proxy'])('COM_CHANGE_USER at the %s', where => {
  test.each([
    ['latin1_swedish_ci', 'utf8mb4_general_ci', 'utf8mb4'],
    ['utf8mb4_general_ci', 'latin1_swedish_ci', 'latin1'],
    // Its number needs two bytes, and the lower one alone is latin1's.
    ['latin1_swedish_ci', 'utf8mb4_sv_0900_ai_ci', 'utf8mb4'],
  ])('from %s to %s sets the character set, which a reset keeps', async (from, charset, name) => {
    const proxy = await startProxyFor(a, b);
    const client = await (where === 'proxy' ? proxy.root : connectDirectly)({ charset: from });
    await client.changeUser({ ...login, charset });
    const text = "SELECT UPPER('é'), 'é', @@character_set_client";
    expect(await rowOf(client, text)).toEqual(['É', 'é', name]);
    await client.reset();
    if (where === 'proxy') await proxy.changeLeader();
    expect(await rowOf(client, text)).toEqual(['É', 'é', name]);
  });
});
