/** TLS between nodes, with the certificates that a configuration names or the key from their secret. */
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { type Connection, nodeNet } from '../../../src/platform/net.ts';
import { clusterNet } from '../../../src/rpc/cluster-tls.ts';
import { readCertificates } from '../../../src/server/security/certificates.ts';
import { parseConfig } from '../../../src/server/config/server-config.ts';
import { makeCertificate } from '../../support/certificate.ts';
import { afterwards, clusterSecret, introduce, say, startNode, stopNodes } from '../../support/nodes.ts';
import { tap } from '../../support/tap.ts';
import { until } from '../../support/wait.ts';

afterEach(stopNodes);

/** Files with a certificate, its key, and the certificate as the only authority. */
function filesOf({ certificate, key }: ReturnType<typeof makeCertificate>) {
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-tls-'));
  afterwards(() => rmSync(directory, { recursive: true, force: true }));
  const put = (name: string, text: string): string => {
    writeFileSync(join(directory, name), text);
    return join(directory, name);
  };
  return {
    tlsCertFile: put('certificate.pem', certificate),
    tlsKeyFile: put('key.pem', key),
    tlsCaFile: put('authorities.pem', certificate),
  };
}

function certificatesFor(files: ReturnType<typeof filesOf>) {
  const config = parseConfig('dataDirectory: d', '/tmp');
  return readCertificates({
    ...config,
    peer: { ...config.peer, ...files },
    cluster: { ...config.cluster, ...files },
  });
}

test('servers that one authority has signed connect with each other, and nobody else does', async () => {
  const tls = must(certificatesFor(filesOf(makeCertificate())).cluster, 'certificates of the cluster');
  const [a, b] = [await startNode('a', { tls }), await startNode('b', { tls })];
  await introduce(a, b);
  say(a, b, 'in secret');
  await until(() => b.received.length === 1);
  // Trusts them, and shows nothing itself.
  const { authorities } = must(tls.client, 'client');
  const bare = await startNode('c', {
    tls: { server: tls.server, client: { authorities: must(authorities, 'authorities') } },
  });
  await expect(bare.links.requestAt(b.address, 'who', null)).rejects.toMatchObject({
    code: 'OBS_NODE_UNREACHABLE',
  });
  const foreign = makeCertificate();
  const other = await startNode('d', {
    tls: { server: tls.server, client: { ...tls.client, own: foreign } },
  });
  await expect(other.links.requestAt(b.address, 'who', null)).rejects.toMatchObject({
    code: 'OBS_NODE_UNREACHABLE',
  });
});

test('sites that one authority has signed connect with each other', async () => {
  const peer = must(certificatesFor(filesOf(makeCertificate())).peer, 'certificates of the site');
  const accepted = Promise.withResolvers<Connection>();
  const listener = await nodeNet.listen(
    { host: '127.0.0.1', port: 0 },
    { connectionsMax: 10, tls: peer.server },
    accepted.resolve,
  );
  afterwards(() => listener.close());
  const connection = await nodeNet.connect(listener.address, {
    timeoutMs: 1_000,
    tls: peer.client,
  });
  const other = await accepted.promise;
  const heard = Promise.withResolvers<string>();
  other.onData(bytes => heard.resolve(Buffer.from(bytes).toString()));
  connection.write([Buffer.from('hello')]);
  expect(await heard.promise).toBe('hello');
  connection.destroy();
});

test('connections that say nothing do not keep those out who speak TLS', async () => {
  const certificate = makeCertificate();
  const connectionsMax = 8;
  const accepted: Connection[] = [];
  const listener = await nodeNet.listen(
    { host: '127.0.0.1', port: 0 },
    { connectionsMax, tls: certificate },
    connection => accepted.push(connection),
  );
  afterwards(() => listener.close());
  const silent: Socket[] = [];
  const beSilent = async (count: number): Promise<void> => {
    for (let made = 0; made < count; made += 1) {
      const socket = connect(listener.address);
      socket.on('error', () => {});
      afterwards(() => void socket.destroy());
      await once(socket, 'connect');
      silent.push(socket);
    }
  };
  const closed = (): number => silent.filter(socket => socket.closed).length;
  await beSilent(2 * connectionsMax);
  // The oldest made room.
  await until(() => closed() === 2 * connectionsMax - connectionsMax / 2);
  let lost = 0;
  for (let count = 0; count < connectionsMax / 2; count += 1) {
    const connection = await nodeNet.connect(listener.address, {
      timeoutMs: 1_000,
      tls: { authorities: certificate.certificate },
    });
    connection.onClose(() => (lost += 1));
    afterwards(() => connection.destroy());
  }
  await until(() => accepted.length === connectionsMax / 2);
  // Who was let in makes room for nobody.
  const before = closed();
  await beSilent(connectionsMax);
  await until(() => closed() >= before + connectionsMax - connectionsMax / 2);
  expect(lost).toBe(0);
});

const serverWith = (id: string, secret = clusterSecret) =>
  startNode(id, { secret, net: clusterNet(nodeNet, [secret]) });

test.each([clusterSecret, `obtls_${clusterSecret}`])(
  'a relay reads nothing between servers with "%s"',
  async secret => {
    const [a, b] = [await serverWith('a', secret), await serverWith('b', secret)];
    const [toA, toB] = [await tap(a.address), await tap(b.address)];
    await introduce({ ...a, address: toA.address }, { ...b, address: toB.address });
    say(a, b, 'a private row');
    await until(() => b.received.length === 1);
    expect(toA.seen() + toB.seen()).not.toBe('');
    expect(toA.seen() + toB.seen()).not.toMatch(/a private row|rome/);
  },
);

test('servers do not fall back to plain text when a relay drops TLS', async () => {
  const [a, b] = [await serverWith('a'), await serverWith('b')];
  const relay = await tap(b.address, { dropsTls: true });
  await expect(a.links.requestAt(relay.address, 'who', 'a private row')).rejects.toMatchObject({
    code: 'OBS_NODE_UNREACHABLE',
  });
  expect(relay.seen()).not.toMatch(/a private row|rome/);
});

test.each([clusterSecret, `obtls_${clusterSecret}`])(
  'a server with another secret than "%s" is refused for that reason',
  async secret => {
    const [a, b] = [await serverWith('a', secret), await serverWith('b', `${secret} and more`)];
    await expect(a.links.requestAt(b.address, 'who', null)).rejects.toMatchObject({
      code: 'OBS_NODE_SECRET',
    });
  },
);
