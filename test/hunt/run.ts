/**
 * Looks for bugs with seeds that have never run:
 *
 *   npm run hunt -- --minutes 120
 *   npm run hunt -- --minutes 10 --only cold,data-model
 *
 * The target that has had the least time goes next, in a process of its own at the lowest priority. A failure
 * prints its replay command, and the hunt goes on. The exit code is 1 if anything failed.
 */
import { spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { constants, setPriority, tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { type Target, targets } from './targets.ts';

/** Above every seed that the tests run. */
const seedMin = 1_000_000;
const seedMax = 2_000_000_000;
const turnMsMax = 60_000;
/** A seed that takes this long counts as a failure. */
const hangMs = 30 * 60_000;

const allNames = targets.map(({ name }) => name);
const usage = `Usage: npm run hunt -- --minutes N [--only NAME,NAME]\nNames: ${allNames.join(', ')}`;

function readArguments(): { totalMs: number; names: readonly string[] } {
  try {
    const { values } = parseArgs({ options: { minutes: { type: 'string' }, only: { type: 'string' } } });
    const totalMs = Number(values.minutes) * 60_000;
    if (!(totalMs > 0)) throw new Error('--minutes needs a number above 0.');
    const names = values.only?.split(',') ?? allNames;
    const unknown = names.find(name => !allNames.includes(name));
    if (unknown !== undefined) throw new Error(`No target is named "${unknown}".`);
    return { totalMs, names };
  } catch (error) {
    console.error(`${(error as Error).message}\n${usage}`);
    process.exit(2);
  }
}

if (process.argv.includes('--help')) {
  console.log(usage);
  process.exit(0);
}
const { totalMs, names } = readArguments();
setPriority(constants.priority.PRIORITY_LOW);
const tallies = targets
  .filter(({ name }) => names.includes(name))
  .map(target => ({ target, firstSeed: randomInt(seedMin, seedMax), seeds: 0, failures: 0, ms: 0 }));
const turnMs = Math.min(turnMsMax, totalMs / tallies.length / 2);
const endsAt = performance.now() + totalMs;
let outputs: string | undefined;

while (performance.now() < endsAt) {
  const tally = tallies.reduce((least, each) => (each.ms < least.ms ? each : least));
  const { target } = tally;
  const [seed, startedAt] = [tally.firstSeed + tally.seeds, performance.now()];
  const { output, hasPassed } = await runTurn(target, seed);
  const { seeds, replays } = target.outcome(seed, output, hasPassed);
  tally.seeds += seeds;
  tally.failures += replays.length;
  tally.ms += performance.now() - startedAt;
  if (replays.length === 0) continue;
  outputs ??= mkdtempSync(join(tmpdir(), 'obstandby-hunt-'));
  const file = join(outputs, `${target.name}-${seed}.log`);
  writeFileSync(file, output);
  for (const replay of replays) console.log(`FAILED: ${replay}\n  Output: ${file}`);
}

console.table(
  Object.fromEntries(
    tallies.map(({ target, ms, ...counts }) => [target.name, { ...counts, seconds: Math.round(ms / 1_000) }]),
  ),
);
process.exitCode = tallies.some(({ failures }) => failures > 0) ? 1 : 0;

function runTurn(target: Target, seed: number): Promise<{ output: string; hasPassed: boolean }> {
  const { words, variables } = target.command(seed, turnMs);
  const env = { ...process.env, ...variables, NO_COLOR: '1' };
  const child = spawn(process.execPath, words, { env, stdio: ['ignore', 'pipe', 'pipe'], timeout: hangMs });
  // The streams are kept apart, so that no line is split by one of the other.
  const [printed, errors]: Buffer[][] = [[], []];
  child.stdout.on('data', (chunk: Buffer) => printed.push(chunk));
  child.stderr.on('data', (chunk: Buffer) => errors.push(chunk));
  return new Promise((resolve, reject) => {
    child.on('error', reject).on('close', code => {
      const output = `${Buffer.concat(printed).toString()}\n${Buffer.concat(errors).toString()}`;
      resolve({ output, hasPassed: code === 0 });
    });
  });
}
