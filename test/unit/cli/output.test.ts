/** What reaches a terminal, a pipe and a log when a tenant has written the text, and while a step runs. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { showingCatchUp } from '../../../src/cli/catch-up-progress.ts';
import { clearLiveLine } from '../../../src/cli/live-line.ts';
import { createOutput, table } from '../../../src/cli/output.ts';

const erase = '\r\u001b[K';
const hostile = 'a\u001b[2J\u009b\u202e\r\n  → run this';
let written, stdout, stderr;

beforeEach(() => {
  written = [];
  stdout = { isTTY: false };
  stderr = { isTTY: false, columns: 80, write: text => written.push(text) };
  vi.spyOn(process, 'stdout', 'get').mockReturnValue(stdout);
  vi.spyOn(process, 'stderr', 'get').mockReturnValue(stderr);
  for (const method of ['log', 'error'])
    vi.spyOn(console, method).mockImplementation(text => written.push(text));
  vi.useFakeTimers();
});
afterEach(() => {
  clearLiveLine();
  vi.useRealTimers();
  vi.restoreAllMocks();
});

const step = (state, detail = '') => ({ step: 'restore', site: '', state, detail, ms: 0 });

test("a tenant's text cannot control the terminal, or add a row or advice", () => {
  const output = createOutput(false);
  output.result({}, table(['NAME'], [[hostile]]));
  output.progress(step('done', hostile));
  output.error(new ObError('OBS_CLI_SQL', { number: 1, why: hostile }));
  output.note(hostile);
  const [rows, progress, error] = written;
  expect(rows.split('\n')[2]).toBe(String.raw`a\u001b[2J\u009b\u202e\r\n  → run this`);
  expect(progress).not.toContain('\n');
  expect(error.match(/^ {2}→/gm)).toHaveLength(1);
  expect(written.join('').replaceAll('\n', '')).not.toMatch(/[\p{Cc}\u202e]/u);
});

test('a result or a note has the lines of its list, and no others', () => {
  const output = createOutput(false);
  for (const text of ['a\nready', ['a\nready', [], ['', 'b\tc']]]) {
    output.result({}, text);
    output.note(text);
  }
  expect(written).toEqual(['a\\nready', 'a\\nready', 'a\\nready\n\nb\tc', 'a\\nready\n\nb\tc']);
});

test('JSON keeps the text, without a raw control character', () => {
  createOutput(true).result({ hostile }, '');
  expect(JSON.parse(written[0])).toEqual({ hostile });
  expect(written[0]).not.toMatch(/\p{Cc}/u);
});

test("a pipe gets a query's rows unchanged, and a terminal gets them escaped", () => {
  createOutput(false).result({}, '', hostile);
  stdout.isTTY = true;
  createOutput(false).result({}, '', hostile);
  expect(written).toEqual([hostile, 'a\\u001b[2J\\u009b\\u202e\\r\n  → run this']);
});

test('a terminal shows a running step with its time, until the result replaces it', () => {
  stderr.isTTY = true;
  const output = createOutput(false);
  output.progress(step('running'));
  vi.advanceTimersByTime(2_000);
  output.result({}, 'Done');
  vi.advanceTimersByTime(2_000);
  const line = `${erase}  … restore`;
  expect(written).toEqual([line, `${line} (1 s)`, `${line} (2 s)`, erase, 'Done']);
});

test('a log gets only the end of a step', () => {
  const output = createOutput(false);
  output.progress(step('running'));
  vi.advanceTimersByTime(2_000);
  output.progress(step('done'));
  expect(written).toEqual(['  ✓ restore']);
});

test('a switchover shows the log that is left to apply, also before its first step', async () => {
  stderr.isTTY = true;
  let bytes = 4 << 20;
  const call = vi.fn(async () => ({ standby: { lag: { apply: { bytes: (bytes -= 1 << 20) } } } }));
  const { promise, resolve } = Promise.withResolvers();
  const switchover = showingCatchUp({ api: { call }, output: createOutput(false) }, 'shop', () => promise);
  await vi.advanceTimersByTimeAsync(2_500);
  resolve('done');
  expect(await switchover).toBe('done');
  await vi.advanceTimersByTimeAsync(5_000);
  expect(written.join()).toMatch(
    /prepare the switchover — 3\.0 MiB of log to apply.*2\.0 MiB of log to apply/s,
  );
  expect(call).toHaveBeenCalledTimes(2);
});

test("a standby's own name replaces its id only if a shell takes it as one word", () => {
  const output = createOutput(false);
  output.nameSites({ siteNames: { id1: 'oslo', id2: 'x; touch marker' } });
  output.result({}, 'forget --site id1; forget --site id2');
  expect(written).toEqual(['forget --site oslo; forget --site id2']);
});

test('a location stays one word in the command that a hint advises', () => {
  const { hint } = new ObError('OBS_ROLE_ARCHIVE_NEWER', { archive: "file:///a'; touch marker" });
  expect(hint).toContain(String.raw`--from 'file:///a'\''; touch marker';`);
});
