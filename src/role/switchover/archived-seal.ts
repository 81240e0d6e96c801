/**
 * Lets the target of a switchover go on without its link to the sealed site. That site has archived its log,
 * and then the seal or the target's claim, which says all that its lost response would have said (W46).
 *
 * Must never take a claim for a grant unless the log ends with this switchover's seal.
 */
import { must } from '../../base/assert.ts';
import { isObError, ObError } from '../../base/errors.ts';
import type { LogPosition } from '../../base/log-access.ts';
import type { RoleEpoch } from '../../base/scalars.ts';
import type { ChainHead } from '../ports.ts';
import { call, type Procedure, type RoleContext } from '../procedure.ts';
import type { RoleRow, SealRecord } from '../row.ts';
import { advance, current } from '../transition.ts';

/** Where the next epoch starts, if the archive's newest claim gives it to this site and it has no log. */
function unopenedStart({ epoch, site, openings, log }: ChainHead, row: RoleRow): LogPosition | null {
  const cut = openings.find(each => each.epoch === epoch)?.cut;
  const isNext = epoch === row.epoch + 1 && site === row.site;
  return isNext && cut !== undefined && cut.lsn === log?.end.lsn ? cut : null;
}

/**
 * The epoch that a standby learns from an archive. The claim that its primary has made for this standby's own
 * switchover shows none: it would cancel the switchover, and leave an epoch that no site has opened.
 */
export function epochShownBy(head: ChainHead, row: RoleRow): RoleEpoch {
  const isOwn = [row.operation?.id, ...row.cancelled].some(id => id === head.operationId);
  return isOwn && unopenedStart(head, row) !== null ? row.epoch : head.epoch;
}

/** The seal of this site's own undecided switchover, if an archive has the whole log up to it. */
export function* findArchivedSeal(context: RoleContext, row: RoleRow): Procedure<SealRecord | null> {
  const { promisedIn } = current(row).operation;
  for (const { name } of yield* call('archives', 'list')) {
    try {
      const seal = yield* sealIn(context, row, name);
      if (seal !== null) return { ...seal, ...(promisedIn && { promisedIn }) };
    } catch (error) {
      if (!isObError(error)) throw error;
    }
  }
  return null;
}

function* sealIn(context: RoleContext, row: RoleRow, archiveName: string): Procedure<SealRecord | null> {
  const { id: operationId, peer } = current(row).operation;
  const { epoch, site } = row;
  const head = yield* call('archives', 'inspect', archiveName);
  // A target that has this archive claims its epoch itself, unless it has promised.
  if (head.epoch === epoch && (yield* call('archive', 'configured')) === archiveName) {
    const seal = yield* call('archive', 'sealed');
    return seal?.operationId === operationId && seal.epoch === epoch ? seal : null;
  }
  const position = head.operationId === operationId ? unopenedStart(head, row) : null;
  if (position === null || peer === null) return null;
  const target = { site, address: context.settings.address };
  return { operationId, epoch, site: peer.site, position, arbiter: 'network', archiveName, target };
}

/** Copies the log up to the seal, and ends T1 if the switchover still waits for its response. */
export function* takeArchivedSeal(context: RoleContext, row: RoleRow, seal: SealRecord): Procedure<void> {
  const { operation, step } = current(row);
  const archive = must(seal.archiveName, 'archive of the seal');
  yield* call('local', 'stopPulling');
  try {
    yield* call('archives', 'copyLog', archive, seal.position.scn);
  } finally {
    yield* call('local', 'startPulling');
  }
  if ((yield* call('local', 'finalSeal'))?.operationId !== seal.operationId) {
    const { end } = yield* call('local', 'observe');
    throw new ObError('OBS_ROLE_SEAL_MISMATCH', { at: end.lsn, end: seal.position.lsn });
  }
  if (step !== 'T1') return;
  const detail = `sealed at LSN ${seal.position.lsn} by ${seal.site}, as archive ${archive} shows`;
  yield* advance(context, row, 'O3', each => ({ ...each, operation: { ...operation, seal } }), detail);
}
