/** A second fault at every point of the resolution and the replay that a first fault causes. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { faultsAt, firstFaultsOf, operations, run, startWorld, type World } from '../sim/continuity/world.ts';

let world: World;
beforeAll(async () => {
  world = await startWorld();
});
afterAll(() => world.stop());

test.each(Object.keys(operations))('%s survives any two faults', async name => {
  const { commands, isInteractive } = operations[name];
  // A resolution adds up to two commands.
  for (const first of firstFaultsOf(name))
    for (const second of faultsAt(Math.min(first.after + 3, commands + 1))) {
      expect([first, second, await run(world, name, [first, second])]).toEqual([first, second, 'done']);
      // The invariants hold whether or not the change ends the transaction.
      if (isInteractive && second.loses === 'response')
        await run(world, name, [first, { ...second, meanwhile: world.deposit }]);
    }
});
