/** No name but a tenant's own selects its database: directly, and through a proxy. */
import { type Connection, createConnection } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { DatabaseNames } from '../../../src/sql/database-names.ts';
import { rootPassword } from '../../support/front-end.ts';
import { runOn } from '../../support/leader-and-replica.ts';
import { rowOf, startTestProxy, type TestProxy, tableOf } from '../../support/test-proxy.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../../support/whole-front-end.ts';

let server: WholeFrontEnd;
let proxy: TestProxy;
const unknown = { errno: 1049 };

beforeAll(async () => {
  server = await startWholeFrontEnd({ proxyKey: 'key' });
  await runOn(server, "CREATE TABLE secrets AS SELECT 'acme' AS owner");
  const table = tableOf(
    { cluster: 'rome', addresses: [`127.0.0.1:${server.port}`], tenants: { acme: 'acme' } },
    { cluster: 'oslo', addresses: [], tenants: { acme_dr: 'acme' } },
  );
  proxy = await startTestProxy(table, { rome: 'key', oslo: 'key' });
});
afterAll(async () => {
  await proxy.stop();
  await server.stop();
});

async function connectAt(port: number, database = '', user = 'root@acme'): Promise<Connection> {
  const connection = await createConnection({
    host: '127.0.0.1',
    port,
    user,
    password: rootPassword,
    database,
  });
  connection.on('error', () => undefined);
  onTestFinished(() => connection.destroy());
  return connection;
}

describe.each(['server', 'proxy'])('at the %s', place => {
  const connect = (database?: string) => connectAt(place === 'proxy' ? proxy.port : server.port, database);

  test.each(['globex', 'Acme', 'main'])(
    '%s is refused at login, USE and a change of user',
    async database => {
      await expect(connect(database)).rejects.toMatchObject(unknown);
      const client = await connect();
      await expect(client.query(`USE ${database}`)).rejects.toMatchObject(unknown);
      await expect(client.query('SELECT * FROM secrets')).rejects.toMatchObject({ errno: 1046 });
      await expect(client.query(`CREATE DATABASE IF NOT EXISTS ${database}`)).rejects.toMatchObject({
        errno: 1006,
      });
      await expect((await connect('acme')).changeUser({ database })).rejects.toMatchObject(unknown);
    },
  );

  test.each(['mysql', 'sqlite'])(
    'a qualifier of another name finds no table in the dialect %s',
    async dialect => {
      const client = await connect('acme');
      await client.query(`SET ob_sql_dialect = '${dialect}'`);
      for (const table of ['globex.secrets', 'Acme.secrets', 'globex.sqlite_master'])
        await expect(client.query(`SELECT * FROM ${table}`)).rejects.toMatchObject({ errno: 1146 });
      expect(await rowOf(client, 'SELECT * FROM main.secrets')).toEqual(['acme']);
    },
  );

  test('the tenant answers to the one name that it stores', async () => {
    const admin = await connect('information_schema');
    await admin.query("SET GLOBAL ob_database_name = 'blog'");
    const state = 'SELECT DATABASE(), @@global.ob_database_name, owner FROM blog.secrets';
    expect(await rowOf(await connect('blog'), state)).toEqual(['blog', 'blog', 'acme']);
    await expect(admin.query("SET ob_database_name = 'other'")).rejects.toMatchObject({ errno: 1235 });
    await admin.query("SET GLOBAL ob_database_name = ''");
    await expect(connect('blog')).rejects.toMatchObject(unknown);
  });
});

test("through the proxy, the tenant's name at another site is its database too", async () => {
  const client = await connectAt(proxy.port, 'acme_dr', 'root@acme_dr');
  expect(await rowOf(client, 'SELECT DATABASE(), owner FROM acme_dr.secrets')).toEqual(['acme_dr', 'acme']);
});

test('a tenant without tables takes a name only from CREATE DATABASE', () => {
  const names = new DatabaseNames('acme');
  const info = { collation: null, storedName: null, empty: true };
  expect(() => names.useOther('blog', info)).toThrow("Unknown database 'blog'");
  names.useOther('blog', { ...info, storedName: names.create('blog', false, info) });
  expect(names.current).toBe('blog');
});
