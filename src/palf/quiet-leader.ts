/**
 * Quiescence at a leader. When the log has been idle for `quiesceAfterMs`, the leader offers each follower that is level with it
 * to rest on the lease between their servers (`server-lease-holder.ts`). A follower that accepts is `parked`: it gets no
 * renewals, and that lease's grants count as its own. A follower whose server is down is `absent`, and gets none either. When all
 * followers are parked or absent, the leader needs no timer.
 *
 * Anything that the leader has to do wakes all followers in the same step, and does not wait for them: the lease goes on from the
 * last grant. So a record never changes, and no write is in flight, while a follower is parked (C3, E9).
 *
 * A stream with an arbiter never quiesces: degrading a member relies on its renewals.
 */
import { type Lsn, type MonoMs, monoMs, type NodeId } from '../base/scalars.ts';
import { compareVersions } from '../codec/config-record.ts';
import type { QuiesceOffer } from '../codec/server-lease-message.ts';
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

export class QuietLeader {
  readonly #replica: Replica;
  readonly #leadership: Leadership;
  readonly #host: QuietLeaderHost;
  readonly #afterMs: number;
  /** The followers that are not awake, with their offers. */
  #resting: { readonly peer: PeerProgress; readonly offer: QuiesceOffer | null }[] = [];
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
    for (const { node, grantedAt } of grants) {
      const peer = this.#leadership.peer(node);
      if (peer?.rest === 'parked') this.#leadership.credit(peer, grantedAt);
    }
  }

  onRest({ node, rest, grantedAt }: Extract<PalfInput, { kind: 'peerRest' }>): void {
    const peer = this.#leadership.peer(node);
    if (peer === undefined || peer.rest === 'awake') return;
    if (grantedAt !== undefined) this.credit([{ node, grantedAt }]);
    peer.rest = rest;
    if (rest !== 'awake') return;
    this.#resting = this.#resting.filter(other => other.peer !== peer);
    this.#postpone();
  }

  /** Call for every message, which shows that its sender is not absent. */
  heard(from: NodeId): void {
    if (this.#resting.length > 0) this.#wake(peer => peer.node === from && peer.rest === 'absent');
  }

  /** Call at the end of each step. */
  advance(): void {
    if (!this.#isIdle) return this.wakeAll();
    if (this.#resting.length > 0) {
      this.#wake((peer, offer) => peer.rest !== 'absent' && offer !== null && !this.#isStill(peer, offer));
      // Without a timer, nothing would notice that the lease expires.
      const isThere = (voter: NodeId): boolean => this.#leadership.peer(voter)?.rest !== 'absent';
      if (!hasVoteQuorum([this.#leadership.agreed], isThere)) return this.wakeAll();
    }
    if (this.#replica.now < this.#offerAt) return;
    for (const peer of this.#leadership.peers) if (peer.rest === 'awake') this.#offer(peer);
  }

  wakeAll(): void {
    this.#postpone();
    if (this.#resting.length > 0) this.#wake(() => true);
  }

  #postpone(): void {
    const { now, log, settings } = this.#replica;
    const hurries = log.maxLsn === this.#start.end && now < this.#start.hurriesUntil;
    this.#offerAt = monoMs(now + Math.min(this.#afterMs, hurries ? settings.canvassMs : Infinity));
  }

  get #isIdle(): boolean {
    const { meta, isLogQuiet, isClosing } = this.#replica;
    const { isDrained, isLeading, holdsLease, agreed } = this.#leadership;
    const isWriting = !isLogQuiet || meta.writingSince !== undefined;
    if (!isDrained || isWriting || isClosing || this.#host.isBusy()) return false;
    return isLeading && holdsLease && agreed.arbiter === null;
  }

  #isLevel(peer: PeerProgress): boolean {
    const end = this.#replica.log.tail.lsn;
    const hasLog = peer.flushed === end && peer.next?.lsn === end && !peer.isImpaired;
    const hasRecord = compareVersions(peer.version, this.#leadership.agreed.version) === 0;
    return hasLog && hasRecord && !this.#host.isPreferred(peer);
  }

  /** A delayed message can change what is known of a follower after it has accepted. */
  #isStill(peer: PeerProgress, { checkpoint, mendings, priority }: QuiesceOffer): boolean {
    const isSame = peer.checkpoint === checkpoint && peer.mendings === mendings && peer.priority === priority;
    return isSame && this.#isLevel(peer);
  }

  #offer(peer: PeerProgress): void {
    const { node, flushed: end, version, checkpoint, mendings, priority } = peer;
    const answers = this.#leadership.answers(node);
    // The priority is unknown until the first renewal is answered.
    if (answers && (!this.#isLevel(peer) || priority === Number.MAX_SAFE_INTEGER)) return;
    this.#postpone();
    const { proposal } = this.#leadership;
    const offer = answers ? { proposal, version, end, checkpoint, mendings, priority } : null;
    peer.rest = 'offered';
    this.#resting.push({ peer, offer });
    this.#replica.out.push({ kind: 'offerRest', node, offer });
  }

  #wake(isWanted: (peer: PeerProgress, offer: QuiesceOffer | null) => boolean): void {
    for (const { peer, offer } of this.#resting) {
      if (!isWanted(peer, offer)) continue;
      peer.rest = 'awake';
      this.#postpone();
      this.#replica.out.push({ kind: 'endRest', node: peer.node });
    }
    this.#resting = this.#resting.filter(({ peer }) => peer.rest !== 'awake');
  }
}
