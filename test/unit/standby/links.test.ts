/** Sessions that move to a link: who may, and that nothing is lost on the way. */
import { afterEach, expect, test } from 'vitest';
import { nodeClock } from '../../../src/platform/clock.ts';
import { nodeNet } from '../../../src/platform/net.ts';
import { nodeRandom } from '../../../src/platform/random.ts';
import { SourceLink } from '../../../src/standby/network/source-link.ts';
import { append, closeSites, connect, openLog, serve, testTenant } from '../../support/peer-sites.ts';

afterEach(closeSites);

const linkTo = (address, isShared = true) =>
  SourceLink.open({ net: nodeNet, clock: nodeClock, random: nodeRandom, address }, isShared);

const move = (connection, link): Promise<boolean> =>
  new Promise(done => connection.channel.moveTo(link, done));

async function subscriber() {
  const log = await openLog();
  const { address, server } = await serve(testTenant(log));
  const connection = await connect(address);
  const chunks = [];
  const ended = Promise.withResolvers();
  const events = { onChunk: chunk => chunks.push(chunk), onHeartbeat() {}, onEnded: ended.resolve };
  await connection.subscribe(log.state().end, [], events);
  return { log, address, server, connection, chunks, ended: ended.promise };
}

test('log and requests arrive in order while a session moves from link to link', async () => {
  const { log, address, connection, chunks } = await subscriber();
  for (let round = 0; round < 4; round += 1) {
    const link = await linkTo(address, round % 2 === 0);
    const writes = Promise.all(Array.from({ length: 5 }, (_, index) => append(log, `row ${index}`)));
    const moved = move(connection, link);
    const reply = connection.control('echo', round);
    await append(log, 'during the move');
    await writes;
    expect(await moved).toBe(true);
    expect(await reply).toMatchObject({ body: round });
    expect(connection.channel.link).toBe(link);
  }
  await expect.poll(() => chunks.at(-1)?.end).toEqual(log.state().end);
  expect(chunks.slice(1).map(({ start }) => start)).toEqual(chunks.slice(0, -1).map(({ end }) => end));
});

test('a session stays where it is if the link ends at another server, or if it has not subscribed', async () => {
  const { log, address, connection, chunks } = await subscriber();
  const other = await serve(testTenant(log));
  expect(await move(connection, await linkTo(other.address))).toBe(false);
  expect(await move(await connect(address), await linkTo(address))).toBe(false);
  const end = await append(log, 'row');
  await expect.poll(() => chunks.at(-1)?.end).toEqual(end);
});

test('a tenant that is closed at the source ends its own session only', async () => {
  const { address, server, connection, ended } = await subscriber();
  const link = await linkTo(address);
  await move(connection, link);
  link.openStream({ received() {}, lost() {} });
  server.forget(connection.peer.incarnation);
  await expect(ended).resolves.toMatchObject({ code: 'OBS_PEER_CLOSED' });
  expect(link.open).toBe(true);
});

test('a link that no session has moved to takes no large frame, and no request', async () => {
  const { address } = await subscriber();
  const link = await linkTo(address);
  const lost = Promise.withResolvers();
  link
    .openStream({ received() {}, lost: (_stream, error) => lost.resolve(error) })
    .send({ kind: 'describe', id: 1 });
  await expect(lost.promise).resolves.toMatchObject({ code: 'OBS_PEER_CLOSED' });
  const cut = Promise.withResolvers();
  const stream = link.openStream({ received() {}, lost: cut.resolve });
  stream.send({ kind: 'control', id: 1, op: 'echo', body: 'x'.repeat(10_000) });
  await cut.promise;
  expect(link.open).toBe(false);
});
