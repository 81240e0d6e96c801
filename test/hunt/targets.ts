/**
 * What the hunt runs: every simulator and variant, the data model, the whole-product test and SQL programs.
 */
import { join } from 'node:path';
import { simulators } from '../sim/simulators.ts';
import { variants } from '../sim/variants.ts';
import { isPresent } from '../support/requirement.ts';

/** What one turn of a target has run, and the commands that replay its failures. */
interface Turn {
  readonly seeds: number;
  readonly replays: readonly string[];
}

export interface Target {
  readonly name: string;
  /** Node's arguments and the variables for a turn from `seed` on. It finishes the seed that it has begun. */
  readonly command: (seed: number, turnMs: number) => { words: string[]; variables?: Record<string, string> };
  readonly outcome: (seed: number, output: string, hasPassed: boolean) => Turn;
}

const root = join(import.meta.dirname, '../..');

/** For a process that prints each seed that it begins, each replay command, and a summary. */
const announcedTurn =
  (replayOf: (seed: number) => string): Target['outcome'] =>
  (seed, output, hasPassed) => {
    const last = Number([...output.matchAll(/^begins seed (\d+)$/gm)].at(-1)?.[1] ?? seed);
    const replays = [...output.matchAll(/^replay: (.+)$/gm)].map(match => match[1]);
    // A process that crashed or hung has printed no summary, and no command for its last seed.
    const isCutShort = !hasPassed && !new RegExp(`^\\{"nextSeed":${last + 1},`, 'm').test(output);
    return { seeds: last - seed + 1, replays: [...replays, ...(isCutShort ? [replayOf(last)] : [])] };
  };

/** `selection` is the options of `npm run sim` that choose the simulator. */
const simulator = (name: string, ...selection: readonly string[]): Target => ({
  name,
  command: (seed, turnMs) => ({
    words: [
      join(root, 'test/sim/run.ts'),
      ...selection,
      '--from',
      `${seed}`,
      '--hours',
      `${turnMs / 3_600_000}`,
      '--announce',
    ],
  }),
  outcome: announcedTurn(last => `npm run sim -- ${selection.join(' ')} --seed ${last}`),
});

/** A test file that takes its seeds from a variable. A turn runs one seed. */
function seededTest(
  name: string,
  file: string,
  variablesOf: (seed: number) => Record<string, string>,
): Target {
  return {
    name,
    command: seed => ({
      words: [join(root, 'node_modules/vitest/vitest.mjs'), 'run', '--root', root, file],
      variables: variablesOf(seed),
    }),
    outcome(seed, _output, hasPassed) {
      const assignments = Object.entries(variablesOf(seed)).map(([key, value]) => `${key}=${value}`);
      return {
        seeds: 1,
        replays: hasPassed ? [] : [`${assignments.join(' ')} npm run test:long -- ${file}`],
      };
    },
  };
}

const programs: Target = {
  name: 'programs',
  command: (seed, turnMs) => ({
    words: [join(root, 'test/hunt/programs.ts'), '--from', `${seed}`, '--seconds', `${turnMs / 1_000}`],
  }),
  outcome: announcedTurn(last => `node test/hunt/programs.ts --seed ${last}`),
};

export const targets: readonly Target[] = [
  ...Object.keys(simulators).map(swarm => simulator(swarm, '--swarm', swarm)),
  ...Object.keys(variants).map(name => simulator(`group-${name}`, '--swarm', 'group', '--variant', name)),
  seededTest('data-model', 'test/sim/long/data-model.test.ts', seed => ({ OBS_MODEL_SEEDS: `${seed}` })),
  seededTest('whole-product', 'test/process/whole-product.test.ts', seed => ({
    OBS_PRODUCT_SEEDS: `${seed}`,
    OBS_PRODUCT_EVENTS: '10',
  })),
  ...(isPresent('the comparison with MySQL', ['mysqld', 'mysql', 'mysqldump']) ? [programs] : []),
];
