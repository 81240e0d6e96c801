/**
 * The probe before a failover: checks whether a reachable site is primary or may become primary at any
 * moment.
 *
 * Must never treat a site that refuses the request, or is electing a leader, as unreachable (W1).
 */
import { isObError, ObError } from '../../base/errors.ts';
import type { RoleEpoch } from '../../base/scalars.ts';
import { isLeaderless, isSilence, wasReset } from '../../base/silence.ts';
import { type InspectedArchive, isOfOwnPrimary } from './archived-log.ts';
import type { SiteDescription } from '../protocol/control-ops.ts';
import { possibleTargets } from '../switchover/target-notice.ts';
import { leaderAwaitedMs } from '../limits.ts';
import type { ChainHead } from '../ports.ts';
import { describePrimary, knownPrimary } from '../fencing/primary-search.ts';
import { primarySiteOf, watchNetwork } from './primary-watch.ts';
import type { StopEvidence } from './stop-proof.ts';
import { call, type Procedure, type RoleContext } from '../procedure.ts';
import {
  describeSite,
  describeSource,
  type FoundSource,
  probeSite,
  type Search,
} from '../switchover/seal-search.ts';

export interface Probe extends Pick<Search, 'found'>, Pick<StopEvidence, 'hasYielded' | 'hasSilentTarget'> {
  readonly addresses: readonly string[];
  /** A site that may be primary did not respond. */
  readonly isUnanswered?: boolean;
  /** The time spent waiting for signs of life after the probe had failed. */
  readonly waitedMs?: number;
}

/**
 * Throws if the source, the known primary or a switchover target responds: OBS_ROLE_PRIMARY_ALIVE,
 * OBS_ROLE_HEIR_ALIVE or OBS_ROLE_PRIMARY_UNCLEAR. Throws the first also for any other sign of life on the
 * network. `beforeWatch` runs after the probes, before the wait for such signs.
 */
export function* refuseAlive(context: RoleContext, beforeWatch?: Procedure<void>): Procedure<Probe> {
  const { since, announced } = yield* call('life', 'begin', primarySiteOf(context.row()));
  const source = yield* listen(context, () => describeSource(context));
  yield* refuseServing(context, source.found);
  const primary = yield* listen(context, () => describePrimary(context, source.addresses));
  yield* refuseServing(context, primary.found);
  let hasSilentTarget = false;
  for (const { address } of possibleTargets(context.row())) {
    const { found, failure } = yield* listen(context, () => describeSite(context, address));
    if (found !== null) refuseSuccessor(context, found);
    hasSilentTarget ||= failure !== null;
  }
  const failures = [
    source.failure,
    primary.failure,
    yield* refuseMoved(context, announced, source.addresses),
  ];
  if (beforeWatch !== undefined) yield* beforeWatch;
  // A site of this epoch that described itself and was let pass has stopped for this site's claim.
  const hasYielded = [source, primary].some(
    ({ found }) => (found?.description.epoch ?? 0) >= context.row().epoch,
  );
  const waitedMs = hasYielded ? 0 : yield* watchNetwork(context, since, source.addresses);
  const isUnanswered = hasSilentTarget || failures.some(failure => failure !== null);
  return { ...source, waitedMs, hasYielded, hasSilentTarget, isUnanswered };
}

/**
 * A moved primary reported its new address in its restart check. An old one may now be another site's, so
 * only a failure that leaves room for this tenant's primary is returned.
 */
function* refuseMoved(
  context: RoleContext,
  announced: string | null,
  sources: readonly string[],
): Procedure<ObError | null> {
  if (announced === null || [...sources, knownPrimary(context.row())?.address].includes(announced))
    return null;
  const { found, failure } = yield* describeSite(context, announced);
  yield* refuseServing(context, found);
  return failure !== null && (isSilence(failure) || isLeaderless(failure)) ? failure : null;
}

/**
 * The probe of a failover whose operator says that the primary is down. Throws as `refuseReturned` does, and
 * OBS_ROLE_PRIMARY_ALIVE for a sign of life on the network.
 */
export function* refuseSeenAlive(context: RoleContext): Procedure<Probe> {
  const { since, announced } = yield* call('life', 'begin', primarySiteOf(context.row()));
  const { found, failure, addresses } = yield* refuseReturned(context);
  yield* refuseMoved(context, announced, addresses);
  // The signs that a source gives are its own. One that describes itself here is no serving primary.
  if (found !== null) return { found, addresses };
  // A site that responds may have lost only this tenant, so only the tenant's own signs count.
  const site = failure?.code === 'OBS_ROLE_PRIMARY_UNCLEAR' ? null : primarySiteOf(context.row());
  return { found, addresses, waitedMs: yield* watchNetwork(context, since, addresses, site) };
}

/**
 * Probes the sites for a failover whose primary guard is overridden. The override covers a source that only
 * relays log, and a site that responds without describing itself; the sites behind them are still probed.
 * Throws OBS_ROLE_PRIMARY_ALIVE or OBS_ROLE_HEIR_ALIVE.
 */
export function* refuseReturned(context: RoleContext): Procedure<Search & Pick<Probe, 'addresses'>> {
  const row = context.row();
  const search = yield* listenLeniently(context, () => describeSource(context));
  const source = search.found;
  const told = isRelay(source) ? (source?.description.primary ?? null) : null;
  // The override was not given for the primary of a newer epoch, even if only the source can reach it.
  if (told === null || (told.epoch > row.epoch && told.site !== row.site))
    yield* refuseServing(context, source);
  const addresses = new Set([knownPrimary(row)?.address, told?.site === row.site ? null : told?.address]);
  const sources = yield* call('peers', 'sourceAddresses');
  for (const address of addresses) {
    if (address === undefined || address === null || sources.includes(address)) continue;
    yield* refuseServing(context, yield* findDescribed(context, () => describeSite(context, address)));
  }
  for (const { address } of possibleTargets(row)) {
    const found = yield* findDescribed(context, () => describeSite(context, address));
    if (found !== null) refuseSuccessor(context, found);
  }
  return { ...search, addresses: sources };
}

/** Null also for a site that responds without describing itself. */
function* findDescribed(
  context: RoleContext,
  search: () => Procedure<Search>,
): Procedure<FoundSource | null> {
  return (yield* listenLeniently(context, search)).found;
}

/** As `listen`, but OBS_ROLE_PRIMARY_UNCLEAR is returned as the failure. */
function* listenLeniently(context: RoleContext, search: () => Procedure<Search>): Procedure<Search> {
  try {
    return yield* listen(context, search);
  } catch (error) {
    if (isObError(error, 'OBS_ROLE_PRIMARY_UNCLEAR')) return { found: null, failure: error };
    throw error;
  }
}

/** True for a standby with no role change that follows another site's primary, like a cascade's source. */
export function isRelay(found: FoundSource | null): boolean {
  if (found === null) return false;
  const { site, role, switchoverStatus, primary, epoch } = found.description;
  const followsOther = primary !== null && primary.epoch >= epoch && primary.site !== site;
  return role === 'STANDBY' && switchoverStatus === 'NORMAL' && followsOther;
}

/**
 * Throws OBS_ROLE_PRIMARY_UNKNOWN if this standby's log, epoch or archive shows a primary that `refuseAlive`
 * could not probe, and OBS_ROLE_HEIR_ALIVE if another standby has become primary. `archives` were readable
 * and have no newer epoch.
 */
export function* refuseUnknownPrimary(
  context: RoleContext,
  archives: readonly InspectedArchive[],
): Procedure<void> {
  const row = context.row();
  const { tenant, epoch, primary } = row;
  const current = archives.filter(({ head }) => head.epoch >= epoch);
  const configured = yield* call('archive', 'configured');
  const head = current.find(({ name }) => name === configured)?.head;
  if (head !== undefined) {
    // The claim in the primary's own archive fences that primary, and loses to its successor.
    if (head.site === row.site || !isOnlyClaimed(head)) return;
    if (![knownPrimary(row), ...possibleTargets(row)].some(probed => probed?.site === head.site)) {
      const why = `site ${head.site} took over in epoch ${head.epoch} and has written no log to ${configured}, so that archive would not fence it`;
      throw new ObError('OBS_ROLE_PRIMARY_UNKNOWN', { tenant, why });
    }
  }
  yield* refuseSiblings(context);
  if (head !== undefined) return;
  // A restored copy follows no primary, wherever its log ends.
  if (primary === null && (yield* call('peers', 'sourceAddresses')).length === 0) return;
  const targets = possibleTargets(row);
  const seal = yield* call('local', 'finalSeal');
  // A seal with neither a target nor an archive needs a later grant, which the log does not show.
  if (seal !== null && seal.epoch >= epoch && (seal.target !== undefined || seal.arbiter === 'archive')) {
    const { operationId, target } = seal;
    const isOwn =
      target === row.site || row.operation?.id === operationId || row.cancelled.includes(operationId);
    const wasProbed = targets.some(
      ({ site, sealEpoch }) => sealEpoch === seal.epoch && site === (target ?? site),
    );
    if (isOwn || wasProbed || (seal.arbiter === 'archive' && current.length > 0)) return;
    const why = `its log ends with the seal of a switchover to ${target === undefined ? 'an unknown site' : `site ${target}`}`;
    throw new ObError('OBS_ROLE_PRIMARY_UNKNOWN', { tenant, why });
  }
  if (primary === null || primary.epoch >= epoch) return;
  if (current.some(each => each.head.site === primary.site && isOfOwnPrimary(row, each.head))) return;
  const opener = row.openings.find(each => each.epoch === epoch)?.site;
  if (opener === row.site || opener === primary.site || targets.some(({ site }) => site === (opener ?? site)))
    return;
  const address = (yield* call('peers', 'followers')).find(({ site }) => site === opener)?.address;
  if (address === undefined) {
    const why = `it has seen epoch ${epoch}, but not the address of the site that opened it`;
    throw new ObError('OBS_ROLE_PRIMARY_UNKNOWN', { tenant, why });
  }
  yield* refuseServing(context, (yield* listen(context, () => describeSite(context, address))).found);
}

/**
 * True if the archived log ends where its newest epoch begins. A sealed site claims on behalf of a target
 * that lacks the archive.
 */
function isOnlyClaimed({ epoch, openings, log }: ChainHead): boolean {
  const start = openings.find(each => each.epoch === epoch);
  return openings.length > 1 && start !== undefined && log !== null && log.end.lsn <= start.cut.lsn;
}

/** Probes the primary's other standbys. A missing description is no evidence of a switchover (W15). */
export function* refuseSiblings(context: RoleContext): Procedure<void> {
  const row = context.row();
  const probed = [knownPrimary(row), ...possibleTargets(row)].map(each => each?.site);
  for (const { address } of row.siblings?.filter(({ site }) => !probed.includes(site)) ?? []) {
    const found = yield* findDescribed(context, () => probeSite(address));
    if (found !== null) refuseSuccessor(context, found);
  }
}

/**
 * A target that cancelled its switchover is an ordinary standby, unless it has since been primary or knows of
 * a newer primary.
 */
function refuseSuccessor(context: RoleContext, { address, description }: FoundSource): void {
  const { site, role, switchoverStatus: status, epoch, opened, fencedBy, undoing, primary } = description;
  const row = context.row();
  if (fencedBy !== null || epoch < row.epoch) return;
  const isStandby = role === 'STANDBY' && (status === 'NORMAL' || undoing !== null);
  const knowsNewer = primary !== null && primary.epoch > row.epoch && primary.site !== row.site;
  if (isStandby && !knowsNewer && (opened?.epoch ?? 0) < row.epoch) return;
  throw new ObError('OBS_ROLE_HEIR_ALIVE', { address, site, role, status, epoch });
}

/**
 * Repeats the search until the site responds or proves unreachable. It waits for a site that is electing a
 * leader, because a new leader that had recent contact with the last one serves without a restart check. One
 * broken connection is retried: a dying process then refuses connections, while one that breaks off again is
 * alive.
 */
function* listen<S extends Search>(context: RoleContext, search: () => Procedure<S>): Procedure<S> {
  const { fenceRetryMs } = context.settings;
  let mayBeDying = true;
  for (let leftMs = leaderAwaitedMs; ; leftMs -= fenceRetryMs) {
    const heard = yield* search();
    const { failure } = heard;
    if (failure === null) return heard;
    if (mayBeDying && (failure.code === 'OBS_PEER_BROKE_OFF' || wasReset(failure))) mayBeDying = false;
    else if (isSilence(failure)) return heard;
    else if (!isLeaderless(failure)) throw unclear(failure);
    else if (leftMs <= 0) return heard;
    yield* call('timer', 'sleep', fenceRetryMs);
  }
}

const unclear = (failure: ObError): ObError =>
  new ObError('OBS_ROLE_PRIMARY_UNCLEAR', { why: failure.message, advice: failure.hint }, failure);

/** Throws if the site responded, unless it was stopped by an epoch this site claimed but never opened. */
function* refuseServing(context: RoleContext, found: FoundSource | null): Procedure<void> {
  const row = context.row();
  if (found === null || found.description.epoch < row.epoch) return;
  const { site, role, epoch } = found.description;
  const stopping = stoppedBy(found.description, row.site);
  const neverOpened = stopping !== null && stopping !== row.opening?.epoch;
  if (neverOpened && (yield* call('archive', 'configured')) !== null) {
    const head = yield* call('archive', 'head');
    if (head.site === row.site && head.epoch === stopping) return;
  }
  throw new ObError('OBS_ROLE_PRIMARY_ALIVE', { address: found.address, site, role, epoch, evidence: '' });
}

/**
 * Returns the epoch that a site yielded to. If its log ended before that epoch, it is already the claimer's
 * standby.
 */
function stoppedBy(
  { role, switchoverStatus, epoch, openings, fencedBy }: SiteDescription,
  claimer: string,
): RoleEpoch | null {
  if (fencedBy !== null) return fencedBy.epoch;
  const isWaiting =
    role === 'STANDBY' &&
    switchoverStatus === 'NORMAL' &&
    openings.some(each => each.epoch === epoch && each.site === claimer);
  return isWaiting ? epoch : null;
}
