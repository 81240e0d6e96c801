import { expect, test } from 'vitest';
import { memoryExcess } from '../../../src/platform/memory-cap.ts';

const mebibytes = (count: number) => count * 2 ** 20;

test.each([
  { grown: 1_000, used: 2_000, limit: 16_384, ends: false },
  { grown: 1_100, used: 2_000, limit: 16_384, ends: true },
  { grown: 250, used: 450, limit: 512, ends: false },
  { grown: 260, used: 460, limit: 512, ends: true },
  { grown: 100, used: 500, limit: 512, ends: true },
  { grown: 10, used: 500, limit: 512, ends: false },
])('work that took $grown MiB, with $used of $limit in use, ends: $ends', ({ grown, used, limit, ends }) => {
  const usage = { used: mebibytes(used), limit: mebibytes(limit) };
  expect(memoryExcess(mebibytes(grown), () => usage) !== null).toBe(ends);
});
