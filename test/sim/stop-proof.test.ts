/** Failovers whose primary may only be cut off, and the mistakes in taking it for dead that they catch. */
import { expect, test } from 'vitest';
import { runProof } from './role/proof-run.ts';
import { endedLease, type Mutant, type World } from './role/world.ts';

const seeds = Array.from({ length: 84 }, (_, seed) => seed);

/** A failed probe of this kind counts as an ended lease. */
const takingForDeath =
  (kind: World['cutKind']): Mutant =>
  (_, effect, world) =>
    effect.kind === 'lease.revoke' &&
    effect.parameters[0].planOnly &&
    world.cut.size > 0 &&
    world.cutKind === kind
      ? { outcome: { kind: 'ok', value: endedLease } }
      : undefined;

const mutants: Readonly<Record<string, Mutant>> = {
  'silence is taken for death': takingForDeath('dropped'),
  'a reset is taken for death': takingForDeath('reset'),
  'a refused connection is taken for death': takingForDeath('refused'),
};

test('a failover without an override passes only a primary whose lease has ended', () => {
  const unproven = [
    'dropped',
    'reset',
    'refused',
    'one-way to the primary',
    'one-way to the standby',
    'killed',
  ];
  // A standby that reads only an archive does not know whose lease would count.
  expect(new Set(seeds.flatMap(seed => Object.keys(runProof({ seed }))))).toEqual(
    new Set(['proved', ...[...unproven, 'leased'].map(fate => `${fate}, refused`)]),
  );
});

test.for(Object.entries(mutants))('the simulation notices when %s', ([, mutant]) => {
  expect(() => {
    for (const seed of seeds) runProof({ seed, mutant });
  }).toThrow(/^W42: /);
});
