/** The mutants that replace a part of the role simulators' model, each with a seed that catches it. */
import type { Mutant } from '../mutation.ts';
import { mutants } from './mutants.ts';
import { overrideMutants } from './override-mutants.ts';
import { protectionMutants } from './protection-mutants.ts';

/** Seed 1 catches a mutant that is not listed. */
const seeds: Readonly<Record<string, number>> = {
  'a cancellation is not durable before it is answered': 544,
};

const seeded = (models: Readonly<Record<string, unknown>>, caughtBy: RegExp): Mutant[] =>
  Object.entries(models).map(([mistake, inModel]) => ({
    mistake,
    patches: [],
    inModel,
    caughtBy,
    seed: seeds[mistake] ?? 1,
  }));

/** These need no seed: a crash at some step of a switchover shows them. */
const ofCrashes = ['the standby opens one entry before the seal'];
const ofSwitchovers = [
  'a cancellation is not durable before it is answered',
  'a seal is granted to whoever asks',
];

const ofRoles = seeded(mutants, /W[1-9]|invariant broken/);
const named = (names: readonly string[]): Mutant[] =>
  ofRoles.filter(({ mistake }) => names.includes(mistake));

export const crashMutants = named(ofCrashes);
export const seededSwitchoverMutants = named(ofSwitchovers);
export const seededFailoverMutants = ofRoles.filter(
  ({ mistake }) => ![...ofCrashes, ...ofSwitchovers].includes(mistake),
);
export const seededOverrideMutants = seeded(overrideMutants, /^W(8|10): /);
export const seededProtectionMutants = seeded(protectionMutants, /^P[1-4]: /);
