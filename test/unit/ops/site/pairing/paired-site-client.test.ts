import { expect, test } from 'vitest';
import { ObError } from '../../../../../src/base/errors.ts';
import { connectionTrustedMs, listingCallMs, siteCallMs } from '../../../../../src/ops/site/limits.ts';
import { PairedSiteClient } from '../../../../../src/ops/site/pairing/paired-site-client.ts';
import { ManualClock } from '../../../../support/manual-clock.ts';

const route = { from: 'b:1', secret: 'secret' };
const timeout = new ObError('OBS_PEER_TIMEOUT', { address: 'b:1', what: 'a request', timeoutMs: 1 });

function setUp() {
  const clock = new ManualClock();
  const site = { id: 'b', isRevoked: false, isKept: true, loginDelay: Promise.resolve() };
  const connections: { open: boolean; isDead: boolean; received: string[] }[] = [];
  const heard: string[] = [];
  const login = async () => {
    await site.loginDelay;
    if (site.isRevoked) throw new ObError('OBS_SITE_CREDENTIAL_REFUSED', { address: 'b:1' });
    const connection = {
      peer: { site: site.id },
      open: true,
      isDead: false,
      received: [] as string[],
      describe: () => connection.control('describe', () => ({})),
      control: async (op: string, respond: () => unknown) => {
        connection.received.push(op);
        if (connection.isDead) throw timeout;
        if (site.isRevoked) throw new ObError('OBS_PEER_BAD_REQUEST', { what: 'revoked' });
        return respond();
      },
      close: () => (connection.open = false),
    };
    connections.push(connection);
    return connection;
  };
  const client = new PairedSiteClient({
    clock,
    login,
    isKept: () => site.isKept,
    onHeard: id => heard.push(id),
  });
  const ask = (op: string, more = {}) =>
    client.ask(route, { op, body: () => op, timeoutMs: siteCallMs, ...more });
  return { clock, site, connections, heard, client, ask };
}

test('requests share one login, and each response is a sign of life', async () => {
  const { ask, connections, heard } = setUp();
  expect([...(await Promise.all([ask('one'), ask('two')])), await ask('three')]).toEqual([
    'one',
    'two',
    'three',
  ]);
  expect(connections).toMatchObject([{ open: true }]);
  expect(heard).toEqual(['b', 'b', 'b']);
});

test('a patient request that times out keeps its connection until another has logged in', async () => {
  const { ask, site, connections } = setUp();
  const patient = { isPatient: true };
  await ask('one', patient);
  const login = Promise.withResolvers<void>();
  site.loginDelay = login.promise;
  connections[0].isDead = true;
  await expect(ask('late', patient)).rejects.toBe(timeout);
  await expect(ask('late', patient)).rejects.toBe(timeout);
  connections[0].isDead = false;
  expect(await ask('two', patient)).toBe('two');
  login.resolve();
  await expect.poll(() => connections[0].open).toBe(false);
  await ask('three', patient);
  expect(connections.slice(1)).toMatchObject([{ open: true, received: ['three'] }]);
});

test('a revoked credential is reported as a login reports it', async () => {
  const { ask, site, connections } = setUp();
  await ask('one');
  site.isRevoked = true;
  await expect(ask('two')).rejects.toMatchObject({ code: 'OBS_SITE_CREDENTIAL_REFUSED' });
  expect(connections).toMatchObject([{ open: false }]);
});

test('a request for one site is not sent to another that has taken its address', async () => {
  const { ask, site, connections, heard } = setUp();
  site.id = 'c';
  await expect(ask('one', { site: 'b' })).rejects.toMatchObject({ code: 'OBS_PEER_UNREACHABLE' });
  expect([connections[0]?.received, heard]).toEqual([[], []]);
});

test('a request that times out is not repeated, and lets the others on its connection finish', async () => {
  const { ask, connections } = setUp();
  const slow = Promise.withResolvers<string>();
  const waiting = ask('slow', { body: () => slow.promise });
  await expect(ask('lost', { body: () => Promise.reject(timeout) })).rejects.toBe(timeout);
  await ask('next');
  expect(connections).toMatchObject([{ open: true, received: ['slow', 'lost'] }, { received: ['next'] }]);
  slow.resolve('done');
  expect(await waiting).toBe('done');
  expect(connections).toMatchObject([{ open: false }, { open: true }]);
});

test('a long request does not wait on a connection that has died unnoticed', async () => {
  const { ask, clock, connections } = setUp();
  await ask('one');
  for (const connection of connections) connection.isDead = true;
  clock.advance(connectionTrustedMs);
  expect(await ask('list', { timeoutMs: listingCallMs })).toBe('list');
  expect(connections).toMatchObject([{ open: false, received: ['one', 'describe'] }, { received: ['list'] }]);
});

test('no connection is kept without a pairing, or after a stop', async () => {
  const { ask, site, client, connections } = setUp();
  site.isKept = false;
  await ask('one');
  site.isKept = true;
  await ask('two');
  client.stop();
  await ask('three');
  expect(connections.map(({ open }) => open)).toEqual([false, false, false]);
});
