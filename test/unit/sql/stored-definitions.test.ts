/** A stored definition stops only the statements and rows for which it would differ from MySQL. */
import { expect, test } from 'vitest';
import { declarationComment as declared, withSource } from '../../../src/base/stored-schema.ts';
import { stampTriggers } from '../../../src/sql/dialect/schema/create-table.ts';
import { answered, answeringClient, continued, type Step } from '../../support/mysql-answers/steps.ts';
import { useSqlClients } from '../../support/sql-clients.ts';

const { connect } = useSqlClients();
const refused = { errno: 1235 };
const dump = (sql: string): string =>
  `SET foreign_key_checks = 0, unique_checks = 0; ${sql}; SET foreign_key_checks = 1, unique_checks = 1`;
/** Stores SQLite's text as an earlier release did. */
const stored = (...statements: readonly string[]): string[] => [
  "SET ob_sql_dialect = 'sqlite'",
  ...statements,
  "SET ob_sql_dialect = 'mysql'",
];
const column = (name: string, type: string, more = {}): string =>
  `"${name}" ${declared({ type, ...more })} ${type.toUpperCase()}`;
const bin = { collation: 'utf8mb4_bin' };
const trigger = (event: string, table: string, body: string, sql: string): string =>
  `CREATE TRIGGER "${table}_${event}" ${declared({ trigger: { timing: 'AFTER', event, body, assigns: [] } })} AFTER ${event} ON "${table}" BEGIN ${sql}; END`;

const cases: Record<string, readonly Step[]> = {
  'a write is refused as a whole over a row whose generated value would differ': [
    dump("CREATE TABLE t (n INT, s VARCHAR(9), u VARCHAR(9) AS (UPPER(s))); INSERT INTO t (s) VALUES ('a')"),
    'BEGIN',
    ["INSERT INTO t (s) VALUES ('b'), ('é')", refused],
    ["UPDATE t SET s = 'é' WHERE n IS NULL", refused],
    ["UPDATE t JOIN (SELECT 1) AS o SET s = 'é'", refused],
    ["INSERT INTO t (s) VALUES ('c') RETURNING u", refused],
    'COMMIT',
    ['SELECT u FROM t', 'A'],
    "SET ob_refuse_differences = OFF; UPDATE t SET s = 'é'; SET ob_refuse_differences = ON",
    ['UPDATE t SET n = 1', 1],
  ],
  'fractions of a second, halves of doubles and accents in checks are refused row by row': [
    `CREATE TABLE t (d DOUBLE, i INT AS (d), at DATETIME(3), later DATETIME(3) AS (at + INTERVAL 1 DAY), s VARCHAR(9) CHECK (s <> 'e'))`,
    ["INSERT INTO t (d, s) VALUES (1.4, 'é a')", 1],
    ['INSERT INTO t (d) VALUES (2.5)', refused],
    ["INSERT INTO t (at) VALUES ('2024-01-01 10:00:00.5')", refused],
    ["INSERT INTO t (s) VALUES ('é')", refused],
    ["ALTER TABLE t ADD CHECK (s <> 'e a')", refused],
    ["CREATE TABLE j (a JSON, b JSON AS (JSON_SET(a, '$.x.y', 1)))", refused],
  ],
  'a trigger cannot write what only a statement can check': [
    dump(
      'CREATE TABLE t (s VARCHAR(9), u VARCHAR(9) AS (UPPER(s))); CREATE TABLE a (p DECIMAL(5, 2), q DECIMAL(9, 2) AS (p * 2))',
    ),
    ["CREATE TRIGGER g AFTER INSERT ON a FOR EACH ROW INSERT INTO t (s) VALUES ('é')", refused],
    ['CREATE TRIGGER g AFTER INSERT ON t FOR EACH ROW INSERT INTO a (p) VALUES (1)', 0],
  ],
  'SET NEW fails over a row that SQLite would store differently': [
    dump(
      "CREATE TABLE t (n INT, s VARCHAR(9), u VARCHAR(9) AS (UPPER(s)), c VARCHAR(9) CHECK (c <> 'admin'))",
    ),
    "CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.s = ELT(NEW.n, 'é', 'b', 'b'), NEW.c = ELT(NEW.n, 'a', 'ädmin', 'ä')",
    ['INSERT INTO t (n) VALUES (1)', { errno: 1644 }],
    'RENAME TABLE t TO renamed',
    ['INSERT INTO renamed (n) VALUES (3), (2)', { errno: 1644 }],
    ['INSERT INTO renamed (n) VALUES (3)', 1],
    'SET ob_refuse_differences = OFF; INSERT INTO renamed (n) VALUES (1)',
    ['SELECT u, c FROM renamed', 'B,ä|é,a'],
  ],
  'the expressions and keys of earlier releases are checked too': [
    ...stored(
      `CREATE TABLE "t" (${column('j', 'json')} TEXT, ${column('v', 'varchar(9)')} GENERATED ALWAYS AS (${withSource("j->>'$.v'", "j ->> '$.v'")}))`,
      `CREATE TABLE "p" (${column('s', 'varchar(9)')} NOT NULL, PRIMARY KEY ("s" ${declared({ prefix: 2 })}))`,
      `CREATE TABLE "b" (${column('s', 'varchar(9)', { collation: 'utf8mb4_bin' })} UNIQUE)`,
      `CREATE TABLE "u" (${column('s', 'varchar(9)', { collation: 'utf8mb4_0900_ai_ci', weights: 'uca900' })} COLLATE NOCASE)`,
      `CREATE UNIQUE INDEX "u$k" ON "u" ((${withSource('LOWER(s)', 'lower(s)')}))`,
    ),
    [`INSERT INTO t (j) VALUES ('{"v": "a"}')`, 1],
    [`INSERT INTO t (j) VALUES ('{"v": true}')`, refused],
    ["INSERT INTO p VALUES ('abc')", refused],
    ["INSERT INTO b VALUES ('a '), ('a!')", 2],
    ["INSERT INTO b VALUES ('a')", refused],
    ["INSERT INTO u VALUES ('e'), ('f')", 2],
    ["INSERT INTO u VALUES ('é')", refused],
    'ALTER TABLE t ALGORITHM=COPY; ALTER TABLE p ALGORITHM=COPY',
    [`INSERT INTO t (j) VALUES ('{"v": true}')`, 1],
    ["INSERT INTO p VALUES ('abc'), ('abd')", { errno: 1062 }],
  ],
  'an earlier _bin column ignores trailing spaces, and keeps its index': [
    ...stored(
      `CREATE TABLE "b" (${column('s', 'varchar(9)', bin)}, ${column('c', 'char(9)', bin)})`,
      'CREATE INDEX "b$s" ON "b" ("s")',
      "INSERT INTO b VALUES ('a', 'a'), ('a ', 'b'), ('a!', 'c'), ('A', 'd')",
    ),
    ["SELECT c FROM b WHERE s = 'a' ORDER BY c", 'a|b'],
    ["SELECT c FROM b WHERE s IN ('a  ', 'z') OR c = 'd ' ORDER BY c", 'a|b|d'],
    ['SELECT COUNT(*) FROM (SELECT DISTINCT s FROM b) AS d', '3'],
    ['SELECT COUNT(*) FROM b JOIN b AS o ON o.s = b.s GROUP BY b.s ORDER BY b.s', '1|4|1'],
    ["EXPLAIN SELECT c FROM b WHERE s IN ('a', 'b')", expect.stringContaining('INDEX b$s') as string],
    ["DELETE FROM b WHERE s = 'a'", 2],
  ],
  "a dump's collation loads, and is refused where it decides, until the table is converted": [
    dump(`CREATE TABLE l (id INT PRIMARY KEY, s VARCHAR(9) UNIQUE, t TEXT, cs VARCHAR(9) COLLATE utf8mb4_0900_as_cs) CHARSET latin1;
      REPLACE INTO l VALUES (1, 'bär', 'a', 'a'); CREATE VIEW v AS SELECT id FROM l WHERE s = 'a';
      CREATE TRIGGER g AFTER DELETE ON l FOR EACH ROW IF OLD.s = 'a' THEN SIGNAL SQLSTATE '45000'; END IF`),
    ["SELECT s, CONCAT(t, cs) FROM l WHERE id = 1 AND cs = 'a'", 'bär,aa'],
    ["UPDATE l SET t = 'b' WHERE id = 1", 1],
    ["DELETE FROM l WHERE s = 'bar'", refused],
    ["SELECT id FROM l WHERE t LIKE 'a%'", refused],
    ['SELECT id FROM l ORDER BY cs', refused],
    ["SELECT id FROM l WHERE cs > 'B'", refused],
    ['SELECT * FROM v', refused],
    ["INSERT INTO l (id, s) VALUES (2, 'x')", refused],
    'ALTER TABLE l CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_0900_ai_ci',
    ["DELETE FROM l WHERE s = 'bar'", 1],
  ],
  "the tables and views of SQLite's dialect keep its meaning": [
    ...stored(
      'CREATE TABLE t (a INT, b AS (a / 2), CHECK (a / 2 < 2))',
      'CREATE VIEW v AS SELECT b FROM t',
      'CREATE TRIGGER g AFTER INSERT ON t BEGIN SELECT 1; END',
    ),
    ['INSERT INTO t (a) VALUES (3)', 1],
    ['SELECT b FROM v', '1'],
  ],
  'SET NEW is refused where the write itself would change its value': [
    `CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, k INT UNIQUE, n INT); CREATE TABLE o (n INT);
      CREATE TABLE c (k INT, FOREIGN KEY (k) REFERENCES t (k)); CREATE VIEW v AS SELECT n FROM t`,
    ...[
      'INSERT ON t FOR EACH ROW SET NEW.n = (SELECT COUNT(*) FROM t)',
      'INSERT ON t FOR EACH ROW SET NEW.n = (SELECT COUNT(*) FROM v)',
      'INSERT ON t FOR EACH ROW IF EXISTS (SELECT 1 FROM t) THEN SET NEW.n = 1; END IF',
      'INSERT ON t FOR EACH ROW BEGIN SET NEW.n = (SELECT n FROM o); UPDATE o SET n = n + 1; END',
      'INSERT ON t FOR EACH ROW INSERT INTO o VALUES (NEW.id)',
      'UPDATE ON t FOR EACH ROW SET NEW.k = OLD.k',
    ].map((text): Step => [`CREATE TRIGGER g BEFORE ${text}`, refused]),
    'CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.n = (SELECT COUNT(*) FROM o)',
    ['INSERT INTO t (k) VALUES (1)', 1],
    'CREATE TRIGGER h AFTER DELETE ON t FOR EACH ROW INSERT INTO o VALUES (1)',
    ['REPLACE INTO t (k) VALUES (1)', refused],
  ],
  'SET NEW reads a table before the AFTER trigger of its row changes it': [
    'CREATE TABLE t (n INT, seen INT); CREATE TABLE stock (n INT); INSERT INTO stock VALUES (10)',
    'CREATE TRIGGER h AFTER INSERT ON t FOR EACH ROW UPDATE stock SET n = n - NEW.n',
    'CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.seen = (SELECT n FROM stock)',
    'INSERT INTO t (n) VALUES (1), (2)',
    'DROP TRIGGER h; CREATE TRIGGER h AFTER INSERT ON t FOR EACH ROW UPDATE stock SET n = n - NEW.n',
    'INSERT INTO t (n) VALUES (3), (4)',
    ['SELECT seen FROM t ORDER BY n', '10|9|7|4'],
  ],
  'a string or a comment in a SQLite definition does not change how it is read': [
    ...stored(
      `CREATE TABLE t (s TEXT DEFAULT '/*mysql ')`,
      `CREATE TABLE u ("s" text CHECK (/* it's */ "s" IN ('a')))`,
      `CREATE VIEW v AS SELECT 'a' || '/*mysql ' AS s`,
      'CREATE VIRTUAL TABLE r /* using fts5 */ USING /* (a) */ rtree(id, x, y)',
    ),
    ...['TABLE t', 'TABLE u', 'VIEW v'].map(
      (name): Step => [`SHOW CREATE ${name}`, expect.stringContaining('SQLITE_DEFINITION') as string],
    ),
    ['SHOW CREATE TABLE r', expect.stringContaining('USING rtree(id, x, y)') as string],
    [
      "SELECT view_definition FROM information_schema.views WHERE table_name = 'v'",
      "SELECT 'a' || '/*mysql ' AS s",
    ],
    [
      'SELECT check_clause FROM information_schema.check_constraints',
      expect.stringContaining('`s` IN') as string,
    ],
  ],
  'nor does a name in brackets, or a word in a comment': [
    ...stored(
      `CREATE TABLE t (id INT PRIMARY KEY /* no AUTOINCREMENT */, [a/b] INT CHECK ([a/b] > 0), s TEXT CHECK ("s" COLLATE BINARY IN ('a') OR ("s" = 'b')))`,
      'CREATE INDEX [by s] ON t (s)',
      "CREATE UNIQUE INDEX once ON t (s) /* only */ WHERE s = 'a'",
    ),
    ["SELECT extra FROM information_schema.columns WHERE table_name = 't' AND column_name = 'id'", ''],
    'ALTER TABLE t RENAME INDEX `by s` TO by_s; ALTER TABLE t ALGORITHM=COPY',
    ["INSERT INTO t VALUES (1, 1, 'b'), (2, 1, 'b')", 2],
    ["INSERT INTO t VALUES (3, 0, 'a')", { errno: 3819 }],
  ],
  'the bytes of a latin1 column, and the size of a relevance, are refused': [
    "CREATE TABLE t (s VARCHAR(9) COLLATE latin1_bin, w TEXT, FULLTEXT (w)); INSERT INTO t VALUES ('bar', 'word')",
    ["SELECT LENGTH(s) FROM t WHERE MATCH (w) AGAINST ('word') > 0", '3'],
    ["SELECT s FROM t WHERE MATCH (w) AGAINST ('word') > 0.1", refused],
    ["SELECT s FROM t WHERE MATCH (w) AGAINST ('word') * 10 > 1", refused],
    ["UPDATE t SET s = MATCH (w) AGAINST ('word')", refused],
    ["DELETE FROM t ORDER BY MATCH (w) AGAINST ('word') LIMIT 1", refused],
    ["DELETE FROM t WHERE MATCH (w) AGAINST ('other')", refused],
    "UPDATE t SET s = 'bär'",
    ['SELECT LENGTH(s) FROM t', refused],
  ],
  "an action is refused until an earlier table's timestamp ignores it": [
    'CREATE TABLE p (id INT PRIMARY KEY, n INT); INSERT INTO p VALUES (1, 1)',
    ...stored(
      `CREATE TABLE "c" (${column('p', 'int')} REFERENCES "p" ("id") ON DELETE SET NULL, ${column('t', 'timestamp', { onUpdate: 'CURRENT_TIMESTAMP' })})`,
      ...stampTriggers('c', ['t'], ['p'], () => 'timestamp'),
      'INSERT INTO c VALUES (1, NULL)',
    ),
    ['UPDATE p SET n = 2 WHERE id = 1', 1],
    ['DELETE FROM p WHERE id = 1', refused],
    'ALTER TABLE c ALGORITHM=INSTANT; DELETE FROM p WHERE id = 1',
    ['SELECT p, t FROM c', 'null,null'],
  ],
  'a view or trigger that names a renamed column is refused until it is created again': [
    'CREATE TABLE t (a INT, b INT); CREATE TABLE o (n INT); CREATE VIEW v AS SELECT a FROM t; CREATE VIEW w AS SELECT b FROM t',
    'CREATE TRIGGER g AFTER INSERT ON o FOR EACH ROW UPDATE t SET a = NEW.n',
    'CREATE TRIGGER h AFTER DELETE ON o FOR EACH ROW UPDATE t SET b = OLD.n',
    'ALTER TABLE t RENAME COLUMN a TO c',
    ['SELECT * FROM v', refused],
    ['INSERT INTO o VALUES (1)', refused],
    ['DELETE FROM o', 0],
    'CREATE OR REPLACE VIEW v AS SELECT c FROM t',
    ['SELECT * FROM v, w', ''],
  ],
  "a trigger reads only a view whose SQLite text has MySQL's result": [
    `CREATE TABLE t (n INT, at DATETIME); CREATE TABLE o (n INT); CREATE TABLE log (n INT);
      CREATE VIEW due AS SELECT n FROM t WHERE at < NOW(); CREATE VIEW half AS SELECT n / 2 AS n FROM t`,
    'CREATE TRIGGER g AFTER INSERT ON o FOR EACH ROW INSERT INTO log SELECT n FROM due',
    'CREATE TRIGGER h AFTER DELETE ON o FOR EACH ROW INSERT INTO log SELECT n FROM half',
    ['INSERT INTO o VALUES (1)', 1],
    ['DELETE FROM o', refused],
    "SET time_zone = '+09:00'",
    ['INSERT INTO o VALUES (1)', refused],
  ],
  'a write cannot resolve a conflict on a column that a trigger assigns': [
    'CREATE TABLE t (s VARCHAR(9) UNIQUE); CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.s = LEFT(NEW.s, 1)',
    ["INSERT INTO t VALUES ('ab')", 1],
    ["INSERT IGNORE INTO t VALUES ('ac')", refused],
    ["INSERT INTO t VALUES ('ac') ON DUPLICATE KEY UPDATE s = 'b'", refused],
    ["REPLACE INTO t VALUES ('ac')", refused],
  ],
  "IGNORE and REPLACE are refused where they would change a trigger's rule for duplicates": [
    'CREATE TABLE t (k INT PRIMARY KEY); CREATE TABLE totals (k INT PRIMARY KEY, n INT); INSERT INTO totals VALUES (1, 5)',
    'CREATE TRIGGER g AFTER INSERT ON t FOR EACH ROW INSERT IGNORE INTO totals VALUES (NEW.k, 0)',
    ['REPLACE INTO t VALUES (1)', refused],
    ['INSERT IGNORE INTO t VALUES (1)', 1],
    'DROP TRIGGER g; CREATE TRIGGER g AFTER INSERT ON t FOR EACH ROW INSERT INTO totals VALUES (NEW.k, 0)',
    ['INSERT IGNORE INTO t VALUES (2)', refused],
    'DROP TRIGGER g',
    'CREATE TRIGGER g AFTER INSERT ON t FOR EACH ROW INSERT INTO totals VALUES (NEW.k, 0) ON DUPLICATE KEY UPDATE n = n + 1',
    ['REPLACE INTO t VALUES (1)', 1],
    ['SELECT k, n FROM totals', '1,6'],
  ],
  'a check is known to read a column whose name is not ASCII': [
    'CREATE TABLE t (id INT PRIMARY KEY, menge INT, größe INT, CHECK (menge > 0 AND größe > 0))',
    ['ALTER TABLE t DROP COLUMN menge', { errno: 1054 }],
    ['INSERT INTO t VALUES (1, 1, -5)', { errno: 3819 }],
    'CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.größe = 1',
    ['INSERT IGNORE INTO t VALUES (1, 1, -5)', refused],
    'CREATE TABLE u (id INT PRIMARY KEY, Größe INT, CHECK (Größe > 0)); ALTER TABLE u DROP COLUMN Größe',
    ['INSERT INTO u VALUES (1)', 1],
  ],
  'an orphan that a trigger would skip is refused': [
    `CREATE TABLE log (n INT); CREATE TABLE o (n INT); CREATE TABLE p (id INT PRIMARY KEY);
      CREATE TABLE tree (id INT PRIMARY KEY, up INT, FOREIGN KEY (up) REFERENCES tree (id) ON DELETE CASCADE);
      CREATE TABLE c (p INT, FOREIGN KEY (p) REFERENCES p (id) ON DELETE CASCADE)`,
    'CREATE TRIGGER g AFTER DELETE ON tree FOR EACH ROW INSERT INTO log VALUES (OLD.id)',
    'CREATE TRIGGER h AFTER DELETE ON c FOR EACH ROW INSERT INTO log VALUES (OLD.p)',
    'CREATE TRIGGER i AFTER INSERT ON o FOR EACH ROW DELETE FROM c WHERE p = NEW.n',
    dump(
      'INSERT INTO tree VALUES (1, 9), (2, NULL), (3, 2); INSERT INTO p VALUES (5); INSERT INTO c VALUES (5), (6)',
    ),
    ['DELETE FROM tree WHERE id = 3', 1],
    ['DELETE FROM tree WHERE id = 1', refused],
    ['INSERT INTO o VALUES (5)', 1],
    ['INSERT INTO o VALUES (6)', { errno: 1644 }],
    'SET foreign_key_checks = 0; DELETE FROM tree WHERE id = 1; INSERT INTO o VALUES (6)',
    ['SELECT n FROM log', '3|5|1|6'],
  ],
  "a foreign key refuses a child with other accents, and a change of its parent's letter case": [
    `CREATE TABLE p (s VARCHAR(9) PRIMARY KEY); CREATE TABLE c (s VARCHAR(9), FOREIGN KEY (s) REFERENCES p (s) ON UPDATE CASCADE)`,
    "INSERT INTO p VALUES ('e'), ('f'); INSERT INTO c VALUES ('E')",
    ["INSERT INTO c VALUES ('é')", { errno: 1452 }],
    ["UPDATE p SET s = 'E' WHERE s = 'e'", refused],
    ["UPDATE p SET s = 'F' WHERE s = 'f'", 1],
    ["UPDATE p SET s = 'a' WHERE s = 'e'", 1],
    dump("DELETE FROM c; INSERT INTO c VALUES ('à')"),
    ["DELETE FROM p WHERE s = 'a'", refused],
    ["UPDATE p SET s = 'b' WHERE s = 'a'", refused],
    ["DELETE FROM p WHERE s = 'f'", 1],
  ],
  'a trigger writes to a table with a check only if SQLite stores no other rows': [
    "CREATE TABLE t (s VARCHAR(9) CHECK (s <> 'e'), k VARCHAR(9) CHECK (k IN ('a', 'b'))); CREATE TABLE o (s VARCHAR(9))",
    ['CREATE TRIGGER g AFTER INSERT ON o FOR EACH ROW INSERT INTO t (s) VALUES (NEW.s)', refused],
    'CREATE TRIGGER g AFTER INSERT ON o FOR EACH ROW INSERT INTO t (k) VALUES (NEW.s)',
    ["INSERT INTO o VALUES ('A')", 1],
    ["INSERT IGNORE INTO t (k) VALUES ('ä')", refused],
  ],
  'WITH CHECK OPTION is not kept, because no statement writes to a view': [
    'CREATE TABLE t (n INT); CREATE VIEW v AS SELECT n FROM t WHERE n > 0 WITH CHECK OPTION',
    ['SHOW CREATE VIEW v', expect.not.stringContaining('CHECK') as string],
    ['INSERT INTO v VALUES (0)', { errno: expect.any(Number) as number }],
  ],
};

test.each(Object.entries(cases))('%s', async (_, steps) => {
  expect(await answered(await connect(answeringClient), steps)).toEqual(steps);
});

/** The steps before an upgrade, and those of the first session after it. */
const upgrades: Record<string, readonly [before: readonly Step[], after: readonly Step[]]> = {
  'a translation for other tables': [
    [
      'CREATE TABLE a (n INT); CREATE TABLE log (n DECIMAL(5, 2)); INSERT INTO log VALUES (0.1)',
      ...stored(trigger('INSERT', 'a', 'UPDATE log SET n = n + 0.2', 'UPDATE "log" SET "n" = n + 0.2')),
      ['INSERT INTO a VALUES (1)', refused],
    ],
    [
      ['INSERT INTO a VALUES (1)', 1],
      ['SELECT n = 0.3 FROM log', '1'],
    ],
  ],
  'an AFTER trigger that runs before SET NEW': [
    [
      'CREATE TABLE t (n INT, late INT); CREATE TABLE log (n INT); INSERT INTO log VALUES (7), (8)',
      'CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.late = 7',
      ...stored(
        trigger(
          'INSERT',
          't',
          'DELETE FROM log WHERE n IN (SELECT late FROM t)',
          'DELETE FROM "log" WHERE n IN (SELECT late FROM t)',
        ),
      ),
      ['INSERT INTO t (n) VALUES (2)', refused],
    ],
    [
      ['INSERT INTO t (n) VALUES (2)', 1],
      ['SELECT n FROM log', '8'],
    ],
  ],
  'a trigger that a cascade would fire': [
    [
      `CREATE TABLE p (id INT PRIMARY KEY); CREATE TABLE c (p INT, FOREIGN KEY (p) REFERENCES p (id) ON DELETE CASCADE);
        CREATE TABLE log (n INT); INSERT INTO p VALUES (1); INSERT INTO c VALUES (1); INSERT INTO log VALUES (5)`,
      ...stored(trigger('DELETE', 'c', 'DELETE FROM log', 'DELETE FROM "log"')),
      ['DELETE FROM p', refused],
    ],
    [
      ['DELETE FROM p', 1],
      ['SELECT n FROM log', '5'],
    ],
  ],
};

test.each(Object.entries(upgrades))('%s is refused until a login renews it', async (_, [before, after]) => {
  expect(await answered(await connect(answeringClient), before)).toEqual(before);
  expect(await continued(await connect(answeringClient), after)).toEqual(after);
});

test('an INSERT … SELECT that only updates a row reports its id', async () => {
  const client = await connect(answeringClient);
  await client.query(
    'CREATE TABLE ids (id INT AUTO_INCREMENT PRIMARY KEY, n INT); INSERT INTO ids VALUES (3, 0), (4, 0)',
  );
  const [result] = await client.query('INSERT INTO ids SELECT 3, 1 ON DUPLICATE KEY UPDATE n = 1');
  expect(result).toMatchObject({ affectedRows: 2, insertId: 3 });
});
