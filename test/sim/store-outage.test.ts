/** Restarts during an outage of the sys tenant, and the mutants that they catch. */
import { expect, test } from 'vitest';
import { rejoinMutants, runInterruptedRejoin } from './role/interrupted-rejoin.ts';
import { runStoreOutage, storeOutageMutants } from './role/store-outage.ts';

const seeds = Array.from({ length: 120 }, (_, index) => index + 1);

test('the right site opens by itself after its sys tenant has failed requests', () => {
  const failures = seeds.map(seed => runStoreOutage(seed));
  expect(failures.filter(count => count > 0).length).toBeGreaterThan(seeds.length / 2);
});

test.for(Object.entries(storeOutageMutants))('the simulation notices when %s', ([, fault]) => {
  expect(() => {
    for (const seed of seeds) runStoreOutage(seed, fault);
  }).toThrow(/^W(1|6|11): /);
});

test('an old primary that lost nothing follows, although the write that clears its fence has failed', () => {
  for (const seed of seeds) expect(runInterruptedRejoin(seed)).toBeGreaterThan(0);
});

test.for(Object.entries(rejoinMutants))('the simulation notices when %s', ([, mutant]) => {
  expect(() => {
    for (const seed of seeds) runInterruptedRejoin(seed, mutant);
  }).toThrow(/^W\d+: /);
});
