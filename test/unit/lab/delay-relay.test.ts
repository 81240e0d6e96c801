import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { DelayRelay } from '../../../src/lab/bench/delay-relay.ts';

test('the relay holds what a client sends, keeps its order and passes on its end', async () => {
  const echo = createServer(socket => socket.pipe(socket)).listen(0, '127.0.0.1');
  onTestFinished(() => void echo.close());
  await once(echo, 'listening');
  using relay = new DelayRelay(5);
  const { port } = await relay.to({ port: (echo.address() as AddressInfo).port });
  const client = connect({ host: '127.0.0.1', port, noDelay: true });
  const [accepted] = await once(echo, 'connection');
  let echoed = '';
  client.on('data', chunk => (echoed += String(chunk)));
  for (const word of ['one', 'two', 'three']) await new Promise(resolve => client.write(word, resolve));
  await expect.poll(() => echoed).toBe('onetwothree');
  expect(relay.meanDelayMs).toBeGreaterThan(4.9);
  client.end();
  await once(accepted, 'close');
});
