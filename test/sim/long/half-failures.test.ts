/** Half-failures against events, on two whole sites. See test/sim/README.md. */
import { expect, test } from 'vitest';
import { reversedSeeds, reversedSituation } from '../direction.ts';
import { expectedFailures, nameOf, selectSeries } from '../half-failures/pairs.ts';
import { HalfWorld } from '../half-failures/world.ts';
import { runSeeds } from '../simulators.ts';
import { unreached } from '../situations.ts';

/** A running command holds the console. */
const print = (line: string): void => void process.stdout.write(`${line}\n`);
const trace = process.env['OBS_HALF_TRACE'] === '1' ? print : undefined;

for (const series of selectSeries(process.env['OBS_HALF_PAIRS'])) {
  const name = nameOf(series);
  const expected = expectedFailures[name];
  test(expected === undefined ? name : `${name} (an expected failure)`, async () => {
    const run = new HalfWorld(series, trace).run();
    if (expected !== undefined) return expect(run).rejects.toThrow(expected);
    const counts = await run.catch((error: Error & { story: string }) => {
      print(error.story);
      throw new Error(`OBS_HALF_PAIRS='${name}': ${error.message}`);
    });
    expect(unreached('half-failures', counts)).toEqual([]);
  });
}

test('the joined site lives through drawn half-failures as the primary', async () => {
  const runs = await runSeeds('half-failures', reversedSeeds(1));
  expect(runs).toMatchObject([{ [reversedSituation]: 1 }]);
});
