/** What a server loads and compiles when it starts. A restart pauses its tenants for that long. */
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { LocalSite } from '../../src/lab/local-site.ts';

const directory = mkdtempSync(join(tmpdir(), 'obstandby-start-'));
const cache = join(directory, 'cache');
const loaded = join(directory, 'loaded');

beforeAll(async () => {
  const recorder = join(directory, 'recorder.cjs');
  writeFileSync(
    recorder,
    `const { appendFileSync } = require('node:fs');
    require('node:module').registerHooks({
      load(url, context, next) {
        appendFileSync(${JSON.stringify(loaded)}, url + '\\n');
        return next(url, context);
      },
    });`,
  );
  const environment = { ...process.env, NODE_COMPILE_CACHE: cache, NODE_OPTIONS: `--require ${recorder}` };
  const site = new LocalSite('rome', directory, environment);
  try {
    await site.start();
  } finally {
    await site.kill();
  }
});

afterAll(() => rmSync(directory, { recursive: true, force: true }));

test('a server without S3, Redis or a columnstore loads none of the heavy packages', () => {
  const urls = readFileSync(loaded, 'utf8');
  const isLoaded = (name: string): boolean => urls.includes(`/node_modules/${name}/`);
  expect(isLoaded('fastify')).toBe(true);
  const heavy = ['@aws-sdk', '@duckdb', 'ajv', 'bullmq', 'esbuild', 'ioredis', 'mysql2'];
  expect(heavy.filter(isLoaded)).toEqual([]);
});

test('a server that is killed has stored the compiled code of its main thread and of its workers', () => {
  const entries = globSync('*/*', { cwd: cache }).map(path => readFileSync(join(cache, path)));
  for (const module of ['server/compose.ts', 'tenant/worker/thread.ts'])
    expect(
      entries.some(entry => entry.includes(`/src/${module}`)),
      module,
    ).toBe(true);
});
