import { globSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { keepOnlyLogs, median, mustBeZero, runBench } from '../../../src/lab/bench/bench.ts';

/** Runs a benchmark that writes these files and then measures, against a target and a gate. */
async function run(files: string[], measure: () => number, { lost = 0, correctnessOnly = false } = {}) {
  const parent = mkdtempSync(join(tmpdir(), 'obstandby-test-'));
  onTestFinished(() => rmSync(parent, { recursive: true }));
  const notes: string[] = [];
  const bench = {
    name: 'sample',
    goals: { seconds: { atMost: 1 }, lost: mustBeZero },
    async run({ directory }) {
      mkdirSync(join(directory, 'site/data'), { recursive: true });
      for (const file of files) writeFileSync(join(directory, file), 'text');
      return { seconds: measure(), lost };
    },
  };
  const outcome = await runBench(bench, {
    directory: parent,
    correctnessOnly,
    note: text => notes.push(text),
  }).catch(error => error);
  return { outcome, notes, left: readdirSync(parent).map(name => join(parent, name)) };
}

const files = ['site/server.log', 'site/data/1.clog', 'site.yaml'];
const fail = () => {
  throw new Error('the server ended');
};

test.for([
  ['an error', fail, { message: 'the server ended' }, 'failed'],
  ['a missed goal', () => 2, { ok: false }, 'missed a goal'],
] as const)(
  'after %s the logs stay, the data goes, and a note names the place',
  async ([, measure, expected, said]) => {
    const { outcome, notes, left } = await run(files, measure);
    expect(outcome).toMatchObject(expected);
    expect(notes.at(-1)).toBe(`The benchmark ${said}. Its logs are in ${left[0]}`);
    expect(globSync('**/*', { cwd: left[0] }).sort()).toEqual(['site', 'site/server.log']);
  },
);

test('nothing stays after a success, or after a failure without logs', async () => {
  expect(await run(files, () => 1)).toMatchObject({
    outcome: { ok: true },
    notes: ['Correctness: passed', 'Speed: passed'],
    left: [],
  });
  expect(await run(['site.yaml'], fail)).toMatchObject({ notes: [], left: [] });
});

test('a directory that an interruption has removed has no logs', () => {
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-test-'));
  rmSync(directory, { recursive: true });
  expect(keepOnlyLogs(directory)).toBe(false);
});

test('a missed speed target is reported apart, and fails the run unless only correctness is judged', async () => {
  const verdicts = { correctness: { ok: true, missed: [] }, speed: { ok: false, missed: ['seconds'] } };
  expect((await run(files, () => 2)).outcome).toMatchObject({ ok: false, ...verdicts });
  expect(await run(files, () => 2, { correctnessOnly: true })).toMatchObject({
    outcome: { ok: true, ...verdicts },
    notes: ['Correctness: passed', 'Speed: missed: seconds is 2 (goal: at most 1)'],
    left: [],
  });
});

test.for([false, true])('a failed gate fails the run; correctnessOnly is %s', async correctnessOnly => {
  const { outcome, notes } = await run(files, () => 1, { lost: 3, correctnessOnly });
  expect(outcome).toMatchObject({ ok: false, correctness: { missed: ['lost'] }, speed: { ok: true } });
  expect(notes[0]).toBe('Correctness: FAILED: lost is 3 (goal: at most 0)');
});

test('a run that compared nothing does not say that it passed', async () => {
  const notes: string[] = [];
  const bench = { goals: { wrongResults: mustBeZero }, run: async () => ({ compared: 0, wrongResults: 0 }) };
  await runBench(bench, { directory: tmpdir(), note: text => notes.push(text) });
  expect(notes[0]).toBe('Correctness: nothing was compared');
});

test('the median of an even number of rounds favours neither side', () => {
  expect([median([3, 1, 2]), median([3, 2]), median([])]).toEqual([2, 2.5, Number.NaN]);
});
