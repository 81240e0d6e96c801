/**
 * Runs simulations from the command line:
 *
 *   npm run sim -- --seed 7            one seed, with the trace of what happens
 *   npm run sim -- --seeds 1..1000     or --hours 4 (from `--from`, default 1)
 *   npm run sim -- --mutants           tries all mutants, or those that `--swarm` or `--only` selects
 *   npm run sim -- --explore           all states of a small group with an arbiter (`explore/main.ts`)
 *   npm run sim -- --recovery …        pauses of whole servers that are short of CPU time (`recovery/`)
 *   npm run sim -- --variant tiny …    the same program with other limits (`variants.ts`)
 *
 * Worlds: `group` (one log stream on several nodes), `arbitration` (the same with two or four replicas and an
 * arbiter) and `sites` (a primary and a standby with a log of one member each); all, by turns, unless
 * `--swarm` names one. The role manager on three sites has four more, which run only when named:
 * `switchovers`, `failovers`, `overrides` and `protection`. So does `harsh`: the group with rare faults and
 * long ones (`group/harsh.ts`). And so does `clusters`: two whole sites, composed as the server composes them
 * (`clusters/world.ts`), and `planned`: their clean stops and switchovers (`clusters/planned.ts`).
 * `quiet` is the standbys of idle tenants (`quiet/world.ts`), and `idle-archives`
 * their archives (`idle-archives/world.ts`). `crowded` is the group on servers with many other streams
 * (`group/crowd.ts`).
 * `pruning` is paused writers of an archive whose old manifests are deleted (`pruning/world.ts`).
 * `cold` is tenants that cool and wake under faults (`clusters/cold.ts`).
 * `survivor` is the last server of a cluster (`clusters/survivor.ts`).
 * `half-failures` is events while an archive or a disk has half failed (`half-failures/swarm.ts`).
 * `stalls` is a switchover that must end without another command (`role/stalls.ts`).
 * `absent` is a role change that a standby or a member of a group missed (`role/absent.ts`).
 * `mistaken` is messages that seem to come from another site, or to name a rival (`role/mistaken.ts`).
 * `observer` is automatic failover between two sites (`observer/world.ts`), and `manual` an operator's
 * failovers beside it. In `archive-observer`, the shared archive is the observer.
 * `sessions` is histories of SQL sessions at both ports (`sessions/world.ts`).
 * `large-commits` is a fault at each entry of a large transaction (`large-commits/world.ts`).
 * `lost-workers` is engines that lose their workers at any request (`lost-workers/world.ts`), and
 * `lost-site-workers` the same during `clusters` (`lost-workers/sites.ts`).
 * `overload` is hundreds of real streams on processors that take time (`overload/world.ts`).
 *
 * `--until-failure` stops at the first failing seed; `--jobs 2` shares the seeds among processes.
 * `--announce` prints each seed before it runs, which shows the one that crashes or hangs.
 * A failing seed prints its replay line; the last line is a summary in JSON.
 */
import { fork } from 'node:child_process';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { type Counts, simulators, type SwarmName } from './simulators.ts';
import { setLimits, variants } from './variants.ts';

// It has options of its own.
if (process.argv.includes('--recovery')) {
  await import('./recovery/main.ts');
  process.exit();
}

const { values } = parseArgs({
  options: {
    seed: { type: 'string' },
    seeds: { type: 'string' },
    hours: { type: 'string' },
    from: { type: 'string', default: '1' },
    step: { type: 'string', default: '1' },
    swarm: { type: 'string' },
    jobs: { type: 'string', default: '1' },
    'until-failure': { type: 'boolean', default: false },
    mutants: { type: 'boolean', default: false },
    explore: { type: 'boolean', default: false },
    crashes: { type: 'string' },
    writes: { type: 'string' },
    states: { type: 'string' },
    changes: { type: 'string' },
    proposals: { type: 'string' },
    losses: { type: 'string' },
    partings: { type: 'string' },
    fine: { type: 'boolean', default: false },
    boot: { type: 'boolean', default: false },
    early: { type: 'boolean', default: false },
    unreduced: { type: 'boolean', default: false },
    exact: { type: 'boolean', default: false },
    only: { type: 'string' },
    variant: { type: 'string' },
    trace: { type: 'boolean', default: false },
    announce: { type: 'boolean', default: false },
  },
});

type Totals = Record<string, number>;

function chosen<Name extends string>(option: string, name: string, table: Record<Name, unknown>): Name {
  if (Object.hasOwn(table, name)) return name as Name;
  throw new Error(`${option} is one of ${Object.keys(table).join(', ')}, not ${name}`);
}

const swarms: readonly SwarmName[] =
  values.swarm === undefined
    ? ['group', 'sites', 'arbitration']
    : [chosen('--swarm', values.swarm, simulators)];
const jobs = Number(values.jobs);
const variant =
  values.variant === undefined ? undefined : variants[chosen('--variant', values.variant, variants)];
/** What a replay and a further process need too. */
const conditions = values.variant === undefined ? [] : ['--variant', values.variant];

if (variant !== undefined) await setLimits(variant);
if (values.mutants) {
  const { proveMutants } = await import('./mutants.ts');
  process.exitCode = (await proveMutants(values.swarm, values.only)) ? 0 : 1;
} else if (values.explore) process.exitCode = await explore();
else if (jobs > 1) await share();
else await runSeeds();

/** In a process of its own: it sees the cores with their fields open. */
function explore(): Promise<number> {
  const options = (
    ['crashes', 'writes', 'states', 'changes', 'proposals', 'losses', 'partings'] as const
  ).flatMap(name => {
    const value = values[name];
    return value === undefined ? [] : [`--${name}`, value];
  });
  for (const name of ['fine', 'boot', 'early', 'unreduced', 'exact'] as const)
    if (values[name]) options.push(`--${name}`);
  return new Promise(resolve => {
    fork(join(import.meta.dirname, 'explore/main.ts'), options).on('exit', code => resolve(code ?? 1));
  });
}

async function runSeeds(): Promise<void> {
  const [first, last] = range();
  const endsAt =
    values.hours === undefined ? Number.POSITIVE_INFINITY : Date.now() + Number(values.hours) * 3_600_000;
  if (values.seed === undefined && values.seeds === undefined && values.hours === undefined)
    throw new Error('say what to run: --seed N, --seeds A..B, --hours H or --mutants');
  const isTraced = values.trace || values.seed !== undefined;
  const startedAt = Date.now();
  const totals: Totals = { seeds: 0 };
  let violations = 0;
  let saidAt = Date.now();
  const say = (nextSeed: number) =>
    console.log(
      JSON.stringify({
        nextSeed,
        violations,
        ...totals,
        seconds: Math.round((Date.now() - startedAt) / 1000),
      }),
    );
  let seed = first;
  run: for (; seed <= last && Date.now() < endsAt; seed += Number(values.step)) {
    if (values.announce) console.log(`begins seed ${seed}`);
    for (const swarm of swarms) {
      try {
        add(totals, await runOne(swarm, seed, isTraced));
      } catch (error) {
        violations += 1;
        console.error(`seed ${seed} FAILED ${error instanceof Error ? error.message : String(error)}`);
        console.error(error instanceof Error && 'story' in error ? error.story : error);
        console.error([`replay: npm run sim -- --swarm ${swarm} --seed ${seed}`, ...conditions].join(' '));
        if (values['until-failure']) break run;
      }
      totals['seeds'] = (totals['seeds'] ?? 0) + 1;
    }
    if (Date.now() - saidAt > 60_000) {
      say(seed + Number(values.step));
      saidAt = Date.now();
    }
  }
  say(seed);
  process.exitCode = violations === 0 ? 0 : 1;
}

function range(): readonly [number, number] {
  if (values.seed !== undefined) return [Number(values.seed), Number(values.seed)];
  const [from, to] = (values.seeds ?? `${values.from}..${Number.MAX_SAFE_INTEGER}`).split('..').map(Number);
  return [from ?? 1, to ?? from ?? 1];
}

function runOne(swarm: SwarmName, seed: number, isTraced: boolean): Promise<Counts> {
  return simulators[swarm](seed, {
    trace: isTraced ? line => console.log(line) : undefined,
    alter: () => variant?.options ?? {},
  });
}

function add(totals: Totals, counts: Counts): void {
  for (const [name, count] of Object.entries(counts)) totals[name] = (totals[name] ?? 0) + count;
}

/** Each process takes every n-th seed; the last line sums up. */
async function share(): Promise<void> {
  const [first, last] = range();
  const parts = Array.from({ length: jobs }, (_, index) => {
    const options = ['--step', String(jobs), '--swarm', values.swarm ?? ''].filter(
      (text, at, all) => text !== '' && all[at + 1] !== '',
    );
    if (values.hours !== undefined) options.push('--hours', values.hours, '--from', String(first + index));
    else options.push('--seeds', `${first + index}..${last}`);
    if (values['until-failure']) options.push('--until-failure');
    options.push(...conditions);
    return new Promise<Totals>(resolve => {
      const child = fork(import.meta.filename, options, { stdio: ['ignore', 'pipe', 'inherit', 'ipc'] });
      let lastLine = '{}';
      child.stdout?.setEncoding('utf8').on('data', (text: string) => {
        process.stdout.write(text);
        lastLine = text.trim().split('\n').at(-1) ?? lastLine;
      });
      child.on('exit', () => resolve(JSON.parse(lastLine) as Totals));
    });
  });
  const totals: Totals = {};
  for (const { nextSeed: _, seconds, ...part } of await Promise.all(parts)) {
    add(totals, part);
    totals['seconds'] = Math.max(totals['seconds'] ?? 0, seconds ?? 0);
  }
  console.log(JSON.stringify(totals));
  process.exitCode = totals['violations'] === 0 ? 0 : 1;
}
