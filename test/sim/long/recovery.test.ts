/** Whole servers that are short of CPU time (`../recovery`). */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { beforeAll, describe, expect, test } from 'vitest';
import type { Outcome } from '../recovery/trial.ts';

/** In a process of its own, because a scale model replaces limits as their modules load. */
async function trials(options: string): Promise<Outcome[]> {
  const words = ['--recovery', '--rest', '7', ...options.split(' ')];
  const run = join(import.meta.dirname, '../run.ts');
  const { stdout } = await promisify(execFile)(process.execPath, [run, ...words]);
  const infinite = (_key: string, value: unknown): unknown => value ?? Number.POSITIVE_INFINITY;
  return stdout
    .trim()
    .split('\n')
    .map(line => JSON.parse(line, infinite));
}

describe('a restart', () => {
  const warm = 14;
  const mistakes = ['eager-start', 'no-background-slots'];
  let [alone, starved, crowded]: Outcome[] = [];
  let mutants: Outcome[] = [];

  beforeAll(async () => {
    [alone, starved] = await trials('--faults restart --fleet 5,1,0,0 --cores 4,2');
    [crowded, ...mutants] = await trials(
      `--faults restart --fleet 5,1,${warm},10 --cores 2 --settle --mutants ${mistakes.join()}`,
    );
  }, 3_000_000);

  /** Fewer than a third of the warm tenants elect a leader during the pause. */
  const idleTenantsWait = ({ ofIdle }: Outcome): boolean => ofIdle.elections < warm / 3;

  test('takes longer with less CPU time', () => {
    expect(starved.longestMs).toBeGreaterThan(alone.longestMs);
  });

  test('ends for every tenant, and ships the log that the standbys had missed', () => {
    for (const ms of [crowded.longestMs, crowded.settledMs, crowded.owedMs, alone.owedMs]) {
      expect(ms).toBeGreaterThan(1_000);
      expect(ms).toBeLessThan(Number.POSITIVE_INFINITY);
    }
  });

  test('N3: the idle tenants recover after the busy ones', () => {
    expect(idleTenantsWait(crowded)).toBe(true);
  });

  test.for(mistakes)('N3 catches the mutant %s', mistake => {
    const mutant = mutants[mistakes.indexOf(mistake)];
    expect(idleTenantsWait(mutant)).toBe(false);
    expect(mutant.longestMs).toBeGreaterThan(crowded.longestMs);
  });

  test('N5: unshipped log arrives with the busy tenants, and not with the idle ones', () => {
    expect(crowded.owedMs - crowded.longestMs).toBeLessThan((crowded.settledMs - crowded.longestMs) / 2);
  });
});

test('N9: a mass wake ends, and without its slots it pauses the busy tenants much longer', {
  timeout: 3_000_000,
}, async () => {
  const [paced, mutant] = await trials(
    '--faults mass-wake --fleet 5,1,0,80 --cores 2 --mutants no-client-slots',
  );
  expect(paced.shippedMs).toBeLessThan(Number.POSITIVE_INFINITY);
  expect(mutant.longestMs).toBeGreaterThan(1.5 * paced.longestMs);
});
