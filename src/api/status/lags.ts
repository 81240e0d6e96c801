/** The lags of a tenant, from its status. Pure. Must never report an unknown lag as zero. */
import { type Lag, type Lags, lagSeries } from './overview-types.ts';
import type { TenantInfo } from '../tenant-types.ts';
import { knowsRole } from './tenant-state.ts';

/** More data at risk than this is shown as a warning. */
export const atRiskWarningSeconds = 30;

/** Where a directory is mounted from is not known, so it counts as part of the server. */
export const isOnServer = (dest: string): boolean =>
  dest.startsWith('file:') || /[?&]endpoint=https?:\/\/(localhost|127\.[\d.]+|\[::1\])([:/]|$)/.test(dest);

/** A standby reports its own lag. A primary reports its closest standby's, based on acknowledgements. */
export function lagsOf(info: TenantInfo): Lags {
  const { log, syncScn, standby, archive, followers, role } = info;
  const behind = (lsn: number | undefined, scn: number | undefined): Lag | null => {
    // The status that a cold replica has stored may lack a position.
    if (lsn === undefined || scn === undefined || scn === 0) return null;
    const bytes = Math.max(0, log.endLsn - lsn);
    return { bytes, seconds: bytes === 0 ? 0 : Math.max(0, log.endScn - scn, syncScn - scn) / 1e6 };
  };
  if (standby !== null) {
    const [transport = null, flush = null, apply = null] = [
      standby.lag.transport,
      standby.lag.flush,
      standby.lag.apply,
    ].map(({ seconds, bytes }) => (seconds === null || bytes === null ? null : { seconds, bytes }));
    return { atRisk: failoverLag(info, { flush, apply }), transport, flush, apply, archive: null };
  }
  if (role !== 'PRIMARY' || !knowsRole(info))
    return { atRisk: null, transport: null, flush: null, apply: null, archive: null };
  // The previous primary has all log up to the role change, whatever it acknowledged in an earlier one.
  const { time = 0, from } = info.roleChange ?? {};
  const known = ({ site, ackedTime }: (typeof followers)[number], scn: number | undefined) =>
    scn && site === from && (ackedTime ?? 0) < time ? Math.max(scn, time) : scn;
  const flush = least(followers.map(each => behind(each.ackedLsn, known(each, each.ackedScn))));
  const apply = least(followers.map(each => behind(each.appliedLsn, known(each, each.appliedScn))));
  const archived = behind(archive?.archivedLsn ?? undefined, archive?.checkpointScn);
  // What an interrupted archive holds may not be restorable. One on this site's servers is lost with them,
  // and counts only where it is the way to a standby, which a primary without followers cannot rule out.
  const isCopy = archive?.state === 'DOING' && (followers.length === 0 || !isOnServer(archive.dest));
  const atRisk = least([failoverLag(info, { flush, apply }), isCopy ? archived : null]);
  return { atRisk, transport: null, flush, apply, archive: archived };
}

/** The largest known lag of each kind. */
export function largestLags(all: readonly Lags[]): Lags {
  const largest = (kind: keyof Lags): Lag | null =>
    all.reduce<Lag | null>(
      (most, { [kind]: lag }) => (lag && lag.seconds >= (most?.seconds ?? 0) ? lag : most),
      null,
    );
  return Object.fromEntries(lagSeries.map(kind => [kind, largest(kind)])) as Lags;
}

/**
 * The log that a failover would lose. A group is truncated at its slowest member, which appears on the others
 * as a growing apply lag.
 */
const failoverLag = ({ group }: TenantInfo, { flush, apply }: Pick<Lags, 'flush' | 'apply'>): Lag | null =>
  group !== undefined && apply !== null && apply.seconds > atRiskWarningSeconds ? apply : flush;

const least = (lags: readonly (Lag | null)[]): Lag | null =>
  lags.filter(lag => lag !== null).sort((one, other) => one.bytes - other.bytes)[0] ?? null;
