/** Translated statements, run by SQLite, give what they give in MySQL. */
import { expect, test } from 'vitest';
import { DialectSession } from '../../../support/dialect-session.ts';
import { prepared } from '../../../support/dialect-tables.ts';

test.each([
  ["'2024-01-31' + INTERVAL 1 WEEK", '2024-02-07'],
  ["'2024-01-31' - INTERVAL 1 + 1 WEEK", '2024-01-17'],
  ["'2024-01-31 10:00:00' + INTERVAL -1 WEEK", '2024-01-24 10:00:00'],
  ["'2023-11-30' + INTERVAL '1' QUARTER", '2024-02-29'],
  ["DATE_SUB('2024-01-31', INTERVAL 2 QUARTER)", '2023-07-31'],
  ["DATE_ADD('2024-01-31', INTERVAL -(1) WEEK)", '2024-01-24'],
  ["TIMESTAMPADD(WEEK, 2, '2024-01-01')", '2024-01-15'],
  ["'2024-01-31 23:59:59.999999' + INTERVAL 1 MICROSECOND", '2024-02-01 00:00:00.000000'],
  ["'1969-12-31 23:59:59' - INTERVAL 1500001 MICROSECOND", '1969-12-31 23:59:57.499999'],
  ["'2024-01-31' + INTERVAL NULL WEEK", null],
])('%s is %s', async (written, value) => {
  expect((await new DialectSession().run(`SELECT ${written} AS v`)).rows).toEqual([[value]]);
});

test.each([
  ['5/2', 2.5],
  ['2*5/4', 2.5],
  ['9/2/3', 1.5],
  ['9/2*3', 13.5],
  ['1 + -5/2', -1.5],
  ['1/0', null],
  ['a/b', 2.5],
  ['SUM(a)/COUNT(*)', 5],
  ['5 DIV 2', 2],
  ['1 + 5.5 DIV 2 * 3', 7],
  ['9007199254740993 DIV 1 = 9007199254740993', 1],
  ['7/2 DIV 1', 3],
  ['100 DIV 7 DIV -2', -7],
  ['-a DIV t.b', -2],
  ['5 DIV 0', null],
  ['CASE WHEN 5.5 DIV 2 = 2 THEN 7.5 END DIV CASE WHEN 1 THEN ABS(2) END', 3],
  ["9.5 DIV '{\"x\": 2}'->>'$.x'", 4],
  ["CASE 1 WHEN 1 THEN '2024-01-01' END + INTERVAL 1 DAY", '2024-01-02'],
])('%s divides to %s', async (written, value) => {
  const session = new DialectSession();
  await session.run('CREATE TABLE t (a INT, b INT)');
  await session.run('INSERT INTO t VALUES (5, 2)');
  expect((await session.run(`SELECT ${written} AS v FROM t`)).rows).toEqual([[value]]);
});

test.each([
  ['ROUND(LOG(100), 3)', 4.605],
  ['LOG(2, 8)', 3],
  ['LOG(0)', null],
  ['HEX(255)', 'FF'],
  ['HEX(n + 0.6)', '10'],
  ["HEX('255')", '323535'],
  ["HEX(x'00ff')", '00FF'],
  ['HEX(NULL)', null],
  ['HEX(CAST(n AS BINARY))', '3135'],
  ['ROUND(1234, -2)', 1200],
  ['ROUND(-n * 10 - 1, -1)', -150],
  ['ROUND(2.345, 2) + ROUND(n / 2)', 10.35],
  ["TIMEDIFF('2024-01-02 10:00:01', '2024-01-01 09:00:00')", '25:00:01'],
  ["TIMEDIFF('09:00:00', '10:00:30')", '-01:00:30'],
  ['SUBSTR(n, 1, 1) + MOD(n, 4) + GREATEST(n, 2)', 19],
  ['GREATEST(n, NULL)', null],
  ['MOD(2.5, 1)', 0.5],
  ['MOD(-n, 4) + MOD(n, 0.4 + 3.6)', 0],
  ["MOD('9.5', n - 13)", 1.5],
  ['MOD(n, 0)', null],
  ['MOD(MOD(n, 8), 4.5)', 2.5],
  ["CONCAT(CHAR(65), INSTR('abc', 'c'), REPLACE('aA', 'a', 'b'), TRIM(BOTH 'x' FROM 'xyx'))", 'A3bAy'],
])('%s is %s, as in MySQL', async (written, value) => {
  const session = new DialectSession();
  await session.run('CREATE TABLE t (n INT)');
  await session.run('INSERT INTO t VALUES (15)');
  expect((await session.run(`SELECT ${written} AS v FROM t`)).rows).toEqual([[value]]);
  // The output of SHOW CREATE can be run again, and means the same.
  await session.run(`CREATE VIEW w AS SELECT ${written} AS v FROM t`);
  const create = String((await session.run('SHOW CREATE VIEW w')).rows[0]?.[1]);
  await session.run('DROP VIEW w');
  await session.run(create);
  expect((await session.run('SELECT v FROM w')).rows).toEqual([[value]]);
  expect((await session.run('SHOW CREATE VIEW w')).rows[0]?.[1]).toBe(create);
});

test.each([0, '0', null])('an AUTO_INCREMENT column makes an id for %o', async value => {
  const session = await prepared();
  for (const a of [1, 2]) await session.run('INSERT INTO t (id, a) VALUES (?, ?)', [value, a]);
  expect((await session.run('SELECT id FROM t ORDER BY id')).rows.flat()).toEqual([1, 2]);
});

test('an AUTO_INCREMENT column keeps 0 for a session that restores a dump, and for no other', async () => {
  const session = await prepared();
  const addZeros = async (): Promise<unknown> => {
    await session.run('DELETE FROM t');
    await session.run('INSERT INTO t (id, a) VALUES (?, ?)', [0, 1]);
    await session.run('INSERT INTO t (id, a) VALUES (NULL, 2)');
    const rows = [...(await session.run('SELECT id FROM t ORDER BY a')).rows];
    await session.run('DELETE FROM t');
    await session.run('INSERT INTO t (id, a) VALUES (0, 1)');
    rows.push(...(await session.run('SELECT id FROM t')).rows);
    await session.run('DELETE FROM t');
    // Clients that interpolate values write it this way.
    await session.run("INSERT INTO t (id, a) VALUES ('0', '0')");
    return [...rows, ...(await session.run('SELECT id FROM t WHERE a = 0')).rows].flat();
  };
  expect(await addZeros()).toEqual([1, 2, 3, 4]);
  session.context.noAutoValueOnZero = true;
  expect(await addZeros()).toEqual([0, 5, 0, 0]);
  session.context.noAutoValueOnZero = false;
  expect(await addZeros()).toEqual([6, 7, 8, 9]);
});

test('parameters are divided as numbers are', async () => {
  const { rows } = await new DialectSession().run('SELECT ? / ? AS v, ? DIV ? AS w', [5, 2, 5, 2]);
  expect(rows).toEqual([[2.5, 2]]);
});

test('a quotient is rounded when a column of whole numbers takes it', async () => {
  const session = new DialectSession();
  await session.run('CREATE TABLE t (a INT, b DOUBLE)');
  await session.run('INSERT INTO t VALUES (5/2, 5/2)');
  await session.run('INSERT INTO t SET a = -(5/2), b = 1');
  expect((await session.run('SELECT * FROM t')).rows).toEqual([
    [3, 2.5],
    [-3, 1],
  ]);
  await session.run('UPDATE t SET a = a/2, b = b/2');
  expect((await session.run('SELECT * FROM t')).rows).toEqual([
    [2, 1.25],
    [-2, 0.5],
  ]);
});

test.each([
  ['GREATEST(n / 2, 1)', 4],
  ['CASE WHEN n > 1 THEN n / 2 ELSE 0 END', 4],
  ['-ABS(n / 2)', -4],
  ['(SELECT MAX(n / 2) FROM c AS d WHERE d.v = c.v)', 4],
  ['IF(n / 2 > 3, 9007199254740993, 0) - 9007199254740992', 1],
  ["IF(n / 2 > 3, '6.5', 0)", 7],
  ['IF(n / 2 > 3, NULL, 0)', null],
  ['n * 1.5', 11],
  ['7.5', 8],
  ['25e-1', 2],
  ['(SELECT AVG(d.v) FROM c AS d WHERE d.v < 3)', 2],
])('a column of whole numbers takes %s as %s', async (written, value) => {
  const session = new DialectSession();
  const stored = async (): Promise<unknown> => (await session.run('SELECT n, v FROM c ORDER BY v')).rows;
  await session.run('CREATE TABLE c (n INT, v INT)');
  await session.run('INSERT INTO c VALUES (7, 1), (7, 2)');
  await session.run(`INSERT INTO c (v, n) SELECT v + 2, ${written} FROM c ORDER BY v DESC`);
  await session.run(`UPDATE c SET n = ${written} WHERE v = 2`);
  expect(await stored()).toEqual([
    [7, 1],
    [value, 2],
    [value, 3],
    [value, 4],
  ]);
});

test.each([
  ['SET balance = balance - 10, last = balance', [90, 90, 'x']],
  ['AS c SET c.balance = c.balance - ?, last = c.balance * 2, `balance` = `balance` + 1', [91, 180, 'x']],
  ['SET balance = balance / 3, note = balance', [33, 5, '33']],
  ["SET balance = '7', last = IF(balance > 60, 1, 2), note = CONCAT(balance, '!')", [7, 2, '7!']],
  ['SET last = DEFAULT, balance = last', [4, 4, 'x']],
  ['SET balance = 1, last = (SELECT MAX(balance) FROM other) + balance', [1, 51, 'x']],
  ['SET note = balance, balance = last', [5, 5, '100']],
  ['SET balance = balance + 1 WHERE balance = 100', [101, 5, 'x']],
  ['SET balance = 1, last = 2 WHERE balance = 100', [1, 2, 'x']],
])('UPDATE assigns from left to right: %s', async (assignments, row) => {
  const session = new DialectSession();
  await session.run('CREATE TABLE acct (balance INT, last INT DEFAULT 4, note VARCHAR(9))');
  await session.run('CREATE TABLE other (balance INT)');
  await session.run("INSERT INTO acct VALUES (100, 5, 'x')");
  await session.run('INSERT INTO other VALUES (50)');
  const where = assignments.includes('WHERE') ? '' : ' WHERE 1 = 1';
  await session.run(`UPDATE acct ${assignments}${where}`, assignments.includes('?') ? [10] : []);
  expect((await session.run('SELECT * FROM acct')).rows).toEqual([row]);
});

test('ON DUPLICATE KEY UPDATE assigns from left to right', async () => {
  const session = new DialectSession();
  await session.run('CREATE TABLE c (id INT PRIMARY KEY, a INT, b INT, d INT)');
  const insert =
    'INSERT INTO c VALUES (1, 5, 5, 5) ON DUPLICATE KEY UPDATE a = a + 1, b = a, d = VALUES(a) + c.a';
  await session.run(insert);
  await session.run(insert);
  expect((await session.run('SELECT * FROM c')).rows).toEqual([[1, 6, 6, 11]]);
});

test.each([
  ["BINARY login = 'Bob'", ['Bob']],
  ["login = BINARY 'bob'", ['bob']],
  ["BINARY(login) IN ('BOB', 'x')", ['BOB']],
  ["BINARY CASE WHEN 1 THEN login END = 'Bob' AND 1", ['Bob']],
  ["login LIKE BINARY 'Bo%'", ['Bob']],
  ["login LIKE BINARY CONCAT('B', 'o%')", ['Bob']],
  ["login LIKE BINARY 'a|_%' ESCAPE '|'", ['a_[*]?\\z']],
  ["login NOT LIKE BINARY '%b' AND login LIKE 'b_b'", ['BOB']],
  ["(BINARY users.login LIKE '_o' 'b') AND 1", ['Bob', 'bob']],
  [String.raw`login LIKE BINARY 'a\_[*]?\\\\%'`, ['a_[*]?\\z']],
])('BINARY tells upper case from lower: %s', async (condition, logins) => {
  const session = new DialectSession();
  await session.run('CREATE TABLE users (login VARCHAR(9) COLLATE utf8mb4_general_ci)');
  await session.run(
    String.raw`INSERT INTO users VALUES ('Bob'), ('bob'), ('BOB'), ('a_[*]?\\z'), ('aX[*]?\\z')`,
  );
  const found = await session.run(`SELECT login FROM users WHERE ${condition}`);
  expect(found.rows.flat()).toEqual(logins);
  expect((await session.run(`DELETE FROM users WHERE ${condition}`)).changes).toBe(logins.length);
});

test.each([
  ['stock - reserved >= ?', ['9'], [2]],
  ['YEAR(touched) > ?', ['2023'], [2]],
  ["UNIX_TIMESTAMP(touched) < '1700000000'", [], [1]],
  ["touched IS NOT NULL AND '1700000000' < UNIX_TIMESTAMP(touched)", [], [2]],
  ['stock + 0 BETWEEN ? AND ?', ['5', '15'], [1]],
  ['? BETWEEN stock - 1 AND stock + 1', ['101'], [2]],
  ['(stock - 1) * 2 IN (?, ?)', ['18', 'x'], [1]],
  ['? IN (1, 2) AND id = 1', ['2'], [1]],
  ['? = 0 OR stock = ?', ['0', '7'], [1, 2]],
  ['LENGTH(name) = ?', ['2'], [1]],
  ['MOD(id, 2) = ? AND id MOD (2) = ?', ['1', '1'], [1]],
  ['NOT -id < ?', ['-1'], [1]],
  ['COALESCE(reserved, 0) >= ?', ['9'], [2]],
  ['COALESCE(name, 0) >= ?', ['9'], [2]],
  ["IFNULL(name, 'x') = ?", ['10'], [1]],
  ['COALESCE(stock, 0) NOT IN (?, ?)', ['5', '10'], [2]],
  ['CASE WHEN stock + 1 > ? THEN id ELSE 0 END = ?', ['99', '2'], [2]],
  ['SUBSTR(name, 1, 1) = 1', [], [1]],
  ['(SELECT COUNT(*) FROM carts) = ? AND id = 1', ['2'], [1]],
  ['id IN (SELECT n FROM (SELECT COUNT(*) AS n FROM carts) AS x WHERE n > ?)', ['1'], [2]],
  ['id IN (SELECT id FROM carts GROUP BY id HAVING COUNT(*) >= ? AND MAX(stock) > ?)', ['1', '9'], [1, 2]],
  ['id IN (SELECT id FROM carts GROUP BY id HAVING MAX(touched) > ?)', ['2024-01-01 00:00:00'], [2]],
  ['id IN (SELECT n FROM counted WHERE n > ?)', ['1'], [2]],
])('a number is compared with a text as a number: %s', async (condition, values, ids) => {
  const session = new DialectSession();
  await session.run(
    'CREATE TABLE carts (id INT PRIMARY KEY, name VARCHAR(9), stock INT, reserved INT, touched DATETIME)',
  );
  await session.run(
    "INSERT INTO carts VALUES (1, '10', 10, 5, '2020-01-01 10:00:00'), (2, '9 of', 100, 9, '2024-01-01 10:00:00')",
  );
  await session.run('CREATE VIEW counted AS SELECT COUNT(*) AS n FROM carts');
  const found = await session.run(`SELECT id FROM carts WHERE ${condition} ORDER BY id`, values);
  expect(found.rows.flat()).toEqual(ids);
  expect((await session.run(`DELETE FROM carts WHERE ${condition}`, values)).changes).toBe(ids.length);
});

test.each([
  ["d = '2024-01-31 10:00:00.000'", [2]],
  ["d <> '2024-01-31 10:00:00.000'", [1, 3]],
  ["d >= '2024-01-31 10:00:00.000' AND '2024-01-31 10:00:00.000' >= d", [2]],
  ["d > '2024-01-31 10:00:00.000'", [3]],
  ["d < '2024-01-31 10:00:00.000'", [1]],
  ["d BETWEEN '2024-01-31 00:00:00.000' AND '2024-01-31 10:00:00.000'", [1, 2]],
  ["d NOT IN ('2024-01-31 10:00:00.000', '2024-01-31 10:00:01.000')", [1]],
  ["day = '2024-01-31 00:00:00.000'", [1, 2]],
  ["day > '2024-01-31 00:00:00.000'", [3]],
  ["d = '2024-01-31 10:00:00' AND day = '2024-01-31'", [2]],
  ["note='2024-01-31 10:00:00.000'", [1, 2, 3]],
])('a moment is the same with a fraction of zeros: %s', async (condition, ids) => {
  const session = new DialectSession();
  await session.run('CREATE TABLE m (id INT PRIMARY KEY, d DATETIME, day DATE, note VARCHAR(30))');
  await session.run("INSERT INTO m VALUES (1, '2024-01-31', '2024-01-31', '2024-01-31 10:00:00.000')");
  await session.run(
    "INSERT INTO m VALUES (2, '2024-01-31 10:00:00.000', '2024-01-31 00:00:00.000', '2024-01-31 10:00:00.000')",
  );
  await session.run("INSERT INTO m VALUES (3, '2024-01-31 10:00:01', '2024-02-01', 'x')");
  await session.run("UPDATE m SET note = '2024-01-31 10:00:00.000' WHERE id = 3");
  expect((await session.run(`SELECT id FROM m WHERE ${condition} ORDER BY id`)).rows.flat()).toEqual(ids);
  expect((await session.run('SELECT d, day, note FROM m WHERE id = 2')).rows).toEqual([
    ['2024-01-31 10:00:00', '2024-01-31', '2024-01-31 10:00:00.000'],
  ]);
});

test.each([
  "WITH x AS (SELECT 1 AS one) UPDATE m SET d = '2024-01-31 10:00:00.000', n = n + (n = '1') WHERE d <> '2024-01-31 10:00:00.000' AND id IN (SELECT one FROM x)",
  "INSERT INTO m VALUES (1, NULL, 1) ON CONFLICT (id) DO UPDATE SET n = 2, d = '2024-01-31 10:00:00.000' WHERE d <> '2024-01-31 10:00:00.000'",
])('what SET assigns is not compared: %s', async text => {
  const session = new DialectSession();
  await session.run('CREATE TABLE m (id INT PRIMARY KEY, d DATETIME, n INT)');
  await session.run("INSERT INTO m VALUES (1, '2024-01-30', 1)");
  expect((await session.run(text)).changes).toBe(1);
  expect((await session.run("SELECT n FROM m WHERE d = '2024-01-31 10:00:00.000'")).rows).toEqual([[2]]);
  expect((await session.run(text)).changes).toBe(0);
});

test('HAVING compares the number that a name stands for', async () => {
  const session = new DialectSession();
  await session.run('CREATE TABLE h (a INT, b INT)');
  await session.run('INSERT INTO h VALUES (1, 20), (1, 3), (2, 4)');
  const text = 'SELECT a, COUNT(*) AS n, MAX(b) AS most FROM h GROUP BY a HAVING n >= ? AND most > ?';
  expect((await session.run(text, ['2', '3'])).rows).toEqual([[1, 2, 20]]);
});

test('a column that is compared stays as it is, with its index', async () => {
  const session = await prepared();
  const text = "SELECT `a` FROM t WHERE `a` = ? AND t.id BETWEEN ? AND ? AND b IN (?, '5') AND id > a + 1";
  expect(await session.translated(text)).toEqual([text.replaceAll('`', '"')]);
  await session.run('CREATE INDEX y ON t ((YEAR(c)))');
  const plan = await session.run('EXPLAIN SELECT id FROM t WHERE YEAR(c) = ?', ['2024']);
  expect(plan.rows.flat().join()).toContain('INDEX t$y (<expr>=?)');
});

test.each([
  ['a + b', '= ?', '=?'],
  ['a + b', "> '5'", '>?'],
  ['a + b', 'BETWEEN ? AND ?', '>? AND <expr><?'],
  ['IFNULL(a, 0)', '= ?', '=?'],
  ['COALESCE(a, b)', "= '5'", '=?'],
  ["j->>'$.e'", '= ?', '=?'],
])('an index of %s is found where that is %s', async (expression, condition, range) => {
  const session = new DialectSession();
  await session.run('CREATE TABLE e (id INT PRIMARY KEY, a INT, b INT, j JSON)');
  await session.run(`CREATE INDEX x ON e ((${expression}))`);
  await session.run(`INSERT INTO e VALUES (1, 5, 0, '{"e": 5}'), (2, NULL, 7, '{"e": "x"}')`);
  const text = `SELECT id FROM e WHERE ${expression} ${condition}`;
  const values = condition
    .split('?')
    .map(() => '5')
    .slice(1);
  const plan = await session.run(`EXPLAIN ${text}`, values);
  expect(plan.rows.flat().join()).toContain(`e$x (<expr>${range})`);
  expect((await session.run(text, values)).rows).toEqual(condition.startsWith('>') ? [] : [[1]]);
});

test.each([
  'SELECT (SELECT COUNT(*) FROM t) AS n',
  'SELECT 1, (SELECT COUNT(*) AS c FROM app.t)',
  'SELECT n FROM (SELECT COUNT(*) AS n FROM `t`) AS x WHERE n < ?',
  'SELECT `COUNT(*)` FROM u, (SELECT COUNT(*) FROM t) AS x',
  'WITH x AS (SELECT COUNT(*) n FROM t) SELECT n FROM x WHERE n < ?',
])('the rows of a whole table are counted at once: %s', async text => {
  const session = await prepared();
  await session.run('INSERT INTO t (a) VALUES (1), (2)');
  await session.run('INSERT INTO u (id) VALUES (1)');
  const values = text.includes('?') ? ['10'] : [];
  expect((await session.run(text, values)).rows[0]?.at(-1)).toBe(2);
  const [translated = ''] = await session.translated(text);
  const program = session.database.prepare<unknown[], { opcode: string }>(`EXPLAIN ${translated}`);
  expect(program.all(...values).map(({ opcode }) => opcode)).toContain('Count');
});

test.each([
  ['v LIKE ?', [String.raw`a\_b`], ['a_b']],
  ['v LIKE ? AND ?', [String.raw`%\%`, 1], ['50%']],
  ["v LIKE CONCAT('%', ?, '%') OR v LIKE ?", [String.raw`\%`, 'x'], ['50%']],
  ["v NOT LIKE (?) AND v LIKE 'a%'", [String.raw`a\_b`], ['aXb']],
  ["v LIKE ? ESCAPE '|'", ['a|_b'], ['a_b']],
  [String.raw`v LIKE 'a' '\_b'`, [], ['a_b']],
])('a backslash escapes in every pattern: %s', async (condition, values, found) => {
  const session = new DialectSession();
  await session.run('CREATE TABLE p (v VARCHAR(9))');
  await session.run("INSERT INTO p VALUES ('a_b'), ('aXb'), ('50%')");
  expect((await session.run(`SELECT v FROM p WHERE ${condition}`, values)).rows.flat()).toEqual(found);
  expect((await session.run(`DELETE FROM p WHERE ${condition}`, values)).changes).toBe(found.length);
});

test('without backslash escapes a pattern has none', async () => {
  const session = new DialectSession({ noBackslashEscapes: true });
  const { rows } = await session.run("SELECT 'a\\b' LIKE ? AS v, 'a_b' LIKE ? AS w", ['a\\_', 'a\\_b']);
  expect(rows).toEqual([[1, 0]]);
});

test.each([
  ['INSERT IGNORE INTO n (id) VALUES (1)', [1, '', 0, 'new', 5]],
  ["INSERT IGNORE INTO n (id, note, d) VALUES (1, NULL, NULL), (1, 'x', 1)", [1, '', 0, 'new', 0]],
  ['INSERT IGNORE INTO n SET id = 1, k = ?', [1, '', 0, 'new', 5]],
  ["INSERT IGNORE INTO n VALUES (1, 'a', 2, 'old', NULL)", [1, 'a', 2, 'old', 0]],
  ['INSERT IGNORE INTO n (note, id) SELECT NULL, 1', [1, '', 0, 'new', 5]],
  ['INSERT IGNORE INTO n () VALUES ()', [0, '', 0, 'new', 5]],
])('IGNORE stores a zero value where a column takes no NULL: %s', async (insert, row) => {
  const session = new DialectSession();
  await session.run(
    "CREATE TABLE n (id INT PRIMARY KEY, note VARCHAR(9) NOT NULL, k INT NOT NULL, e ENUM('new', 'old') NOT NULL, d INT NOT NULL DEFAULT 5)",
  );
  await session.run(insert, insert.includes('?') ? [null] : []);
  expect((await session.run('SELECT * FROM n')).rows).toEqual([row]);
  await session.run("UPDATE n SET note = 'kept', k = 7");
  await session.run('UPDATE IGNORE n SET note = NULL, k = NULL WHERE id < 2');
  expect((await session.run('SELECT note, k FROM n')).rows).toEqual([['', 0]]);
});

test('INSERT … SELECT rounds the quotients of any query, each for its column', async () => {
  const session = new DialectSession();
  await session.run('CREATE TABLE c (n INT PRIMARY KEY, d DOUBLE, g INT AS (n + 1))');
  await session.run(
    'INSERT INTO c SELECT 5/2, 5/2 UNION ALL SELECT SUM(x)/2, ?/2 FROM (SELECT 9 AS x) AS y',
    [3],
  );
  await session.run(
    'INSERT INTO c (d, n) SELECT d/2, n FROM c ON DUPLICATE KEY UPDATE d = VALUES(d), n = GREATEST(c.n/2, 0)',
  );
  expect((await session.run('SELECT * FROM c')).rows).toEqual([
    [2, 1.25, 3],
    [3, 0.75, 4],
  ]);
  const { rows } = await session.run('INSERT INTO c (n, d) SELECT 8, 7/2 RETURNING d');
  expect(rows).toEqual([[3.5]]);
});
