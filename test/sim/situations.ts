/**
 * The situations that each simulator is meant to reach. A green run says nothing about a situation that never
 * occurred, so the test with a simulator's most seeds fails if one is missing from its counts.
 */
import { reversedSituation } from './direction.ts';
import { seedCounts } from './seeds.ts';
import type { Counts, SwarmName } from './simulators.ts';

const once = (...names: readonly string[]): Counts => Object.fromEntries(names.map(name => [name, 1]));

const ofLogStream = once(
  'commits',
  'reads',
  'elections',
  'crashes',
  'configChanges',
  'transfers',
  'modeChanges',
  'flashbacks',
  'rebuilds',
  'wipes',
  'remakes',
  'rebuildOutages',
  'forgottenRebuilds',
  'replacedLearners',
  'silences',
  'quietDeaths',
  'quietReads',
  'rots',
  'keysJudged',
  'events',
  'partitions',
);

const ofRoleChanges = once(
  'crashes in a role change',
  'cut links',
  'archive outages',
  'archive refusals',
  'primaries at B',
  'primaries at C',
);

const ofThousandObserverRuns: Counts = {
  'acknowledged writes': 10_000,
  'replies refused without the lease': 500,
  'revocations with others block': 50,
  'revocations with others leave': 50,
  'revocations with others promote': 50,
  'abandoned revocations': 10,
  'promotions of synchronous tenants': 200,
  'promotions of bounded tenants': 50,
  'promotions of asynchronous tenants': 20,
  'promotions at A': 20,
  'promotions that were not confirmed': 5,
  'losses of bounded tenants': 5,
  'losses of asynchronous tenants': 5,
  'waivers at the observer': 100,
  'waivers at a site': 100,
  readmissions: 200,
  AUTO_FAILOVER_REINSTATED: 20,
  AUTO_FAILOVER_DISABLED: 100,
  AUTO_FAILOVER_WOULD_FAIL_OVER: 5,
  'switchovers to A': 3,
  'switchovers to B': 20,
  'switchovers to C': 5,
  rollbacks: 2,
  'changes of the sys leader': 200,
  "changes of a tenant's leader": 50,
  'crashes at a step': 100,
  'lost journals': 30,
  'jumps of a wall clock': 30,
  'runs with one grantor': 50,
  'sites lost for good': 50,
};

/** The least number of times that each must occur. */
const situations: Record<SwarmName, Counts> = {
  group: { ...ofLogStream, ...once('clocks out of bound') },
  arbitration: { ...ofLogStream, ...once('upgrades', 'arbiterCrashes'), degrades: 41, degradedCommits: 501 },
  harsh: once(
    'commits',
    'reads',
    'misdirects',
    'failedReads',
    'lostPageReads',
    'suspends',
    'leadersSuspended',
    'longPauses',
    'longStalls',
    'slowDisks',
    'slowNets',
    'wallsBehind',
  ),
  crowded: once('resumptions', 'lateRenewals', 'leaderPauses', 'leaderIsolations', 'siteFreezes'),
  overload: once('commits'),
  leases: once('stretchedLeases', 'restarts'),
  sites: once('crashes', 'switchovers', 'failovers', 'rebuilds', 'corruptions'),
  switchovers: ofRoleChanges,
  failovers: { ...ofRoleChanges, ...once('fenced primaries') },
  stalls: once('finished', 'undone', 'group at A', 'group at B'),
  absent: once(
    'refused after a drop',
    'dropped at the new site',
    'dropped at the old site',
    'refused behind A:2882',
    'refused behind D:2882',
    'refused behind archive',
    'promoted',
  ),
  mistaken: once(
    'waited for the right site',
    'echoes',
    'echoes of a claim',
    'late requests to follow',
    'untold rivals',
  ),
  overrides: once(
    'decided',
    'resumed',
    'refused',
    'returned',
    'overridden',
    'resumed behind a standby',
    'returned behind a standby',
    'replaced',
  ),
  protection: once(
    'acknowledged',
    'degrades',
    'seals that wait for a lease',
    'certified',
    'conditional',
    'conditional without a lease',
    'uncertified',
  ),
  observer: Object.fromEntries(
    Object.entries(ofThousandObserverRuns).map(([name, least]) => [
      name,
      (least * seedCounts.observer.long) / 1_000,
    ]),
  ),
  manual: {
    'manual failovers': 6,
    'revocations for a manual failover': 6,
    'restarts on the lease': 6,
    'restarts that wait': 6,
  },
  rearming: once(
    'promotions at A',
    'promotions at B',
    'promotions of synchronous tenants',
    'promotions of bounded tenants',
    'readmissions',
    'crashes while rearming',
  ),
  'tenant-groups': once('switchovers', 'failovers', 'losses', 'reinstated'),
  quiet: once('rests', 'bulk load', 'lost lease', 'kill', 'drop'),
  pruning: once('recreated'),
  'idle-archives': once('vouched', 'watched', 'failovers', 'putBack'),
  clusters: once(
    reversedSituation,
    'switchover',
    'failover',
    'traps',
    'lost sites',
    'operator commands',
    'kills',
    'partitions',
    'clusters',
  ),
  planned: once(reversedSituation, 'stops', 'starts', 'switchovers', 'clusters'),
  cold: once(reversedSituation, 'coolings', 'traps', 'commits', 'clusters'),
  survivor: once('commits', 'interrupted', 'lost servers cut off', 'lost servers down'),
  'archive-ids': once(
    reversedSituation,
    'empty directory',
    'foreign directory',
    'empty bucket',
    'foreign bucket',
  ),
  protected: once(reversedSituation, 'clusters', 'lost site killed', 'lost site only cut off'),
  'site-roles': once(
    reversedSituation,
    'clusters',
    'clusters that take over',
    'interrupted orders without an archive',
    'returns during an interrupted order',
  ),
  'moved-root': once(reversedSituation, 'continued failovers', 'continued switchovers', 'cancelled commands'),
  'equal-sites': once(
    'failovers at the first site',
    'failovers at the joined site',
    'switches back to a replaced primary',
    'interrupted handovers',
  ),
  transports: once(
    'directory',
    'bucket',
    'network',
    'crashes',
    'archive outages',
    'abandoned switchovers',
    'cut links',
    'certified losses',
  ),
  'warm-set': once(
    reversedSituation,
    'clusters',
    'visits of guests',
    'calm switchovers',
    'returns in a switchover',
    'restarts in a switchover',
    'restarts with a warm set',
    'failovers',
  ),
  'two-of-three': once(reversedSituation, 'clusters', 'cold tenants', 'warm tenants'),
  sessions: once(
    'committed writes',
    'committed reads',
    'table locks',
    'closed connections',
    'event schema',
    'event outage',
    'error 1213',
    'error 4038',
    'error 6002',
    'libSQL OBS_SQL_TRANSACTION_FAILED',
  ),
  'half-failures': once('events during a half-failure'),
};

/** Lists the situations that occurred too rarely in these runs, with their counts. */
export function unreached(swarm: SwarmName, ...runs: readonly Counts[]): string[] {
  return Object.entries(situations[swarm]).flatMap(([name, least]) => {
    const count = totalOf(name, runs);
    return count >= least ? [] : `${name}: ${count}, not ${least}`;
  });
}

export const totalOf = (name: string, runs: readonly Counts[]): number =>
  runs.reduce((sum, counts) => sum + (counts[name] ?? 0), 0);
