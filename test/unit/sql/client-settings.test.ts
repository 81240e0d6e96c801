/** Settings of a client: each has its effect, gives a warning, or is refused. */
import { expect, test } from 'vitest';
import { characterSet } from '../../../src/mysql/character-sets.ts';
import { rowsOf, useSqlClients } from '../../support/sql-clients.ts';

const { connect } = useSqlClients();

test('the text of a latin1 client is stored as UTF-8, and read back as latin1', async () => {
  const client = await connect({ charset: 'latin1' });
  await client.query('CREATE TABLE words (s VARCHAR(9))');
  await client.query("INSERT INTO words VALUES ('café'), ('Ã©')");
  await client.execute('INSERT INTO words VALUES (?)', ['über']);
  const words = [['café'], ['Ã©'], ['über']];
  expect(await rowsOf(await connect(), 'SELECT s FROM words')).toEqual(words);
  expect(await rowsOf(client, 'SELECT s FROM words')).toEqual(words);
});

test('a latin1 client may send several statements, and parameters, after a name beyond ASCII', async () => {
  const client = await connect({ charset: 'latin1', multipleStatements: true });
  await client.query('CREATE TABLE töpfe (größe INT); INSERT INTO töpfe VALUES (7)');
  expect((await client.execute('UPDATE töpfe SET größe = ?', [8]))[0]).toMatchObject({ affectedRows: 1 });
});

test("a literal is refused if the connection's character set lacks one of its characters", async () => {
  const client = await connect();
  await client.query('SET character_set_connection = latin1');
  await expect(client.query("SELECT 'é'")).resolves.toBeDefined();
  await expect(client.query("SELECT 'я'")).rejects.toThrow('SET NAMES utf8mb4');
});

test('latin1 is Windows-1252', () => {
  const latin1 = characterSet('latin1');
  expect(latin1?.decode(Uint8Array.of(0x80))).toBe('€');
  expect(latin1?.encode('€😀')).toEqual(Uint8Array.of(0x80, 0x3f));
});

test("a latin1 client's text is refused where its bytes count, and nowhere else", async () => {
  const client = await connect({ charset: 'latin1' });
  await client.query('CREATE TABLE raw (b BLOB, s TEXT)');
  for (const sql of [
    "INSERT INTO raw (b) VALUES ('é')",
    "INSERT INTO raw (b) SELECT CONCAT('é', 'a')",
    "SELECT MD5('é')",
  ])
    await expect(client.query(sql), sql).rejects.toThrow('beyond ASCII');
  await expect(client.query("SELECT _binary 'é'")).rejects.toThrow('Invalid latin1');
  await expect(client.execute('INSERT INTO raw (b) VALUES (?)', ['é'])).rejects.toThrow('beyond ASCII');
  await client.query("INSERT INTO raw VALUES ('a\\0', 'é\\0')");
  await client.execute('INSERT INTO raw (b) VALUES (?)', [Buffer.of(0xe9)]);
  await expect(client.query("UPDATE raw SET b = 'é' WHERE s IS NULL")).rejects.toThrow('beyond ASCII');
  await expect(client.query("DELETE FROM raw WHERE b = 'é'")).rejects.toThrow('beyond ASCII');
  expect(await rowsOf(client, 'SELECT HEX(b), s FROM raw')).toEqual([
    ['6100', 'é\0'],
    ['E9', null],
  ]);
});

test('a character set that cannot be converted is refused', async () => {
  for (const setting of ['NAMES gbk', 'character_set_connection = utf16', 'collation_connection = gbk_bin'])
    await expect((await connect()).query(`SET ${setting}`)).rejects.toMatchObject({ errno: 1115 });
  for (const charset of ['gbk', 'gbk_bin', 'greek_general_ci']) {
    await expect(connect({ charset })).rejects.toMatchObject({ errno: 1115 });
    await expect((await connect()).changeUser({ charset })).rejects.toMatchObject({ errno: 1115 });
  }
});

test.each([
  ['latin1_german1_ci', 'latin1', 'é', 'C3A9'],
  ['cp1251_bin', 'cp1251', 'я', 'D18F'],
  ['utf8_bin', 'utf8mb3', 'я', 'D18F'],
])('a login with %s has the character set %s', async (charset, set, text, stored) => {
  const client = await connect({ charset });
  await client.query(`CREATE TABLE ${charset}_text (s VARCHAR(9))`);
  await client.query(`INSERT INTO ${charset}_text VALUES ('${text}')`);
  const sets = '@@character_set_client, @@character_set_connection, @@character_set_results';
  expect(await rowsOf(client, `SELECT s, HEX(s), ${sets} FROM ${charset}_text`)).toEqual([
    [text, stored, set, set, set],
  ]);
});

test('a mistyped collation is refused, and leaves the connection as it was', async () => {
  const client = await connect();
  for (const setting of ['NAMES latin1 COLLATE latin1_swedish', 'collation_connection = utf8mb4'])
    await expect(client.query(`SET ${setting}`)).rejects.toMatchObject({ errno: 1273 });
  expect(await rowsOf(client, "SELECT @@character_set_client, 'a' = 'A'")).toEqual([['utf8mb4', 1]]);
});

test('a single-byte collation without weights refuses to compare literals', async () => {
  const client = await connect({ charset: 'latin1_german2_ci' });
  await expect(client.query("SELECT 'ä' = 'ae'")).rejects.toThrow('latin1_german2_ci');
});

test('a latin1 client reads the schema, compares parameters and copies literals into a table', async () => {
  const client = await connect({ charset: 'latin1' });
  await client.query("CREATE TABLE labels AS SELECT 'é' AS s UNION SELECT 'é'");
  expect((await client.execute("SELECT s FROM labels WHERE ? = '' OR s = ?", ['É', 'É']))[0]).toEqual([
    ['é'],
  ]);
  expect(await rowsOf(client, "SHOW TABLES LIKE 'labels'")).toEqual([['labels']]);
  const listed = "SELECT table_name FROM information_schema.tables WHERE 'ü' = 'y' AND table_name = 'labels'";
  expect(await rowsOf(client, listed)).toEqual([['labels']]);
});

test('bytes that are not UTF-8 are refused for a text column', async () => {
  const client = await connect();
  await client.query('CREATE TABLE notes (s VARCHAR(9))');
  await expect(client.execute('INSERT INTO notes VALUES (?)', [Buffer.of(0x63, 0xe9)])).rejects.toMatchObject(
    { errno: 1366 },
  );
});

test('a setting without effect gives a warning', async () => {
  const client = await connect();
  await client.query('SET sort_buffer_size = 2, sql_safe_updates = 0, autocommit = 1');
  const warning = ['Warning', 1235, "Setting 'sort_buffer_size' has no effect on this server"];
  expect(await rowsOf(client, 'SHOW WARNINGS')).toEqual([warning]);
  for (const dialect of ['duckdb', 'sqlite'])
    expect((await client.query(`SET ob_sql_dialect = '${dialect}'`))[0]).toMatchObject({ warningStatus: 0 });
});

test('innodb_lock_wait_timeout limits the wait for the writer', async () => {
  const [holder, waiter] = [await connect(), await connect()];
  await holder.query('CREATE TABLE held (n INT)');
  await holder.query('BEGIN');
  await waiter.query('SET innodb_lock_wait_timeout = 1');
  for (const sql of ['DELETE FROM held', 'BEGIN'])
    await expect(waiter.query(sql)).rejects.toMatchObject({ errno: 1205 });
});
