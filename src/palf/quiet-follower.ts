/**
 * A follower whose grant rests on the lease between servers. A parked follower has granted its leader a lease
 * without an end, for one proposal and one record, and accepts log as usual. The lease between the two
 * servers (`server-lease-grantor.ts`) wakes it when the leader withdraws the offer, or has died. It needs a
 * timer only while it has uncommitted log.
 *
 * The follower wakes by itself when anything that the offer states stops being true. The leader may count on
 * every grant that this server has sent until then, so the follower honours the lease for one more period
 * (E2, E11).
 */
import { type Lsn, type MonoMs, monoMs, type NodeId } from '../base/scalars.ts';
import { compareVersions } from '../codec/config-record.ts';
import type { QuiesceOffer } from '../codec/server-lease-message.ts';
import type { Elector } from './elector.ts';
import type { PalfInput } from './inputs.ts';
import type { Receiver } from './receiver.ts';
import type { Replica } from './replica.ts';
import { renewalAt } from './settings.ts';

interface Parking {
  readonly leader: NodeId;
  readonly offer: QuiesceOffer;
  readonly leaseMs: number;
  /** The checkpoint that the leader was told last. */
  checkpoint: Lsn;
}

export class QuietFollower {
  readonly #replica: Replica;
  readonly #elector: Elector;
  readonly #receiver: Receiver;
  #parked: Parking | undefined;
  #tickAt: MonoMs = monoMs(0);

  constructor(replica: Replica, elector: Elector, receiver: Receiver) {
    this.#replica = replica;
    this.#elector = elector;
    this.#receiver = receiver;
  }

  get wakeAt(): MonoMs | undefined {
    const { log } = this.#replica;
    return this.#parked !== undefined && log.committed.lsn < log.tail.lsn ? this.#tickAt : undefined;
  }

  /** No renewal repeats a lost commit notice, so the follower asks for it (Q7). */
  tick(): void {
    const { now, log, settings } = this.#replica;
    if (this.#parked === undefined || now < this.#tickAt) return;
    this.#tickAt = renewalAt(now, settings);
    this.#receiver.onQuiet(this.#parked.leader, log.tail.lsn);
  }

  /** A follower may extend only a lease it honours now. It honours none in its post-restart silence (E4). */
  onOffer({ from, offer, leaseMs }: Extract<PalfInput, { kind: 'park' }>): void {
    const { lease, now, out } = this.#replica;
    const parking = { leader: from, offer, leaseMs, checkpoint: offer.checkpoint };
    if (this.#parked !== undefined || lease.to !== from || !lease.isHeld(now) || !this.#holds(parking))
      return;
    this.#parked = parking;
    this.#elector.openLease(from, offer.proposal, leaseMs);
    out.push({ kind: 'parked' });
  }

  /** Call when the follower's ticket has become void. */
  onUnpark(until: MonoMs): void {
    this.#parked = undefined;
    this.#elector.closeLease(until);
  }

  /** Call at the end of each step. */
  advance(): void {
    const parked = this.#parked;
    if (parked === undefined) return;
    const { meta, lease, now, out, stretching } = this.#replica;
    if (!lease.isOpenEnded || !this.#holds(parked)) {
      this.onUnpark(monoMs(Math.max(now + parked.leaseMs, stretching?.parkedUntil ?? 0)));
      out.push({ kind: 'unparked' });
    } else if (parked.checkpoint !== meta.wanted.checkpointLsn) {
      // The checkpoints limit how far the leader may flash back.
      parked.checkpoint = meta.wanted.checkpointLsn;
      this.#receiver.acknowledge();
    }
  }

  #holds({ offer, leaseMs }: Parking): boolean {
    const { meta, log, cutter, settings, isClosing } = this.#replica;
    const image = meta.wanted;
    return (
      !isClosing &&
      !cutter.isBusy &&
      Math.min(meta.sureLeaseMs, image.leaseMs) >= leaseMs &&
      image.promised === offer.proposal &&
      meta.durable.accepted === offer.proposal &&
      compareVersions(image.config.version, offer.version) === 0 &&
      image.impaired === null &&
      image.mendings === offer.mendings &&
      log.flushed.lsn >= offer.end &&
      settings.priority === offer.priority
    );
  }
}
