/** Puts a known bug into the running code, and looks for a seed with which the simulator detects it. */
import { applyPatches, type Patch } from './patch.ts';
import {
  isRepeatable,
  type RunOptions,
  runSeeds,
  type Simulator,
  simulators,
  type SwarmName,
} from './simulators.ts';

export interface Mutant extends Pick<RunOptions, 'alter' | 'inModel'> {
  readonly mistake: string;
  readonly patches: readonly Patch[];
  /** Must match the failure's message, followed by its trace if it has one. */
  readonly caughtBy: RegExp;
  /** A seed that catches the mutant. A change of the simulator or of the product can make it stale. */
  readonly seed: number;
  /** Runs in place of the swarm's simulator, for a bug that its random faults rarely expose. */
  readonly script?: Simulator;
  /** Limits the search for another seed, where seeds are expensive or only one runs the right script. */
  readonly seedsMax?: number;
}

export interface Verdict {
  readonly isCaught: boolean;
  /** The last seed tried. */
  readonly seed: number;
  /** The message of the last failure. */
  readonly said: string;
}

/** How often the recorded seed runs before it counts as stale, if real time or I/O can change its course. */
const replaysMax = 5;

/**
 * Tries up to `seedsMax` seeds from the recorded one on. A seed catches a mutant if it fails in the expected
 * way with the bug, and passes without it.
 */
export async function tryMutant(swarm: SwarmName, mutant: Mutant, seedsMax: number): Promise<Verdict> {
  const replays = Array.from({ length: isRepeatable(swarm) ? 0 : replaysMax - 1 }, () => mutant.seed);
  const length = Math.min(seedsMax, mutant.seedsMax ?? seedsMax);
  const seeds = [...replays, ...Array.from({ length }, (_, index) => mutant.seed + index)];
  const undo = applyPatches(mutant.patches);
  const verdict = await search(swarm, mutant, seeds).finally(undo);
  if (!verdict.isCaught) return verdict;
  const { alter, script } = mutant;
  const isPlain = alter === undefined && script === undefined;
  const own = await failureOf(
    isPlain ? runSeeds(swarm, [verdict.seed]) : (script ?? simulators[swarm])(verdict.seed, { alter }),
  );
  if (own === null) return verdict;
  const { message } = own.cause instanceof Error ? own.cause : own;
  return { ...verdict, isCaught: false, said: `fails without the mutant: ${message}` };
}

async function search(swarm: SwarmName, mutant: Mutant, seeds: readonly number[]): Promise<Verdict> {
  const { alter, inModel, caughtBy, script = simulators[swarm] } = mutant;
  let said = 'no seed failed';
  for (const seed of seeds) {
    const failure = await failureOf(script(seed, { alter, inModel }));
    if (failure === null) continue;
    said = failure.message;
    // A patch that no longer fits the code proves nothing.
    if (failure instanceof TypeError) return { isCaught: false, seed, said: failure.stack ?? said };
    if (caughtBy.test(`${said}\n${failure.story ?? ''}`)) return { isCaught: true, seed, said };
  }
  return { isCaught: false, seed: seeds.at(-1) ?? mutant.seed, said };
}

const failureOf = (run: Promise<unknown>): Promise<(Error & { story?: string }) | null> =>
  run.then(
    () => null,
    error => error,
  );

/** A test searches this far, so that it can name the seed to record. */
const shortSearchSeeds = 50;

/** Rejects unless the recorded seed catches the mutant, or in `sessions` any seed of the search. */
export async function mustBeCaught(swarm: SwarmName, mutant: Mutant): Promise<void> {
  const { isCaught, seed, said } = await tryMutant(swarm, mutant, shortSearchSeeds);
  // In real time, the machine's load decides which seed shows a mistake.
  if (isCaught && (seed === mutant.seed || swarm === 'sessions')) return;
  if (isCaught) throw new Error(`Seed ${mutant.seed} of this mutant is stale. Record seed ${seed}.`);
  throw new Error(
    `The mutant is not caught by the seeds from ${mutant.seed} to ${seed}: ${said}\n` +
      `To search further: npm run sim -- --mutants --swarm ${swarm} --only ${JSON.stringify(mutant.mistake)}`,
  );
}
