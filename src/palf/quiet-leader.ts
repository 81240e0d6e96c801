/**
 * A leader whose lease rests on the leases between servers (`server-lease-holder.ts`). After `quiesceAfterMs`
 * it makes each follower that has its record an offer. A follower that accepts is `parked`: it gets log as
 * usual but no renewals, and the grants of its server count as its own. A follower whose server is down is
 * `absent`, and gets no renewals either. When all followers are parked or absent, an idle leader needs no
 * timer.
 *
 * Anything but the ordinary flow of log wakes all followers in the same step, and does not wait for them: the
 * lease goes on from the last grant. So no follower is parked while a record changes, during a transfer, or
 * while the disk is slow (C3, E9).
 *
 * A stream with an arbiter keeps its renewals: degrading a member relies on them.
 */
import { type Lsn, type MonoMs, monoMs, type NodeId } from '../base/scalars.ts';
import { compareVersions } from '../codec/config-record.ts';
import type { QuiesceOffer } from '../codec/server-lease-message.ts';
import { takesFlashback } from './access-mode.ts';
import type { PalfInput, ServerGrant } from './inputs.ts';
import type { Leadership } from './leadership.ts';
import { takeoverLeasesMax } from './limits.ts';
import type { PeerProgress } from './peer-progress.ts';
import { hasVoteQuorum } from './quorum.ts';
import type { Replica } from './replica.ts';

export interface QuietLeaderHost {
  /** True while a request or a transfer is in progress. */
  isBusy(): boolean;
  /** True if the member should lead instead. */
  isPreferred(peer: PeerProgress): boolean;
}

/** A follower that is not awake. */
interface Place {
  readonly peer: PeerProgress;
  /** Null if it was not responding. */
  readonly offer: QuiesceOffer | null;
  /** It has accepted this offer, or the one that `stir` replaced with it. */
  hasAccepted: boolean;
}

/** The next grant carries an offer's response. Renewals resume when the last is this many intervals old. */
const answerRenewals = 1.5;

export class QuietLeader {
  readonly #replica: Replica;
  readonly #leadership: Leadership;
  readonly #host: QuietLeaderHost;
  readonly #afterMs: number;
  readonly #places = new Map<NodeId, Place>();
  #offerAt: MonoMs;
  /** A term that has written nothing goes quiet as soon as it can, until this time. */
  readonly #start: { readonly end: Lsn; readonly hurriesUntil: number };

  constructor(replica: Replica, leadership: Leadership, host: QuietLeaderHost, afterMs: number) {
    this.#replica = replica;
    this.#leadership = leadership;
    this.#host = host;
    this.#afterMs = afterMs;
    this.#offerAt = replica.now;
    const hurriesUntil = replica.now + (takeoverLeasesMax + 1) * replica.settings.leaseMs;
    this.#start = { end: replica.log.maxLsn, hurriesUntil };
  }

  /** Call at the start of each step. */
  credit(grants: readonly ServerGrant[]): void {
    for (const { node, grantedAt, stretchMs } of grants) {
      const peer = this.#leadership.peer(node);
      if (peer?.rest === 'parked') this.#leadership.credit(peer, grantedAt, stretchMs);
    }
  }

  onRest({ node, rest, grantedAt, stretchMs = 0 }: Extract<PalfInput, { kind: 'peerRest' }>): void {
    const place = this.#places.get(node);
    if (place === undefined) return;
    if (grantedAt !== undefined) this.credit([{ node, grantedAt, stretchMs }]);
    place.peer.rest = rest;
    place.hasAccepted = rest === 'parked';
    if (rest !== 'awake') return;
    this.#places.delete(node);
    this.#postpone();
  }

  /** Call for every message, which shows that its sender is not absent. */
  heard(from: NodeId): void {
    const peer = this.#places.get(from)?.peer;
    if (peer?.rest === 'absent') this.#wake(peer);
  }

  /** Call at the end of each step. */
  advance(): void {
    if (!this.#mayRest) return this.wakeAll();
    let hasAbsent = false;
    for (const place of this.#places.values())
      if (place.peer.rest === 'absent') hasAbsent = true;
      else if (!this.#isStill(place)) this.#wake(place.peer);
    // Without a timer, nothing would notice that the lease expires.
    const isThere = (voter: NodeId): boolean => this.#leadership.peer(voter)?.rest !== 'absent';
    if (hasAbsent && !hasVoteQuorum([this.#leadership.agreed], isThere)) return this.wakeAll();
    if (this.#replica.now < this.#offerAt) return;
    for (const peer of this.#leadership.peers) if (peer.rest === 'awake') this.#offer(peer, false);
  }

  /**
   * Wakes the followers so that their higher layers notice. The same heartbeat parks those again that were
   * parked.
   */
  stir(): void {
    for (const { peer, hasAccepted } of Array.from(this.#places.values())) {
      if (peer.rest === 'absent') continue;
      this.#wake(peer);
      if (!hasAccepted || !this.#mayRest) continue;
      peer.renewsFrom = monoMs((peer.grantedAt ?? 0) + answerRenewals * this.#replica.settings.renewMs);
      this.#offer(peer, true);
    }
  }

  wakeAll(): void {
    this.#postpone();
    for (const { peer } of this.#places.values()) this.#wake(peer);
  }

  #postpone(): void {
    const { now, log, settings } = this.#replica;
    const hurries = log.maxLsn === this.#start.end && now < this.#start.hurriesUntil;
    this.#offerAt = monoMs(now + Math.min(this.#afterMs, hurries ? settings.canvassMs : Infinity));
  }

  get #mayRest(): boolean {
    const { isHealthy, isClosing, now, patienceMs } = this.#replica;
    const { isLeading, leaseUntil, agreed } = this.#leadership;
    // Under overload, renewals would be no quicker than the heartbeats, and would add to it.
    if (!isLeading || now >= leaseUntil + patienceMs || !isHealthy || isClosing || this.#host.isBusy())
      return false;
    // A flashback needs the followers' present checkpoints, and only renewals repeat them.
    return agreed.arbiter === null && !takesFlashback(agreed.accessMode);
  }

  #mayPark(peer: PeerProgress): boolean {
    const hasRecord = compareVersions(peer.version, this.#leadership.agreed.version) === 0;
    return hasRecord && !peer.isImpaired && !this.#host.isPreferred(peer);
  }

  /** A delayed message can change what is known of a follower after it has accepted. */
  #isStill({ peer, offer }: Place): boolean {
    if (offer === null) return true;
    if (peer.mendings !== offer.mendings || peer.priority !== offer.priority || !this.#mayPark(peer))
      return false;
    // Log is not resent for long to a server that is down: once awake, its follower is found absent.
    return this.#leadership.hasWholeLog(peer) || this.#leadership.answers(peer.node);
  }

  #offer(peer: PeerProgress, hasAccepted: boolean): void {
    const { node, flushed: end, version, checkpoint, mendings, priority } = peer;
    const answers = this.#leadership.answers(node);
    // The priority is unknown until the first renewal is answered.
    if (answers && (!this.#mayPark(peer) || priority === Number.MAX_SAFE_INTEGER)) return;
    this.#postpone();
    const { proposal } = this.#leadership;
    const offer = answers ? { proposal, version, end, checkpoint, mendings, priority } : null;
    peer.rest = 'offered';
    this.#places.set(node, { peer, offer, hasAccepted });
    this.#replica.out.push({ kind: 'offerRest', node, offer });
  }

  #wake(peer: PeerProgress): void {
    peer.rest = 'awake';
    this.#places.delete(peer.node);
    this.#postpone();
    this.#replica.out.push({ kind: 'endRest', node: peer.node });
  }
}
