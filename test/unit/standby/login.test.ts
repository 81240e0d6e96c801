/** The login between peers over real sockets, against wrong, hostile and impatient ones. */
import { connect as connectTcp, createServer, type Socket } from 'node:net';
import { afterEach, expect, test } from 'vitest';
import type { NetAddress } from '../../../src/base/address.ts';
import { must } from '../../../src/base/assert.ts';
import { type ErrorCode } from '../../../src/base/catalogue.ts';
import { isObError, type ObError } from '../../../src/base/errors.ts';
import { roleEpoch } from '../../../src/base/scalars.ts';
import { isSilence } from '../../../src/base/silence.ts';
import { encodeFrameHeader, FrameReader } from '../../../src/codec/frame.ts';
import { peerHandshakeFrameBytesMax } from '../../../src/codec/limits.ts';
import { decodePeerMessage, encodePeerMessage, type PeerMessage } from '../../../src/codec/peer-message.ts';
import { type Connection, type Net, nodeNet } from '../../../src/platform/net.ts';
import { peerConnectionsMax, peerHandshakesMax } from '../../../src/standby/limits.ts';
import { addressRefusal, peerVersionMax, peerVersionMin } from '../../../src/standby/network/handshake.ts';
import { connectPeer } from '../../../src/standby/network/log-client.ts';
import { makeCertificate } from '../../support/certificate.ts';
import {
  append,
  atEnd,
  closeSites,
  connect,
  connectOptions,
  openLog,
  password,
  serve,
  testTenant,
  user,
  verifierOf,
} from '../../support/peer-sites.ts';
import { TcpProxy } from '../../support/tcp-proxy.ts';

afterEach(closeSites);

const failure = async (attempt: Promise<unknown>): Promise<ObError> => {
  try {
    await attempt;
  } catch (error) {
    if (isObError(error)) return error;
    throw error;
  }
  throw new Error('it was let in');
};

const refusal = async (attempt: Promise<unknown>): Promise<ErrorCode> => (await failure(attempt)).code;

const frameOf = (message: PeerMessage): Buffer => {
  const { type, payload } = encodePeerMessage(message);
  return Buffer.concat([encodeFrameHeader(type, payload), ...payload]);
};

/** A bare socket at the server, with what it answers. */
async function rawPeer(address: NetAddress): Promise<{
  socket: Socket;
  closed: Promise<void>;
  message: () => Promise<PeerMessage>;
}> {
  const socket = connectTcp(address.port, address.host);
  atEnd(() => {
    socket.destroy();
  });
  await new Promise<void>((resolve, reject) => socket.once('connect', resolve).once('error', reject));
  socket.on('error', () => {});
  const closed = new Promise<void>(resolve => socket.once('close', () => resolve()));
  const reader = new FrameReader(() => 65_536);
  const waiting: (() => void)[] = [];
  socket.on('data', bytes => {
    reader.push(bytes);
    waiting.splice(0).forEach(wake => wake());
  });
  const message = async (): Promise<PeerMessage> => {
    for (;;) {
      const frame = reader.next();
      if (frame?.kind === 'problem') throw new Error(frame.what);
      if (frame !== undefined) {
        const decoded = decodePeerMessage(frame.type, frame.payload);
        if (decoded.kind === 'problem') throw new Error(decoded.what);
        return decoded;
      }
      await new Promise<void>(resolve => waiting.push(resolve));
    }
  };
  return { socket, closed, message };
}

const helloMessage = {
  kind: 'hello',
  versionMin: peerVersionMin,
  versionMax: peerVersionMax,
  cluster: 'rome',
  site: 'rome-1',
  address: null,
  localTenant: 'shop',
  tenant: 'shop',
  user,
  incarnation: null,
  knownEpoch: roleEpoch(0),
  nonce: Buffer.alloc(24, 7).toString('base64'),
} as const;

test('a peer with the right password learns who is there and can ask', async () => {
  const log = await openLog();
  await append(log, 'x');
  const tenant = testTenant(log);
  const { address } = await serve(tenant);
  const connection = await connect(address);
  expect(connection.peer).toMatchObject({ cluster: 'paris', site: 'paris-1', tenant: 'shop', roleEpoch: 1 });
  await append(log, 'y');
  expect((await connection.describe()).log?.end).toEqual(log.state().end);
  expect(await connection.control('hello', { a: 1 })).toEqual({
    op: 'hello',
    body: { a: 1 },
    site: 'rome-1',
  });
});

test('a wrong password and an unknown user are refused in the same words', async () => {
  const { address } = await serve(testTenant(await openLog()));
  const wrong = refusal(
    connectPeer(connectOptions(address, { credential: { kind: 'password', user, password: 'no' } })),
  );
  const unknown = refusal(
    connectPeer(connectOptions(address, { credential: { kind: 'password', user: 'nobody', password } })),
  );
  expect(await Promise.all([wrong, unknown])).toEqual(['OBS_PEER_ACCESS_DENIED', 'OBS_PEER_ACCESS_DENIED']);
});

test('an unknown user meets the same challenge each time, as a known one would', async () => {
  const { address } = await serve(testTenant(await openLog()));
  const salts: string[] = [];
  for (const name of ['nobody', 'nobody', 'somebody']) {
    const peer = await rawPeer(address);
    peer.socket.write(frameOf({ ...helloMessage, user: name }));
    const challenge = await peer.message();
    if (challenge.kind !== 'challenge') throw new Error(challenge.kind);
    expect(challenge.iterations).toBe(4_096);
    salts.push(challenge.salt);
  }
  expect(salts[0]).toBe(salts[1]);
  expect(salts[0]).not.toBe(salts[2]);
});

test('a tenant that is not there, of another incarnation, or of another protocol version is told apart', async () => {
  const { address } = await serve(testTenant(await openLog()));
  expect(await refusal(connectPeer(connectOptions(address, { tenant: 'attic' })))).toBe(
    'OBS_PEER_NO_SUCH_TENANT',
  );
  expect(await refusal(connectPeer(connectOptions(address, { incarnation: 'another' })))).toBe(
    'OBS_PEER_INCARNATION',
  );
  const peer = await rawPeer(address);
  peer.socket.write(frameOf({ ...helloMessage, versionMin: 7, versionMax: 9 }));
  expect(await peer.message()).toMatchObject({ kind: 'error', code: 'OBS_PEER_VERSION' });
});

test('the keys learned from a login log in at a site with the same users, until the password changes', async () => {
  const tenant = testTenant(await openLog());
  const { address } = await serve(tenant);
  await connect(address);
  const learned = tenant.peersSeen[0]?.credential;
  if (learned === undefined) throw new Error('nothing was learned');
  expect(learned).toMatchObject({ kind: 'keys', user });
  const back = await connect(address, { credential: learned });
  expect(back.peer.tenant).toBe('shop');

  const changed = await serve(testTenant(await openLog()), {
    directory: { find: () => tenant, verifier: async () => verifierOf('another password') },
  });
  // The salt of the test's verifiers is fixed; a changed password draws a new one.
  const other = { ...learned, salt: Buffer.alloc(16, 1) };
  expect(await refusal(connectPeer(connectOptions(changed.address, { credential: other })))).toBe(
    'OBS_PEER_ACCESS_DENIED',
  );
});

test('a peer that knows of a newer role epoch is believed only after its login', async () => {
  const tenant = testTenant(await openLog());
  const { address } = await serve(tenant);
  await refusal(
    connectPeer(
      connectOptions(address, {
        knownEpoch: roleEpoch(5),
        credential: { kind: 'password', user, password: 'no' },
      }),
    ),
  );
  expect(tenant.epochsSeen).toEqual([]);
  await connect(address, { knownEpoch: roleEpoch(5) });
  expect(tenant.epochsSeen).toMatchObject([
    { epoch: 5, peer: { site: 'rome-1', address: '127.0.0.1:4242' } },
  ]);
});

test('an address that leads every other machine to itself is one to this machine alone', () => {
  const isRefused = (address: string | null, sameMachine = false) =>
    addressRefusal({ site: 'rome-1', address }, { sameMachine }) !== undefined;
  const local = [
    '127.0.0.1:2882',
    '127.0.0.2:2882',
    'localhost:2882',
    '[::1]:2882',
    '0.0.0.0:2882',
    '[::]:2882',
  ];
  for (const address of [...local, '10.0.0.5:2882;127.0.0.1:2882']) {
    expect(isRefused(address), address).toBe(true);
    expect(isRefused(address, true), address).toBe(false);
  }
  for (const address of [null, '10.0.0.5:2882', 'rome-1:2882', '[fd00::1]:2882', '127.example:2882'])
    expect(isRefused(address), String(address)).toBe(false);
});

/** The real network, as if the other end were on another machine. */
function netBetweenMachines(): Net {
  const far = (connection: Connection): Connection => ({
    remoteAddress: connection.remoteAddress,
    loopback: false,
    sameMachine: false,
    get queuedBytes() {
      return connection.queuedBytes;
    },
    write: parts => connection.write(parts),
    onData: listener => connection.onData(listener),
    onClose: listener => connection.onClose(listener),
    end: () => connection.end(),
    destroy: () => connection.destroy(),
  });
  return {
    connect: async (address, options) => far(await nodeNet.connect(address, options)),
    listen: (address, options, accept) =>
      nodeNet.listen(address, options, connection => accept(far(connection))),
  };
}

test('a site that could not be asked later is refused with the reason, and its newer role epoch is heeded', async () => {
  const tenant = testTenant(await openLog());
  const { address } = await serve(tenant, { net: netBetweenMachines() });
  const login = connectPeer(connectOptions(address, { knownEpoch: roleEpoch(5) }));
  await expect(login).rejects.toMatchObject({
    code: 'OBS_PEER_ADDRESS_LOCAL',
    details: { site: 'rome-1', told: '127.0.0.1:4242' },
  });
  expect(tenant.peersSeen).toEqual([]);
  expect(tenant.epochsSeen).toMatchObject([{ epoch: 5, peer: { site: 'rome-1', address: null } }]);
  await connect(address, { advertise: 'rome-1:2882' });
  expect(tenant.peersSeen).toMatchObject([{ peer: { address: 'rome-1:2882' } }]);
});

test('a source that could not follow later is not followed', async () => {
  const { address } = await serve(testTenant(await openLog()), { advertise: () => '127.0.0.1:2882' });
  const login = connectPeer(connectOptions(address, { net: netBetweenMachines() }));
  expect(await refusal(login)).toBe('OBS_PEER_ADDRESS_LOCAL');
});

test('a role epoch that no peer can have seen is not believed', async () => {
  const tenant = testTenant(await openLog());
  const { address } = await serve(tenant);
  const far = connectPeer(connectOptions(address, { knownEpoch: roleEpoch(Number.MAX_SAFE_INTEGER) }));
  expect(await refusal(far)).toBe('OBS_PEER_BAD_REQUEST');
  expect(tenant.epochsSeen).toEqual([]);
});

test('a recorded login does not open a second door', async () => {
  const tenant = testTenant(await openLog());
  const { address } = await serve(tenant);
  const proxy = await new TcpProxy(address).start();
  atEnd(() => proxy.close());
  const recorded: Buffer[] = [];
  proxy.alter = (bytes, direction) => {
    if (direction === 'to server') recorded.push(bytes);
    return bytes;
  };
  await connect(proxy.address);
  const seen = tenant.peersSeen.length;
  const thief = await rawPeer(address);
  thief.socket.write(recorded[0] ?? '');
  expect((await thief.message()).kind).toBe('challenge');
  thief.socket.write(recorded[1] ?? '');
  expect(await thief.message()).toMatchObject({ kind: 'error', code: 'OBS_PEER_ACCESS_DENIED' });
  await thief.closed;
  expect(tenant.peersSeen.length).toBe(seen);
});

test('any altered byte of a login or of what follows ends the connection', async () => {
  const tenant = testTenant(await openLog());
  const { address } = await serve(tenant);
  const proxy = await new TcpProxy(address).start();
  atEnd(() => proxy.close());
  for (const direction of ['to server', 'to client'] as const) {
    for (const nth of [0, 1, 2]) {
      let count = 0;
      proxy.alter = (bytes, way) => {
        if (way === direction) count += 1;
        if (way !== direction || count !== nth + 1) return bytes;
        const altered = Buffer.from(bytes);
        // Payload of the frame, checksum repaired: only the authentication can notice.
        const at = altered.length - 3;
        altered[at] = (altered[at] ?? 0) ^ 1;
        return rechecked(altered);
      };
      const before = tenant.peersSeen.length;
      const attempt = connectPeer(connectOptions(proxy.address)).then(async connection => {
        atEnd(() => connection.close());
        await connection.control('x', 1);
        await connection.control('y', 2);
      });
      expect([
        'OBS_PEER_PROTOCOL',
        'OBS_PEER_BROKE_OFF',
        'OBS_PEER_CLOSED',
        'OBS_PEER_ACCESS_DENIED',
      ]).toContain(await refusal(attempt));
      if (nth < 2 && direction === 'to server') expect(tenant.peersSeen.length).toBe(before);
    }
  }
});

/** Repairs the checksum of the last frame in `bytes`. */
function rechecked(bytes: Buffer): Buffer {
  let at = 0;
  for (let next = 0; next < bytes.length; next = at + 12 + bytes.readUInt32LE(at + 4)) {
    at = next;
    if (at + 12 + bytes.readUInt32LE(at + 4) >= bytes.length) break;
  }
  const payload = bytes.subarray(at + 12);
  encodeFrameHeader(bytes.readUInt8(at + 3), [payload]).forEach((byte, index) => {
    bytes[at + index] = byte;
  });
  return bytes;
}

test('a server that does not hold the verifier is not believed', async () => {
  const impostor = createServer(socket => {
    const reader = new FrameReader(() => 65_536);
    socket.on('error', () => {});
    socket.on('data', bytes => {
      reader.push(bytes);
      for (let frame = reader.next(); frame?.kind === 'frame'; frame = reader.next()) {
        const message = decodePeerMessage(frame.type, frame.payload);
        if (message.kind === 'hello') {
          socket.write(
            frameOf({
              kind: 'challenge',
              version: 1,
              nonce: message.nonce + Buffer.alloc(24, 9).toString('base64'),
              salt: Buffer.alloc(16, 1).toString('base64'),
              iterations: 4_096,
            }),
          );
        } else {
          socket.write(frameOf({ kind: 'welcome', signature: Buffer.alloc(32).toString('base64') }));
        }
      }
    });
  });
  await new Promise<void>(resolve => impostor.listen(0, '127.0.0.1', resolve));
  atEnd(() => new Promise<void>(resolve => impostor.close(() => resolve())));
  const bound = impostor.address();
  const port = bound !== null && typeof bound === 'object' ? bound.port : 0;
  expect(await refusal(connectPeer(connectOptions({ host: '127.0.0.1', port })))).toBe('OBS_PEER_PROTOCOL');
});

test('before a login only small frames of a login are read; anything else ends the connection', async () => {
  const { address } = await serve(testTenant(await openLog()));
  const hostile = [
    Buffer.from('GET / HTTP/1.1\r\nHost: x\r\n\r\n'),
    Buffer.alloc(70_000, 0xff),
    encodeFrameHeader(1, [new Uint8Array(peerHandshakeFrameBytesMax + 1)]),
    frameOf({ kind: 'describe', id: 1 }),
    frameOf({ kind: 'proof', nonce: '', proof: '' }),
    frameOf({ kind: 'welcome', signature: '' }),
    Buffer.concat([frameOf(helloMessage), frameOf(helloMessage)]),
    Buffer.concat([encodeFrameHeader(1, [Buffer.from('{"tenant":')]), Buffer.from('{"tenant":')]),
  ];
  for (const bytes of hostile) {
    const peer = await rawPeer(address);
    peer.socket.write(bytes);
    await peer.closed;
  }
  // The server goes on.
  expect((await connect(address)).peer.tenant).toBe('shop');
});

test('connections that do not log in are bounded: the oldest goes, and peers that log in get through', async () => {
  const { address } = await serve(testTenant(await openLog()));
  const silent: Awaited<ReturnType<typeof rawPeer>>[] = [];
  for (let i = 0; i < peerHandshakesMax; i += 1) silent.push(await rawPeer(address));
  // The server has taken all of them once it answers the last.
  silent.at(-1)?.socket.write(frameOf(helloMessage));
  await silent.at(-1)?.message();
  expect((await connect(address)).peer.tenant).toBe('shop');
  expect(await silent[0]?.message()).toMatchObject({ kind: 'error', code: 'OBS_PEER_BUSY' });
  await silent[0]?.closed;
  expect(silent[1]?.socket.destroyed).toBe(false);
});

test('a server with as many peers as it takes says so to the next one', async () => {
  const tenant = testTenant(await openLog());
  const { address } = await serve(tenant);
  await connect(address);
  const credential = must(tenant.peersSeen[0], 'the first login').credential;
  for (let left = peerConnectionsMax - 1; left > 0; left -= peerHandshakesMax) {
    const atOnce = Array.from({ length: Math.min(left, peerHandshakesMax) });
    await Promise.all(atOnce.map(() => connect(address, { credential })));
  }
  expect(await refusal(connectPeer(connectOptions(address)))).toBe('OBS_PEER_BUSY');
});

test('an address where nobody listens is unreachable, by name', async () => {
  const { address, server } = await serve(testTenant(await openLog()));
  await server.stop();
  const attempt = connectPeer(connectOptions(address));
  await expect(attempt).rejects.toThrow(`127.0.0.1:${address.port}`);
  expect(await refusal(attempt)).toBe('OBS_PEER_UNREACHABLE');
});

test('the failures of a handler cross the wire as catalogued errors, never as a fault of this process', async () => {
  const tenant = testTenant(await openLog());
  tenant.control = async () => {
    throw new Error('something inside');
  };
  const { address } = await serve(tenant);
  const connection = await connect(address);
  expect(await refusal(connection.control('x', null))).toBe('OBS_PEER_FAILED');
});

test('over TLS the same login works, and a certificate of somebody else is refused', async () => {
  const mine = makeCertificate();
  const other = makeCertificate();
  const log = await openLog();
  await append(log, 'x');
  const { address } = await serve(testTenant(log), { tls: mine });
  const connection = await connect(address, { tls: { authorities: mine.certificate } });
  expect((await connection.describe()).log?.end).toEqual(log.state().end);
  expect(
    await refusal(connectPeer(connectOptions(address, { tls: { authorities: other.certificate } }))),
  ).toBe('OBS_PEER_TLS');
  // A peer without TLS speaks to a TLS port: it is cut, and the server goes on.
  expect(await refusal(connectPeer(connectOptions(address)))).toBe('OBS_PEER_CLOSED');
  expect((await connect(address, { tls: { authorities: mine.certificate } })).peer.tenant).toBe('shop');
});

test('a living site is not taken for a dead one for a certificate that has expired, its own or that of this side', async () => {
  const [valid, expired] = [makeCertificate(), makeCertificate({ expired: true })];
  const authorities = valid.certificate + expired.certificate;
  const tenant = testTenant(await openLog());
  const old = await serve(tenant, { tls: expired });
  const toOld = connectPeer(connectOptions(old.address, { tls: { authorities } }));
  await expect(toOld).rejects.toThrow(/certificate has expired/);
  expect(await refusal(toOld)).toBe('OBS_PEER_TLS');
  const asking = await serve(tenant, { tls: { ...valid, authorities } });
  expect((await connect(asking.address, { tls: { authorities, own: valid } })).peer.tenant).toBe('shop');
  const withOld = connectPeer(connectOptions(asking.address, { tls: { authorities, own: expired } }));
  await expect(withOld).rejects.toThrow(/certificate of this server.*expired/);
  expect(isSilence(await failure(withOld))).toBe(false);
  const bare = await failure(connectPeer(connectOptions(asking.address, { tls: { authorities } })));
  expect(isSilence(bare)).toBe(false);
});

test('a site with TLS and one without know of each other that they are there', async () => {
  const tls = makeCertificate();
  const without = await serve(testTenant(await openLog()));
  const options = connectOptions(without.address, { tls: { authorities: tls.certificate } });
  expect(await refusal(connectPeer(options))).toBe('OBS_PEER_TLS');
});

test('a proxy that accepts and closes before a dead site is taken for nobody, with TLS and without', async () => {
  const proxy = createServer(socket => {
    socket.on('error', () => {});
    socket.on('data', () => socket.destroy());
  });
  await new Promise<void>(resolve => proxy.listen(0, '127.0.0.1', resolve));
  atEnd(() => new Promise<void>(resolve => proxy.close(() => resolve())));
  const bound = proxy.address();
  const port = bound !== null && typeof bound === 'object' ? bound.port : 0;
  for (const tls of [{}, { tls: { authorities: makeCertificate().certificate } }]) {
    const attempt = connectPeer(connectOptions({ host: '127.0.0.1', port }, tls));
    expect(isSilence(await failure(attempt))).toBe(true);
  }
});

test('a proxy that terminates TLS in front of a dead site looks like a living site', async () => {
  const tls = makeCertificate();
  const proxy = await nodeNet.listen({ host: '127.0.0.1', port: 0 }, { tls }, connection =>
    connection.onData(() => connection.destroy()),
  );
  atEnd(() => proxy.close());
  const attempt = connectPeer(connectOptions(proxy.address, { tls: { authorities: tls.certificate } }));
  expect(await refusal(attempt)).toBe('OBS_PEER_BROKE_OFF');
});
