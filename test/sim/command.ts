/** Runs `npm run sim` for a test, in a process of its own. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import type { Counts, SwarmName } from './simulators.ts';

/** Resolves with the summary. Rejects with the whole output if a seed fails or a mutant survives. */
function runSimCommand(...words: readonly string[]): Promise<Counts> {
  const options = { maxBuffer: 64 * 1_048_576 };
  return new Promise((resolve, reject) => {
    execFile(process.execPath, [join(import.meta.dirname, 'run.ts'), ...words], options, (error, stdout) => {
      if (error === null) resolve(JSON.parse(stdout.trim().split('\n').at(-1) ?? ''));
      else reject(new Error(`${error.message}\n${stdout}`));
    });
  });
}

/** Runs the seeds from the first to the last, until one fails. */
export const runSeedRange = (
  swarm: SwarmName,
  seeds: readonly number[],
  ...options: readonly string[]
): Promise<Counts> =>
  runSimCommand('--swarm', swarm, '--seeds', `${seeds[0]}..${seeds.at(-1)}`, '--until-failure', ...options);
