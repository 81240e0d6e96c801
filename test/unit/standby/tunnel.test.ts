import { afterEach, expect, test } from 'vitest';
import { nodeClock } from '../../../src/platform/clock.ts';
import { nodeNet } from '../../../src/platform/net.ts';
import { Tunnel } from '../../../src/standby/network/tunnel.ts';
import { closeSites, openLog, serve, testTenant } from '../../support/peer-sites.ts';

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
