import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { gzipSync } from 'node:zlib';
import Database from 'better-sqlite3';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { copyForAdoption, finishExport, prepareCopy } from '../../../../src/server/sqlite/sqlite-files.ts';
import { endAll, temporaryDirectory } from '../../../support/lone-site.ts';
import { contentOf, sampleSchema } from '../../../support/sqlite-sample.ts';

const directory = temporaryDirectory();
let files = 0;
const newPath = (): string => join(directory, `${++files}.db`);
afterAll(endAll);

async function prepareAdoption(source: string, path: string, dialect: 'sqlite') {
  await copyForAdoption(source, path);
  return prepareCopy(source, path, dialect);
}

async function roundTrip(source: string) {
  const path = newPath();
  await prepareAdoption(source, path, 'sqlite');
  finishExport(path);
  return contentOf(path);
}

function fileWith(content: string | Uint8Array): string {
  const path = newPath();
  writeFileSync(path, content);
  return path;
}

const image = new Database(':memory:').exec(sampleSchema).serialize();

test.each([
  [512, 'DELETE'],
  [1024, 'TRUNCATE'],
  [2048, 'PERSIST'],
  [4096, 'WAL'],
  [8192, 'MEMORY'],
  [16_384, 'WAL'],
  [32_768, 'DELETE'],
  [65_536, 'WAL'],
])('copies the committed state of an open database, and leaves it unchanged: %i, %s', async (size, mode) => {
  const source = new Database(newPath());
  source.exec(
    `PRAGMA synchronous = OFF; PRAGMA page_size = ${size}; PRAGMA journal_mode = ${mode}; ${sampleSchema}`,
  );
  const [content, bytes] = [contentOf(source.name), readFileSync(source.name)];
  source.exec('BEGIN; DELETE FROM tag');
  expect(await roundTrip(source.name)).toEqual(content);
  expect(readFileSync(source.name).equals(bytes)).toBe(true);
  source.close();
});

test('loads a script with a byte order mark', async () => {
  expect(await roundTrip(fileWith(`\ufeff${sampleSchema}`))).toEqual(contentOf(fileWith(image)));
});

test('makes strings in double quotes work in views, triggers and constraints', async () => {
  const path = newPath();
  const script = `CREATE TABLE "t" (a CHECK (a <> "bad")); CREATE TABLE log (b);
    CREATE VIEW broken AS SELECT * FROM missing; CREATE VIEW v AS SELECT "b", "text" FROM log;
    CREATE TRIGGER g AFTER INSERT ON t BEGIN INSERT INTO log VALUES ("hello"); END;`;
  await prepareAdoption(fileWith(script), path, 'sqlite');
  const database = new Database(path).exec('INSERT INTO t VALUES (1)');
  expect(database.prepare('SELECT * FROM v').raw().all()).toEqual([['hello', 'text']]);
  database.close();
});

test.each([
  ['cut at a page', image.subarray(0, -4096), /malformed/],
  ['cut inside a page', image.subarray(0, -10), /truncated/],
  ['corrupt', Buffer.from(image).fill(7, 4096, 4200), /integrity_check|malformed/],
  ['encrypted', image.map(byte => byte ^ 0xa5), /encrypted/],
  ['a cut dump', 'BEGIN; CREATE TABLE t (a);', /truncated/],
  ['the dump of a damaged database', 'BEGIN; CREATE TABLE t (a);\nROLLBACK; -- due to errors\n', /ROLLBACK/],
  ['a dump that attaches', "ATTACH ':memory:' AS other;", /ATTACH is not allowed/],
])('refuses a file that is %s', async (_name, content, why) => {
  await expect(roundTrip(fileWith(content))).rejects.toThrow(why);
});

const filesIn = (folder: string) => readdirSync(folder).map(name => [name, readFileSync(join(folder, name))]);

/** The files of a database whose application died inside a transaction. */
function crashed(
  mode: string,
  suffixes: readonly string[],
): { folder: string; path: string; committed: unknown } {
  const source = new Database(newPath());
  source.exec(`PRAGMA journal_mode = ${mode}; PRAGMA cache_size = 5; ${sampleSchema}`);
  if (suffixes.length === 0) source.pragma('wal_checkpoint');
  const committed = contentOf(source.name);
  source.exec('BEGIN; CREATE TABLE big AS SELECT zeroblob(500000)');
  const folder = temporaryDirectory();
  const path = join(folder, 'app.db');
  for (const suffix of ['', ...suffixes]) copyFileSync(source.name + suffix, path + suffix);
  source.close();
  return { folder, path, committed };
}

test.each([[[]], [['-wal']], [['-wal', '-shm']]])(
  'changes and creates no file beside a database with %j',
  async sides => {
    const { folder, path, committed } = crashed('WAL', sides);
    const [before, link] = [filesIn(folder), newPath()];
    symlinkSync(path, link);
    expect(await roundTrip(link)).toEqual(committed);
    expect(filesIn(folder)).toEqual(before);
  },
);

test('names a hot journal, and leaves it', async () => {
  const { folder, path } = crashed('DELETE', ['-journal']);
  const before = filesIn(folder);
  await expect(roundTrip(path)).rejects.toMatchObject({ code: 'OBS_ADOPT_HOT_JOURNAL' });
  expect(filesIn(folder)).toEqual(before);
});

test.each([true, false])(
  'copies one state of a database that keeps changing; it stays open: %s',
  async staysOpen => {
    const source = new Database(newPath());
    source.exec(`PRAGMA journal_mode = WAL; CREATE TABLE a AS SELECT 0 AS n;
    CREATE TABLE filler AS SELECT zeroblob(4000000); CREATE TABLE b AS SELECT 0 AS n`);
    if (!staysOpen) source.close();
    const timer = setInterval(() => {
      const writer = staysOpen ? source : new Database(source.name);
      writer.exec('PRAGMA synchronous = OFF; BEGIN; UPDATE a SET n = n + 1; UPDATE b SET n = n + 1; COMMIT');
      writer.pragma('wal_checkpoint');
      if (!staysOpen) writer.close();
    }, 1);
    const path = newPath();
    await prepareAdoption(source.name, path, 'sqlite').finally(() => clearInterval(timer));
    source.close();
    const copy = new Database(path);
    expect(copy.prepare('SELECT a.n = b.n FROM a, b').pluck().get()).toBe(1);
    copy.close();
  },
);

test('copies one state of a database with a rollback journal that another process writes', async () => {
  const source = newPath();
  new Database(source)
    .exec(
      'CREATE TABLE a AS SELECT 0 AS n; CREATE TABLE filler AS SELECT zeroblob(16000000); CREATE TABLE b AS SELECT 0 AS n',
    )
    .close();
  const script = `
    const database = new sqlite.DatabaseSync(${JSON.stringify(source)}, { timeout: 60000 });
    database.exec('PRAGMA synchronous = OFF');
    setInterval(() => database.exec('BEGIN; UPDATE a SET n = n + 1; UPDATE b SET n = n + 1; COMMIT'), 2);
    console.log('writing');`;
  const writer = spawn(process.execPath, ['--eval', `const sqlite = require('node:sqlite'); ${script}`]);
  onTestFinished(() => void writer.kill());
  await once(writer.stdout, 'data');
  for (const states = new Set<number>(); states.size < 5;) {
    const path = newPath();
    await copyForAdoption(source, path);
    const copy = new Database(path);
    const [first, last] = copy.prepare('SELECT a.n, b.n FROM a, b').raw().get() as number[];
    copy.close();
    rmSync(path);
    expect({ last, exitCode: writer.exitCode }).toEqual({ last: first, exitCode: null });
    states.add(first);
  }
});

/**
 * The application has the function `mine`. `edit` stands for a module, a tokenizer or a collation of its own.
 */
function applicationFile(schema: string, edit: readonly [string, string] = ['', '']): string {
  const path = newPath();
  using database = new DatabaseSync(path, { defensive: false });
  database.function('mine', { deterministic: true }, value => value);
  database.exec(`${schema}; PRAGMA writable_schema = ON`);
  database.prepare('UPDATE sqlite_schema SET sql = replace(sql, ?, ?)').run(...edit);
  return path;
}

test.each<[string, string, [string, string]?]>([
  ['virtual table v (no such module: vss0)', 'CREATE VIRTUAL TABLE v USING fts5(a)', ['fts5', 'vss0']],
  ['no such tokenizer: icu', 'CREATE VIRTUAL TABLE v USING fts5(a, tokenize = ascii)', ['ascii', 'icu']],
  ['table t (no such collation sequence: own)', 'CREATE TABLE t (a COLLATE rtrim UNIQUE)', ['rtrim', 'own']],
  ['index i (no such function: mine)', 'CREATE TABLE t (a); CREATE INDEX i ON t (mine(a))'],
  ['table t (no such function: mine)', 'CREATE TABLE t (a CHECK (mine(a)))'],
  ['table t (no such function: mine)', 'CREATE TABLE t (a, b AS (mine(a)))'],
  ['view v (no such function: mine)', 'CREATE VIEW v AS SELECT mine(1)'],
  ['view v (last_insert_rowid() is refused', 'CREATE VIEW v AS SELECT last_insert_rowid()'],
  ['no such table: main.gone', 'CREATE VIRTUAL TABLE v USING fts5(a, content = gone)'],
  [
    'reserves the name',
    'CREATE TABLE v_content (a); CREATE VIRTUAL TABLE v USING fts5(a, content = v_content)',
  ],
])('refuses a schema and says: %s', async (text, schema, edit) => {
  await expect(prepareAdoption(applicationFile(schema, edit), newPath(), 'sqlite')).rejects.toMatchObject({
    code: 'OBS_ADOPT_UNSUPPORTED',
    message: expect.stringContaining(text),
  });
});

test.each<[RegExp, string, [string, string]?]>([
  [/^$/, `${sampleSchema}; CREATE VIRTUAL TABLE terms USING fts5vocab(search, row)`],
  [
    /^table t .* collation sequence: own$/,
    'CREATE TABLE t (a COLLATE rtrim, b); CREATE INDEX i ON t (b)',
    ['rtrim', 'own'],
  ],
  [
    /^DELETE on t .* mine$/,
    'CREATE TABLE t (a); CREATE TRIGGER g AFTER DELETE ON t BEGIN SELECT mine(1); END',
  ],
  [/^INSERT on t .* mine\(\)$/, 'CREATE TABLE t (a DEFAULT (mine(1)))'],
  [/^view v is left out.*main.gone$/, 'CREATE VIEW v AS SELECT * FROM gone'],
  [/^mysqldump cannot carry/, "CREATE VIRTUAL TABLE v USING fts5(a, content = '')"],
  [/^$/, 'CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (p REFERENCES p)'],
  [
    /^the tenant enforces foreign keys, but there are rows without a parent in c\./,
    'PRAGMA foreign_keys = OFF; CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (p REFERENCES p); INSERT INTO c VALUES (7)',
  ],
  [/foreign key mismatch/, 'CREATE TABLE p (id); CREATE TABLE c (p REFERENCES p (id))'],
  [
    /^$/,
    'CREATE TABLE __obs_foreign_keys_off (unused); CREATE TABLE c (id PRIMARY KEY, p REFERENCES c ON DELETE CASCADE)',
  ],
  [
    /^the zone of the modifier .* in table t will be .*, as on this machine/,
    "CREATE TABLE t (at DEFAULT (datetime('now', 'LocalTime')))",
  ],
  [/^$/, "CREATE TABLE t (zone DEFAULT 'UTC' CHECK (zone IN ('utc', 'localtime')), at DEFAULT (datetime()))"],
])('accepts a schema with the warnings %s', async (warnings, schema, edit) => {
  expect((await prepareAdoption(applicationFile(schema, edit), newPath(), 'sqlite')).join()).toMatch(
    warnings,
  );
});

test('the views and triggers of an adopted file nest the JSON of a subquery', async () => {
  const document = "json_object('a', (SELECT json_group_array(n) FROM t))";
  const source =
    applicationFile(`CREATE TABLE t (n); CREATE TABLE log (x); CREATE VIEW v AS SELECT ${document} AS x;
    CREATE TRIGGER g AFTER INSERT ON t BEGIN INSERT INTO log VALUES (${document}); END`);
  const path = newPath();
  expect(await prepareAdoption(source, path, 'sqlite')).toEqual([]);
  const copy = new Database(path).exec('INSERT INTO t VALUES (1)');
  expect(copy.prepare('SELECT v.x, log.x FROM v, log').raw().get()).toEqual(['{"a":[1]}', '{"a":[1]}']);
  copy.close();
});

const keyed = (action: string): string =>
  `CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (p REFERENCES p ${action})`;

async function enforcesKeys(schema: string, choice?: 'on' | 'off'): Promise<boolean> {
  const [source, path] = [applicationFile(schema), newPath()];
  await copyForAdoption(source, path);
  expect(prepareCopy(source, path, undefined, choice)).toEqual([]);
  return !contentOf(path).objects.some(({ name }) => name === '__obs_foreign_keys_off');
}

test.each(['ON DELETE CASCADE', 'ON DELETE SET NULL', 'ON UPDATE CASCADE', 'ON UPDATE SET DEFAULT'])(
  'a key with %s needs the choice of the operator',
  async action => {
    await expect(enforcesKeys(keyed(action))).rejects.toMatchObject({
      code: 'OBS_ADOPT_FOREIGN_KEYS',
      message: expect.stringContaining('rows of c '),
    });
    expect([await enforcesKeys(keyed(action), 'on'), await enforcesKeys(keyed(action), 'off')]).toEqual([
      true,
      false,
    ]);
  },
);

test('a key that only refuses needs no choice, and an export keeps its setting unless one is given', async () => {
  expect(await enforcesKeys(keyed('ON DELETE RESTRICT'))).toBe(true);
  const exported = `${keyed('ON DELETE CASCADE')}; CREATE TABLE __obs_foreign_keys_off (unused)`;
  expect([await enforcesKeys(exported), await enforcesKeys(exported, 'on')]).toEqual([false, true]);
});

test("a dump may name SQLite's own tables where the new database has none", async () => {
  const dump = `BEGIN; CREATE TABLE t (a); INSERT INTO t VALUES (1); CREATE TABLE sqlite_stat1(tbl,idx,stat);
    ANALYZE sqlite_schema; INSERT INTO sqlite_stat4 VALUES ('t', 'i', '1', '0', '0', x'00');
    DELETE FROM sqlite_sequence; INSERT INTO sqlite_sequence VALUES ('gone', 3);
    CREATE TABLE sqlite_sequence(name,seq); COMMIT;`;
  const plain = await roundTrip(
    fileWith('CREATE TABLE t (a); INSERT INTO t VALUES (1); ANALYZE sqlite_schema;'),
  );
  expect(await roundTrip(fileWith(dump))).toEqual(plain);
  await expect(roundTrip(fileWith('INSERT INTO gone VALUES (1);'))).rejects.toThrow('no such table');
});

test('a counter that a dump sets before its table exists is kept', async () => {
  const path = newPath();
  const dump = `DELETE FROM "sqlite_sequence"; INSERT INTO "sqlite_sequence" VALUES ('users', 9);
    CREATE TABLE users (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO users VALUES (1);`;
  await prepareAdoption(fileWith(dump), path, 'sqlite');
  using copy = new DatabaseSync(path);
  expect(copy.prepare('SELECT * FROM sqlite_sequence').all()).toEqual([{ name: 'users', seq: 9 }]);
});

test('a dump may come through a pipe; a compressed one and an empty one are named', async () => {
  const dump = 'CREATE TABLE t (a); INSERT INTO t VALUES (1);';
  const pipe = newPath();
  execFileSync('mkfifo', [pipe]);
  const [piped] = await Promise.all([roundTrip(pipe), writeFile(pipe, dump)]);
  expect(piped).toEqual(await roundTrip(fileWith(dump)));
  await expect(roundTrip(fileWith(gzipSync(dump)))).rejects.toThrow('unless it is compressed');
  const empty = `${newPath()}.sql`;
  writeFileSync(empty, '');
  expect(await prepareAdoption(empty, newPath(), 'sqlite')).toEqual([expect.stringContaining('no tables')]);
});

test('the digest of a database changes with its content, and not with a checkpoint', async () => {
  const source = new Database(newPath()).exec(`PRAGMA journal_mode = WAL; ${sampleSchema}`);
  const digest = () => copyForAdoption(source.name, newPath());
  const digests = [await digest()];
  for (const sql of ["UPDATE note SET body = 'other'", 'PRAGMA user_version = 9876']) {
    source.exec(sql);
    digests.push(await digest());
  }
  expect(new Set(digests).size).toBe(3);
  source.close();
  expect(await digest()).toBe(digests.at(-1));
  new Database(source.name).exec('PRAGMA journal_mode = DELETE').close();
  expect(await digest()).toBe(digests.at(-1));
});
