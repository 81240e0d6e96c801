import { homedir } from 'node:os';
import { expect, test } from 'vitest';
import { parseConfig } from '../../../../src/server/config/server-config.ts';

const parsed = text => parseConfig(`dataDirectory: data\n${text}`, '/etc/obstandby');

test.each([
  ['log: {diskBytesMax: 4GiB, blockBytes: 1 MB}', 'log: {diskBytesMax: 4294967296, blockBytes: 1048576}'],
  ['role: {drainMs: 2s, catchUpMs: 1m30s}', 'role: {drainMs: 2000, catchUpMs: 90000}'],
  ['tenant: {pageBytes: 8k}', 'tenant: {pageBytes: 8192}'],
  ['sql: {port: "3306", resultRowsMax: 2_000}', 'sql: {port: 3306, resultRowsMax: 2000}'],
  ['logLevel: WARN', 'logLevel: warn'],
  ['sql:', ''],
  ['zone: a\rregion: b\r', 'zone: a\nregion: b'],
])('%j means %j', (typed, clean) => expect(parsed(typed)).toEqual(parsed(clean)));

test.each([
  ['role: {drainMs: 2GiB}', 'role.drainMs: must be milliseconds, or a duration'],
  ['log: {blockBytes: 2s}', 'log.blockBytes: must be bytes, or a size'],
  ['sql: {port: 2k}', 'sql.port: must be a whole number'],
  ['zone: 01', 'zone: must be text; put a number in quotes'],
])('%j is refused with its cause', (typed, cause) => expect(() => parsed(typed)).toThrow(cause));

test('~ is the home directory', () => {
  expect(parseConfig('dataDirectory: ~/data', '/etc/obstandby').dataDirectory).toBe(`${homedir()}/data`);
});
