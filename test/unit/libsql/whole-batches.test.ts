/**
 * Batches that run whole. The oracle is the same batch with a comment before BEGIN, which runs step by step.
 */
import { createClient } from '@libsql/client';
import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { SqlSession } from '../../../src/libsql/sql-session.ts';
import { frontEndLimits } from '../../../src/sql/front-end-limits.ts';
import { RunningStatement } from '../../../src/sql/running-statement.ts';
import { TenantSession } from '../../../src/tenant/main/engine-session.ts';
import { createToken, startLibsql, type TestLibsql } from '../../support/libsql-port.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../../support/whole-front-end.ts';

// As if other sessions were building large results.
vi.mock(import('../../../src/sql/limits.ts'), async original => ({
  ...(await original()),
  encodingBytesMax: 0,
}));

const statementBytesMax = 4_096;
const responseBytesMax = 1_048_576;
const offers = vi.spyOn(TenantSession.prototype, 'executeWhole');
const ranWhole = (): boolean => offers.mock.settledResults.some(({ value }) => value !== undefined);
let server: WholeFrontEnd;
let port: TestLibsql;
let authToken: string;

beforeAll(async () => {
  server = await startWholeFrontEnd({ limits: { ...frontEndLimits, statementBytesMax } });
  port = await startLibsql(server.port, { responseBytesMax });
  authToken = await createToken(server, 'app');
});
afterAll(async () => {
  await port.stop();
  await server.stop();
  expect(server.fatal).toEqual([]);
});

async function reset() {
  const client = createClient({ url: port.url, authToken });
  await client.executeMultiple(`DROP TABLE IF EXISTS child; DROP TABLE IF EXISTS t;
    CREATE TABLE t (id INTEGER PRIMARY KEY, v UNIQUE); INSERT INTO t VALUES (1, 1);
    CREATE TABLE child (t REFERENCES t DEFERRABLE INITIALLY DEFERRED)`);
  offers.mockClear();
  return client;
}

async function responseTo(begin: string, middle: readonly object[], url = port.url): Promise<unknown> {
  await reset();
  const steps = [
    { stmt: { sql: begin } },
    ...middle,
    step('COMMIT'),
    step('ROLLBACK', { type: 'error', step: 1 }),
  ];
  const requests = [
    { type: 'store_sql', sql_id: 1, sql: 'INSERT INTO t (v) VALUES (:v)' },
    { type: 'batch', batch: { steps } },
    { type: 'get_autocommit' },
    { type: 'execute', stmt: { sql: 'SELECT *, changes(), total_changes(), last_insert_rowid() FROM t' } },
    { type: 'close' },
  ];
  const headers = { authorization: `Bearer ${authToken}` };
  const body = JSON.stringify({ requests });
  return (await fetch(`${url}/v3/pipeline`, { method: 'POST', headers, body })).json();
}

const step = (sql: string, condition?: object) => ({ stmt: { sql }, condition });
const insert = step("INSERT INTO t (v) VALUES ('a;\n\n😀') -- a comment");
const stored = { stmt: { sql_id: 1, named_args: [{ name: 'v', value: { type: 'float', value: 2 } }] } };
const unwanted = { stmt: { sql: 'SELECT * FROM t', want_rows: false } };

test.each([
  [
    true,
    [insert, stored, step("SELECT *, x'00ff' FROM t"), unwanted, step('UPDATE t SET v = v RETURNING id;')],
  ],
  [true, [insert, step('DELETE FROM t', { type: 'not', cond: { type: 'is_autocommit' } })]],
  [false, [insert, step('DELETE FROM t', { type: 'error', step: 1 })]],
  [false, [insert, step('INSERT INTO t VALUES (1, 2)'), stored]],
  [false, [insert, step('INSERT INTO child VALUES (9)')]],
  [false, [insert, step('INSERT INTO child VALUES (last_insert_rowid())')]],
  [false, [insert, step('SELECT ?')]],
  [false, [insert, step('SELECT 1; SELECT 2')]],
  [false, [insert, step('')]],
  [false, [insert, step('CREATE INDEX i ON t (v)')]],
  [false, [insert, { stmt: { sql_id: 2 } }]],
  [false, [1, 2].map(id => step(`INSERT INTO t (v) VALUES ('${id}${'x'.repeat(statementBytesMax / 2)}')`))],
])('whole is %s, with the usual response: %#', async (isWhole, middle) => {
  const expected = await responseTo('/* apart */ BEGIN', middle);
  expect(offers).not.toHaveBeenCalled();
  expect(await responseTo('BEGIN', middle)).toEqual(expected);
  expect(ranWhole()).toBe(isWhole);
});

/** A comment before a statement keeps it out of a piece. */
const apart = ({ stmt, condition }) => ({ stmt: { ...stmt, sql: `/**/${stmt.sql}` }, condition });

const anyStep = fc.record({
  stmt: fc.record({
    sql: fc.constantFrom(
      'INSERT INTO t (v) VALUES (NULL)',
      "INSERT INTO t (v) VALUES ('a;\n\n!😀')",
      'INSERT INTO t (v) VALUES (last_insert_rowid() + changes()) RETURNING id, v',
      'INSERT INTO t (v) VALUES (NULL), (NULL) RETURNING id',
      'INSERT INTO t (v) VALUES (1)',
      'INSERT OR IGNORE INTO t (v) VALUES (1)',
      'INSERT OR FAIL INTO t (v) VALUES (NULL), (1)',
      'INSERT OR ROLLBACK INTO t (v) VALUES (1)',
      `INSERT INTO t (v) VALUES (nullif(1, length('${'x'.repeat(statementBytesMax / 3)}') > 0))`,
      'INSERT INTO t (v) VALUES (?)',
      'INSERT INTO child VALUES (2)',
      'INSERT INTO absent VALUES (1)',
      'UPDATE t SET v = NULL WHERE id > 1',
      'DELETE FROM t WHERE id = 2; SELECT 1',
      'SELECT count(*) AS n, total_changes() AS total FROM t',
      'SAVEPOINT s',
      'ROLLBACK TO s',
    ),
    want_rows: fc.boolean(),
  }),
  condition: fc.option(
    fc.oneof(
      fc.record({ type: fc.constantFrom('ok', 'error'), step: fc.nat(6) }),
      fc.constant({ type: 'not', cond: { type: 'is_autocommit' } }),
    ),
    { freq: 2 },
  ),
});

test('a transaction that travels in pieces has the responses and effects of its single steps', async () => {
  const answers = fc.asyncProperty(fc.array(anyStep, { minLength: 4, maxLength: 16 }), async middle => {
    const inPieces = await responseTo('/* not whole */ BEGIN', middle);
    expect(inPieces).toEqual(await responseTo('/* not whole */ BEGIN', middle.map(apart)));
  });
  await fc.assert(answers, { numRuns: 40 });
});

test('a long batch takes few commands, and its failure names the statement and undoes all', async () => {
  const client = await reset();
  const commands = vi.spyOn(SqlSession.prototype, 'run');
  const singles = vi.spyOn(TenantSession.prototype, 'execute');
  const rows = Array.from({ length: 1_100 }, (_, n) => ({
    sql: 'INSERT INTO t (v) VALUES (?)',
    args: [n + 2],
  }));
  await expect(client.batch([...rows, rows[0], rows[1]], 'write')).rejects.toMatchObject({
    code: 'SQLITE_CONSTRAINT',
    statementIndex: rows.length,
  });
  commands.mockClear();
  const results = await client.batch(rows, 'write');
  expect(results.map(({ lastInsertRowid }) => Number(lastInsertRowid))).toEqual(
    rows.map(({ args }) => args[0]),
  );
  // This server's small limit for a command leaves room for about 30 statements.
  expect(commands.mock.calls.length).toBeLessThan(rows.length / 20);
  commands.mockRestore();
  expect(singles.mock.calls.length).toBeLessThan(20);
  singles.mockRestore();
});

test('no write of a piece runs after one whose result is too large', async () => {
  await reset();
  const large = `INSERT INTO t (v) VALUES (3) RETURNING zeroblob(${responseBytesMax})`;
  const texts = ['INSERT INTO t (v) VALUES (2)', large, 'INSERT INTO t (v) VALUES (4)', 'DELETE FROM t'];
  const middle = texts.map((sql, index) => step(sql, { type: 'ok', step: index }));
  const inPieces = await responseTo('/* not whole */ BEGIN', middle);
  expect(JSON.stringify(inPieces)).toContain('OBS_LIBSQL_RESPONSE_TOO_LARGE');
  expect(inPieces).toEqual(await responseTo('/* not whole */ BEGIN', middle.map(apart)));
});

test('a write is not reported as skipped after it has run, however busy the server is', async () => {
  // The second result is small in the engine, and six times as large in JSON.
  const escaped = "INSERT INTO t (v) VALUES (3) RETURNING format('%.*c', 50000, char(1))";
  const texts = ['INSERT INTO t (v) VALUES (2)', escaped, 'INSERT INTO t (v) VALUES (4)', 'SELECT 1'];
  const middle = texts.map((sql, index) => step(sql, { type: 'ok', step: index }));
  const roomy = await startLibsql(server.port, { responseBytesMax: 16 * responseBytesMax });
  onTestFinished(() => roomy.stop());
  const { results } = await responseTo('/* not whole */ BEGIN IMMEDIATE', middle, roomy.url);
  expect(results[3].response.result.rows).toHaveLength(4);
  expect(results[1].response.result.step_results.slice(1, 4)).toMatchObject(
    Array.from({ length: 3 }, () => ({ affected_row_count: 1 })),
  );
});

test('the process list and the log of slow statements follow the writes of a piece', async () => {
  const begun = vi.spyOn(RunningStatement.prototype, 'begin');
  onTestFinished(() => begun.mockRestore());
  const texts = [2, 3, 4, 5].map(v => `INSERT INTO t (v) VALUES (${v})`);
  await responseTo(
    '/* not whole */ BEGIN IMMEDIATE',
    texts.map(sql => step(sql)),
  );
  expect(begun.mock.calls.flatMap(([text]) => text.match(/INSERT INTO t \(v\).*/) ?? [])).toEqual(texts);
});

test("the stock client's batch runs whole", async () => {
  const client = await reset();
  const results = await client.batch(
    [{ sql: 'INSERT INTO t (v) VALUES (?)', args: ['b'] }, 'SELECT v FROM t'],
    'write',
  );
  expect(results).toMatchObject([{ rowsAffected: 1, lastInsertRowid: 2n }, { rows: [{ v: 1 }, { v: 'b' }] }]);
  expect(ranWhole()).toBe(true);
});
