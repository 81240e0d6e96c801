/** Every known mistake, put back one at a time: `npm run sim -- --mutants` proves that the simulations find each. */
import { clusterMutants } from './clusters/mutants.ts';
import { arbitrationMutants } from './group/arbitration-mutants.ts';
import { crowdMutants } from './group/crowd-mutants.ts';
import { groupMutants } from './group/mutants.ts';
import { idleArchiveMutants } from './idle-archives/mutants.ts';
import { type Mutant, type MutantVerdict, type SwarmName, tryMutant } from './mutation.ts';
import { quietMutants } from './quiet/mutants.ts';
import { logMutants } from './sites/mutants.ts';

/** All of them, each with the simulation that is to find it. */
export const allMutants: readonly (readonly [SwarmName, Mutant])[] = [
  ...groupMutants.map(mutant => ['group', mutant] as const),
  ...arbitrationMutants.map(mutant => ['arbitration', mutant] as const),
  ...crowdMutants.map(mutant => ['crowded', mutant] as const),
  ...logMutants.map(mutant => ['sites', mutant] as const),
  ...quietMutants.map(mutant => ['quiet', mutant] as const),
  ...clusterMutants.map(mutant => ['clusters', mutant] as const),
  ...idleArchiveMutants.map(mutant => ['idle-archives', mutant] as const),
];

/**
 * Tries the mutants of these swarms, all or those whose mistake contains `only`, `jobs` at a time; prints a table. False if one survived,
 * or was found by something that should not be what notices it.
 */
export async function proveMutants(
  { only, swarms }: { readonly only: string | undefined; readonly swarms: readonly SwarmName[] },
  jobs: number,
): Promise<boolean> {
  const waiting = allMutants.filter(
    ([swarm, { mistake }]) => swarms.includes(swarm) && (only === undefined || mistake.includes(only)),
  );
  const verdicts: MutantVerdict[] = [];
  const work = async (): Promise<void> => {
    for (let next = waiting.shift(); next !== undefined; next = waiting.shift()) {
      const [swarm, mutant] = next;
      const verdict = await tryMutant(mutant, swarm);
      verdicts.push(verdict);
      print(swarm, verdict);
    }
  };
  await Promise.all(Array.from({ length: jobs }, work));
  const survived = verdicts.filter(({ isCaught }) => !isCaught);
  console.log(
    JSON.stringify({
      mutants: verdicts.length,
      caught: verdicts.length - survived.length,
      survived: survived.length,
    }),
  );
  return survived.length === 0;
}

/** A mutant with a `fromSeed` is aimed at a seed that is known to meet it: how soon it is found says nothing of a blind search. */
function print(swarm: SwarmName, { mutant, seed, said, isCaught, ms }: MutantVerdict): void {
  const from = mutant.fromSeed ?? 1;
  const tried = seed === undefined ? '-' : String(seed - from + 1);
  console.log(
    [
      isCaught ? 'caught  ' : 'SURVIVED',
      swarm.padEnd(11),
      `seed ${String(seed ?? '-').padStart(5)}`,
      `${tried.padStart(4)} tried${mutant.fromSeed === undefined ? '' : `, aimed from ${from}`}`.padEnd(27),
      `${(ms / 1000).toFixed(1).padStart(6)} s`,
      mutant.mistake.padEnd(60),
      said.replace(/^seed \d+ FAILED /, '').slice(0, 100),
    ].join(' | '),
  );
}
