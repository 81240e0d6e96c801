import { expect, test } from 'vitest';
import { must } from '../../../../src/base/assert.ts';
import type { LogChunk } from '../../../../src/base/log-access.ts';
import { lsn } from '../../../../src/base/scalars.ts';
import { RedoReader } from '../../../../src/tenant/worker/redo-reader.ts';
import { MemoryClog } from '../../../support/memory-clog.ts';
import { encodeRedo } from '../../../support/plain-redo.ts';

const redo = (pgno: number): Uint8Array =>
  encodeRedo({
    pageBytes: 4096,
    databasePages: 9,
    transactions: 1,
    pages: [{ pgno, ranges: [{ offset: 0, bytes: new Uint8Array(4096) }] }],
  });

/** The chunks of a log with these bodies, one each. */
const chunksOf = async (...bodies: readonly Uint8Array[]): Promise<[LogChunk, LogChunk, LogChunk]> => {
  const log = new MemoryClog();
  for (const [index, body] of bodies.entries()) log.append('redo', body, index + 1);
  log.commit();
  const { bytes } = await log.read(lsn(0), 1 << 20);
  const positions = log.positions();
  const [first, second, third] = positions.slice(1).map((end, index) => {
    const start = must(positions[index], 'the end before');
    return { start, end, bytes: bytes.subarray(start.lsn, end.lsn) };
  });
  return [must(first, 'a chunk'), must(second, 'a chunk'), must(third, 'a chunk')];
};

const countTaken = (reader: RedoReader, chunk: LogChunk): number => {
  let count = 0;
  reader.take(chunk, records => {
    count = records.length;
  });
  return count;
};

test('nothing is taken behind a record that makes no sense', async () => {
  const [good, bad, next] = await chunksOf(redo(1), Buffer.from('no redo'), redo(2));
  const reader = new RedoReader('a test', good.start);
  expect(countTaken(reader, good)).toBe(1);
  expect(() => countTaken(reader, bad)).toThrow('cannot be applied');
  expect(() => countTaken(reader, next)).toThrow('but the applied log ends at');
  expect(reader.resume).toEqual(bad.start);
  expect(() => countTaken(reader, bad)).toThrow('cannot be applied');
});

test('what could not be used is given again, and nothing behind it before', async () => {
  const [first, second, third] = await chunksOf(redo(1), redo(2), redo(3));
  const reader = new RedoReader('a test', first.start);
  countTaken(reader, first);
  const refuse = () => {
    throw new Error('a lock is taken');
  };
  expect(() => reader.take(second, refuse)).toThrow('a lock is taken');
  expect(() => countTaken(reader, third)).toThrow('but the applied log ends at');
  expect([countTaken(reader, second), countTaken(reader, third)]).toEqual([1, 1]);
});
