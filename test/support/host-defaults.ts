/** The parts of a `TenantHost` that most tests have no use for, each in a state in which it changes nothing. */
import { ObError } from '../../src/base/errors.ts';
import { scn } from '../../src/base/scalars.ts';
import { TaskLimiter } from '../../src/base/task-limiter.ts';
import type { Clock } from '../../src/platform/clock.ts';
import { FailureLog } from '../../src/platform/failure-log.ts';
import { LoadShedder } from '../../src/platform/load-shedder.ts';
import { silentLogger } from '../../src/platform/logger.ts';
import { nodeRandom } from '../../src/platform/random.ts';
import { RetryQueue } from '../../src/replica/leader/retry-queue.ts';
import { returnsAtOnceMax, takeoversAtOnceMax } from '../../src/replica/limits.ts';
import { Pressure } from '../../src/replica/pressure.ts';
import { ArchiveIds } from '../../src/replica/sites/archive-ids.ts';
import { SiteLease } from '../../src/replica/sites/site-lease.ts';
import { SiteSightings } from '../../src/replica/sites/site-sightings.ts';
import { LoginLimiter } from '../../src/standby/network/login-limiter.ts';
import { SiteMoves } from '../../src/standby/site-moves.ts';

/** The parts that `server/compose.ts` supplies. The load shedder takes no samples, so it is never busy. */
export function processDefaults(clock: Clock) {
  const load = new LoadShedder(clock, Number.POSITIVE_INFINITY);
  load.stop();
  return {
    load,
    observer: { electionWon: () => {}, store: opening => opening },
    archiveProbes: { failureOf: () => null },
    beforeSuspend: async () => {},
    coldLogins: () => undefined,
    routeChanged: () => {},
  };
}

/** The real lease of a site whose root service grants none: once a tenant requires it, it is not held. */
export const ungrantedLease = (clock: Clock, onFatal: (error: unknown) => void): SiteLease =>
  new SiteLease({
    clock,
    onFatal,
    askRoot: () =>
      Promise.reject(
        new ObError('OBS_CLUSTER_NO_LEADER', { what: 'the root service', why: 'there is none' }),
      ),
  });

/** Treats every use of an archive as a one-off, so that neither the site nor the archive stores an id. */
export function withoutArchiveIds(clock: Clock): ArchiveIds {
  const store = { archiveId: async () => null, offerArchiveId: async () => {} };
  const ids = new ArchiveIds({ store, clock, random: nodeRandom, logger: silentLogger });
  const open = ids.open.bind(ids);
  return Object.assign(ids, { open: (location, access, opener) => open(location, access, opener, true) });
}

/** As for a site whose stores have never failed a test. */
export const withoutFailedStores = {
  historyOf: () => ({ mustBeClean: async () => {}, addFailure: async () => {} }),
};

/** For a server without a root service, groups, cold tenants or a catalogue. */
export function hostDefaults(clock: Clock, onFatal: (error: unknown) => void) {
  const process = processDefaults(clock);
  return {
    ...process,
    archiveIds: withoutArchiveIds(clock),
    failedStores: withoutFailedStores,
    durableEnds: undefined,
    takeovers: new TaskLimiter(takeoversAtOnceMax),
    returns: new TaskLimiter(returnsAtOnceMax),
    forkCopies: new TaskLimiter(1),
    pressure: new Pressure(clock, process.load),
    checkLogins: new LoginLimiter(),
    roleRetries: new RetryQueue(clock),
    roleFailures: new FailureLog({ clock, logger: silentLogger }, 'role manager'),
    siteLease: ungrantedLease(clock, onFatal),
    siteMoves: new SiteMoves(),
    sightings: new SiteSightings(clock),
    sourceContacts: { latest: (_key, stored) => stored, track: () => () => {} },
    groups: () => ({ progress: { completeScn: async () => scn(0) } }),
    cold: () => ({ standing: () => null, state: () => undefined, noteProbe: () => {} }),
    catalogue: {
      refresh: async () => {},
      noteBackup: async () => {},
      mustContinueArchive: async () => {},
      mustAllowPlainArchive: async () => {},
      withKeys: async name => name,
    },
  };
}
