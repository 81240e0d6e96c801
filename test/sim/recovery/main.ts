/** `npm run sim -- --recovery`: prints a line of JSON for each trial. `README.md` has the options. */
import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { setLimits } from '../variants.ts';
import { RuleSwitches, ruleNames } from './rules.ts';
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
    without: { type: 'string' },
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
const switches = new RuleSwitches();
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
const { faults, runTrial } = await import('./trial.ts');

const chosen = (values.faults?.split(',') ?? faults) as Fault[];
mustBeAmong('--faults', chosen, faults);
const protection = values.protection as TrialOptions['protection'];
if (protection) mustBeAmong('--protection', [protection], ['maximum-availability', 'maximum-protection']);
const removals = (values.without === 'each' ? ruleNames : (values.without?.split(',') ?? [])).map(names =>
  names.split('+'),
);
mustBeAmong('--without', removals.flat(), ruleNames);
const [allCores, seeds] = [numbers('--cores', values.cores), numbers('--seeds', values.seeds)];
const [restSeconds = 0] = numbers('--rest', values.rest);
const fleet = [busy, owing, warm, cold].join();
const directory = values.image === undefined ? newDirectory() : resolve(values.image);
const image = join(directory, fleet);

const rounded = (_key: string, value: unknown): unknown =>
  typeof value === 'number' && value > 100 ? Math.round(value) : value;

/** Returns the rules that were binding. An infinite time is printed as null. */
async function report(
  trial: Pick<TrialOptions, 'fault' | 'cores' | 'seed'>,
  without: string[],
): Promise<string[]> {
  switches.removed = [];
  const outcome = await runTrial(image, {
    ...trial,
    restMs: restSeconds * 1_000,
    protection,
    settles: values.settle,
    trace: values.trace ? console.log : undefined,
    onFault() {
      switches.removed = without;
      switches.bound.clear();
    },
  });
  const bound = [...switches.bound];
  console.log(JSON.stringify({ fleet, protection, ...trial, without, ...outcome, bound }, rounded));
  return bound;
}

try {
  mkdirSync(image, { recursive: true });
  if (!existsSync(join(image, 'state.json'))) await Fleet.createImage({ busy, owing, warm, cold }, image);
  for (const trial of chosen.flatMap(fault =>
    allCores.flatMap(cores => seeds.map(seed => ({ fault, cores, seed }))),
  )) {
    const bound = await report(trial, []);
    for (const without of removals)
      if (without.some(name => bound.includes(name))) await report(trial, without);
  }
} finally {
  if (values.image === undefined) rmSync(directory, { recursive: true, force: true });
}
