/** SQLite files go into a cluster, reach a standby and an archive, and come out with the same content. */
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import Database from 'better-sqlite3';
import { createConnection } from 'mysql2/promise';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { uploadChunkBytesMax } from '../../src/base/limits.ts';
import { adopt, exportTenant } from '../../src/cli/transfer.ts';
import { LocalCluster } from '../../src/lab/local-cluster.ts';
import { program } from '../../src/lab/local-process.ts';
import { LocalProxy } from '../../src/lab/local-proxy.ts';
import type { LocalSite } from '../../src/lab/local-site.ts';
import { doubleHash } from '../../src/mysql/scrambles.ts';
import { obstandby } from '../support/command.ts';
import { atEnd, connect, endAll, password, startSite, temporaryDirectory } from '../support/lone-site.ts';
import { isPresent } from '../support/requirement.ts';
import { contentOf, sampleSchema } from '../support/sqlite-sample.ts';

const directory = temporaryDirectory();
let site: LocalSite;
let files = 0;
const newPath = (): string => join(directory, `${++files}.db`);

beforeAll(async () => {
  site = await startSite();
});
afterAll(endAll);

/** Stays open, as in its application. */
function sample(pragmas = '') {
  const database = new Database(newPath());
  atEnd(() => void database.close());
  return database.exec(`${pragmas}; ${sampleSchema}`);
}

const adoptAt = (server: LocalSite, name: string, path: string) =>
  adopt(server.api, path, { name, rootPassword: password, dialect: 'sqlite' }, () => {});

async function exported(from: LocalSite | string, name: string, untilScn?: number) {
  const path = newPath();
  await exportTenant(typeof from === 'string' ? from : from.api, name, untilScn, path);
  return contentOf(path);
}

const write = "INSERT INTO note (body) VALUES ('back\\' || 'slash')";

test.each([
  ['small', 'PRAGMA page_size = 512; PRAGMA auto_vacuum = FULL'],
  ['large', 'PRAGMA page_size = 65536; PRAGMA journal_mode = WAL'],
  ['utf16', "PRAGMA encoding = 'UTF-16be'; PRAGMA auto_vacuum = INCREMENTAL"],
])('a database comes back equal after the same write: %s', async (name, pragmas) => {
  const source = sample(pragmas);
  await adoptAt(site, name, source.name);
  await (await connect(site, name)).query(write);
  source.exec(write);
  expect(await exported(site, name)).toEqual(contentOf(source.name));
});

test.each([
  ['light', 1],
  ['heavy', 2_000_000],
])('the download of the API has no deleted word and no password hash: %s', async (name, bytes) => {
  const source = new Database(newPath());
  source.exec(`CREATE VIRTUAL TABLE notes USING fts5(body); CREATE TABLE t AS SELECT zeroblob(${bytes}) a`);
  await adoptAt(site, name, source.close().name);
  const client = await connect(site, name);
  await client.query("INSERT INTO notes VALUES ('kept'), ('zqxdiagnosis')");
  await client.query("DELETE FROM notes WHERE body <> 'kept'");
  const download = async (request: object): Promise<Buffer> => {
    const response = await fetch(`${site.api.url}/api/v1/files/export`, {
      method: 'POST',
      headers: { authorization: `Bearer ${site.token}`, 'content-type': 'application/json' },
      body: JSON.stringify({ name, ...request }),
    });
    return Buffer.from(await response.arrayBuffer());
  };
  const secrets = ['zqxdiagnosis', Buffer.from(doubleHash('mysql_native_password', password))];
  const [clean, raw] = [await download({}), await download({ raw: true })];
  expect(secrets.map(secret => clean.includes(secret))).toEqual([false, false]);
  expect(secrets.map(secret => raw.includes(secret))).toEqual([true, true]);
  expect(readdirSync(join(site.dataDirectory, 'transfers'))).toEqual([]);

  const path = newPath();
  writeFileSync(path, clean);
  await adoptAt(site, `${name}-again`, path);
  const [found] = await (await connect(site, `${name}-again`)).query("SELECT body FROM notes('kept')");
  expect(found).toEqual([{ body: 'kept' }]);
});

test('schema changes in the MySQL dialect copy bytes as UTF-8 in a UTF-16 database', async () => {
  await adoptAt(site, 'wide', sample("PRAGMA encoding = 'UTF-16le'").name);
  const client = await connect(site, 'wide');
  for (const sql of [
    "SET ob_sql_dialect = 'mysql'",
    'CREATE TABLE words (w VARCHAR(9))',
    "INSERT INTO words VALUES ('é')",
    "CREATE TABLE sizes AS SELECT LENGTH('é') AS n, TRIM(w) FROM words",
    'ALTER TABLE words MODIFY w VARBINARY(9)',
  ])
    await client.query(sql);
  const [rows] = await client.query({ sql: 'SELECT * FROM words, sizes', rowsAsArray: false });
  expect(rows).toEqual([{ w: Buffer.from('é'), n: 2, 'TRIM(w)': 'é' }]);
});

test('a cluster adopts a file, which survives a switchover and comes out of the archive at any time', async () => {
  const cluster = await LocalCluster.make('cluster', directory, { servers: 3 });
  atEnd(() => cluster.kill());
  await cluster.start();
  const name = 'shop';
  const source = sample('PRAGMA page_size = 1024');
  source.exec('CREATE TABLE big AS SELECT randomblob(5000000) AS bytes');
  await adoptAt(cluster.servers[2] as LocalSite, name, source.name);
  const before = contentOf(source.name);
  for (const server of cluster.servers) {
    const path = newPath();
    await expect.poll(() => exported(server, name)).toEqual(before);
    expect(await exportTenant(server.api, name, undefined, path)).toEqual([]);
  }

  const proxy = new LocalProxy(directory, { workers: 1 });
  atEnd(() => proxy.kill());
  await proxy.start([cluster]);
  const login = { host: '127.0.0.1', port: proxy.sqlPort, user: `root@${name}`, password };
  const [native, mysql] = [await createConnection(login), await createConnection(login)];
  await mysql.query("SET ob_sql_dialect = 'mysql'");
  const leader = await cluster.leaderOf(name);
  const next = cluster.servers.find(server => server !== leader) as LocalSite;
  await cluster.call('tenant-transfer-leader', { name, server: cluster.addressOf(next) });
  for (const [client, value] of [
    [native, '10'],
    [mysql, 1],
  ] as const) {
    expect((await client.query('SELECT 1 || 0 AS value FROM tag'))[0]).toEqual([{ value }]);
    await client.end();
  }

  const archive = `file://${join(directory, 'archive')}`;
  await cluster.call('archive-dest', { name, dest: `LOCATION=${archive}?create=true` });
  await cluster.call('archive-start', { name });
  const { syncScn } = await cluster.call('tenant-show', { name });
  await (await connect(await cluster.leaderOf(name), name)).query(write);
  source.exec(write);
  await expect.poll(() => exported(archive, name)).toEqual(contentOf(source.name));
  await cluster.call('backup', { name });
  expect(await exported(archive, name)).toEqual(contentOf(source.name));
  for (const server of cluster.servers) expect(await exported(server, name, syncScn)).toEqual(before);
  await site.api.call('restore', { name: 'restored', from: archive });
  expect(await exported(site, 'restored')).toEqual(contentOf(source.name));

  const service = `SERVICE=${cluster.peerAddresses} USER=root@${name} PASSWORD=${password}`;
  await site.api.call('standby-create', { name, source: service });
  await site.api.call('switchover', { name });
  await (await connect(site, name)).query(write);
  source.exec(write);
  expect(await exported(site, name)).toEqual(contentOf(source.name));

  const [survivor, ...others] = cluster.servers as [LocalSite, ...LocalSite[]];
  expect(await exportTenant(survivor.api, name, undefined, newPath())).toEqual([]);
  await Promise.all(others.map(server => server.kill()));
  await expect
    .poll(() => exportTenant(survivor.api, name, undefined, newPath()))
    .toEqual([expect.stringMatching(/cut off, so the export may be \d+ s old/)]);
});

test('a restore inside an adoption is refused, and the first state that it offers is complete', async () => {
  const primary = await startSite();
  const name = 'early';
  const source = sample('PRAGMA page_size = 1024');
  source.exec('CREATE TABLE big AS SELECT randomblob(5000000) AS bytes');
  await adoptAt(primary, name, source.name);
  const from = `file://${join(directory, name)}`;
  await primary.api.call('archive-dest', { name, dest: `LOCATION=${from}?create=true` });
  await primary.api.call('archive-start', { name });
  await expect.poll(() => exported(from, name)).toEqual(contentOf(source.name));
  const offeredAfter = (untilScn: number): Promise<number> =>
    primary.api.call('restore', { name: 'first', from, untilScn }).then(
      () => untilScn,
      (error: Error) => Number(/\(SCN (\d+) to/.exec(error.message)?.[1]),
    );
  const first = await offeredAfter(1);
  await expect(exported(from, name, first - 1)).rejects.toMatchObject({ code: 'OBS_ARCHIVE_NOT_ENOUGH_LOG' });
  expect(await offeredAfter(first - 1)).toBe(first);
  await primary.api.call('restore', { name: 'first', from, untilScn: first });
  expect(await exported(primary, 'first')).toEqual(contentOf(source.name));
  await (await connect(primary, 'first')).query('SELECT 1');

  await primary.kill();
  const other = await startSite();
  const failOver = () => obstandby(other, 'failover', 'late', '--primary-down', '--skip-archive');
  await other.api.call('standby-create', { name: 'late', source: `LOCATION=${from} DELAY=1h` });
  expect((await failOver()).body.error?.message).toContain("holds back the tenant's creation");
  await obstandby(other, 'standby', 'source', 'late', '--location', from, '--delay', '0s');
  expect((await failOver()).body.error).toBeUndefined();
  await (await connect(other, 'late')).query('DELETE FROM big');
});

test.skipIf(!isPresent('mysql command line', ['mysql', 'mysqldump']))(
  'an adopted tenant is dumped and reloaded',
  async () => {
    const source = sample().exec(String.raw`
    CREATE VIRTUAL TABLE external USING fts5(body, content = note, content_rowid = id);
    CREATE VIRTUAL TABLE implicit USING fts4(content=note);
    INSERT INTO external (external) VALUES ('rebuild'); INSERT INTO implicit (implicit) VALUES ('rebuild');
    CREATE VIRTUAL TABLE 'old' USING fts3; INSERT INTO old (docid, content) VALUES (5, 'word');
    CREATE VIRTUAL TABLE terms USING fts5vocab(external, row);
    CREATE TABLE box_data (k TEXT PRIMARY KEY, n INTEGER, v VARCHAR(1), b BLOB);
    INSERT INTO box_data VALUES (NULL, 9000000000, 'back\slash\', x'00ff27');
    CREATE VIEW own AS SELECT [n] / 7 FROM box_data WHERE v NOTNULL AND v GLOB 'b*'`);
    await adoptAt(site, 'dumped', source.name);
    await site.api.call('tenant-create', { name: 'reloaded', rootPassword: password });
    const run = (program: string, tenant: string, input: Buffer | string = ''): Buffer =>
      execFileSync(program, ['-h127.0.0.1', `-P${site.sqlPort}`, `-uroot@${tenant}`, tenant], {
        env: { ...process.env, MYSQL_PWD: password },
        input,
      });
    const state = `SET ob_sql_dialect = 'sqlite'; SELECT table_name FROM information_schema.tables ORDER BY 1;
    SELECT rowid FROM external('here');
    SELECT docid FROM implicit WHERE implicit MATCH 'here'; SELECT docid FROM old WHERE old MATCH 'word';
    SELECT * FROM terms; SELECT * FROM box; SELECT k, n, v, hex(b) FROM box_data; SELECT * FROM own`;
    const [before, dump] = [String(run('mysql', 'dumped', state)), run('mysqldump', 'dumped')];
    expect(before).toContain('00FF27');
    for (const tenant of ['reloaded', 'dumped']) {
      run('mysql', tenant, dump);
      expect(String(run('mysql', tenant, state))).toBe(before);
    }
  },
);

test('the native dialect has transactional DDL and the usual guards, and can be switched', async () => {
  await adoptAt(site, 'native', sample().name);
  const client = await connect(site, 'native');
  const first = async (sql: string, on = client) =>
    ((await on.query({ sql, rowsAsArray: true }))[0] as unknown[][])[0]?.[0];
  for (const sql of ['BEGIN', 'CREATE TABLE [a b] (x)', 'ROLLBACK']) await client.query(sql);
  expect(await first("SELECT count(*) FROM sqlite_schema WHERE name = 'a b'")).toBe(0);
  expect(await first('PRAGMA user_version')).toBe(7);
  for (const sql of ["ATTACH ':memory:' AS x", 'PRAGMA journal_mode = OFF', 'SELECT * FROM __obs_user'])
    await expect(client.query(sql)).rejects.toThrow(/not allowed|system|reserved|forbidden/i);
  await client.query("SET ob_sql_dialect = 'mysql'");
  expect(await first('SELECT 1 || 0')).toBe(1);
  await client.reset();
  expect(await first('SELECT 1 || 0')).toBe('10');
  await client.query("SET GLOBAL ob_sql_dialect = 'mysql'");
  expect(await first('SELECT 1 || 0', await connect(site, 'native'))).toBe(1);
});

test('the commands adopt a directory, run SQL and export, and a bad file leaves nothing', async () => {
  const folder = temporaryDirectory();
  writeFileSync(join(folder, 'good.sql'), sampleSchema);
  writeFileSync(join(folder, 'cut.db'), readFileSync(sample().name).subarray(0, 8192));
  expect(await obstandby(site, 'tenant', 'create', '--from-sqlite', folder)).toMatchObject({
    exitCode: 4,
    body: {
      tenants: [
        { tenant: 'cut', ok: false },
        { tenant: 'good', ok: true },
      ],
    },
  });
  expect((await site.api.call('tenant-list', {})).map(({ name }) => name)).not.toContain('cut');
  expect((await obstandby(site, 'sql', 'good', '-e', 'SELECT count(*) FROM note')).body).toEqual({
    columns: ['count(*)'],
    rows: [[2]],
  });
  const to = join(folder, 'out.db');
  expect((await obstandby(site, 'tenant', 'export', 'good', '--to', to)).exitCode).toBe(0);
  expect((await obstandby(site, 'tenant', 'export', 'good', '--to', to)).body.error?.code).toBe(
    'OBS_EXPORT_FAILED',
  );
  expect(existsSync(`${to}-wal`)).toBe(false);
});

test('adopt continues a folder, and takes no other file or tenant for one that is done', async () => {
  const folder = temporaryDirectory();
  const image = new Database(':memory:').exec(sampleSchema).serialize();
  const put = (path: string, bytes = image) => writeFileSync(join(folder, path), bytes);
  const passwordFile = join(folder, 'password');
  writeFileSync(passwordFile, password);
  const adoptFolder = async (...words: string[]) => {
    const { exitCode, body } = await obstandby(
      site,
      'adopt',
      folder,
      '--prefix',
      'f-',
      '--password-file',
      passwordFile,
      ...words,
    );
    const states = body.tenants?.map(({ tenant, state, error }) => `${tenant} ${error?.code ?? state}`);
    return [exitCode, ...(states ?? [JSON.stringify(body)])];
  };
  mkdirSync(join(folder, 'eu'));
  for (const path of ['changed.db', 'eu/1.db', 'taken.db']) put(path);
  put('cut.db', image.subarray(0, 8192));
  await site.api.call('tenant-create', { name: 'f-taken', rootPassword: password });
  expect(await adoptFolder('--plan', '--exclude', 'c*')).toEqual([
    4,
    'f-eu_1 planned',
    'f-taken OBS_ADOPT_DIFFERENT',
  ]);
  expect(await adoptFolder()).toEqual([
    4,
    'f-changed done',
    'f-cut OBS_ADOPT_SOURCE',
    'f-eu_1 done',
    'f-taken OBS_ADOPT_DIFFERENT',
  ]);

  await (await connect(site, 'f-eu_1')).query(write);
  new Database(join(folder, 'changed.db')).exec(write).close();
  put('cut.db');
  // It has the content and the tenant name of eu/1.db.
  put('eu_1.db');
  expect(await adoptFolder('--exclude', 'taken.db')).toEqual([
    4,
    'f-changed OBS_ADOPT_DIFFERENT',
    'f-cut done',
    'f-eu_1 skipped',
    'f-eu_1 OBS_ADOPT_NAME',
  ]);
  expect(await adoptFolder('--exclude', '*n*', '--exclude', 'eu_*')).toEqual([
    0,
    'f-cut skipped',
    'f-eu_1 skipped',
  ]);
  expect(await exported(site, 'f-cut')).toEqual(contentOf(join(folder, 'cut.db')));
});

test('an upload refuses a chunk above the limit, and then accepts one of that size', async () => {
  const { id } = await site.api.beginUpload(uploadChunkBytesMax + 1);
  await expect(site.api.uploadChunk(id, 0, new Uint8Array(uploadChunkBytesMax + 1))).rejects.toMatchObject({
    code: 'OBS_API_BAD_REQUEST',
    message: expect.stringContaining('too large') as string,
  });
  await site.api.uploadChunk(id, 0, new Uint8Array(uploadChunkBytesMax));
  await expect(site.api.uploadChunk(id, 0, new Uint8Array(1))).rejects.toMatchObject({
    message: expect.stringContaining(`expected byte ${uploadChunkBytesMax}`) as string,
  });
});

test('an incomplete upload leaves no tenant and no file', async () => {
  const upload = await site.api.beginUpload(8192);
  await site.api.uploadChunk(upload.id, 0, new Uint8Array(4096));
  await expect(site.api.call('tenant-adopt', { name: 'half', upload })).rejects.toMatchObject({
    code: 'OBS_ADOPT_UPLOAD',
  });
  expect((await site.api.call('tenant-list', {})).map(({ name }) => name)).not.toContain('half');
  expect(readdirSync(join(site.dataDirectory, 'transfers'))).toEqual([]);
});

test.skipIf(!isPresent('the sqlite3 command', ['sqlite3']))(
  'collations and FULLTEXT keys work in an exported file, and again when it is adopted',
  async () => {
    await site.api.call('tenant-create', {
      name: 'folded',
      rootPassword: password,
      collation: 'utf8mb4_0900_ai_ci',
    });
    const client = await connect(site, 'folded');
    for (const sql of [
      'CREATE TABLE t (name VARCHAR(9) PRIMARY KEY, note TEXT, loud TEXT AS (CONCAT(note, 1)), UNIQUE (note(4)), FULLTEXT (note))',
      "INSERT INTO t (name, note) VALUES ('Émile', 'first'), ('Eve', 'second')",
      "CREATE VIEW v AS SELECT MIN(name) AS name FROM t WHERE name LIKE 'e%' AND name <> 'x'",
    ])
      await client.query(sql);
    const path = newPath();
    await exportTenant(site.api, 'folded', undefined, path);
    const stock =
      "INSERT INTO t (name, note) VALUES ('Zoe', 'third'); SELECT * FROM v; PRAGMA integrity_check";
    expect(execFileSync('sqlite3', [path, stock], { encoding: 'utf8' })).toBe('Eve\nok\n');
    await adopt(site.api, path, { name: 'refolded', rootPassword: password, dialect: 'mysql' }, () => {});
    const copy = await connect(site, 'refolded');
    await expect(copy.query("INSERT INTO t (name) VALUES ('ZOË')")).rejects.toMatchObject({ errno: 1062 });
  },
);

/** Runs a shell line, in which `obstandby` calls the test's server. */
const shell = (line: string) =>
  spawnSync('bash', ['--norc', '-c', `obstandby() { "$NODE" "$PROGRAM" "$@"; }; set -o pipefail; ${line}`], {
    cwd: directory,
    env: { ...process.env, NODE: process.execPath, PROGRAM: program, OBSTANDBY_CONFIG: site.configFile },
    encoding: 'utf8',
  });

test('a tenant goes out and in through pipes and gzip', async () => {
  const source = sample();
  await adoptAt(site, 'piped', source.name);
  const { status, stderr } = shell(`obstandby tenant export piped --to - | gzip | tee packed.db.gz |
    obstandby tenant create unpiped --from-sqlite - && obstandby tenant create --from-sqlite packed.db.gz &&
    obstandby tenant create substituted --from-sqlite <(echo 'CREATE TABLE t (n);')`);
  expect(status, stderr).toBe(0);
  for (const name of ['unpiped', 'packed'])
    expect(await exported(site, name)).toEqual(contentOf(source.name));
  expect(shell('obstandby tenant export piped --to - | true').status).toBe(1);
  for (const words of ['piped --json', '--all'])
    expect(shell(`obstandby tenant export ${words} --to -`).status).toBe(2);
  expect(existsSync(join(directory, '-'))).toBe(false);
});

test.each([
  ['empty.sql', Buffer.alloc(0), 'it is empty'],
  ['empty.sql.gz', gzipSync(''), 'it is empty'],
  ['cut.sql.gz', gzipSync('CREATE TABLE t (n);').subarray(0, -6), 'unexpected end of file'],
  ['wrong.sql.gz', gzipSync('CREATE TABEL t (n);'), 'statement 1'],
  [
    'other.sql.zst',
    zstdCompressSync('CREATE TABLE t (n);'),
    'it is no SQLite database, and it is not UTF-8 text; save it as UTF-8, unless it is compressed',
  ],
])('%s is refused under its own name', async (name, content, why) => {
  const path = join(directory, name);
  writeFileSync(path, content);
  await expect(adoptAt(site, 'refused', path)).rejects.toThrow(`cannot adopt ${path}: ${why}`);
});
