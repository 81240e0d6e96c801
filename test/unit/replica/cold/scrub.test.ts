import { expect, test } from 'vitest';
import { scrubRotationHours } from '../../../../src/replica/cold/limits.ts';
import { hasTurn } from '../../../../src/replica/cold/scrub.ts';

const start = 500_000;

test.each([1, 7, scrubRotationHours])('a replica has two turns in four weeks, in steps of %i hours', step => {
  const ends = Array.from({ length: (28 * 24) / step }, (_, index) => start + (index + 1) * step);
  for (const id of [1_001, 1_002, 1_344, 25_000])
    expect(ends.filter(now => hasTurn(id, now - step, now))).toHaveLength(2);
});

test('replicas with consecutive ids are spread over the hours', () => {
  const ids = Array.from({ length: 10 * scrubRotationHours }, (_, index) => 1_001 + index);
  expect(ids.filter(id => hasTurn(id, start, start + 1))).toHaveLength(10);
});
