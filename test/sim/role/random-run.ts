/**
 * One random run: sites crash, return and hold elections, links are cut, answers get lost, the archive dies
 * or refuses, and commands are given on all sites at the worst moments; then everything heals and an operator
 * finishes what is left. One seed decides everything.
 */
import { must } from '../../../src/base/assert.ts';
import { scnUnlimited } from '../../../src/base/scalars.ts';
import type { RoleCommand } from '../../../src/role/commands.ts';
import { isUnfinished } from '../../../src/role/row.ts';
import { archiveFaults } from './chain.ts';
import { checkAll, checkAtRest, InvariantBroken } from './invariants/all.ts';
import { command, freshCommand, primaryDown, restart } from './scenario.ts';
import { tracer } from './trace.ts';
import { type Mutant, World } from './world.ts';

export interface RandomRun {
  readonly seed: number;
  readonly failover: boolean;
  readonly mutant?: Mutant;
  /** Receives a 1 for each situation that the run reaches. */
  readonly counts?: Record<string, number>;
  readonly trace?: ((line: string) => void) | undefined;
}

/** Small integer generator (mulberry32): the same on every machine. */
export function integers(seed: number): () => number {
  let state = seed >>> 0;
  return () => {
    state = (state + 0x6d2b79f5) >>> 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}

const planned: readonly RoleCommand['kind'][] = [
  'switchover',
  'switchover',
  'switchover-to-standby',
  'switchover-to-primary',
  'resume',
  'rollback',
];

/** Returns a fingerprint of the run. Throws on a broken invariant. */
export function runRandom(run: RandomRun): string {
  const random = integers(run.seed);
  const pick = <T>(values: readonly T[]): T =>
    must(values[Math.floor(random() * values.length)], 'picked value');
  // C follows the old primary after a switchover to B, which then does not know it.
  const promoted = run.failover ? (run.seed % 4 === 0 ? 'C' : 'B') : null;
  // Swarm: each run has its own faults and strengths.
  const faults = {
    crash: random() < 0.7 ? random() * 0.04 : 0,
    cut: random() < 0.6 ? random() * 0.03 : 0,
    lostReply: random() < 0.5 ? random() * 0.3 : 0,
    media: random() < 0.4 ? random() * 0.02 : 0,
    lostClaim: random() < 0.5 ? random() * 0.7 : 0,
    command: 0.02 + random() * 0.1,
  };
  const refusal = hasRefusals(run.seed) ? integers(~run.seed) : null;
  const trace = run.trace === undefined ? undefined : tracer(run.trace);
  const world = new World({
    sites: 3,
    transport: pick(['network', 'network', 'both', 'archive', 'one archive']),
    random,
    // `role.recoverMs` is on by default.
    recovers: run.seed % 5 !== 0,
    check: each => {
      trace?.(each);
      checkAll(each);
    },
    ...(run.mutant === undefined ? {} : { mutant: run.mutant }),
  });
  world.writeBudget = 1_000;
  world.loseReply = () => random() < faults.lostReply;
  world.loseClaim = () => random() < faults.lostClaim;
  for (let event = 0; event < 300; event += 1) {
    if (random() < faults.crash) world.crash(pick(world.sites).name);
    if (random() < 0.05) world.start(pick(world.sites).name);
    if (random() < faults.cut) world.cut.add(`${pick(world.sites).name}>${pick(world.sites).name}`);
    if (random() < 0.03) world.cut.clear();
    if (random() < faults.media) world.chain.up = false;
    if (random() < 0.03) world.chain.up = true;
    if (refusal !== null) refuse(world, promoted, refusal);
    if (random() < faults.command) giveCommand(world, promoted, run.seed % 3 === 0, pick);
    if (random() < 0.1) world.wake();
    world.event();
    if (run.counts !== undefined) noteSituations(world, run.counts);
  }
  if (promoted !== null && world.chain.fault !== null) promoteWithoutArchive(world, promoted);
  heal(world, promoted);
  checkAtRest(world);
  const paused = world.sites.find(({ row }) => row.recoveryUntilScn !== scnUnlimited);
  if (paused !== undefined) throw new InvariantBroken(`W3: a role change has left ${paused.name} paused`);
  return JSON.stringify(world.sites.map(site => [site.row, site.end, site.log.length]));
}

function noteSituations({ sites, cut, chain }: World, counts: Record<string, number>): void {
  if (cut.size > 0) counts['cut links'] = 1;
  if (!chain.up) counts['archive outages'] = 1;
  if (chain.fault !== null) counts['archive refusals'] = 1;
  for (const { name, core, row, writable } of sites) {
    if (core === null && isUnfinished(row)) counts['crashes in a role change'] = 1;
    if (writable) counts[`primaries at ${name}`] = 1;
    if (row.fenced !== null) counts['fenced primaries'] = 1;
  }
}

const hasRefusals = (seed: number): boolean => seed % 7 === 4 || seed % 7 === 6;

/**
 * The archive refuses in one of its ways, a site loses its leader for a few requests, an operator forces a
 * failover.
 */
function refuse(world: World, promoted: 'B' | 'C' | null, random: () => number): void {
  const index = (length: number): number => Math.floor(random() * length);
  const { chain, sites, elections } = world;
  if (random() < 0.015) chain.fault = archiveFaults[index(archiveFaults.length)] ?? null;
  if (random() < 0.01) chain.fault = null;
  if (random() < 0.01) elections.set(must(sites[index(sites.length)], 'picked site').name, 1 + index(2));
  if (promoted !== null && chain.fault !== null && world.primaries().length === 0 && random() < 0.02)
    world.command(promoted, overridingFailover(world));
}

/** Alternates between `--force` and its overrides. */
function overridingFailover(world: World): RoleCommand {
  const forced = freshCommand(world, 'activate', true);
  if (forced.kind !== 'activate' || world.replies.size % 2 === 0) return forced;
  return {
    ...forced,
    force: false,
    overrides: world.replies.size % 4 === 1 ? ['archive'] : ['primary', 'archive'],
  };
}

/**
 * Every fault but the archive's ends. Some site must then accept writes, at the latest after a forced
 * failover.
 */
function promoteWithoutArchive(world: World, promoted: 'B' | 'C'): void {
  endFaults(world);
  restart(world, ...world.sites.map(site => site.name));
  // The last command is a failover, because `resume` may only have finished this site's own seal.
  for (let round = 0; round < 7 && world.primaries().length === 0; round += 1) {
    // A site that has committed to its promotion waits for the archive after a restart, until `tenant open`.
    if (round > 2) world.site(promoted).step({ kind: 'open-anyway' }, world.now);
    command(world, promoted, round % 2 === 0 ? 'activate' : 'resume', true);
  }
  if (world.primaries().length === 0) throw new InvariantBroken('W8: no primary without the archive');
}

function endFaults(world: World): void {
  world.writeBudget = 0;
  world.loseReply = null;
  world.loseClaim = null;
  world.cut.clear();
  world.elections.clear();
  world.chain.up = true;
}

function giveCommand(
  world: World,
  promoted: 'B' | 'C' | null,
  sealsByHand: boolean,
  pick: <T>(values: readonly T[]) => T,
): void {
  if (promoted === null) {
    world.command(pick(world.sites).name, freshCommand(world, pick(planned)));
    return;
  }
  // One site fails over, or two histories of one epoch could be what the operator asked for.
  const site = pick(['A', 'B', promoted]);
  const kinds: readonly RoleCommand['kind'][] = [
    ...(site === 'B' ? planned : (['resume', 'rollback'] as const)),
    ...(site === 'A' && sealsByHand ? (['switchover-to-standby'] as const) : []),
    ...(site === promoted ? (['activate', 'activate'] as const) : []),
  ];
  const kind = pick(kinds);
  // A standby that follows only an archive has no proof that its primary has stopped.
  const needsWord = kind === 'activate' && world.options.transport === 'archive';
  world.command(site, needsWord ? primaryDown(world) : freshCommand(world, kind));
}

/** Faults stop; an operator resumes, and rolls back what can not be resumed. */
function heal(world: World, promoted: 'B' | 'C' | null): void {
  endFaults(world);
  world.chain.fault = null;
  for (let round = 0; round < 8; round += 1) {
    for (const site of world.sites) world.start(site.name);
    world.wake();
    world.settle();
    if (atRest(world)) return;
    const kinds: readonly RoleCommand['kind'][] = round % 2 === 0 ? ['resume'] : ['rollback', 'resume'];
    for (const kind of kinds) {
      for (const site of world.sites) {
        // OBS_ROLE_CLAIM_LOST sends the operator to a site that could not return its claim while the archive
        // refused.
        const { site: owner, operationId } = world.chain.head();
        const keepsClaim = owner === site.name && site.row.cancelled.includes(operationId ?? '');
        const isIdle = !isUnfinished(site.row) && site.row.sealed === null;
        if (kind === 'rollback' && isIdle && !(keepsClaim && world.primaries().length === 0)) continue;
        world.command(site.name, freshCommand(world, kind));
        world.wake();
        world.settle();
      }
    }
    // The claim of a failover that was given up, or stands still, has stopped the old primary: it is run
    // again, and forced where the old primary answers and will not serve.
    if (promoted !== null && round > 0 && world.primaries().length === 0) {
      command(world, promoted, 'activate', round > 3);
    }
  }
}

const atRest = (world: World): boolean =>
  world.primaries().length === 1 && world.sites.every(site => !isUnfinished(site.row));
