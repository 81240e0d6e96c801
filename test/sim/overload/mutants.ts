/** Mistakes that make recovery slow or endless on a server with many tenants. The seed chooses the outage. */
import { Urgency } from '../../../src/base/urgency.ts';
import { ElectionQueue } from '../../../src/logstream/election-queue.ts';
import { ElectionTurn } from '../../../src/logstream/election-turn.ts';
import { LeaseCeiling } from '../../../src/logstream/lease-ceiling.ts';
import { StreamDriver } from '../../../src/logstream/stream-driver.ts';
import { StreamRest } from '../../../src/logstream/stream-rest.ts';
import { PalfCore } from '../../../src/palf/core.ts';
import { HandOver } from '../../../src/palf/hand-over.ts';
import { Patience } from '../../../src/palf/patience.ts';
import type { Mutant } from '../mutation.ts';
import { during, misreport, type Patch, skip, together, wrap } from '../patch.ts';

const turnsEndWithTheElection: Patch = together(
  wrap(
    ElectionQueue.prototype,
    it => it.settle,
    function (_real, candidate) {
      this.leave(candidate);
    },
  ),
  // This rank needs no permit.
  wrap(
    ElectionQueue.prototype,
    it => it.enter,
    (real, candidate, rank) => real(candidate, rank === 'urgent' ? rank : 'owing'),
  ),
);

const misplacedLeadersStayAwake: Patch = misreport(
  HandOver.prototype,
  it => it.isSeeking,
  () => true,
);

const leadersWakeWithoutATurn: Patch = during(
  StreamRest.prototype,
  it => it.onRest,
  misreport(
    StreamDriver.prototype,
    it => it.isQuiet,
    () => false,
  ),
);

const lateLoopIsASlowDisk: Patch = wrap(
  PalfCore.prototype,
  it => it.step,
  (real, input, now, grants) => real(input, now, grants),
);

const mutants: readonly Mutant[] = [
  {
    mistake: 'only elections are limited, as in release 0.2.0',
    patches: [
      turnsEndWithTheElection,
      misplacedLeadersStayAwake,
      leadersWakeWithoutATurn,
      lateLoopIsASlowDisk,
    ],
    caughtBy: /^N[1-7]:/,
    seed: 4,
  },
  {
    mistake: 'a turn ends with the election',
    patches: [turnsEndWithTheElection],
    caughtBy: /^N[346]:/,
    seed: 1,
  },
  {
    mistake: 'the end of a server lease wakes all its leaders at once',
    patches: [leadersWakeWithoutATurn],
    caughtBy: /^N6:/,
    seed: 3,
  },
  {
    mistake: 'an idle leader never returns to its primary zone',
    patches: [
      wrap(
        PalfCore.prototype,
        it => it.isMisplaced,
        () => false,
      ),
    ],
    caughtBy: /^N1:/,
    seed: 2,
  },
  {
    mistake: 'a request does not start an election',
    patches: [skip(Urgency.prototype, it => it.ask)],
    caughtBy: /^N4:/,
    seed: 1,
  },
  {
    mistake: 'a dormant voter answers only in its own turn',
    patches: [
      during(
        StreamDriver.prototype,
        it => it.receive,
        skip(StreamRest.prototype, it => it.wakeIfLeaderOverdue),
      ),
    ],
    caughtBy: /^N4:/,
    seed: 1,
  },
  {
    mistake: 'a voter supports two candidates at once',
    patches: [skip(ElectionTurn.prototype, it => it.onSupportSent)],
    caughtBy: /^N4:/,
    seed: 5,
  },
  {
    mistake: 'a tenant with unshipped log waits like an idle one',
    patches: [skip(Urgency.prototype, it => it.setOwing)],
    caughtBy: /^N5:/,
    seed: 1,
  },
  {
    mistake: 'a late event loop counts as a slow disk',
    patches: [lateLoopIsASlowDisk],
    caughtBy: /^N7:/,
    seed: 6,
  },
  {
    mistake: 'timeouts do not grow under overload',
    patches: [skip(Patience.prototype, it => it.note)],
    caughtBy: /^N8:/,
    seed: 7,
  },
  {
    mistake: 'leases do not stretch under overload',
    patches: [skip(LeaseCeiling.prototype, it => it.raise)],
    caughtBy: /^N8:/,
    seed: 7,
  },
];

/** A seed takes seconds, and the outages repeat after seven. */
export const overloadMutants = mutants.map(mutant => ({ ...mutant, seedsMax: 14 }));
