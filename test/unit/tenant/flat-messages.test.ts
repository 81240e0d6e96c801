import assert from 'node:assert';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  flattenReplies,
  flattenRequests,
  unflattenReplies,
  unflattenRequests,
} from '../../../src/tenant/flat-messages.ts';
import { encodeFrame, FrameReader } from '../../../src/tenant/frames.ts';
import type { WorkerMessage, WorkerReply, WorkerRequest } from '../../../src/tenant/worker-messages.ts';

/** Little ones as well: a value must not be taken for a mark. */
const count = fc.oneof(fc.nat(4), fc.maxSafeNat());
const cell = fc.oneof(fc.constant(null), count, fc.double(), fc.bigInt(), fc.string(), fc.uint8Array());

const statement = fc.record({
  sql: fc.string({ unit: 'grapheme' }),
  parameters: fc.array(cell),
  rowsMax: count,
  internal: fc.boolean(),
  pragmas: count,
  plannedFor: count,
  bytesMax: fc.option(count, { nil: undefined }),
  requestId: fc.option(fc.record({ slot: count, nonce: count, sequence: count }), { nil: undefined }),
});

const name = fc.string({ unit: 'binary' });
const column = fc.record({
  name,
  declaredType: fc.option(name),
  table: fc.option(name),
  originColumn: fc.option(name),
});
const result = fc.integer({ min: 1, max: 3 }).chain(width =>
  fc.record({
    kind: fc.constant('rows' as const),
    columns: fc.array(column, { minLength: width, maxLength: width }),
    rows: fc.array(fc.array(cell, { minLength: width, maxLength: width })),
  }),
);

const request: fc.Arbitrary<WorkerRequest> = fc.oneof(
  fc.record({
    kind: fc.constant('writes' as const),
    tenant: count,
    bytes: count,
    sql: fc.string({ unit: 'grapheme' }),
    rowsMax: count,
    internal: fc.boolean(),
    foreignKeys: fc.boolean(),
    pragmas: count,
    plannedFor: count,
    ids: fc.array(count),
    parameters: fc.array(cell),
  }),
  fc.record({
    kind: fc.constant('read' as const),
    id: count,
    tenant: count,
    mayLeave: fc.boolean(),
    statement,
  }),
  fc.record({
    kind: fc.constant('step' as const),
    id: count,
    tenant: count,
    session: count,
    hidesRowid: fc.boolean(),
    statement,
  }),
  fc.record({ kind: fc.constant('undo' as const), id: count, tenant: count, sequence: count }),
);

const storage = { pageBytes: 4_096, databasePages: 7, walBytes: 12_392 };

const captured = (body: Uint8Array<ArrayBuffer>[], tenant = 5, sequence = 6): WorkerReply => {
  const bytes = body.reduce((sum, part) => sum + part.length, 0);
  return { kind: 'captured', tenant, sequence, body, bytes, storage };
};

/** Parts lie in the middle of their memory, as those of the encoder do. */
const part = fc.uint8Array({ minLength: 2, size: 'medium' }).map(bytes => bytes.subarray(1, -1));

const reply: fc.Arbitrary<WorkerReply> = fc.oneof(
  fc.record({ kind: fc.constant('busy' as const), tenant: count, ms: fc.double() }),
  fc.tuple(fc.array(part, { maxLength: 3 }), count, count).map(values => captured(...values)),
  fc.record({
    kind: fc.constant('written' as const),
    tenant: count,
    sequence: count,
    ids: fc.array(count),
    changes: fc.array(count),
    rowids: fc.array(fc.oneof(count, fc.bigInt())),
  }),
  fc.record({
    kind: fc.constant('answer' as const),
    id: count,
    tenant: count,
    sequence: count,
    value: fc.oneof(count, fc.constant(null), result),
  }),
);

const carried = (message: unknown) => new FrameReader().read(encodeFrame(message))[0];

const cross = (message: WorkerMessage): WorkerMessage => unflattenReplies(carried(flattenReplies(message)));

const joined = (one: WorkerReply): object =>
  one.kind === 'captured' ? { ...one, body: Buffer.concat(one.body) } : one;

test('requests arrive as they were sent, in their order', async () => {
  await fc.assert(
    fc.property(fc.array(request), requests => {
      expect(unflattenRequests(carried(flattenRequests(requests)))).toEqual(requests);
    }),
  );
});

test('replies arrive as they were sent, in their order, with every byte of a body', async () => {
  await fc.assert(
    fc.property(fc.boolean(), fc.array(reply), (finished, replies) => {
      const arrived = cross({ finished, replies });
      expect(arrived.finished).toBe(finished);
      expect(arrived.replies.map(joined)).toEqual(replies.map(joined));
    }),
  );
});

test('frames give what a structured clone does, however their stream is cut', async () => {
  const large = fc
    .nat(200_000)
    .chain(length => fc.constantFrom('é'.repeat(length), new Uint8Array(length).fill(7)));
  const unusual = fc.constantFrom('\ud800', -0, 2 ** 31, -(2n ** 63n), 2n ** 63n, new Set([1]), Buffer.of(1));
  const any = fc.anything({
    key: fc.constantFrom('a', 'é', '語'),
    stringUnit: 'binary',
    withTypedArray: true,
  });
  const messages = fc.array(fc.array(fc.oneof(any, unusual, large), { maxLength: 3 }), { maxLength: 4 });
  const cuts = fc.array(fc.oneof(fc.nat(5), fc.nat(100_000)));
  await fc.assert(
    fc.asyncProperty(messages, cuts, async (sent, lengths) => {
      let rest = Buffer.concat(sent.map(encodeFrame));
      const [reader, arrived] = [new FrameReader(), []];
      for (const length of [...lengths, rest.length]) {
        const chunk = rest.subarray(0, length);
        reader.read(chunk, arrived);
        chunk.fill(0xff);
        rest = rest.subarray(length);
      }
      assert.deepStrictEqual(arrived, structuredClone(sent));
    }),
  );
});

test('a frame that lacks its last byte gives no message', () => {
  const stream = Buffer.concat([encodeFrame(['whole']), encodeFrame(['torn'])]);
  expect(new FrameReader().read(stream.subarray(0, -1))).toEqual([['whole']]);
});
