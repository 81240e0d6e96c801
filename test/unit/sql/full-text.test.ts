/** FTS5 tables by MySQL's protocol, over a real engine. */
import { type Connection, createConnection } from 'mysql2/promise';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { rootPassword } from '../../support/front-end.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../../support/whole-front-end.ts';

let server: WholeFrontEnd;
let root: Connection;

const connect = (user: string, password: string): Promise<Connection> =>
  createConnection({
    host: '127.0.0.1',
    port: server.port,
    user: `${user}@acme`,
    password,
    rowsAsArray: true,
  });

const rows = async (sql: string): Promise<unknown[][]> => (await root.query(sql))[0] as unknown[][];
const firsts = async (sql: string): Promise<unknown[]> => (await rows(sql)).map(([first]) => first);
const found = (words: string, table = 'docs') =>
  firsts(`SELECT rowid FROM ${table} WHERE ${table} MATCH '${words}' ORDER BY rowid`);

beforeAll(async () => {
  server = await startWholeFrontEnd();
  root = await connect('root', rootPassword);
});

beforeEach(async () => {
  await root.query('DROP TABLE IF EXISTS docs');
  await root.query(
    'CREATE VIRTUAL TABLE acme.docs USING FTS5(title, `body`, tag UNINDEXED, tokenize = "porter unicode61", prefix = 2)',
  );
  await root.query(
    "INSERT INTO docs VALUES ('Foxes', 'a fox jumps over a fox', 'x'), ('Dogs', 'the dog sleeps by the old fox', 'y'), ('Cats', 'it\\'s a cat', 'z')",
  );
});

afterAll(async () => {
  root.destroy();
  await server.stop();
  expect(server.site.fatal).toEqual([]);
});

test('rows are found as they are inserted, updated and deleted', async () => {
  expect(await found('jumping')).toEqual([1]);
  await root.execute('INSERT INTO docs (rowid, title, body) VALUES (?, ?, ?)', [10, 'Owls', 'no fox']);
  await root.execute('UPDATE docs SET body = ? WHERE docs MATCH ?', ['a hare', 'title:dogs']);
  await root.query('DELETE FROM docs WHERE rowid = 1');
  await root.query("REPLACE INTO docs (rowid, body) VALUES (3, 'fox')");
  expect(await found('fox')).toEqual([3, 10]);
  expect(await firsts("SELECT title FROM docs('hare')")).toEqual(['Dogs']);
  await expect(root.query('INSERT INTO docs (rowid) VALUES (3)')).rejects.toMatchObject({ errno: 1062 });
  await root.query('TRUNCATE docs');
  expect(await found('fox')).toEqual([]);
});

test('rank and the functions of FTS5 answer alike as text and prepared, however often', async () => {
  const query = (words: string) =>
    `SELECT rowid, highlight(docs, 1, '[', ']'), snippet(docs, 1, '<', '>', '…', 2), rank, bm25(docs) FROM docs WHERE docs MATCH ${words} ORDER BY rank`;
  const first = await rows(query("'fox'"));
  expect(first.map(row => row.slice(0, 3))).toEqual([
    [1, 'a [fox] jumps over a [fox]', 'a <fox>…'],
    [2, 'the dog sleeps by the old [fox]', '…old <fox>'],
  ]);
  for (const [, , , rank, bm25] of first) expect([Math.sign(rank as number), rank]).toEqual([-1, bm25]);
  for (let round = 0; round < 3; round++) {
    expect(await rows(query("'fox'"))).toEqual(first);
    expect((await root.execute(query('?'), ['fox']))[0]).toEqual(first);
  }
});

test('commands keep what is found, and need the right to delete', async () => {
  for (const command of ['optimize', 'rebuild', 'integrity-check'])
    await root.execute('INSERT INTO docs (docs) VALUES (?)', [command]);
  await root.query('OPTIMIZE TABLE docs');
  await root.query("CREATE USER writer IDENTIFIED BY 'pw'");
  await root.query('GRANT INSERT ON *.* TO writer');
  const writer = await connect('writer', 'pw');
  try {
    await writer.query("INSERT INTO docs (body) VALUES ('docs')");
    // SQLite treats `ä` as a different table from `Ä`, so it does not exist.
    await root.query('CREATE VIRTUAL TABLE `Ä` USING fts5(a)');
    await expect(writer.query('INSERT INTO `ä` (a) VALUES (1)')).rejects.toMatchObject({ errno: 1146 });
    for (const sql of [
      "INSERT INTO `Ä` (`Ä`) VALUES ('rebuild')",
      "INSERT INTO docs (rank, DOCS) VALUES (64, 'pgsz')",
      "INSERT INTO docs SET docs = 'rebuild'",
      "SELECT * FROM docs('fox')",
      'SELECT * FROM docs_content',
      'CREATE VIRTUAL TABLE other USING fts5(a)',
    ])
      await expect(writer.query(sql), sql).rejects.toMatchObject({ errno: expect.toBeOneOf([1142, 1227]) });
  } finally {
    writer.destroy();
    await root.query('DROP TABLE `Ä`');
  }
  expect(await found('fox OR docs')).toEqual([1, 2, 4]);
});

test('shadow tables are not shown, and not changed by clients', async () => {
  expect(await firsts('SHOW TABLES')).toEqual(['docs']);
  expect(await firsts('SELECT DISTINCT table_name FROM information_schema.columns')).toEqual(['docs']);
  expect(await firsts('DESCRIBE docs')).toEqual(['title', 'body', 'tag', 'rowid']);
  for (const sql of [
    'DELETE FROM docs_data',
    "UPDATE docs_content SET c0 = 'x'",
    "INSERT INTO docs_config VALUES ('a', 1)",
    'TRUNCATE docs_idx',
    'DROP TABLE docs_docsize',
    'RENAME TABLE docs_data TO mine',
    'ALTER TABLE docs_content ADD COLUMN more INT',
    'ALTER TABLE docs_content ADD UNIQUE KEY one (c0)',
    'CREATE UNIQUE INDEX one ON docs_content (c0)',
  ])
    await expect(root.query(sql), sql).rejects.toThrow(/may not be|doesn't exist/);
});

test('SHOW CREATE TABLE makes it again; it is renamed and dropped with its shadow tables', async () => {
  const text =
    "CREATE VIRTUAL TABLE `docs` USING fts5(`title`, `body`, `tag` UNINDEXED, tokenize = 'porter unicode61', prefix = '2')";
  expect(await rows('SHOW CREATE TABLE docs')).toEqual([['docs', text]]);
  await root.query('RENAME TABLE docs TO old');
  await root.query(text);
  expect([await found('cat', 'old'), await found('cat')]).toEqual([[3], []]);
  await root.query('DROP TABLE old, docs');
  expect(await firsts("SELECT name FROM sqlite_schema WHERE name GLOB '[od]*'")).toEqual([]);
});

test('what a dump would lose, and what reads other tables or would take them for its own, is refused', async () => {
  await root.query('CREATE TABLE mine_content (a TEXT)');
  for (const [sql, message] of [
    ['CREATE VIRTUAL TABLE v USING dbstat', /modules other than fts5/],
    ['CREATE VIRTUAL TABLE v USING fts4(a)', /modules other than fts5/],
    ["CREATE VIRTUAL TABLE v USING fts5(a, content = '')", /option content/],
    ["CREATE VIRTUAL TABLE v USING fts5(a, cont = '')", /option cont/],
    ['CREATE VIRTUAL TABLE v USING fts5(title, content = docs)', /option content/],
    ['CREATE VIRTUAL TABLE v USING fts5(a, columnsize = 0)', /option columnsize/],
    ['CREATE VIRTUAL TABLE mine USING fts5(a)', /already exists/],
    ['RENAME TABLE docs TO mine', /mine_content|SQL logic error/],
    ['RENAME TABLE mine_content TO yours_docsize, docs TO yours', /yours_docsize|SQL logic error/],
  ] as const)
    await expect(root.query(sql), sql).rejects.toThrow(message);
  expect(await firsts('SHOW TABLES')).toEqual(['docs', 'mine_content']);
  expect(await found('cat')).toEqual([3]);
  await root.query('DROP TABLE mine_content');
});

test('a transaction finds its own rows, and takes them back', async () => {
  await root.query('BEGIN');
  await root.query("INSERT INTO docs (body) VALUES ('owl')");
  await root.query('SAVEPOINT one');
  await root.query("INSERT INTO docs (body) VALUES ('owl')");
  await root.query('ROLLBACK TO SAVEPOINT one');
  expect(await found('owl')).toEqual([4]);
  await root.query('ROLLBACK');
  expect(await found('owl')).toEqual([]);
  await root.query("INSERT INTO docs (docs) VALUES ('integrity-check')");
});

test.each([
  ['(k TEXT PRIMARY KEY, n INT, body TEXT)', 'MODIFY n BIGINT', 2],
  ['(k TEXT, n INT, body TEXT)', 'ALGORITHM=COPY', 2],
  ['(k TEXT, n INTEGER PRIMARY KEY, body TEXT)', 'DROP PRIMARY KEY', 20],
  ['(k TEXT, n INT, body TEXT)', 'ADD COLUMN id INT AUTO_INCREMENT PRIMARY KEY', 1],
])(
  'the index of a content table %s finds the same rows after ALTER TABLE %s',
  async (columns, change, rowid) => {
    await root.query("SET ob_sql_dialect = 'sqlite'");
    for (const sql of [
      'DROP TABLE IF EXISTS fruit',
      'DROP TABLE IF EXISTS fruit_words',
      `CREATE TABLE fruit ${columns}`,
      'CREATE VIRTUAL TABLE fruit_words USING fts5(body, content=fruit)',
      "INSERT INTO fruit VALUES ('a', 10, 'apple'), ('b', 20, 'pear'), ('c', 30, 'plum')",
      "DELETE FROM fruit WHERE k = 'a'",
      "INSERT INTO fruit_words (fruit_words) VALUES ('rebuild')",
      "SET ob_sql_dialect = 'mysql'",
      `ALTER TABLE fruit ${change}`,
    ])
      await root.query(sql);
    expect(await rows("SELECT rowid, body FROM fruit_words WHERE fruit_words MATCH 'pear'")).toEqual([
      [rowid, 'pear'],
    ]);
  },
);
