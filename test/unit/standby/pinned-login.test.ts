/** Logins with a credential that came from an invitation, over real connections. */
import { afterEach, expect, test } from 'vitest';
import { roleEpoch } from '../../../src/base/scalars.ts';
import { derivePinnedKey } from '../../../src/platform/pinned-key.ts';
import { PeerLink } from '../../../src/replica/leader/peer-link.ts';
import { SiteNames } from '../../../src/replica/sites/site-names.ts';
import { SourceServers } from '../../../src/standby/network/source-servers.ts';
import {
  atEnd,
  closeSites,
  connect,
  connectOptions,
  password,
  serve,
  testTenant,
  verifierOf,
} from '../../support/peer-sites.ts';
import { hostDefaults } from '../../support/host-defaults.ts';

afterEach(closeSites);

const [key, otherKey] = ['this site', 'another site'].map(secret => derivePinnedKey(secret, 'site'));
const tls = { acceptsAnyKey: true };
const userFor = ({ pin }) => `site:${'0'.repeat(16)}:${pin}:${'f'.repeat(32)}`;

/** The site accepts every user. `pins` has those of each connection that was opened to it. */
async function site(options = { invited: { keys: [key] } }) {
  const tenant = testTenant(null);
  const directory = { find: () => tenant, verifier: () => verifierOf(password) };
  const { address } = await serve(tenant, { ...options, directory });
  const { net: real, clock, random } = connectOptions(address);
  const pins = [];
  const net = { connect: (to, given) => (pins.push(given.tls?.pins?.[0]), real.connect(to, given)) };
  const platform = { net, clock, random };
  const host = {
    ...hostDefaults(clock, expect.unreachable),
    ...platform,
    peerTls: tls,
    clusterName: 'rome',
    siteId: 'rome',
    siteNames: new SiteNames(),
    sourceServers: new SourceServers({ ...platform, tls }),
    advertise: () => null,
  };
  const routeOf = user => ({
    addresses: [address],
    tenant: 'shop',
    credential: { kind: 'password', user, password },
  });
  const logIn = async (users, localTenant = 'shop') => {
    const link = new PeerLink({ host, localTenant, incarnation: null, isShort: true });
    const { connection, route } = await link.login('there', users.map(routeOf), roleEpoch(0), 60_000);
    atEnd(() => connection.close());
    return route.credential.user;
  };
  return { address, pins, logIn, servers: host.sourceServers };
}

test.each([
  ['has another key', { invited: { keys: [otherKey] } }],
  ['has no TLS', {}],
])('if the site %s, no login without TLS follows', async (_, options) => {
  const { logIn, pins } = await site(options);
  await expect(logIn([userFor(key), 'root'])).rejects.toMatchObject({ code: 'OBS_PEER_TLS' });
  expect(pins).toEqual([key.pin]);
});

test("another pairing's credential is tried when the first pins another site", async () => {
  const { logIn } = await site();
  expect(await logIn([userFor(otherKey), 'root', userFor(key)])).toBe(userFor(key));
});

test('the site closes a plain connection', async () => {
  const { address } = await site();
  const credential = { kind: 'password', user: userFor(key), password };
  await expect(connect(address, { credential })).rejects.toMatchObject({ code: 'OBS_PEER_CLOSED' });
});

test('it shares tunnels and links only with logins that have the same pins', async () => {
  const { address, logIn, pins, servers } = await site();
  const own = [key.pin, 'f'.repeat(32)];
  let tenant = 0;
  for (const each of [undefined, own])
    await expect.poll(() => servers.tunnelTo(address, `t${(tenant += 1)}`, each)).not.toBeNull();
  expect(pins).toEqual([undefined, key.pin]);
  expect(await logIn([userFor(key)])).toBe(userFor(key));

  let links;
  await servers.login(address, async () => ({ useLinks: given => (links = given) }), undefined, own);
  await links.open(true);
  expect(new Set(pins.slice(1))).toEqual(new Set([key.pin]));
});
