/** The mutants that replace a part of the role simulators' model, each with a seed that catches it. */
import type { Mutant } from '../mutation.ts';
import type { Simulator } from '../simulators.ts';
import { mutants } from './mutants.ts';
import { overrideMutants } from './override-mutants.ts';
import { protectionMutants } from './protection-mutants.ts';
import { failoverAtForeignSeal, failoverWhileResynchronizing } from './scripts.ts';

/** Seed 1 catches a mutant that is not listed. */
const seeds: Readonly<Record<string, number>> = {
  'a seal is granted to whoever asks': 15,
  'the claim of an epoch is skipped': 4,
  'a claim overwrites another one of the same epoch': 5,
  'the engine opens before the decision is durable': 7,
  'a fenced primary goes on': 4,
  'a restarted primary asks nobody': 28,
  'any override is recorded as --force': 342,
  'a resumed failover passes a primary that has returned': 25,
  'a standby source that responds is taken for the primary that the override covers': 28,
  'a source that refuses the login ends the probe': 20,
  'the primary that only the source knows is not probed': 220,
  'any override discards unapplied log': 22,
  'a new leader ignores the lease of the previous one': 33,
  'the notice of a failover ends at the site that was followed': 1700,
  'a forced failover forgets the archive that it did not fence': 39,
  'an empty mount point is taken for an unused archive': 515,
  'a failover reads only the archive that it is configured with': 32,
  'a fence names the standby that reported the epoch': 5,
  'lowering the mode does not wait for the lease': 342,
  'what a failover lost is counted one short': 11,
  'maximum availability degrades before that is stored': 3,
  'a bounded RPO slows commits and never holds them': 6,
  'a role change does not wait for an election': 2223,
  'a degraded tenant never resynchronizes': 16,
  'any poll gives the lease up': 177,
  'a switchover stops writes before the lease has ended': 2,
  'the standby stays recorded as synchronized when the mode is lowered': 213,
  'the standby takes maximum availability for maximum protection': 11,
  'the standby counts on its lease for too long': 189,
  'the standby opens one entry before the seal': 43,
};

const scripts: Readonly<Record<string, Simulator>> = {
  'a failover ignores the seal at the end of its log': failoverAtForeignSeal,
  'the standby ignores the floor of its lease': failoverWhileResynchronizing,
};

const seeded = (models: Readonly<Record<string, unknown>>, caughtBy: RegExp): Mutant[] =>
  Object.entries(models).map(([mistake, inModel]) => ({
    mistake,
    patches: [],
    inModel,
    script: scripts[mistake],
    caughtBy,
    seed: seeds[mistake] ?? 1,
  }));

const ofRoles = seeded(mutants, /W[1-9]|invariant broken/);

/** Random runs rarely show this one, so `long/role-random.test.ts` has a script for it. */
export const undurableCancellation = 'a cancellation is not durable before it is answered';
const ofSwitchovers = ['a seal is granted to whoever asks', 'the standby opens one entry before the seal'];

export const seededSwitchoverMutants = ofRoles.filter(({ mistake }) => ofSwitchovers.includes(mistake));
export const seededFailoverMutants = ofRoles.filter(
  ({ mistake }) => mistake !== undurableCancellation && !ofSwitchovers.includes(mistake),
);
export const seededOverrideMutants = seeded(overrideMutants, /^W(8|10): /);
export const seededProtectionMutants = seeded(protectionMutants, /^P[1-4]: /);
