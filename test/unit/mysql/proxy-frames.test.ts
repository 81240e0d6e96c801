/**
 * Seeded properties of the readers that take the proxy's input: packets from clients, and frames from
 * servers.
 */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { isObError } from '../../../src/base/errors.ts';
import { PacketReader } from '../../../src/mysql/packet-reader.ts';
import { PacketWriter } from '../../../src/mysql/packet-writer.ts';
import {
  countersBytes,
  encodeFrame,
  FrameReader,
  wholeBodyBytesMax,
} from '../../../src/mysql/proxy-frames.ts';
import { decodeGreeting, signClaim, tenantProxyKey, verifyClaim } from '../../../src/mysql/proxy-login.ts';

const seeded = { seed: 2883, numRuns: 300 };
const bytes = fc.uint8Array({ maxLength: 200, size: 'max' }).map(each => Buffer.from(each));
const cuts = fc.array(fc.oneof(fc.nat(100), fc.nat(200_000)), { maxLength: 30 });

function chunksOf(stream: Buffer, positions: readonly number[]): Buffer[] {
  const ends = [...positions.toSorted((one, other) => one - other), stream.length];
  return ends.map((end, index) => stream.subarray(ends[index - 1] ?? 0, end));
}

/** Input that cannot be read may only throw a catalogued error. */
function survive(read: () => void): void {
  try {
    read();
  } catch (error) {
    if (!isObError(error)) throw error;
  }
}

test('frames arrive as they were sent however the stream is cut, and short bodies in one piece', async () => {
  const body = fc.oneof(
    bytes,
    fc.integer({ min: -2, max: 5_000 }).map(more => Buffer.alloc(wholeBodyBytesMax + more, 'body')),
  );
  const frames = fc.array(fc.record({ flags: fc.nat(255), note: bytes, body }), { maxLength: 4 });
  const property = fc.property(frames, cuts, (sent, positions) => {
    const head = { nextSequence: 1, scn: 2, counters: Buffer.alloc(countersBytes) };
    const stream = sent.flatMap(each => [
      encodeFrame({ ...head, ...each, bodyBytes: each.body.length }),
      each.body,
    ]);
    const received: string[] = [];
    let pieces: Buffer[] = [];
    const reader = new FrameReader({
      frame(frame, first) {
        expect(first.length).toBeGreaterThanOrEqual(Math.min(frame.bodyBytes, wholeBodyBytesMax));
        pieces = [frame.note, first];
      },
      body: piece => pieces.push(piece),
      end: ({ flags }) => received.push(`${flags} ${Buffer.concat(pieces).toString('latin1')}`),
    });
    for (const chunk of chunksOf(Buffer.concat(stream), positions)) reader.push(chunk);
    expect(received).toEqual(
      sent.map(each => `${each.flags} ${Buffer.concat([each.note, each.body]).toString('latin1')}`),
    );
    expect(reader.isInBody).toBe(false);
  });
  await fc.assert(property, seeded);
});

test('packets arrive as they were sent however the stream is cut, and a truncated one never', async () => {
  const property = fc.property(fc.array(bytes, { minLength: 1 }), cuts, (sent, positions) => {
    const writer = new PacketWriter().start(0);
    for (const payload of sent) writer.begin().bytes(payload).end();
    const reader = new PacketReader(200);
    const received: Buffer[] = [];
    for (const chunk of chunksOf(writer.take().subarray(0, -1), positions)) {
      reader.push(chunk);
      for (let packet = reader.next(); packet !== undefined; packet = reader.next())
        received.push(packet.payload);
    }
    expect(received).toEqual(sent.slice(0, -1));
  });
  await fc.assert(property, seeded);
});

test('noise is read or refused with a catalogued error, in bounded memory', async () => {
  // Mostly zeros, or nearly every length would be refused at once.
  const noise = fc.array(fc.oneof({ arbitrary: fc.constant(0), weight: 3 }, fc.nat(255)), {
    maxLength: 400,
    size: 'max',
  });
  const property = fc.property(noise, cuts, (values, positions) => {
    const stream = Buffer.from(values);
    const frames = new FrameReader({ frame() {}, body() {}, end() {} });
    const packets = new PacketReader(64);
    survive(() => decodeGreeting(stream));
    expect(() => verifyClaim('key', stream, stream)).toThrow(/Malformed/);
    survive(() => {
      for (const chunk of chunksOf(stream, positions)) frames.push(chunk);
    });
    let buffered = 0;
    survive(() => {
      for (const chunk of chunksOf(stream, positions)) {
        packets.push(chunk);
        while (packets.next() !== undefined);
        buffered = Math.max(buffered, packets.bufferedBytes);
      }
    });
    expect(buffered).toBeLessThan(4 + 64);
  });
  await fc.assert(property, seeded);
});

test('a signed claim is valid for one challenge, and the key of one tenant for no other', () => {
  const challenge = Buffer.alloc(20, 1);
  const claim = { purpose: 'probe', identity: 'one', signedWith: 'tenant-key' } as const;
  const key = tenantProxyKey('site', 'one');
  expect(verifyClaim('site', challenge, signClaim(key, challenge, claim))).toEqual(claim);
  for (const signed of [
    signClaim(key, Buffer.alloc(20, 2), claim),
    signClaim(key, challenge, { ...claim, identity: 'two' }),
    signClaim(key, challenge, { ...claim, signedWith: 'site-key' }),
  ])
    expect(() => verifyClaim('site', challenge, signed)).toThrow(/not the key/);
});
