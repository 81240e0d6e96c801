/** Listeners with pinned keys, on real sockets. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { nodeNet, TlsRefusal } from '../../../src/platform/net.ts';
import { derivePinnedKey } from '../../../src/platform/pinned-key.ts';
import { clusterNet } from '../../../src/rpc/cluster-tls.ts';
import { makeCertificate } from '../../support/certificate.ts';

const [one, two, other] = ['one', 'two', 'other'].map(secret => derivePinnedKey(secret, 'site'));

/** Responds to each chunk with the chunk and with whether it was encrypted. */
async function listen(options, net = nodeNet) {
  const listener = await net.listen(
    { host: '127.0.0.1', port: 0 },
    { connectionsMax: 200, ...options },
    each =>
      each.onData(bytes => each.write([bytes, Buffer.from(each.binding === undefined ? ' plain' : ' tls')])),
  );
  onTestFinished(() => listener.close());
  return listener;
}

async function echo({ address }, tls?: object, net = nodeNet) {
  const connection = await net.connect(address, { timeoutMs: 60_000, tls });
  const response = new Promise(resolve => {
    connection.onData(bytes => resolve(Buffer.from(bytes).toString()));
    connection.onClose(() => resolve('closed'));
  });
  connection.write([Buffer.from('hello')]);
  return response.finally(() => connection.destroy());
}

test('derives the pin that other sites have stored, and another for each purpose', () => {
  expect(one.pin).toBe('21fbd146f16a5369151020462435e3fd');
  expect(derivePinnedKey('one', 'cluster').pin).not.toBe(one.pin);
});

test('one port serves the clients that pin either key, and none in plain text', async () => {
  const listener = await listen({ keys: [one, two] });
  expect(await echo(listener)).toBe('closed');
  expect(await echo(listener, { pins: [one.pin] })).toBe('hello tls');
  expect(await echo(listener, { pins: [other.pin, two.pin] })).toBe('hello tls');
  await expect(echo(listener, { pins: [other.pin] })).rejects.toBeInstanceOf(TlsRefusal);
});

test('a client with pins does not use a listener without TLS', async () => {
  await expect(echo(await listen({}), { pins: [one.pin] })).rejects.toBeInstanceOf(TlsRefusal);
});

test('a configured certificate keeps its rules beside a pinned key', async () => {
  const own = makeCertificate();
  const authorities = own.certificate;
  const listener = await listen({ tls: { ...own, authorities }, keys: [one] });
  expect(await echo(listener, { authorities, own })).toBe('hello tls');
  expect(await echo(listener, { authorities, own, pins: [one.pin] })).toBe('hello tls');
  expect(await echo(listener, { pins: [one.pin] })).toBe('closed');
  expect(await echo(listener)).toBe('closed');
});

test('silent connections keep out no client, and do not hold up the close', async () => {
  const listener = await listen({ keys: [one] });
  const silent = Array.from({ length: 70 }, () => connect(listener.address).on('error', () => {}));
  await Promise.all(silent.map(socket => once(socket, 'connect')));
  expect(await echo(listener, { pins: [one.pin] })).toBe('hello tls');
});

test('every cluster secret turns TLS on, with or without the prefix', async () => {
  const server = await listen({}, clusterNet(nodeNet, ['obtls_a']));
  expect(await echo(server, undefined, clusterNet(nodeNet, ['obtls_a']))).toBe('hello tls');
  expect(await echo(server)).toBe('closed');
  await expect(echo(server, undefined, clusterNet(nodeNet, ['obtls_b']))).rejects.toBeInstanceOf(TlsRefusal);
  const arbiter = await listen({}, clusterNet(nodeNet, ['obtls_a', 'obtls_b', 'c']));
  expect(await echo(arbiter, undefined, clusterNet(nodeNet, ['obtls_b']))).toBe('hello tls');
  expect(await echo(arbiter, undefined, clusterNet(nodeNet, ['c']))).toBe('hello tls');
  expect(await echo(arbiter)).toBe('closed');
});
