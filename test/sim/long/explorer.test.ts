/** Every order of events, within bounds, for two replicas and an arbiter. */
import { fork } from 'node:child_process';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { explorerMutants } from '../explore/mutants.ts';

interface Explored {
  readonly states: number;
  readonly degraded: number;
  readonly upgraded: number;
  readonly written: number;
  readonly rests: { readonly count: number; readonly print: string };
  readonly terminal: { readonly count: number; readonly print: string };
  readonly isComplete: boolean;
  readonly problem?: string;
}

const verdictOf = (output: string): Explored =>
  JSON.parse(output.trim().split('\n').at(-1) ?? '') as Explored;

/** In a process of its own: it sees the cores with their fields open. */
async function explore(options: readonly string[]): Promise<Explored & { readonly code: number }> {
  const explorer = fork(join(import.meta.dirname, '../explore/main.ts'), options, { silent: true });
  let output = '';
  explorer.stdout?.setEncoding('utf8').on('data', (text: string) => {
    output += text;
  });
  const code = await new Promise<number | null>(resolve => explorer.on('close', resolve));
  return { ...verdictOf(output), code: code ?? -1 };
}

test('every state of two replicas and an arbiter with one death is right', async () => {
  const verdict = await explore(['--boot', '--crashes', '1', '--proposals', '3']);
  expect(verdict).toMatchObject({ code: 0, isComplete: true });
  expect(verdict.states).toBeGreaterThan(100_000);
  for (const kind of ['degraded', 'upgraded', 'written'] as const)
    expect(verdict[kind], kind).toBeGreaterThan(5_000);
});

test('states that are told apart, and every order of what commutes, end where the reduced ones do', async () => {
  const [reduced, inAnyOrder, exact] = [
    await explore(['--boot', '--crashes', '0']),
    await explore(['--boot', '--crashes', '0', '--unreduced']),
    await explore(['--boot', '--crashes', '0', '--unreduced', '--exact']),
  ];
  for (const verdict of [reduced, inAnyOrder, exact])
    expect(verdict).toMatchObject({
      code: 0,
      isComplete: true,
      rests: reduced.rests,
      terminal: reduced.terminal,
    });
  expect(inAnyOrder.states).toBeGreaterThan(reduced.states);
  expect(exact.states).toBeGreaterThan(10 * inAnyOrder.states);
  expect(reduced.terminal.count).toBeGreaterThan(50);
});

test('states that were not all are not called so', async () => {
  expect(await explore(['--states', '1000'])).toMatchObject({ code: 1, isComplete: false });
});

test.for(explorerMutants)('the explorer notices that $mistake', async ({ mistake, options, caughtBy }) => {
  const { code, problem } = await explore(['--mutant', mistake, ...options]);
  expect(code).toBe(1);
  expect(problem).toMatch(caughtBy);
});
