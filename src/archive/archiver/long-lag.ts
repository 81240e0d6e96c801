/**
 * Lets an archiver gather log for longer while standbys at other sites confirm it.
 *
 * Must never hold log back that a standby lacks, or without a beacon in the archive: a failover that sees
 * only the archive would take the primary for dead (W13), and a restore could not ask for the log.
 */
import type { Lsn, WallMicros } from '../../base/scalars.ts';
import type { Clock } from '../../platform/clock.ts';
import { confirmationMsMin, longLagPauseMs } from '../limits.ts';
import { beaconEnd } from '../watermark/beacon.ts';
import { QuietPeriod, type QuietPeriodOptions } from './quiet-period.ts';
import { SharedChecks } from './shared-checks.ts';

interface Standby {
  readonly connected: boolean;
  readonly ackedLsn: Lsn;
  readonly ackedTime: WallMicros | null;
}

export interface LongLagTerms {
  readonly ms: number;
  readonly standbys: () => readonly Standby[];
}

interface LongLagOptions
  extends LongLagTerms,
    Pick<QuietPeriodOptions, 'writer' | 'markers' | 'log' | 'epoch' | 'onExpelled'> {
  readonly clock: Clock;
  /** The time that standbys have to confirm a commit. */
  readonly confirmMs: number;
  /** The log up to the present end is due. */
  readonly onUnconfirmed: () => void;
}

/**
 * Returns the number of standbys if all have the log up to `end`, and otherwise 0. One that was lost after
 * `lostBefore` still counts, because it may be about to fail over with what the archive has.
 */
function confirmations(standbys: readonly Standby[], end: number, lostBefore: number): number {
  const present = standbys.filter(({ connected, ackedTime }) => connected || (ackedTime ?? 0) > lostBefore);
  return present.every(({ connected, ackedLsn }) => connected && ackedLsn >= end) ? present.length : 0;
}

export class LongLag {
  readonly #options: LongLagOptions;
  #endChecks: (() => void) | null = null;
  #beacon: QuietPeriod | null = null;
  #pausedUntil = Number.NEGATIVE_INFINITY;
  /** The confirming standbys and the end of the log, at the last check. */
  #standbys = 0;
  #checkedEnd = 0;
  #archived = 0;
  /** Log below this is archived with the usual lag. */
  #owed = 0;

  constructor(options: LongLagOptions) {
    this.#options = options;
  }

  /** The longer lag, while it is in force. */
  get ms(): number | null {
    return this.#standbys > 0 && this.#archived >= this.#owed ? this.#options.ms : null;
  }

  /** Call after each batch. Returns true if it has stored a beacon. Throws what the store throws. */
  async archived(from: number, to: number): Promise<boolean> {
    const { clock, writer, confirmMs, onExpelled } = this.#options;
    this.#archived = to;
    if (this.#beacon !== null || clock.now() < this.#pausedUntil) return false;
    const standbys = this.#confirmations(from);
    if (standbys === 0) return false;
    const beacon = new QuietPeriod({
      ...this.#options,
      end: beaconEnd,
      isArchiveAtEnd: () => false,
      audit: () => Promise.resolve(0),
      onExpelled: isSuspect => {
        this.#pausedUntil = clock.now() + longLagPauseMs;
        this.end();
        onExpelled(isSuspect);
      },
    });
    this.#beacon = beacon;
    let isStored = false;
    try {
      isStored = await beacon.begin();
    } finally {
      if (!isStored) this.end();
    }
    if (this.#beacon !== beacon) return false;
    this.#standbys = standbys;
    this.#checkedEnd = to;
    const checks = SharedChecks.of(writer, clock, Math.max(confirmationMsMin, confirmMs));
    this.#endChecks = checks.add(() => this.#check());
    return true;
  }

  end(): void {
    this.#endChecks?.();
    this.#endChecks = null;
    this.#beacon?.close();
    this.#beacon = null;
    this.#standbys = 0;
  }

  #check(): void {
    const before = this.#standbys;
    this.#standbys = this.#confirmations(this.#checkedEnd);
    this.#checkedEnd = this.#options.log.state().end.lsn;
    if (this.#standbys === before) return;
    // A new standby may have begun after the archived end, and could then not continue the archive.
    this.#owed = this.#checkedEnd;
    this.#options.onUnconfirmed();
  }

  #confirmations(end: number): number {
    const { standbys, clock, ms } = this.#options;
    return confirmations(standbys(), end, clock.wall() - ms * 1_000);
  }
}
