/**
 * Sessions behind a proxy that splits reads: unknown outcomes, locks, KILL, and tenants without a primary.
 */
import { once } from 'node:events';
import type { Connection } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { command } from '../../../src/mysql/wire-constants.ts';
import type { StatementResult } from '../../../src/tenant/engine.ts';
import { testClient } from '../../support/client-rig.ts';
import { rootPassword } from '../../support/front-end.ts';
import {
  loseResponseTo,
  runOn,
  serverOf,
  startProxyFor,
  startServer,
} from '../../support/leader-and-replica.ts';
import { errorNumber, isOk, WireClient } from '../../support/mysql-wire.ts';
import { rowOf } from '../../support/test-proxy.ts';
import type { WholeFrontEnd } from '../../support/whole-front-end.ts';
import { until } from '../../support/wait.ts';
import { passedSocket } from '../../support/passed-socket.ts';

let a: WholeFrontEnd;
let b: WholeFrontEnd;
beforeAll(async () => {
  [a, b] = await Promise.all([startServer('a'), startServer('b')]);
});
afterAll(() => Promise.all([a.stop(), b.stop()]));

const insert = (entry: string): string => `INSERT INTO log (entry) VALUES ('${entry}')`;
const count = (entry: string): string => `SELECT COUNT(*) AS n FROM log WHERE entry = '${entry}'`;

/**
 * Runs `around` in place of each statement with this text, in the sessions that the server opens from now on.
 */
function intercept(
  server: WholeFrontEnd,
  text: string,
  around: (run: () => Promise<StatementResult>) => Promise<StatementResult>,
): void {
  const { engine } = server.site;
  const openSession = engine.openSession.bind(engine);
  const spy = vi.spyOn(engine, 'openSession').mockImplementation(options => {
    const session = openSession(options);
    const execute = session.execute.bind(session);
    session.execute = request =>
      request.sql.includes(text) ? around(() => execute(request)) : execute(request);
    return session;
  });
  onTestFinished(() => spy.mockRestore());
}

describe('after an unknown outcome', () => {
  const writes: Record<
    string,
    (client: Connection, entry: string, lose: (text: string) => void) => Promise<unknown>
  > = {
    'an autocommit write': (client, entry, lose) => (lose(entry), client.query(insert(entry))),
    'a prepared write': (client, entry, lose) => (
      lose(entry), client.execute('INSERT INTO log (entry) VALUES (?)', [entry])
    ),
    'several statements': (client, entry, lose) => (lose(entry), client.query(`${insert(entry)}; SELECT 1`)),
    'a whole transaction': (client, entry, lose) => (
      lose(entry), client.query(`BEGIN; ${insert(entry)}; COMMIT`)
    ),
    ...Object.fromEntries(
      ['COMMIT'].map(commits => [
        `${commits} in a transaction`,
        async (client, entry, lose) => {
          await client.query(`BEGIN; ${insert(entry)}`);
          lose(commits);
          await client.query(commits);
        },
      ]),
    ),
  };
  const between: Record<string, (client: Connection) => Promise<unknown>> = {
    nothing: async () => {},
    'a ping and a SET': client => client.ping().then(() => client.query('SET @n = 1')),
    'a reset': client => client.reset(),
    'a change of user': client => client.changeUser({ user: 'root@acme', password: rootPassword }),
  };

  test.each(Object.keys(writes))('of %s, clients that read back never write twice', async kind => {
    const proxy = await startProxyFor(a, b);
    const client = await proxy.root({ multipleStatements: true });
    for (const [step, take] of Object.entries(between)) {
      const entry = `${kind.toLowerCase()}, then ${step}`;
      await proxy.untilSplit(client);
      const write = writes[kind](client, entry, text => loseResponseTo(proxy.relay, text));
      await expect(write).rejects.toMatchObject({ errno: 4012 });
      await take(client);
      for (let read = 0; read < 2; read++)
        if ((await rowOf(client, count(entry)))?.[0] === 0) await client.query(insert(entry));
      expect([entry, await runOn(a, count(entry))]).toEqual([entry, [[1]]]);
    }
  });

  test('of another statement in a transaction, the connection closes', async () => {
    const proxy = await startProxyFor(a, b);
    const client = await proxy.root({ multipleStatements: true });
    await client.query('BEGIN');
    loseResponseTo(proxy.relay, 'in doubt');
    await expect(client.query(`${insert('in doubt')}; SELECT 1`)).rejects.toMatchObject({ errno: 4012 });
    await expect(client.query(insert('alone'))).rejects.toMatchObject({ fatal: true });
    expect(await runOn(a, count('alone'))).toEqual([[0]]);
  });

  test.each(['nothing', 'a change of user'])(
    'and %s, a write that still runs on the lost connection ends before the read-back',
    async step => {
      const entry = `late, then ${step}`;
      const proxy = await startProxyFor(a, b);
      const [hasBegun, mayEnd] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
      intercept(a, `VALUES ('${entry}')`, async () => {
        hasBegun.resolve();
        await mayEnd.promise;
        await runOn(a, `INSERT INTO log (entry) SELECT '${entry}'`);
        throw new ObError('OBS_SQL_INTERRUPTED');
      });
      const client = await proxy.root();
      await proxy.untilSplit(client);
      const write = client.query(insert(entry));
      await hasBegun.promise;
      proxy.relay.cut();
      await expect(write).rejects.toMatchObject({ errno: 4012 });
      const readBack = between[step](client).then(() => rowOf(client, count(entry)));
      // A later session overtakes it.
      for (let round = 0; round < 3; round++) await (await proxy.root()).query(insert('other'));
      mayEnd.resolve();
      expect(await readBack).toEqual([1]);
    },
  );

  test('the doubt passes to the next worker', async () => {
    const proxy = await startProxyFor(a, b);
    const [client, next] = [await proxy.root(), await proxy.startWorker()];
    await proxy.untilSplit(await next.root());
    await proxy.untilSplit(client);
    loseResponseTo(proxy.relay, 'handed');
    await expect(client.query(insert('handed'))).rejects.toMatchObject({ errno: 4012 });
    await proxy.worker.close(120_000, (snapshot, socket) =>
      next.worker.resume(passedSocket(socket), structuredClone(snapshot)),
    );
    expect(await rowOf(client, count('handed'))).toEqual([1]);
  });

  test("the client library's reads see it, on any connection of its pool", async () => {
    const proxy = await startProxyFor(a, b);
    // As after a KILL that arrives with the commit.
    intercept(a, "VALUES ('pooled')", run =>
      run().then(() => Promise.reject(new ObError('OBS_SQL_INTERRUPTED'))),
    );
    const client = await testClient({ proxies: [`127.0.0.1:${proxy.port}`], exactlyOnce: false });
    const read = (sql: string, consistency: 'weak' | 'strong') =>
      Promise.all(
        [1, 2, 3].map(async () => Object.values((await client.query(sql, [], { consistency }))[0])[0]),
      );
    await expect.poll(() => read('SELECT name FROM server', 'weak')).toEqual(['b', 'b', 'b']);
    await expect(client.execute(insert('pooled'))).rejects.toMatchObject({
      code: 'OBS_CLIENT_OUTCOME_UNKNOWN',
    });
    // The write could have committed later than any SCN that the client has asked for.
    await proxy.catchUp();
    expect(await read(count('pooled'), 'strong')).toEqual([1, 1, 1]);
    expect(await read(count('pooled'), 'weak')).toEqual([1, 1, 1]);
  });
});

describe('a session that is busy with split reads', () => {
  test.each(['STRONG', 'WEAK'])(
    'reads at the leader while it holds a lock, and learns of its loss (%s)',
    async consistency => {
      const proxy = await startProxyFor(a, b);
      const client = await proxy.root();
      await client.query(`SET ob_read_consistency = '${consistency}', @decoy = '"holdsLocks":true'`);
      await proxy.untilSplit(client);
      await client.query("SELECT GET_LOCK('job', 0)");
      expect(await serverOf(client)).toBe('a');
      proxy.relay.cut();
      await expect(serverOf(client)).rejects.toThrow('OBS_SQL_LOCKS_LOST');
      await proxy.untilSplit(client);
    },
  );

  test('outlives the idle limit at the leader, and ends when it is idle itself', async () => {
    const proxy = await startProxyFor(a, b);
    const client = await proxy.root();
    await client.query('SET wait_timeout = 3, @kept = 1');
    await proxy.untilSplit(client);
    const { moves } = proxy.worker.stats();
    await expect.poll(() => serverOf(client).then(() => proxy.worker.stats().moves)).toBeGreaterThan(moves);
    expect(await rowOf(client, 'SELECT @kept')).toEqual([1]);
    await expect.poll(() => proxy.worker.stats().sessions).toBe(0);
  });
});

describe('KILL, from another worker', () => {
  test('finds a session that has been idle since a leader change, which the new leader lists', async () => {
    const proxy = await startProxyFor(a, b);
    const victim = await proxy.root();
    await proxy.changeLeader();
    const killer = await (await proxy.startWorker()).root();
    await expect.poll(() => b.frontEnd.sessions().map(row => row.connectionId)).toContain(victim.threadId);
    await killer.query(`KILL ${victim.threadId}`);
    await expect.poll(() => proxy.worker.stats().sessions).toBe(0);
    await expect(killer.query(`KILL ${2 ** 30}`)).rejects.toMatchObject({ errno: 1094 });
  });

  test('finds a snapshot on a former leader, if the caller has SUPER', async () => {
    const proxy = await startProxyFor(a, b);
    const victim = await proxy.root();
    await victim.query('START TRANSACTION READ ONLY');
    await victim.query("SELECT 'open' FROM server");
    await proxy.changeLeader();
    const other = await proxy.startWorker();
    const killer = await other.root();
    await proxy.untilSplit(killer);
    await killer.query("CREATE USER plain IDENTIFIED BY 'secret'");
    const plain = await other.connect('plain@acme', 'secret');
    await expect(plain.query(`KILL ${victim.threadId}`)).rejects.toMatchObject({ errno: 1227 });
    await killer.execute(`/* prepared */ KILL CONNECTION ${victim.threadId}`);
    await expect.poll(() => proxy.worker.stats().sessions).toBe(0);
  });

  test('ends a read on a replica', async () => {
    const proxy = await startProxyFor(a, b);
    const hasBegun = Promise.withResolvers<void>();
    const mayEnd = Promise.withResolvers<void>();
    intercept(b, 'endless', run => (hasBegun.resolve(), mayEnd.promise.then(run)));
    const [victim, killer] = [await proxy.root(), await (await proxy.startWorker()).root()];
    await proxy.untilSplit(killer);
    await proxy.untilSplit(victim);
    const read = victim.query("SELECT 'endless' FROM server").catch(error => error);
    await hasBegun.promise;
    await killer.query(`KILL QUERY ${victim.threadId}`);
    expect(await read).toMatchObject({ errno: 1317 });
    mayEnd.resolve();
    expect(await serverOf(victim)).toBe('b');
  });

  test.each(['proxy', 'server'])('works as COM_PROCESS_KILL at the %s', async where => {
    const proxy = await startProxyFor(a, b);
    const victim = await proxy.root();
    const killer = new WireClient(where === 'proxy' ? (await proxy.startWorker()).port : a.port);
    onTestFinished(() => void killer.socket.destroy());
    await killer.login('root@acme', rootPassword);
    const kill = (id: number) => {
      killer.command(command.processKill, Buffer.from(Uint32Array.of(id).buffer));
      return killer.next();
    };
    expect(errorNumber(await kill(2 ** 30))).toBe(1094);
    expect(isOk(await kill(victim.threadId))).toBe(true);
    await expect.poll(() => proxy.worker.stats().sessions).toBe(0);
  });
});

describe('a tenant without a primary', () => {
  test.each([{}, { acme: 'another' }])('ends its sessions when it is dropped, leaving %o', async tenants => {
    const proxy = await startProxyFor(a, b);
    const [idle, held] = [await proxy.root(), await proxy.connect('root@acme#rome', rootPassword)];
    const ended = once(idle, 'error');
    proxy.publish(tenants);
    await expect(held.query('SELECT 1')).rejects.toMatchObject({
      errno: 1053,
      message: expect.stringContaining('was dropped'),
    });
    await ended;
    await expect.poll(() => proxy.worker.stats().sessions).toBe(0);
  });

  test('keeps its sessions if its route is missing only for a moment', async () => {
    const proxy = await startProxyFor(a, b);
    const client = await proxy.root();
    proxy.publish({});
    proxy.publish({ acme: 'acme' });
    // This takes as long as the proxy waits for a route.
    await expect(proxy.connect('root@nowhere', rootPassword)).rejects.toMatchObject({ errno: 1045 });
    expect(await rowOf(client, 'SELECT 1')).toEqual([1]);
  });

  test('denies a login that was waiting when the tenant was dropped', async () => {
    const proxy = await startProxyFor(a, b);
    a.report.leads = false;
    const login = proxy.root();
    await expect.poll(() => proxy.worker.stats().held).toBe(1);
    proxy.publish({ other: 'other' });
    await expect(login).rejects.toMatchObject({ errno: 1045 });
  });

  test('gives a waiting login to the tenant that has taken its name', async () => {
    const proxy = await startProxyFor(a, b);
    a.report.leads = false;
    proxy.publish({ acme: 'former' });
    const login = proxy.root();
    await expect.poll(() => proxy.worker.stats().held).toBe(1);
    proxy.publish({ acme: 'acme' });
    a.report.leads = true;
    expect(await rowOf(await login, 'SELECT 1')).toEqual([1]);
  });

  test('tells a login how to reach its standby, without waiting for holdMs', async () => {
    const proxy = await startProxyFor(a, b);
    Object.assign(a.report, { primary: false, writable: false });
    await expect(proxy.root()).rejects.toMatchObject({
      errno: 4038,
      message: expect.stringContaining('log in as user@acme#rome'),
    });
    expect(await rowOf(await proxy.connect('root@acme#rome', rootPassword), 'SELECT 1')).toEqual([1]);
  });
});

test('a proxy marks the logins of a session that is already open, so that a saturated server admits them', async () => {
  const proxy = await startProxyFor(a, b);
  const marks = [];
  proxy.relay.alter = bytes => {
    marks.push(...(/"isOpen":(\w+)/.exec(bytes.toString('latin1'))?.slice(1) ?? []));
    return bytes;
  };
  const client = await proxy.root();
  proxy.relay.cut();
  await until(() => client.query('SET @n = 1'));
  expect([marks[0], marks.at(-1)]).toEqual(['false', 'true']);
});

test('a collation above 255 from a change of user holds on a replica, at the next leader and the next worker', async () => {
  const proxy = await startProxyFor(a, b);
  const [client, next] = [await proxy.root(), await proxy.startWorker()];
  const compared = () => rowOf(client, "SELECT name, 'a' = 'A', 'a' = 'a ' FROM server");
  await client.changeUser({ charset: 'utf8mb4_0900_bin' });
  await proxy.untilSplit(client);
  expect(await compared()).toEqual(['b', 0, 0]);
  await client.query('BEGIN');
  expect(await compared()).toEqual(['a', 0, 0]);
  await client.query('COMMIT');
  await proxy.changeLeader();
  await client.query('BEGIN');
  expect(await compared()).toEqual(['b', 0, 0]);
  await client.query('COMMIT');
  await proxy.worker.close(120_000, (snapshot, socket) =>
    next.worker.resume(passedSocket(socket), structuredClone(snapshot)),
  );
  await client.reset();
  expect((await compared())?.slice(1)).toEqual([0, 0]);
});

test("a login's single-byte collation holds at the next worker, until the client chooses another", async () => {
  const proxy = await startProxyFor(a, b);
  await expect(proxy.root({ charset: 'gbk_bin' })).rejects.toMatchObject({ errno: 1115 });
  const client = await proxy.root({ charset: 'latin1_bin' });
  await client.query('SET @a = 1');
  const next = await proxy.startWorker();
  await proxy.worker.close(120_000, (snapshot, socket) =>
    next.worker.resume(passedSocket(socket), structuredClone(snapshot)),
  );
  const compared = "SELECT @@collation_connection, 'a' = 'A'";
  expect(await rowOf(client, compared)).toEqual(['latin1_bin', 0]);
  await client.query('SET NAMES latin1');
  expect(await rowOf(client, compared)).toEqual(['latin1_swedish_ci', 1]);
});

test('a change of user at the next worker keeps the name of the driver', async () => {
  const proxy = await startProxyFor(a, b);
  const client = await proxy.root({ connectAttributes: { _client_name: 'obstandby' } });
  const next = await proxy.startWorker();
  await proxy.worker.close(120_000, (snapshot, socket) =>
    next.worker.resume(passedSocket(socket), structuredClone(snapshot)),
  );
  await client.changeUser({});
  expect(await rowOf(client, 'SELECT @@collation_connection')).toEqual(['utf8mb4_0900_ai_ci']);
});

test('a whole transaction is answered in its place among other statements', async () => {
  const client = await (await startProxyFor(a, b)).root({ multipleStatements: true, rowsAsArray: true });
  await client.query(insert('loads the table'));
  const [results] = await client.query(`SELECT 1; BEGIN; ${insert('whole')}; COMMIT; ${count('whole')}`);
  const [open, ended] = [{ serverStatus: 11 }, { serverStatus: 10 }];
  expect(results).toMatchObject([[[1]], open, { ...open, affectedRows: 1 }, ended, [[1]]]);
});

test('an optimistic transaction that has written is lost with its leader', async () => {
  const proxy = await startProxyFor(a, b);
  const client = await proxy.root({ multipleStatements: true });
  await client.query("SET ob_optimistic_transactions = ON; BEGIN; INSERT INTO log VALUES (-1, 'optimistic')");
  await a.site.engine.drainWrites('a switchover', 600_000);
  onTestFinished(() => a.site.engine.resumeWrites());
  await proxy.changeLeader();
  await expect(client.query('COMMIT')).rejects.toMatchObject({ errno: 1213 });
  expect([await runOn(a, count('optimistic')), await runOn(b, count('optimistic'))]).toEqual([[[0]], [[0]]]);
});

test('a prepared statement never changes between the rows and the columnstore, also after a move', async () => {
  const proxy = await startProxyFor(a, b, { splitReads: false });
  const client = await proxy.root({ rowsAsArray: true });
  const use = (dialect: string) => client.execute('SET ob_sql_dialect = ?', [dialect]);
  const forRows = await client.prepare('SELECT count(*) FROM server');
  await use('duckdb');
  const forColumns = await client.prepare('SELECT count(name) FROM server');
  for (const move of [() => undefined, () => proxy.changeLeader()]) {
    await move();
    await use('mysql');
    await expect(forColumns.execute([])).rejects.toThrow(/prepared before .* 'mysql'/);
    await use('duckdb');
    await expect(forRows.execute([])).rejects.toThrow(/prepared before .* 'duckdb'/);
    await expect(forColumns.execute([])).rejects.toThrow(/has no columnstore replica/);
    await use('mysql');
    expect((await forRows.execute([]))[0]).toEqual([[1]]);
  }
});
