/** libSQL clients behind a proxy worker: a leader that is lost or changes, and TLS on both ports. */
import { request } from 'node:https';
import { text } from 'node:stream/consumers';
import { createClient } from '@libsql/client';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { nodeClock } from '../../../src/platform/clock.ts';
import { nodeRandom } from '../../../src/platform/random.ts';
import { tenantTokens } from '../../../src/sql/libsql/tokens.ts';
import { makeCertificate } from '../../support/certificate.ts';
import {
  loseResponseTo,
  proxyKey,
  runOn,
  startProxyFor,
  startServer,
} from '../../support/leader-and-replica.ts';
import { createToken, startLibsql } from '../../support/libsql-port.ts';
import { startTestProxy, tableOf } from '../../support/test-proxy.ts';
import type { WholeFrontEnd } from '../../support/whole-front-end.ts';

let a: WholeFrontEnd;
let b: WholeFrontEnd;
let authToken: string;
beforeAll(async () => {
  [a, b] = await Promise.all([startServer('a'), startServer('b')]);
  authToken = await createToken(a, 'app');
  const acme = { name: 'acme', engine: b.site.engine };
  await tenantTokens.store(acme, { name: 'app', readOnly: false }, authToken.slice(-43), {
    random: nodeRandom,
    clock: nodeClock,
  });
});
afterAll(() => Promise.all([a.stop(), b.stop()]));

async function start() {
  const proxy = await startProxyFor(a, b);
  const port = await startLibsql(proxy.port);
  onTestFinished(port.stop);
  return { proxy, client: createClient({ url: port.url, authToken }) };
}

const insert = (entry: string): string => `INSERT INTO log (entry) VALUES ('${entry}')`;
const countOf = async (entry: string): Promise<unknown> =>
  (await runOn(a, `SELECT count(*) FROM log WHERE entry = '${entry}'`))[0]?.[0];

test('a proxy that awaits tenants calls no token wrong, whether or not its tenant exists', async () => {
  const site = { cluster: 'a', addresses: [`127.0.0.1:${a.port}`], tenants: { acme: 'acme' } };
  let table = tableOf({ ...site, tenants: { sys: 'sys' } });
  const routes = { table: () => table, onChange: () => () => {}, refresh() {} };
  const proxy = await startTestProxy(table, { a: proxyKey }, {}, { routes });
  const port = await startLibsql(proxy.port);
  onTestFinished(() => port.stop().then(() => proxy.stop()));
  const outcome = async (token: string): Promise<string> => {
    const headers = { authorization: `Bearer ${token}` };
    const response = await fetch(`${port.url}/v2/pipeline`, {
      method: 'POST',
      headers,
      body: '{"requests":[]}',
    });
    return response.ok ? 'OK' : `${response.status} ${await response.text()}`;
  };
  const strangers = () =>
    Promise.all([`obt.acme.app.${'x'.repeat(43)}`, `obt.absent.app.${'x'.repeat(43)}`].map(outcome));
  const undecided = await outcome(authToken);
  expect(undecided).toMatch(/^503 .*NO_LEADER/);

  const whole = tableOf(site);
  table = { ...whole, sites: whole.sites.map(each => ({ ...each, isReceiving: true })) };
  expect(await strangers()).toEqual([undecided, undecided]);
  table = tableOf(site, { cluster: 'b', addresses: [], tenants: { acme: 'unrelated' } });
  expect(await outcome(authToken)).toMatch(/^503 .*several unrelated tenants are named 'acme'/);

  table = whole;
  const [wrong, absent] = await strangers();
  expect([wrong, absent]).toEqual([expect.stringMatching(/^401 .*UNAUTHORIZED/), wrong]);
  expect(await outcome(authToken)).toBe('OK');
});

test('a read whose response is lost runs again, and a write or a COMMIT does not', async () => {
  const { proxy, client } = await start();
  loseResponseTo(proxy.relay, 'lost read');
  expect((await client.execute("SELECT 'lost read' AS v")).rows).toEqual([{ v: 'lost read' }]);
  loseResponseTo(proxy.relay, 'alone');
  await expect(client.execute(insert('alone'))).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' });
  loseResponseTo(proxy.relay, 'COMMIT');
  await expect(client.migrate([insert('batch')])).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' });
  expect([await countOf('alone'), await countOf('batch')]).toEqual([1, 1]);
});

test('a batch that ran whole is not sent again when its response is lost', async () => {
  const { proxy, client } = await start();
  loseResponseTo(proxy.relay, 'at once');
  await expect(client.batch([insert('at once')], 'write')).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' });
  loseResponseTo(proxy.relay, 'BEGIN');
  await client.batch([insert('later')], 'write');
  expect([await countOf('at once'), await countOf('later')]).toEqual([1, 1]);
});

test('a transaction that loses its server fails whole, and can be rolled back', async () => {
  const { proxy, client } = await start();
  const transaction = await client.transaction();
  await transaction.execute(insert('gone'));
  loseResponseTo(proxy.relay, 'gone');
  const ahead = await Promise.allSettled([1, 2].map(() => transaction.execute(insert('gone'))));
  const lost = { reason: { code: 'TRANSACTION_ROLLED_BACK' } };
  expect(ahead).toMatchObject([lost, lost]);
  await transaction.rollback();
  expect(await countOf('gone')).toBe(0);
});

test('reads stay on the leader although the proxy splits reads, and follow a new one', async () => {
  const { proxy, client } = await start();
  const observer = await proxy.root();
  await proxy.untilSplit(observer);
  const sql = 'SELECT name, 1.0 || name AS dialect FROM server';
  expect((await client.execute(sql)).rows).toEqual([{ name: 'a', dialect: '1.0a' }]);
  await proxy.changeLeader();
  expect((await client.execute(sql)).rows).toEqual([{ name: 'b', dialect: '1.0b' }]);
});

test('HTTPS works in front of a MySQL port that requires TLS', async () => {
  await start();
  const tls = makeCertificate();
  const table = tableOf({ cluster: 'rome', addresses: [`127.0.0.1:${a.port}`], tenants: { acme: 'acme' } });
  const proxy = await startTestProxy(
    table,
    { rome: 'the key' },
    {},
    { clientTls: { ...tls, required: true } },
  );
  onTestFinished(() => proxy.stop());
  const port = await startLibsql(proxy.port, {
    tls,
    sql: { host: '127.0.0.1', port: proxy.port, requiresTls: true },
  });
  onTestFinished(port.stop);
  const options = { method: 'POST', ca: tls.certificate, headers: { authorization: `Bearer ${authToken}` } };
  const requests = [{ type: 'execute', stmt: { sql: 'SELECT name FROM server' } }, { type: 'close' }];
  const body = await new Promise<string>((resolve, reject) => {
    request(`${port.url}/v2/pipeline`, options, response => resolve(text(response)))
      .on('error', reject)
      .end(JSON.stringify({ requests }));
  });
  expect(body).toContain('"rows":[[{"type":"text","value":"a"}]]');
});
