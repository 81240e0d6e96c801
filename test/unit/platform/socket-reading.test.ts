import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type OnReadOpts, type Socket } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { copyingTo, onChunk, stopReading } from '../../../src/platform/socket-reading.ts';

async function connected(onread?: OnReadOpts): Promise<{ accepted: Socket; client: Socket }> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = connect({ port: (server.address() as AddressInfo).port, host: '127.0.0.1', onread });
  const [accepted] = (await once(server, 'connection')) as [Socket];
  server.close();
  onTestFinished(() => {
    client.destroy();
    accepted.destroy();
  });
  return { accepted, client };
}

test('a later read does not overwrite an earlier chunk', async () => {
  const chunks: Buffer[] = [];
  const { accepted, client } = await connected(copyingTo(chunk => chunks.push(chunk)));
  const sent = randomBytes(1_048_576);
  accepted.end(sent);
  await once(client, 'close');
  expect(Buffer.concat(chunks).equals(sent)).toBe(true);
});

test.for(['', 'first'])(
  'a socket that stops after reading "%s" leaves the rest in the kernel',
  async first => {
    const { accepted, client } = await connected();
    if (first !== '')
      await new Promise(resolve => {
        onChunk(accepted, resolve);
        client.write(first);
      });
    expect(stopReading(accepted)).toBe(true);
    await new Promise(resolve => client.write('rest', resolve));
    for (let turn = 0; turn < 20; turn++) await nextTurn();
    expect(accepted.bytesRead).toBe(first.length);
  },
);

test.for([
  ['is missing', undefined],
  ['fails', () => -1],
] as const)("the client is disconnected if Node's private call %s", async ([, readStop]) => {
  const { accepted, client } = await connected();
  Object.defineProperty(Reflect.get(accepted, '_handle'), 'readStop', { value: readStop });
  expect(stopReading(accepted)).toBe(false);
  await once(client.resume(), 'close');
});
