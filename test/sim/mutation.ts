/** Puts a known bug into the running code, and looks for a seed with which the simulator detects it. */
import type { Alteration } from './group/swarm.ts';
import { applyPatches, type Patch } from './patch.ts';
import { simulators, type SwarmName } from './simulators.ts';

export interface Mutant {
  readonly mistake: string;
  readonly patches: readonly Patch[];
  /** Must match the failure's message, followed by its trace if it has one. */
  readonly caughtBy: RegExp;
  /** A seed that catches the mutant. */
  readonly seed: number;
  /**
   * how many seeds are tried from there on, since a change of the simulator or the code changes what a seed
   * does
   */
  readonly seedsMax?: number;
  /** The conditions that the mutant needs, in swarms of a single log stream. */
  readonly alter?: Alteration;
}

export interface Verdict {
  readonly isCaught: boolean;
  /** The last seed tried. */
  readonly seed: number;
  /** The message of the last failure. */
  readonly said: string;
}

const seedsMaxDefault = 2_000;

/** A seed catches a mutant if it fails in the expected way with the patches, and passes without them. */
export async function tryMutant(swarm: SwarmName, mutant: Mutant): Promise<Verdict> {
  const undo = applyPatches(mutant.patches);
  const verdict = await search(swarm, mutant).finally(undo);
  const own = verdict.isCaught ? await failureOf(swarm, mutant, verdict.seed) : null;
  return own === null
    ? verdict
    : { ...verdict, isCaught: false, said: `fails without the mutant: ${own.message}` };
}

async function search(swarm: SwarmName, mutant: Mutant): Promise<Verdict> {
  const last = mutant.seed + (mutant.seedsMax ?? seedsMaxDefault) - 1;
  let said = 'no seed failed';
  for (let seed = mutant.seed; seed <= last; seed += 1) {
    const failure = await failureOf(swarm, mutant, seed);
    if (failure === null) continue;
    said = failure.message;
    // A patch that no longer fits the code proves nothing.
    if (failure instanceof TypeError) return { isCaught: false, seed, said: failure.stack ?? said };
    if (mutant.caughtBy.test(`${said}\n${failure.story ?? ''}`)) return { isCaught: true, seed, said };
  }
  return { isCaught: false, seed: last, said };
}

const failureOf = (
  swarm: SwarmName,
  { alter }: Mutant,
  seed: number,
): Promise<(Error & { story?: string }) | null> =>
  simulators[swarm](seed, { alter }).then(
    () => null,
    error => error,
  );
