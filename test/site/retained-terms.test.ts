/** What an open log keeps in memory of its earlier terms. It counts the objects of the whole process. */
import { queryObjects } from 'node:v8';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { scn } from '../../src/base/scalars.ts';
import { Leadership } from '../../src/palf/leadership.ts';
import { LogPlace } from '../support/log-place.ts';

const place = new LogPlace();

beforeAll(async () => {
  const log = await place.open();
  for (let round = 0; round < 20; round += 1)
    for (const to of ['RAW_WRITE', 'APPEND'] as const)
      await log.changeMode({ to, expectedModeVersion: log.state().modeVersion, referenceScn: scn(0) });
});
afterAll(() => place.close());

test('after 20 promotions, a leader has only its current term in memory', () => {
  expect(queryObjects(Leadership, { format: 'count' })).toBe(1);
});
