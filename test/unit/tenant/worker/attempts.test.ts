/** A product of tables is tried in its worker. The clock is a mock, so the machine's speed decides nothing. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, expect, test, vi } from 'vitest';
import { BenchTenant } from '../../../../src/lab/bench/bench-tenant.ts';

const directory = mkdtempSync(join(tmpdir(), 'obs-attempts-'));
const tenant = new BenchTenant(join(directory, 'tenant'), 'leader');
tenant.write('CREATE TABLE t (id INTEGER PRIMARY KEY, pad)', []);
const ids = JSON.stringify(Array.from({ length: 200 }, (_, id) => id));
tenant.write('INSERT INTO t SELECT value, zeroblob(3000) FROM json_each(?)', [ids]);

afterEach(() => vi.restoreAllMocks());
afterAll(async () => {
  await tenant.core.close();
  rmSync(directory, { recursive: true });
});

function read(sql, msPerReading, rowsMax = 1) {
  let now = 0;
  vi.spyOn(performance, 'now').mockImplementation(() => (now += msPerReading));
  return tenant.core.read({ sql, parameters: [], rowsMax, internal: false }, true);
}

const product = 'SELECT count(*) FROM t AS a, t AS b WHERE a.id + b.id > 0';

test('a product that ends in time needs no process, and keeps its column names', () => {
  expect(read(product, 0)).toMatchObject({ columns: [{ name: 'count(*)' }], rows: [[39_999]] });
});

test('one that takes longer or fails is left to a process, and so is any recursion', () => {
  expect(read(product, 1).kind).toBe('runs-long');
  expect(read('SELECT a.id FROM t AS a, t AS b', 0).kind).toBe('runs-long');
  const recursion = 'WITH RECURSIVE n(i) AS (SELECT 1 UNION SELECT 2 FROM n) SELECT max(i) FROM n';
  expect(read(recursion, 0).kind).toBe('runs-long');
});

test.each([
  ['negative', '-id - 1'],
  ['stepped', 'id * 61'],
])('the deadline ends a product of a table with %s ids', (table, id) => {
  tenant.write(`CREATE TABLE ${table} (id INTEGER PRIMARY KEY)`, []);
  tenant.write(`INSERT INTO ${table} SELECT ${id} FROM t`, []);
  const sql = `SELECT sum(a.id + b.id) FROM ${table} AS a, ${table} AS b`;
  expect([read(sql, 0).kind, read(sql, 1).kind]).toEqual(['rows', 'runs-long']);
});

test('a product in a view that gets no checks is not tried', () => {
  tenant.write('CREATE VIEW pairs AS SELECT sum(a.id + b.id) AS total FROM t AS a, t AS b', []);
  expect(read('SELECT * FROM pairs', 0).kind).toBe('rows');
  expect(read('WITH total AS (SELECT 1) SELECT * FROM pairs', 0).kind).toBe('runs-long');
  expect(read('SELECT id IN pairs FROM t WHERE id = 1', 0).kind).toBe('runs-long');
  expect(read('SELECT id IN main.pairs FROM t WHERE id = 1', 0).kind).toBe('runs-long');
});
