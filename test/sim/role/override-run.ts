/**
 * One random failover with overrides. Any set of obstacles stands in its way, the operator names any set of
 * overrides, the standby may crash at any effect, and the primary may return before the operator continues.
 * Checks W10 beside the role invariants. Every fourth seed runs the cascade of `override-cascade.ts` instead.
 */
import { ObError } from '../../../src/base/errors.ts';
import { wallMicros } from '../../../src/base/scalars.ts';
import type { RoleCommand } from '../../../src/role/commands.ts';
import type { FailoverOverride } from '../../../src/role/row.ts';
import { checkAll, InvariantBroken } from './invariants/all.ts';
import { runCascade } from './override-cascade.ts';
import { integers } from './random-run.ts';
import { refusalOf, restart } from './scenario.ts';
import { tracer } from './trace.ts';
import { type Mutant, World } from './world.ts';

const guards: readonly FailoverOverride[] = ['primary', 'archive', 'unapplied'];

export interface OverrideRun {
  readonly seed: number;
  readonly mutant?: Mutant;
  readonly trace?: ((line: string) => void) | undefined;
}

/** Returns how the run ended. Throws on a broken invariant. */
export function runOverrides({ seed, mutant, trace }: OverrideRun): Record<string, number> {
  const random = integers(seed);
  const some = (share: number): FailoverOverride[] => guards.filter(() => random() < share);
  const traceWorld = trace === undefined ? undefined : tracer(trace);
  const check = (each: World): void => {
    traceWorld?.(each);
    checkAll(each);
  };
  const transport = random() < 0.5 ? 'network' : 'both';
  const options = { transport, random, check, ...(mutant === undefined ? {} : { mutant }) } as const;
  if (seed % 4 === 0) return { [runCascade(options, random)]: 1 };
  const world = new World({ ...options, sites: 2 });
  const [primary, standby] = [world.site('A'), world.site('B')];
  for (let write = 0; write < 3; write += 1) world.write();
  world.settle();

  const obstacles = new Set<FailoverOverride>();
  const obstruct = (guard: FailoverOverride): void => {
    if (guard === 'archive' && transport === 'network') return;
    obstacles.add(guard);
    if (guard === 'archive') world.chain.up = false;
    if (guard === 'unapplied') Object.assign(standby, { unapplied: 1, applyProblem: 'a page is damaged' });
  };
  for (const guard of some(0.35)) obstruct(guard);
  // A primary that is no obstacle is dead, or runs behind a broken link. One that is may answer only with
  // refusals.
  if (obstacles.has('primary')) {
    if (random() < 0.5) world.refusals.set('A', new ObError('OBS_PEER_ACCESS_DENIED'));
  } else if (random() < 0.5) world.crash('A');
  else world.cut.add('B>A').add('A>B');
  const isLate = !obstacles.has('primary') && random() < 0.15;
  if (isLate) world.now = wallMicros(world.now + 60_000_000);

  /** No override passes a primary that describes itself. */
  const isSeen = (): boolean => obstacles.has('primary') && !world.refusals.has('A');
  const named = new Set<FailoverOverride>();
  const failover = (overrides: readonly FailoverOverride[]): RoleCommand => {
    for (const guard of overrides) named.add(guard);
    const operationId = world.newOperationId();
    return { kind: 'activate', operationId, maxLagMs: 30_000, force: false, overrides, verify: false };
  };
  const give = (command: RoleCommand): string | null => {
    const wasDecided = world.failedOver;
    const token = world.command('B', command);
    world.wake();
    world.settle();
    const unnamed = [...obstacles].find(guard => !named.has(guard) || (guard === 'primary' && isSeen()));
    const passed = isLate ? 'lag' : unnamed;
    if (world.failedOver && !wasDecided && passed !== undefined)
      throw new InvariantBroken(`W10: the failover passed the ${passed} guard with [${[...named].join()}]`);
    return refusalOf(world, token);
  };

  const at = (world.performed.get('B') ?? 0) + 1 + Math.floor(random() * 40);
  if (random() < 0.8) world.crashPlan = { site: 'B', at, when: random() < 0.5 ? 'before' : 'after' };
  give(failover(some(0.6)));
  world.crashPlan = null;
  if (world.failedOver) return { decided: 1 };

  // The claim in the archive fences the primary, whatever its return would have changed.
  const returns = !obstacles.has('primary') && world.chain.head().epoch === 1 && random() < 0.5;
  if (returns) {
    world.cut.clear();
    obstruct('primary');
    named.delete('primary');
  }
  if (random() < 0.3) obstruct('archive');
  if (standby.row.step === 'F2' && random() < 0.5) obstruct('unapplied');
  // Log that was cut off is no obstacle any more.
  if (standby.unapplied === 0) obstacles.delete('unapplied');
  restart(world, 'B', ...(returns ? [primary.name] : []));
  if (isLate && returns) return { refused: 1 };
  const refusal = give(random() < 0.5 ? { kind: 'resume' } : failover(some(0.4)));
  if (world.failedOver) return { resumed: 1 };
  if (isLate) return { refused: 1 };

  if (isSeen()) {
    give(failover([...obstacles]));
    world.crash('A');
    obstacles.delete('primary');
  }
  const last = give(failover([...obstacles]));
  if (!world.failedOver)
    throw new InvariantBroken(`W10: [${[...obstacles].join()}] was refused with ${last}`);
  return returns && refusal === 'OBS_ROLE_PRIMARY_ALIVE' ? { returned: 1 } : { overridden: 1 };
}
