/**
 * F4: claims a failover's epoch in the site's own archive, and in the one that it has promised its primary.
 *
 * Unless the failover skips the archive, must never report an epoch that a promised archive lacks (W19).
 */
import type { LogPosition } from '../../base/log-access.ts';
import { type RoleEpoch, roleEpoch } from '../../base/scalars.ts';
import { blocksFailover, breaksPromise, isArchiveFailure } from '../archive-failure.ts';
import { notTriedYet } from '../fencing/late-fence.ts';
import type { ClaimAnswer, EpochClaim } from '../ports.ts';
import { briefError, call, type Procedure, type RoleContext } from '../procedure.ts';
import type { RoleOperation, RoleRow } from '../row.ts';
import { change, rowChanged } from '../transition.ts';
import { inspectArchive, isArchiveOptional, isLaterClaim } from './archived-log.ts';
import { skips } from './overrides.ts';

export interface FailoverClaim {
  readonly epoch: RoleEpoch;
  readonly detail: string;
  readonly lostTo: EpochClaim | null;
  /** The archive in which the claim failed, and the reason. */
  readonly unfenced: { readonly archive: string; readonly why: string } | null;
}

export function* claimForFailover(
  context: RoleContext,
  operation: RoleOperation,
  cut: LogPosition,
): Procedure<FailoverClaim> {
  const own = yield* claimOwnArchive(context, operation);
  if (own.lostTo !== null || skips(operation, 'archive')) return own;
  const archive = yield* promisedArchiveOf(context, operation);
  if (archive === undefined) return own;
  try {
    // A primary does not restart on an archive that has no chain of its tenant.
    const head = yield* inspectArchive(archive, false, false, false);
    if (head === null) return own;
    if (yield* isLaterClaim(context, head)) return { ...own, lostTo: head };
    const epoch = yield* epochAbove(context, operation, head, own.epoch);
    return yield* claimEpoch(context, operation, archive, epoch, claim =>
      call('archives', 'claim', archive, claim, cut, true),
    );
  } catch (error) {
    throw isArchiveFailure(error) ? breaksPromise(error, context.row().tenant) : error;
  }
}

/** Leaves the claim to `late-fence.ts`. */
export function* claimLater(context: RoleContext): Procedure<FailoverClaim> {
  const epoch = nextEpoch(context.row());
  const known = yield* call('archives', 'list');
  const archive = known.find(({ isConfigured, isPaired }) => isConfigured || isPaired)?.name;
  if (archive === undefined)
    return { epoch, detail: `epoch ${epoch}, no archive`, lostTo: null, unfenced: null };
  const detail = `epoch ${epoch}, to be claimed in ${archive} after the promotion`;
  return { epoch, detail, lostTo: null, unfenced: { archive, why: notTriedYet } };
}

const nextEpoch = ({ epoch, ceded }: RoleRow): RoleEpoch => roleEpoch(Math.max(epoch, ceded) + 1);

/** An interrupted failover may be older than the promise. */
export function* promisedArchiveOf(
  context: RoleContext,
  { promisedArchive }: RoleOperation,
): Procedure<string | undefined> {
  if (promisedArchive !== undefined) return promisedArchive;
  if (isArchiveOptional(context)) return undefined;
  const configured = yield* call('archive', 'configured');
  return (yield* call('archives', 'list')).find(({ name, isPromised }) => isPromised && name !== configured)
    ?.name;
}

function* claimOwnArchive(context: RoleContext, operation: RoleOperation): Procedure<FailoverClaim> {
  const { tenant } = context.row();
  const next = nextEpoch(context.row());
  const archive = yield* call('archive', 'configured');
  if (archive === null)
    return { epoch: next, detail: `epoch ${next}, no archive`, lostTo: null, unfenced: null };
  const isExpected = (yield* call('archives', 'list')).some(each => each.name === archive && each.isExpected);
  const isOptional = isArchiveOptional(context);
  // The highest epoch that this failover has tried to claim. The claim may be stored although it failed.
  let epoch = next;
  try {
    // Read first: a read-only archive still shows the epoch that the failover must open above.
    const head = yield* inspectArchive(archive, isExpected, false, isOptional);
    if (head !== null && !operation.forced && (yield* isLaterClaim(context, head)))
      return { epoch, detail: '', lostTo: head, unfenced: null };
    if (head !== null) epoch = yield* epochAbove(context, operation, head, epoch);
    const first = epoch;
    return yield* claimEpoch(context, operation, archive, first, claim => {
      ({ epoch } = claim);
      return epoch === first
        ? call('archive', 'claim', claim, head === null, isOptional)
        : call('archive', 'claim', claim);
    });
  } catch (error) {
    if (!isArchiveFailure(error)) throw error;
    if (!skips(operation, 'archive') && !isOptional) throw blocksFailover(error, tenant);
    const why = briefError(error);
    const detail = `epoch ${epoch}; archive ${archive} was not fenced, and will be when it is usable again: ${why}`;
    return { epoch, detail, lostTo: null, unfenced: { archive, why } };
  }
}

/** Claims `least`, or a higher epoch where the failover may overrule a claim or must skip epochs. */
function* claimEpoch(
  context: RoleContext,
  operation: RoleOperation,
  archive: string,
  least: RoleEpoch,
  store: (claim: EpochClaim) => Procedure<ClaimAnswer>,
): Procedure<FailoverClaim> {
  const { site } = context.row();
  let epoch = least;
  let answer = yield* store({ epoch, site, operationId: operation.id });
  if (answer.kind === 'lost' && overrules(operation, answer.to, site)) {
    epoch = yield* epochAbove(context, operation, answer.to, epoch);
    answer = yield* store({ epoch, site, operationId: operation.id });
  }
  // Rivals compete for the next epoch, so a higher one is claimed only after that has been won.
  if (answer.kind === 'claimed' && operation.leastEpoch !== undefined && epoch < operation.leastEpoch) {
    const claim = { epoch: operation.leastEpoch, site, operationId: operation.id };
    epoch = yield* epochAbove(context, operation, claim, epoch);
    answer = yield* store(claim);
  }
  const lostTo = answer.kind === 'lost' ? answer.to : null;
  return { epoch, detail: `epoch ${epoch} claimed in ${archive}`, lostTo, unfenced: null };
}

/** An earlier claim of this site belongs to a cancelled operation. A forced failover overrules any claim. */
const overrules = (operation: RoleOperation, claim: EpochClaim, site: string): boolean =>
  operation.forced || claim.site === site;

/**
 * The epoch to claim after `head`: at least `least`. A higher one is stored before it is claimed. Otherwise a
 * resumed failover that cannot read the archive would open below its own claim, and be fenced by it.
 */
function* epochAbove(
  context: RoleContext,
  operation: RoleOperation,
  head: EpochClaim,
  least: RoleEpoch,
): Procedure<RoleEpoch> {
  const { site } = context.row();
  const isOwn = head.site === site && head.operationId === operation.id;
  const epoch = roleEpoch(head.epoch + (isOwn ? 0 : 1));
  if (epoch <= least || !overrules(operation, head, site)) return least;
  yield* change(
    context,
    row => {
      if (row.operation?.id !== operation.id || row.step !== 'F4') throw rowChanged(row);
    },
    row => ({ ...row, ceded: roleEpoch(Math.max(row.ceded, epoch - 1)) }),
  );
  return epoch;
}
