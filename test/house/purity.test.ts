/**
 * Pure code gets time, chance and the world from its caller: the linter holds the files that `.oxlintrc.json`
 * lists to it. Here it is proven that it does, with each way around it in a file of each kind.
 */
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { must } from '../../src/base/assert.ts';
import { filesBelow, readSource } from './source-tree.ts';

const linter = fileURLToPath(new URL('../../node_modules/oxlint/bin/oxlint', import.meta.url));
const configFile = '.oxlintrc.json';

interface Override {
  readonly files: readonly string[];
  readonly rules: Readonly<Record<string, unknown>>;
}

const { overrides } = JSON.parse(readSource(configFile)) as { readonly overrides: readonly Override[] };
const pure = must(
  overrides.find(({ rules }) => rules['no-restricted-globals'] !== undefined),
  'rules for pure code',
).files;

/** Each line breaks the rule by itself. */
const violations = [
  "export { randomUUID } from 'node:crypto';",
  "export { randomBytes as draw } from 'crypto';",
  "export { readFileSync } from 'node:fs';",
  "export { performance as stopwatch } from 'perf_hooks';",
  "export { setTimeout as wait } from 'node:timers/promises';",
  "import { nodeClock } from '../platform/clock.ts'; nodeClock.now();",
  "export { S3Client } from '@aws-sdk/client-s3';",
  'export const now = Date.now();',
  'export const made = new Date();',
  'export const ticks = performance.now();',
  'export const chance = Math.random();',
  'export const id = crypto.randomUUID();',
  'export const home = process.cwd();',
  'setTimeout(() => {}, 1);',
];
const allowed = [
  "export { createHash } from 'node:crypto';",
  "export { crc32 } from 'node:zlib';",
  "export { z } from 'zod';",
  "export { must } from '../base/assert.ts';",
  "export type { Clock } from '../platform/clock.ts';",
];

let directory = '';
beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), 'obs-purity-'));
  writeFileSync(join(directory, configFile), readSource(configFile));
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

/** Numbers of the lines that the linter refuses, by file. */
function refused(files: readonly string[], lines: readonly string[]): Record<string, readonly number[]> {
  for (const file of files) {
    mkdirSync(dirname(join(directory, file)), { recursive: true });
    writeFileSync(join(directory, file), lines.join('\n'));
  }
  const { stdout } = spawnSync(process.execPath, [linter, '--format', 'json', ...files], {
    cwd: directory,
    encoding: 'utf8',
  });
  const { diagnostics } = JSON.parse(stdout) as {
    diagnostics: { code: string; filename: string; labels: { span: { line: number } }[] }[];
  };
  const found = Object.fromEntries(files.map(file => [file, new Set<number>()]));
  for (const { code, filename, labels } of diagnostics)
    if (code.includes('no-restricted')) found[filename]?.add(labels[0]?.span.line ?? 0);
  return Object.fromEntries(files.map(file => [file, [...(found[file] ?? [])].sort((a, b) => a - b)]));
}

const probes = pure.map(glob => glob.replace('**/*', 'anywhere/probe').replace('**', 'probe.ts'));

test('pure files cannot reach a clock, chance or the world', () => {
  const everyLine = violations.map((_, index) => index + 1);
  expect(refused(probes, violations)).toEqual(Object.fromEntries(probes.map(file => [file, everyLine])));
});

test('they may calculate, and know the ports', () => {
  expect(refused(probes, allowed)).toEqual(Object.fromEntries(probes.map(file => [file, []])));
});

test('the folders that are pure as a whole are listed, and each file that is listed is there', () => {
  expect(pure).toEqual(expect.arrayContaining(['src/base/**', 'src/codec/**', 'src/palf/**', 'src/role/**']));
  const sources = new Set(filesBelow('src'));
  expect(pure.filter(file => !file.includes('*') && !sources.has(file))).toEqual([]);
});
