/**
 * Withholds a primary's acknowledgements and strong reads while its server lacks the site's lease. A reply
 * passes the protection mode first, so that the lease is checked at the moment it leaves.
 *
 * Must never release a reply without the lease, or after an interruption of the lease in which the tenant may
 * have been fenced at another leader (X1).
 */
import { ObError } from '../../base/errors.ts';
import type { LogAccess } from '../../base/log-access.ts';
import type { Lsn } from '../../base/scalars.ts';
import { holdsWrites, type RoleRow } from '../../role/row.ts';
import type { ReplyHold, ReplyWaiter } from '../../tenant/main/commit-pipeline.ts';
import type { SiteLease } from '../sites/site-lease.ts';

export interface LeaseHoldOptions {
  readonly lease: Pick<SiteLease, 'isRequired' | 'isHeld' | 'interruptions' | 'wait'>;
  readonly protection: ReplyHold;
  readonly log: Pick<LogAccess, 'holdsLease'>;
  readonly row: () => RoleRow;
  readonly isClosed: () => boolean;
  /** True if the engine replays log and only serves reads: a standby, fenced tenant or unopened primary. */
  readonly isFollower: () => boolean;
}

export class LeaseHold implements ReplyHold {
  readonly #options: LeaseHoldOptions;
  /** The lease's count of interruptions when this server was last known to lead the tenant. */
  #checkedAt: number;

  constructor(options: LeaseHoldOptions) {
    this.#options = options;
    this.#checkedAt = options.lease.isRequired ? -1 : options.lease.interruptions;
  }

  get isOpen(): boolean {
    return this.#options.protection.isOpen && this.#isLeased();
  }

  hold(lsn: Lsn, waiter: ReplyWaiter): void {
    const { lease, protection, row, isFollower, isClosed } = this.#options;
    // The row of an ended leadership is out of date, and a follower answers strong reads only for a standby.
    if (isFollower() && (isClosed() || !holdsWrites(row()))) return protection.hold(lsn, waiter);
    const { tenant, epoch } = row();
    const { interruptions } = lease;
    const refuse = (): void => waiter.release(new ObError('OBS_FAILOVER_LEASE_LOST', { tenant }));
    const retry = (): boolean => {
      const wasRequired = lease.isRequired || lease.interruptions !== interruptions;
      if (wasRequired && row().epoch !== epoch) refuse();
      else if (this.#isLeased()) waiter.release();
      else if (isClosed() || !lease.isRequired) refuse();
      else return false;
      return true;
    };
    protection.hold(lsn, {
      skipsStandby: waiter.skipsStandby,
      release: refusal => {
        // That error advises lowering the mode, which needs the lease.
        if (refusal?.code === 'OBS_PROTECTION_STANDBY_TIMEOUT' && !lease.isHeld) refuse();
        else if (refusal !== undefined) waiter.release(refusal);
        else if (!retry()) lease.wait({ retry, refuse });
      },
      undone: error => waiter.undone(error),
    });
  }

  #isLeased(): boolean {
    const { lease, log, row, isClosed } = this.#options;
    // An interruption that ended with automatic failover being disabled may have had a failover in it too.
    if (!lease.isRequired && this.#checkedAt === lease.interruptions) return true;
    if (!lease.isHeld || row().fenced !== null) return false;
    if (this.#checkedAt !== lease.interruptions && !isClosed() && log.holdsLease())
      this.#checkedAt = lease.interruptions;
    return this.#checkedAt === lease.interruptions;
  }
}
