/**
 * A statement whose table changes between its translation and its execution. Real engine, real log, real
 * clients.
 */
import type { Connection } from 'mysql2/promise';
import { beforeEach, expect, test, vi } from 'vitest';
import { TenantSession } from '../../../src/tenant/main/engine-session.ts';
import { rowsOf, useSqlClients } from '../../support/sql-clients.ts';

const { connect, site } = useSqlClients();
const addIds = 'ALTER TABLE item MODIFY id INT AUTO_INCREMENT';
const insert = 'INSERT INTO item VALUES (0, 7)';
const toEnum = "ALTER TABLE word MODIFY text ENUM('9', '10')";
const sorted = 'SELECT text FROM word ORDER BY text';
let other: Connection;

beforeEach(async () => {
  other = await connect({ multipleStatements: true });
  await other.query(`DROP TABLE IF EXISTS item, word;
    CREATE TABLE item (id INT PRIMARY KEY, n INT); CREATE TABLE word (text VARCHAR(9)); INSERT INTO word VALUES ('9'), ('10');
    DELETE FROM item; SELECT * FROM word ORDER BY text`);
  return () => vi.restoreAllMocks();
});

/** Runs `change` just before the engine gets a statement that `matches`, the first `times` times. */
function changeBefore(matches: RegExp, change: (count: number) => string, times = 1): void {
  const execute = Reflect.get(TenantSession.prototype, 'execute');
  let [count, isChanging] = [0, false];
  vi.spyOn(TenantSession.prototype, 'execute').mockImplementation(async function (request) {
    if (!isChanging && count < times && matches.test(request.sql)) {
      isChanging = true;
      await other.query(change(count++));
      isChanging = false;
    }
    return execute.call(this, request);
  });
}

test.each([
  ['with autocommit', []],
  ['without autocommit', ['SET autocommit = 0']],
  ['at READ COMMITTED', ['SET TRANSACTION ISOLATION LEVEL READ COMMITTED', 'BEGIN']],
  ['at REPEATABLE READ', ['SET TRANSACTION ISOLATION LEVEL REPEATABLE READ', 'BEGIN', 'SELECT * FROM word']],
  ['in an optimistic transaction', ['SET ob_optimistic_transactions = ON', 'BEGIN']],
])('a write %s that waits behind a schema change uses the new schema', async (_, statements) => {
  const [client, changing] = [await connect(), await connect()];
  for (const sql of statements) await client.query(sql);
  await other.query('BEGIN');
  const changed = changing.query(addIds);
  await expect.poll(() => site().engine.writers.length).toBe(1);
  const written = client.query(insert);
  await expect.poll(() => site().engine.writers.length).toBe(2);
  await Promise.all([other.query('ROLLBACK'), changed]);
  expect((await written)[0]).toMatchObject({ insertId: 1, warningStatus: 0 });
  await client.query('COMMIT');
  expect(await rowsOf(other, 'SELECT * FROM item')).toEqual([[1, 7]]);
});

test('so does a prepared write', async () => {
  const statement = await (await connect()).prepare('INSERT INTO item VALUES (?, 7)');
  changeBefore(/^INSERT/, () => addIds);
  await statement.execute([0]);
  await statement.execute([0]);
  expect(await rowsOf(other, 'SELECT id FROM item')).toEqual([[1], [2]]);
});

test.each([sorted, 'SELECT SQL_CALC_FOUND_ROWS text FROM word ORDER BY text LIMIT 2'])(
  'a read uses the new schema: %s',
  async sql => {
    const client = await connect();
    await other.query(toEnum);
    expect(await rowsOf(client, sql)).toEqual([['9'], ['10']]);
    changeBefore(/^(?!.*count).*word.*ORDER BY/i, () => 'ALTER TABLE word MODIFY text VARCHAR(9)');
    expect(await rowsOf(client, sql)).toEqual([['10'], ['9']]);
  },
);

test('a write that is translated again keeps the types of its parameters', async () => {
  await other.query("SET ob_sql_dialect = 'sqlite'; CREATE TABLE untyped (v); SET ob_sql_dialect = 'mysql'");
  const client = await connect();
  changeBefore(/^INSERT/, () => 'ALTER TABLE untyped ADD n INT');
  await client.execute('INSERT INTO untyped (v) VALUES (?)', [1]);
  expect(await rowsOf(other, 'SELECT typeof(v) FROM untyped')).toEqual([['real']]);
});

test('a snapshot uses its own schema, not the one that other sessions have loaded since', async () => {
  const client = await connect();
  await client.query('START TRANSACTION WITH CONSISTENT SNAPSHOT');
  await other.query(`${toEnum}; ${sorted}`);
  expect(await rowsOf(client, sorted)).toEqual([['10'], ['9']]);
});

test('changes to other tables cannot keep a statement from running', async () => {
  const client = await connect();
  changeBefore(/^INSERT/, count => `CREATE TABLE spare${count} (id INT)`, Infinity);
  await client.query(insert);
  expect(await rowsOf(other, 'SELECT * FROM item')).toEqual([[0, 7]]);
});

test('a statement whose own table keeps changing fails, and changes nothing', async () => {
  const client = await connect();
  changeBefore(/^INSERT/, count => `CREATE INDEX by_n${count} ON item (n)`, Infinity);
  await expect(client.query(insert)).rejects.toMatchObject({ errno: 1412 });
  expect(await rowsOf(other, 'SELECT * FROM item')).toEqual([]);
});
