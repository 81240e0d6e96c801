/** `npm run sim -- --recovery`: prints a line of JSON for each trial. `README.md` has the options. */
import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { applyPatches } from '../patch.ts';
import { setLimits } from '../variants.ts';
import type { Fault, TrialOptions } from './trial.ts';
import { scaleOf } from './work-costs.ts';

const { values } = parseArgs({
  options: {
    recovery: { type: 'boolean' },
    fleet: { type: 'string', default: '10,2,0,0' },
    faults: { type: 'string' },
    cores: { type: 'string', default: '2' },
    seeds: { type: 'string', default: '1' },
    rest: { type: 'string', default: '80' },
    protection: { type: 'string' },
    mutants: { type: 'string' },
    settle: { type: 'boolean', default: false },
    image: { type: 'string' },
    trace: { type: 'boolean', default: false },
  },
});

function numbers(option: string, text: string): number[] {
  if (!/^\d+(\.\d+)?(,\d+(\.\d+)?)*$/.test(text))
    throw new Error(`${option} is a list of numbers, not ${text}`);
  return text.split(',').map(Number);
}

function mustBeAmong(option: string, names: readonly string[], known: readonly string[]): void {
  const unknown = names.find(name => !known.includes(name));
  if (unknown !== undefined) throw new Error(`${option} takes ${known.join(', ')}, not ${unknown}`);
}

const [busy = 0, owing = 0, warm = 0, cold = 0] = numbers('--fleet', values.fleet);
if (busy < 1) throw new Error('--fleet needs a busy tenant');
// A scale model must start in the same way as the fleet that it stands for, and retry as often per tenant.
const realLimits = (folder: string) =>
  import(new URL(`../../../src/${folder}/limits.ts?real`, import.meta.url).href);
const [replica, standby, scale] = [await realLimits('replica'), await realLimits('standby'), scaleOf(busy)];
await setLimits({
  limits: {
    replica: {
      eagerReplicasMax: Math.ceil(replica.eagerReplicasMax * scale),
      roleRetryGapMs: Math.round(replica.roleRetryGapMs / scale),
    },
    standby: { dormantLoginGapMs: Math.round(standby.dormantLoginGapMs / scale) },
  },
});
const { newDirectory } = await import('../clusters/sites.ts');
const { Fleet } = await import('./fleet.ts');
const { recoveryMutants } = await import('./mutants.ts');
const { faults, runTrial } = await import('./trial.ts');

const chosen = (values.faults?.split(',') ?? faults) as Fault[];
mustBeAmong('--faults', chosen, faults);
const protection = values.protection as TrialOptions['protection'];
if (protection) mustBeAmong('--protection', [protection], ['maximum-availability', 'maximum-protection']);
const mutants = values.mutants?.split(',') ?? [];
mustBeAmong('--mutants', mutants, Object.keys(recoveryMutants));
const [allCores, seeds] = [numbers('--cores', values.cores), numbers('--seeds', values.seeds)];
const [restSeconds = 0] = numbers('--rest', values.rest);
const fleet = [busy, owing, warm, cold].join();
const directory = values.image === undefined ? newDirectory() : resolve(values.image);
const image = join(directory, fleet);

const rounded = (_key: string, value: unknown): unknown =>
  typeof value === 'number' && value > 100 ? Math.round(value) : value;

/** A mutant acts from the fault on. An infinite time is printed as null. */
async function report(trial: Pick<TrialOptions, 'fault' | 'cores' | 'seed'>, mutant?: string): Promise<void> {
  let hasBegun = false;
  const undo = applyPatches(mutant === undefined ? [] : [recoveryMutants[mutant]], () => hasBegun);
  const outcome = await runTrial(image, {
    ...trial,
    restMs: restSeconds * 1_000,
    protection,
    settles: values.settle,
    trace: values.trace ? console.log : undefined,
    onFault() {
      hasBegun = true;
    },
  }).finally(undo);
  console.log(JSON.stringify({ fleet, protection, ...trial, mutant, ...outcome }, rounded));
}

try {
  mkdirSync(image, { recursive: true });
  if (!existsSync(join(image, 'state.json'))) await Fleet.createImage({ busy, owing, warm, cold }, image);
  for (const trial of chosen.flatMap(fault =>
    allCores.flatMap(cores => seeds.map(seed => ({ fault, cores, seed }))),
  )) {
    await report(trial);
    for (const mutant of mutants) await report(trial, mutant);
  }
} finally {
  if (values.image === undefined) rmSync(directory, { recursive: true, force: true });
}
