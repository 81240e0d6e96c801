/** Two multiplexers on a simulated connection, whose bytes move only when the test says so. */
import { EventEmitter } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  acceptStreams,
  creditBytes,
  Multiplexer,
  pieceBytes,
  queuedBytesMax,
  type SharedStream,
} from '../../../src/platform/multiplexer.ts';

class Wire extends EventEmitter {
  peer: Wire;
  destroyed = false;
  writable = true;
  writableLength = 0;
  readonly #queue: { bytes: Buffer; done?: () => void }[] = [];

  setKeepAlive() {}
  cork() {}
  uncork() {}

  write(bytes: Buffer, done?: () => void) {
    this.#queue.push({ bytes, done });
    this.writableLength += bytes.length;
  }

  /** Delivers up to `bytesMax` as one chunk. */
  move(bytesMax = 16_384): void {
    const [parts, callbacks] = [[], []];
    for (let left = bytesMax; left > 0 && this.#queue.length > 0; left -= parts.at(-1).length) {
      const [first] = this.#queue;
      parts.push(first.bytes.subarray(0, left));
      first.bytes = first.bytes.subarray(left);
      if (first.bytes.length === 0) callbacks.push(this.#queue.shift().done);
    }
    if (parts.length === 0) return;
    const chunk = Buffer.concat(parts);
    this.writableLength -= chunk.length;
    if (!this.peer.destroyed) this.peer.emit('data', chunk);
    for (const done of callbacks) done?.();
  }

  destroySoon() {
    this.move(this.writableLength);
    this.destroy();
  }

  destroy(error?: Error) {
    if (this.destroyed) return;
    [this.destroyed, this.writable] = [true, false];
    if (error) this.emit('error', error);
    this.emit('close');
    this.peer.destroy();
  }
}

function watched(stream: SharedStream) {
  const seen = { stream, chunks: [] as Buffer[], bytes: 0, isClosed: false, error: '' };
  stream.on('data', chunk => {
    seen.chunks.push(chunk);
    seen.bytes += chunk.length;
  });
  stream.on('error', error => (seen.error = error.message)).on('close', () => (seen.isClosed = true));
  return seen;
}

/** `near` are the dialling ends of the streams, and `far` the accepting ones. */
async function connected(count: number, isTrusted = true) {
  const [out, back] = [new Wire(), new Wire()];
  [out.peer, back.peer] = [back, out];
  const far: ReturnType<typeof watched>[] = [];
  acceptStreams(back, stream => far.push(watched(stream)));
  if (isTrusted) far[0].stream.trust();
  const multiplexer = new Multiplexer(out, { emptied() {} });
  const near = Array.from({ length: count }, (_, n) =>
    watched(n === 0 ? multiplexer.first : multiplexer.open()),
  );
  const settle = async (): Promise<void> => {
    do {
      while (out.writableLength + back.writableLength > 0) for (const wire of [out, back]) wire.move();
      for (let turn = 0; turn < 2; turn++) await nextTurn();
    } while (out.writableLength + back.writableLength > 0);
  };
  await settle();
  return { out, back, near, far, settle };
}

const patterned = (bytes: number, seed: number): Buffer => Buffer.alloc(bytes, `${seed} abcdefghijk`);

test('each stream delivers its bytes in order and then closes, whatever the chunks and pauses', async () => {
  const size = fc.constantFrom(1, 9, 4_000, 4_001, pieceBytes, pieceBytes + 1, 1_500_000);
  const step = fc.record({
    n: fc.nat(2),
    size,
    pauses: fc.boolean(),
    moved: fc.constantFrom(1, 7, 11, 70_000),
  });
  const property = fc.asyncProperty(fc.array(step, { maxLength: 40, size: 'max' }), async steps => {
    const { out, back, near, far, settle } = await connected(3);
    const sent: Buffer[][] = [[], [], []];
    for (const [index, { n, size, pauses, moved }] of steps.entries()) {
      sent[n].push(patterned(size, index));
      far[n].stream.write(sent[n].at(-1));
      near[n].stream[pauses ? 'pause' : 'resume']();
      for (const wire of [back, out]) wire.move(moved);
      await Promise.resolve();
    }
    for (const { stream } of far) stream.end();
    await settle();
    for (const { stream } of near) stream.resume();
    await settle();
    for (const [n, { chunks }] of near.entries())
      expect(Buffer.concat(chunks).equals(Buffer.concat(sent[n]))).toBe(true);
    expect([...near, ...far].filter(({ isClosed, error }) => !isClosed || error !== '')).toEqual([]);
  });
  await fc.assert(property, { seed: 1, numRuns: 20 });
});

test('a paused reader gets only its credit, and stops no other stream', async () => {
  const { near, far, settle } = await connected(2);
  near[0].stream.pause();
  far[0].stream.write(Buffer.alloc(3 * creditBytes));
  far[1].stream.write(Buffer.alloc(3 * creditBytes));
  await settle();
  expect(near.map(({ bytes }) => bytes)).toEqual([0, 3 * creditBytes]);
  expect(far[0].stream.writableLength).toBe(2 * creditBytes);
  let drains = 0;
  far[0].stream.on('drain', () => drains++);
  near[0].stream.resume();
  await settle();
  expect([near[0].bytes, drains]).toEqual([3 * creditBytes, 1]);
});

test('a short response waits for one turn of the large ones, and those share the connection', async () => {
  const { back, near, far } = await connected(3);
  for (const n of [0, 1]) far[n].stream.write(Buffer.alloc(creditBytes));
  far[2].stream.write(Buffer.from('short'));
  while (near[2].bytes === 0) back.move();
  expect(near[0].bytes + near[1].bytes).toBeLessThanOrEqual(queuedBytesMax + 3 * pieceBytes);
  while (near[0].bytes < creditBytes) back.move();
  expect(near[1].bytes).toBeGreaterThanOrEqual(creditBytes - queuedBytesMax - 2 * pieceBytes);
});

test('a lone frame is written within the call', async () => {
  const { out, near, far } = await connected(1);
  near[0].stream.write(Buffer.from('query'));
  out.move();
  expect(far[0].chunks.join()).toBe('query');
});

test('the last bytes of a stream pass a congested connection, even if it is destroyed at once', async () => {
  const { near, far, settle } = await connected(2);
  far[0].stream.write(Buffer.alloc(creditBytes));
  far[1].stream.end(Buffer.from('killed'));
  far[1].stream.destroy();
  await settle();
  expect([near[1].chunks.join(), near[1].isClosed, near[0].isClosed]).toEqual(['killed', true, false]);
});

test('bytes that cross the close of their stream are dropped', async () => {
  const { near, far, settle } = await connected(2);
  far[0].stream.destroy();
  near[0].stream.write(Buffer.from('late'));
  near[1].stream.write(Buffer.from('other'));
  await settle();
  expect(far.map(({ chunks }) => chunks.join())).toEqual(['', 'other']);
});

test('a lost connection closes every stream, after the bytes that it holds', async () => {
  const { out, near, far, settle } = await connected(2);
  near[0].stream.pause();
  far[0].stream.write(Buffer.from('response'));
  await settle();
  out.destroy(new Error('reset'));
  await settle();
  expect([...near, ...far].map(({ isClosed }) => isClosed)).toEqual([false, true, true, true]);
  near[0].stream.resume();
  await settle();
  expect(near[0]).toMatchObject({ bytes: 8, isClosed: true, error: 'reset' });
});

test('a connection that is not trusted has one stream, and ends with it', async () => {
  const eager = await connected(2, false);
  expect(eager.far).toMatchObject([{ error: 'the shared connection carried an unexpected stream' }]);
  for (const isTrusted of [false, true]) {
    const { back, near, far, settle } = await connected(1, isTrusted);
    far[0].stream.end(Buffer.from('refused'), () => far[0].stream.destroy());
    await settle();
    expect([near[0].chunks.join(), back.destroyed]).toEqual(['refused', !isTrusted]);
  }
});

const head = (kind: number, count: number): Buffer =>
  Buffer.of(kind, 0, 0, 0, 0, 0, 0, count, count >> 8, count >> 16);

test.for<[string, Buffer]>([
  ['an unknown frame', head(9, 0)],
  ['an unexpected stream', head(2, 0)],
  ['credit for bytes that were not sent', head(1, 1)],
  [
    "bytes beyond a stream's credit",
    Buffer.concat([head(0, creditBytes + 1), Buffer.alloc(creditBytes + 1)]),
  ],
])('%s ends the connection', async ([what, bytes]) => {
  const { out, back, far, settle } = await connected(2);
  far[0].stream.pause();
  out.write(bytes);
  await settle();
  expect([back.destroyed, far[1].error]).toEqual([true, `the shared connection carried ${what}`]);
});
