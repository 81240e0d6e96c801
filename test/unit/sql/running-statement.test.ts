/** The running statement in the process list, and the log of slow statements. */
import { createClient } from '@libsql/client';
import { createConnection } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { tenantId } from '../../../src/base/scalars.ts';
import { nodeClock } from '../../../src/platform/clock.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
import {
  keptSlowLineMs,
  shownStatementMax,
  slowLinesMax,
  slowLinesPerTenantMax,
  slowLogWindowMs,
  slowStatementMs,
} from '../../../src/sql/limits.ts';
import { RunningStatement, SlowLog } from '../../../src/sql/running-statement.ts';
import { shownText } from '../../../src/sql/shown-text.ts';
import { rootPassword } from '../../support/front-end.ts';
import { createToken, startLibsql } from '../../support/libsql-port.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { tenantInfo } from '../../support/tenant-info.ts';
import { startTestProxy, tableOf } from '../../support/test-proxy.ts';
import { until } from '../../support/wait.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../../support/whole-front-end.ts';

const slowLines = (lines: object[]) => ({
  ...silentLogger,
  info: (line, message) => message === 'slow statement' && lines.push(line),
});

describe('with clients', () => {
  let server: WholeFrontEnd;
  let skippedMs = 0;
  const lines = [];
  const waiting = "SELECT GET_LOCK('held', 600)";

  async function connect(user: string, password = rootPassword) {
    const address = { host: '127.0.0.1', port: server.port };
    const connection = await createConnection({ ...address, user, password, multipleStatements: true });
    connection.on('error', () => undefined);
    onTestFinished(() => connection.destroy());
    return connection;
  }

  /** Null if the statement is hidden, and undefined if the whole connection is. */
  async function infoOf({ threadId }, viewer) {
    const [rows] = await viewer.query('SHOW FULL PROCESSLIST');
    return rows.find(({ Id }) => Id === threadId)?.Info;
  }

  beforeAll(async () => {
    const ids = { sys: 1, acme: 1002, other: 1003 };
    server = await startWholeFrontEnd({
      // The three tenants share one database, and so their users.
      directory: { find: name => ({ ...server.tenant, name, id: tenantId(ids[name]) }) },
      operations: { tenant: async name => tenantInfo({ name }), tenants: async () => [] },
      clock: { ...nodeClock, now: () => nodeClock.now() + skippedMs },
      logger: slowLines(lines),
      proxyKey: 'key',
    });
  });
  afterAll(() => server.stop());

  test('only the same user and SUPER see a running statement, and only in its own tenant', async () => {
    const root = await connect('root@acme');
    await root.query(
      `CREATE USER ann IDENTIFIED BY 'a', bob IDENTIFIED BY 'b'; GRANT SELECT ON *.* TO ann, bob`,
    );
    await root.query(waiting);
    const ann = await connect('ann@acme', 'a');
    const running = ann.query(`SELECT 1; ${waiting}; SELECT 2`);
    await until(async () => (await infoOf(ann, root)) !== null);
    const viewers = [
      root,
      await connect('ann@acme', 'a'),
      await connect('bob@acme', 'b'),
      await connect('root@sys'),
      await connect('ann@other', 'a'),
    ];
    const seen = [];
    for (const viewer of viewers) seen.push(await infoOf(ann, viewer));
    expect(seen).toEqual([waiting, waiting, null, null, undefined]);
    expect(await infoOf(root, root)).toBe('SHOW FULL PROCESSLIST');
    expect(server.frontEnd.sessionsOf('acme')).toMatchObject({
      sessions: 4,
      running: [{ user: 'ann', connection: ann.threadId, statement: 'SELECT GET_LOCK(?)' }],
    });
    expect(server.frontEnd.sessionsOf('other')).toMatchObject({ sessions: 1, running: [] });
    await root.query("DO RELEASE_LOCK('held')");
    await running;
    expect(await infoOf(ann, root)).toBeNull();
  });

  test('a prepared statement is shown, and a slow one is logged also if its client has left', async () => {
    const [root, slow] = [await connect('root@acme'), await connect('root@acme')];
    await root.query(waiting);
    void slow.execute('SELECT GET_LOCK(?, 600)', ['held']).catch(() => undefined);
    await until(async () => (await infoOf(slow, root)) === 'SELECT GET_LOCK(?, 600)');
    // A new window, in case the machine has made earlier statements slow.
    skippedMs += slowLogWindowMs;
    await root.query(`KILL ${slow.threadId}`);
    const line = { tenant: 'acme', user: 'root', connection: slow.threadId, statement: 'SELECT GET_LOCK(?)' };
    await until(() => expect(lines).toContainEqual(expect.objectContaining(line)));
  });

  test('a client of a proxy sees its own statement and that of a libSQL client', async () => {
    const site = { cluster: 'site', addresses: [`127.0.0.1:${server.port}`], tenants: { acme: 'acme' } };
    const proxy = await startTestProxy(tableOf(site), { site: 'key' });
    onTestFinished(() => proxy.stop());
    const libsql = await startLibsql(server.port);
    onTestFinished(() => libsql.stop());
    const client = createClient({ url: libsql.url, authToken: await createToken(server, 'app') });
    await client.execute('CREATE TABLE t (a TEXT)');
    const [writer, viewer] = [await connect('root@acme'), await proxy.connect('root@acme', rootPassword)];
    await writer.query("BEGIN; INSERT INTO t VALUES ('a')");
    const insert = `INSERT INTO "t" VALUES ('b')`;
    const running = client.execute(insert);
    await until(async () => {
      const [rows] = await viewer.query('SHOW FULL PROCESSLIST');
      expect(rows.flatMap(({ Info }) => Info ?? []).toSorted()).toEqual([insert, 'SHOW FULL PROCESSLIST']);
    });
    skippedMs += slowLogWindowMs;
    await writer.query('COMMIT');
    await running;
    await until(() => lines.some(({ statement }) => statement === 'INSERT INTO "t" VALUES (?)'));
  });
});

test.each([
  ["/* app */ (select 'a')", "/* app */ (select 'a')"],
  ["/*exact*/UPDATE t SET a = 'b'", "UPDATE t SET a = 'b'"],
  ['ALTER TABLE t ADD a CHAR(3)', 'ALTER TABLE t ADD a CHAR(3)'],
  ["CREATE USER u IDENTIFIED BY 'secret'", 'CREATE USER u IDENTIFIED BY ?'],
  ['SET PASSWORD = "secret"', 'SET PASSWORD = ?'],
  ["SET @next = 'secret'", 'SET @next = ?'],
  ["/*!SET @a = 'secret', @b = */ (SELECT 1)", '/*!SET @a = ?, @b = */ (SELECT ?)'],
  ["/* a */ SET @a = 'secret' /* b */ + (SELECT 1)", 'SET @a = ? + (SELECT ?)'],
  ["ALTER SYSTEM SET LOG_ARCHIVE_DEST = 's3://b?access_key=secret'", 'ALTER SYSTEM SET LOG_ARCHIVE_DEST = ?'],
  ["UPDATE users SET password = 'secret'", 'UPDATE users SET password = ?'],
  [`SELECT '${'a'.repeat(5_000)}'`, "SELECT '".padEnd(shownStatementMax, 'a')],
])('the process list shows statement %#', (text, shown) => {
  expect(shownText(text)).toBe(shown);
});

function slowSessions() {
  const clock = new ManualClock();
  const lines = [];
  const log = new SlowLog(slowLines(lines));
  const command = (texts, { tenant = 'acme', dialect = 'mysql', ms = [slowStatementMs], error } = {}) => {
    const owner = { tenant: { name: tenant }, user: 'ann', connectionId: 7 };
    const running = new RunningStatement({ owner, settings: { dialect } }, log, clock);
    running.beginCommand(clock.now());
    for (const [index, text] of texts.entries()) {
      running.begin(text);
      clock.advance(ms[index]);
    }
    running.end(clock.now(), error);
  };
  return { clock, lines, log, command };
}

test('each statement of a query is timed alone, and a slow one is logged without its values', () => {
  const { lines, command } = slowSessions();
  command(['SELECT 1', "DELETE FROM t WHERE a = 'b' -- c", 'SELECT 3'], { ms: [999, 1_500, 999] });
  expect(lines).toEqual([
    { tenant: 'acme', user: 'ann', connection: 7, ms: 1_500, statement: 'DELETE FROM t WHERE a = ?' },
  ]);
});

test.each([
  ['SELECT "a" FROM t', 'mysql', undefined, 'SELECT ? FROM t'],
  [`SELECT "a", 'b' FROM t`, 'sqlite', undefined, 'SELECT "a", ? FROM t'],
  ['SELECT "a" FROM t', 'sqlite', 'OBS_SQL_TIMEOUT', 'SELECT "a" FROM t'],
  ['INSERT INTO t VALUES ("secret")', 'sqlite', 'OBS_TENANT_LOCK_WAIT', 'INSERT INTO t VALUES (?)'],
  ['SELECT "secret", @@version', 'sqlite', undefined, 'SELECT ?, @@version'],
  ['SET PASSWORD = "secret"', 'sqlite', undefined, 'SET PASSWORD = ?'],
  ['CREATE USER u IDENTIFIED BY secret', 'mysql', 'OBS_SQL_PARSE', 'CREATE…'],
])('%s in the %s dialect, with the error %s, is logged as %s', (text, dialect, code, statement) => {
  const { lines, command } = slowSessions();
  command([text], { dialect, error: code && new ObError(code, {}) });
  expect(lines.map(line => [line.statement, line.code])).toEqual([[statement, code]]);
});

test('the lines are limited for each tenant and for the server, and the next line counts the omitted', () => {
  const lines = [];
  const log = new SlowLog(slowLines(lines));
  const add = (tenant: string, now = 0) => log.add(tenant, now, () => ({}));
  for (let count = 0; count < 100; count++) add('noisy');
  expect(lines).toHaveLength(slowLinesPerTenantMax);
  add('quiet');
  expect(lines.at(-1)).toEqual({ tenant: 'quiet', omitted: 100 - slowLinesPerTenantMax });
  for (let count = 0; count < 5_000; count++) add(`t${count}`);
  expect(lines).toHaveLength(slowLinesMax);
  add('noisy', slowLogWindowMs);
  expect(lines).toHaveLength(slowLinesMax + 1);
});

test("the dashboard gets a tenant's own slow statements of the last hour, the newest first", () => {
  const { clock, log, command } = slowSessions();
  command(["SELECT 'secret'"]);
  command(['SELECT a'], { tenant: 'other' });
  command(['SELECT b']);
  const recent = () => log.recent('acme', clock.now()).map(({ statement }) => statement);
  expect(recent()).toEqual(['SELECT b', 'SELECT ?']);
  clock.advance(keptSlowLineMs - 1);
  expect(recent()).toEqual(['SELECT b']);
});
