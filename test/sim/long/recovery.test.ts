/** A restart of whole servers that are short of CPU time, with and without idle tenants (`../recovery`). */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { beforeAll, describe, expect, test } from 'vitest';
import type { Outcome } from '../recovery/trial.ts';

/** Idle tenants may make a wait this many times as long. */
const ratioMax = 1.2;

/** In a process of its own, because the switches of the rules change the sources as they load. */
async function restarts(options: string): Promise<Outcome[]> {
  const words = ['--recovery', '--faults', 'restart', ...options.split(' ')];
  const run = join(import.meta.dirname, '../run.ts');
  const { stdout } = await promisify(execFile)(process.execPath, [run, ...words]);
  const infinite = (_key: string, value: unknown): unknown => value ?? Number.POSITIVE_INFINITY;
  return stdout
    .trim()
    .split('\n')
    .map(line => JSON.parse(line, infinite));
}

describe('a restart', { tags: 'shard2' }, () => {
  let [alone, starved, crowded]: Outcome[] = [];

  beforeAll(async () => {
    [alone, starved] = await restarts('--fleet 5,1,0,0 --cores 4,3 --rest 7');
    [crowded] = await restarts('--fleet 5,1,14,10 --cores 4 --settle');
  }, 3_000_000);

  test('takes longer with less CPU time', () => {
    expect(starved.longestMs).toBeGreaterThan(alone.longestMs);
  });

  test('ends for every tenant, and ships the log that the standbys had missed', () => {
    for (const ms of [crowded.longestMs, crowded.settledMs, crowded.owedMs, alone.owedMs]) {
      expect(ms).toBeGreaterThan(1_000);
      expect(ms).toBeLessThan(Number.POSITIVE_INFINITY);
    }
  });

  // Neither holds. `../recovery/README.md` has the causes.
  test.fails('N3: pauses the busy tenants no longer if there are idle ones', () => {
    expect(crowded.longestMs).toBeLessThan(ratioMax * alone.longestMs);
  });

  test.fails('N5: delays unshipped log no longer if there are idle tenants', () => {
    expect(crowded.owedMs).toBeLessThan(ratioMax * alone.owedMs);
  });
});
