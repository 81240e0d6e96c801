import { PassThrough } from 'node:stream';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { FrameReader, type MediaAnswer, writeFrame } from '../../../src/archive/file/media-frames.ts';

test('frames are read back wherever the pipe splits them, also when bytes arrive in place', async () => {
  const bodies = fc.array(fc.option(fc.uint8Array({ maxLength: 200 }), { nil: undefined }), { minLength: 1 });
  const reads = fc.iterator(fc.record({ length: fc.integer({ min: 1, max: 90 }), inPlace: fc.boolean() }), {
    minLength: Infinity,
  });
  await fc.assert(
    fc.property(bodies, reads, (sent, stream) => {
      const pipe = new PassThrough({ highWaterMark: 1_048_576 });
      const frames = sent.map((body, id) => [{ kind: 'done', id }, body] as const);
      for (const [head, body] of frames) writeFrame(pipe, head, body);
      const taken: unknown[] = [];
      const reader = new FrameReader<MediaAnswer>((head, body) => taken.push([head, body]));
      let rest = pipe.read(pipe.readableLength) as Uint8Array;
      for (const { length, inPlace } of stream) {
        if (rest.length === 0) break;
        const target = (inPlace ? reader.space : new Uint8Array(length)).subarray(
          0,
          Math.min(length, rest.length),
        );
        target.set(rest.subarray(0, target.length));
        rest = rest.subarray(target.length);
        reader.push(target);
      }
      expect(taken).toEqual(frames);
    }),
  );
});
