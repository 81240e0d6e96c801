/** The source's side of a pull, with a real log. */
import { afterEach, expect, test } from 'vitest';
import { isObError, ObError } from '../../../src/base/errors.ts';
import { roleEpoch } from '../../../src/base/scalars.ts';
import { decodePeerMessage, encodePeerMessage, type PeerMessage } from '../../../src/codec/peer-message.ts';
import { nodeClock } from '../../../src/platform/clock.ts';
import type { PeerChannel } from '../../../src/standby/network/peer-channel.ts';
import { Subscription } from '../../../src/standby/network/subscription.ts';
import { append, atEnd, closeSites, connect, openLog, serve, testTenant } from '../../support/peer-sites.ts';

afterEach(closeSites);

test('a follower that is so far behind that its log was recycled is told, and nothing else happens', async () => {
  const log = await openLog({ blockBytes: 16_384, diskBytesMax: 131_072 });
  const failures: unknown[] = [];
  const subscription = new Subscription({
    log,
    channel: { send: () => {} } as unknown as PeerChannel,
    clock: nodeClock,
    from: log.state().end,
    creditBytes: 0,
    state: () => ({ roleEpoch: roleEpoch(1), staleMicros: 0 }),
    refusal: () => null,
    onFailed: error => failures.push(error),
  });
  atEnd(() => Promise.resolve(subscription.close()));
  while (log.state().beginLsn === 0) {
    const { lsn } = await append(log, 'row '.repeat(1_000));
    await log.advanceBase(lsn);
  }
  expect(failures).toEqual([]);
  subscription.addCredit(1_000);
  expect(failures.map(error => isObError(error) && error.code)).toEqual(['OBS_LOG_RECYCLED']);
});

test('log kept for a follower that takes none goes when less may be kept, though the log is full already', async () => {
  const log = await openLog({ blockBytes: 65_536, diskBytesMax: 1_048_576 });
  let holdBytesMax = 4_194_304;
  const { address, server } = await serve(testTenant(log), { followerHoldBytesMax: () => holdBytesMax });
  const follower = await connect(address);
  const events = { onChunk: () => {}, onHeartbeat: () => {}, onEnded: () => {} };
  await follower.subscribe(log.state().end, [], events, 0);
  while (log.state().noRoom === null) {
    const { lsn } = await append(log, 'row '.repeat(10_000));
    await log.advanceBase(lsn);
  }
  expect(log.state().noRoom).toContain('standby rome-1/shop');
  holdBytesMax = 524_288;
  server.holdLess();
  await expect.poll(() => log.state().noRoom).toBeNull();
  await append(log, 'the primary writes on');
});

test('a source that was left behind by a failover gives its log to nobody, nor what it had begun to give', async () => {
  const log = await openLog();
  const tenant = testTenant(log);
  const { address } = await serve(tenant);
  const follower = await connect(address);
  let received = 0;
  const ended = Promise.withResolvers<unknown>();
  const events = { onChunk: () => (received += 1), onHeartbeat: () => {}, onEnded: ended.resolve };
  await follower.subscribe(log.state().end, [], events, 1_000_000);
  await append(log, 'common');
  await expect.poll(() => received).toBe(1);
  tenant.logRefusal = new ObError('OBS_ROLE_EPOCH_STALE', {
    tenant: 'shop',
    mine: 1,
    newer: 2,
    site: 'rome',
  });
  await append(log, 'lost');
  await expect(ended.promise).resolves.toMatchObject({ code: 'OBS_ROLE_EPOCH_STALE' });
  expect(received).toBe(1);
  const late = await connect(address);
  await expect(late.subscribe(log.state().end, [], events, 1_000_000)).rejects.toMatchObject({
    code: 'OBS_ROLE_EPOCH_STALE',
  });
});

test.for([true, undefined])(
  'a long run of log is compressed only for a standby that asks: %s',
  async takesZstd => {
    const log = await openLog();
    const from = log.state().end;
    while (log.state().end.lsn < 2_500_000) await append(log, 'row '.repeat(25_000));
    const frames: { type: number; bytes: Buffer }[] = [];
    const send = (message: PeerMessage): void => {
      const { type, payload } = encodePeerMessage(message);
      if (message.kind === 'chunk') frames.push({ type, bytes: Buffer.concat(payload) });
    };
    const subscription = new Subscription({
      log,
      channel: { send },
      clock: nodeClock,
      from,
      creditBytes: 1_048_576,
      takesZstd,
      state: () => ({ roleEpoch: roleEpoch(1), staleMicros: 0 }),
      refusal: () => null,
      onFailed: error => expect.unreachable(String(error)),
    });
    await expect.poll(() => frames.length).toBeGreaterThan(0);
    subscription.close();
    const [{ type, bytes }] = frames;
    const stored = await log.read(from.lsn, 1_048_576);
    expect(Buffer.compare(decodePeerMessage(type, bytes).chunk.bytes, stored.bytes)).toBe(0);
    expect(bytes.length < stored.bytes.length).toBe(takesZstd === true);
    if (takesZstd) expect(decodePeerMessage(type, bytes, 4_096).kind).toBe('problem');
  },
);
