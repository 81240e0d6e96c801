/** A real HTTP server under a budget that counts only its connections. */
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import { type AddressInfo, connect, type Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { descriptorReserve, idleConnectionsKept } from '../../../src/base/limits.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
import { ResourceBudget } from '../../../src/platform/resource-budget.ts';
import { ManualClock } from '../../support/manual-clock.ts';

test('idle HTTP connections make room for other clients, oldest first, and a request is never cut off', async () => {
  const room = 2 * idleConnectionsKept;
  const budget = new ResourceBudget(new ManualClock(), silentLogger, {
    descriptors: () => ({ used: 0, limit: room + 2 * descriptorReserve.min }),
    memory: () => ({ used: 0, limit: 100 }),
    holdSpares() {},
    releaseSpares() {},
  });
  const server = createServer({ keepAliveTimeout: 0 }).listen(0, '127.0.0.1');
  onTestFinished(() => server.close().closeAllConnections());
  budget.watch(server);
  await once(server, 'listening');
  const accept = async (text = ''): Promise<Socket> => {
    const client = connect((server.address() as AddressInfo).port, '127.0.0.1').on('error', () => {});
    client.resume().write(text);
    return (await once(server, 'connection'))[0] as Socket;
  };
  const request = async (): Promise<[Socket, ServerResponse]> => {
    const requested = once(server, 'request');
    return [await accept('GET / HTTP/1.1\r\nHost: a\r\n\r\n'), (await requested)[1] as ServerResponse];
  };
  const [busy] = await request();
  const [answered, response] = await request();
  await once(response.end(), 'close');
  const sockets = [busy, answered];
  const closed = (): number[] => sockets.flatMap((socket, index) => (socket.destroyed ? index : []));
  while (sockets.length < room) sockets.push(await accept());
  expect(closed()).toEqual([]);
  sockets.push(await accept(), await accept());
  expect(closed()).toEqual([1, 2]);

  const refusals = Array.from({ length: room }, () => budget.refuseConnection(0));
  expect(refusals.findIndex(error => error !== null)).toBe(room - idleConnectionsKept);
  expect(sockets.length - closed().length).toBe(idleConnectionsKept + 1);
  expect(busy.destroyed).toBe(false);
});
