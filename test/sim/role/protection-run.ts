/**
 * One random run with protection modes: an operator changes the mode at any moment, leaders change, sites
 * crash and are cut off, switchovers go to any site, and one site may fail over. Checks P1 to P4 beside the
 * role invariants.
 */
import { must } from '../../../src/base/assert.ts';
import { type ProtectionMode, protectionOf } from '../../../src/role/protection/record.ts';
import { holdsWrites } from '../../../src/role/row.ts';
import { checkAll } from './invariants/all.ts';
import { ProtectionInvariants } from './invariants/protection.ts';
import { idOf, ProtectionModel, type ProtectionMutant } from './protection.ts';
import { integers } from './random-run.ts';
import { freshCommand } from './scenario.ts';
import { tracer } from './trace.ts';
import { World } from './world.ts';

const modes: readonly ProtectionMode[] = [
  'maximum-protection',
  'maximum-protection',
  'maximum-availability',
  'maximum-availability',
  'bounded-rpo',
  'maximum-performance',
];

export interface ProtectionRun {
  readonly seed: number;
  readonly mutant?: ProtectionMutant;
  readonly trace?: ((line: string) => void) | undefined;
}

/** Returns how often each outcome was reached. Throws on a broken invariant. */
export function runProtection({ seed, mutant, trace }: ProtectionRun): Record<string, number> {
  const random = integers(seed);
  const pick = <T>(values: readonly T[]): T =>
    must(values[Math.floor(random() * values.length)], 'picked value');
  const rate = (share: number, most: number): number => (random() < share ? random() * most : 0);
  const faults = {
    crash: rate(0.4, 0.01),
    cut: rate(0.7, 0.03),
    stall: rate(0.5, 0.02),
    leader: rate(0.6, 0.05),
    setting: rate(0.7, 0.05),
    switchover: rate(0.5, 0.03),
  };
  const traceWorld = trace === undefined ? undefined : tracer(trace);
  const check = (each: World): void => {
    traceWorld?.(each);
    checkAll(each);
  };
  const world = new World({
    sites: 3,
    transport: pick(['network', 'network', 'both']),
    random,
    check,
    mutant: mutant?.effects,
  });
  const model = new ProtectionModel(world, random, mutant);
  const invariants = new ProtectionInvariants(world, model);
  const step = (): void => {
    if (random() < 0.2) world.wake();
    world.event();
    model.tick();
    invariants.check();
  };
  const setMode = (): void => {
    const primary = world.sites.find(site => site.up && holdsWrites(site.row));
    if (primary === undefined) return;
    const mode = pick(modes);
    const before = protectionOf(primary.row);
    const keeps = before.standby !== null && random() < 0.8;
    const setting = {
      mode,
      maxLagMs: mode === 'bounded-rpo' ? 10 : null,
      timeoutMs: keeps ? before.timeoutMs : pick([20, 40, 80]),
      standby: keeps ? before.standby : idOf(pick(world.sites.filter(site => site !== primary))),
    };
    world.command(primary.name, { kind: 'protection', change: { kind: 'set', setting } });
  };

  model.speed = 0.1 + random() * 0.8;
  model.loss = rate(0.5, 0.02);
  model.replyMsMax = rate(0.4, 60);
  const promoted = world.site(pick(['B', 'C']));
  const settingAt = Math.floor(random() * 30);
  // The site is cut off for a while before it fails over: that is when the primary may stop waiting for it.
  const isolationAt = 60 + Math.floor(random() * 150);
  const failoverAt = seed % 4 === 0 ? Number.POSITIVE_INFINITY : isolationAt + Math.floor(random() ** 2 * 90);
  world.writeBudget = 1_000;
  for (let event = 0; event < 340; event += 1) {
    const isIsolated = event >= isolationAt && Number.isFinite(failoverAt);
    if (event === settingAt || random() < faults.setting) setMode();
    if (random() < faults.crash) world.crash(pick(world.sites).name);
    if (random() < 0.1) world.start(pick(world.sites).name);
    if (random() < faults.leader) model.changeLeader(pick(world.sites));
    if (random() < faults.cut) world.cut.add(`${pick(world.sites).name}>${pick(world.sites).name}`);
    // With an archive, a stalled site cannot read that either, which W9 does not allow for.
    if (random() < faults.stall && world.options.transport === 'network')
      world.stalled.add(pick(world.sites).name);
    if (random() < 0.03) world.cut.clear();
    if (random() < 0.02) world.stalled.clear();
    if (isIsolated) for (const site of world.sites) world.cut.add(`${promoted.name}>${site.name}`);
    if (event < failoverAt && random() < faults.switchover)
      world.command(
        pick(world.sites).name,
        freshCommand(world, pick(['switchover', 'switchover', 'resume'])),
      );
    if (event === failoverAt) world.command(promoted.name, freshCommand(world, 'activate', random() < 0.5));
    step();
  }

  world.cut.clear();
  world.stalled.clear();
  for (const site of world.sites) world.start(site.name);
  model.loss = 0;
  model.replyMsMax = 0;
  model.speed = 0.9;
  if (!Number.isFinite(failoverAt))
    for (let event = 0; event < 1_500 && !invariants.hasRecovered(); event += 1) step();
  return invariants.finish(!Number.isFinite(failoverAt));
}
