/** Ctrl-C during the demo or a benchmark, whose servers and files are to be gone with it. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, test } from 'vitest';

const program = fileURLToPath(new URL('../../bin/obstandby.js', import.meta.url));
let directory: string;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'obs-interrupted-'));
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

/** Node keeps a cache there too, and may. */
const demosThere = (): string[] => readdirSync(directory).filter(name => name.startsWith('obstandby-demo-'));

/** Processes whose command line names the directory. */
const processesThere = (): string[] =>
  readdirSync('/proc')
    .filter(name => /^\d+$/.test(name))
    .filter(pid => {
      try {
        return readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(directory);
      } catch {
        return false;
      }
    });

test.each([
  ['while its servers start', /two sites of/],
  ['when it has filled a tenant and started the proxy', /Loaded the Chinook/],
])('a demo that is interrupted %s leaves nothing', async (_, moment) => {
  const demo = spawn(process.execPath, [program, 'demo', '--small'], {
    env: { ...process.env, TMPDIR: directory },
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  const ended = once(demo, 'exit');
  for await (const line of createInterface({ input: demo.stderr })) {
    if (!moment.test(line)) continue;
    expect(demosThere()).toHaveLength(1);
    demo.kill('SIGINT');
    demo.kill('SIGTERM');
    break;
  }
  expect(await ended).toEqual([130, null]);
  // A killed server's workers notice that by themselves.
  await expect.poll(processesThere).toEqual([]);
  expect(demosThere()).toEqual([]);
});

test('a benchmark that alone gets a signal ends its servers and removes their data', async () => {
  const bench = spawn(process.execPath, [program, 'bench', 'switchover', '--directory', directory], {
    stdio: 'ignore',
  });
  const ended = once(bench, 'exit');
  await expect.poll(() => processesThere().length).toBeGreaterThan(1);
  bench.kill('SIGTERM');
  expect(await ended).toEqual([null, 'SIGTERM']);
  // A killed server's workers notice that by themselves.
  await expect.poll(processesThere).toEqual([]);
  expect(readdirSync(directory)).toEqual([]);
});
