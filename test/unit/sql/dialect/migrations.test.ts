/** The declared schema, rebuilds by ALTER TABLE, and triggers. */
import { expect, test } from 'vitest';
import { DialectSession } from '../../../support/dialect-session.ts';

async function sessionWith(...statements: readonly string[]) {
  const session = new DialectSession();
  for (const statement of statements) await session.run(statement);
  const rows = async (query: string) => (await session.run(query)).rows;
  const show = async (table: string) => String((await rows(`SHOW CREATE TABLE ${table}`))[0]?.[1]);
  return { session, rows, show, run: (statement: string) => session.run(statement) };
}

const declared = `CREATE TABLE \`t\` (
  \`id\` int unsigned NOT NULL AUTO_INCREMENT COMMENT 'ends */ a comment',
  \`state\` enum('new','it''s') DEFAULT 'new',
  \`tags\` set('a','b') DEFAULT NULL,
  \`token\` varbinary(16) DEFAULT NULL,
  \`name\` varchar(40) COLLATE utf8mb4_unicode_ci NOT NULL,
  \`n\` int DEFAULT NULL,
  \`twice\` int GENERATED ALWAYS AS (n * 2) STORED,
  \`seen\` datetime(3) DEFAULT CURRENT_TIMESTAMP(3) ON UPDATE CURRENT_TIMESTAMP(3),
  PRIMARY KEY (\`id\`),
  KEY \`prefix\` (\`name\`(10) DESC),
  UNIQUE KEY \`lowered\` ((lower(name))),
  KEY \`up\` (\`n\`),
  CONSTRAINT \`up\` FOREIGN KEY (\`n\`) REFERENCES \`t\` (\`id\`) ON DELETE CASCADE,
  CONSTRAINT \`positive\` CHECK (n > 0)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin COMMENT='all kinds'`;

test('SHOW CREATE TABLE returns the declaration, also after a rebuild', async () => {
  const { run, show, rows } = await sessionWith(declared);
  expect(await show('t')).toBe(declared);
  await run('ALTER TABLE t ADD x INT FIRST');
  await run('ALTER TABLE t DROP x');
  expect(await show('t')).toBe(declared);
  expect(
    await rows(
      'SELECT constraint_name, constraint_type FROM information_schema.table_constraints ORDER BY 1',
    ),
  ).toEqual([
    ['lowered', 'UNIQUE'],
    ['positive', 'CHECK'],
    ['PRIMARY', 'PRIMARY KEY'],
    ['up', 'FOREIGN KEY'],
  ]);
});

test.each([
  'n / 2 > 1',
  "CONCAT(s, 'x\\\\') <> ''",
  "s LIKE 'a\\\\_%'",
  "d >= '2020-01-01'",
  "n + 1 > '5'",
  'price * n < 100',
  'YEAR(d) > 2000 AND CHAR_LENGTH(s) BETWEEN 1 AND 5',
  "j ->> '$.a' IS NOT NULL",
  "JSON_UNQUOTE(JSON_EXTRACT(j, '$.a')) IN ('a', 'b')",
  'IF(n DIV 2 = 0, LEFT(s, 1), NULL) IS NULL',
  'DATE(d) + INTERVAL 1 DAY > d',
  'ROUND(price, 1) <> CAST(s AS SIGNED)',
])('a table with the expression %s is the same after a dump', async expression => {
  const { run, show } = await sessionWith(
    `CREATE TABLE t (n INT, s VARCHAR(9), d DATE, price DECIMAL(6,2), j JSON, g INT AS (${expression}), CHECK (${expression}), KEY ((${expression})))`,
  );
  expect(await show('t')).toContain(`CHECK (${expression})`);
  // A rename leaves only the translated text.
  for (const change of [
    'ADD x INT FIRST',
    'RENAME COLUMN n TO m, RENAME COLUMN s TO z, RENAME COLUMN d TO e',
  ]) {
    await run(`ALTER TABLE t ${change}`);
    const text = await show('t');
    await run('DROP TABLE t');
    await run(text);
    expect(await show('t')).toBe(text);
  }
});

test('a view is shown as it was declared, until the rename of a column changes it', async () => {
  const view =
    "CREATE VIEW `v` AS SELECT GROUP_CONCAT(DISTINCT s ORDER BY s SEPARATOR '; ') AS joined FROM t";
  const { run, rows, show } = await sessionWith(
    'CREATE TABLE t (s TEXT)',
    "INSERT INTO t VALUES ('c'), ('a,b'), (NULL), ('c')",
    view,
  );
  expect(await show('v')).toBe(view);
  await run('ALTER TABLE t RENAME COLUMN s TO r');
  const renamed = await show('v');
  await run('DROP VIEW v');
  await run(renamed);
  expect(await rows('SELECT * FROM v')).toEqual([['a,b; c']]);
});

test('a declaration follows DDL that knows nothing of it', async () => {
  const { session, show } = await sessionWith(declared);
  session.database.exec(`DROP TRIGGER "t$on update"; ALTER TABLE t RENAME COLUMN state TO phase; ALTER TABLE t DROP COLUMN token;
    ALTER TABLE t ADD COLUMN token TEXT; ALTER TABLE t RENAME COLUMN n TO m; ALTER TABLE t RENAME TO u`);
  const text = await show('u');
  for (const part of ["`phase` enum('new','it''s')", '`token` longtext', 'AS (m * 2)', 'CHECK (m > 0)'])
    expect(text).toContain(part);
});

test('a table without declarations is copied with its constraints, and takes the values that it held', async () => {
  const { session, show, run, rows } = await sessionWith();
  session.database.exec(`CREATE TABLE t (id INTEGER PRIMARY KEY, anything, short VARCHAR(2) CHECK (short <> 'no'),
    "e" VARCHAR(1) CHECK ("e" COLLATE BINARY IN ('a', 'b')), odd UNSIGNED BIG INT, half AS (id / 2), up INT REFERENCES t (id));
    CREATE UNIQUE INDEX partial ON t (short) WHERE e = 'a'`);
  const text = await show('t');
  await run('DROP TABLE t');
  await run(text);
  expect(await show('t')).toBe(text);
  await run("INSERT INTO t (id, anything, short, e) VALUES (5, 7, 'long', 'a'), (6, '7', 'long', 'b')");
  expect(await rows('SELECT anything, short, half FROM t')).toEqual([
    [7, 'long', 2],
    ['7', 'long', 3],
  ]);
  for (const values of ["'no', 'b'", "'x', 'c'", "'long', 'a'"])
    await expect(run(`INSERT INTO t (id, short, e) VALUES (9, ${values})`)).rejects.toThrow(/constraint/);
});

const family = [
  'CREATE TABLE p (id INT PRIMARY KEY AUTO_INCREMENT, name VARCHAR(9), n INT, KEY k (name, n))',
  'CREATE TABLE c (id INT, p_id INT, CONSTRAINT up FOREIGN KEY (p_id) REFERENCES p (id) ON DELETE CASCADE)',
  'CREATE TABLE log (what VARCHAR(20))',
  'CREATE VIEW v AS SELECT id FROM p',
  "INSERT INTO p VALUES (1, 'Ann', 1), (2, 'ann', NULL), (9, 'gone', 3)",
  'DELETE FROM p WHERE id = 9',
  'INSERT INTO c VALUES (7, 1), (7, 2)',
  'CREATE TRIGGER added AFTER INSERT ON p FOR EACH ROW INSERT INTO log VALUES (NEW.id)',
];

test('a rebuild keeps rows, children, keys, views, triggers and the next id', async () => {
  const { run, rows, show } = await sessionWith(...family);
  await run(
    "ALTER TABLE p CHANGE name title VARCHAR(30) NOT NULL FIRST, DROP n, ALTER title SET DEFAULT 'x'",
  );
  await run('INSERT INTO p () VALUES ()');
  expect(await rows('SELECT * FROM p ORDER BY id')).toEqual([
    ['Ann', 1],
    ['ann', 2],
    ['x', 10],
  ]);
  expect(await show('p')).toContain('KEY `k` (`title`)');
  expect(await rows('SELECT * FROM log')).toEqual([['10']]);
  expect(await rows('SELECT count(*) FROM v')).toEqual([[3]]);
  await run('DELETE FROM p WHERE id = 1');
  await run('ALTER TABLE c DROP FOREIGN KEY up, ADD PRIMARY KEY (id, p_id)');
  await run('DELETE FROM p');
  expect(await rows('SELECT * FROM c')).toEqual([[7, 2]]);
});

test.each([
  ['p ADD x INT, MODIFY n INT NOT NULL', /NULL value/],
  ['p ADD CHECK (n > 1)', /CHECK/],
  ['p ADD PRIMARY KEY (name)', /Multiple primary/],
  ['p ADD UNIQUE (name), CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_general_ci', /UNIQUE/],
  ['p DROP PRIMARY KEY, MODIFY id INT', /foreign key/],
  ['p MODIFY name VARCHAR(2)', /too long/],
  ['p MODIFY name INT', /Incorrect integer/],
  ['p DROP PRIMARY KEY', /auto column/],
  ['c ADD PRIMARY KEY (id)', /UNIQUE/],
  ['c ADD FOREIGN KEY (id) REFERENCES p (id)', /foreign key constraint fails/],
  ['c ADD FOREIGN KEY (id) REFERENCES nothing (id)', /referenced table/],
  ['c DROP p_id', /needed in a foreign key/],
  ['log DROP what', /all columns/],
])('ALTER TABLE %s fails and changes nothing', async (change, error) => {
  const { session, run } = await sessionWith(...family);
  const before = session.database.serialize();
  await expect(run(`ALTER TABLE ${change}`)).rejects.toThrow(error);
  expect(session.database.serialize().equals(before)).toBe(true);
});

test('a rebuild that fills the disk changes nothing', async () => {
  const { session, run } = await sessionWith(...family);
  const before = session.database.serialize();
  session.database.pragma('max_page_count = 1');
  await expect(run('ALTER TABLE p ADD x INT FIRST')).rejects.toThrow(/full/);
  expect(session.database.serialize().equals(before)).toBe(true);
});

test('CREATE TABLE … LIKE copies everything but rows and foreign keys', async () => {
  const { show } = await sessionWith(declared, 'CREATE TABLE u LIKE t');
  const expected = declared.replace('`t`', '`u`').replace(/ {2}CONSTRAINT `up`.*\n/, '');
  expect(await show('u')).toBe(expected.replace('positive', 'u_chk_1'));
});

test('a primary key of several columns may contain the generated id', async () => {
  const { run, rows, show } = await sessionWith(
    'CREATE TABLE t (id INT AUTO_INCREMENT, a INT, PRIMARY KEY (id, a))',
  );
  await run('ALTER TABLE t ADD b INT FIRST');
  expect(await show('t')).toContain('PRIMARY KEY (`id`,`a`)');
  expect((await rows('SHOW INDEX FROM t')).map(row => [row[2], row[4]])).toEqual([
    ['PRIMARY', 'id'],
    ['PRIMARY', 'a'],
  ]);
});

test('a generated column takes DEFAULT, and any value from a dump', async () => {
  const { session, run, rows } = await sessionWith('CREATE TABLE t (twice INT AS (n * 2), n INT)');
  await run('INSERT INTO t VALUES (DEFAULT, 1)');
  await expect(run('INSERT INTO t VALUES (4, 2)')).rejects.toThrow(/generated column 'twice'/);
  session.context.noAutoValueOnZero = true;
  await run('INSERT INTO t VALUES (4, 2), (NULL, 3)');
  await run('INSERT INTO t (n, `twice`) VALUES (4, -8)');
  expect((await rows('SELECT twice FROM t')).flat()).toEqual([2, 4, 6, 8]);
});

test('a SPATIAL key is left out only while a dump loads', async () => {
  const { session, run, show } = await sessionWith();
  const create = 'CREATE TABLE t (a POINT, SPATIAL KEY k (a))';
  await expect(run(create)).rejects.toThrow(/SPATIAL/);
  session.variables.set('foreign_key_checks', 0);
  await expect(run(create)).rejects.toThrow(/SPATIAL/);
  session.variables.set('unique_checks', 0);
  await run(create);
  expect(await show('t')).not.toContain('KEY');
});

const clamp = `CREATE TRIGGER clamp BEFORE INSERT ON t FOR EACH ROW BEGIN
  IF NEW.n < 0 THEN SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'negative';
  ELSEIF NEW.n > 9 THEN INSERT INTO log VALUES (IF(NEW.n > 99, 'huge', 'big')); INSERT INTO log VALUES ('cut'); SET NEW.n = 9;
  END IF;
END`;

test('triggers run their statements in order, once, and can be dumped', async () => {
  const { session, run, rows } = await sessionWith(
    'CREATE TABLE t (id INT PRIMARY KEY, n INT, edits INT DEFAULT 0, seen DATETIME ON UPDATE CURRENT_TIMESTAMP)',
    'CREATE TABLE log (what VARCHAR(20))',
    clamp,
    'CREATE TRIGGER counted BEFORE UPDATE ON t FOR EACH ROW SET NEW.edits = OLD.edits + 1',
    "CREATE TRIGGER logged AFTER UPDATE ON t FOR EACH ROW INSERT INTO log VALUES (CONCAT('was ', OLD.n))",
    "CREATE TRIGGER removed AFTER DELETE ON t FOR EACH ROW INSERT INTO log VALUES ('removed')",
    'ALTER TABLE t ADD x INT AFTER id',
  );
  expect(session.dialect.splitStatements(`SELECT 1;${clamp};SELECT 2`, session.context)).toEqual([
    'SELECT 1',
    clamp,
    'SELECT 2',
  ]);
  const dumped = String((await rows('SHOW CREATE TRIGGER clamp'))[0]?.[2]);
  await run('DROP TRIGGER clamp');
  await run(dumped);
  await expect(run('INSERT INTO t (id, n) VALUES (1, -1)')).rejects.toThrow('negative');
  await run('INSERT INTO t (id, n) VALUES (1, 50), (2, 5)');
  expect(await rows('SELECT n, edits, seen FROM t')).toEqual([
    [9, 0, null],
    [5, 0, null],
  ]);
  await run('UPDATE t SET n = 1 WHERE id = 2');
  expect(await rows('SELECT edits, seen IS NULL FROM t')).toEqual([
    [0, 1],
    [1, 0],
  ]);
  await run('TRUNCATE t');
  expect((await rows('SELECT * FROM log')).flat()).toEqual(['big', 'cut', 'was 5']);
  expect((await rows('SHOW TRIGGERS')).map(([name]) => name)).toEqual([
    'clamp',
    'counted',
    'logged',
    'removed',
  ]);
  expect((await rows('SHOW TABLES')).flat()).toEqual(['log', 't']);
});

test.each([
  'BEFORE UPDATE ON p FOR EACH ROW BEGIN DECLARE x INT; END',
  'BEFORE UPDATE ON p FOR EACH ROW SET @x = 1',
  'BEFORE UPDATE ON p FOR EACH ROW SET NEW.n = 1, NEW.name = NEW.n',
  'AFTER INSERT ON p FOR EACH ROW DELETE FROM log',
  'BEFORE INSERT ON p FOR EACH ROW SET NEW.id = 5',
])('a trigger %s is refused', async trigger => {
  const { run } = await sessionWith(...family);
  await expect(run(`CREATE TRIGGER g ${trigger}`)).rejects.toThrow(/doesn't support/);
});
