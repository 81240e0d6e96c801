/** The mutants of the simulators, except those of the explorer and of `recovery/`. */
import { archiveIdMutants } from './clusters/archive-id-mutants.ts';
import { coldMutants } from './clusters/cold-mutants.ts';
import { clusterMutants, plannedMutants, survivorMutants } from './clusters/mutants.ts';
import { siteRoleMutants } from './clusters/site-role-mutants.ts';
import { twoOfThreeMutants } from './clusters/two-of-three-mutants.ts';
import { protectedMutants } from './clusters/protected-mutants.ts';
import { stopMutants } from './clusters/stop-mutants.ts';
import { equalSitesMutants } from './clusters/equal-sites-runs.ts';
import { movedRootMutants } from './clusters/moved-root-runs.ts';
import { moveMutants } from './clusters/move-runs.ts';
import { overviewMutants } from './clusters/overview-runs.ts';
import { splitEntryMutants } from './clusters/split-entry-runs.ts';
import { transportMutants } from './clusters/transport-runs.ts';
import { demandMutants } from './clusters/demand-runs.ts';
import { warmSetMutants } from './clusters/warm-set-runs.ts';
import { arbitrationMutants } from './group/mutants/arbitration.ts';
import { electionMutants } from './group/mutants/election.ts';
import { crowdMutants, quiescenceMutants } from './group/mutants/quiescence.ts';
import { recordMutants } from './group/mutants/records.ts';
import { repairMutants } from './group/mutants/repair.ts';
import { replicationMutants } from './group/mutants/replication.ts';
import { idleArchiveMutants } from './idle-archives/mutants.ts';
import { largeCommitMutants } from './large-commits/mutants.ts';
import { leaseMutants } from './leases/mutants.ts';
import { lostWorkerMutants } from './lost-workers/mutants.ts';
import { type Mutant, tryMutant } from './mutation.ts';
import { archiveObserverMutants } from './observer/archive-mutants.ts';
import { manualMutants, observerMutants, rearmingMutants } from './observer/mutants.ts';
import { lostSwitchoverMutants } from './observer/switchover-mutants.ts';
import { overloadMutants } from './overload/mutants.ts';
import { pruningMutants } from './pruning/mutants.ts';
import { quietMutants } from './quiet/mutants.ts';
import { absentMutants } from './role/absent-mutants.ts';
import { mistakenMutants } from './role/mistaken-mutants.ts';
import {
  seededFailoverMutants,
  seededOverrideMutants,
  seededProtectionMutants,
  seededSwitchoverMutants,
} from './role/seeded-mutants.ts';
import { stallMutants } from './role/stall-mutants.ts';
import { sessionMutants } from './sessions/mutants.ts';
import type { SwarmName } from './simulators.ts';
import { logMutants } from './sites/mutants.ts';
import { tenantGroupMutants } from './tenant-groups/mutants.ts';

const inSwarm = (swarm: SwarmName, ...lists: (readonly Mutant[])[]) =>
  lists.flat().map(mutant => ({ ...mutant, swarm }));

export const allMutants = [
  ...inSwarm('group', electionMutants, replicationMutants, repairMutants, recordMutants, quiescenceMutants),
  ...inSwarm('arbitration', arbitrationMutants),
  ...inSwarm('crowded', crowdMutants),
  ...inSwarm('overload', overloadMutants),
  ...inSwarm('leases', leaseMutants),
  ...inSwarm('sites', logMutants),
  ...inSwarm('quiet', quietMutants),
  ...inSwarm('switchovers', seededSwitchoverMutants),
  ...inSwarm('failovers', seededFailoverMutants),
  ...inSwarm('overrides', seededOverrideMutants),
  ...inSwarm('protection', seededProtectionMutants),
  ...inSwarm('stalls', stallMutants),
  ...inSwarm('absent', absentMutants),
  ...inSwarm('mistaken', mistakenMutants),
  ...inSwarm('observer', observerMutants),
  ...inSwarm('observer', lostSwitchoverMutants),
  ...inSwarm('archive-observer', archiveObserverMutants),
  ...inSwarm('manual', manualMutants),
  ...inSwarm('rearming', rearmingMutants),
  ...inSwarm('tenant-groups', tenantGroupMutants),
  ...inSwarm('idle-archives', idleArchiveMutants),
  ...inSwarm('pruning', pruningMutants),
  ...inSwarm('large-commits', largeCommitMutants),
  ...inSwarm('lost-workers', lostWorkerMutants),
  ...inSwarm('sessions', sessionMutants),
  // Last, because these simulators leave the process changed.
  ...inSwarm('clusters', clusterMutants),
  ...inSwarm('cold', coldMutants),
  ...inSwarm('survivor', survivorMutants),
  ...inSwarm('archive-ids', archiveIdMutants),
  ...inSwarm('protected', protectedMutants),
  ...inSwarm('stops', stopMutants),
  ...inSwarm('planned', plannedMutants),
  ...inSwarm('site-roles', siteRoleMutants),
  ...inSwarm('two-of-three', twoOfThreeMutants),
  ...inSwarm('moved-root', movedRootMutants),
  ...inSwarm('equal-sites', equalSitesMutants),
  ...inSwarm('transports', transportMutants),
  ...inSwarm('split-entries', splitEntryMutants),
  ...inSwarm('warm-set', warmSetMutants),
  ...inSwarm('demand', demandMutants),
  ...inSwarm('overview', overviewMutants),
  ...inSwarm('moves', moveMutants),
];

const longSearchSeeds = 2_000;

/**
 * Tries the mutants of one swarm or of all, whose mistake contains `only`, and prints a table. False if one
 * survives.
 */
export async function proveMutants(swarm: string | undefined, only = ''): Promise<boolean> {
  const chosen = allMutants.filter(
    mutant => mutant.swarm === (swarm ?? mutant.swarm) && mutant.mistake.includes(only),
  );
  if (chosen.length === 0) throw new Error('no mutant matches');
  let caught = 0;
  for (const mutant of chosen) {
    const { isCaught, seed, said } = await tryMutant(mutant.swarm, mutant, longSearchSeeds);
    if (isCaught) caught += 1;
    const where =
      seed === mutant.seed || !isCaught ? `seed ${seed}` : `RECORD seed ${seed}, not ${mutant.seed}`;
    const failure = isCaught ? said.split('\n')[0]?.slice(0, 100) : said;
    console.log([isCaught ? 'caught' : 'SURVIVED', mutant.swarm, where, mutant.mistake, failure].join(' | '));
  }
  console.log(JSON.stringify({ mutants: chosen.length, caught }));
  return caught === chosen.length;
}
