/** What a role manager hears of another site over a real connection. */
import { afterEach, expect, test } from 'vitest';
import { addressText } from '../../src/base/address.ts';
import { ObError } from '../../src/base/errors.ts';
import { roleEpoch } from '../../src/base/scalars.ts';
import { encodeFrameHeader } from '../../src/codec/frame.ts';
import { type Connection, type Net, nodeNet } from '../../src/platform/net.ts';
import type { TenantHost } from '../../src/replica/host.ts';
import { PeerLink } from '../../src/replica/leader/peer-link.ts';
import { RolePeers } from '../../src/replica/leader/role-peers.ts';
import { SiteNames } from '../../src/replica/sites/site-names.ts';
import { peerDirectory } from '../../src/server/tenant-access.ts';
import { peerHandshakesMax } from '../../src/standby/limits.ts';
import { connectLeader } from '../../src/standby/network/leader-connect.ts';
import { connectPeer } from '../../src/standby/network/log-client.ts';
import { LoginLimiter } from '../../src/standby/network/login-limiter.ts';
import { TunnelSlot } from '../../src/standby/network/tunnel.ts';
import type { PeerRoute } from '../../src/sys/peer-route.ts';
import {
  closeSites,
  connectOptions,
  openLog,
  password,
  serve,
  testTenant,
  verifierOf,
} from '../support/peer-sites.ts';
import { until } from '../support/wait.ts';
import { hostDefaults } from '../support/host-defaults.ts';

afterEach(closeSites);

function hostFor(address) {
  const { net, clock, random, cluster, site } = connectOptions(address);
  return {
    ...hostDefaults(clock, expect.unreachable),
    net,
    clock,
    random,
    peerTls: null,
    clusterName: cluster,
    siteId: site,
    siteNames: new SiteNames(),
    advertise: () => null,
  } as unknown as TenantHost;
}

const routeTo = (address): PeerRoute => ({
  addresses: [address],
  tenant: 'shop',
  credential: connectOptions(address).credential,
});

/** The line to a site that takes a login, and answers no request. */
async function lineToMuteSite({ hasRoute }: { readonly hasRoute: boolean }) {
  const tenant = testTenant(await openLog());
  tenant.control = () => new Promise(() => {});
  const { address } = await serve(tenant);
  const [host, route] = [hostFor(address), routeTo(address)];
  const peers = new RolePeers({
    link: new PeerLink({ host, localTenant: 'shop', incarnation: null }),
    checkLogins: new LoginLimiter(),
    source: () => route,
    sourceNodes: () => null,
    storeFollower: () => Promise.resolve(),
    followers: () => Promise.resolve([]),
    routesTo: () => Promise.resolve(hasRoute ? [route] : []),
    knownEpoch: () => roleEpoch(1),
    connectMs: () => 10_000,
    requestMs: () => 10,
  });
  return { peers, address: addressText(address) };
}

test('a site that takes the login and answers no request is there', async () => {
  const { peers, address } = await lineToMuteSite({ hasRoute: true });
  const asked = peers.control(address, { op: 'describe' });
  await expect(asked).rejects.toMatchObject({ code: 'OBS_PEER_BROKE_OFF' });
});

test('a site that there is no way to is not said to be counted among the followers', async () => {
  const { peers, address } = await lineToMuteSite({ hasRoute: false });
  await expect(peers.expectFollower({ site: 'a', address })).rejects.toMatchObject({
    code: 'OBS_PEER_UNREACHABLE',
  });
});

test('many restart checks at once do not evict each other at a site', async () => {
  const { peers, address } = await lineToMuteSite({ hasRoute: true });
  const checks = Array.from({ length: 3 * peerHandshakesMax }, () =>
    peers.control(address, { op: 'vouch', epoch: 1, asked: [] }).catch(error => error.code),
  );
  expect(new Set(await Promise.all(checks))).toEqual(new Set(['OBS_PEER_BROKE_OFF']));
});

/**
 * The restart checks of many tenants at one site, whose tenant `t7` was promoted, and where `t9` has another
 * password.
 */
async function manyTenants(wrap = (connection: Connection) => connection) {
  const names = Array.from({ length: 40 }, (_, n) => `t${n}`);
  const tenants = new Map(names.map(name => [name, { ...testTenant(null), name }]));
  for (const [name, tenant] of tenants) {
    const epoch = roleEpoch(name === 't7' ? 2 : 1);
    const state = { ...tenant.state(), roleEpoch: epoch };
    tenants.set(name, {
      ...tenant,
      state: () => state,
      control: async (_op, body) => ({ name, epoch, body }),
    });
  }
  const accepted: Connection[] = [];
  const listen: Net['listen'] = (at, options, accept) =>
    nodeNet.listen(at, options, connection => {
      accepted.push(connection);
      accept(wrap(connection));
    });
  const { address } = await serve(testTenant(null), {
    net: { ...nodeNet, listen },
    directory: {
      find: name => tenants.get(name),
      verifier: name => verifierOf(name === 't9' ? 'another password' : password),
    },
  });
  const { net, clock, random, credential } = connectOptions(address);
  const slot = new TunnelSlot({ net, clock, random, address });
  const check = async (name: string, body: unknown = null) => {
    const options = { tenant: name, credential, tunnelTo: () => slot.take(name) };
    const connection = await connectPeer(connectOptions(address, options));
    try {
      return await connection.control('vouch', body);
    } finally {
      connection.close();
    }
  };
  const checkAll = () => Promise.all(names.map(name => check(name).catch(error => error.code)));
  const answers = names.map(name =>
    name === 't9' ? 'OBS_PEER_ACCESS_DENIED' : { name, epoch: name === 't7' ? 2 : 1, body: null },
  );
  const tunnel = () => until('a tunnel', () => names.map(name => slot.take(name)).at(-1), Boolean);
  return { accepted, check, checkAll, answers, tunnel };
}

test('tenants that share a tunnel are each authorised and answered by themselves', async () => {
  const { accepted, check, checkAll, answers, tunnel } = await manyTenants();
  await tunnel();
  const before = accepted.length;
  expect(await checkAll()).toEqual(answers);
  expect(accepted).toHaveLength(before);
  const body = 'x'.repeat(30_000);
  expect(await check('t1', body)).toMatchObject({ body });
});

test('logins whose tunnel breaks make connections of their own, and do not take the site for dead', async () => {
  const { accepted, checkAll, answers, tunnel } = await manyTenants();
  await tunnel();
  for (const connection of accepted) connection.destroy();
  expect(await checkAll()).toEqual(answers);
});

test('a server that knows no tunnels gets a connection for each login', async () => {
  let refusals = 0;
  const refusingTunnels = (connection: Connection): Connection => {
    const onData = connection.onData.bind(connection);
    connection.onData = listener =>
      onData(bytes => {
        if (!Buffer.from(bytes).includes('{"parts":')) return listener(bytes);
        refusals += 1;
        // An unknown type of frame.
        listener(Buffer.concat([encodeFrameHeader(9, [Buffer.from('{}')]), Buffer.from('{}')]));
      });
    return connection;
  };
  const { checkAll, answers } = await manyTenants(refusingTunnels);
  expect(await checkAll()).toEqual(answers);
  await until(() => refusals > 0);
  expect(await checkAll()).toEqual(answers);
});

test('a login wakes a dormant tenant and waits for it, unless nothing waits for that login', async () => {
  const tenant = testTenant(null);
  let wanted = 0;
  const find = () => {
    if (wanted < 2)
      throw new ObError('OBS_PEER_NOT_READY', { tenant: 'shop', why: 'dormant', isWaking: true });
    return tenant;
  };
  const want = (_name, { mayWait }) => {
    if (mayWait !== true) wanted += 1;
  };
  const { address } = await serve(tenant, {
    directory: { find, want, verifier: () => verifierOf(password) },
  });
  const options = { ...connectOptions(address), addresses: [address] };
  await expect(connectLeader({ ...options, mayWait: () => true })).rejects.toMatchObject({
    code: 'OBS_PEER_NOT_READY',
  });
  expect(wanted).toBe(0);
  (await connectLeader(options)).close();
  expect(wanted).toBe(2);
});

test.for([true, false])(
  'a login learns whether the sys tenant of the other site is late: %s',
  async isLate => {
    const directory = peerDirectory({
      registry: { replica: () => undefined, find: () => ({ leadership: null, replica: {}, isWaking: true }) },
      host: { pressure: { sysCalls: { repliesLate: isLate } } },
    });
    const { address } = await serve(testTenant(null), { directory });
    const host = hostFor(address);
    const link = new PeerLink({ host, localTenant: 'shop', incarnation: null, mayWait: true });
    await expect(link.connect(routeTo(address), roleEpoch(1))).rejects.toMatchObject({
      code: 'OBS_PEER_NOT_READY',
    });
    expect(host.pressure.sysCalls.isLateAtOtherSite).toBe(isLate);
  },
);
