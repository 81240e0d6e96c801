/**
 * Automatic failover: random runs that reach every outcome, and a crash at every step of the main scenario.
 */
import { expect, test } from 'vitest';
import { runWithCrash } from '../observer/crash-run.ts';
import { Sim, simulate } from '../observer/machines.ts';
import { type Fault, faults, forcedDuringSwitchover, lostAtAnyStep } from '../observer/switchover-runs.ts';
import { ObserverWorld } from '../observer/world.ts';
import { runSeeds } from '../simulators.ts';
import { testSwarm } from '../swarm-tests.ts';

testSwarm('observer');
testSwarm('archive-observer');
testSwarm('manual');
testSwarm('rearming');

const modes = ['maximum-protection', 'maximum-availability', 'bounded-rpo', 'maximum-performance'] as const;

test.for(modes)('a failover in %s survives a crash at every step', async mode => {
  const crashed = new Set<string>();
  for (const isLong of [false, true])
    for (let step = 1; ; step += 1) {
      const party = await runWithCrash({ mode, step, isLong }).catch((error: unknown) => {
        throw new Error(JSON.stringify({ mode, step, isLong }), { cause: error });
      });
      if (party === null) break;
      crashed.add(party);
    }
  expect(crashed).toEqual(new Set(['A', 'B', 'observer']));
});

test.for(['A', 'B'].flatMap(site => Object.keys(faults).map(fault => [site, fault])))(
  'a switchover from A to B leaves a primary if %s %s at any step',
  async ([site, fault]) => {
    const outcomes = new Set<string>();
    for (let step = 1; ; step += 1) {
      const counts = await lostAtAnyStep(
        site,
        fault as Fault,
      )(step).catch((error: unknown) => {
        throw new Error(`at step ${step}`, { cause: error });
      });
      const outcome = ['failovers', 'losses without a failover'].find(each => each in counts);
      if (outcome === undefined) break;
      outcomes.add(outcome);
    }
    expect(outcomes).toEqual(new Set(['failovers', 'losses without a failover']));
  },
);

test.for([1, 2])('a forced failover that lacks its waiver names a way forward (seed %i)', async seed => {
  expect(await forcedDuringSwitchover(seed)).toMatchObject({ 'manual failovers': 1 });
});

test.for([
  [[1, 1], {}, [3_000, 2_000]],
  [[1, 2], {}, [10_000, undefined]],
  [[2, 1], {}, [10_000, undefined]],
  [[1, 1], { others: 'promote' }, [10_000, undefined]],
  [[1, 1], { manual: true }, [10_000, undefined]],
  [[1, 1], { thresholdMs: 3_000 }, [3_000, undefined]],
])(
  'with the archive, servers %j and %j have the threshold and the lease %j',
  async ([servers, given, timers]) => {
    const { thresholdMs, peerLeaseMs } = await simulate(undefined, () => {
      const world = new ObserverWorld(new Sim(1, undefined), { servers, tenants: 1, usesArchive: true });
      world.sim.runFor(1_000);
      const settings = { others: 'leave', intervalMs: 0, reinstates: true, observeOnly: false };
      world.enable(world.site('A'), { ...settings, thresholdMs: undefined, ...(given as object) });
      world.sim.runFor(1_000);
      return world.site('B').stored.state.enrolment;
    });
    expect([thresholdMs, peerLeaseMs]).toEqual(timers);
  },
);

test('an interrupted enable ends by itself if the observer has lost its journal', async () => {
  expect(await runSeeds('observer', [88_201])).toMatchObject([{ AUTO_FAILOVER_ENABLED: 2 }]);
});
