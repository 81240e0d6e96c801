/** Fixed sequences for the mutants of `seeded-mutants.ts` that random runs rarely expose. */
import type { Simulator } from '../simulators.ts';
import { checkAll } from './invariants/all.ts';
import { ProtectionInvariants } from './invariants/protection.ts';
import { idOf, ProtectionModel } from './protection.ts';
import { integers } from './random-run.ts';
import { command, freshCommand, runUntil } from './scenario.ts';
import { World } from './world.ts';

/** B gets its first lease while it lacks acknowledged writes, and fails over at once. */
export const failoverWhileResynchronizing: Simulator = async (seed, { inModel: mutant } = {}) => {
  const random = integers(seed);
  const world = new World({ sites: 2, transport: 'network', random, check: checkAll });
  const model = new ProtectionModel(world, random, mutant);
  const invariants = new ProtectionInvariants(world, model);
  const run = (events: number): void => {
    for (let event = 0; event < events; event += 1) {
      world.wake();
      world.event();
      model.tick();
      invariants.check();
    }
  };
  world.writeBudget = 1_000;
  world.stalled.add('B');
  run(30);
  const standby = idOf(world.site('B'));
  const setting = { mode: 'maximum-protection', maxLagMs: null, timeoutMs: 1_000, standby } as const;
  world.command('A', { kind: 'protection', change: { kind: 'set', setting } });
  run(60);
  world.crash('A');
  world.command('B', freshCommand(world, 'activate', true));
  run(100);
  return invariants.finish(false);
};

/** C learns of a switchover to B only from the seal at the end of its log, and is told to fail over. */
export const failoverAtForeignSeal: Simulator = async (_seed, { inModel: mutant } = {}) => {
  const world = new World({ sites: 3, transport: 'network', check: checkAll, mutant });
  world.cut.add('A>C').add('B>C');
  world.command('B', freshCommand(world, 'switchover'));
  runUntil(world, () => world.site('B').writable);
  world.crash('A');
  world.cut.clear();
  world.write();
  command(world, 'C', 'activate');
  return {};
};
