import { afterEach, expect, test, vi } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { nodeClock } from '../../../src/platform/clock.ts';
import { nodeNet } from '../../../src/platform/net.ts';
import { tunnelTenantsMin } from '../../../src/standby/limits.ts';
import { PeerNetworkSource } from '../../../src/standby/network-source.ts';
import { SourceServers } from '../../../src/standby/network/source-servers.ts';
import { Tunnel } from '../../../src/standby/network/tunnel.ts';
import { atEnd, closeSites, connectOptions, openLog, serve, testTenant } from '../../support/peer-sites.ts';
import { VirtualTime } from '../../support/sim/virtual-time.ts';

afterEach(closeSites);

const awaitedSockets = () => process.getActiveResourcesInfo().filter(kind => kind === 'TCPSocketWrap').length;

test('a tunnel does not keep the process of its client from ending', async () => {
  const { address } = await serve(testTenant(await openLog()));
  const before = awaitedSockets();
  const tunnel = await Tunnel.open({ net: nodeNet, clock: nodeClock, address });
  expect(tunnel.isOpen).toBe(true);
  // The server's end is in this process too.
  expect(awaitedSockets() - before).toBe(1);
});

test('a standby repeats a refused login in the tunnel, and then pulls on a connection of its own', async () => {
  const tenant = testTenant(await openLog());
  const { address } = await serve(tenant);
  const tunnel = await Tunnel.open({ net: nodeNet, clock: nodeClock, address });
  const connect = vi.fn(nodeNet.connect);
  const source = new PeerNetworkSource({
    ...connectOptions(address, { net: { ...nodeNet, connect } }),
    addresses: [address],
    tunnelTo: () => tunnel,
  });
  Object.assign(tenant, { name: 'absent' });
  for (let attempt = 0; attempt < 3; attempt++)
    await expect(source.connect(0, 1)).rejects.toMatchObject({ code: 'OBS_PEER_NO_SUCH_TENANT' });
  expect(connect).toHaveBeenCalledTimes(1);
  Object.assign(tenant, { name: 'shop' });
  const connection = await source.connect(0, 1);
  atEnd(() => connection.close());
  expect([connect.mock.calls.length, connection.open]).toEqual([2, true]);
});

test('a tunnel that failed to open while its server was down opens as soon as that responds', async () => {
  const clock = new VirtualTime();
  const connect = vi.fn(() => Promise.reject(new Error('refused')));
  const servers = new SourceServers({ clock, net: { connect } });
  const address = { host: 'a', port: 1 };
  const crowd = async () => {
    for (let index = 0; index < tunnelTenantsMin; index++) servers.tunnelTo(address, `t${index}`);
    await clock.run(100);
    return connect.mock.calls.length;
  };
  const silence = new ObError('OBS_PEER_UNREACHABLE', { address: 'a:1', why: 'refused' });
  await expect(servers.login(address, () => Promise.reject(silence))).rejects.toBe(silence);
  expect([await crowd(), await crowd()]).toEqual([1, 1]);
  await servers.login(address, async () => ({ useLinks() {} }));
  expect(await crowd()).toBe(2);
});
