/** Logins whose tenant waits to wake: at a server, and through a proxy. */
import { connect as connectTo } from 'node:net';
import { setImmediate } from 'node:timers/promises';
import { type Connection, createConnection } from 'mysql2/promise';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { proxyCommand } from '../../../src/mysql/proxy-frames.ts';
import { nodeClock, type Clock } from '../../../src/platform/clock.ts';
import { nodeRandom } from '../../../src/platform/random.ts';
import { coldLoginsOf } from '../../../src/sql/early-login.ts';
import { storeTenantDialect } from '../../../src/sql/native/tenant-dialect.ts';
import { serveProbes } from '../../../src/sql/proxy-probes.ts';
import { credentialsOf, readUser, rememberUsers, storeUser } from '../../../src/sql/users.ts';
import { relayTo } from '../../support/client-rig.ts';
import { rootPassword, startTestFrontEnd } from '../../support/front-end.ts';
import { runOn } from '../../support/leader-and-replica.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { rowOf, startTestProxy, tableOf } from '../../support/test-proxy.ts';
import { until } from '../../support/wait.ts';
import { startWholeFrontEnd } from '../../support/whole-front-end.ts';

/** A login is answered early after a tenth of the usual time. */
const clock: Clock = { ...nodeClock, after: (ms, run) => nodeClock.after(ms === 1_000 ? 100 : ms, run) };

/** A server whose tenant `acme` is cold, and stays in the queue of wakes until `wake` is called. */
async function queued(place: 'server' | 'proxy', dialect: 'mysql' | 'sqlite' = 'mysql') {
  const ended = Promise.withResolvers<string>();
  let waking: { identity: string; logins: string | undefined } | undefined;
  const directory = {
    wake: async () => void (await ended.promise),
    waking: () => waking,
    find(tenant: string) {
      if (waking !== undefined) throw new ObError('OBS_SERVER_TENANT_CLOSED', { tenant });
      return server.tenant;
    },
  };
  const proxyTokens = { hashes: () => ['valid'], isRequired: () => false };
  const server = await startWholeFrontEnd({ proxyKey: 'the key', proxyTokens, directory, clock });
  onTestFinished(() => server.stop());
  const { engine } = server.site;
  await runOn(server, 'CREATE TABLE log (entry TEXT)');
  await storeTenantDialect(engine, dialect);
  await rememberUsers(engine);
  const closed = vi.spyOn(engine, 'state').mockReturnValue({ ...engine.state(), isSuspended: true });
  waking = { identity: 'acme', logins: coldLoginsOf(engine) };
  closed.mockRestore();

  const table = tableOf({
    cluster: 'rome',
    addresses: [`127.0.0.1:${server.port}`],
    tenants: { acme: 'acme' },
  });
  const proxy =
    place === 'proxy' ? await startTestProxy(table, { rome: 'the key' }, {}, { clock }) : undefined;
  const wake = (): void => {
    waking = undefined;
    ended.resolve('leading');
  };
  onTestFinished(async () => {
    wake();
    await proxy?.stop();
    expect(server.fatal).toEqual([]);
  });
  const connect = async (password = rootPassword, user = 'root'): Promise<Connection> => {
    const { port } = proxy ?? server;
    const connection = await createConnection({
      host: '127.0.0.1',
      port,
      user: `${user}@acme`,
      password,
      connectTimeout: 120_000,
    });
    connection.on('error', () => undefined);
    onTestFinished(() => connection.destroy());
    return connection;
  };
  return { server, directory, proxyTokens, engine, table, connect, wake };
}

const insert = "INSERT INTO log VALUES ('first')";

describe.each(['server', 'proxy'] as const)('at a %s', place => {
  test.for(['mysql', 'sqlite'] as const)(
    'a login in the dialect %s is answered, and its first statement is held',
    async dialect => {
      const { server, connect, wake } = await queued(place, dialect);
      const client = await connect();
      // This is longer than any packet of a login may be.
      const length = rowOf(client, `SELECT length('${'x'.repeat(200_000)}')`);
      const written = client.query(insert);
      expect(await runOn(server, 'SELECT * FROM log')).toEqual([]);
      wake();
      expect(await length).toEqual([200_000]);
      await written;
      expect(await runOn(server, 'SELECT * FROM log')).toEqual([['first']]);
    },
  );

  test('a wrong password gets no early response', async () => {
    const { connect, wake } = await queued(place);
    const wrong = connect('wrong').catch((error: unknown) => error);
    await connect();
    wake();
    expect(await wrong).toMatchObject({ errno: 1045 });
  });

  test('a very long user name is denied, and delays no other login', async () => {
    const { connect, wake } = await queued(place);
    const long = connect(rootPassword, 'x'.repeat(100_000)).catch((error: unknown) => error);
    await connect();
    wake();
    expect(await long).toMatchObject({ errno: 1045 });
  });

  test('a password that has changed meanwhile runs no statement', async () => {
    const { server, engine, connect, wake } = await queued(place);
    const client = await connect();
    const session = engine.openSession({ internal: true });
    await storeUser(session, {
      ...(await readUser(engine, 'root')),
      ...(await credentialsOf('new', nodeRandom)),
    });
    await session.close();
    const written = client.query(insert);
    wake();
    await expect(written).rejects.toMatchObject({ errno: 1045 });
    expect(await runOn(server, 'SELECT * FROM log')).toEqual([]);
  });

  test('a statement that was escaped for another dialect does not run', async () => {
    const { server, engine, connect, wake } = await queued(place);
    const client = await connect();
    await storeTenantDialect(engine, 'sqlite');
    const written = client.query(insert);
    wake();
    await expect(written).rejects.toThrow('dialect changed');
    expect(await runOn(server, 'SELECT * FROM log')).toEqual([]);
  });
});

test('a server also answers a login early if the wake begins only after it has arrived', async () => {
  const { directory, connect, wake } = await queued('server');
  const waking = vi.spyOn(directory, 'waking').mockReturnValueOnce(undefined).mockReturnValueOnce(undefined);
  const client = await connect();
  expect(waking.mock.calls.length).toBeGreaterThan(2);
  wake();
  await client.query(insert);
});

test.for([
  ['needs no connection to its server', 'logins', 1],
  ['uses one if the server ignores it in a probe', 'future', 4],
] as const)('an early login through a proxy %s', async ([, field, connections]) => {
  const { server, table, wake } = await queued('server');
  const relay = await relayTo(server.port);
  relay.alter = bytes =>
    Buffer.from(Buffer.from(bytes).toString('latin1').replace('"logins"', `"${field}"`), 'latin1');
  table.sites[0].servers[0].sqlAddress = `127.0.0.1:${relay.address.port}`;
  const proxy = await startTestProxy(table, { rome: 'the key' }, {}, { clock });
  onTestFinished(() => proxy.stop());
  const accept = vi.spyOn(server.frontEnd, 'accept');
  const clients = await Promise.all([1, 2, 3].map(() => proxy.connect('root@acme', rootPassword)));
  expect(accept).toHaveBeenCalledTimes(connections);
  wake();
  for (const client of clients) await client.query(insert);
});

test('a proxy whose token was revoked after its probe connected gets no early response', async () => {
  const { proxyTokens, table, wake } = await queued('server');
  const tokenHashes = new Map([['rome', 'valid']]);
  const proxy = await startTestProxy(table, { rome: 'the key' }, {}, { clock, tokenHashes });
  onTestFinished(() => proxy.stop());
  await proxy.connect('root@acme', rootPassword);

  const hashes = vi.spyOn(proxyTokens, 'hashes').mockReturnValue([]);
  const answered = vi.fn();
  const login = proxy.connect('root@acme', rootPassword).then(answered);
  await until(() => expect(hashes).toHaveBeenCalled());
  // A later login with a valid token overtakes it.
  hashes.mockRestore();
  await proxy.connect('root@acme', rootPassword);
  expect(answered).not.toHaveBeenCalled();
  wake();
  await login;
});

test.for([
  ['acme', 2],
  ['other', null],
])('a probe with the key of %s gets %s for a login of acme', async ([identity, status]) => {
  const client = {
    address: '',
    encrypted: false,
    plugin: 'mysql_native_password',
    challenge: '',
    scramble: '',
  };
  const logins = [{ name: 'root@acme', identity: 'acme', ...client }];
  const probe = JSON.stringify({ ask: [], forget: [], wantsChanges: false, stalledMsMax: 1, logins });
  const packets = [{ payload: Buffer.concat([Buffer.of(proxyCommand.watch), Buffer.from(probe)]) }];
  const send = vi.fn();
  await serveProbes(
    { next: async () => packets.pop() },
    { send },
    { signedWith: 'tenant-key', identity },
    {},
    () => 2,
  );
  expect(JSON.parse(send.mock.lastCall[0])).toEqual({ reports: [], statuses: [status] });
});

/** Sends a write for a queued tenant through a proxy, whose holds end only when the test calls `expire`. */
async function heldWrite(holdMs: number) {
  const { server, table, wake } = await queued('server');
  let now = 0;
  const expiries: (() => void)[] = [];
  const stopped: Clock = {
    ...clock,
    now: () => nodeClock.now() + now,
    // Only the timers of the hold are about this long.
    after: (ms, run) =>
      Math.abs(ms - holdMs) < 100 ? (expiries.push(run), { cancel() {} }) : clock.after(ms, run),
  };
  const expire = (ms = 2 * holdMs): void => {
    now += ms;
    for (const run of expiries.splice(0)) run();
  };
  const proxy = await startTestProxy(table, { rome: 'the key' }, { holdMs }, { clock: stopped });
  onTestFinished(() => proxy.stop());
  const client = await proxy.connect('root@acme', rootPassword);
  const written = client.query(insert).catch((error: unknown) => error);
  return { server, wake, written, expire, expiries };
}

test('a lowered holdMs also ends the wait for a waking tenant', async () => {
  const { written, expire } = await heldWrite(4_321);
  expire();
  expect(await written).toMatchObject({ errno: 4038, message: expect.stringContaining('still waking') });
});

test('otherwise a proxy holds a request beyond holdMs, but only while its tenant is waking', async () => {
  const { server, wake, written, expire, expiries } = await heldWrite(12_345);
  expire();
  expect(expiries).toHaveLength(1);

  // The wake ends without a leader.
  server.report.leads = false;
  const reports = vi.spyOn(server.tenant, 'status');
  wake();
  await until(() => expect(reports.mock.calls.length).toBeGreaterThan(1));
  expire();
  expect(await written).toMatchObject({ message: expect.stringContaining('no server leads') });
});

test('a proxy holds a request for a waking tenant for an hour at most', async () => {
  const { written, expire, expiries } = await heldWrite(12_345);
  expire(3_580_000);
  expect(expiries).toHaveLength(1);
  expire(40_000);
  expect(await written).toMatchObject({ message: expect.stringContaining('still waking') });
});

/** Logs in directly to a tenant that never wakes, at a server that allows a wait of 30 s. */
async function waitingLogin() {
  const manual = new ManualClock();
  const asked = Promise.withResolvers<void>();
  const waking = vi.fn(() => ({ identity: 'acme', logins: undefined, waitMsMax: 30_000 }));
  const directory = { wake: () => new Promise(() => asked.resolve()), waking };
  const server = await startTestFrontEnd({ clock: manual, directory });
  onTestFinished(() => server.stop());
  const stream = connectTo(server.port, '127.0.0.1');
  const login = createConnection({ stream, user: 'root@acme' }).catch(error => error);
  await asked.promise;
  const pass = async (seconds: number): Promise<void> => {
    for (let second = 0; second < seconds; second++) {
      manual.advance(1_000);
      await setImmediate();
    }
  };
  return { server, stream, login, waking, pass };
}

test('a direct login waits for as long as the server allows', async () => {
  const { login, waking, pass } = await waitingLogin();
  await pass(60);
  expect(await login).toMatchObject({ errno: 1040 });
  // It looks once a second: for 30 s, and then for the 10 s of any login.
  expect(waking).toHaveBeenCalledTimes(40);
});

test('a direct login stops waiting when its client leaves', async () => {
  const { server, stream, waking, pass } = await waitingLogin();
  await pass(3);
  const closed = vi.spyOn(server.frontEnd, 'closed');
  stream.destroy();
  await until(() => expect(closed).toHaveBeenCalled());
  const finished = vi.fn();
  void closed.mock.lastCall[0].finished.then(finished);
  await pass(10);
  expect(waking).toHaveBeenCalledTimes(3);
  expect(finished).toHaveBeenCalled();
});
