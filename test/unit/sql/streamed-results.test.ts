/** Results that are larger than one batch. */
import { beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { PacketWriter } from '../../../src/mysql/packet-writer.ts';
import { beginResultSet } from '../../../src/mysql/result-set.ts';
import { heldResultBytesMax, heldResultsBytesMax } from '../../../src/tenant/limits.ts';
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

/** Returns a count of the queries that the engine runs a second time from now on. */
function countCursors(): () => number {
  const send = vi.spyOn(site().engine.channel, 'send');
  onTestFinished(() => send.mockRestore());
  return () => send.mock.calls.filter(([kind]) => kind === 'openCursor').length;
}

test.each(['SELECT 1', 'START TRANSACTION READ ONLY'])(
  'after %s, a result runs again only if it is too large to hold',
  async first => {
    const [client, cursors] = [await connect(), countCursors()];
    await client.query(first);
    expect([(await rowsOf(client, large)).length, cursors()]).toEqual([count, 0]);
    const body = 'y'.repeat(Math.ceil(heldResultBytesMax / count));
    const rows = await rowsOf(client, `SELECT id, '${body}' FROM t ORDER BY id`);
    expect([rows.map(([id]) => id), rows.at(-1)?.[1], cursors()]).toEqual([ids, body, 1]);
  },
);

test.each(['query', 'execute'] as const)(
  'a held result and a cursor give the same answer to %s',
  async call => {
    const [client, cursors] = [await connect({ charset: 'latin1', dateStrings: true }), countCursors()];
    await client.query(`CREATE TABLE ${call}_mixed (id INT PRIMARY KEY, at TIMESTAMP, price DECIMAL(8, 2) NOT NULL,
    small TINYINT NOT NULL, word VARCHAR(9))`);
    await client.query(
      `INSERT INTO ${call}_mixed SELECT id, '2026-01-01 23:00:00', id + 0.5, 1, 'Zürich' FROM t`,
    );
    await client.query("SET time_zone = '+02:00'");
    const late = ['NULL', '-1', '0.5e0', '9007199254740993', "'text'", "x'00ff'"].flatMap(value =>
      ['id', 'NULL'].map(early => `iif(id < ${count}, ${early}, ${value})`),
    );
    const sql = `SELECT m.*, body, ${late.join()} FROM ${call}_mixed m JOIN t USING (id) ORDER BY id`;
    await client.query('START TRANSACTION READ ONLY');
    const answer = async () => {
      const [rows, fields] = await client[call](sql);
      return {
        rows,
        types: fields.map(each => [each.columnType, each.flags, each.columnLength, each.characterSet]),
      };
    };
    const held = await answer();
    await client.query('BEGIN');
    // A transaction that has the writer holds no result.
    await client.query('SELECT id FROM t WHERE id = 1 FOR UPDATE');
    expect([await answer(), cursors()]).toEqual([held, 1]);
    expect(held.rows[0].slice(0, 5)).toEqual([1, '2026-01-02 01:00:00', '1.50', 1, 'Zürich']);
    await client.query('ROLLBACK');
  },
);

test('a variable takes a value that is streamed', async () => {
  const client = await connect();
  await client.query('SET @unused = 0, @n = (SELECT 7), @large = (SELECT REPEAT(body, 500) FROM t LIMIT 1)');
  expect(await rowsOf(client, 'SELECT @n, length(@large)')).toEqual([[7, 2_500_000]]);
});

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
    const encodeRows = beginResultSet(new PacketWriter().start(1), { columns, rows: [[1]] }, protocol, frame);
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

test('stalled streams take a bounded memory, which is free again when their sessions end', async () => {
  const cursors = countCursors();
  const fitting = Math.floor(heldResultsBytesMax / (count * 5_032));
  const streams = [];
  while (streams.length <= fitting) streams.push(await openStream());
  expect(cursors()).toBe(1);
  for (const { session } of streams) await session.close();
  await (await openStream()).session.close();
  expect(cursors()).toBe(1);
});

test('a stalled stream can be interrupted', async () => {
  const { session, rest } = await openStream();
  session.interrupt(new Error('killed'));
  await expect(rest.next()).rejects.toThrow('killed');
  await session.close();
});

test('a large read that was killed leaves no cursor open', async () => {
  const [client, other] = [await connect(), await connect()];
  const { channel } = site().engine;
  const real = channel.send.bind(channel);
  using _ = vi.spyOn(channel, 'send').mockImplementation((kind, ...rest) => {
    if (kind !== 'openCursor') return real(kind, ...rest);
    void other.query(`KILL QUERY ${client.threadId}`).then(() => real(kind, ...rest));
  });
  const body = 'y'.repeat(Math.ceil(heldResultBytesMax / count));
  await expect(client.query(`SELECT id, '${body}' FROM t`)).rejects.toThrow('interrupted');
  await client.query('START TRANSACTION READ ONLY');
  expect(await rowsOf(client, 'SELECT count(*) FROM t')).toEqual([[count]]);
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
