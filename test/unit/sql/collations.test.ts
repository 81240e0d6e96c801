/**
 * Columns, tables and tenants with a case-insensitive collation. The expected values are those of MySQL 8.4.
 */
import { createHash } from 'node:crypto';
import mysql from 'mysql2';
import { expect, test } from 'vitest';
import { weightTables } from '../../../src/builtins/values/weight-tables.ts';
import { useSqlClient } from '../../support/sql-client.ts';

const { connect, rows, firsts, failure } = useSqlClient();

test('the weights that indexes store never change', () => {
  expect(createHash('sha256').update(JSON.stringify(weightTables)).digest('hex')).toBe(
    'c889ddea5ed04956265f588e56fc9dc1e859d4a5b7d95d126d7199cda5966305',
  );
});

test.each([
  ['general_ci', 'Émile', 'emile ', true],
  ['general_ci', 'ß', 's', true],
  ['general_ci', 'Ørn', 'orn', false],
  ['unicode_ci', 'ß', 'SS', true],
  ['unicode_ci', '🍣', '🍺', true],
  ['unicode_520_ci', '🍣', '🍺', false],
  ['unicode_520_ci', 'Łódź', 'lodz ', true],
  ['0900_ai_ci', 'ΣΟΦΌΣ', 'σοφος', true],
  ['0900_ai_ci', 'é', 'e\u0301', true],
  ['0900_ai_ci', 'a', 'a ', false],
  ['0900_as_ci', 'É', 'é', true],
  ['0900_as_ci', 'é', 'e', false],
  ['bin', 'a', 'A', false],
])('in a key of utf8mb4_%s, %j and %j are the same: %j', async (collation, one, other, isSame) => {
  for (const key of ['PRIMARY KEY (v)', 'UNIQUE (n, v DESC)', 'UNIQUE (v(8))']) {
    await rows(
      `DROP TABLE IF EXISTS t; CREATE TABLE t (n INT DEFAULT 0, v VARCHAR(20), ${key}) COLLATE utf8mb4_${collation}`,
    );
    await rows('INSERT INTO t (v) VALUES (?)', [one]);
    expect(await failure('INSERT INTO t (v) VALUES (?)', [other])).toMatch(isSame ? /^1062 / : 'no error');
  }
});

test('keys keep their collation through schema changes, and their hidden indexes stay hidden', async () => {
  await rows(`CREATE TABLE old (id INT PRIMARY KEY, a VARCHAR(9)) COLLATE utf8mb4_0900_ai_ci; CREATE UNIQUE INDEX one ON old (a);
    ALTER TABLE old ADD b VARCHAR(9) UNIQUE, RENAME KEY one TO two, RENAME COLUMN a TO c; RENAME TABLE old TO t; INSERT INTO t VALUES (1, 'é', 'é')`);
  for (const change of ['DO 0', 'ALTER TABLE t MODIFY id BIGINT']) {
    await rows(change);
    expect(await failure("INSERT INTO t VALUES (2, 'E', 'x')")).toBe(
      "1062 Duplicate entry 'E' for key 't.two'",
    );
    expect(await failure("INSERT INTO t VALUES (2, 'x', 'E')")).toBe(
      "1062 Duplicate entry 'E' for key 't.b'",
    );
  }
  expect(await firsts('SELECT index_name FROM information_schema.statistics ORDER BY 1')).toEqual([
    'b',
    'PRIMARY',
    'two',
  ]);
  await rows("DROP INDEX two ON t; ALTER TABLE t DROP COLUMN b; INSERT INTO t VALUES (2, 'E')");
  expect(await failure('ALTER TABLE t ADD UNIQUE (c)')).toMatch(/^1062 /);
});

test('a stored _ci column without weights compares with them, and keeps the duplicates that it has', async () => {
  await rows("SET ob_sql_dialect = 'sqlite'");
  await rows(`CREATE TABLE "t" (/*mysql {"collation":"utf8mb4_general_ci"}*/ "n" /*mysql {"type":"int"}*/ INT,
    "v" /*mysql {"type":"varchar(9)","collation":"utf8mb4_general_ci"}*/ VARCHAR(9) COLLATE NOCASE)`);
  await rows('CREATE UNIQUE INDEX "t$v" ON "t" ("v")');
  await rows("INSERT INTO t VALUES (1, 'é'), (2, 'E')");
  await rows("SET ob_sql_dialect = 'mysql'");
  await rows("INSERT INTO t VALUES (3, 'a'); ALTER TABLE t MODIFY n BIGINT");
  expect(await firsts("SELECT n FROM t WHERE v = 'e' ORDER BY n")).toEqual([1, 2]);
  expect(await failure("INSERT INTO t VALUES (4, 'à')")).toMatch(/^1235 .*CONVERT TO/);
  expect(await failure('ALTER TABLE t CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_general_ci')).toMatch(
    /^1062 /,
  );
});

test.each([
  [undefined, 'utf8mb4_unicode_ci', 1, 1],
  ['UTF8MB4_0900_AI_CI', 'utf8mb4_0900_ai_ci', 0, 1],
  ['UTF8MB4_BIN', 'utf8mb4_bin', 1, 0],
  ['UTF8MB4_GENERAL_CI', 'utf8mb4_general_ci', 1, 1],
  ['UTF8_GENERAL_CI', 'utf8mb3_general_ci', 1, 1],
  ['UTF8_UNICODE_CI', 'utf8mb3_unicode_ci', 1, 1],
  ['UTF8_UNICODE_520_CI', 'utf8mb3_unicode_520_ci', 1, 1],
  ['UTF8_BIN', 'utf8mb3_bin', 1, 0],
  ['LATIN1_SWEDISH_CI', 'latin1_swedish_ci', 1, 1],
  ['LATIN1_GERMAN1_CI', 'latin1_german1_ci', 1, 1],
  ['LATIN1_GENERAL_CS', 'latin1_general_cs', 1, 0],
  ['LATIN1_BIN', 'latin1_bin', 1, 0],
  ['CP1251_BIN', 'cp1251_bin', 1, 0],
  ['ASCII_BIN', 'ascii_bin', 1, 0],
])('literals have the collation of a login with %s, also after a reset', async (charset, ...expected) => {
  const client = await connect({ charset });
  const compared = async () =>
    (await client.query("SELECT @@collation_connection, 'a' = 'a ', 'a' = 'A'"))[0];
  expect(await compared()).toEqual([expected]);
  await client.query('SET NAMES utf8mb4');
  expect(await compared()).toEqual([['utf8mb4_0900_ai_ci', 0, 1]]);
  await client.reset();
  expect(await compared()).toEqual([expected]);
  await client.end();
});

test.each([
  ['utf8mb4_0900_bin', 0, 0, 0],
  ['utf8mb4_0900_as_ci', 1, 0, 0],
  ['utf8mb4_0900_as_cs', 0, 0, 0],
  ['latin1_bin', 0, 0, 1],
])('literals have %s after a change of user, also after a reset', async (...expected) => {
  const client = await connect({});
  const compared = async () =>
    (await client.query("SELECT @@collation_connection, 'a' = 'A', 'é' = 'e', 'a' = 'a '"))[0];
  await client.changeUser({ charset: expected[0] });
  expect(await compared()).toEqual([expected]);
  await client.reset();
  expect(await compared()).toEqual([expected]);
  await client.end();
});

test("every collation above 255 that mysql2 knows is the connection's, and a language's refuses to sort", async () => {
  const client = await connect({});
  const names = Object.entries(mysql.Charsets).flatMap(([name, id]) => (id > 255 ? name.toLowerCase() : []));
  expect(names).toContain('utf8mb4_tr_0900_ai_ci');
  for (const charset of names) {
    await client.changeUser({ charset });
    expect((await client.query('SELECT @@collation_connection'))[0]).toEqual([[charset]]);
    if (!charset.startsWith('utf8mb4_0900_'))
      await expect(client.query("SELECT 'a' < 'B'")).rejects.toThrow(charset);
  }
  await client.end();
});

test("the greeting names MySQL 8's default, which some clients repeat in their login", async () => {
  const client = await connect({});
  expect(client.connection._handshakePacket.characterSet).toBe(255);
  await client.end();
});

test("the collation of a language at login refuses to compare literals, but not a column's text", async () => {
  await rows("CREATE TABLE t (v VARCHAR(9)); INSERT INTO t VALUES ('a')");
  const client = await connect({ charset: 'UTF8MB4_SWEDISH_CI' });
  await expect(client.query("SELECT 'ä' = 'a'")).rejects.toThrow('utf8mb4_swedish_ci');
  expect((await client.execute('SELECT v FROM t WHERE v = ?', ['ä']))[0]).toEqual([['a']]);
  await client.end();
});

test("obstandby's own clients choose no collation, whatever their driver names", async () => {
  const client = await connect({ connectAttributes: { _client_name: 'obstandby' } });
  expect((await client.query("SELECT @@collation_connection, 'a' = 'a '"))[0]).toEqual([
    ['utf8mb4_0900_ai_ci', 0],
  ]);
  await client.end();
});

test("the tenant's default is reported, and reaches new tables unless they are binary", async () => {
  const reported =
    'SELECT @@collation_database, @@collation_connection, MAX(default_collation_name) FROM information_schema.schemata';
  await rows('SET NAMES utf8mb4');
  expect(await rows(reported)).toEqual([Array(3).fill('utf8mb4_0900_ai_ci')]);
  await rows(
    'ALTER DATABASE COLLATE utf8mb4_unicode_ci; CREATE TABLE t (v TEXT); CREATE TABLE u (v TEXT) DEFAULT CHARSET=binary',
  );
  expect(await rows(reported)).toEqual([Array(3).fill('utf8mb4_unicode_ci')]);
  expect(await firsts('SELECT collation_name FROM information_schema.columns ORDER BY table_name')).toEqual([
    'utf8mb4_unicode_ci',
    'utf8mb4_0900_bin',
  ]);
  await rows('ALTER DATABASE COLLATE utf8mb4_0900_ai_ci');
});

const names = `CREATE TABLE t (id INT PRIMARY KEY, v VARCHAR(20), KEY (v)) COLLATE utf8mb4_0900_ai_ci;
  INSERT INTO t VALUES (1, 'Zoë'), (2, 'émile'), (3, 'EMILE'), (4, 'Ångström'), (5, 'Straße'), (6, '50%'), (7, NULL);
  CREATE TABLE u (v VARCHAR(20), n INT) COLLATE utf8mb4_0900_ai_ci; INSERT INTO u VALUES ('ZOE', 8), ('strasse', 9)`;

test.each([
  ["SELECT id FROM t WHERE v = 'Emile' ORDER BY id", [2, 3]],
  ["SELECT id FROM t WHERE v IN ('zoe', 'STRASSE') ORDER BY id", [1, 5]],
  ["SELECT id FROM t WHERE v BETWEEN 'a' AND 'f' ORDER BY id", [2, 3, 4]],
  ["SELECT id FROM t WHERE v <> 'zoe' AND v > 'f'", [5]],
  ["SELECT id FROM t WHERE (v, id) = ('emile', 2)", [2]],
  ["SELECT id FROM t WHERE v LIKE 'ÉM%' ORDER BY id", [2, 3]],
  ["SELECT id FROM t WHERE v LIKE '%STR_M'", [4]],
  ["SELECT id FROM t WHERE v LIKE 'strass%' OR v LIKE '50!%' ESCAPE '!'", [6]],
  ["SELECT id FROM t WHERE v = BINARY 'émile' OR v COLLATE utf8mb4_0900_as_ci = 'ZOË' ORDER BY id", [1, 2]],
  ["SELECT id FROM t WHERE CONCAT(v, '!') = 'zoe!'", [1]],
  ['SELECT id FROM t WHERE v IN (SELECT v FROM u) ORDER BY id', [1, 5]],
  ['SELECT n FROM t JOIN u ON u.v = t.v ORDER BY n', [8, 9]],
  ['SELECT n FROM t JOIN u USING (v) ORDER BY n', [8, 9]],
  ['SELECT n FROM t NATURAL JOIN u ORDER BY n', [8, 9]],
  ['SELECT id FROM t ORDER BY v, id', [7, 6, 4, 2, 3, 5, 1]],
  ['SELECT v FROM t WHERE id > 2 ORDER BY 1 DESC LIMIT 3', ['Straße', 'EMILE', 'Ångström']],
  ['SELECT COUNT(*) FROM t WHERE id < 4 GROUP BY v ORDER BY v', [2, 1]],
  ['SELECT v FROM t LEFT JOIN u USING (v) WHERE n > 8', ['Straße']],
  ['SELECT * FROM t RIGHT JOIN u USING (v) ORDER BY v', ['strasse', 'ZOE']],
  ['SELECT COLLATION(LOWER(v)) FROM u LIMIT 1', ['utf8mb4_0900_ai_ci']],
  ['SELECT id FROM t WHERE LEFT(v, 2) = CHAR(201, NULL, 77 USING utf16) ORDER BY id', [2, 3]],
  ['SELECT COUNT(DISTINCT v) FROM t', [5]],
  ['SELECT COUNT(*) FROM (SELECT DISTINCT v FROM t) AS d', [6]],
  ['SELECT COUNT(*) FROM (SELECT v FROM t UNION SELECT v FROM u) AS d', [6]],
  ['SELECT CONCAT(MIN(v), MAX(v)) FROM t WHERE id < 6', ['ÅngströmZoë']],
  ['SELECT COUNT(*) OVER (PARTITION BY v) FROM t WHERE id < 4 ORDER BY id', [1, 2, 2]],
  ["SELECT CASE v WHEN 'zoe' THEN FIELD(v, 'x', 'ZOE') + STRCMP(v, 'Zoe') END FROM t WHERE id = 1", [2]],
  ["SELECT 'é' = 'E' COLLATE utf8mb4_general_ci", [1]],
])('%s', async (sql, expected) => {
  await rows(names);
  expect(await firsts(sql)).toEqual(expected);
});

test('writes, parameters and views compare by the collation too', async () => {
  await rows(
    `${names}; CREATE UNIQUE INDEX one ON u (v); INSERT INTO u VALUES ('zoë', 0) ON DUPLICATE KEY UPDATE n = n + 10`,
  );
  await rows(
    "UPDATE t SET id = id + 10 WHERE v = 'zoe'; DELETE FROM t WHERE v = 'emile'; CREATE VIEW w AS SELECT id, v FROM t WHERE v = 'ZOE'",
  );
  expect(await firsts('SELECT n FROM u WHERE v = ? OR v LIKE ? ORDER BY n', ['Zoé', 'ŚT%'])).toEqual([9, 18]);
  expect([await firsts("SELECT id FROM w WHERE v = 'zóe'"), await firsts('SELECT COUNT(*) FROM t')]).toEqual([
    [11],
    [5],
  ]);
  await rows('DROP VIEW w');
});

test.each(["WHERE v = 'e'", "WHERE v IN ('a', 'b')", "WHERE v LIKE 'e%'", 'ORDER BY v LIMIT 1'])(
  '%s uses the key',
  async clause => {
    await rows(names);
    const plan = String(await rows(`EXPLAIN SELECT * FROM t ${clause}`));
    expect(plan).toMatch(/USING (COVERING )?INDEX t\$v\$collated/);
    expect(plan).not.toContain('TEMP B-TREE');
  },
);

test('literals compare by the collation of the connection', async () => {
  const compared = "SELECT 'a' = 'A' UNION ALL SELECT 1 FROM DUAL WHERE 'é' LIKE 'E'";
  await rows('SET NAMES utf8mb4 COLLATE utf8mb4_bin');
  expect([await firsts(compared), await firsts("SELECT 1 WHERE 'a' = 'A'")]).toEqual([[0], []]);
  await rows('SET NAMES utf8mb4 COLLATE utf8mb4_unicode_ci');
  expect([await firsts(compared), await firsts("SELECT 1 WHERE 'a' = 'A'")]).toEqual([[1, 1], [1]]);
  await rows('SET NAMES utf8mb4');
});

test('so does a text that has no collation from its arguments', async () => {
  await rows(`${names}; SET NAMES utf8mb4 COLLATE utf8mb4_0900_ai_ci`);
  for (const condition of [
    "CAST(v AS CHAR) = 'zoe'",
    "CONVERT(v USING utf8mb4) LIKE 'zoe%'",
    "MD5(id) = 'C4CA4238A0B923820DCC509A6F75849B'",
  ])
    expect(await firsts(`SELECT id FROM t WHERE ${condition}`), condition).toEqual([1]);
  await rows('SET NAMES utf8mb4');
});

test('CREATE TABLE … AS keeps the collation of a computed text, and of a column of a view', async () => {
  await rows(`${names}; CREATE VIEW w AS SELECT v FROM t;
    CREATE TABLE copy AS SELECT v, CONCAT(v, '!') AS loud FROM w; DROP VIEW w`);
  expect(await firsts("SELECT v FROM copy WHERE v = 'zoe' AND loud = 'zoe!'")).toEqual(['Zoë']);
});

test('a binary collation, declared or inherited, is kept in a rebuild, a copy and a dump', async () => {
  await rows(`CREATE TABLE t (n INT, own VARCHAR(9) COLLATE utf8mb4_bin, plain VARCHAR(9)) COLLATE utf8mb4_bin;
    INSERT INTO t VALUES (1, 'A', 'A'); ALTER TABLE t MODIFY n BIGINT; CREATE TABLE copy LIKE t; INSERT INTO copy SELECT * FROM t`);
  const [[, definition] = []] = await rows('SHOW CREATE TABLE copy');
  await rows(`DROP TABLE t; ${String(definition).replace('copy', 't')}; INSERT INTO t SELECT * FROM copy`);
  expect(await rows("SELECT own LIKE 'a', plain LIKE 'a' FROM t")).toEqual([[0, 0]]);
});

test('information_schema gives the character set of every collation that a table names', async () => {
  await rows('CREATE TABLE t (n INT) COLLATE utf8_bin');
  const join =
    'information_schema.tables JOIN information_schema.collation_character_set_applicability ON collation_name = table_collation';
  expect(await firsts(`SELECT character_set_name FROM ${join}`)).toEqual(['utf8']);
});

test('a prepared statement uses the collation that its column gets later', async () => {
  await rows("CREATE TABLE t (id INT, v VARCHAR(9)) COLLATE utf8mb4_bin; INSERT INTO t VALUES (1, 'Émile')");
  const find = () => firsts('SELECT id FROM t WHERE v = ?', ['emile']);
  expect(await find()).toEqual([]);
  await rows('ALTER TABLE t MODIFY v VARCHAR(9) COLLATE utf8mb4_0900_ai_ci');
  expect(await find()).toEqual([1]);
});
