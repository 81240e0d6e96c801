/** Standbys of idle tenants under seeded faults. */
import { expect, test } from 'vitest';
import { QuietWorld } from '../quiet/world.ts';
import { longSeeds, seedCounts } from '../seeds.ts';

test(`${seedCounts.quiet.long} runs never understate lag, and come to rest`, async () => {
  const reached = new Set<string>();
  for (const seed of longSeeds('quiet')) {
    const counts = await new QuietWorld(seed).run().catch((error: Error) => {
      throw new Error(`npm run sim -- --swarm quiet --seed ${seed}: ${error.message}`, { cause: error });
    });
    for (const what of Object.keys(counts)) reached.add(what);
  }
  expect([...reached]).toEqual(expect.arrayContaining(['rests', 'bulk load', 'lost lease', 'kill', 'drop']));
});
