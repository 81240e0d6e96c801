import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import type { Cell } from '../../../src/base/cell.ts';
import { sessionVariableBytesMax } from '../../../src/sql/limits.ts';
import { SessionSettings } from '../../../src/sql/session-settings.ts';

const half = sessionVariableBytesMax / 2;
const set = (settings: SessionSettings, name: string, value: Cell) =>
  settings.assign({ scope: 'user', name, value });

test('the variables of a session are bounded in bytes together, whatever they hold', () => {
  const settings = new SessionSettings();
  set(settings, 'a', 'x'.repeat(half));
  for (const value of ['x'.repeat(half), new Uint8Array(half), 1n << BigInt(8 * half)]) {
    expect(() => set(settings, 'b', value)).toThrow(/limit of 16777216 bytes/);
    expect(settings.userVariable('b')).toBeNull();
  }
  expect(() => set(settings, 'n'.repeat(half), 1)).toThrow(/limit of 16777216 bytes/);
  // A new value replaces the previous one.
  set(settings, 'a', 'y'.repeat(half));
  set(settings, 'a', null);
  set(settings, 'b', new Uint8Array(half));
  expect(settings.userVariable('b')).toHaveLength(half);
  const cleared = settings.cleared();
  set(cleared, 'c', 'x'.repeat(2 * half - 1));
  expect(() => set(cleared, 'd', null)).toThrow(/limit of 16777216 bytes/);
});

test('a system variable for which there is no room has no effect either', () => {
  const settings = new SessionSettings();
  const value = `ANSI_QUOTES${' '.repeat(sessionVariableBytesMax)}`;
  expect(() => settings.assign({ scope: 'session', name: 'sql_mode', value })).toThrow(
    /limit of 16777216 bytes/,
  );
  expect(settings.ansiQuotes).toBe(false);
});

test('an unknown time zone is refused, and so is a global one other than UTC', () => {
  const settings = new SessionSettings();
  const assign = (value: Cell, scope: 'session' | 'global' = 'session') =>
    settings.assign({ scope, name: 'time_zone', value });
  for (const value of ['+00:00', '-00:00', 'SYSTEM', 'utc', 'Etc/UTC', 'GMT']) assign(value);
  expect(settings.variable('time_zone')).toBe('GMT');
  for (const value of ['+25:00', 'Europe/Nowhere', '', null])
    expect(() => assign(value)).toThrow(/incorrect time zone/);
  expect(() => assign('+05:00', 'global')).toThrow(/incorrect time zone/);
  expect(settings.variable('time_zone')).toBe('GMT');
});

test('a variable does not keep the text of the statement that set it', () => {
  setFlagsFromString('--expose-gc');
  const heapBytes = (): number => {
    runInNewContext('gc()');
    return process.memoryUsage().heapUsed;
  };
  const settings = new SessionSettings();
  const before = heapBytes();
  for (let index = 0; index < 20; index++) {
    const statement = Buffer.alloc(1_000_000, 'x').toString();
    set(settings, `v${index}`, statement.slice(100, 200));
    set(settings, statement.slice(0, 100 + index), 1);
  }
  expect(heapBytes() - before).toBeLessThan(10_000_000);
  expect(settings.userVariable('v19')).toBe('x'.repeat(100));
});
