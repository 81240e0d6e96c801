/**
 * Fencing: what a site does when it learns of an epoch higher than its own.
 *
 * Must never let a superseded primary accept another write (W6), or clear the fenced mark before the local
 * log is known to be a prefix of the newer history.
 */
import { isObError, ObError } from '../../base/errors.ts';
import type { LogPosition } from '../../base/log-access.ts';
import type { RoleEpoch } from '../../base/scalars.ts';
import { archiveLoss } from '../failover/archived-loss.ts';
import { call, type EpochSign, type Procedure, type RoleContext } from '../procedure.ts';
import {
  type ArchivedSeal,
  decidedOrder,
  type EpochStart,
  type FencedRecord,
  forkFromOwn,
  forkPoint,
  handedTo,
  holdsWrites,
  isFailingOver,
  type LogSuffix,
  type LossCertificate,
  learnedOpenings,
  type PassedOver,
  type RoleRow,
  type SealRecord,
  type SiteAddress,
  supersedes,
  withCancelled,
} from '../row.ts';
import { withPromiseOn } from '../switchover/seal-promise.ts';
import { describePeer, describeSource } from '../switchover/seal-search.ts';
import { change, load, rowChanged } from '../transition.ts';
import { withStopped } from './late-fence.ts';
import { archivedSealOf, findClaimant } from './seal-claimant.ts';

/** True if this site wrote its epoch's history, so its log may hold entries that a newer primary lacks. */
export const wroteHistory = (row: RoleRow): boolean =>
  row.fenced === null &&
  (holdsWrites(row) ||
    row.sealed !== null ||
    row.operation?.kind === 'to-standby' ||
    row.operation?.kind === 'reopen');

/** True if the sign obliges this site to stop at once. The core checks this before any effect. */
export const mustStop = (row: RoleRow, sign: EpochSign): boolean =>
  supersedes(sign, row) &&
  (holdsWrites(row) || (wroteHistory(row) && sign.certainty === 'opened' && !mayEchoGrant(row, sign)));

/** Any standby may have read the claim that this site has stored for its target, which may never open. */
const mayEchoGrant = ({ sealed }: RoleRow, { epoch, isReport }: EpochSign): boolean =>
  isReport === true && sealed?.promisedIn !== undefined && epoch === sealed.epoch + 1;

/** Handles a newer epoch: a primary stops, and a standby records the epoch. Returns the resulting row. */
export function* heedEpoch(context: RoleContext, seen: EpochSign): Procedure<RoleRow> {
  if (holdsWrites(context.row()) && supersedes(seen, context.row())) {
    yield* call('local', 'refuseWrites', `epoch ${seen.epoch} of site ${seen.site}`);
  }
  // The order may be carried out during any step below, and its echo would then look like a rival's epoch.
  const isOrdered = decidedOrder(context.row())?.epoch === seen.epoch && !holdsWrites(context.row());
  // Read the log's end first, before any log of the newer epoch can arrive.
  const { end } = yield* call('local', 'observe');
  if (isOrdered && namesNoRival(yield* completeSign(context, seen), context.row())) return context.row();
  const row = yield* load(context);
  if (!supersedes(seen, row) && row.fenced === null) return row;
  const sign = yield* completeSign(context, seen);
  if (row.fenced !== null) return yield* completeFence(context, sign);
  if (holdsWrites(row)) return yield* fence(context, sign);
  if (sign.certainty === 'claimed') return row;
  if (yield* isOwnClaim(context, sign)) return row;
  if (!wroteHistory(row)) return yield* followEpoch(context, sign, end);
  return yield* settleSealed(context, sign);
}

const namesNoRival = ({ epoch, openings }: EpochSign, { site }: RoleRow): boolean =>
  openings.every(each => each.epoch !== epoch || each.site === site);

/** True if the sign only echoes the claim of this site's own failover, under which no site has opened yet. */
function* isOwnClaim(context: RoleContext, sign: EpochSign): Procedure<boolean> {
  const { epoch, openings } = sign;
  const { operation, step, site } = context.row();
  // A primary that has returned may already have given the tenant away for this site's order.
  if (decidedOrder(context.row())?.epoch === epoch) return namesNoRival(sign, context.row());
  if (operation?.kind !== 'activate' || step !== 'F4') return false;
  if (!openings.some(each => each.epoch === epoch && each.site === site)) return false;
  return (yield* call('archive', 'configured')) !== null;
}

/** Asks the newer primary for its epoch starts if the sign lacks them. */
function* completeSign(context: RoleContext, sign: EpochSign): Procedure<EpochSign> {
  if (sign.openings.length > 0) return sign;
  try {
    if (sign.address === null) {
      const { found } = yield* describeSource(context);
      if (found === null || found.description.epoch < sign.epoch) return sign;
      const { address, description } = found;
      return { ...sign, site: description.site, address, openings: description.openings };
    }
    const { openings, epoch } = yield* describePeer(context, sign.address);
    return epoch < sign.epoch ? sign : { ...sign, openings };
  } catch (error) {
    if (isObError(error)) return sign;
    throw error;
  }
}

/** Ends this site's history in favour of a newer epoch. The caller must have stopped writes. */
export function* fence(
  context: RoleContext,
  sign: EpochSign,
  heir: SiteAddress | null = null,
): Procedure<RoleRow> {
  const by = yield* openerOf(context, sign);
  yield* change(
    context,
    row => {
      if (row.fenced === null && !supersedes(sign, row)) throw rowChanged(row);
    },
    row => ({
      ...row,
      role: 'STANDBY',
      switchoverStatus: 'NORMAL',
      epoch: sign.epoch,
      openings: openingsWith(row, sign),
      operation: null,
      step: null,
      sealed: null,
      // A failover stops recovery at the log's end until it opens. This one never will.
      ...(row.operation?.kind === 'activate' && { recoveryUntilScn: row.operation.previousRecoveryUntilScn }),
      cancelled: row.operation === null ? row.cancelled : withCancelled(row, row.operation.id),
      // Another sign may have fenced the site since this one was checked.
      fenced:
        row.fenced === null
          ? { ...fencedRecord(context, row, sign), by, ...(heir && { heir }) }
          : { ...row.fenced, by: correctedOpener(row.fenced.by, sign, row.site) },
    }),
  );
  return yield* completeFence(context, sign);
}

/** The site that opened the sign's epoch. The sign itself may come from one of its standbys. */
function* openerOf(
  context: RoleContext,
  { epoch, site, address, openings }: EpochSign,
): Procedure<FencedRecord['by']> {
  const opener = openings.find(each => each.epoch === epoch)?.site;
  if (opener === site || (opener === undefined && address === null)) return { epoch, site, address };
  try {
    const primary = address === null ? null : (yield* describePeer(context, address)).primary;
    if (primary?.epoch === epoch) return primary;
  } catch (error) {
    if (!isObError(error)) throw error;
  }
  return opener === undefined ? { epoch, site, address } : { epoch, site: opener, address: null };
}

/** A standby that knew only the epoch may be on record as its opener, until a sign names the real one. */
function correctedOpener(by: FencedRecord['by'], sign: EpochSign | null, own: string): FencedRecord['by'] {
  const site = sign?.openings.find(({ epoch }) => epoch === by.epoch)?.site ?? by.site;
  if (sign?.epoch !== by.epoch || site === by.site || site === own) return by;
  return { epoch: by.epoch, site, address: site === sign.site ? sign.address : null };
}

/** Every login reports these starts with the epoch, so a site that only claimed it recognises its claim. */
const openingsWith = ({ openings }: RoleRow, sign: EpochSign): readonly EpochStart[] =>
  sign.openings.length === 0 ? openings : learnedOpenings(openings, sign.openings, sign.epoch);

const fencedRecord = (context: RoleContext, row: RoleRow, sign: EpochSign): Omit<FencedRecord, 'by'> => ({
  ownEpoch: row.opening?.epoch ?? row.epoch,
  cut: forkFromOwn(row, sign.openings),
  heir: handedTo(row, sign.site),
  suffix: null,
  time: context.now(),
});

/** Completes fencing. Reruns at every start of a fenced site, and on new information about the fork point. */
export function* completeFence(context: RoleContext, sign: EpochSign | null): Procedure<RoleRow> {
  let row = context.row();
  if (row.fenced === null) return row;
  yield* call('local', 'demote');
  const before = yield* call('local', 'observe');
  yield* call('local', 'changeMode', 'RAW_WRITE', before.end.scn);
  const parted = sign === null ? null : yield* startInOwn(context, row, sign.openings);
  const { fenced } = row;
  const { suffix: counted, cut: known } = fenced;
  // An epoch that was claimed but never opened has no log, so the next one may have kept more of this log.
  if (counted !== null && (parted === null || known === null || parted.lsn <= known.lsn)) return row;
  const cut = parted ?? known ?? (sign === null ? null : forkFromOwn(row, sign.openings));
  if (cut === null) return row;
  const { end } = yield* call('local', 'observe');
  const suffix: LogSuffix =
    end.lsn <= cut.lsn ? { transactions: 0, end } : yield* call('local', 'countSuffix', cut);
  // The first newer epoch starts at the fork point. The log before it is common history.
  const prefix = end.lsn < cut.lsn || (end.lsn === cut.lsn && end.checksum === cut.checksum);
  if (prefix) yield* takeNewerAsSource(context, row.fenced.by, sign);
  row = yield* change(
    context,
    each => {
      if (each.fenced === null) throw rowChanged(each);
    },
    each =>
      each.fenced === null
        ? each
        : {
            ...each,
            epoch: sign !== null && sign.epoch > each.epoch ? sign.epoch : each.epoch,
            // A log that ends at or before the fork point has nothing that the new primary lacks, so this is
            // an ordinary standby.
            openings:
              sign === null ? each.openings : learnedOpenings(each.openings, sign.openings, sign.epoch),
            fenced: prefix
              ? null
              : { ...each.fenced, by: correctedOpener(each.fenced.by, sign, each.site), cut, suffix },
          },
  );
  yield* reportSuffix(context, row, suffix, sign);
  yield* archiveLoss(context, fenced, cut, suffix);
  return row;
}

/**
 * Makes the newer primary the source. A sign from an archive names only the site, so its address comes from
 * the list of downstream standbys. Failing that, this site's earlier source leads to it.
 *
 * The core starts the pull when the fence is cleared. If log arrived before that, a rerun after a crash or a
 * failed write would count the newer primary's commits as this site's lost ones (W4).
 */
function* takeNewerAsSource(context: RoleContext, by: SiteAddress, sign: EpochSign | null): Procedure<void> {
  let address = sign?.address ?? by.address;
  if (address === null) {
    const { site } = sign ?? by;
    const followers = yield* call('peers', 'followers');
    address = followers.find(each => each.site === site)?.address ?? null;
  }
  // A concurrent run may have cleared the fence, and its pull must go on.
  if (context.row().fenced === null) return;
  yield* call('local', 'stopPulling');
  if (address !== null) yield* call('local', 'setSource', address);
}

/**
 * Returns the last epoch start that another site opened on log that this site wrote. The histories forked
 * there, whatever either knows about earlier epochs.
 */
function* startInOwn(
  context: RoleContext,
  { opening, site }: RoleRow,
  theirs: readonly EpochStart[],
): Procedure<LogPosition | null> {
  if (opening === null) return null;
  let last: LogPosition | null = null;
  for (const { site: opener, epoch, cut } of theirs) {
    if (opener === site || epoch < opening.epoch || cut.lsn < (last ?? opening.cut).lsn) continue;
    if (yield* call('local', 'holds', cut)) last = cut;
  }
  return last;
}

/** Reports the suffix for the new primary's certificate. Failures are ignored, as that site also asks. */
function* reportSuffix(
  context: RoleContext,
  row: RoleRow,
  suffix: LogSuffix,
  sign: EpochSign | null,
): Procedure<void> {
  const by = row.fenced?.by ?? sign;
  const address = by?.address ?? null;
  // A switchover target has all of this log and possibly more, so only its count is valid.
  if (by === null || address === null || (row.fenced?.heir ?? null) !== null) return;
  try {
    yield* call('peers', 'control', address, {
      op: 'report-suffix',
      epoch: by.epoch,
      ownEpoch: row.fenced?.ownEpoch ?? row.opening?.epoch ?? row.epoch,
      site: row.site,
      suffix,
    });
  } catch (error) {
    if (!isObError(error)) throw error;
  }
}

/** Records the newest epoch at a standby, and cancels any promotion in progress on the older history. */
function* followEpoch(context: RoleContext, sign: EpochSign, end: LogPosition): Procedure<RoleRow> {
  return yield* change(
    context,
    row => {
      if (holdsWrites(row)) throw rowChanged(row);
    },
    row => {
      if (row.epoch >= sign.epoch) return row;
      const { operation } = row;
      const cut = forkPoint(sign.openings, row.epoch);
      // A longer log may have forked there, so its list stays empty until `recoverLineage` verifies one.
      const ahead = cut === null || end.lsn > cut.lsn;
      const openings = ahead ? [] : learnedOpenings(row.openings, sign.openings, sign.epoch);
      const seen = { ...row, openings, epoch: sign.epoch };
      if (operation === null || operation.kind === 'undo' || operation.kind === 'undo-activate') return seen;
      const cancelled = withCancelled(row, operation.id);
      if (operation.kind === 'activate') {
        return { ...seen, cancelled, operation: { ...operation, kind: 'undo-activate' }, step: 'V1' };
      }
      return { ...seen, cancelled, switchoverStatus: 'NORMAL', operation: null, step: null };
    },
  );
}

/** Handles a newer epoch at a sealed primary: either a site opened on its seal, or a failover bypassed it. */
function* settleSealed(context: RoleContext, sign: EpochSign): Procedure<RoleRow> {
  const { sealed, opening, epoch } = context.row();
  if (sign.epoch === epoch) {
    return supersedes(sign, context.row()) ? yield* fenceSealed(context, sign) : context.row();
  }
  const cut = forkPoint(sign.openings, sealed?.epoch ?? opening?.epoch ?? epoch);
  const continued =
    cut !== null &&
    sealed !== null &&
    cut.lsn === sealed.position.lsn &&
    cut.checksum === sealed.position.checksum;
  const isPastPromise = sealed !== null && isTargetPastPromise(sealed, sign);
  // A target that has failed over sends no request to follow it.
  if (continued && isPastPromise && sign.address !== null) {
    yield* call('local', 'demote');
    yield* call('local', 'follow', sign.address);
  }
  if (continued) return yield* releaseSeal(context, sign, archivedSealOf(context.row()));
  if (cut === null && !isPastPromise) return context.row();
  return yield* fenceSealed(context, sign);
}

/** The target has left the epoch in which it promised, so this site must not keep the seal and rely on it. */
const isTargetPastPromise = ({ promisedIn, target, epoch }: SealRecord, sign: EpochSign): boolean =>
  promisedIn !== undefined && sign.site === target?.site && sign.epoch > epoch + 1;

function* fenceSealed(context: RoleContext, sign: EpochSign): Procedure<RoleRow> {
  const seal = archivedSealOf(context.row());
  return yield* fence(context, sign, seal === null ? null : yield* findClaimant(context, seal, sign));
}

/** True if this site is already a standby in that epoch, and has a role change of its own under way. */
export const hasRoleChangeIn = (row: RoleRow, epoch: RoleEpoch): boolean =>
  row.epoch >= epoch && row.operation !== null && !wroteHistory(row);

/** Makes this site an ordinary standby, because the new primary continues exactly at its seal. */
export function* releaseSeal(
  context: RoleContext,
  sign: EpochSign,
  archivedSeal: ArchivedSeal | null = null,
): Procedure<RoleRow> {
  return yield* change(
    context,
    row => {
      // Only its own rollback may end a later role change, because that also restores the log and its pull.
      if (holdsWrites(row) || isFailingOver(row) || hasRoleChangeIn(row, sign.epoch)) throw rowChanged(row);
    },
    row => ({
      ...row,
      role: 'STANDBY',
      switchoverStatus: 'NORMAL',
      epoch: sign.epoch > row.epoch ? sign.epoch : row.epoch,
      openings: learnedOpenings(row.openings, sign.openings, sign.epoch),
      primary: successorOf(row, sign),
      passedOver: passedOverBy(row, sign),
      ...(archivedSeal && { archivedSeal }),
      ...(row.sealed && isOpenedByTarget(row.sealed, sign) && withPromiseOn(row.sealed, row)),
      ...(mayEchoGrant(row, sign) && { promisedEpoch: sign.epoch }),
      sealed: null,
      operation: null,
      step: null,
    }),
  );
}

const isOpenedByTarget = ({ epoch, target }: SealRecord, sign: EpochSign): boolean =>
  sign.epoch === epoch + 1 &&
  sign.openings.some(each => each.epoch === sign.epoch && each.site === target?.site);

/** Returns the site that had the right to open on the seal, if another site's failover opened there. */
function passedOverBy({ sealed, passedOver }: RoleRow, sign: EpochSign): PassedOver | null {
  if (sealed === null || sealed.target === null) return passedOver ?? null;
  const opener = sign.openings.find(({ epoch }) => epoch > sealed.epoch)?.site;
  return opener === sealed.target.site ? null : { ...sealed.target, sealEpoch: sealed.epoch };
}

/** Returns the site that opened on the seal, needed until this site follows it. `sign` may be relayed. */
function successorOf({ primary, sealed }: RoleRow, sign: EpochSign): RoleRow['primary'] {
  const site = sign.openings.at(-1)?.site ?? sealed?.target?.site;
  const known = [sign, sealed?.target].find(each => each?.site === site);
  return site === undefined ? primary : { epoch: sign.epoch, site, address: known?.address ?? null };
}

/** Makes the loss certificate of that failover exact, and ends the notices. A repeat changes nothing. */
export function* completeCertificate(
  context: RoleContext,
  newEpoch: RoleEpoch,
  suffix: LogSuffix | null,
  stoppedSite: string,
): Procedure<RoleRow> {
  const row = context.row();
  const certificate = row.certificate;
  if (certificate === null || certificate.newEpoch !== newEpoch) return row;
  if (row.unfenced === null && certificate.lostTransactions !== null) return row;
  return yield* change(
    context,
    each => {
      if (each.certificate?.newEpoch !== newEpoch) throw rowChanged(each);
    },
    each => ({
      ...withStopped(each, stoppedSite),
      unfenced: null,
      replaced: each.unfenced ?? each.replaced ?? null,
      certificate: each.certificate === null ? null : withSuffix(each.certificate, suffix),
    }),
  );
}

/**
 * Applies a fenced site's report to the failover that ended its history. The site may have been fenced by a
 * later epoch, because the site that failed over can have reopened since.
 */
export function* heedReport(
  context: RoleContext,
  report: {
    readonly epoch: RoleEpoch;
    readonly ownEpoch: RoleEpoch;
    readonly site: string;
    readonly suffix: LogSuffix;
  },
): Procedure<void> {
  const { certificate } = yield* load(context);
  if (certificate === null) return;
  const { oldEpoch, newEpoch } = certificate;
  if (report.epoch < newEpoch || report.ownEpoch < oldEpoch || report.ownEpoch > newEpoch) return;
  yield* completeCertificate(context, newEpoch, report.suffix, report.site);
}

const withSuffix = (certificate: LossCertificate, suffix: LogSuffix | null): LossCertificate =>
  suffix === null || certificate.lostTransactions !== null
    ? certificate
    : {
        ...certificate,
        lostTransactions: suffix.transactions,
        lostLsnEnd: suffix.end.lsn,
        lostScnEnd: suffix.end.scn,
      };

/** The error for a write while this site is fenced. */
export const staleEpoch = (row: RoleRow, sign: { epoch: RoleRow['epoch']; site: string }): ObError =>
  new ObError('OBS_ROLE_EPOCH_STALE', {
    tenant: row.tenant,
    mine: row.fenced?.ownEpoch ?? row.epoch,
    newer: sign.epoch,
    site: sign.site,
  });
