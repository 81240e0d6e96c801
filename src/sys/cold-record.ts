/** The sys tenant's cold records. While a tenant has one, its log does not grow at this site (Z1). Pure. */
import type { LogPosition } from '../base/log-access.ts';
import type { RoleEpoch, Scn, TenantId, WallMicros } from '../base/scalars.ts';
import type { ColdProtection } from '../role/protection/cold.ts';
import type { ColdStandby } from '../role/protection/primary-core.ts';
import type { HeldLease } from '../role/protection/verdict.ts';
import type { RoleRow } from '../role/row.ts';
import type { OpenDecision } from './open-decisions.ts';

/** The archive that holds the tenant. Both sites store this, because either may be its primary later. */
export interface ColdBackup {
  /** Without keys. */
  readonly location: string;
  readonly lastBackupTime: WallMicros | null;
  readonly restorableFromScn: Scn | null;
  readonly purgeableFromScn?: Scn | null | undefined;
}

/** What a tenant that cooled during an outage must wake for when that outage ends (Z13). */
export interface ColdDebts {
  /** The primary cooled without its standby, which has no record with this token and may lack log. */
  readonly standby?: true;
  /** That site is the old primary, and has not acknowledged this site's failover. */
  readonly fence?: true;
  /** The archive has no marker of this cold period, and may lack log. */
  readonly archive?: true;
}

/** What a leader states when it begins to cool its tenant. */
export interface ColdIntent {
  readonly id: TenantId;
  /** Random, and the same at the primary and its standby. Equal tokens imply equal logs. */
  readonly token: string;
  readonly end: LogPosition;
  /** The id of the paired site that has the other copy, or null if the tenant has no standby. */
  readonly peer: string | null;
  /** A hash of the location to which it was archived from here, or null. */
  readonly archive: string | null;
  /** At a standby, a hash of the location in `archived`. */
  readonly standbyArchive?: string | undefined;
  readonly archived?: ColdBackup | undefined;
  /** Absent if the standby and the archive have the whole log. */
  readonly owes?: ColdDebts | undefined;
  /** The revision of the role row that the leader has judged. */
  readonly revision: number;
}

export interface ColdFlags {
  /** The replicas may still be open, so the record does not stand yet and nothing is said on its behalf. */
  readonly isPending?: boolean;
  /** Its servers are to wake it. */
  readonly isDue?: boolean;
  /** The paired site may have taken over, so waking runs the whole restart check. */
  readonly isDoubted?: boolean;
  /** The stored watermark did not list it after a restart, so this site's data may be an older copy. */
  readonly isUnlisted?: boolean;
}

export interface ColdRecord extends ColdIntent, ColdFlags {
  /** Identifies one cold period at this site. Numbers only grow, and also serve as watermark tickets. */
  readonly number: number;
  readonly time: WallMicros;
}

/** What the role row says now. A site's role change rewrites that row while the record stands. */
interface ColdRole {
  readonly role: RoleRow['role'];
  readonly epoch: RoleEpoch;
  /** This site has begun to take the tenant over. */
  readonly isOrdered: boolean;
  /** What the other site has yet to answer: the request of a switchover, or the order of a failover. */
  readonly asks: 'handover' | 'undecided' | 'decided' | null;
  /** The decided order may wait for the tenant's first use. */
  readonly isLevel?: true | undefined;
  /** The address of the site to which this one has given the tenant. */
  readonly givenTo?: string | undefined;
  /** The address of the site from which this one has taken it. */
  readonly takenFrom?: string | undefined;
  /** The uptime period in which this site took it over. Until that ends, it opens without its archive. */
  readonly takenIn?: number | undefined;
  /**
   * The times of the decided order, and of the last contact with the old primary. A stored record may lack
   * this.
   */
  readonly failedOver?: {
    readonly time: WallMicros;
    readonly heardAt: WallMicros | undefined;
    readonly isCertified?: true;
  };
}

/** A standby with a decided order counts as the primary that it becomes when it wakes. */
export function coldRoleOf(row: RoleRow): ColdRole {
  const { role, epoch, order, handover, unfollowed: givenTo } = row;
  const takenFrom = row.unopened?.address ?? undefined;
  const takenIn = (order ?? row.unopened)?.run;
  if (order === undefined)
    return { role, epoch, givenTo, takenFrom, takenIn, isOrdered: false, asks: handover ? 'handover' : null };
  if (order.isDecided)
    return {
      role: 'PRIMARY',
      epoch: order.epoch,
      isOrdered: true,
      asks: 'decided',
      isLevel: order.isLevel,
      failedOver: {
        time: order.time,
        heardAt: order.heardAt,
        ...(order.automatic && order.protection?.verdict === 'certified' && { isCertified: true }),
      },
      takenIn,
    };
  return { role, epoch, givenTo, isOrdered: true, asks: 'undecided' };
}

export interface ColdEntry extends ColdRecord, ColdRole {
  /** The number of the last change to its record or its role row. */
  readonly change: number;
  readonly protection?: ColdProtection;
}

/** Names the watermark that lists the tenant at this site. A standby site writes none until it takes over. */
export const watermarkKeyOf = ({ archive, standbyArchive, role }: ColdEntry): string | null =>
  archive ?? (role === 'PRIMARY' ? (standbyArchive ?? null) : null);

/** The last poll of a paired site. It covers every standing record with that peer. */
export interface ColdContact {
  readonly scn: Scn;
  /** When the poll began, on this site's clock. */
  readonly time: WallMicros;
  /** The uptime periods of this site and of the other at that time, under their stored names. */
  readonly run: number;
  readonly peerRun: number;
  /** All its servers marked a wake in the archive. Only a contact that an old release stored lacks it. */
  readonly marksWakes?: boolean;
}

/** The stored watermark of one location. It covers the standing records up to the change `upTo`. */
export interface ColdArchive {
  readonly scn: Scn;
  readonly upTo: number;
  readonly problem: string | null;
  /** The code of the error behind `problem`. Absent if the store is silent. */
  readonly errorCode?: string;
}

export interface ColdSite {
  /**
   * The current uptime period, in which the sys tenant has served without interruption. Its changes are above
   * this number. `run` is the stored and wire name of an uptime period.
   */
  readonly run: number;
  /** By site id. */
  readonly contacts: Readonly<Record<string, ColdContact>>;
  /** The archives, by `watermarkKeyOf`, whose notices of claims have been read in this uptime period. */
  readonly checked?: readonly string[];
}

export interface ColdHead extends ColdSite {
  /** No tenant whose record stands will ever have a further entry at or below this SCN (Z5). */
  readonly scn: Scn;
  readonly archives: Readonly<Record<string, ColdArchive>>;
  /** Absent unless the site has decided to open without some witnesses. */
  readonly decisions?: readonly OpenDecision[];
  /** The archive, without keys, that each site has promised to claim its failovers in. By site id. */
  readonly promised?: Readonly<Record<string, string>>;
}

/** The changes after a cursor. `head` comes with the last page. */
export interface ColdPage {
  readonly entries: readonly ColdEntry[];
  readonly gone: readonly TenantId[];
  readonly cursor: number;
  readonly head: ColdHead | null;
}

/** The part of the restart check that is already answered, provided that the log ends at `end`. */
export interface RestartCheckWaiver {
  readonly end: LogPosition;
  /** The tenant served in this uptime period, so it owes no check at all. */
  readonly hasServed: boolean;
  /** The paired site, if it has confirmed the record in this uptime period. */
  readonly confirmedBy: string | null;
  /** In this uptime period, its archive has listed it, and had no notice of a claim. */
  readonly isUnclaimed: boolean;
}

export function restartCheckWaiverOf(
  record: ColdRecord,
  { run, contacts, checked = [] }: ColdSite,
): RestartCheckWaiver {
  const { end, number, peer, owes, isDoubted = false, isPending = false } = record;
  const hasServed = !isDoubted && number > run;
  // Without a marker it gets no notice of a claim. The archive may only refuse writes, so it looks first.
  if (hasServed && owes?.archive) return { end, hasServed: false, confirmedBy: peer, isUnclaimed: true };
  const isTrusted = !isDoubted && !isPending;
  const isConfirmed = isTrusted && !owes?.standby && peer !== null && contacts[peer]?.run === run;
  const isChecked = checked.includes(record.archive ?? record.standbyArchive ?? '');
  const isUnclaimed = isChecked && isTrusted && !owes?.archive && record.isUnlisted !== true;
  return { end, hasServed, confirmedBy: isConfirmed ? peer : null, isUnclaimed };
}

/** What a leader learns if its tenant has ever been cold. */
export interface WakeInfo {
  /** Its entries must be above this SCN. */
  readonly floor: Scn;
  /** The current uptime period (`ColdSite`). */
  readonly run: number;
  /** Servers exchange the waiver under this released name. */
  readonly clearance: RestartCheckWaiver | null;
  /** Only the leader that removed a standing record gets these: one of a primary, and one of a standby. */
  readonly standby?: ColdStandby;
  readonly lease?: HeldLease | null;
}
