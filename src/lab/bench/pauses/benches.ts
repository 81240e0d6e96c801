/** The benchmarks of busy clients' pauses: `cluster`, `pair` and `move`. */
import { chmodSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { ObError } from '../../../base/errors.ts';
import { startMinio } from '../../minio.ts';
import { type Bench, type BenchContext, type Figures, keepOnlyLogs, mustBeZero } from '../bench.ts';
import { isOnPath } from '../tools.ts';
import { camelCase, measurePauses } from './driver.ts';
import { clusterEvents, clusterLayout, moveLayout, pairLayout } from './layouts.ts';
import { pairEvents } from './pair.ts';
import { missingForPatroni, patroniLayout, patroniTimers } from './patroni.ts';
import type { Tenants } from './sites.ts';

const pairSides = ['obstandby', 'patroni', 'patroni-tuned'] as const;
type Side = (typeof pairSides)[number];

const named = (prefix: string, length: number): string[] =>
  Array.from({ length }, (_, index) => `${prefix}${index + 1}`);

const tenantsOf = ({ tenants, idle, sizeMiB, small }: BenchContext, idleDefault: number): Tenants => ({
  busy: named('busy', tenants ?? (small ? 2 : 50)),
  idle: named('idle', idle ?? (small ? 0 : idleDefault)),
  sizeMiB: sizeMiB ?? 0,
});

const sizesOf = ({ busy, idle, sizeMiB }: Tenants): Figures => ({
  tenants: busy.length,
  idleTenants: idle.length,
  sizeMiB,
});

/** Those that `--only` names, or all if it names none of them. */
function selected<Name extends string>({ only = [] }: BenchContext, names: readonly Name[]): readonly Name[] {
  const chosen = names.filter(name => only.includes(name));
  return chosen.length > 0 ? chosen : names;
}

const pauseTargets = (seconds: Record<string, number>): Bench['goals'] =>
  Object.fromEntries(
    Object.entries(seconds).map(([name, atMost]) => [`${name}PauseSeconds`, { atMost, optional: true }]),
  );

export const clusterBench: Bench = {
  name: 'cluster',
  description:
    'pauses of 50 busy tenants on three servers with a standby site: restart, switchover, failover',
  goals: { ...pauseTargets({ restart: 8, switchover: 1.5, failover: 2.5 }), lostCommits: mustBeZero },
  smallGoals: { lostCommits: mustBeZero },
  shortRounds: 3,
  parts: clusterEvents,
  async run(context) {
    const tenants = tenantsOf(context, 20);
    const layout = await clusterLayout(context.directory, tenants);
    return {
      ...sizesOf(tenants),
      ...(await measurePauses(context, layout, selected(context, clusterEvents))),
    };
  },
};

/** A peer that is not installed is left out, unless `--only` names it. */
function sidesOf(context: BenchContext): Side[] {
  return selected(context, pairSides).filter(part => {
    if (part === 'obstandby') {
      if (isOnPath('minio')) return true;
      throw new ObError('OBS_BENCH_PART_UNAVAILABLE', { part, why: 'minio is not on the PATH' });
    }
    const missing = missingForPatroni();
    if (missing.length === 0) return true;
    const why = `it needs ${missing.join(', ')}`;
    if (context.only?.includes(part) === true) throw new ObError('OBS_BENCH_PART_UNAVAILABLE', { part, why });
    context.note(`${part} is left out, because ${why}`);
    return false;
  });
}

/** The names of a peer's figures begin with its own. */
async function measureSide(context: BenchContext, side: Side, tenants: Tenants): Promise<Figures> {
  const directory = join(context.directory, side);
  const own = { ...context, note: (text: string) => context.note(`${side}: ${text}`) };
  const events = selected(context, pairEvents);
  mkdirSync(directory);
  if (side === 'obstandby') {
    await using minio = await startMinio(directory);
    return await measurePauses(own, await pairLayout(directory, tenants, minio), events);
  }
  for (const path of [context.directory, directory]) chmodSync(path, 0o711);
  const figures = await measurePauses(
    own,
    await patroniLayout(directory, tenants, patroniTimers[side]),
    events,
  );
  return Object.fromEntries(
    Object.entries(figures).map(([name, value]) => [camelCase(`${side}-${name}`), value]),
  );
}

const pairGates = Object.fromEntries(
  ['lostCommits', 'patroniLostCommits', 'patroniTunedLostCommits'].map(name => [
    name,
    { ...mustBeZero, optional: true } as const,
  ]),
);

export const pairBench: Bench = {
  name: 'pair',
  description:
    'pauses of 50 busy tenants on two machines and a bucket, compared with PostgreSQL with Patroni',
  goals: {
    ...pauseTargets({ switchover: 1.5, restart: 3, stop: 1.5, killStandby: 1.5, kill: 4, freeze: 5 }),
    ...pairGates,
  },
  smallGoals: pairGates,
  shortRounds: 1,
  parts: [...pairEvents, ...pairSides],
  async run(context) {
    const tenants = tenantsOf(context, 0);
    const figures = sizesOf(tenants);
    for (const side of sidesOf(context)) {
      Object.assign(figures, await measureSide(context, side, tenants));
      keepOnlyLogs(context.directory);
    }
    return figures;
  },
};

export const moveBench: Bench = {
  name: 'move',
  description: "the pause of a tenant's client while tenant move takes 100 MiB to another pair",
  goals: { lostCommits: mustBeZero, moveErrors: mustBeZero, errorsBetweenEvents: mustBeZero },
  shortRounds: 3,
  async run(context) {
    const sizeMiB = context.sizeMiB ?? (context.small ? 1 : 100);
    const layout = await moveLayout(context.directory, { busy: named('busy', 1), idle: [], sizeMiB });
    return { sizeMiB, ...(await measurePauses(context, layout, ['move'])) };
  },
};
