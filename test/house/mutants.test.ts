/**
 * Mutants and variants name members and limits of the sources. Tests are not type-checked, so this finds
 * those that are gone.
 */
import { expect, test } from 'vitest';
import { explorerMutants } from '../sim/explore/mutants.ts';
import { allMutants } from '../sim/mutants.ts';
import { applyPatches } from '../sim/patch.ts';
import { recoveryMutants } from '../sim/recovery/mutants.ts';
import { variants } from '../sim/variants.ts';
import { filesBelow, readSource } from './source-tree.ts';

test('the patches of every mutant can be applied', () => {
  for (const { mistake, patches } of [...allMutants, ...explorerMutants])
    expect.soft(() => applyPatches(patches)(), mistake).not.toThrow();
  expect(() => applyPatches(Object.values(recoveryMutants))()).not.toThrow();
});

test('the long run has the mutants of each swarm once', () => {
  const tested = filesBelow('test/sim/long', '.test.ts').flatMap(path =>
    Array.from(readSource(path).matchAll(/^test(?:Swarm|Mutants)\('(.+?)'/gm), ([, swarm]) => swarm),
  );
  for (const swarm of new Set(allMutants.map(mutant => mutant.swarm)))
    expect(tested.filter(each => each === swarm)).toEqual([swarm]);
});

test('the name of a mutant selects no other', () => {
  const names = allMutants.map(({ mistake }) => mistake);
  expect(names.filter(name => names.filter(other => other.includes(name)).length > 1)).toEqual([]);
});

test.for(Object.entries(variants))('the limits of the variant %s exist', async ([, { limits }]) => {
  for (const [folder, values] of Object.entries(limits)) {
    const names = Object.keys(await import(`../../src/${folder}/limits.ts`));
    expect(names).toEqual(expect.arrayContaining(Object.keys(values)));
  }
});
