/** The rotation of a site's TLS key, with real listeners. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { askConfigServer } from '../../../../../src/client/route-request.ts';
import { newCredential } from '../../../../../src/ops/site/pairing/credential.ts';
import { keyStateOf, rotateKey, SiteKeys } from '../../../../../src/ops/site/pairing/site-keys.ts';
import { SiteStore } from '../../../../../src/ops/site/site-store.ts';
import { nodeDisk } from '../../../../../src/platform/disk.ts';
import { nodeNet } from '../../../../../src/platform/net.ts';
import { setPinSuccessors } from '../../../../../src/platform/pinned-tls.ts';
import { nodeRandom } from '../../../../../src/platform/random.ts';
import { SecretBox } from '../../../../../src/rpc/secret-box.ts';

afterEach(() => setPinSuccessors({}));

function site() {
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-keys-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const secretKey = nodeRandom.bytes(32);
  const logger = { warn: vi.fn() };
  const options = { logger, directory, secretKey, box: new SecretBox(secretKey, nodeRandom), disk: nodeDisk };
  const store = new SiteStore({ run: async () => {} }, options.box);
  const keys = new SiteKeys(options);
  const rotate = async (distribute = async () => {}) => {
    await rotateKey(store, nodeRandom, distribute).finally(() => keys.use(keyStateOf(store.state)));
    await keys.save();
  };
  return { options, store, keys, rotate };
}

async function listen(keys, services?) {
  const options = { connectionsMax: 9, keys, services };
  const listener = await nodeNet.listen({ host: '127.0.0.1', port: 0 }, options, each =>
    each.onData(() => {}),
  );
  onTestFinished(() => listener.close());
  return listener.address;
}

const accepts = async (pins, keys) =>
  nodeNet.connect(await listen(keys), { timeoutMs: 60_000, tls: { pins } }).then(
    connection => (connection.destroy(), true),
    () => false,
  );

test('a paired site connects before and after it learns of a rotation, and then refuses the old keys, also after a restart', async () => {
  const [a, b] = [site(), site()];
  const pins = [a.keys.pin, b.keys.pin];
  await a.rotate();
  await a.rotate();
  setPinSuccessors({});
  expect(await accepts(pins, a.keys.all)).toBe(true);
  const secret = newCredential(nodeRandom, { id: '1'.repeat(16), pins });
  await b.store.update(() => ({ pairings: [{ secret, pin: a.keys.pin }] }));
  await b.rotate();
  setPinSuccessors({});
  await new SiteKeys(b.options).load();
  expect(await accepts(pins, a.keys.all)).toBe(true);
  for (const old of [a.keys.all[0], a.keys.all[1], b.keys.all[0]])
    expect(await accepts(pins, [old])).toBe(false);
});

test('a key is announced only when every server has it, and a late response does not bring the old one back', async () => {
  const { keys, store, rotate } = site();
  const { pin } = keys;
  await expect(rotate(() => Promise.reject(new Error('a server is down')))).rejects.toThrow('down');
  expect(keys.pin).toBe(pin);
  const earlier = keyStateOf(store.state);
  await rotate();
  keys.use(earlier);
  expect(keys.all.map(key => key.pin)).toEqual([pin, keys.pin]);
});

test('a damaged copy does not stop a server', async () => {
  const { keys, options } = site();
  writeFileSync(join(options.directory, 'tls.keys'), 'torn');
  await keys.load();
  expect(keys.all).toHaveLength(1);
  expect(options.logger.warn).toHaveBeenCalledOnce();
});

test('a copy that cannot be saved is reported once', async () => {
  const { keys, options, rotate } = site();
  mkdirSync(join(options.directory, 'tls.keys'));
  await rotate();
  expect(await keys.save()).toBe(false);
  expect(options.logger.warn).toHaveBeenCalledOnce();
});

test.each([
  ['another key', false, /pinned key/],
  ['no service for proxies', true, /does not serve proxies/],
])('a proxy sends no token to a peer port with %s', async (_, hasKey, why) => {
  const [a, b] = [site(), site()];
  const received = [];
  const services = {
    'obstandby-routes': socket => socket.on('error', () => {}).on('data', bytes => received.push(bytes)),
  };
  const { port } = await (hasKey ? listen(a.keys.all) : listen(b.keys.all, services));
  const url = `https://${a.keys.pin}@127.0.0.1:${port}`;
  const request = { url, path: '/', token: 'secret', body: {}, signal: new AbortController().signal };
  await expect(askConfigServer(request, null)).rejects.toThrow(why);
  expect(received).toEqual([]);
});
