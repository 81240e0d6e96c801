/** One invited proxy in front of two unrelated pairs of real servers, each with its own CA. The tests run in order. */
import { randomUUID } from 'node:crypto';
import {
  appendFileSync,
  chmodSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setDefaultCACertificates } from 'node:tls';
import { createClient } from '@libsql/client';
import { createConnection } from 'mysql2/promise';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { parse } from 'yaml';
import { connectApi } from '../../src/client/http-request.ts';
import { freePort } from '../../src/lab/free-port.ts';
import { LocalProcess } from '../../src/lab/local-process.ts';
import { LocalSite } from '../../src/lab/local-site.ts';
import { untilFollowing } from '../../src/lab/paired-sites.ts';
import { makeCertificate } from '../support/certificate.ts';
import { runProgram } from '../support/command.ts';
import { until } from '../support/wait.ts';

const directory = mkdtempSync(join(tmpdir(), 'obstandby-pairs-'));
const home = join(directory, 'app');
const configFile = join(home, 'proxy.yaml');

class ProxyProcess extends LocalProcess {
  sqlPort = 0;
  url = '';

  async start(): Promise<void> {
    const { sqlAddress, libsqlAddress } = await this.launch(['proxy', 'run', '--config', configFile], {
      ...process.env,
      OBSTANDBY_PROXY_WORKERS: '1',
      OBSTANDBY_PROXY_DRAIN_MS: '0',
      OBSTANDBY_PROXY_LIBSQL_PORT: String(await freePort()),
    })();
    this.sqlPort = Number(sqlAddress.split(':')[1]);
    this.url = `http://${libsqlAddress}`;
  }
}

/** Its SQL and HTTP ports have a certificate of its pair's CA. */
class CertifiedSite extends LocalSite {
  constructor(name, issuer) {
    const { certificate, key } = makeCertificate({ issuer });
    const tls = { tlsCertFile: join(directory, `${name}.crt`), tlsKeyFile: join(directory, `${name}.key`) };
    writeFileSync(tls.tlsCertFile, certificate);
    writeFileSync(tls.tlsKeyFile, key, { mode: 0o600 });
    super(name, directory, process.env, { sql: tls, http: tls });
  }

  override get api() {
    return connectApi({ token: this.token, url: `https://${this.addresses.httpAddress}` });
  }
}

const [firstCa, secondCa] = [makeCertificate(), makeCertificate()];
setDefaultCACertificates([firstCa.certificate, secondCa.certificate]);
const proxy = new ProxyProcess('app', join(directory, 'app.log'));
const sites = [
  new CertifiedSite('rome', firstCa),
  new CertifiedSite('paris', secondCa),
  new CertifiedSite('lyon', secondCa),
];
const [rome, paris, lyon] = sites;
/** By template: its pair's sign-up token. */
const backends = {};
/** By tenant. */
const tokens = {};

const invite = async (site, kind = 'proxy', invitee = 'app') =>
  (await site.api.call('invitation-create', { kind, invitee })).invitation;
const joinWith = async (invitation, ...flags) => {
  const environment = { ...process.env, OBSTANDBY_INVITATION: invitation };
  return JSON.parse((await runProgram(['join', home, '--json', ...flags], environment)).output);
};
const namesAt = async site => (await site.api.call('tenant-list', {})).map(({ name }) => name);

async function signUp(name, template, token = backends[template]): Promise<string> {
  const body = JSON.stringify({ name, template, secret: randomUUID() });
  const headers = { authorization: `Bearer ${token}` };
  const response = await fetch(`${proxy.url}/api/v1/tenant-sign-up`, { method: 'POST', headers, body });
  const { value, error } = await response.json();
  if (value !== undefined) tokens[name] = value.token;
  return error?.code ?? 'created';
}

async function byMysql(user): Promise<string> {
  const client = await createConnection({ host: '127.0.0.1', port: proxy.sqlPort, user });
  const [[{ name }]] = await client.query('SELECT name FROM region').finally(() => client.destroy());
  return name;
}

/** Writes, so only a primary can serve it. */
async function byLibsql(tenant): Promise<string> {
  const client = createClient({ url: proxy.url, authToken: tokens[tenant] });
  return (await client.execute('UPDATE region SET name = name RETURNING name')).rows[0].name;
}

async function createTemplate(site, name, region = name): Promise<void> {
  await site.api.call('tenant-create', { name });
  const client = await until(() =>
    createConnection({ host: '127.0.0.1', port: site.sqlPort, user: `root@${name}` }),
  );
  await client.query('CREATE TABLE region (name TEXT)');
  await client.query('INSERT INTO region VALUES (?)', [region]).finally(() => client.destroy());
}

beforeAll(async () => {
  await Promise.all(sites.map(site => site.start()));
  for (const [site, template] of [
    [rome, 'italy'],
    [paris, 'france'],
  ]) {
    await createTemplate(site, template);
    const request = { name: 'backend', scope: 'sign-up', template };
    backends[template] = (await site.api.call('token-create', request)).token;
  }
  await lyon.api.call('standby-follow', { secret: await invite(paris, 'site', 'lyon') });
  await untilFollowing(lyon, 1);
});
afterAll(async () => {
  await Promise.all([proxy, ...sites].map(each => each.kill()));
  rmSync(directory, { recursive: true, force: true });
});

test('a running proxy takes a second pair, and keeps its sessions and its file', async () => {
  const second = await invite(paris);
  expect((await joinWith(second, '--add')).error.code).toBe('OBS_CLI_USAGE');
  const caFile = join(directory, 'first-ca.pem');
  writeFileSync(caFile, firstCa.certificate);
  await joinWith(
    await invite(rome),
    '--exit',
    '--ca-file',
    caFile,
    '--port',
    String(await freePort()),
    '--no-libsql',
  );
  appendFileSync(configFile, '# a note of the operator\n');
  chmodSync(configFile, 0o640);
  await proxy.start();
  const session = await createConnection({ host: '127.0.0.1', port: proxy.sqlPort, user: 'root@italy' });
  expect(await joinWith(second, '--add')).toMatchObject({ sites: ['paris', 'lyon'], renewed: false });
  expect(await until(() => byMysql('root@france'))).toBe('france');
  expect((await session.query('SELECT name FROM region'))[0]).toEqual([{ name: 'italy' }]);
  session.destroy();

  const text = readFileSync(configFile, 'utf8');
  const pair = expect.stringMatching(/^paris-/);
  expect(parse(text).sites.map(site => site.pair)).toEqual([undefined, pair, pair]);
  expect(parse(text).servers).toEqual({ tls: true, tlsCaFile: caFile });
  expect(text).toContain('# a note of the operator');
  expect(statSync(configFile).mode & 0o777).toBe(0o640);
  expect(await joinWith(second, '--add')).toMatchObject({ ok: true, sites: [] });
  expect(readFileSync(configFile, 'utf8')).toBe(text);
  expect(readdirSync(home).filter(name => name.endsWith('.claim'))).toEqual([]);
});

test("a sign-up goes to its template's pair, and no name is created at both", async () => {
  expect([await signUp('acme', 'italy'), await signUp('globex', 'france')]).toEqual(['created', 'created']);
  expect([await byLibsql('acme'), await byLibsql('globex')]).toEqual(['italy', 'france']);
  expect(await signUp('acme', 'france')).toBe('OBS_SERVER_TENANT_EXISTS');
  expect(await signUp('acme', 'france', 'obs_wrong')).toBe('OBS_API_UNAUTHORIZED');
  const race = await Promise.all([signUp('initech', 'italy'), signUp('initech', 'france')]);
  expect(race.filter(outcome => outcome === 'created')).toHaveLength(1);
  const names = [...(await namesAt(rome)), ...(await namesAt(paris))].filter(name => name !== 'sys');
  expect(names.sort((one, other) => one.localeCompare(other))).toEqual([
    'acme',
    'france',
    'globex',
    'initech',
    'italy',
  ]);
});

test("the sys tenant of one pair sees no route of the other's tenants", async () => {
  const password = 'the password of sys';
  await rome.api.call('sys-password-set', { password });
  const client = await createConnection({
    host: '127.0.0.1',
    port: proxy.sqlPort,
    user: 'root@sys#rome',
    password,
  });
  await Promise.all(['root@italy', 'root@france'].map(byMysql));
  const [rows] = await client.query('SHOW PROXYROUTE').finally(() => client.destroy());
  expect(new Set(rows.map(row => row.cluster_name))).toEqual(new Set(['rome']));
  expect(rows.map(row => row.tenant_name)).toContain('italy');
});

test('a name that an operator has created at both pairs is served at neither, until one is dropped', async () => {
  await createTemplate(rome, 'globex', 'the other');
  const refusal = () => byMysql('root@globex').catch(String);
  await until('the conflict', refusal, text => text.includes('several unrelated tenants'));
  await proxy.stop();
  await proxy.start();
  const headers = { authorization: `Bearer ${tokens.globex}` };
  const response = await fetch(`${proxy.url}/v2/pipeline`, {
    method: 'POST',
    headers,
    body: '{"requests":[]}',
  });
  expect(await response.text()).toContain("several unrelated tenants are named 'globex'");
  expect(await byMysql('root@globex#rome')).toBe('the other');
  await rome.api.call('tenant-drop', { name: 'globex' });
  expect(await until(() => byLibsql('globex'))).toBe('france');
});

test('a proxy starts while its first pair hangs, and follows a switchover of the second', async () => {
  await untilFollowing(lyon, (await namesAt(paris)).filter(name => name !== 'sys').length);
  await proxy.stop();
  rome.pause();
  await proxy.start();
  expect(await byLibsql('globex')).toBe('france');
  expect(await signUp('hooli', 'france')).toBe('created');
  expect(await signUp('acme', 'france')).toBe('OBS_SERVER_TENANT_EXISTS');
  await lyon.api.call('switchover', { name: 'globex' });
  expect(await byLibsql('globex')).toBe('france');
});

test('without any routes of a pair, the proxy calls none of its tokens wrong and creates no name', async () => {
  await proxy.stop();
  rmSync(`${configFile}.routes.json`);
  await proxy.start();
  expect(await byLibsql('globex')).toBe('france');
  await expect(byMysql('root@italy')).rejects.toMatchObject({ errno: 4038 });
  expect(await signUp('acme', 'france')).toBe('OBS_PROXY_PAIR_UNKNOWN');
  rome.resume();
  expect(await until(() => byLibsql('acme'))).toBe('italy');
});

test('another invitation from a known pair renews its credentials', async () => {
  const before = parse(readFileSync(configFile, 'utf8')).sites;
  expect(await joinWith(await invite(lyon), '--add')).toMatchObject({ renewed: true });
  const after = parse(readFileSync(configFile, 'utf8')).sites;
  expect(after.map(({ id, pair }) => [id, pair])).toEqual(before.map(({ id, pair }) => [id, pair]));
  expect(after.map(({ token }, index) => token === before[index].token)).toEqual([true, false, false]);
});
