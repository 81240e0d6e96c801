/** What a server says of tenants that it has not got. */
import { expect, test } from 'vitest';
import { peerDirectory } from '../../../src/server/tenant-access.ts';

test('a standby is told that there is no such tenant only by a server that has looked', () => {
  const node = { topology: null as unknown, tenantNamed: () => undefined };
  const directory = peerDirectory({
    registry: { find: () => undefined, findFailed: () => undefined, absence: () => undefined },
    control: { node },
    host: {},
  } as unknown as Parameters<typeof peerDirectory>[0]);
  expect(() => directory.find('orders')).toThrow(expect.objectContaining({ code: 'OBS_PEER_NOT_READY' }));
  node.topology = { servers: [], tenants: [] };
  expect(directory.find('orders')).toBeUndefined();
});
