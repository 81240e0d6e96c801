/** How often what happened in a run: a simulation in which nothing happens proves nothing. */
interface GroupCounts {
  commits: number;
  reads: number;
  elections: number;
  crashes: number;
  configChanges: number;
  transfers: number;
  modeChanges: number;
  flashbacks: number;
  rebuilds: number;
  wipes: number;
  /** Counts removed replicas that were recreated on their nodes. */
  remakes: number;
  /** Counts outages that ran to completion, by kind (`outages.ts`). */
  rebuildOutages: number;
  forgottenRebuilds: number;
  replacedLearners: number;
  /** Counts groups that quiesced at the end, and those that then lost a server (`quiescence.ts`). */
  silences: number;
  quietDeaths: number;
  /** Counts reads served by a leader whose followers were all parked or absent. */
  quietReads: number;
  rots: number;
  degrades: number;
  degradedCommits: number;
  upgrades: number;
  arbiterCrashes: number;
  /** Counts runs that correctly ended without a leader (`Arbitration.isStranded`). */
  stranded: number;
  /** Counts the keys for which K1 reached a verdict, and those for which it gave up. */
  keysJudged: number;
  keysGivenUp: number;
}

export interface GroupResult extends Readonly<GroupCounts> {
  readonly seed: number;
  /** A hash of all events. Equal seeds give equal hashes. */
  readonly hash: number;
  readonly events: number;
  readonly partitions: number;
}

export const noCounts = (): GroupCounts => ({
  commits: 0,
  reads: 0,
  elections: 0,
  crashes: 0,
  configChanges: 0,
  transfers: 0,
  modeChanges: 0,
  flashbacks: 0,
  rebuilds: 0,
  wipes: 0,
  remakes: 0,
  rebuildOutages: 0,
  forgottenRebuilds: 0,
  replacedLearners: 0,
  silences: 0,
  quietDeaths: 0,
  quietReads: 0,
  rots: 0,
  degrades: 0,
  degradedCommits: 0,
  upgrades: 0,
  arbiterCrashes: 0,
  stranded: 0,
  keysJudged: 0,
  keysGivenUp: 0,
});
