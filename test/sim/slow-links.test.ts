/** Failovers whose probe gets no answer, and the mistakes in weighing signs of life that they catch. */
import { expect, test } from 'vitest';
import type { Evidence, Sighting } from '../../src/role/failover/signs-of-life.ts';
import { runSlowLink } from './role/slow-run.ts';
import type { Mutant } from './role/world.ts';

const seeds = Array.from({ length: 240 }, (_, seed) => seed);
const answer = (value: unknown): ReturnType<Mutant> => ({ outcome: { kind: 'ok', value } });

const reporting =
  (change: (evidence: Evidence) => Evidence): Mutant =>
  (site, effect, { channels }) =>
    effect.kind === 'life.evidence'
      ? answer(change(channels.evidence(site, effect.parameters[0])))
      : undefined;

const sighting = (change: (each: Sighting) => Sighting | []): Mutant =>
  reporting(evidence => ({ ...evidence, sightings: evidence.sightings.flatMap(change) }));

const mutants: Readonly<Record<string, Mutant>> = {
  'the subscription is ignored': sighting(each => (each.channel === 'subscription' ? [] : each)),
  'the pairing is ignored': sighting(each => (each.channel === 'pairing' ? [] : each)),
  'the observer is ignored': sighting(each => (each.channel === 'observer' ? [] : each)),
  'no channel is waited for': sighting(each => ({ ...each, dueAt: 0 })),
  'every channel is waited for': reporting(evidence => ({ ...evidence, lastMessage: null })),
  'a sign in flight counts as life': (_, effect, { channels }) =>
    effect.kind === 'life.begin' ? answer({ since: channels.now - 1_000, announced: null }) : undefined,
  'an archive is watched too briefly for an idle primary': (_, effect, { channels }) =>
    effect.kind === 'life.archiveProgress'
      ? answer({ ...channels.archiveProgress(), periodMs: 3_000 })
      : undefined,
};

test('every channel stops a failover that is not forced, and a dead primary does not', () => {
  const reached = new Set(seeds.flatMap(seed => Object.keys(runSlowLink({ seed }))));
  const channels = ['subscription', 'login', 'pairing', 'observer', 'archive'];
  expect(reached).toEqual(
    new Set([...channels, 'overridden', 'killed', 'powered off', 'lost with only an archive']),
  );
});

test.for(Object.entries(mutants))('the simulation notices when %s', ([, mutant]) => {
  expect(() => {
    for (const seed of seeds) runSlowLink({ seed, mutant });
  }).toThrow(/^W13: /);
});
