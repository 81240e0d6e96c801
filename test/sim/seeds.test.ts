/** A few dozen seeds of each simulator, and the seeds that found a bug once. `long/` runs more, and checks fault coverage. */
import { describe, expect, test } from 'vitest';
import { LogStream } from '../../src/logstream/log-stream.ts';
import { GroupWorld } from './group/world.ts';
import { QuietWorld } from './quiet/world.ts';
import { runOverrides } from './role/override-run.ts';
import { runProtection } from './role/protection-run.ts';
import { runRandom } from './role/random-run.ts';
import { keptSeedsOf, quickSeeds, seedCounts, type Swarm } from './seeds.ts';
import { LogWorld } from './sites/world.ts';

/** Each one throws when an invariant breaks. */
const simulators: Record<Exclude<Swarm, 'clusters'>, (seed: number) => unknown> = {
  group: seed => new GroupWorld(seed).run(),
  arbitration: seed => new GroupWorld(seed, undefined, {}, 'arbitration').run(),
  harsh: seed => new GroupWorld(seed, undefined, {}, 'harsh').run(),
  crowded: seed => new GroupWorld(seed, undefined, {}, 'crowded').run(),
  sites: seed => new LogWorld(seed, LogStream.open).run(seed),
  switchovers: seed => runRandom({ seed, failover: false }),
  failovers: seed => runRandom({ seed, failover: true }),
  overrides: seed => runOverrides({ seed }),
  protection: seed => runProtection({ seed }),
  quiet: seed => new QuietWorld(seed).run(),
};

type InProcess = keyof typeof simulators;

async function expectInvariants(swarm: InProcess, seed: number): Promise<void> {
  const run = Promise.resolve(seed).then(simulators[swarm]);
  await expect(run, `replay: npm run sim -- --swarm ${swarm} --seed ${seed}`).resolves.toBeDefined();
}

for (const swarm of Object.keys(simulators) as InProcess[]) {
  test(`${seedCounts[swarm].quick} seeds of ${swarm} keep every invariant`, async () => {
    for (const seed of quickSeeds(swarm)) await expectInvariants(swarm, seed);
  });
}

describe.for(['group', 'arbitration'] as const)('%s', swarm => {
  test('seeds that failed once do not fail again', async () => {
    for (const seed of keptSeedsOf(swarm)) {
      // As they ran when they failed: without quiescence, and perhaps before messages were dropped by kind.
      const isMuffled = new GroupWorld(seed, undefined, {}, swarm).options.muffling !== null;
      for (const alter of isMuffled ? [{}, { muffling: null }] : [{}])
        await expect(
          new GroupWorld(seed, undefined, { quiescence: null, ...alter }, swarm).run(),
          `replay: npm run sim -- --swarm ${swarm} --seed ${seed} --awake${'muffling' in alter ? ' --unmuffled' : ''}`,
        ).resolves.toBeDefined();
    }
  });
});
