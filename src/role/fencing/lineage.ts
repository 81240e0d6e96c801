/**
 * Recovers a standby's list of epoch starts. The standby drops the list when it learns of an epoch and cannot
 * tell whether its log passed that epoch's start, because the response was lost or the new log arrived first.
 * Without the list, its own failover could not report the fork point, and a primary restored from an older
 * copy would not recognise it as its standby.
 *
 * Must never accept a list from the source unverified. The local log must contain a position, checksum
 * included, that was written in the list's last epoch; a log that diverged earlier cannot (W6).
 */
import { isObError } from '../../base/errors.ts';
import type { LogPosition } from '../../base/log-access.ts';
import { pause, searches } from './primary-search.ts';
import { call, type Procedure, type RoleContext } from '../procedure.ts';
import type { EpochStart, RoleRow } from '../row.ts';
import { describeSource } from '../switchover/seal-search.ts';
import { change, rowChanged } from '../transition.ts';

/** The epochs of a source's log, and that log's end when it reported them. */
interface Lineage {
  readonly openings: readonly EpochStart[];
  readonly end: LogPosition;
}

/** True for a standby with no role change that does not know where its epoch began. */
export const lacksLineage = (row: RoleRow): boolean =>
  searches(row) && !row.openings.some(({ epoch }) => epoch === row.epoch);

/** Retries with backoff for as long as the list is missing. */
export function* recoverLineage(context: RoleContext): Procedure<undefined> {
  // A reply is kept until the local log reaches its end, since a busy standby always lags behind the newest
  // one.
  let awaited: Lineage | null = null;
  for (let tries = 1; lacksLineage(context.row()); tries += 1) {
    try {
      if (awaited === null || !reachesEpoch(awaited, context.row())) awaited = yield* askLineage(context);
      if (awaited !== null && (yield* call('local', 'observe')).end.lsn >= awaited.end.lsn) {
        const told = awaited;
        awaited = null;
        if (yield* call('local', 'holds', told.end)) return yield* adopt(context, told);
      }
    } catch (error) {
      if (!isObError(error)) throw error;
    }
    yield* pause(context, tries);
  }
}

/** True if the lineage's end was written under the row's epoch. */
function reachesEpoch({ openings, end }: Lineage, row: RoleRow): boolean {
  const last = openings.at(-1);
  return last?.epoch === row.epoch && end.lsn > last.cut.lsn;
}

function* askLineage(context: RoleContext): Procedure<Lineage | null> {
  const { found } = yield* describeSource(context);
  // A fenced site lists the epochs of the history that superseded it.
  if (found?.description.fencedBy === null && reachesEpoch(found.description, context.row())) {
    return found.description;
  }
  if ((yield* call('archive', 'configured')) === null) return null;
  const { openings, log } = yield* call('archive', 'head');
  return log === null ? null : { openings, end: log.end };
}

function* adopt(context: RoleContext, told: Lineage): Procedure<undefined> {
  yield* change(
    context,
    row => {
      if (!lacksLineage(row) || !reachesEpoch(told, row)) throw rowChanged(row);
    },
    row => ({ ...row, openings: told.openings }),
  );
}
