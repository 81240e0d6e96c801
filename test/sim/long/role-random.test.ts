/**
 * Random runs of three sites: crashes, cut links, lost answers, dead archives, commands everywhere; then an
 * operator.
 */
import { expect, test } from 'vitest';
import { checkAll } from '../role/invariants/all.ts';
import { mutants } from '../role/mutants.ts';
import { runRandom } from '../role/random-run.ts';
import { freshCommand, restart, runUntil } from '../role/scenario.ts';
import { undurableCancellation } from '../role/seeded-mutants.ts';
import { type Mutant, World } from '../role/world.ts';
import { seedsFrom } from '../seeds.ts';
import { testSwarm } from '../swarm-tests.ts';

testSwarm('switchovers');
testSwarm('failovers');
testSwarm('stalls');
testSwarm('absent');
testSwarm('mistaken');
testSwarm('overrides');

test('a seed decides everything: run twice it ends the same', () => {
  for (const seed of seedsFrom(5_000, 10)) {
    const run = { seed, failover: seed % 2 === 0 };
    expect(runRandom(run)).toBe(runRandom(run));
  }
});

/** The target of a switchover cancels it, learns the primary's new epoch, and crashes. */
function crashAfterRollback(mutant?: Mutant): World {
  const world = new World({ sites: 2, transport: 'network', check: checkAll, mutant });
  world.command('B', freshCommand(world, 'switchover'));
  runUntil(world, () => world.site('B').row.step === 'O4');
  world.crash('B');
  restart(world, 'B');
  world.command('A', freshCommand(world, 'rollback'));
  runUntil(world, () => world.site('B').row.epoch === 2);
  world.crash('B');
  restart(world, 'B');
  return world;
}

test('a cancelled switchover stays cancelled after a crash of its target', () => {
  expect(crashAfterRollback().site('B').row).toMatchObject({ role: 'STANDBY', step: null, epoch: 2 });
});

test(`that crash shows when ${undurableCancellation}`, () => {
  expect(() => crashAfterRollback(mutants[undurableCancellation])).toThrow(/^W5: /);
});
