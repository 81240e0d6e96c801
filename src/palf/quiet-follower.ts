/**
 * Quiescence at a follower. A parked follower has granted its leader a lease without an end, and needs no timer: the lease between
 * the two servers (`server-lease-grantor.ts`) wakes it when the leader has work, or has died.
 *
 * The follower wakes by itself when anything changes that its leader learns from renewals. The leader may count on every grant
 * that this server has sent until then, so the follower honours the lease for one more period (E2, E11).
 */
import { type MonoMs, monoMs, type NodeId } from '../base/scalars.ts';
import { compareVersions } from '../codec/config-record.ts';
import type { MetaImage } from '../codec/meta-image.ts';
import type { QuiesceOffer } from '../codec/server-lease-message.ts';
import type { Elector } from './elector.ts';
import type { PalfInput } from './inputs.ts';
import type { Replica } from './replica.ts';

export class QuietFollower {
  readonly #replica: Replica;
  readonly #elector: Elector;
  #parked: { readonly image: MetaImage; readonly priority: number; readonly leaseMs: number } | undefined;

  constructor(replica: Replica, elector: Elector) {
    this.#replica = replica;
    this.#elector = elector;
  }

  onOffer({ from, offer, leaseMs }: Extract<PalfInput, { kind: 'park' }>): void {
    const { meta, out } = this.#replica;
    if (this.#parked !== undefined || !this.#mayGrant(from, leaseMs) || !this.#isAs(offer)) return;
    this.#parked = { image: meta.wanted, priority: offer.priority, leaseMs };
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
    if (this.#parked === undefined) return;
    const { meta, lease, settings, isClosing, now, out } = this.#replica;
    const { image, priority, leaseMs } = this.#parked;
    if (lease.isOpenEnded && !isClosing && meta.wanted === image && settings.priority === priority) return;
    this.onUnpark(monoMs(now + leaseMs));
    out.push({ kind: 'unparked' });
  }

  /** Only a lease that it is honouring now may be extended. It honours none in its silence after a restart (E4). */
  #mayGrant(leader: NodeId, leaseMs: number): boolean {
    const { lease, meta, now, isClosing } = this.#replica;
    return lease.to === leader && lease.isHeld(now) && meta.sureLeaseMs >= leaseMs && !isClosing;
  }

  #isAs({ proposal, version, end, checkpoint, mendings, priority }: QuiesceOffer): boolean {
    const { meta, log, settings, isLogQuiet } = this.#replica;
    const image = meta.wanted;
    return (
      isLogQuiet &&
      meta.writingSince === undefined &&
      image.promised === proposal &&
      image.accepted === proposal &&
      image.impaired === null &&
      image.mendings === mendings &&
      image.checkpointLsn === checkpoint &&
      compareVersions(image.config.version, version) === 0 &&
      log.tail.lsn === end &&
      log.committed.lsn === end &&
      settings.priority === priority
    );
  }
}
