import Database from 'better-sqlite3';
import { expect, test } from 'vitest';
import { CatalogueStore } from '../../../../src/ops/catalogue/catalogue-store.ts';
import { SiteExchange } from '../../../../src/ops/catalogue/site-exchange.ts';
import { issuedPairing } from '../../../../src/ops/site/site-store.ts';
import { nodeClock as clock } from '../../../../src/platform/clock.ts';
import { silentLogger } from '../../../../src/platform/logger.ts';
import { nodeRandom } from '../../../../src/platform/random.ts';
import { SecretBox } from '../../../../src/rpc/secret-box.ts';
import { sysAdditions, sysMigrations } from '../../../../src/sys/sys-schema.ts';

const count = 3_000;
const config = {};
const pairing = { ...issuedPairing('other', 'secret'), from: 'other:2882' };

async function siteOf(
  siteId: string,
  askSite?: (from: string, secret: string, message: object) => Promise<unknown>,
) {
  const database = new Database(':memory:');
  for (const sql of [...sysMigrations.flat(), ...sysAdditions]) database.exec(sql);
  const session = {
    query: async (sql: string, ...values: unknown[]) => database.prepare(sql).all(values),
    run: async (sql: string, ...values: unknown[]) => database.prepare(sql).run(values).changes,
    transaction: (work: (statements: object) => unknown) => work(session),
    change: async (plan: (draft: object) => unknown) => plan({ write: session.run }),
    withoutExisting: async (statements: string[]) => statements,
  };
  const box = new SecretBox(nodeRandom.bytes(32), nodeRandom);
  const store = new CatalogueStore({
    session,
    box,
    siteId,
    clusterName: siteId,
    clock,
    proxyTokens: () => [],
    site: () => ({ pairings: [pairing], defaultArchive: null }),
    config: () => config,
    retentionMs: 0,
  });
  await store.update();
  const exchange = new SiteExchange({
    store,
    siteId,
    clock,
    logger: silentLogger,
    askSite,
    site: () => ({ pairings: [pairing], invitations: [] }),
  });
  return { database, session, store, exchange };
}

test('a paired site gets many tenants in pages, then only the changes, and everything again once it is rebuilt', async () => {
  const sizes: number[] = [];
  let b = await siteOf('b');
  const a = await siteOf('a', (_from, _secret, message) => {
    sizes.push(JSON.stringify(message).length);
    return b.exchange.serve(pairing, message);
  });
  const change = async (sql: string) => {
    a.database.exec(sql);
    await a.store.update();
    await a.exchange.send('due');
    return sizes.splice(0);
  };
  const tenantsAtB = () => b.store.entries.filter(({ record }) => record.kind === 'tenant').length;
  const pages = await change(`
    WITH RECURSIVE n (id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM n WHERE id < ${count})
    INSERT INTO __obs_tenant SELECT id, 't' || id, 'i' || id, 'CREATING', 1, 4096 FROM n;
    INSERT INTO __obs_role SELECT id, 1, 'PRIMARY', 'NORMAL', 1, NULL, '{}' FROM __obs_tenant;
    UPDATE __obs_tenant SET status = 'NORMAL'`);
  expect([tenantsAtB(), Math.max(...pages) < 500_000]).toEqual([count, true]);
  expect(await change('UPDATE __obs_role SET revision = 2 WHERE tenant_id = 1')).toEqual([]);
  const dropped = await change("UPDATE __obs_tenant SET status = 'DROPPING' WHERE id = 1");
  expect(dropped.map(bytes => bytes < 1_000)).toEqual([true]);
  expect(b.store.entry('i1')?.record).toMatchObject({ drop: { data: 'kept' } });
  b = await siteOf('rebuilt');
  await a.exchange.send('all');
  expect(tenantsAtB()).toBe(count);
});

test('the list has every finished copy, also when no record can be stored', async () => {
  const { database, session, store } = await siteOf('a');
  const roles = () => store.list.tenants.map(({ name, role }) => `${name} ${role}`);
  database.exec(`
    INSERT INTO __obs_tenant SELECT value, 't' || value, 'i' || value, 'CREATING', 1, 4096 FROM json_each('[1,2,3,4]');
    INSERT INTO __obs_role SELECT id, 1, '["PRIMARY","STANDBY","RESTORE","PRIMARY"]' ->> (id - 1), 'NORMAL', 1, NULL, '{}'
      FROM __obs_tenant;
    UPDATE __obs_tenant SET status = 'NORMAL' WHERE id < 4`);
  session.change = () => Promise.reject(new Error('the disk is full'));
  await expect(store.update()).rejects.toThrow('the disk is full');
  expect(roles()).toEqual(['t1 PRIMARY', 't2 STANDBY', 't3 null']);
  const { cursor } = store.list;
  database.exec("UPDATE __obs_tenant SET status = 'DROPPING' WHERE id = 2");
  await expect(store.update()).rejects.toThrow('the disk is full');
  expect(store.list.changesAfter(cursor)).toMatchObject({ tenants: [], changes: { gone: [2] } });
});

test('the list is incomplete from a failed read of the rows until the next read', async () => {
  const { session, store } = await siteOf('a');
  await store.update();
  const { query } = session;
  session.query = () => Promise.reject(new Error('no lease'));
  await expect(store.update()).rejects.toThrow('no lease');
  expect(store.list.isComplete).toBe(false);
  session.query = query;
  await store.update();
  expect(store.list.isComplete).toBe(true);
});
