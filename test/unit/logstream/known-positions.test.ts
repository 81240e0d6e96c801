import { expect, test } from 'vitest';
import { lsn, scn } from '../../../src/base/scalars.ts';
import { KnownPositions } from '../../../src/logstream/known-positions.ts';
import { landmarkSpacingBytes } from '../../../src/logstream/limits.ts';

const landmark = (index: number) => ({
  lsn: lsn(index * landmarkSpacingBytes),
  scn: scn(index),
  checksum: 0,
});

test('landmarks are kept for the newest 64 MiB of log, and no others', () => {
  const known = new KnownPositions();
  for (let index = 1; index <= 1_000; index++) known.onWritten(landmark(index));
  const oldest = 1_001 - 67_108_864 / landmarkSpacingBytes;
  expect(known.lastWithin(lsn(0), landmark(oldest).lsn)).toEqual(landmark(oldest));
  expect(known.lastWithin(lsn(0), landmark(oldest - 1).lsn)).toBeUndefined();
});

test('a position in an earlier block is no start for a read', () => {
  const known = new KnownPositions();
  known.onWritten(landmark(1));
  expect(known.lastWithin(lsn(landmark(1).lsn + 1), landmark(2).lsn)).toBeUndefined();
});
