/** Vector search through the libSQL port, against libSQL itself on a local file. */
import { join } from 'node:path';
import { type Client, createClient, type InArgs } from '@libsql/client';
import { createConnection } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { streamFromBytes } from '../../../src/tenant/limits.ts';
import { rootPassword } from '../../support/front-end.ts';
import { createToken, startLibsql, type TestLibsql } from '../../support/libsql-port.ts';
import { endAll, temporaryDirectory } from '../../support/lone-site.ts';
import { exactIndex, sampleVector } from '../../support/sample-vectors.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../../support/whole-front-end.ts';

let server: WholeFrontEnd;
let port: TestLibsql;
let tenant: Client;
let file: Client;

beforeAll(async () => {
  server = await startWholeFrontEnd();
  port = await startLibsql(server.port);
  tenant = createClient({ url: port.url, authToken: await createToken(server, 'app') });
  file = createClient({ url: `file:${join(temporaryDirectory(), 'oracle.db')}` });
});
afterAll(async () => {
  for (const client of [tenant, file]) client.close();
  await port.stop();
  await server.stop();
  await endAll();
});

/** On other processors, libSQL's compiler fuses products and sums, which rounds differently. */
const comparable = (value: unknown): unknown =>
  value instanceof ArrayBuffer
    ? Buffer.from(value).toString('hex')
    : typeof value === 'number' && process.arch !== 'x64'
      ? value.toFixed(3)
      : value;

async function resultOf(client: Pick<Client, 'execute'>, sql: string, args: InArgs = []) {
  const { columns, rows } = await client.execute({ sql, args });
  return { columns, rows: rows.map(row => Array.from(row, comparable)) };
}

const connectMysql = () =>
  createConnection({
    host: '127.0.0.1',
    port: server.port,
    user: 'root@acme',
    password: rootPassword,
  });

/** Runs the statement on both, and returns the rows. */
async function same(sql: string, args?: InArgs): Promise<unknown[][]> {
  const wanted = await resultOf(file, sql, args);
  expect(await resultOf(tenant, sql, args), sql).toEqual(wanted);
  return wanted.rows;
}

async function bothRefuse(sql: string, message: RegExp): Promise<void> {
  for (const client of [file, tenant])
    await expect(client.execute(sql), sql).rejects.toMatchObject({
      code: 'SQLITE_ERROR',
      message: expect.stringMatching(message),
    });
}

const text = (seed: number, dimensions = 8): string => JSON.stringify(sampleVector(seed, dimensions));
const converters = ['vector', 'vector32', 'vector64', 'vector16', 'vectorb16', 'vector8', 'vector1bit'];

describe('functions', () => {
  test.each(converters)('%s gives the same bytes from a text and from every type', async converter => {
    const sources = ['?1', ...converters.map(each => `${each}(?1)`)];
    const columns = sources.map(source => `${converter}(${source})`);
    // libSQL does not clear the padding of float8.
    const lengths = converter === 'vector8' ? [4, 64] : [1, 4, 7, 8, 9, 17, 64];
    for (const length of lengths) await same(`SELECT ${columns.join()}`, [text(length, length)]);
    for (const given of ['[]', '[2, 2, 2]', text(1, 5)])
      await same(`SELECT vector_extract(${converter}(?))`, [given]);
  });

  test.each(converters)('distances of %s are the same', async converter => {
    const metrics = converter === 'vector1bit' ? ['cos'] : ['cos', 'l2'];
    const columns = metrics.map(metric => `vector_distance_${metric}(${converter}(?1), ${converter}(?2))`);
    for (const length of [1, 3, 33, 768])
      for (const other of [text(1, length), text(2, length), JSON.stringify(Array.from({ length }, () => 0))])
        await same(`SELECT ${columns.join()}`, [text(1, length), other]);
  });

  test.each([
    "vector_extract(' [ 1 , -2.5e3,.5, 5., +1, 1 0 ] ')",
    "vector_extract('[1234567, 0.00001234567, 1e10, 100000, 999999.5, 1e39, -1e39, -0, 0.0001, 123456.5]')",
    "vector_extract(vector64('[1e300, 0.1, 1e-300]'))",
    "vector_extract(vector16('[65504, 65520, 1e-7, 1e-9]'))",
    "vector_extract(x'0000803f01')",
    "vector_extract(x'')",
    "vector_distance_cos('[1, 2]', vector32('[3, 4]'))",
    "vector_distance_l2('[]', '[]')",
    "libsql_vector_idx('[1]', 'metric=l2')",
  ])('%s is the same', async expression => {
    expect(await same(`SELECT ${expression}`)).toHaveLength(1);
  });

  test.each<[string, RegExp]>([
    ['vector32(NULL)', /unexpected value type: got NULL, expected TEXT or BLOB/],
    ['vector_extract(1)', /got INTEGER/],
    ["vector_distance_cos('[1]', NULL)", /got NULL/],
    ["vector_distance_l2(1.5, '[1]')", /got FLOAT/],
    ["vector('1, 2')", /must start with '\['/],
    ["vector('[1, 2')", /must end with '\]'/],
    ["vector('[1] 2')", /non-space symbols after closing/],
    ["vector('[1, x]')", /invalid float at position 1: 'x'/],
    ["vector('[1,]')", /invalid float at position 1: ''/],
    ["vector('[1, NaN]')", /invalid float at position 1/],
    ["vector('[0x10]')", /invalid float at position 0/],
    ["vector(x'0000')", /unexpected data part size: type=1, dims=0, 2 != 0/],
    ["vector(x'0000000009')", /unexpected binary type: 9/],
    ["vector(x'0000000002')", /vector: /],
    ["vector(x'03')", /vector: /],
    ['vector(zeroblob(4 * 65537))', /max size exceeded: 65537 > 65536/],
    ["vector_distance_cos('[1]', '[1, 2]')", /must have the same length: 1 != 2/],
    ["vector_distance_cos('[1]', vector64('[1]'))", /must have the same type: 1 != 2/],
    [
      "vector_distance_l2(vector1bit('[1]'), vector1bit('[1]'))",
      /l2 distance is not supported for float1bit/,
    ],
    ["vector('[1]', 2)", /wrong number of arguments/],
  ])('%s fails with %s', (expression, message) => bothRefuse(`SELECT ${expression}`, message));

  test('a default, a check, a generated column, a view and a trigger can call them', async () => {
    await same(
      `CREATE TABLE stored (t, e DEFAULT (vector('[1, 1]')) CHECK (vector_distance_l2(e, '[0, 0]') < 9), x AS (vector_extract(e)))`,
    );
    await same("CREATE VIEW stored_view AS SELECT x, vector_distance_cos(e, '[1, 0]') FROM stored");
    await same(
      'CREATE TRIGGER stored_t AFTER UPDATE OF t ON stored BEGIN UPDATE stored SET e = vector(new.t); END',
    );
    await same('INSERT INTO stored DEFAULT VALUES');
    await same("UPDATE stored SET t = '[3, 4]'");
    expect(await same('SELECT * FROM stored_view')).toMatchObject([['[3,4]', expect.anything()]]);
  });
});

/** A table with 30 vectors and a NULL, and its index `NAME_idx`. */
async function fill(
  name: string,
  {
    table = '(id INTEGER PRIMARY KEY, kind, e F32_BLOB(8))',
    index = '(libsql_vector_idx(e))',
    converter = 'vector32',
    key = 'key + 10',
  } = {},
) {
  await same(`CREATE TABLE ${name} ${table}`);
  await same(`CREATE INDEX ${name}_idx ON ${name} ${exactIndex(index)}`);
  const vectors = JSON.stringify([...Array.from({ length: 30 }, (_, seed) => text(seed)), null]);
  await same(
    `INSERT INTO ${name} SELECT ${key}, key % 3, iif(value IS NULL, NULL, ${converter}(value)) FROM json_each(?)`,
    [vectors],
  );
}

const nearest = (name: string, k = 5, converter = 'vector32') =>
  same(`SELECT * FROM vector_top_k('${name}_idx', ${converter}(?), ?)`, [text(99), k]);

describe('vector_top_k', () => {
  beforeAll(async () => {
    await fill('doc');
    await same('CREATE INDEX doc_kind ON doc (kind)');
  });

  test.each<[string, Parameters<typeof fill>[1]]>([
    ['l2', { index: "(libsql_vector_idx(e, 'metric=l2'))" }],
    [
      'options',
      {
        index: `(LIBSQL_VECTOR_IDX("E", 'type=diskann', 'metric=cosine', 'search_l=99', 'compress_neighbors=float8') DESC)`,
      },
    ],
    ['partial', { index: '(libsql_vector_idx(e)) WHERE partial.kind = 1 OR kind = 2 -- a comment' }],
    ['texts', { converter: '' }],
    ['text_key', { table: '(id TEXT PRIMARY KEY, kind, e FLOAT32(8))', key: "'k' || key" }],
    ['no_rowid', { table: '(id TEXT PRIMARY KEY, kind, e F32_BLOB(8)) WITHOUT ROWID', key: "'k' || key" }],
    [
      'blob_key',
      { table: '(id BLOB PRIMARY KEY, kind, e F32_BLOB(8)) WITHOUT ROWID', key: 'CAST(key AS BLOB)' },
    ],
    ['int_key', { table: '(id INT PRIMARY KEY, kind, e F32_BLOB(8)) WITHOUT ROWID', key: '-key' }],
    ['f64', { table: '(id, kind, e F64_BLOB(8))', converter: 'vector64' }],
    ['f16', { table: '(id, kind, e FLOAT16(8))', converter: 'vector16' }],
    ['fb16', { table: '(id, kind, e FB16_BLOB(8))', converter: 'vectorb16' }],
    ['f8', { table: '(id, kind, e f8_blob( 8 ))', converter: 'vector8' }],
  ])('finds the same rows in the same order: %s', async (name, options) => {
    await fill(name, options);
    expect(await nearest(name, 5, options?.converter)).toHaveLength(5);
    expect(await nearest(name, 100, options?.converter)).toHaveLength(name === 'partial' ? 20 : 30);
  });

  test('ranks vectors of bits by the number of bits that differ', async () => {
    await fill('bits', { table: '(id, kind, e F1BIT_BLOB(8))', converter: 'vector1bit' });
    const sql =
      "SELECT vector_distance_cos(e, vector1bit(?1)) FROM vector_top_k('bits_idx', vector1bit(?1), 9) v JOIN bits ON bits.rowid = v.id";
    expect(await same(sql, [text(99)])).toHaveLength(9);
  });

  test.each([
    "SELECT doc.id, kind FROM vector_top_k('doc_idx', :q, 9) JOIN doc ON doc.rowid = vector_top_k.id",
    "SELECT d.id FROM doc d JOIN vector_top_k('doc_idx', :q, 9) v ON d.id = v.id WHERE kind = 1",
    "SELECT d.id FROM vector_top_k('doc_idx', :q, 20) v JOIN doc d ON d.id = v.id WHERE kind = 1 LIMIT 3",
    "SELECT * FROM vector_top_k('doc_idx', :q, 4) AS top JOIN doc ON top.rowid = doc.rowid",
    "SELECT rowid, v.oid, _rowid_ + 1, rowid AS r FROM vector_top_k('doc_idx', :q, 4) v",
    "SELECT rowid FROM doc WHERE rowid IN (SELECT rowid FROM vector_top_k('main.doc_idx', :q, 4))",
    "SELECT id FROM doc WHERE rowid IN vector_top_k('doc_idx', :q, 4)",
    "SELECT (SELECT kind FROM doc WHERE rowid = v.rowid) FROM vector_top_k('doc_idx', :q, 4) v",
    "SELECT (SELECT max(id) FROM vector_top_k('doc_idx', :q, 2.0))",
    "SELECT * FROM vector_top_k('doc' || '_idx', :q, CAST('3' AS INTEGER))",
    "WITH doc AS (SELECT id, row_number() OVER () AS rank FROM vector_top_k('doc_idx', :q, 4)) SELECT * FROM doc",
    "SELECT d.id, v.id FROM doc d CROSS JOIN vector_top_k('doc_idx', d.e, d.kind + 1) v WHERE d.id < 15 AND :q NOT NULL ORDER BY 1, 2",
    "SELECT * FROM vector_top_k('doc_idx', (SELECT e FROM doc WHERE id IN vector_top_k('doc_idx', :q, 1)), 3)",
  ])('%s', async sql => {
    // The second run is that of a cached statement.
    for (const seed of [99, 98, 97]) expect(await same(sql, { q: text(seed) })).not.toEqual([]);
  });

  // libSQL 0.5 corrupts its memory here.
  test('finds no row for a k of 0', async () => {
    const { rows } = await resultOf(tenant, "SELECT * FROM vector_top_k('doc_idx', ?, 0)", [text(1)]);
    expect(rows).toEqual([]);
  });

  test('a large result is streamed at the MySQL port', async () => {
    const session = await connectMysql();
    await session.query("SET ob_sql_dialect = 'sqlite'");
    const search = `FROM vector_top_k('doc_idx', '${text(99)}', 30)`;
    const [rows] = await session.query(`SELECT id, zeroblob(${streamFromBytes / 8}) ${search}`);
    await session.end();
    expect((rows as { id: number }[]).map(({ id }) => [comparable(id)])).toEqual(
      await same(`SELECT id ${search}`),
    );
  });

  test('takes the name of the index as a parameter', async () => {
    await fill('other', { index: "(libsql_vector_idx(e, 'metric=l2'))", key: 'key + 100' });
    for (const name of ['doc_idx', 'other_idx'])
      expect(await same('SELECT id FROM vector_top_k(?, ?, ?)', [name, text(99), 3])).toHaveLength(3);
  });

  test("sees its transaction's writes, and feeds a write", async () => {
    await fill('written');
    const results = [];
    for (const client of [file, tenant]) {
      const transaction = await client.transaction('write');
      await transaction.execute({ sql: 'INSERT INTO written VALUES (1, 0, vector(?))', args: [text(99)] });
      results.push(
        await resultOf(transaction, "SELECT * FROM vector_top_k('written_idx', ?, 3)", [text(99)]),
      );
      await transaction.rollback();
    }
    expect(results[1]).toEqual(results[0]);
    expect(results[1]?.rows[0]).toEqual([comparable(1)]);
    await same(`CREATE TABLE found AS SELECT id FROM vector_top_k('written_idx', '${text(99)}', 2)`);
    await same("UPDATE written SET e = NULL WHERE id IN (SELECT id FROM vector_top_k('written_idx', ?, 2))", [
      text(99),
    ]);
    await same('SELECT * FROM found');
    expect(await nearest('written')).toHaveLength(5);
  });

  test('follows renames, REINDEX, VACUUM, DROP INDEX and a rebuild of the table', async () => {
    await fill('moved');
    const before = await nearest('moved');
    for (const sql of [
      'ALTER TABLE moved RENAME e TO "a b"',
      'ALTER TABLE moved RENAME TO renamed',
      'REINDEX moved_idx',
    ]) {
      await same(sql);
      expect(await nearest('moved')).toEqual(before);
    }
    await same('VACUUM');
    expect(await nearest('moved')).toEqual(before);
    await same('DROP INDEX moved_idx');
    await bothRefuse(
      "SELECT * FROM vector_top_k('moved_idx', '[1]', 1)",
      /\(search\): (failed to parse|index not found)/,
    );
    await same('CREATE TABLE rebuilt (id INTEGER PRIMARY KEY, kind, e F32_BLOB(8))');
    await same('INSERT INTO rebuilt SELECT * FROM renamed');
    await same('DROP TABLE renamed');
    for (let run = 0; run < 2; run++)
      await same(
        `CREATE INDEX IF NOT EXISTS rebuilt_idx ON rebuilt ${exactIndex("(libsql_vector_idx(e, 'metric=l2'))")}`,
      );
    expect(await nearest('rebuilt', 30)).toHaveLength(30);
    expect(await same('SELECT count(*) FROM rebuilt')).toEqual([[comparable(31)]]);
    expect((await resultOf(tenant, 'PRAGMA integrity_check')).rows).toEqual([['ok']]);
  });

  test.each<[string, RegExp]>([
    ["'none', '[1]', 1", /failed to parse vector index parameters/],
    ["'DOC_IDX', '[1]', 1", /failed to parse vector index parameters/],
    ["'doc_kind', '[1]', 1", /failed to parse vector index parameters/],
    ["1, '[1]', 1", /first parameter \(index\) must be a string/],
    ["'doc_idx', '[1]', 1", /\(search\): dimensions are different: 1 != 8/],
    [`'doc_idx', vector64('${text(1)}'), 1`, /vector type differs from column type: 2 != 1/],
    ["'doc_idx', NULL, 1", /got NULL/],
    [`'doc_idx', '${text(1)}', -1`, /must be a non-negative integer/],
    [`'doc_idx', '${text(1)}', 1.5`, /must be an integer, but float/],
    [`'doc_idx', '${text(1)}', '1'`, /must be an integer, but unexpected type/],
    [`'doc_idx', '${text(1)}', NULL`, /must be an integer, but unexpected type/],
    ["'doc_idx', '[1]'", /got 2 parameters, expected 3/],
  ])('vector_top_k(%s) fails with %s', (args, message) =>
    bothRefuse(`SELECT * FROM vector_top_k(${args})`, message),
  );

  test.each<[string, RegExp]>([
    ["INSERT INTO doc VALUES (1, 0, vector('[1]'))", /\(insert\): dimensions are different: 1 != 8/],
    [`UPDATE doc SET e = vector16('${text(1)}')`, /\(insert\): vector type differs from column type: 5 != 1/],
    ['INSERT INTO doc VALUES (1, 0, 7)', /got INTEGER/],
    ['CREATE INDEX bad ON doc (libsql_vector_idx(kind))', /unexpected vector column type/],
    ['CREATE INDEX bad ON doc (libsql_vector_idx(e), kind)', /must contain exactly one column/],
    ['CREATE INDEX bad ON doc (libsql_vector_idx(vector(e)))', /first argument must be a column/],
    ['CREATE INDEX bad ON doc (libsql_vector_idx(e, 1))', /must be strings/],
    [
      "CREATE INDEX bad ON doc (libsql_vector_idx(e, 'metric=dot'))",
      /invalid vector index parameter 'metric=dot'/,
    ],
    [
      "CREATE INDEX bad ON doc (libsql_vector_idx(e, 'metric=l2', 'compress_neighbors=float1bit'))",
      /only for cosine/,
    ],
    ['CREATE INDEX bad ON doc (libsql_vector_idx(none))', /no such column: none/],
    ['CREATE INDEX bad ON none (libsql_vector_idx(e))', /no such table: main.none/],
    ['CREATE INDEX "b-d" ON doc (libsql_vector_idx(e))', /vector index: /],
  ])('%s fails with %s', bothRefuse);

  test('refuses an index on a composite key, or over vectors that do not fit', async () => {
    await same('CREATE TABLE pair (a, b, e F32_BLOB(2), PRIMARY KEY (a, b)) WITHOUT ROWID');
    await bothRefuse('CREATE INDEX pair_idx ON pair (libsql_vector_idx(e))', /composite primary key/);
    await same('CREATE TABLE unfit (e F32_BLOB(2))');
    await same("INSERT INTO unfit VALUES (vector('[1]'))");
    await bothRefuse('CREATE INDEX unfit_idx ON unfit (libsql_vector_idx(e))', /dimensions are different/);
  });

  test('a REPLACE that the index refuses keeps the old row', async () => {
    await fill('replaced');
    await same('CREATE UNIQUE INDEX replaced_id ON replaced (id)');
    const transaction = await tenant.transaction('write');
    await expect(transaction.execute("REPLACE INTO replaced VALUES (10, 0, '[1]')")).rejects.toThrow(
      /dimensions/,
    );
    await transaction.commit();
    expect(await same('SELECT count(*) FROM replaced WHERE id = 10')).toEqual([[comparable(1)]]);
  });

  test("refuses the result's rowid where libSQL would number the rows", async () => {
    await fill('named', { table: '(id TEXT PRIMARY KEY, kind, e F32_BLOB(8)) WITHOUT ROWID' });
    await expect(
      tenant.execute(`SELECT rowid FROM vector_top_k('named_idx', '${text(1)}', 2)`),
    ).rejects.toThrow(/use its column id/);
  });
});

describe('vec0 tables', () => {
  const idsNear = async (vector: string) =>
    (
      await tenant.execute({ sql: 'SELECT rowid FROM points WHERE e MATCH ? AND k = 2', args: [vector] })
    ).rows.map(row => row[0]);

  beforeAll(() =>
    tenant.executeMultiple(`CREATE VIRTUAL TABLE points USING vec0(e float[2], n integer);
      INSERT INTO points (e, n) VALUES ('[0, 0]', 1), (vector32('[1, 1]'), 2), ('[5, 5]', 3)`),
  );

  test('are searched, and a failed write leaves nothing in its transaction', async () => {
    const transaction = await tenant.transaction('write');
    await expect(transaction.execute("INSERT INTO points (e, n) VALUES ('[4, 4]', 'x')")).rejects.toThrow(
      /Expected integer/,
    );
    await transaction.commit();
    expect(await idsNear('[4, 4]')).toEqual([3, 2]);
  });

  test.each<[string, RegExp]>([
    ['ALTER TABLE main."Points" RENAME TO other_name', /renaming the vec0 table/],
    ['DELETE FROM points_rowids', /may not be modified/],
    ["UPDATE points_vector_chunks00 SET vectors = x''", /changing points_vector_chunks00/],
    ['DROP TABLE points_vector_chunks00', /changing points_vector_chunks00/],
  ])('%s, which would break the table, is refused', async (sql, message) => {
    await expect(tenant.execute(sql)).rejects.toThrow(message);
    expect(await idsNear('[0, 0]')).toEqual([1, 2]);
  });

  test('a NULL filter is an error at both ports', async () => {
    const sql = "SELECT rowid FROM points WHERE e MATCH '[0, 0]' AND k = 2 AND n >= ?";
    await expect(tenant.execute({ sql, args: [null] })).rejects.toThrow(/has the value NULL/);
    const session = await connectMysql();
    await session.query("SET ob_sql_dialect = 'sqlite'");
    await expect(session.query(sql, [null])).rejects.toMatchObject({ errno: 1210 });
    await expect(session.execute(sql, [null])).rejects.toMatchObject({ errno: 1210 });
    expect((await session.execute(sql, [3]))[0]).toEqual([{ rowid: 3 }]);
    await session.end();
  });

  test('the MySQL dialect lists them without their shadow tables', async () => {
    const session = await connectMysql();
    const [tables] = await session.query("SHOW TABLES LIKE 'points%'");
    expect((tables as object[]).flatMap(Object.values)).toEqual(['points']);
    await session.end();
  });

  test.each([
    ['int8', "vec_int8('[1, 2, 3, 4, 5, 6, 7, 8]')"],
    ['bit', "vec_bit(x'0f')"],
  ])('a dump has the rows of one with %s vectors, and loads them as that type', async (type, value) => {
    await tenant.executeMultiple(`CREATE VIRTUAL TABLE of_${type} USING vec0(e ${type}[8]);
      INSERT INTO of_${type} (e) VALUES (${value})`);
    const session = await connectMysql();
    // mysqldump skips the rows of a FEDERATED table.
    const [status] = await session.query(`SHOW TABLE STATUS LIKE 'of_${type}'`);
    expect(status).toMatchObject([{ Engine: 'InnoDB' }]);
    const [[{ e }]] = (await session.query(`SELECT e FROM of_${type}`)) as never;
    await session.query(`INSERT INTO of_${type} (e) VALUES (?), (?)`, [e, e]);
    expect((await session.query(`SELECT e FROM of_${type}`))[0]).toEqual([{ e }, { e }, { e }]);
    await session.end();
  });
});
