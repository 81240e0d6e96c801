/**
 * mysqldump of a tenant, primary or standby, restored by the mysql command line into the same tenant: the
 * dump's own dialect comes back whole, and nobody waits for it.
 */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createReadStream } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { promisify } from 'node:util';
import { createConnection } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { rootPassword } from '../support/front-end.ts';
import { isPresent } from '../support/requirement.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../support/whole-front-end.ts';

const run = promisify(execFile);
const env = { ...process.env, MYSQL_PWD: rootPassword };
let server: WholeFrontEnd;
let folder: string;

beforeAll(async () => {
  server = await startWholeFrontEnd();
  folder = await mkdtemp(join(tmpdir(), 'obstandby-dump-'));
});

afterAll(async () => {
  await server.stop();
  await rm(folder, { recursive: true });
});

const login = (): string[] => ['-h127.0.0.1', `-P${server.port}`, '-uroot@acme'];
const mysql = async (text: string): Promise<string> =>
  (await run('mysql', [...login(), '-N', '-B', 'acme', '-e', text], { env })).stdout;

const natively = (text: string): Promise<string> => mysql(`SET ob_sql_dialect = 'sqlite'; ${text}`);

async function restore(file: string): Promise<void> {
  const client = spawn('mysql', [...login(), 'acme'], { env, stdio: ['pipe', 'ignore', 'inherit'] });
  const exited = once(client, 'exit');
  await pipeline(createReadStream(file), client.stdin);
  expect(await exited).toEqual([0, null]);
}

const state =
  'SELECT id, v, hex(b) FROM p ORDER BY id; SELECT * FROM vv; SELECT * FROM q; SHOW CREATE TABLE p';

const makeTables = () =>
  mysql(
    `DROP TABLE IF EXISTS q; DROP VIEW IF EXISTS vv; DROP TABLE IF EXISTS p;
     CREATE TABLE p (id INT PRIMARY KEY AUTO_INCREMENT, v VARCHAR(10) DEFAULT 'x', b BLOB,
       ts TIMESTAMP DEFAULT CURRENT_TIMESTAMP ON UPDATE CURRENT_TIMESTAMP, KEY kv (v));
     INSERT INTO p (v, b) VALUES ('a', x'00ff275c0a'), ('it''s;', NULL), ('-- x', x'');
     INSERT INTO p (id) VALUES (1000); UPDATE p SET id = 0 WHERE id = 1000;
     CREATE VIEW vv AS SELECT id, CONCAT(v, id/2) AS c FROM p;
     CREATE TABLE q (id INT, p_id INT, CONSTRAINT f FOREIGN KEY (p_id) REFERENCES p (id));
     INSERT INTO q VALUES (1, 1)`,
  );

const dump = (file: string, options: readonly string[]) =>
  run('mysqldump', [...login(), `-r${file}`, ...options, 'acme'], { env });

const inOneTransaction = ['--single-transaction', '--skip-lock-tables'];

describe.skipIf(!isPresent('mysql command line', ['mysql', 'mysqldump']))('a dump', () => {
  test.each([[[]], [inOneTransaction]])('made with %j restores to the same tables', async options => {
    await makeTables();
    const before = await mysql(state);
    const file = join(folder, `${options.length}.sql`);
    await dump(file, options);
    await mysql('DROP TABLE q, p; DROP VIEW vv');
    await restore(file);
    await restore(file);
    expect(await mysql(state)).toBe(before);
  });

  test.each([[[]], [inOneTransaction]])('made with %j of a standby restores as well', async options => {
    await makeTables();
    const before = await mysql(state);
    const file = join(folder, `standby-${options.length}.sql`);
    const { engine } = server.site;
    await engine.demote();
    try {
      await dump(file, options);
    } finally {
      await engine.promote();
    }
    await mysql('DROP TABLE q, p; DROP VIEW vv');
    await restore(file);
    expect(await mysql(state)).toBe(before);
  });

  test('has the rows of FTS5 tables with their ids, and none of their shadow tables', async () => {
    await makeTables();
    await mysql(
      `CREATE VIRTUAL TABLE f USING fts5(body, n UNINDEXED, tokenize = "unicode61 tokenchars '-'");
       INSERT INTO f (rowid, body, n) VALUES (5, 'a red-fox', 1), (9, 'it''s a fox', NULL)`,
    );
    const file = join(folder, 'full-text.sql');
    await dump(file, []);
    await mysql('DROP TABLE f');
    await restore(file);
    await restore(file);
    const search = `SELECT rowid, n FROM f('"red-fox"'); SELECT rowid FROM f('fox')`;
    expect(await mysql(search)).toBe('5\t1\n9\n');
    await mysql("INSERT INTO f (f) VALUES ('integrity-check'); DROP TABLE f");
  });

  test('keeps what only SQLite can express', async () => {
    const schema = "SELECT sql FROM sqlite_schema WHERE tbl_name IN ('w', 'c', 'cv') ORDER BY name";
    const native = [
      'CREATE TABLE w (k TEXT PRIMARY KEY, n INT) WITHOUT ROWID',
      'CREATE TABLE c (id INTEGER PRIMARY KEY AUTOINCREMENT, /* once */ k TEXT UNIQUE ON CONFLICT IGNORE)',
      "CREATE INDEX few ON c (k) WHERE k <> '*/'",
      "CREATE TRIGGER copy AFTER INSERT ON c BEGIN -- it's counted\n INSERT INTO w VALUES (NEW.k || '\\n', 1); END",
      'CREATE VIEW cv AS SELECT k FROM c',
      'CREATE TRIGGER through INSTEAD OF INSERT ON cv BEGIN INSERT INTO c (k) VALUES (NEW.k); END',
      "INSERT INTO cv VALUES ('a')",
    ];
    const session = server.site.engine.openSession({ internal: true });
    for (const sql of native) await session.execute({ sql, parameters: [], rowsMax: 1 });
    await session.close();
    const definitions = async () => (await mysql(schema)).replace(/CREATE VIEW.*/, '');
    const before = await definitions();
    const file = join(folder, 'native.sql');
    await dump(file, []);
    await mysql('DROP VIEW cv; DROP TABLE c, w');
    await restore(file);
    expect(await definitions()).toBe(before);
    expect(await mysql("INSERT INTO cv VALUES ('a'), ('b'); SELECT count(*) FROM w")).toBe('2\n');
    await mysql('DROP VIEW cv; DROP TABLE c, w');
  });

  test.each([[[]], [['--hex-blob']], [['--replace']]])(
    'made with %j restores every kind of vector and of vec0 column',
    async options => {
      await natively(
        `CREATE VIRTUAL TABLE v USING vec0(id text primary key, p integer partition key, f float[2], i int8[3], b bit[8],
         rating float, n integer, ok boolean, title text, +raw blob, +weight float, +note text);
       INSERT INTO v VALUES ('1', 1, '[0, 0]', vec_int8(x'5b315d'), vec_bit(x'27'), 2.0, 1, 1, '12', x'41', -3.0, '007'),
         ('k', NULL, '[0.1, -2]', vec_int8('[-1, 0, 92]'), vec_bit(x'ff'), 1e300, -9007199254740993, 0, 'é', x'', NULL, NULL);
       CREATE VIRTUAL TABLE w USING vec0(e int8[2], r float);
       INSERT INTO w VALUES (7, vec_int8('[1, 2]'), -2.0), (9, vec_int8('[0, 65]'), 0.1);
       CREATE TABLE kinds (id INTEGER PRIMARY KEY, e F32_BLOB(2), b BLOB, n, t, r, at DATETIME, f FLOAT32(1));
       INSERT INTO kinds VALUES (1, vector32('[0, 2]'), x'41', 1, '1', 0.5, '2026-01-31 10:00:00.000', vector32('[2]')),
         (2, NULL, x'', 2, 'a', 1, NULL, NULL);`,
      );
      const rows = `SELECT id, p, quote(f), quote(i), quote(b), quote(rating), n, ok, quote(title), quote(raw), quote(weight),
      quote(note) FROM v ORDER BY id; SELECT rowid, distance, quote(r) FROM w WHERE e MATCH vec_int8('[1, 1]') AND k = 2;
      SELECT quote(e), quote(b), quote(n), quote(t), quote(r), at, quote(f) FROM kinds`;
      const [before, file] = [await natively(rows), join(folder, 'vectors.sql')];
      await dump(file, options);
      await restore(file);
      expect(await natively(rows)).toBe(before);
      await natively('DROP TABLE v; DROP TABLE w; DROP TABLE kinds');
    },
  );

  test('is refused if it would lose an index, unless it has only the schema', async () => {
    await natively("CREATE VIRTUAL TABLE bare USING fts5(body, content = '')");
    const file = join(folder, 'refused.sql');
    await expect(dump(file, [])).rejects.toThrow(/a dump of bare, because .*tenant export/);
    await dump(file, ['--no-data']);
    await dump(file, ['--ignore-table=acme.bare']);
    await natively('DROP TABLE bare');
  });

  test('in one transaction is made beside an open transaction of a client that writes', async () => {
    await makeTables();
    const file = join(folder, 'beside-a-writer.sql');
    const writer = await createConnection({
      host: '127.0.0.1',
      port: server.port,
      user: 'root@acme',
      password: rootPassword,
    });
    try {
      await writer.query('BEGIN');
      await writer.query("INSERT INTO p (v) VALUES ('open')");
      await dump(file, inOneTransaction);
      await writer.query('COMMIT');
    } finally {
      writer.destroy();
    }
    await restore(file);
    expect(await mysql('SELECT count(*) FROM p')).toBe('4\n');
  });
});
