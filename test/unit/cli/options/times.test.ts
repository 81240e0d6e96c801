import { afterEach, expect, test, vi } from 'vitest';
import { durationMs, untilReport, untilScnOf } from '../../../../src/cli/options/times.ts';

const usage = expect.objectContaining({ code: 'OBS_CLI_USAGE' });

test('a duration has a unit', () => {
  expect([
    durationMs('500ms'),
    durationMs('1.5s'),
    durationMs('2m'),
    durationMs('1h'),
    durationMs('7d'),
  ]).toEqual([500, 1_500, 120_000, 3_600_000, 604_800_000]);
  for (const text of ['5', 'soon', '', '5 x', '-1s']) expect(() => durationMs(text)).toThrow(usage);
});

test('a recovery ends at an SCN or at a time', () => {
  expect(untilScnOf({})).toBeUndefined();
  expect(untilScnOf({ untilScn: '1797606780000000' })).toBe(1_797_606_780_000_000);
  expect(untilScnOf({ untilTime: '2026-12-18T15:13:00Z' })).toBe(Date.UTC(2026, 11, 18, 15, 13) * 1_000);
  for (const options of [
    { untilScn: '2026-12-18T15:13:00Z' },
    { untilTime: 'yesterday' },
    { untilTime: '17' },
    { untilTime: '2026-12-18' },
    { untilTime: '2026-11-31T10:00:00Z' },
    { untilScn: '1', untilTime: '2026-12-18T15:13:00Z' },
  ])
    expect(() => untilScnOf(options)).toThrow(usage);
});

afterEach(() => vi.unstubAllEnvs());

test('a time without a zone is accepted where local time is UTC on that date', () => {
  vi.stubEnv('TZ', 'Europe/London');
  expect(untilScnOf({ untilTime: '2026-12-18 15:13:00.000007' })).toBe(1_797_606_780_000_007);
  expect(() => untilScnOf({ untilTime: '2026-07-18 15:13:00' })).toThrow(usage);
});

test('elsewhere it is refused with the text to type for each reading', () => {
  vi.stubEnv('TZ', 'Asia/Kolkata');
  expect(() => untilScnOf({ untilTime: '2026-12-18 15:13:00.25' })).toThrow(
    /UTC.* --until-time 2026-12-18T15:13:00\.250000Z.* local time, use --until-time 2026-12-18T09:43:00\.250000Z$/,
  );
  expect(untilScnOf({ untilTime: '2026-12-18T20:43+05:30' })).toBe(1_797_606_780_000_000);
});

test('the bound is reported in UTC', () => {
  expect(untilReport(1_797_606_780_000_007)).toEqual({
    untilTime: '2026-12-18T15:13:00.000007Z',
    text: '2026-12-18T15:13:00.000007Z (SCN 1797606780000007)',
  });
});
