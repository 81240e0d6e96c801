/** Restarts during an outage of the sys tenant, and the mutants that they catch. */
import { expect, test } from 'vitest';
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
