/**
 * Draws what happens in one seed. Steps name sites by role and servers by whether they lead; both are
 * resolved when the step runs. Any step can follow any other, but the weights favour what an operator would
 * do next, such as a failover after an outage.
 */
import { operationSteps, type StepId } from '../../../src/role/steps.ts';
import type { SimRandom } from '../../support/sim/random.ts';
import type { ArchiveState } from './archive.ts';

/** `primary`: the site that was writable most recently. */
export type Role = 'primary' | 'standby';

/** A fault that strikes as soon as a step of a role change is durable. */
export interface Trap {
  readonly step: StepId;
  readonly fault: 'kill server' | 'kill site' | 'kill other site' | 'partition';
}

export type Step =
  | { readonly kind: 'kill' | 'isolate'; readonly site: Role; readonly server: 'leader' | 'follower' }
  | { readonly kind: 'kill site' | 'lose site' | 'follow status'; readonly site: Role }
  | { readonly kind: 'restart'; readonly isIsolated: boolean }
  | { readonly kind: 'partition' | 'heal' }
  | { readonly kind: 'archive'; readonly state: ArchiveState }
  | {
      readonly kind: 'hand over';
      readonly site: Role;
      readonly dies: 'old' | 'new';
      readonly afterMs: number;
    }
  | { readonly kind: 'command'; readonly site: Role; readonly line: string; readonly trap: Trap | null };

export interface Schedule {
  /** The number of servers at sites a and b. */
  readonly sizes: readonly [number, number];
  /**
   * `primary`: site a archives. `source`: the standby also has the archive as a source. `both`: it also
   * archives there once it is primary.
   */
  readonly archive: 'none' | 'primary' | 'source' | 'both';
  readonly steps: readonly (Step & { readonly pauseMs: number })[];
  /** A failed archive is not repaired before the operator takes over. */
  readonly archiveStaysDown: boolean;
}

type Weighted<T> = readonly (readonly [weight: number, value: T])[];

function weighted<T>(random: SimRandom, choices: Weighted<T>): T {
  return random.pick(choices.flatMap(([weight, value]) => Array.from({ length: weight }, () => value)));
}

export function drawSchedule(random: SimRandom): Schedule {
  const sizes = weighted<Schedule['sizes']>(random, [
    [3, [3, 3]],
    [1, [3, 1]],
    [1, [1, 3]],
    [2, [1, 1]],
  ]);
  const archive = random.pick(['none', 'primary', 'source', 'both'] as const);
  const steps: Schedule['steps'][number][] = [];
  for (let left = random.between(3, 8); left > 0; left -= 1) {
    const step = drawStep(random, steps, archive !== 'none');
    steps.push({ ...step, pauseMs: random.pick([0, 30, 300, 1_500, 4_000]) });
  }
  return { sizes, archive, steps, archiveStaysDown: random.chance(1, 2) };
}

function drawStep(random: SimRandom, before: readonly Step[], hasArchive: boolean): Step {
  const site = random.pick(['primary', 'standby'] as const);
  const server = random.pick(['leader', 'follower'] as const);
  const since = (ends: (step: Step) => boolean) => before.slice(before.findLastIndex(ends) + 1);
  const isOutage = since(step => step.kind === 'command').some(
    step =>
      step.kind === 'partition' || (step.kind.endsWith(' site') && 'site' in step && step.site === 'primary'),
  );
  const isDown = since(step => step.kind === 'restart').some(
    step => step.kind.startsWith('kill') || step.kind === 'hand over' || isTrapped(step),
  );
  const isCut = since(step => step.kind === 'heal').some(
    step => step.kind === 'partition' || step.kind === 'isolate' || isTrapped(step),
  );
  const isInterrupted = before.slice(-3).some(isTrapped);
  const command = (at: Role, line: string, steps: readonly StepId[]): Step => {
    const fault = random.pick([
      'kill server',
      'kill site',
      'kill site',
      'kill other site',
      'partition',
    ] as const);
    const trap = random.chance(3, 5) ? { step: random.pick(steps), fault } : null;
    return { kind: 'command', site: at, line, trap };
  };
  const { activate, switchover, reopen, undo, 'to-standby': demote, 'to-primary': promote } = operationSteps;
  return weighted<Step>(random, [
    [4, { kind: 'kill', site, server }],
    [2, { kind: 'isolate', site, server }],
    [3, { kind: 'kill site', site }],
    [2, { kind: 'lose site', site: random.pick(['primary', site] as const) }],
    [isDown ? 10 : 0, { kind: 'restart', isIsolated: random.chance(1, 3) }],
    [2, { kind: 'partition' }],
    [isCut ? 4 : 0, { kind: 'heal' }],
    [
      hasArchive ? 4 : 0,
      { kind: 'archive', state: random.pick(['silent', 'unmounted', 'unmounted', 'available']) },
    ],
    [2, { kind: 'hand over', site, dies: random.pick(['old', 'new']), afterMs: random.between(0, 20) }],
    [before.length === 0 ? 16 : 4, command('standby', 'switchover', [...switchover, ...demote])],
    [1, command('primary', 'switchover --to-standby', demote)],
    [1, command('standby', 'switchover --to-primary', promote)],
    [isOutage ? 10 : 1, command('standby', 'failover', activate)],
    [isOutage ? 10 : 1, command('standby', 'failover --force', activate)],
    [isInterrupted ? 3 : 0, command(site, 'resume', [...promote, ...activate])],
    [isInterrupted ? 3 : 1, command(site, 'rollback', [...reopen, ...undo, 'V1'])],
    [2, { kind: 'follow status', site }],
  ]);
}

const isTrapped = (step: Step): boolean => step.kind === 'command' && step.trap !== null;
