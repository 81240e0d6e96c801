/** Invitations on real servers, through the command line. The tests share the sites and run in order. */
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createConnection } from 'mysql2/promise';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { parse } from 'yaml';
import { z } from 'zod';
import { netAddress } from '../../src/base/address.ts';
import { connectTarget } from '../../src/cli/options/target.ts';
import { askConfigServer } from '../../src/client/route-request.ts';
import { freePort } from '../../src/lab/free-port.ts';
import { LocalProcess } from '../../src/lab/local-process.ts';
import { LocalSite } from '../../src/lab/local-site.ts';
import { untilFollowing } from '../../src/lab/paired-sites.ts';
import { PacketWriter } from '../../src/mysql/packet-writer.ts';
import { decodeGreeting, encodeProxyLogin, signClaim } from '../../src/mysql/proxy-login.ts';
import { invitationText, parseInvitation } from '../../src/ops/site/pairing/invitation-text.ts';
import { connectService } from '../../src/platform/pinned-tls.ts';
import { clusterSecret } from '../../src/server/entry.ts';
import { callInviter } from '../../src/server/joining/invitation-call.ts';
import { obstandby, runProgram } from '../support/command.ts';
import { connect } from '../support/peer-sites.ts';
import { TcpProxy } from '../support/tcp-proxy.ts';
import { until } from '../support/wait.ts';

const directory = mkdtempSync(join(tmpdir(), 'obstandby-invitations-'));

/**
 * An empty directory in which `obstandby join` runs. Its peer port is behind a relay that sees how each
 * connection begins.
 */
class Machine extends LocalProcess {
  readonly home = join(directory, this.name);
  readonly configFile = join(this.home, 'obstandby.yaml');
  #environment;

  constructor(name) {
    super(name, join(directory, `${name}.log`));
  }

  get api() {
    return connectTarget({ config: this.configFile });
  }

  /** Resolves with the first line that has `field`. */
  async join(invitation, field = 'joined', flags = []) {
    this.#environment ??= {
      OBSTANDBY_SQL_PORT: String(await freePort()),
      OBSTANDBY_HTTP_PORT: String(await freePort()),
      OBSTANDBY_CLUSTER_PORT: String(await freePort()),
      ...(await relayedPeer(({ port, advertise }) => ({
        OBSTANDBY_PEER_PORT: String(port),
        OBSTANDBY_PEER_ADVERTISE: advertise,
      }))),
    };
    const next = this.launch(['join', this.home, ...flags], {
      ...process.env,
      ...this.#environment,
      OBSTANDBY_INVITATION: invitation,
      OBSTANDBY_OBSERVER_HTTP_PORT: '0',
      OBSTANDBY_PROXY_WORKERS: '1',
      OBSTANDBY_PROXY_DRAIN_MS: '0',
    });
    for (;;) {
      const line = await next();
      if (field in line) return line;
    }
  }
}

const relays = [];
let plainFrames = 0;
async function relayedPeer(settingsOf) {
  const port = await freePort();
  const relay = await new TcpProxy({ host: '127.0.0.1', port }).start();
  relay.alter = bytes => {
    if (bytes.subarray(0, 3).equals(Buffer.from('OF\x01')) || /Bearer|SELECT/.test(bytes)) plainFrames += 1;
    return bytes;
  };
  relays.push(relay);
  return settingsOf({ port, advertise: `127.0.0.1:${relay.address.port}` });
}

const machines = ['a', 'a2', 'b', 'c', 'proxy', 'observer'].map(name => new Machine(name));
const [a, a2, b, c, proxy, observer] = machines;
const plain = new LocalSite('plain', directory);
const invite = async (kind, invitee, validMs?: number) =>
  (await a.api.call('invitation-create', { kind, invitee, validMs })).invitation;
const create = (site, name) =>
  until(`tenant ${name}`, () => site.api.call('tenant-create', { name, ifNotExists: true }));
const refusal = (machine, invitation) =>
  machine.join(invitation).then(
    () => 'joined',
    error => error.code,
  );
const archiveKey = `${'5a'.repeat(32)}\n`;
let ofB;
let ofProxy;
let proxyPort;

async function selectThroughProxy(user) {
  const client = await createConnection({ host: '127.0.0.1', port: proxyPort, user });
  const [[row]] = await client.query('SELECT @@read_only AS readOnly').finally(() => client.destroy());
  return row.readOnly;
}
const untilWritable = user =>
  until(
    `${user} through the proxy`,
    () => selectThroughProxy(user).catch(String),
    readOnly => readOnly === 0,
  );

beforeAll(async () => {
  mkdirSync(a.home);
  writeFileSync(join(a.home, 'secret'), clusterSecret(), { mode: 0o600 });
  writeFileSync(join(a.home, 'key'), archiveKey);
  const port = await freePort();
  const cluster = { port, secretFile: 'secret' };
  const config = { clusterName: 'a', dataDirectory: 'data', sql: { port: 0 }, http: { port: 0 }, cluster };
  writeFileSync(
    a.configFile,
    JSON.stringify({
      ...config,
      peer: await relayedPeer(peer => peer),
      jobs: { retentionMs: '3d' },
      archive: { sharedKeyFile: 'key' },
    }),
  );
  const next = a.launch(['server', '--config', a.configFile]);
  await next();
  await a.api.call('cluster-bootstrap', { servers: [`127.0.0.1:${port}`] });
  await next();
  await create(a, 'shop');
});
afterAll(async () => {
  await Promise.all([...machines, plain].map(each => each.kill()));
  await Promise.all(relays.map(relay => relay.close()));
  rmSync(directory, { recursive: true, force: true });
});

test('a bad invitation gets its own error, and leaves no file', async () => {
  const revoked = await invite('site', 'c');
  expect((await obstandby(a, 'invite', 'revoke', parseInvitation(revoked).id)).exitCode).toBe(0);
  const elsewhere = invitationText({
    ...parseInvitation(revoked),
    addresses: `127.0.0.1:${await freePort()}`,
  });
  expect(await refusal(c, revoked.slice(0, -1))).toBe('OBS_INVITATION_MALFORMED');
  expect(await refusal(c, revoked)).toBe('OBS_INVITATION_UNKNOWN');
  expect(await refusal(c, await invite('site', 'c', 1))).toBe('OBS_INVITATION_EXPIRED');
  expect(await refusal(c, elsewhere)).toBe('OBS_INVITATION_LOCAL_ADDRESS');
  expect(existsSync(c.home)).toBe(false);
  const inArgument = await runProgram(['join', revoked, '--json'], process.env);
  expect(inArgument.code).toBe(2);
  expect(inArgument.output).not.toContain(revoked);
});

test('a proxy uses the peer port, which opens SQL and HTTP to nothing else', async () => {
  [ofProxy, proxyPort] = [await invite('proxy', 'app'), await freePort()];
  await proxy.join(ofProxy, 'ready', ['--port', String(proxyPort), '--no-libsql']);
  await untilWritable('root@shop');
  const { pin, addresses } = parseInvitation(ofProxy);
  const [{ urls, token }] = parse(readFileSync(join(proxy.home, 'proxy.yaml'), 'utf8')).sites;
  expect(urls).toEqual([`https://${pin}@${addresses}`]);
  const request = {
    url: urls[0],
    path: '/api/v1/tenant-list',
    token,
    body: {},
    signal: new AbortController().signal,
  };
  await expect(askConfigServer(request, z.unknown())).rejects.toMatchObject({ code: 'OBS_API_FORBIDDEN' });
  const stream = await new Promise(resolve =>
    connectService(netAddress(addresses), pin, 'obstandby-sql', resolve),
  );
  await expect(createConnection({ stream, user: 'root@shop' })).rejects.toThrow('only a proxy');
});

test("after a proxy's invitation, the site's proxy key opens nothing without a token", async () => {
  const { pin, addresses } = parseInvitation(ofProxy);
  const [{ key }] = parse(readFileSync(join(proxy.home, 'proxy.yaml'), 'utf8')).sites;
  const logIn = async (): Promise<string> => {
    const stream = await new Promise(resolve =>
      connectService(netAddress(addresses), pin, 'obstandby-sql', resolve),
    );
    const { challenge } = decodeGreeting((await once(stream, 'data'))[0].subarray(4));
    const claim = signClaim(key, challenge, { purpose: 'probe', identity: '', signedWith: 'site-key' });
    const writer = new PacketWriter();
    encodeProxyLogin(writer.start(1), { name: '', schema: null, capabilities: 0 }, claim);
    stream.write(writer.take());
    const [response] = await once(stream, 'data');
    stream.destroy();
    return response.toString();
  };
  await until('the login is refused', logIn, response => response.includes('presents no token'));
});

test('an empty machine becomes the standby site, and a second cannot use its invitation', async () => {
  ofB = (await obstandby(a, 'invite', 'site', 'b')).body.invitation;
  expect(await b.join(ofB)).toMatchObject({ site: 'a', tenants: ['shop'] });
  await untilFollowing(b, 1);
  expect(await refusal(c, ofB)).toBe('OBS_INVITATION_USED');
  expect(readdirSync(b.home).sort()).toEqual(['archive.key', 'data', 'obstandby.yaml', 'sys.password']);
  expect(readFileSync(join(b.home, 'archive.key'), 'utf8')).toBe(archiveKey);
  const events = await until(
    'the audit records',
    async () => JSON.stringify(await a.api.call('event-list', { module: 'AUDIT' })),
    text => /invitation-use.*"outcome":"OK".*OBS_INVITATION_USED/.test(text),
  );
  expect(events + JSON.stringify(await b.api.call('event-list', {})) + readFileSync(b.logFile)).not.toContain(
    ofB,
  );
});

test('both sites rotate their keys, and the other site and the proxy take the new ones', async () => {
  for (const [site, other] of [
    [a, b],
    [b, a],
  ]) {
    const { pin: old } = await site.api.call('site-status', {});
    const { pin } = (await obstandby(site, 'invite', 'rotate-key')).body;
    expect(pin).not.toBe(old);
    await until(async () => (await other.api.call('site-status', {})).pairings[0].pin === pin);
    const learned = join(proxy.home, 'proxy.yaml.routes.json.sites');
    await until(() => existsSync(learned) && readFileSync(learned, 'utf8').includes(pin));
  }
  await untilWritable('root@shop');
});

test('an observer joins, and automatic failover then needs neither its address nor its secret', async () => {
  const enable = () => obstandby(a, 'auto-failover', 'enable', '--others', 'promote', '--plan');
  expect((await enable()).exitCode).toBe(2);
  const [invitation, port] = [await invite('observer', 'obs1'), await freePort()];
  await observer.join(invitation, 'joined', ['--port', String(port)]);
  await observer.kill();
  await observer.join(invitation, 'ready');
  expect(JSON.stringify((await enable()).body)).toMatch(new RegExp(`^{"ok":true.*127.0.0.1:${port}`));
  await observer.kill();
});

test('a server joins the cluster, also after it was killed on the way, and takes over the root service', async () => {
  const invitation = await invite('server', 'zone2');
  // The first attempt has used the invitation, and was killed before it got the response.
  const claim = 'c'.repeat(64);
  mkdirSync(a2.home);
  writeFileSync(join(a2.home, 'cluster.secret.claim'), claim);
  await callInviter(parseInvitation(invitation), { kind: 'server', claim, address: null }, z.unknown());
  expect(await refusal(c, invitation)).toBe('OBS_INVITATION_USED');
  expect(await a2.join(invitation)).toMatchObject({ site: 'a', zone: 'zone2' });
  expect(readFileSync(a2.configFile, 'utf8')).toContain('retentionMs: 259200000');
  expect(readFileSync(a2.configFile, 'utf8')).not.toContain('coolAfterMs');
  expect(readFileSync(join(a2.home, 'archive.key'), 'utf8')).toBe(archiveKey);
  await a2.kill();
  await a2.join(invitation, 'ready');
  // Each change may move the root service, which interrupts the call.
  for (const change of [{ locality: 'F@zone1,F@zone2' }, { primaryZone: 'zone2' }])
    for (const name of ['shop', 'sys'])
      await until(`the change of ${name}`, () => a.api.call('tenant-alter', { name, ...change }));
  await until(
    'the leaders in zone2',
    () => a.api.call('cluster-status', {}),
    ({ replicas, self }) => replicas.every(({ leader }) => leader !== null && leader !== self),
  );
  await create(a, 'later');
  await untilFollowing(b, 2);
  await expect(callInviter(parseInvitation(ofB), { kind: 'check' }, z.unknown())).rejects.toMatchObject({
    code: 'OBS_INVITATION_USED',
  });
  const ofServer = { ...process.env, OBSTANDBY_INVITATION: await invite('server', 'zone3') };
  expect((await runProgram(['join', b.home, '--json'], ofServer)).output).toContain(
    'OBS_INVITATION_WRONG_KIND',
  );
});

test('after a switchover and a restart the first site follows the second, and nothing was sent in plain text', async () => {
  expect((await obstandby(b, 'switchover', '--all')).exitCode).toBe(0);
  await b.stop();
  await b.join(ofB, 'ready');
  await create(b, 'newest');
  await untilFollowing(a, 3);
  await until(
    'the restart check',
    () => b.api.call('tenant-show', { name: 'shop' }),
    info => info.writesRefused === null,
  );
  expect(relays.map(({ accepted }) => accepted > 0).filter(Boolean)).toHaveLength(3);
  expect(plainFrames).toBe(0);
});

test('a site that pairs by a credential uses the same port, and TLS too', async () => {
  await plain.start();
  await plain.api.call('standby-follow', await b.api.call('standby-credential', { site: 'plain' }));
  await untilFollowing(plain, 3);
  expect(plainFrames).toBe(0);
  // The relays do recognise a login without TLS.
  await expect(connect(relays[0].address)).rejects.toMatchObject({
    code: expect.stringMatching(/^OBS_PEER_/),
  });
  expect(plainFrames).toBeGreaterThan(0);
});

test('without the site that invited it, a restarted proxy serves a new tenant of the site that joined later', async () => {
  await Promise.all([a, a2, proxy].map(each => each.kill()));
  await create(b, 'last');
  await proxy.join(ofProxy, 'ready');
  await untilWritable('root@last');
});

test('a new machine replaces the lost site, and the running proxy serves it instead', async () => {
  const { body } = await obstandby(b, 'invite', 'site', 'a', '--replace');
  const [{ id: lost }] = parse(readFileSync(join(proxy.home, 'proxy.yaml'), 'utf8')).sites;
  await c.join(body.invitation);
  await untilFollowing(c, 4);
  const learned = () => JSON.parse(readFileSync(join(proxy.home, 'proxy.yaml.routes.json.sites'), 'utf8'));
  await until('the proxy to learn of it', learned, ({ replaced }) => replaced.includes(lost));
  expect((await obstandby(c, 'switchover', 'last')).exitCode).toBe(0);
  await untilWritable('root@last');
});
