/** Results that are larger than one batch. */
import { beforeAll, expect, test } from 'vitest';
import { PacketWriter } from '../../../src/mysql/packet-writer.ts';
import { beginResultSet } from '../../../src/mysql/result-set.ts';
import { rowsOf, useSqlClients } from '../../support/sql-clients.ts';

const { connect, site } = useSqlClients();
const count = 600;
const ids = Array.from({ length: count }, (_, index) => index + 1);
const large = 'SELECT id, body FROM t ORDER BY id';

beforeAll(async () => {
  const client = await connect();
  await client.query('CREATE TABLE t (id INT PRIMARY KEY, n INT, body TEXT)');
  await client.query('INSERT INTO t (id) VALUES ?', [ids.map(id => [id])]);
  await client.query("UPDATE t SET n = 0, body = REPEAT('x', 5000)");
});

test.each(['SELECT 1', 'BEGIN', 'START TRANSACTION READ ONLY'])(
  'both protocols return every row after %s',
  async first => {
    const client = await connect();
    await client.query(first);
    for (const [rows] of [await client.query(large), await client.execute(large)])
      expect((rows as unknown[][]).map(([id]) => id)).toEqual(ids);
    expect(await rowsOf(client, 'SELECT FOUND_ROWS()')).toEqual([[count]]);
    await client.query('COMMIT');
  },
);

test('a streamed result may be one of several', async () => {
  const results = await rowsOf(await connect({ multipleStatements: true }), `SELECT 1; ${large}; SELECT 2`);
  expect(results.map(rows => rows.length)).toEqual([1, count, 1]);
});

test.each([
  ["'last'", 'last'],
  ['0.5e0', 0.5],
])('a late value %s widens the type of its column', async (literal, value) => {
  const mixed = `SELECT iif(id < ${count}, id, ${literal}) AS v, body FROM t ORDER BY id`;
  const [rows] = await (await connect()).execute(mixed);
  expect((rows as unknown[][]).at(-1)?.[0]).toBe(value);
});

test.each(['text', 'binary'] as const)(
  'a value that was not foreseen is never sent in the %s protocol',
  protocol => {
    const columns = [{ name: 'n', declaredType: 'INT', table: 't', originColumn: 'n' }];
    const frame = { capabilities: 0, schema: '', status: 0, warnings: 0 };
    const encodeRows = beginResultSet(
      new PacketWriter().start(1),
      { columns, rows: [[1]] },
      [],
      protocol,
      frame,
    );
    expect(() => encodeRows([['one']])).toThrow('does not fit');
  },
);

async function openStream(access?: 'write') {
  const session = site().engine.openSession();
  if (access !== undefined) await session.begin(access);
  const request = { sql: 'SELECT n, body FROM t', parameters: [], rowsMax: count, streamedRowsMax: count };
  const first = await session.execute(request);
  if (first.kind !== 'rows' || first.rest === undefined) throw new Error('the result is not streamed');
  return { session, rows: [...first.rows], rest: first.rest };
}

test('a stalled stream blocks no write, and keeps its snapshot', async () => {
  const { session, rows, rest } = await openStream();
  await (await connect()).query('UPDATE t SET n = 1');
  while (rows.length < count) rows.push(...(await rest.next()).rows);
  expect(new Set(rows.map(([n]) => n))).toEqual(new Set([0]));
  await session.close();
});

test('a stalled stream can be interrupted', async () => {
  const { session, rest } = await openStream();
  session.interrupt(new Error('killed'));
  await expect(rest.next()).rejects.toThrow('killed');
  await session.close();
});

test('stalled streams hold up no role change', async () => {
  const reading = await openStream();
  const writing = await openStream('write');
  await site().engine.drainWrites('a switchover', 1);
  await site().engine.demote();
  await expect(writing.rest.next()).rejects.toMatchObject({ code: 'OBS_TENANT_TRANSACTION_ENDED' });
  expect((await reading.rest.next()).rows).not.toEqual([]);
  expect(await rowsOf(await connect(), large)).toHaveLength(count);
  await Promise.all([reading.session.close(), writing.session.close()]);
});
