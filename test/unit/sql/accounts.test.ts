/** Hosts, restrictions and accounts without a password, at a server's port and through a proxy. */
import { connect } from 'node:net';
import { type Connection, type ConnectionOptions, createConnection } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { accountFor, accountKey, accountOf, isCheckableHost } from '../../../src/sql/accounts.ts';
import { peerUid } from '../../../src/platform/socket-owner.ts';
import { makeCertificate } from '../../support/certificate.ts';
import { rootPassword } from '../../support/front-end.ts';
import { rowOf, startTestProxy, tableOf, type TestProxy } from '../../support/test-proxy.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../../support/whole-front-end.ts';

vi.mock('../../../src/platform/socket-owner.ts', { spy: true });

test.each([
  ['10.1.2.3', '10.1.2.3'],
  ['::ffff:10.1.2.3', '10.1.2.3'],
  ['10.1.2.30', '10.1.2.0/24'],
  ['10.1.3.3', '10.1.0.0/255.255.0.0'],
  ['10.2.0.1', '10.2.%'],
  ['10.20.0.1', '10.%'],
  ['110.1.2.3', '%'],
  ['127.0.0.1', 'localhost'],
  ['::1', 'localhost'],
  ['fd00::7', 'fd00:%'],
])('a client at %s gets the account of %s', (address, host) => {
  const hosts = [
    '%',
    '10.%',
    '10.2.%',
    '10.1.0.0/255.255.0.0',
    '10.1.2.0/24',
    '10.1.2.3',
    'localhost',
    'FD00:%',
  ];
  const accounts = hosts.map(each => ({ name: accountKey('app', each) }));
  expect(accountOf(accountFor(accounts, 'app', address)?.name ?? '')).toEqual({ name: 'app', host });
});

test('the key of an account is no name to log in with', () => {
  const name = accountKey('app', 'localhost');
  expect(accountFor([{ name }], name, '127.0.0.1')).toBeUndefined();
});

test.each(['web1', '%.example.com', '10.0.0.0/33', '10.0.0.0/255.0.255.0', '300.0.0.0/8', '%1%1%1%1%'])(
  'the host %s cannot be checked',
  host => expect(isCheckableHost(host)).toBe(false),
);

let server: WholeFrontEnd;
let proxy: TestProxy;
let root: Connection;
let isServersOwner = true;

beforeAll(async () => {
  const { certificate, key } = makeCertificate();
  const owner = { token: 'token', isPeer: async () => isServersOwner };
  server = await startWholeFrontEnd({ proxyKey: 'key', tls: { certificate, key }, owner });
  const table = tableOf({
    cluster: 'rome',
    addresses: [`127.0.0.1:${server.port}`],
    tenants: { acme: 'acme' },
  });
  proxy = await startTestProxy(table, { rome: 'key' }, {}, { clientTls: { certificate, key } });
  root = await createConnection({
    host: '127.0.0.1',
    port: server.port,
    user: 'root@acme',
    password: rootPassword,
    multipleStatements: true,
  });
});

afterAll(async () => {
  root.destroy();
  await proxy.stop();
  await server.stop();
});

describe.each([
  ['at a server', () => server.port],
  ['through a proxy', () => proxy.port],
])('%s', (_, port) => {
  /** Returns what SHOW GRANTS says, or the error's number. */
  async function logIn(password: string, more: ConnectionOptions = {}): Promise<unknown> {
    try {
      const client = await createConnection({
        host: '127.0.0.1',
        port: port(),
        user: 'app@acme',
        password,
        ...more,
      });
      onTestFinished(() => client.destroy());
      return (await rowOf(client, 'SHOW GRANTS'))?.[0];
    } catch (error) {
      return (error as { errno: number }).errno;
    }
  }

  async function create(account: string, rest: string): Promise<void> {
    await root.query(`CREATE USER ${account} ${rest}`);
    onTestFinished(async () => void (await root.query(`DROP USER ${account}`)));
  }

  const usage = 'GRANT USAGE ON *.* TO `app`@`%`';

  test("the client's own address chooses the account, with its password and privileges", async () => {
    await create("app@'127.0.0.2'", "IDENTIFIED BY 'second'");
    const second = { stream: () => connect({ host: '127.0.0.1', port: port(), localAddress: '127.0.0.2' }) };
    expect(await logIn('second')).toBe(1045);
    await create("'app'@'localhost'", "IDENTIFIED BY 'local'");
    await create("'app'@'%'", "IDENTIFIED BY 'any'");
    await root.query("GRANT SELECT ON acme.* TO 'app'@'localhost'; GRANT DELETE ON acme.* TO app");
    expect(await logIn('local')).toBe('GRANT SELECT ON *.* TO `app`@`localhost`');
    expect(await logIn('second', second)).toBe('GRANT USAGE ON *.* TO `app`@`127.0.0.2`');
    expect([await logIn('any'), await logIn('local', second)]).toEqual([1045, 1045]);
  });

  test('REQUIRE SSL holds until REQUIRE NONE, also after a change of the password', async () => {
    await create('app', "IDENTIFIED BY 'old' REQUIRE SSL");
    await root.query("ALTER USER app IDENTIFIED BY 'pw'");
    expect([await logIn('pw'), await logIn('pw', { ssl: { rejectUnauthorized: false } })]).toEqual([
      1045,
      usage,
    ]);
    await root.query('ALTER USER app REQUIRE NONE');
    expect(await logIn('pw')).toBe(usage);
  });

  test('an account without a password is only for the owner of the data directory', async () => {
    await create('app', '');
    expect(await logIn('')).toBe(usage);
    isServersOwner = false;
    onTestFinished(() => void (isServersOwner = true));
    expect([await logIn(''), await logIn('guess'), await logIn('token')]).toEqual([1045, 1045, usage]);
  });
});

test("a proxy that the owner runs does not lend that to the machine's other users", async () => {
  await root.query('CREATE USER open');
  vi.mocked(peerUid).mockResolvedValueOnce(65_533);
  await expect(proxy.connect('open@acme', '')).rejects.toMatchObject({
    errno: 1045,
    message: expect.stringContaining('it has no password'),
  });
});

test.each([
  ["CREATE USER a@'web1.example.com'", 1235],
  ['CREATE USER a REQUIRE X509', 1235],
  ["CREATE USER a REQUIRE SUBJECT '/CN=a'", 1235],
  ['CREATE USER a PASSWORD EXPIRE', 1235],
  ['CREATE USER a PASSWORD EXPIRE INTERVAL 90 DAY', 1235],
  ['CREATE USER a IDENTIFIED WITH auth_socket', 1235],
  ["CREATE USER a IDENTIFIED WITH mysql_no_login BY 'pw'", 1235],
  ['CREATE USER a WITH MAX_USER_CONNECTIONS 2', 1064],
  ["CREATE USER root@localhost IDENTIFIED BY 'pw'", 1396],
  ["ALTER USER root IDENTIFIED BY 'new' RETAIN CURRENT PASSWORD", 1235],
  ["ALTER USER root IDENTIFIED BY 'new' REPLACE 'wrong'", 1396],
  ['DO SLEEP(1)', 1235],
  ['DO @n := 1', 1235],
  ['SET ROLE reader', 1235],
  ['SET DEFAULT ROLE reader TO root', 1235],
])('%s is refused', async (text, errno) => {
  await expect(root.query(text)).rejects.toMatchObject({ errno });
});

test('REPLACE takes the current password, and SET ROLE may name no role', async () => {
  await root.query(`CREATE USER b IDENTIFIED BY 'old'; ALTER USER b IDENTIFIED BY 'new' REPLACE 'old'`);
  const client = await proxy.connect('b@acme', 'new');
  onTestFinished(() => client.destroy());
  await client.query('SET ROLE NONE');
  await expect(client.query('ALTER USER b REQUIRE NONE')).rejects.toMatchObject({ errno: 1227 });
});

test('a statement for another host of a user names the account that exists', async () => {
  await expect(root.query("ALTER USER root@localhost IDENTIFIED BY 'pw'")).rejects.toThrow(
    "'root'@'localhost': the user does not exist, but 'root'@'%' does",
  );
});

test.each(['mysql', 'sqlite'])(
  'a user without SELECT reads values but no table, in the %s dialect',
  async dialect => {
    const own = await startWholeFrontEnd();
    onTestFinished(() => own.stop());
    const logIn = async (user: string, password: string) => {
      const connection = await createConnection({ host: '127.0.0.1', port: own.port, user, password });
      onTestFinished(() => connection.destroy());
      return connection;
    };
    const owner = await logIn('root@acme', rootPassword);
    await owner.query('CREATE TABLE t (a INT)');
    await owner.query("CREATE USER writer IDENTIFIED BY 'pw'");
    await owner.query('GRANT INSERT ON *.* TO writer');
    const writer = await logIn('writer@acme', 'pw');
    await writer.reset();
    await writer.query(`SET ob_sql_dialect = '${dialect}'`);
    await writer.query('SET NAMES utf8mb4');
    expect(await rowOf(writer, 'SELECT 1, @@character_set_client')).toEqual([1, 'utf8mb4']);
    expect(await rowOf(writer, 'SELECT 1')).toEqual([1]);
    const reads = ['SELECT a FROM t', 'SELECT (SELECT max(a) FROM t)', 'SELECT 1 UNION SELECT a FROM t'];
    for (const sql of dialect === 'sqlite'
      ? [...reads, 'SELECT 1 IN t', 'PRAGMA table_info = t']
      : [...reads, "DO GET_LOCK('a', 0)"])
      await expect(writer.query(sql), sql).rejects.toMatchObject({ errno: 1227 });
  },
);
