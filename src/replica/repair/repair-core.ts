/**
 * Decides whether a copy from another site or an archive may replace the damaged files of a site's only
 * replica. Pure.
 *
 * Must never lose a commit that this site has acknowledged or confirmed, and never gives a primary any log
 * but its own (D9). A repair changes no role row, so it cannot create a primary.
 */
import type { LogPosition } from '../../base/log-access.ts';
import { type RoleEpoch, scnUnlimited } from '../../base/scalars.ts';
import { samePosition } from '../../codec/clog.ts';
import { decidedOrder, holdsWrites, isUnfinished, type RoleRow } from '../../role/row.ts';

/** What the sys tenant and the remaining files say about the damaged replica. */
export interface DamagedReplica {
  readonly row: RoleRow;
  readonly delayMs: number;
  /** The end in its cold record, if that stands (Z1). */
  readonly coldEnd: LogPosition | null;
  /** The LSN in its checkpoint record, or 0 if that is unreadable. */
  readonly checkpointLsn: number;
}

export interface RepairCopy {
  /** `source`: the site that a standby follows. It had sent all that the standby has confirmed. */
  readonly origin: 'source' | 'site' | 'archive';
  readonly end: LogPosition;
  readonly epoch: RoleEpoch;
}

/** The replica's own log, if it is whole, and how it relates to the copy's. */
export interface OwnLog {
  readonly end: LogPosition;
  /** `unknown`: one log ends before the other begins, and their proposal histories agree. */
  readonly relation: 'includes-copy' | 'prefix-of-copy' | 'unknown' | 'diverged';
}

export type RepairVerdict =
  /** The copy and the rest of the replica's own log give the database. The log stays. */
  | { readonly kind: 'database' }
  | { readonly kind: 'database-and-log'; readonly accessMode: 'APPEND' | 'RAW_WRITE' }
  | { readonly kind: 'refused'; readonly why: string };

export type Approval = Exclude<RepairVerdict, { kind: 'refused' }>;

export const lacksLog = 'the copy lacks log that this replica had';

const refused = (why: string): RepairVerdict => ({ kind: 'refused', why });

const isPrimary = (row: RoleRow): boolean => holdsWrites(row) || decidedOrder(row) !== undefined;

export class RepairCase {
  /** A log that ends before this LSN has lost something. */
  readonly leastLsn: number;
  readonly #replica: DamagedReplica;
  /** Where the log ended, if that is known without it. */
  readonly #provenEnd: LogPosition | null;

  constructor(replica: DamagedReplica) {
    const { row, coldEnd, checkpointLsn } = replica;
    // A primary that took a cold tenant has acknowledged nothing until it has opened its log.
    const isUnopened = row.unopened !== undefined && holdsWrites(row);
    this.#replica = replica;
    this.#provenEnd = coldEnd ?? (isUnopened ? (row.opening?.cut ?? null) : null);
    this.leastLsn = Math.max(checkpointLsn, this.#provenEnd?.lsn ?? 0);
  }

  /** Why no copy can help, or null. */
  obstacle(hasLog: boolean): string | null {
    const { row, delayMs } = this.#replica;
    if (isPrimary(row))
      return hasLog || this.#provenEnd !== null
        ? null
        : 'the log of this primary is lost, and may have had commits that no copy has';
    if (isUnfinished(row)) return 'a role change is unfinished';
    // A repaired database has applied all of its log.
    const holdsBack = delayMs > 0 || row.recoveryUntilScn !== scnUnlimited || row.group !== undefined;
    return holdsBack ? 'this standby holds log back for a delay, a recovery target or its group' : null;
  }

  judge(copy: RepairCopy, found: OwnLog | null): RepairVerdict {
    const { row } = this.#replica;
    const log = found !== null && found.end.lsn >= this.leastLsn ? found : null;
    const obstacle = this.obstacle(log !== null);
    if (obstacle !== null) return refused(obstacle);
    if (log?.relation === 'includes-copy') return { kind: 'database' };
    if (found?.relation === 'diverged') return refused('the copy has another history');
    if (copy.end.lsn < (log?.end.lsn ?? this.leastLsn)) return refused(lacksLog);
    if (log === null && this.#provenEnd !== null && samePosition(copy.end, this.#provenEnd)) {
      const isOpen = holdsWrites(row) && row.unopened === undefined;
      return { kind: 'database-and-log', accessMode: isOpen ? 'APPEND' : 'RAW_WRITE' };
    }
    if (isPrimary(row) || row.fenced !== null || row.sealed !== null || row.handover !== undefined)
      return refused('the copy does not end where this log did');
    // An older epoch may have log that a failover abandoned, and the row would not record a newer one.
    if (copy.epoch !== row.epoch) return refused('the copy is of another epoch');
    if (log === null && row.protection !== undefined && copy.origin !== 'source')
      return refused('only its primary has all the log that this protected standby may have confirmed');
    return { kind: 'database-and-log', accessMode: 'RAW_WRITE' };
  }
}
