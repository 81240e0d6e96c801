import { globSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { runBench } from '../../../src/lab/bench/bench.ts';

/** Runs a benchmark that writes these files and then measures, against a goal of one second. */
async function run(files: string[], measure: () => number) {
  const parent = mkdtempSync(join(tmpdir(), 'obstandby-test-'));
  onTestFinished(() => rmSync(parent, { recursive: true }));
  const notes: string[] = [];
  const bench = {
    name: 'sample',
    goals: { seconds: { atMost: 1 } },
    async run({ directory }) {
      mkdirSync(join(directory, 'site/data'), { recursive: true });
      for (const file of files) writeFileSync(join(directory, file), 'text');
      return { seconds: measure() };
    },
  };
  const outcome = await runBench(bench, { directory: parent, note: text => notes.push(text) }).catch(
    error => error,
  );
  return { outcome, notes, left: readdirSync(parent).map(name => join(parent, name)) };
}

const files = ['site/server.log', 'site/data/1.clog', 'site.yaml'];
const fail = () => {
  throw new Error('the server ended');
};

test.for([
  ['an error', fail, { message: 'the server ended' }, 'failed'],
  ['a missed goal', () => 2, { ok: false }, 'missed its goals for seconds'],
] as const)(
  'after %s the logs stay, the data goes, and a note names the place',
  async ([, measure, expected, said]) => {
    const { outcome, notes, left } = await run(files, measure);
    expect(outcome).toMatchObject(expected);
    expect(notes).toEqual([`The benchmark ${said}. Its logs are in ${left[0]}`]);
    expect(globSync('**/*', { cwd: left[0] }).sort()).toEqual(['site', 'site/server.log']);
  },
);

test('nothing stays after a success, or after a failure without logs', async () => {
  expect(await run(files, () => 1)).toMatchObject({ outcome: { ok: true }, notes: [], left: [] });
  expect(await run(['site.yaml'], fail)).toMatchObject({ notes: [], left: [] });
});
