/** How long a run may take to end once everything works, and how everybody stands when it does not. */
import { repairRoundMs, repairRoundsMax } from '../../../src/logstream/limits.ts';
import type { GroupWorld } from './world.ts';

/** The lease that the seconds of liveness are stated for: with another one they grow or shrink alike. */
const statedLeaseMs = 1_200;

/** The simulated time at which so many seconds after the healing are over. */
export type Deadline = (seconds: number) => number;

/** Made at the instant of the healing. */
export function deadlineFromNow({ loop, options, counts, quiescence }: GroupWorld): Deadline {
  const { leaseMs, arbitration } = options;
  const start = loop.now;
  // With an arbiter a dead leader's silence comes first.
  const slackMs = arbitration === null ? 0 : arbitration.timeoutMs * 2;
  // Whoever has damaged log asks others for it as it opens, for so long whatever the lease is, at one place
  // or two.
  const mendMs = counts.rots > 0 ? repairRoundMs * repairRoundsMax * 2 : 0;
  const queueMs = quiescence.crowd?.delayMsMax ?? 0;
  return seconds => start + slackMs + mendMs + queueMs + (seconds * 1_000 * leaseMs) / statedLeaseMs;
}

export function describe(world: GroupWorld): string {
  const nodes = world.nodes.map(node => {
    if (node.isGone) return `${node.id} is gone`;
    if (node.life === undefined) return `${node.id} is ${node.isBooting ? 'starting' : 'down'}`;
    const state = node.life.log.state();
    const { members, learners, version, degraded, arbiter } = state.config;
    const lists = [members, learners, degraded].map(list => list.join(' ')).join(' | ');
    return `${node.id} ${state.isActive ? 'LEADS' : state.role} p${state.proposalId} ${state.accessMode} ${state.end.lsn}/${state.maxLsn} applied ${node.appliedLsn} config ${version.proposalId}.${version.sequence} [${lists} | ${arbiter ?? ''}]${state.isImpaired ? ' impaired' : ''}`;
  });
  const arbiters = world.arbitration.arbiters.map(({ id, isGone, isUp, image: { promised, config } }) => {
    const version = config === null ? 'none' : `${config.version.proposalId}.${config.version.sequence}`;
    return `${id} ${isGone ? 'is gone' : isUp ? 'is up' : 'is down'} p${promised} config ${version}`;
  });
  return `\n  ${[...nodes, ...arbiters].join('\n  ')}`;
}
