/**
 * Decides whether a copy from another site or an archive, or the intact part of its own log, may replace the
 * damaged files of a site's only replica. Pure.
 *
 * Must never discard intact log that the result could have had (D10), and never gives a primary any log but
 * its whole own (D9). A repair changes no role, so it cannot create a primary.
 */
import type { AccessMode, LogPosition } from '../../base/log-access.ts';
import { type RoleEpoch, scnUnlimited } from '../../base/scalars.ts';
import { samePosition } from '../../codec/clog.ts';
import type { LogRest } from '../../logstream/log-remains.ts';
import { isPrimaryAtRest } from '../../role/protection/record.ts';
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

/** A damaged log, read as far as it is intact after the end of a copy, or after its own base. */
export interface Salvage {
  readonly end: LogPosition;
  readonly rest: LogRest;
  /** The last group before `end` is intact in the damaged log, and the block after it is not missing. */
  readonly endsIntact: boolean;
  readonly isDiverged: boolean;
  /** Null if the meta image is lost. `intactLsn` is where the damage begins. */
  readonly stored: {
    readonly intactLsn: number;
    readonly durableLsn: number;
    readonly accessMode: AccessMode;
  } | null;
}

export type RepairVerdict =
  /** The copy and the rest of the replica's own log give the database. The log stays. */
  | { readonly kind: 'database' }
  | {
      readonly kind: 'log' | 'database-and-log';
      readonly accessMode: 'APPEND' | 'RAW_WRITE';
      /** The standby may have shown or confirmed log that the result lacks. */
      readonly losesLog: boolean;
    }
  | { readonly kind: 'refused'; readonly why: string };

export type Approval = Exclude<RepairVerdict, { kind: 'refused' }>;

const lacksLog = 'the copy lacks log that this replica had';

const refused = (why: string): RepairVerdict => ({ kind: 'refused', why });

const isPrimary = (row: RoleRow): boolean => holdsWrites(row) || decidedOrder(row) !== undefined;

/** Other sites rely on the exact end of its log. */
const isBound = (row: RoleRow): boolean =>
  isPrimary(row) || row.fenced !== null || row.sealed !== null || row.handover !== undefined;

const otherHistory = refused('the copy has another history');
const otherEpoch = refused('the copy is of another epoch');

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
    if (found?.relation === 'diverged') return otherHistory;
    if (copy.end.lsn < (log?.end.lsn ?? this.leastLsn)) return refused(lacksLog);
    const exact = log === null ? this.#atProvenEnd('database-and-log', copy.end) : null;
    if (exact !== null) return exact;
    if (isBound(row)) return refused('the copy does not end where this log did');
    // An older epoch may have log that a failover abandoned, and the row would not record a newer one.
    if (copy.epoch !== row.epoch) return otherEpoch;
    const losesLog = log === null && copy.origin !== 'source';
    if (losesLog && row.protection !== undefined)
      return refused('only its primary has all the log that this protected standby may have confirmed');
    return { kind: 'database-and-log', accessMode: 'RAW_WRITE', losesLog };
  }

  /** Without a copy, the database stays and only the log is replaced. */
  judgeSalvage(copy: RepairCopy | null, salvage: Salvage): RepairVerdict {
    const { row } = this.#replica;
    const { end, rest, stored } = salvage;
    const kind = copy === null ? 'log' : 'database-and-log';
    const obstacle = copy === null ? null : this.obstacle(true);
    if (obstacle !== null) return refused(obstacle);
    if (salvage.isDiverged) return otherHistory;
    if (end.lsn < Math.max(this.leastLsn, stored?.intactLsn ?? 0))
      return refused(copy === null ? 'it ends before the database' : lacksLog);
    const exact = this.#atProvenEnd(kind, end);
    if (exact !== null) return exact;
    if (copy !== null && copy.epoch !== row.epoch) return otherEpoch;
    const hasDurable = end.lsn >= (stored?.durableLsn ?? 0);
    const isWhole = stored !== null && hasDurable && rest === 'nothing';
    // The last second's writes have no proof, so zeros that follow damage may have been commits.
    if (isPrimaryAtRest(row) && stored?.accessMode === 'APPEND' && isWhole && salvage.endsIntact)
      return { kind, accessMode: 'APPEND', losesLog: false };
    if (isBound(row) || isUnfinished(row))
      return refused(`it is intact up to LSN ${end.lsn}, but this site may have acknowledged more`);
    const losesLog = copy?.origin === 'source' ? !hasDurable : !(isWhole && salvage.endsIntact);
    // The other members may have applied log that is newer than what this one would keep.
    if (losesLog && row.group !== undefined) return refused('a member of a group cannot give up log');
    return { kind, accessMode: 'RAW_WRITE', losesLog };
  }

  #atProvenEnd(kind: 'log' | 'database-and-log', end: LogPosition): RepairVerdict | null {
    if (this.#provenEnd === null || !samePosition(end, this.#provenEnd)) return null;
    const { row } = this.#replica;
    const isOpen = holdsWrites(row) && row.unopened === undefined;
    return { kind, accessMode: isOpen ? 'APPEND' : 'RAW_WRITE', losesLog: false };
  }
}
