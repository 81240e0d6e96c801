/** The protocol as `curl` sees it: batons, stored SQL, conditions, cursors, tokens and limits. */
import { connect } from 'node:net';
import { createClient } from '@libsql/client';
import { createConnection } from 'mysql2/promise';
import { afterAll, afterEach, beforeAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { heldBytesMax } from '../../../src/libsql/limits.ts';
import type { LibsqlListenerOptions } from '../../../src/libsql/listener.ts';
import { tenantTokens } from '../../../src/sql/libsql/tokens.ts';
import { rootPassword } from '../../support/front-end.ts';
import { createToken, startLibsql, type TestLibsql } from '../../support/libsql-port.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../../support/whole-front-end.ts';

let server: WholeFrontEnd;
let port: TestLibsql;
let token: string;
let clock: ManualClock;

async function listen(options: Partial<LibsqlListenerOptions> = {}): Promise<void> {
  clock = new ManualClock();
  port = await startLibsql(server.port, { clock, streamIdleMs: 5_000, ...options });
}
async function stopListening(): Promise<void> {
  const stopped = port.stop();
  clock.advance(5_000);
  await stopped;
}

beforeAll(async () => {
  server = await startWholeFrontEnd();
});
afterAll(() => server.stop());
beforeEach(async () => {
  const acme = { name: 'acme', engine: server.site.engine };
  for (const { name } of await tenantTokens.list(acme)) await tenantTokens.revoke(acme, name);
  token = await createToken(server, 'app');
  await listen();
  await pipeline([execute('DROP TABLE IF EXISTS t'), execute('CREATE TABLE t (v UNIQUE)'), close]);
});
afterEach(async () => {
  await stopListening();
  await expect.poll(() => port.listener.freeBytes).toBe(heldBytesMax);
  server.frontEnd.changeLimits({ tenantConnectionsMax: 1_000 });
  await expect.poll(() => server.frontEnd.connectionCount).toBe(0);
  expect(server.fatal).toEqual([]);
});

const execute = (sql: string, more: object = {}): object => ({ type: 'execute', stmt: { sql, ...more } });
const close = { type: 'close' };
const integer = (value: number): object => ({ type: 'integer', value: String(value) });
const failed = (code: string): object => ({ type: 'error', error: { code } });
const ok = { type: 'ok' };

const post = (path: string, body: unknown, bearer = token): Promise<Response> =>
  fetch(port.url + path, {
    method: 'POST',
    headers: { authorization: `Bearer ${bearer}` },
    body: typeof body === 'string' ? body : JSON.stringify(body),
  });

interface Reply {
  readonly status: number;
  readonly code?: string;
  readonly baton: string | null;
  readonly results: readonly { readonly response?: { readonly result?: Record<string, unknown> } }[];
}

async function pipeline(requests: object[], baton: string | null = null, bearer = token): Promise<Reply> {
  const response = await post('/v3/pipeline', { baton, requests }, bearer);
  return { ...((await response.json()) as Reply), status: response.status };
}
const rowsOf = async (sql: string): Promise<unknown> =>
  (await pipeline([execute(sql), close])).results[0]?.response?.result?.['rows'];
const asRoot = () =>
  createConnection({ host: '127.0.0.1', port: server.port, user: 'root@acme', password: rootPassword });

test('versions 1 to 3 are announced, and Protobuf is not', async () => {
  const paths = [
    '/v2',
    '/v3',
    '/health',
    '/acme/v3',
    '/v3-protobuf',
    '/v1',
    '/v2/pipeline',
    '/api/v1/tenants',
  ];
  const responses = await Promise.all(paths.map(path => fetch(port.url + path)));
  expect(responses.map(({ status }) => status)).toEqual([200, 200, 200, 200, 404, 200, 404, 404]);
});

test('a whole float keeps its point in the JSON', async () => {
  const response = await post('/v2/pipeline', { requests: [execute('SELECT 1.0 AS a, 1 AS b'), close] });
  expect(await response.text()).toContain('[[{"type":"float","value":1.0},{"type":"integer","value":"1"}]]');
});

test('a baton works once, and only with its token', async () => {
  const other = await createToken(server, 'other');
  const { baton } = await pipeline([execute('BEGIN')]);
  const expired = { status: 400, code: 'OBS_LIBSQL_STREAM_EXPIRED' };
  expect(await pipeline([], baton, other)).toMatchObject(expired);
  expect(await pipeline([], 'made up')).toMatchObject(expired);
  const next = await pipeline([execute('INSERT INTO t VALUES (1)'), { type: 'get_autocommit' }], baton);
  expect(next.results).toMatchObject([ok, { response: { is_autocommit: false } }]);
  expect(await pipeline([execute('INSERT INTO t VALUES (2)')], baton)).toMatchObject(expired);
  expect(await pipeline([execute('END'), close, execute('SELECT 1')], next.baton)).toMatchObject({
    baton: null,
    results: [ok, ok, failed('OBS_LIBSQL_REQUEST')],
  });
  expect(await rowsOf('SELECT v FROM t')).toEqual([[integer(1)]]);
});

test('an abandoned transaction is rolled back, and frees the writer', async () => {
  const { baton } = await pipeline([execute('BEGIN'), execute('INSERT INTO t VALUES (1)')]);
  const busy = await pipeline([
    execute('PRAGMA busy_timeout = 1'),
    execute('INSERT INTO t VALUES (2)'),
    close,
  ]);
  expect(busy.results).toMatchObject([ok, failed('SQLITE_BUSY'), ok]);
  clock.advance(5_000);
  expect(await rowsOf('INSERT INTO t VALUES (2) RETURNING (SELECT sum(v) FROM t WHERE v < 2)')).toEqual([
    [{ type: 'null' }],
  ]);
  expect(await pipeline([execute('COMMIT')], baton)).toMatchObject({ status: 400 });
});

test('statements that follow a lost transaction do not commit by themselves', async () => {
  const { baton } = await pipeline([execute('BEGIN'), execute('INSERT INTO t VALUES (1)')]);
  await server.site.engine.drainWrites('a test', 0);
  server.site.engine.resumeWrites();
  const statements = ['INSERT INTO t VALUES (2)', 'INSERT INTO t VALUES (3)', 'COMMIT', 'ROLLBACK'];
  const lost = failed('TRANSACTION_ROLLED_BACK');
  expect(
    (
      await pipeline(
        statements.map(sql => execute(sql)),
        baton,
      )
    ).results,
  ).toMatchObject([lost, lost, lost, ok]);
  expect(await rowsOf('SELECT v FROM t')).toEqual([]);
});

const interruptions = Object.entries({
  'a pause': () => clock.advance(5_000),
  'a restart of the listener': () => stopListening().then(() => listen()),
  'the loss of its session': () => port.listener.sessions.close(),
});

test.each(interruptions)(
  'outside a transaction, a stream keeps its state through %s',
  async (_, interrupt) => {
    const sql = 'SELECT last_insert_rowid(), total_changes(), foreign_keys FROM pragma_foreign_keys';
    const { baton } = await pipeline([
      execute('PRAGMA foreign_keys = OFF'),
      execute('INSERT INTO t (rowid) VALUES (7)'),
      execute('PRAGMA query_only = ON'),
      { type: 'store_sql', sql_id: 1, sql },
    ]);
    await interrupt();
    expect(await pipeline([], baton, await createToken(server, 'other'))).toMatchObject({ status: 400 });
    const { results } = await pipeline(
      [execute('DELETE FROM t'), { type: 'execute', stmt: { sql_id: 1 } }],
      baton,
    );
    expect(results).toMatchObject([
      failed('SQLITE_READONLY'),
      { response: { result: { rows: [[7, 1, 0].map(integer)] } } },
    ]);
    expect(await pipeline([], baton)).toMatchObject({ status: 400 });
  },
);

test.each(interruptions)('in a transaction, a stream needs a ROLLBACK after %s', async (_, interrupt) => {
  let { baton } = await pipeline([execute('BEGIN'), execute('INSERT INTO t VALUES (1)')]);
  await interrupt();
  for (const sql of [
    'INSERT INTO t VALUES (2)',
    'ROLLBACK TO a',
    'INSERT INTO t VALUES (3)',
    'ROLLBACK',
    'INSERT INTO t VALUES (4)',
  ])
    baton = (await pipeline([execute(sql)], baton)).baton ?? baton;
  expect(await rowsOf('SELECT v FROM t')).toEqual([[integer(4)]]);
});

test('a stream continues after the COMMIT of a lost transaction has failed', async () => {
  const { baton } = await pipeline([execute('BEGIN')]);
  port.listener.sessions.close();
  const ended = await pipeline([{ type: 'sequence', sql: 'INSERT INTO t VALUES (1); COMMIT' }], baton);
  expect(ended.results).toMatchObject([failed('TRANSACTION_ROLLED_BACK')]);
  await pipeline([execute('INSERT INTO t VALUES (2)')], ended.baton);
  expect(await rowsOf('SELECT v FROM t')).toEqual([[integer(2)]]);
});

test('version 1 runs a statement or a batch in a stream of its own', async () => {
  const stmt = { sql: 'INSERT INTO t VALUES (1)' };
  const left = await post('/v1/batch', { batch: { steps: [{ stmt: { sql: 'BEGIN' } }, { stmt }] } });
  expect(await left.json()).toMatchObject({ result: { step_errors: [null, null] } });
  expect(await (await post('/v1/execute', { stmt })).json()).toMatchObject({
    result: { affected_row_count: 1 },
  });
  const refused = await post('/acme/v1/execute', { stmt });
  const message = 'UNIQUE constraint failed: t.v';
  expect([refused.status, await refused.json()]).toEqual([
    400,
    { code: 'SQLITE_CONSTRAINT', message, error: message },
  ]);
});

test.each([
  ['Go-http-client/1.1', 'AA'],
  ['curl/8', 'AA=='],
])('%s gets a zero byte as %s', async (agent, base64) => {
  const value = '{"type":"blob","base64":"AA=="}';
  const response = await fetch(`${port.url}/v1/execute`, {
    method: 'POST',
    headers: { authorization: `Bearer ${token}`, 'user-agent': agent },
    body: JSON.stringify({ stmt: { sql: `SELECT x'00', '${value}'` } }),
  });
  expect(await response.json()).toMatchObject({ result: { rows: [[{ base64 }, { value }]] } });
});

test('stored SQL belongs to its stream, and arguments must match', async () => {
  const store = { type: 'store_sql', sql_id: 1, sql: 'SELECT ?, :a' };
  const stored = (more: object): object => ({ type: 'execute', stmt: { sql_id: 1, ...more } });
  const { results } = await pipeline([
    store,
    store,
    stored({ args: [integer(1), integer(2)], named_args: [{ name: 'a', value: integer(3) }] }),
    stored({ args: [integer(1), integer(2)], want_rows: false }),
    stored({ args: [integer(1)] }),
    stored({ args: [1, 2, 3].map(integer) }),
    stored({ args: [integer(1), { type: 'integer', value: '9223372036854775808' }] }),
    execute('SELECT ?0'),
    execute('SELECT 1; SELECT 2'),
    { type: 'close_sql', sql_id: 1 },
    stored({}),
  ]);
  const [invalid, mismatch] = [failed('OBS_LIBSQL_REQUEST'), failed('OBS_LIBSQL_ARGUMENTS')];
  expect(results).toMatchObject([
    ok,
    invalid,
    { response: { result: { rows: [[integer(1), integer(3)]] } } },
    { response: { result: { rows: [] } } },
    mismatch,
    mismatch,
    failed('OBS_SQL_PARAMETER_VALUE'),
    failed('SQLITE_ERROR'),
    failed('SQLITE_ERROR'),
    ok,
    invalid,
  ]);
});

test('describe lists parameters and columns, and runs nothing', async () => {
  const texts = [
    'SELECT ?, ?3, :a AS a, name FROM sqlite_schema',
    'INSERT INTO t VALUES (1)',
    'EXPLAIN SELECT 1',
    'COMMIT',
  ];
  const { results } = await pipeline(texts.map(sql => ({ type: 'describe', sql })));
  expect(results.map(each => each.response?.result)).toMatchObject([
    {
      params: [{ name: null }, { name: null }, { name: '?3' }, { name: ':a' }],
      cols: [
        { name: '?', decltype: null },
        { name: '?3' },
        { name: 'a' },
        { name: 'name', decltype: 'TEXT' },
      ],
      is_readonly: true,
      is_explain: false,
    },
    { cols: [], is_readonly: false },
    { is_explain: true },
    { cols: [] },
  ]);
  expect(await rowsOf('SELECT v FROM t')).toEqual([]);
});

test('a cursor runs the steps whose conditions hold', async () => {
  const [wasOk, wasError] = [
    { type: 'ok', step: 0 },
    { type: 'error', step: 1 },
  ];
  const steps = [
    { stmt: { sql: 'INSERT INTO t VALUES (1) RETURNING v' } },
    { stmt: { sql: 'INSERT INTO t VALUES (1)' }, condition: { type: 'is_autocommit' } },
    {
      stmt: { sql: 'DELETE FROM t' },
      condition: { type: 'not', cond: { type: 'and', conds: [wasOk, wasError] } },
    },
    {
      stmt: { sql: 'DELETE FROM t' },
      condition: {
        type: 'or',
        conds: [
          { type: 'ok', step: 2 },
          { type: 'error', step: 2 },
        ],
      },
    },
    { stmt: { sql: 'BEGIN' }, condition: wasError },
    { stmt: { sql: 'DELETE FROM t' }, condition: { type: 'is_autocommit' } },
  ];
  const lines = (await (await post('/v3/cursor', { batch: { steps } })).text()).trimEnd().split('\n');
  expect(lines.map(line => JSON.parse(line) as unknown)).toMatchObject([
    { baton: expect.any(String), base_url: null },
    { type: 'step_begin', step: 0, cols: [{ name: 'v' }] },
    { type: 'row', row: [integer(1)] },
    { type: 'step_end', affected_row_count: 1, last_insert_rowid: '1' },
    { type: 'step_error', step: 1, error: { code: 'SQLITE_CONSTRAINT' } },
    { type: 'step_begin', step: 4 },
    { type: 'step_end' },
  ]);
});

test('a malformed request is refused before any of it runs', async () => {
  let condition: object = { type: 'is_autocommit' };
  for (let depth = 0; depth < 100; depth++) condition = { type: 'not', cond: condition };
  const bad = [
    { type: 'unknown' },
    execute('SELECT ?', { args: [{ type: 'integer', value: '1.5' }] }),
    { type: 'batch', batch: { steps: [{ condition, stmt: { sql: 'SELECT 1' } }] } },
  ];
  for (const request of bad)
    expect(await pipeline([execute('INSERT INTO t VALUES (1)'), request])).toMatchObject({ status: 400 });
  expect((await post('/v2/pipeline', '{')).status).toBe(400);
  expect(await (await post('/v2/pipeline', '['.repeat(50_000))).text()).toContain('too many objects');
  const brackets = { type: 'text', value: '"[\\'.repeat(50_000) };
  expect((await pipeline([execute('SELECT ?', { args: [brackets] }), close])).results).toMatchObject([
    ok,
    ok,
  ]);
  expect(await rowsOf('SELECT v FROM t')).toEqual([]);
});

test('bodies, results and stored SQL are bounded', async () => {
  await stopListening();
  await listen({ bodyBytesMax: 2_000, responseBytesMax: 2_000 });
  expect(await pipeline([execute(`SELECT '${'x'.repeat(300_000)}'`)])).toMatchObject({ status: 413 });
  const blob = execute('SELECT zeroblob(900)');
  expect((await pipeline([blob, blob, execute('SELECT 1')])).results).toMatchObject([
    ok,
    failed('OBS_LIBSQL_RESPONSE_TOO_LARGE'),
    ok,
  ]);
  const store = (id: number): object => ({ type: 'store_sql', sql_id: id, sql: ' '.repeat(1_500) });
  const { baton } = await pipeline([store(1)]);
  expect((await pipeline([store(2)], baton)).results).toMatchObject([failed('OBS_LIBSQL_FULL')]);
  const steps = Array.from({ length: 100 }, () => ({ stmt: {} }));
  const response = await post('/v2/pipeline', { requests: [{ type: 'batch', batch: { steps } }, close] });
  expect(await response.json()).toMatchObject({ code: 'OUTCOME_UNKNOWN' });
});

test('when the memory for requests is used up, only small ones are served', async () => {
  port.listener.hold(heldBytesMax);
  expect(await pipeline([execute(`SELECT '${'x'.repeat(100_000)}'`)])).toMatchObject({ status: 503 });
  const { results } = await pipeline([execute('SELECT zeroblob(100000)'), execute('SELECT 1'), close]);
  expect(results).toMatchObject([failed('OBS_LIBSQL_RESPONSE_TOO_LARGE'), ok, ok]);
  port.listener.hold(-heldBytesMax);
});

test('the requests of one connection run in turn, and a client that leaves gives up its wait for the writer', async () => {
  const { baton } = await pipeline([execute('BEGIN')]);
  const message = (sql: string): string => {
    const body = JSON.stringify({ requests: [execute(sql)] });
    return `POST /v2/pipeline HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer ${token}\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
  };
  const socket = connect(Number(new URL(port.url).port), '127.0.0.1').resume();
  socket.write(['SELECT 1', 'INSERT INTO t VALUES (1)', 'INSERT INTO t VALUES (2)'].map(message).join(''));
  const commands = (): string[] => server.frontEnd.sessions().map(({ command }) => command);
  await expect.poll(commands).toEqual(['Sleep', 'Sleep', 'Execute']);
  socket.destroy();
  await expect.poll(commands).toEqual(['Sleep', 'Sleep']);
  await pipeline([execute('COMMIT'), close], baton);
  expect(await rowsOf('INSERT INTO t VALUES (3) RETURNING (SELECT count(*) FROM t WHERE v < 3)')).toEqual([
    [integer(0)],
  ]);
});

test("streams count against the tenant's connections, and closed ones share a session", async () => {
  server.frontEnd.changeLimits({ tenantConnectionsMax: 1 });
  for (let count = 0; count < 3; count++) expect(await rowsOf('SELECT 1')).toEqual([[integer(1)]]);
  await pipeline([execute('SELECT 1')]);
  expect((await pipeline([execute('SELECT 1')])).results).toMatchObject([failed('MYSQL_1226')]);
});

test('a wrong token gets 401, whatever is wrong with it', async () => {
  const wrong = ['', 'obs_x', `${token.slice(0, -43)}${'a'.repeat(43)}`, token.replace('acme', 'other')];
  for (const bearer of wrong)
    expect(await pipeline([], null, bearer)).toMatchObject({ status: 401, code: 'UNAUTHORIZED' });
  expect((await post('/other/v2/pipeline', { requests: [] })).status).toBe(401);
  expect((await post('/acme/v2/pipeline', { requests: [] }, token.replace('acme', 'other'))).status).toBe(
    200,
  );
});

test('a read-only token writes nothing, and its transactions do not hold the writer', async () => {
  const reader = createClient({ url: port.url, authToken: await createToken(server, 'reader', true) });
  for (const sql of ['INSERT INTO t VALUES (1)', 'DROP TABLE t', 'PRAGMA user_version = 1', 'VACUUM'])
    await expect(reader.execute(sql)).rejects.toMatchObject({ code: 'SQLITE_READONLY' });
  const transaction = await reader.transaction('write');
  await transaction.execute('SELECT * FROM t');
  expect(await rowsOf('INSERT INTO t VALUES (1) RETURNING v')).toEqual([[integer(1)]]);
  expect((await transaction.execute('SELECT * FROM t')).rows).toEqual([]);
  await transaction.commit();
});

test('a revocation ends the transaction that holds the writer, and later requests get 401', async () => {
  const { baton } = await pipeline([execute('BEGIN'), execute('INSERT INTO t VALUES (1)')]);
  const acme = { name: 'acme', engine: server.site.engine };
  await tenantTokens.revoke(acme, 'app');
  await expect.poll(async () => (await pipeline([close])).status).toBe(401);
  expect(await pipeline([execute('COMMIT')], baton)).toMatchObject({ status: 401 });
  token = await createToken(server, 'app', true);
  expect(await tenantTokens.list(acme)).toEqual([{ name: 'app', readOnly: true }]);
  expect(await rowsOf('SELECT v FROM t')).toEqual([]);
});

test('an expired token loses its transaction, and gets in neither with an edited text nor at the MySQL port', async () => {
  const [lasting, expireTime] = [token, server.frontEnd.clock.wall() + 3_600e6];
  token = await createToken(server, `brief~${expireTime}`);
  await expect(createToken(server, 'brief')).rejects.toMatchObject({ code: 'OBS_LIBSQL_TOKEN_EXISTS' });
  expect((await pipeline([execute('BEGIN'), execute('INSERT INTO t VALUES (1)')])).results).toMatchObject([
    ok,
    ok,
  ]);
  const wall = vi.spyOn(server.frontEnd.clock, 'wall').mockReturnValue(expireTime);
  onTestFinished(() => wall.mockRestore());
  await expect.poll(async () => (await pipeline([close])).status).toBe(401);
  await expect
    .poll(() => server.frontEnd.sessions().filter(({ user }) => user.includes('brief')))
    .toEqual([]);
  const login = { user: `__obs_token_brief~${expireTime}@acme`, password: token.slice(-43) };
  await expect(createConnection({ host: '127.0.0.1', port: server.port, ...login })).rejects.toThrow(
    'expired',
  );
  token = token.replace(/~\d+/, '');
  expect((await pipeline([close])).status).toBe(401);
  token = lasting;
  expect(await rowsOf('SELECT v FROM t')).toEqual([]);
  expect(await tenantTokens.list({ engine: server.site.engine })).toContainEqual({
    name: 'brief',
    readOnly: false,
    expireTime,
  });
});

test('a token takes the place of an expired one with its name, and of no other', async () => {
  await createToken(server, 'old~1');
  token = await createToken(server, 'old');
  expect(await rowsOf('SELECT v FROM t')).toEqual([]);
  const listed = await tenantTokens.list({ engine: server.site.engine });
  expect(listed.filter(({ name }) => name === 'old')).toEqual([{ name: 'old', readOnly: false }]);
  await createToken(server, `valid~${2 ** 52}`);
  for (const name of ['old', 'valid'])
    await expect(createToken(server, name)).rejects.toMatchObject({ code: 'OBS_LIBSQL_TOKEN_EXISTS' });
});

test('an open stream notices that its user was dropped', async () => {
  let reply = await pipeline([execute('SELECT 1')]);
  const root = await asRoot();
  await root.query("DROP USER '__obs_token_app'");
  await root.end();
  const next = async (): Promise<unknown> =>
    (reply = await pipeline([execute('SELECT 1')], reply.baton)).results;
  await expect.poll(next).toMatchObject([failed('UNAUTHORIZED')]);
});

test('a token runs no MySQL statement', async () => {
  const login = { user: '__obs_token_app@acme', password: token.slice(-43) };
  const connection = await createConnection({ host: '127.0.0.1', port: server.port, ...login });
  await expect(connection.query('SELECT 1')).rejects.toMatchObject({ errno: 1047 });
  connection.destroy();
});
