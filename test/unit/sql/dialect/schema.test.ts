import { expect, test } from 'vitest';
import { DialectSession } from '../../../support/dialect-session.ts';

const orders = `CREATE TABLE \`orders\` (
  \`id\` bigint unsigned NOT NULL AUTO_INCREMENT COMMENT 'the id',
  \`code\` varchar(20) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL DEFAULT 'it''s',
  \`state\` enum('new','paid') DEFAULT 'new',
  \`total\` decimal(10,2) NOT NULL DEFAULT '0.00',
  \`raw\` varbinary(16) DEFAULT NULL,
  \`doc\` json DEFAULT NULL,
  \`flag\` tinyint(1) NOT NULL DEFAULT '1',
  \`created\` datetime(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6),
  \`updated\` timestamp NULL DEFAULT CURRENT_TIMESTAMP ON UPDATE CURRENT_TIMESTAMP,
  \`twice\` int GENERATED ALWAYS AS (flag * 2) STORED,
  PRIMARY KEY (\`id\`),
  UNIQUE KEY \`uk_code\` (\`code\`),
  KEY \`by_state\` (\`state\`,\`total\` DESC) USING BTREE COMMENT 'x',
  KEY (\`created\`)
) ENGINE=InnoDB AUTO_INCREMENT=10 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci COMMENT='the orders' ROW_FORMAT=DYNAMIC`;

test('CREATE TABLE becomes a table and its indexes, in one unit', async () => {
  const session = new DialectSession();
  const statements = await session.translated(orders);
  expect(statements.map(sql => sql.replaceAll(/\/\*mysql .*?\*\/ /g, ''))).toEqual([
    'CREATE TABLE "orders" ("id" INTEGER PRIMARY KEY AUTOINCREMENT, ' +
      `"code" VARCHAR(20) NOT NULL DEFAULT 'it''s' COLLATE RTRIM, ` +
      `"state" VARCHAR(4) DEFAULT 'new' COLLATE NOCASE CHECK ("state" COLLATE BINARY IN ('new', 'paid')), ` +
      `"total" DECIMAL(10,2) NOT NULL DEFAULT '0.00', "raw" BLOB DEFAULT NULL, "doc" JSON TEXT DEFAULT NULL, ` +
      `"flag" TINYINT(1) NOT NULL DEFAULT '1', ` +
      `"created" DATETIME(6) NOT NULL DEFAULT ((strftime('%Y-%m-%d %H:%M:%f', 'now') || '000')), ` +
      '"updated" TIMESTAMP DEFAULT CURRENT_TIMESTAMP, "twice" INT GENERATED ALWAYS AS (flag * 2) STORED ' +
      `CONSTRAINT "Data truncated for column 'twice'" CHECK (NOT (CAST("twice" AS NUMERIC) <> "twice")) ` +
      `CONSTRAINT "Out of range value for column 'twice'" CHECK (NOT (CAST("twice" AS NUMERIC) NOT BETWEEN -2147483648 AND 2147483647)))`,
    'CREATE UNIQUE INDEX "orders$uk_code" ON "orders" ("code")',
    'CREATE INDEX "orders$by_state" ON "orders" ("state", "total" DESC)',
    'CREATE INDEX "orders$created" ON "orders" ("created")',
    expect.stringMatching(/^CREATE TRIGGER "orders\$on update 1" AFTER UPDATE OF "updated" ON "orders"/),
    expect.stringMatching(/^CREATE TRIGGER "orders\$on update" AFTER UPDATE ON "orders"/),
    expect.stringMatching(/^INSERT INTO sqlite_sequence \(name, seq\) SELECT 'orders', 9 WHERE NOT EXISTS/),
  ]);
  await session.run(orders);
});

test('types keep the values MySQL would keep', async () => {
  const session = new DialectSession();
  await session.run(orders);
  await session.run("INSERT INTO orders (code, raw, doc, total) VALUES ('007', '0042', '5', '1.50')");
  const { rows } = await session.run('SELECT id, code, raw, doc, flag, twice, length(created) FROM orders');
  expect(rows).toEqual([[10, '007', Buffer.from('0042'), '5', 1, 2, 26]]);
  await expect(session.run("INSERT INTO orders (code, state) VALUES ('8', 'gone')")).rejects.toThrow(
    /truncated/,
  );
  await expect(session.run("INSERT INTO orders (code) VALUES ('007')")).rejects.toThrow(/UNIQUE/);
});

test('a DECIMAL refuses what it would keep with other digits, and takes all else', async () => {
  const session = new DialectSession();
  const refused = [
    ['DECIMAL(30,4)', '12345678901234567.8901', '4000000000000123.4', '-1234567890123.4567'],
    ['NUMERIC( 20, 2 )', '123456789012345678.90', '1234567890123456.78'],
    ['DECIMAL(65)', '18446744073709551615', '-18446744073709551615'],
  ];
  const taken = [
    ['DECIMAL(30,4)', '250000000000000', '-12345678901.2345', '12345678901.3456', '0.0001', '7e20'],
    ['NUMERIC(20,2)', '1234567890123.45', '99999999999999'],
    ['DECIMAL(21,0)', '9223372036854775807', '-9223372036854775808', '100000000000000000000'],
    ['DECIMAL(65,30)', '1.5', '0.000000000000000001', '19.99'],
  ];
  await session.run('CREATE TABLE t (id INT PRIMARY KEY AUTO_INCREMENT)');
  for (const [type, ...values] of [...refused, ...taken]) {
    await session.run(`ALTER TABLE t ADD a ${type}`);
    await session.run(`CREATE TABLE u (a ${type} NOT NULL DEFAULT 0)`);
    for (const value of values)
      for (const insert of [`t (a) VALUES ('${value}')`, `u VALUES (${value})`]) {
        const inserted = session.run(`INSERT INTO ${insert}`);
        if (refused.some(([, ...others]) => others.includes(value)))
          await expect(inserted).rejects.toThrow(/DECIMAL .* 15 /);
        else await inserted;
      }
    await session.run('UPDATE u SET a = 0.1 + 0.2');
    await session.run('DROP TABLE u');
    await session.run('ALTER TABLE t DROP a');
  }
});

test('ON UPDATE CURRENT_TIMESTAMP stamps rows that change, and lets an explicit value be', async () => {
  const session = new DialectSession();
  await session.run(orders);
  await session.run("INSERT INTO orders (code, updated) VALUES ('a', '2001-01-01 00:00:00')");
  await session.run("UPDATE orders SET total = 5 WHERE code = 'a'");
  const [[stamped] = []] = (await session.run('SELECT updated FROM orders')).rows;
  expect(String(stamped) > '2020').toBe(true);
  await session.run("UPDATE orders SET updated = '2002-02-02 00:00:00'");
  expect((await session.run('SELECT updated FROM orders')).rows).toEqual([['2002-02-02 00:00:00']]);
  await session.run('UPDATE orders SET total = 6');
  await session.run('UPDATE orders SET total = 7');
});

/** Rows of `t` that were stamped since, by id; they get an old stamp again. */
async function stampedRows(session: DialectSession): Promise<readonly unknown[]> {
  const { rows } = await session.run("SELECT id FROM t WHERE u IS NULL OR u > '2020-01-01' ORDER BY id");
  await session.run("UPDATE t SET u = '2001-01-01 00:00:00'");
  return rows.flat();
}

test('ON UPDATE CURRENT_TIMESTAMP leaves alone what does not change, and what the statement sets itself', async () => {
  const session = new DialectSession();
  await session.run(
    `CREATE TABLE t (id INT PRIMARY KEY, views INT, name VARCHAR(9), u DATETIME DEFAULT '2001-01-01' ON UPDATE CURRENT_TIMESTAMP)
     COLLATE=utf8mb4_general_ci`,
  );
  await session.run("INSERT INTO t (id, views, name) VALUES (1, 1, 'a'), (2, 2, 'b')");
  const upsert = 'INSERT INTO t (id, views) VALUES (1, 7) ON DUPLICATE KEY UPDATE';
  const check = async (): Promise<void> => {
    await stampedRows(session);
    for (const [change, stamped] of [
      ['UPDATE t SET views = views + 1, u = u', []],
      ['UPDATE t SET u = u, views = views + 1 WHERE id = 1', []],
      ["UPDATE t SET views = 3, u = '2001-01-01 00:00:00'", []],
      ['UPDATE t SET views = 3', []],
      ['UPDATE t SET views = 4 WHERE id = 2', [2]],
      ['UPDATE t SET views = 4', [1]],
      ['UPDATE t SET name = upper(name)', [1, 2]],
      ['UPDATE t SET name = lower(name)', [1, 2]],
      [`${upsert} views = views`, []],
      [`${upsert} views = VALUES(views), u = u`, []],
      [`${upsert} views = views + 1`, [1]],
    ] as const) {
      await session.run(change);
      expect([change, await stampedRows(session)]).toEqual([change, stamped]);
    }
  };
  await check();
  await session.run(
    'ALTER TABLE t RENAME COLUMN u TO v, ADD more INT, RENAME COLUMN v TO u, DROP more, ADD n INT',
  );
  await check();
  await session.run('UPDATE t SET n = 1 WHERE id = 1');
  expect(await stampedRows(session)).toEqual([1]);
  await session.run('ALTER TABLE t ADD w DATETIME ON UPDATE CURRENT_TIMESTAMP');
  await session.run('UPDATE t SET n = 2, w = w');
  expect((await session.run('SELECT DISTINCT w FROM t')).rows).toEqual([[null]]);
  expect(await stampedRows(session)).toEqual([1, 2]);
  await session.run('RENAME TABLE t TO other, other TO t');
  await session.run('ALTER TABLE t DROP w, DROP n');
  session.database.exec('VACUUM');
  await check();
  await session.run('ALTER TABLE t DROP u');
  await session.run('UPDATE t SET views = 9');
});

test('a table of the version before is stamped as it was, and as others once its columns change', async () => {
  const session = new DialectSession();
  session.database.exec(`CREATE TABLE "t" ("id" INTEGER PRIMARY KEY NOT NULL, "n" INT, "u" DATETIME);
    CREATE TRIGGER "t$on update" AFTER UPDATE ON "t" WHEN (NEW."u" IS OLD."u" AND NEW."u" IS NOT datetime('now'))
    BEGIN UPDATE "t" SET "u" = CASE WHEN NEW."u" IS OLD."u" THEN datetime('now') ELSE NEW."u" END WHERE rowid = NEW.rowid; END`);
  await session.run("INSERT INTO t VALUES (1, 1, '2001-01-01')");
  const create =
    'CREATE TABLE IF NOT EXISTS t (id INT PRIMARY KEY, gone INT, v DATETIME ON UPDATE NOW(), KEY (gone))';
  await session.run(create);
  await session.run('UPDATE t SET n = 2');
  expect(await stampedRows(session)).toEqual([1]);
  await session.run('ALTER TABLE t ADD m INT');
  await session.run('UPDATE t SET n = 3, u = u');
  expect(await stampedRows(session)).toEqual([]);
  expect((await session.run('SHOW CREATE TABLE t')).rows[0]?.[1]).toMatch(
    /`u` .*ON UPDATE CURRENT_TIMESTAMP/,
  );
});

test('a key may have the same name in two tables, and is dropped by table', async () => {
  const session = new DialectSession();
  await session.run('CREATE TABLE a (x INT, KEY k (x))');
  await session.run('CREATE TABLE b (x INT, KEY k (x))');
  await session.run('DROP INDEX k ON a');
  const names = async (table: string): Promise<unknown> =>
    (await session.run(`SHOW INDEX FROM ${table}`)).rows.map(row => row[2]);
  expect(await names('a')).toEqual([]);
  expect(await names('b')).toEqual(['k']);
});

test('two tables can be swapped by renaming, indexes and stamps included', async () => {
  const session = new DialectSession();
  await session.run(
    'CREATE TABLE a (id INT PRIMARY KEY, x INT, u DATETIME ON UPDATE CURRENT_TIMESTAMP, KEY k (x))',
  );
  await session.run('CREATE TABLE b (id INT PRIMARY KEY, x INT, UNIQUE KEY k (x))');
  await session.run('INSERT INTO a (id, x) VALUES (1, 1)');
  await session.run('RENAME TABLE a TO old, b TO a, old TO b');
  expect((await session.run('SELECT count(*) FROM b')).rows).toEqual([[1]]);
  expect((await session.run('SHOW INDEX FROM a WHERE Key_name = "k"')).rows.map(row => row[1])).toEqual([0]);
  expect((await session.run('SHOW INDEX FROM b WHERE Key_name = "k"')).rows.map(row => row[1])).toEqual([1]);
  await session.run('UPDATE b SET x = 2');
  expect((await session.run('SELECT u IS NOT NULL FROM b')).rows).toEqual([[1]]);
  await session.run('CREATE TABLE old (x INT, KEY k (x))');
});

test('ALTER TABLE adds and drops columns and keys', async () => {
  const session = new DialectSession();
  await session.run('CREATE TABLE t (id INT PRIMARY KEY AUTO_INCREMENT)');
  await session.run('INSERT INTO t VALUES (1)');
  await session.run(
    'ALTER TABLE t ADD COLUMN a INT NOT NULL AFTER id, ADD (b VARCHAR(5) NOT NULL, c INT UNIQUE), ADD KEY ab (a, b), ENGINE=InnoDB',
  );
  await session.run('ALTER TABLE t ADD d DATETIME NULL ON UPDATE CURRENT_TIMESTAMP, RENAME COLUMN b TO bb');
  await session.run('ALTER TABLE t RENAME INDEX ab TO abb');
  expect((await session.run('SELECT * FROM t')).rows).toEqual([[1, 0, '', null, null]]);
  expect((await session.run('SHOW INDEX FROM t')).rows.map(row => [row[2], row[4]])).toEqual([
    ['PRIMARY', 'id'],
    ['abb', 'a'],
    ['abb', 'bb'],
    ['c', 'c'],
  ]);
  await session.run('ALTER TABLE t DROP COLUMN c, DROP KEY abb, DROP d, RENAME TO t2');
  expect((await session.run('SHOW COLUMNS FROM t2')).rows.map(row => row[0])).toEqual(['id', 'a', 'bb']);
  await session.run('ALTER TABLE t2 AUTO_INCREMENT = 100');
  await session.run("INSERT INTO t2 (a, bb) VALUES (1, '')");
  expect((await session.run('SELECT max(id) FROM t2')).rows).toEqual([[100]]);
});

test('a column is added where it was asked for', async () => {
  const session = new DialectSession();
  await session.run('CREATE TABLE t (id INT PRIMARY KEY, a INT, b INT)');
  await session.run('ALTER TABLE t ADD c INT AFTER `B`, ADD `d"` INT AFTER c, DROP b, ADD e INT AFTER `d"`');
  await session.run('ALTER TABLE t RENAME COLUMN e TO f, ADD g INT AFTER f, DROP g, ADD h INT AFTER f');
  await session.run('ALTER TABLE t ADD m INT FIRST, ADD n INT AFTER id');
  expect((await session.run('SELECT * FROM t')).columns).toEqual(['m', 'id', 'n', 'a', 'c', 'd"', 'f', 'h']);
});

test.each([
  'ALTER TABLE t ADD SPATIAL KEY (a)',
  'CREATE TABLE x (a TEXT, FULLTEXT KEY (a) WITH PARSER ngram)',
  'CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW CALL p()',
  'CREATE DEFINER = root@localhost PROCEDURE p() BEGIN SELECT 1; END',
])('%s is refused by name', async text => {
  const session = new DialectSession();
  await session.run('CREATE TABLE t (id INT PRIMARY KEY, a INT)');
  await expect(session.run(text)).rejects.toThrow(/doesn't support/);
});

test('TRUNCATE starts the generated ids over', async () => {
  const session = new DialectSession();
  await session.run('CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, a INT)');
  await session.run('INSERT INTO t (a) VALUES (1), (2)');
  await session.run('TRUNCATE TABLE t');
  await session.run('INSERT INTO t (a) VALUES (1)');
  expect((await session.run('SELECT id FROM t')).rows).toEqual([[1]]);
});

test('a table that others reference is neither dropped nor truncated while foreign keys are checked', async () => {
  const session = new DialectSession();
  const rows = async (): Promise<unknown> => (await session.run('SELECT id, p_id FROM child')).rows;
  await session.run(
    'CREATE TABLE parent (id INT PRIMARY KEY, up INT, FOREIGN KEY (up) REFERENCES parent (id))',
  );
  for (const action of ['CASCADE', 'SET NULL', 'RESTRICT']) {
    await session.run(
      `CREATE TABLE child (id INT, p_id INT, FOREIGN KEY (p_id) REFERENCES Parent (id) ON DELETE ${action})`,
    );
    await session.run('INSERT INTO parent VALUES (1, 1)');
    await session.run('INSERT INTO child VALUES (7, 1)');
    const refused = { code: 'OBS_SQL_TABLE_REFERENCED' };
    await expect(session.run('DROP TABLE IF EXISTS other, parent')).rejects.toMatchObject(refused);
    await expect(session.run('DROP TABLE PARENT')).rejects.toMatchObject(refused);
    await expect(session.run('TRUNCATE parent')).rejects.toMatchObject({
      code: 'OBS_SQL_TRUNCATE_REFERENCED',
    });
    expect(await rows()).toEqual([[7, 1]]);
    session.variables.set('foreign_key_checks', 0);
    session.database.pragma('foreign_keys = OFF');
    await session.run('TRUNCATE parent');
    await session.run('DROP TABLE parent');
    expect(await rows()).toEqual([[7, 1]]);
    session.variables.set('foreign_key_checks', 1);
    session.database.pragma('foreign_keys = ON');
    await session.run('CREATE TABLE parent (id INT PRIMARY KEY, up INT)');
    await session.run('INSERT INTO parent VALUES (1, 1)');
    await session.run('CREATE TABLE a (id INT)');
    await session.run('CREATE TABLE b (id INT)');
    await session.run('DROP TABLE a, parent, b, child');
    await session.run('CREATE TABLE parent (id INT PRIMARY KEY, up INT REFERENCES parent (id))');
  }
  await session.run('TRUNCATE parent');
  await session.run('DROP TABLE parent');
});

test('a generated id is never given twice', async () => {
  const session = new DialectSession();
  await session.run('CREATE TABLE t (id INT AUTO_INCREMENT, a INT, PRIMARY KEY (id, a))');
  await session.run('INSERT INTO t (a) VALUES (1), (2)');
  await session.run('DELETE FROM t WHERE id = 2');
  await session.run('INSERT INTO t (a) VALUES (3)');
  expect((await session.run('SELECT id FROM t ORDER BY id')).rows).toEqual([[1], [3]]);
});

test('SHOW CREATE TABLE gives a text that makes the same table', async () => {
  const session = new DialectSession();
  await session.run('CREATE TABLE p (id INT PRIMARY KEY)');
  await session.run(
    "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, a VARCHAR(9) NOT NULL DEFAULT 'q''', p_id INT, u DATETIME NULL ON UPDATE CURRENT_TIMESTAMP, KEY ka (a DESC), UNIQUE KEY u (p_id), CONSTRAINT f FOREIGN KEY (p_id) REFERENCES p (id) ON DELETE CASCADE)",
  );
  const show = async (): Promise<string> => String((await session.run('SHOW CREATE TABLE t')).rows[0]?.[1]);
  const text = await show();
  expect(text).toContain("`a` varchar(9) NOT NULL DEFAULT 'q'''");
  expect(text).toContain('KEY `ka` (`a` DESC)');
  expect(text).toContain('`u` datetime DEFAULT NULL ON UPDATE CURRENT_TIMESTAMP');
  expect(text).toContain('FOREIGN KEY (`p_id`) REFERENCES `p` (`id`) ON DELETE CASCADE');
  await session.run('DROP TABLE t');
  await session.run(text);
  expect(await show()).toBe(text);
});

test('a table that is made again from its text gives no id that was given before', async () => {
  const session = new DialectSession();
  const show = async (): Promise<string> => String((await session.run('SHOW CREATE TABLE t')).rows[0]?.[1]);
  await session.run('CREATE TABLE t (id BIGINT AUTO_INCREMENT PRIMARY KEY, a INT)');
  expect(await show()).not.toContain('AUTO_INCREMENT=');
  for (const [given, next] of [
    ['1000', '1001'],
    ['9007199254740993', '9007199254740994'],
    ['9223372036854775806', '9223372036854775807'],
  ] as const) {
    await session.run(`INSERT INTO t VALUES (${given}, 1)`);
    await session.run('DELETE FROM t');
    const text = await show();
    expect(text).toContain(`) ENGINE=InnoDB AUTO_INCREMENT=${next} DEFAULT CHARSET=`);
    await session.run('DROP TABLE t');
    await session.run(text);
    expect(await show()).toBe(text);
    await session.run('INSERT INTO t (a) VALUES (2)');
    expect((await session.run('SELECT CAST(id AS CHAR) FROM t')).rows).toEqual([[next]]);
  }
  // The option has no effect without a generated id or a given value.
  await session.run('CREATE TABLE plain (id INT PRIMARY KEY) AUTO_INCREMENT=7');
  await session.run('CREATE TABLE fresh (id INT PRIMARY KEY AUTO_INCREMENT) AUTO_INCREMENT=0');
  expect((await session.run('SHOW CREATE TABLE fresh')).rows[0]?.[1]).not.toContain('AUTO_INCREMENT=');
});

test('the collation of a table is that of its texts, also when it is made again', async () => {
  const session = new DialectSession();
  const columns =
    "email VARCHAR(99) NOT NULL DEFAULT (CONCAT('a', 'b')) UNIQUE, code CHAR(9) COLLATE utf8mb4_bin UNIQUE, b TEXT BINARY, e ENUM('x')";
  const add = (table: string, email: string, code: string): Promise<unknown> =>
    session.run(`INSERT INTO ${table} VALUES ('${email}', '${code}', 'B', 'x')`);
  await session.run(`CREATE TABLE t (${columns}) DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_unicode_ci`);
  const text = String((await session.run('SHOW CREATE TABLE t')).rows[0]?.[1]);
  await session.run(text.replace('`t`', '`again`'));
  for (const table of ['t', 'again']) {
    await add(table, 'Bob@x.org', 'a');
    await add(table, 'eve@x.org', 'A');
    await expect(add(table, 'bob@x.org', 'c')).rejects.toThrow(/UNIQUE/);
    const found = `SELECT code FROM ${table} WHERE email = 'BOB@x.org' AND e = 'X' AND b <> 'b'`;
    expect((await session.run(found)).rows).toEqual([['a']]);
  }
  await expect(session.run("INSERT INTO t (email, e) VALUES ('c', 'Y')")).rejects.toThrow(/truncated/);
  for (const [table, options] of Object.entries({ none: 'CHARSET=utf8mb4', bin: "COLLATE 'utf8mb4_bin'" })) {
    await session.run(`CREATE TABLE ${table} (${columns}) ${options}`);
    await add(table, 'Bob@x.org', 'a');
    await add(table, 'bob@x.org', 'A');
  }
});

test('a text column that is added later compares as the other texts of its table', async () => {
  const session = new DialectSession();
  const columns = 'id INT PRIMARY KEY, code CHAR(9) COLLATE utf8mb4_bin, doc JSON, name VARCHAR(9)';
  await session.run(`CREATE TABLE caseless (${columns}) COLLATE=utf8mb4_unicode_ci`);
  await session.run(`CREATE TABLE bytes (${columns}, tag TEXT COLLATE utf8mb4_unicode_ci)`);
  await session.run('CREATE TABLE numbers (id INT PRIMARY KEY, name INT)');
  for (const table of ['caseless', 'bytes', 'numbers']) {
    const more =
      'RENAME COLUMN name TO title, ADD email VARCHAR(99) UNIQUE, ADD token VARCHAR(9) COLLATE utf8mb4_bin UNIQUE';
    await session.run(`ALTER TABLE ${table} ${more}`);
    await session.run(`INSERT INTO ${table} (id, email, token) VALUES (1, 'Bob@x.org', 'a')`);
    const again = session.run(`INSERT INTO ${table} (id, email, token) VALUES (2, 'bob@x.org', 'A')`);
    if (table === 'caseless') await expect(again).rejects.toThrow('caseless$email');
    else await again;
  }
});

test('SHOW CREATE gives expressions that mean the same when they are read again', async () => {
  const session = new DialectSession();
  await session.run(
    "CREATE TABLE t (a INT, d DATE, u VARCHAR(40) DEFAULT (CONCAT('x\\\\', 7 DIV 2, '/', 7/2)))",
  );
  await session.run("INSERT INTO t (a, d) VALUES (5, '2024-05-01')");
  await session.run(
    `CREATE VIEW v AS SELECT a/2, QUARTER(d) AS q, CONCAT(a, '||', '"\\\\') AS c, a DIV 2 AS h, u FROM t`,
  );
  const read = async (): Promise<unknown> => [
    await session.run('SELECT * FROM v'),
    await session.run('SHOW CREATE TABLE t'),
    await session.run('SHOW CREATE VIEW v'),
  ];
  const before = await read();
  expect(before).toMatchObject([{ rows: [[2.5, 2, '5||"\\', 2, 'x\\3/3.5000']] }, {}, {}]);
  const table = String((await session.run('SHOW CREATE TABLE t')).rows[0]?.[1]);
  const view = String((await session.run('SHOW CREATE VIEW v')).rows[0]?.[1]);
  await session.run('DROP VIEW v');
  await session.run('DROP TABLE t');
  await session.run(table);
  await session.run(view);
  await session.run("INSERT INTO t (a, d) VALUES (5, '2024-05-01')");
  expect(await read()).toEqual(before);
});

test('SHOW and information_schema tell the same of a table', async () => {
  const session = new DialectSession();
  await session.run(orders);
  session.database.exec('CREATE TABLE __obs_user (name TEXT)');
  expect((await session.run('SHOW FULL TABLES')).rows).toEqual([['orders', 'BASE TABLE']]);
  expect((await session.run("SHOW TABLES LIKE 'ord%'")).columns).toEqual(['Tables_in_app']);
  expect((await session.run("SHOW TABLES FROM app LIKE 'x\\_%'")).rows).toEqual([]);
  const described = await session.run('DESCRIBE orders');
  expect(described.columns).toEqual(['Field', 'Type', 'Null', 'Key', 'Default', 'Extra']);
  expect(described.rows.slice(0, 3)).toEqual([
    ['id', 'bigint unsigned', 'NO', 'PRI', null, 'auto_increment'],
    ['code', 'varchar(20)', 'NO', 'UNI', "it's", ''],
    ['state', "enum('new','paid')", 'YES', 'MUL', 'new', ''],
  ]);
  expect((await session.run("SHOW COLUMNS FROM orders WHERE Field = 'doc'")).rows).toEqual([
    ['doc', 'json', 'YES', '', null, ''],
  ]);
  const columns = await session.run(
    "SELECT COLUMN_NAME, DATA_TYPE, c.CHARACTER_MAXIMUM_LENGTH, NUMERIC_SCALE FROM information_schema.COLUMNS c WHERE TABLE_SCHEMA = DATABASE() AND TABLE_NAME = 'orders' AND ORDINAL_POSITION IN (2, 4) ORDER BY ORDINAL_POSITION",
  );
  expect(columns.rows).toEqual([
    ['code', 'varchar', 20, null],
    ['total', 'decimal', null, 2],
  ]);
  const joined = await session.run(
    'SELECT t.TABLE_NAME, s.INDEX_NAME, s.SEQ_IN_INDEX FROM information_schema.TABLES t JOIN information_schema.STATISTICS s USING (TABLE_NAME) WHERE NON_UNIQUE = 0 ORDER BY 2',
  );
  expect(joined.rows).toEqual([
    ['orders', 'PRIMARY', 1],
    ['orders', 'uk_code', 1],
  ]);
});

test('every table of information_schema can be read, by qualifier and as the chosen database', async () => {
  const session = new DialectSession();
  const names = [
    'schemata',
    'tables',
    'columns',
    'statistics',
    'key_column_usage',
    'table_constraints',
    'referential_constraints',
    'views',
    'engines',
    'character_sets',
    'collations',
    'triggers',
    'routines',
    'files',
    'partitions',
  ];
  await session.run('CREATE TABLE p (id INT PRIMARY KEY, u INT UNIQUE)');
  await session.run('CREATE TABLE q (id INT, FOREIGN KEY (id) REFERENCES p (id))');
  for (const name of names)
    expect((await session.run(`SELECT * FROM information_schema.${name}`)).columns.length).toBeGreaterThan(2);
  session.context.schema = 'information_schema';
  for (const name of names)
    expect((await session.run(`SELECT * FROM ${name.toUpperCase()} LIMIT 1`)).columns.length).toBeGreaterThan(
      2,
    );
  const foreign = await session.run(
    'SELECT TABLE_NAME, REFERENCED_TABLE_NAME, REFERENCED_COLUMN_NAME FROM KEY_COLUMN_USAGE WHERE REFERENCED_TABLE_NAME IS NOT NULL',
  );
  expect(foreign.rows).toEqual([['q', 'p', 'id']]);
});

test('information_schema lists the reserved words, which JDBC drivers read', async () => {
  const { rows } = await new DialectSession().run(
    'SELECT WORD FROM INFORMATION_SCHEMA.KEYWORDS WHERE RESERVED=1 ORDER BY WORD',
  );
  expect(rows.flat()).toEqual(expect.arrayContaining(['ORDER', 'STRAIGHT_JOIN']));
});

test('a trigger has the collation of its database, so that mysqldump writes no ALTER DATABASE', async () => {
  const session = new DialectSession();
  await session.run('CREATE TABLE t (n INT)');
  await session.run('CREATE TRIGGER more BEFORE INSERT ON t FOR EACH ROW SET NEW.n = 1');
  session.variables.set('collation_database', 'utf8mb4_0900_ai_ci');
  for (const show of ["SHOW TRIGGERS LIKE 't'", 'SHOW CREATE TRIGGER more']) {
    const { columns, rows } = await session.run(show);
    expect(rows[0]?.[columns.indexOf('Database Collation')]).toBe('utf8mb4_0900_ai_ci');
  }
});

test('what the mysql client asks when it connects is answered', async () => {
  const session = new DialectSession();
  expect((await session.run('select @@version_comment limit 1')).rows).toEqual([['obstandby']]);
  expect((await session.run('show databases')).rows).toEqual([
    ['information_schema'],
    ['oceanbase'],
    ['app'],
  ]);
  expect((await session.run('show tables')).rows).toEqual([]);
  expect((await session.run('select DATABASE(), USER() limit 1')).rows).toEqual([['app', 'root@localhost']]);
  expect(
    (
      await session.run(
        'select @@character_set_client, @@character_set_connection, @@character_set_server, @@character_set_database limit 1',
      )
    ).rows,
  ).toEqual([['utf8mb4', 'utf8mb4', 'utf8mb4', 'utf8mb4']]);
  expect((await session.run("SHOW VARIABLES LIKE 'lower\\_case\\_%'")).rows.map(row => row[0])).toEqual([
    'lower_case_file_system',
    'lower_case_table_names',
  ]);
  expect(
    (await session.run("SHOW SESSION VARIABLES WHERE Variable_name IN ('autocommit', 'wait_timeout')")).rows,
  ).toEqual([
    ['autocommit', 'ON'],
    ['wait_timeout', '28800'],
  ]);
});

test('views are created, replaced and dropped', async () => {
  const session = new DialectSession();
  await session.run('CREATE TABLE t (a INT)');
  await session.run(
    'CREATE ALGORITHM=UNDEFINED DEFINER=`root`@`%` SQL SECURITY DEFINER VIEW `v` AS SELECT `t`.`a` AS `x` FROM `t` WITH CHECK OPTION',
  );
  await session.run('CREATE OR REPLACE VIEW v (y) AS SELECT a + 1 FROM t');
  expect((await session.run('SHOW FULL TABLES WHERE Table_type = "VIEW"')).rows).toEqual([['v', 'VIEW']]);
  expect((await session.run('SELECT * FROM v')).columns).toEqual(['y']);
  await session.run('DROP TABLE IF EXISTS v');
  await session.run('DROP VIEW IF EXISTS t');
  expect((await session.run('SHOW TABLES')).rows).toEqual([['t'], ['v']]);
  await session.run('DROP VIEW IF EXISTS v, w');
  expect((await session.run('SHOW TABLES')).rows).toEqual([['t']]);
});
