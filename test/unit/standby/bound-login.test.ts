/** TLS between sites that have neither pins nor certificates, where the login identifies the server. */
import { afterEach, expect, test } from 'vitest';
import { nodeClock } from '../../../src/platform/clock.ts';
import { nodeNet } from '../../../src/platform/net.ts';
import { derivePinnedKey } from '../../../src/platform/pinned-key.ts';
import { nodeRandom } from '../../../src/platform/random.ts';
import { SourceLink } from '../../../src/standby/network/source-link.ts';
import { Tunnel } from '../../../src/standby/network/tunnel.ts';
import { makeCertificate } from '../../support/certificate.ts';
import { closeSites, connect, openLog, serve, testTenant } from '../../support/peer-sites.ts';
import { tap } from '../../support/tap.ts';

afterEach(closeSites);

const [key, otherKey] = ['this site', 'a relay'].map(secret => derivePinnedKey(secret, 'site'));
const tls = { acceptsAnyKey: true };
const platform = { net: nodeNet, clock: nodeClock, random: nodeRandom, tls };

async function site(options: object = { invited: { keys: [key] } }) {
  const log = await openLog();
  const tenant = testTenant(log);
  return { log, tenant, ...(await serve(tenant, options)) };
}

test.each([
  ['its derived key', () => undefined],
  ['a certificate', () => ({ tls: makeCertificate() })],
])('a relay can read nothing of a session with a site that has %s', async (_, options) => {
  const relay = await tap((await site(options())).address);
  const connection = await connect(relay.address, { tls });
  expect(await connection.control('echo', 'a private row')).toMatchObject({ body: 'a private row' });
  expect(relay.seen()).not.toBe('');
  expect(relay.seen()).not.toMatch(/a private row|shop/);
});

test.each([
  [
    'encrypts again',
    tls,
    { code: 'OBS_PEER_TLS', message: expect.stringContaining('decrypts the connection') },
  ],
  // The port accepts only TLS.
  ['forwards plain text', undefined, { code: 'OBS_PEER_BROKE_OFF' }],
])('no login passes a relay that decrypts and %s, also in a tunnel', async (_, client, refusal) => {
  const { address, tenant } = await site();
  const relay = await tap(address, { server: otherKey, client });
  await expect(connect(relay.address, { tls })).rejects.toMatchObject(refusal);
  const tunnel = await Tunnel.open({ ...platform, address: relay.address });
  await expect(connect(relay.address, { tls, tunnelTo: () => tunnel })).rejects.toMatchObject(refusal);
  expect(tenant.peersSeen).toEqual([]);
});

test('a login works in a tunnel', async () => {
  const { address } = await site();
  const tunnel = await Tunnel.open({ ...platform, address });
  const net = { connect: expect.unreachable };
  expect((await connect(address, { net, tls, tunnelTo: () => tunnel })).peer.tenant).toBe('shop');
});

test('a session moves to a link only if no relay decrypts it', async () => {
  const { address, log } = await site();
  const connection = await connect(address, { tls });
  await connection.subscribe(log.state().end, [], { onChunk() {}, onHeartbeat() {}, onEnded() {} });
  const movesVia = async options => {
    const link = await SourceLink.open({ ...platform, address: (await tap(address, options)).address }, true);
    return new Promise(done => connection.channel.moveTo(link, done));
  };
  expect(await movesVia({ server: otherKey, client: tls })).toBe(false);
  expect(await movesVia({})).toBe(true);
});
