/** LAST_INSERT_ID, with a value and without, by MySQL's protocol, over a real engine. */
import { createConnection, type Connection, type ResultSetHeader, type RowDataPacket } from 'mysql2/promise';
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from 'vitest';
import { rootPassword } from '../../support/front-end.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../../support/whole-front-end.ts';

let server: WholeFrontEnd;
let client: Connection;
const connections: Connection[] = [];

beforeAll(async () => {
  server = await startWholeFrontEnd();
});
beforeEach(async () => {
  client = await connect();
  await client.query('DROP TABLE IF EXISTS seq');
  await client.query('DROP TABLE IF EXISTS word');
  await client.query('CREATE TABLE seq (id BIGINT NOT NULL)');
  await client.query('CREATE TABLE word (id INT AUTO_INCREMENT PRIMARY KEY, w VARCHAR(9) UNIQUE)');
  await client.query('INSERT INTO seq VALUES (100)');
});
afterEach(() => {
  for (const connection of connections.splice(0)) connection.destroy();
});
afterAll(() => server.stop());

async function connect(): Promise<Connection> {
  const connection = await createConnection({
    host: '127.0.0.1',
    port: server.port,
    user: 'root@acme',
    password: rootPassword,
  });
  connections.push(connection);
  return connection;
}

const next = 'UPDATE seq SET id = LAST_INSERT_ID(id + 1)';

const lastOf = async (connection: Connection): Promise<unknown> => {
  const [rows] = await connection.query<RowDataPacket[]>('SELECT LAST_INSERT_ID() AS id');
  return rows[0]?.['id'];
};

test('a sequence gives each session its own number, however many ask at once', async () => {
  const clients = await Promise.all(Array.from({ length: 8 }, connect));
  const given: number[] = [];
  for (let round = 0; round < 5; round++) {
    const answers = await Promise.all(
      clients.map((each, index) =>
        index % 2 === 0 ? each.query<ResultSetHeader>(next) : each.execute<ResultSetHeader>(next),
      ),
    );
    const ids = answers.map(([{ insertId }]) => insertId);
    expect(await Promise.all(clients.map(lastOf))).toEqual(ids);
    given.push(...ids);
  }
  expect(given.sort((a, b) => a - b)).toEqual(Array.from({ length: 40 }, (_, index) => 101 + index));
});

test('a transaction remembers as well, and a later statement without a value changes nothing', async () => {
  await client.beginTransaction();
  await client.query(next);
  await client.query('UPDATE seq SET id = id + 1');
  await client.commit();
  expect(await lastOf(client)).toBe(101);
  await client.query('UPDATE seq SET id = LAST_INSERT_ID(0)');
  expect(await lastOf(client)).toBe(0);
});

test('INSERT … ON DUPLICATE KEY UPDATE tells the id of the row that was there', async () => {
  const add = async (...words: string[]): Promise<number> => {
    const rows = words.map(() => '(?)').join();
    const sql = `INSERT INTO word (w) VALUES ${rows} ON DUPLICATE KEY UPDATE id = LAST_INSERT_ID(id)`;
    return (await client.execute<ResultSetHeader>(sql, words))[0].insertId;
  };
  expect(await add('a', 'b')).toBe(1);
  expect(await add('c')).toBe(3);
  expect(await add('a')).toBe(1);
  expect(await lastOf(client)).toBe(1);
  // The row that was not inserted has taken 4, as in MySQL.
  expect(await add('d')).toBe(5);
});

test('an upsert tells the id of its own row, whatever another client has inserted meanwhile', async () => {
  const lastIds: unknown[] = [];
  const other = await connect();
  await client.query('CREATE TABLE tally (id INT AUTO_INCREMENT PRIMARY KEY, w VARCHAR(9) UNIQUE, n INT)');
  const add = async (...words: string[]): Promise<number> => {
    await other.query('DELETE FROM word');
    await other.query("INSERT INTO word VALUES (900, 'x')");
    const rows = words.map(() => '(?, 1)').join();
    const sql = `INSERT INTO tally (w, n) VALUES ${rows} ON DUPLICATE KEY UPDATE n = n + VALUES(n)`;
    const [{ insertId }] = await client.execute<ResultSetHeader>(sql, words);
    lastIds.push(await lastOf(client));
    return insertId;
  };
  expect(await add('a', 'b')).toBe(1);
  expect([await add('a'), await add('b')]).toEqual([1, 2]);
  expect(await add('a', 'b')).toBe(2);
  // The rows that were there took 3 to 6; of several rows the first new one is told.
  expect(await add('c', 'a')).toBe(7);
  expect(await add('a', 'b', 'd', 'a', 'e')).toBe(11);
  // An upsert that only updates leaves LAST_INSERT_ID().
  expect(lastIds).toEqual([1, 1, 1, 1, 7, 11]);
  const [rows] = await client.query<RowDataPacket[]>('SELECT id, n FROM tally ORDER BY id');
  expect(rows.map(({ id, n }) => [id, n])).toEqual([
    [1, 6],
    [2, 4],
    [7, 1],
    [11, 1],
    [13, 1],
  ]);
});

test('an upsert of several rows tells the first new one, also where the client binds its ids', async () => {
  await client.query('CREATE TABLE stock (id INT AUTO_INCREMENT PRIMARY KEY, k VARCHAR(9) UNIQUE, n INT)');
  await client.query("INSERT INTO stock VALUES (5, 'a', 0)");
  const lastIds: unknown[] = [];
  const save = async (...rows: readonly (readonly [number | null, string])[]): Promise<unknown> => {
    const values = rows.map(() => '(?, ?, 1)').join();
    const sql = `INSERT INTO stock (id, k, n) VALUES ${values} ON DUPLICATE KEY UPDATE n = VALUES(n)`;
    const [{ insertId }] = await client.execute<ResultSetHeader>(sql, rows.flat());
    lastIds.push(await lastOf(client));
    return insertId;
  };
  // The row that was there has taken 6.
  expect(await save([null, 'a'], [null, 'b'])).toBe(7);
  expect(await save([5, 'a'], [null, 'c'])).toBe(8);
  expect(await save([null, 'd'], [7, 'b'], [null, 'e'])).toBe(9);
  expect(await save([5, 'a'], [null, 'b'], [null, 'f'])).toBe(12);
  await client.query('UPDATE stock SET n = 0');
  expect(await save([5, 'a'], [7, 'b'])).toBe(7);
  expect(lastIds).toEqual([7, 8, 9, 12, 12]);
  const [rows] = await client.query<RowDataPacket[]>('SELECT id, k FROM stock ORDER BY id');
  expect(rows.map(({ id, k }) => `${id}${k}`).join()).toBe('5a,7b,8c,9d,10e,12f');
});

test('an INSERT into a table that generates no ids leaves the last one, and tells none', async () => {
  const add = async (sql: string): Promise<number> => (await client.query<ResultSetHeader>(sql))[0].insertId;
  await client.query('CREATE TABLE item (word_id INT, what TEXT)');
  await client.query("INSERT INTO word VALUES (100, 'a'), (NULL, 'b')");
  expect(await add("INSERT INTO word (w) VALUES ('c')")).toBe(102);
  const item = "INSERT INTO item VALUES (LAST_INSERT_ID(), 'a')";
  expect([await add(item), await add(item)]).toEqual([0, 0]);
  expect(await add("WITH x AS (SELECT 'b' AS w) INSERT INTO item SELECT LAST_INSERT_ID(), w FROM x")).toBe(0);
  expect((await client.execute<ResultSetHeader>(item))[0].insertId).toBe(0);
  const [rows] = await client.query<RowDataPacket[]>('SELECT word_id FROM item');
  expect(rows.map(row => row['word_id'])).toEqual([102, 102, 102, 102]);
  expect(await add("WITH x AS (SELECT 'd' AS w) INSERT INTO word (w) SELECT w FROM x")).toBe(103);
});

test('an id that the client gives is told to it, and leaves LAST_INSERT_ID alone', async () => {
  const insertId = async (sql: string, ...values: unknown[]): Promise<unknown> => {
    const [query] = await client.query<ResultSetHeader>(sql, values);
    return query.insertId;
  };
  const executed = async (sql: string, ...values: (number | string | null)[]): Promise<unknown> =>
    (await client.execute<ResultSetHeader>(sql, values))[0].insertId;
  expect(await insertId("INSERT INTO word (w) VALUES ('a')")).toBe(1);
  expect(await insertId("INSERT INTO word (id, w) VALUES (55, 'b')")).toBe(55);
  expect(await insertId("INSERT INTO word VALUES (57, 'c'), (56, 'd')")).toBe(56);
  expect(await insertId("INSERT INTO word SET w = 'e', id = 58")).toBe(58);
  const both = 'INSERT INTO word (w, id) VALUES (?, ?), (?, ?)';
  expect(await executed(both, 'g', 102, 'h', 103)).toBe(103);
  expect(await executed('REPLACE INTO word VALUES (?, ?)', 103, 'h')).toBe(103);
  expect(await lastOf(client)).toBe(1);
  // NULL, 0 and DEFAULT generate an id.
  expect(await executed(both, 'i', null, 'j', 0)).toBe(104);
  expect(await lastOf(client)).toBe(104);
  expect(await executed(both, 'k', 200, 'l', null)).toBe(201);
  expect(await lastOf(client)).toBe(201);
  expect(await insertId("INSERT INTO word VALUES (0, 'm'), (DEFAULT, 'n'), (NULL, 'o')")).toBe(202);
  expect(await insertId("INSERT INTO word SELECT NULL, CONCAT(w, 'p') FROM word WHERE id < 57")).toBe(205);
  expect(await lastOf(client)).toBe(205);
  const upsert = `${both} ON DUPLICATE KEY UPDATE w = VALUES(w)`;
  expect(await executed(upsert, 'q', 300, 'r', 301)).toBe(301);
  expect(await lastOf(client)).toBe(205);
  expect(await executed(upsert, 'r', 301, 's', 400)).toBe(400);
});

test('an id that an expression leaves to the table is remembered', async () => {
  const add = async (sql: string, ...values: (number | string | null)[]): Promise<unknown> => {
    const [{ insertId }] = await client.execute<ResultSetHeader>(sql, values);
    expect(await lastOf(client)).toBe(insertId);
    return insertId;
  };
  await client.query('SET @id = NULL');
  expect(await add("INSERT INTO word VALUES (5, 'a'), (NULL, 'b')")).toBe(6);
  expect(await add('INSERT INTO word (id, w) VALUES (NULLIF(?, 0), ?)', 0, 'c')).toBe(7);
  expect(await add("INSERT INTO word SET id = IF(? = 0, NULL, ?), w = 'd'", 0, 0)).toBe(8);
  expect(await add("INSERT INTO word VALUES (@id, 'e')")).toBe(9);
  expect(await add("INSERT INTO word VALUES ((NULL), 'f'), ((NULL), 'g')")).toBe(10);
  expect(await add("INSERT INTO word SELECT ?, 'h'", null)).toBe(12);
  expect(await add("INSERT INTO word SELECT * FROM (SELECT NULL, 'i') x")).toBe(13);
  expect(await add("INSERT INTO word SELECT DISTINCT NULL, CONCAT(w, 'j') FROM word WHERE id < 7")).toBe(14);
  expect(await add("INSERT INTO word (w) VALUES ('k')")).toBe(16);
  await client.query("INSERT INTO word VALUES (-1, 'l')");
  expect(await lastOf(client)).toBe(16);
  const [{ insertId }] = await client.query<ResultSetHeader>("INSERT INTO word SELECT 105, 'm'");
  expect([insertId, await lastOf(client)]).toEqual([105, 16]);
});

test('INSERT IGNORE tells the first id that a row has', async () => {
  await client.query(
    'CREATE TABLE mood (id INT AUTO_INCREMENT PRIMARY KEY, w VARCHAR(9) UNIQUE, m INT CHECK (m <> 2))',
  );
  await client.query("INSERT INTO mood (w) VALUES ('b')");
  const add = async (...words: string[]): Promise<readonly number[]> => {
    const rows = words.map(() => '(?)').join();
    const sql = `INSERT IGNORE INTO mood (w) VALUES ${rows}`;
    const [{ affectedRows, insertId }] = await client.execute<ResultSetHeader>(sql, words);
    return [affectedRows, insertId];
  };
  expect(await add('a', 'b', 'c')).toEqual([2, 2]);
  expect(await add('a', 'b')).toEqual([0, 0]);
  expect(await lastOf(client)).toBe(2);
  const [ids] = await client.query<RowDataPacket[]>('SELECT id, w FROM mood ORDER BY id');
  expect(ids.map(({ id, w }) => [id, w])).toEqual([
    [1, 'b'],
    [2, 'a'],
    [4, 'c'],
  ]);
  await client.query('BEGIN');
  const [copied] = await client.query<ResultSetHeader>(
    "INSERT IGNORE INTO mood (w, m) SELECT w, 1 FROM mood UNION ALL SELECT 'd', 2 UNION ALL SELECT 'e', 1 UNION ALL SELECT 'a', 1 UNION ALL SELECT 'f', 1",
  );
  await client.query('COMMIT');
  const [[row]] = await client.query<RowDataPacket[]>("SELECT id FROM mood WHERE w = 'e'");
  expect([copied.affectedRows, copied.insertId]).toEqual([2, row?.['id']]);
  expect(await lastOf(client)).toBe(copied.insertId);
});

test('INSERT IGNORE with bound ids reports the first generated id that a row has', async () => {
  await client.query('CREATE TABLE bound (id INT AUTO_INCREMENT PRIMARY KEY, w VARCHAR(9) UNIQUE)');
  await client.query("INSERT INTO bound (w) VALUES ('taken')");
  const reportedRow = async (...values: (string | number | null)[]): Promise<unknown> => {
    const sql = "INSERT IGNORE INTO bound VALUES (?, ?), (?, 'taken'), (?, ?)";
    const [{ insertId }] = await client.execute<ResultSetHeader>(sql, values);
    const [[row]] = await client.query<RowDataPacket[]>(`SELECT w FROM bound WHERE id = ${insertId}`);
    return row?.['w'];
  };
  expect(await reportedRow(null, 'a', null, null, 'b')).toBe('a');
  expect(await reportedRow(0, 'c', '0', null, 'd')).toBe('c');
  expect(await reportedRow('50', 'e', null, null, 'f')).toBe('f');
  expect(await reportedRow(null, 'g', null, 60, 'h')).toBe('g');
  const last = await lastOf(client);
  expect(await reportedRow(70, 'i', 71, 72, 'j')).toBe('j');
  expect(await reportedRow(null, 'a', null, null, 'b')).toBeUndefined();
  expect(await lastOf(client)).toBe(last);
  const ids = Array.from({ length: 2_000 }, (_, at) => 101 + at);
  const many = `INSERT IGNORE INTO bound (id) VALUES ${ids.map(() => '(?)').join()}`;
  expect((await client.execute(many, ids))[0]).toMatchObject({ affectedRows: 2_000, insertId: 2_100 });
});

test('a key that SQLite fills tells its ids where the INSERT leaves it out', async () => {
  const add = async (sql: string): Promise<number> => (await client.query<ResultSetHeader>(sql))[0].insertId;
  await client.query('CREATE TABLE memo (id INTEGER PRIMARY KEY, note VARCHAR(9) UNIQUE)');
  expect(await add("INSERT INTO memo (note) VALUES ('hello')")).toBe(1);
  expect(await lastOf(client)).toBe(1);
  expect(await add("INSERT INTO memo SET note = 'a'")).toBe(2);
  expect(await add('INSERT INTO memo VALUES ()')).toBe(3);
  expect(await add("INSERT INTO memo (note) VALUES ('b'), ('c')")).toBe(4);
  expect(await add("INSERT INTO memo (note) VALUES ('a') ON DUPLICATE KEY UPDATE note = 'd'")).toBe(2);
  expect(await add("INSERT INTO memo (ID, note) VALUES (70, 'e')")).toBe(0);
  expect(await add("INSERT INTO memo SET note = 'f', id = 71")).toBe(0);
  expect(await add("INSERT INTO memo VALUES (72, 'g')")).toBe(0);
  expect(await add("INSERT INTO memo VALUES (0, 'h')")).toBe(0);
  expect(await lastOf(client)).toBe(4);
  await client.query('CREATE TABLE pair (a INT, b INT DEFAULT 1, PRIMARY KEY (a, b))');
  expect(await add('INSERT INTO pair (a) VALUES (5)')).toBe(0);
});

test('a prepared INSERT tells ids as soon as its table generates them, and no longer than that', async () => {
  const insert = 'INSERT INTO changing (w) SELECT w FROM word WHERE w = ?';
  const add = async (): Promise<number> => (await client.execute<ResultSetHeader>(insert, ['a']))[0].insertId;
  await client.query("INSERT INTO word VALUES (7, 'a')");
  await client.query('CREATE TABLE changing (id INT PRIMARY KEY AUTO_INCREMENT, w TEXT)');
  await client.query('CREATE TABLE plain (w TEXT)');
  expect([await add(), await add()]).toEqual([1, 2]);
  await client.query('ALTER TABLE changing RENAME TO generating');
  await client.query('ALTER TABLE plain RENAME TO changing');
  expect([await add(), await add()]).toEqual([0, 0]);
  await client.query('ALTER TABLE changing RENAME TO plain');
  await client.query('ALTER TABLE generating RENAME TO changing');
  expect(await add()).toBe(3);
});
