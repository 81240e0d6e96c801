import { expect, test } from 'vitest';
import { calendarOf } from '../../../src/platform/calendar.ts';

function occurrences(when: string, timeZone: string, from: string, count: number): string[] {
  const calendar = calendarOf({ when, timeZone });
  const anchor = Date.parse(from);
  let time = anchor;
  return Array.from({ length: count }, () => {
    time = calendar(time, anchor);
    return new Date(time).toISOString().slice(5, 16);
  });
}

test('an interval counts from its anchor, whenever the last run was', () => {
  const calendar = calendarOf({ when: '10s', timeZone: 'UTC' });
  expect([500, 10_499, 10_500, 95_000].map(after => calendar(after, 500))).toEqual([
    10_500, 10_500, 20_500, 100_500,
  ]);
});

test('a daily cron expression occurs once on the days when the clocks change', () => {
  expect(occurrences('30 2 * * *', 'Europe/Rome', '2027-03-26T12:00Z', 3)).toEqual([
    '03-27T01:30',
    expect.stringMatching(/^03-28T01:/),
    '03-29T00:30',
  ]);
  expect(occurrences('30 2 * * *', 'Europe/Rome', '2027-10-29T12:00Z', 3)).toEqual([
    '10-30T00:30',
    '10-31T00:30',
    '11-01T01:30',
  ]);
});

test('cached occurrences are those that a new calendar computes', () => {
  const schedule = { when: '*/20 * * * *', timeZone: 'America/New_York' };
  const cached = calendarOf(schedule);
  for (const minute of [50, 45, 41, 40, 39, 59, 60, 0, 19, 20]) {
    const after = Date.parse('2027-01-01T00:00Z') + minute * 60_000;
    expect(cached(after, 0)).toBe(calendarOf(schedule)(after, 0));
  }
});

test.each([
  ['500ms', 'UTC', 'from 1s to 366d'],
  ['400d', 'UTC', 'from 1s to 366d'],
  ['daily', 'UTC', 'neither an interval nor a cron expression'],
  ['2027-01-01T00:00:00', 'UTC', 'neither an interval nor a cron expression'],
  ['61 * * * *', 'UTC', '61'],
  ['@sometimes', 'UTC', '@sometimes'],
  ['0 2 * * *', 'Europe/Atlantis', 'not a known time zone'],
])('%s in %s is refused', (when, timeZone, why) => {
  expect(() => calendarOf({ when, timeZone })).toThrow(
    expect.objectContaining({ code: 'OBS_JOB_SCHEDULE_INVALID', message: expect.stringContaining(why) }),
  );
});
