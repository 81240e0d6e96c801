/** G6: a group that is whole comes to rest, and stays there: no election, no record, no log that grows. */
import { replicasOf } from '../../../../src/codec/config-record.ts';
import { patienceHalfLifeMs } from '../../../../src/palf/limits.ts';
import { describe } from '../ending.ts';
import type { GroupWorld } from '../world.ts';
import { hold } from './invariant.ts';
import { isConverged } from './l11-replicas-end-equal.ts';

/** What was decided last may still move the leadership to where it belongs, but not to and fro. */
const settlingLeasesMax = 40;
/** It is at rest when nothing has moved for so long. */
const restLeasesMin = 6;
/** By then the patience of a server that was late has decayed, even with the shortest renewals. */
const deferralMsMax = 5 * patienceHalfLifeMs;

/** Runs the world to its end. */
export function g6(world: GroupWorld): void {
  const { loop } = world;
  const { leaseMs, quietMs } = world.options;
  // An idle leader moves to its primary zone after the elections of all other streams.
  const queueMs = world.quiescence.crowd?.delayMsMax ?? 0;
  const settledBy = loop.now + leaseMs * settlingLeasesMax + 2 * queueMs;
  const stillMs = () => loop.now - Math.max(world.movedAt, world.healedAt ?? 0);
  // The replicas have only now become equal, and a preferred one may be about to get the leadership.
  const restsFrom = loop.now + 2 * leaseMs;
  let deferredAt = 0;
  const bound = () => settledBy + (deferredAt > 0 ? deferralMsMax : 0);
  world.runUntil(() => {
    if (defersTransfer(world)) deferredAt = loop.now;
    const isStill =
      stillMs() > leaseMs * restLeasesMin + queueMs && loop.now - deferredAt > 2 * leaseMs + queueMs;
    return loop.now > bound() || (isStill && loop.now > restsFrom && isConverged(world));
  });
  hold('G6', loop.now <= bound(), () => `it does not come to rest: ${describe(world)}`);
  const before = stillLife(world);
  world.note('--- nothing may happen from here on');
  world.runFor(quietMs);
  const after = stillLife(world);
  hold('G6', before === after, () => `not quiet: ${before} became ${after}`);
  hold('G6', isConverged(world), () => `not converged any more: ${describe(world)}`);
}

/** A leader whose server was late defers its move to a better member. */
function defersTransfer(world: GroupWorld): boolean {
  const leader = world.leader();
  if (leader?.life === undefined || !world.quiescence.isPatient(leader)) return false;
  return leader.life.log.state().config.members.some(id => world.node(id).priority < leader.priority);
}

function stillLife(world: GroupWorld): string {
  const config = world.leader()?.life?.log.state().config;
  const nodes = (config === undefined ? [] : replicasOf(config)).map(id => {
    const state = world.node(id).life?.log.state();
    const version = state?.config.version;
    return `${id} ${state?.role} ${state?.proposalId} ${version?.proposalId}.${version?.sequence} ${state?.maxLsn}`;
  });
  return `${world.counts.elections} elections, ${nodes.join(', ')}`;
}
