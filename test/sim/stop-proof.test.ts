/** Failovers whose primary may only be cut off, and the mistakes in taking it for dead that they catch. */
import { expect, test } from 'vitest';
import { runProof } from './role/proof-run.ts';
import { type Mutant, refused, type World } from './role/world.ts';
import type { ModelSite } from './role/site.ts';

const seeds = Array.from({ length: 120 }, (_, seed) => seed);

/** A probe that gets no response counts as a refused connection. */
const takingForDeath =
  (applies: (site: ModelSite, world: World) => boolean): Mutant =>
  (site, effect, world) =>
    effect.kind === 'peers.control' && site.name === 'B' && world.cut.size > 0 && applies(site, world)
      ? { outcome: { kind: 'failed', error: refused } }
      : undefined;

const mutants: Readonly<Record<string, Mutant>> = {
  'silence is taken for death': takingForDeath((_, world) => !world.cutsReset),
  'a reset is taken for death': takingForDeath((_, world) => world.cutsReset),
  'the second probe takes silence for death': takingForDeath(site => site.row.step === 'F4'),
};

test('a failover without an override passes only a primary that is proved to have stopped', () => {
  const refusedAtOnce = [
    'dropped',
    'reset',
    'one-way to the primary',
    'one-way to the standby',
    'killed',
    'restarted',
  ];
  expect(new Set(seeds.flatMap(seed => Object.keys(runProof({ seed }))))).toEqual(
    new Set(['proved', 'restarted, refused at F4', ...refusedAtOnce.map(fate => `${fate}, refused at F1`)]),
  );
});

test.for(Object.entries(mutants))('the simulation notices when %s', ([, mutant]) => {
  expect(() => {
    for (const seed of seeds) runProof({ seed, mutant });
  }).toThrow(/^W42: /);
});
