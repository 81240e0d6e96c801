/**
 * Leadership transfer, to a named member or to a better one.
 *
 * The leader stops accepting entries and waits until the target has the whole log and, unless the leader's
 * own disk is the reason for the transfer, everything is committed. It then gives up its lease and notifies
 * the target, which starts an election at once. A better member is undamaged, healthy, has the whole log, and
 * ranks before this replica in the primary zone list; while the leader's disk is slow, the rank does not
 * matter. The member must qualify twice in a row, and not right after the term began, so that leadership
 * never bounces between two members. Transfers for the primary zone wait while the leader is asked to stay.
 * With `drainsBeforeTransfer`, a healthy leader only names the better member, and the layer above requests
 * the transfer when its transactions have finished (E12). A leader that can go quiet stays outside its
 * primary zone until its log grows or it is told to `seek` a better member: a returning server cannot take
 * over thousands of streams at once.
 *
 * Must never transfer to a member that lacks the agreed record: no replica that has the record would vote for
 * it. A member that has just restarted accepts log, but may not be a candidate yet (E4). So a transfer also
 * waits for a recent grant of the lease from its target (E13).
 */
import { type Lsn, type MonoMs, monoMs, type NodeId } from '../base/scalars.ts';
import { compareVersions } from '../codec/config-record.ts';
import type { Token } from './inputs.ts';
import type { Leadership } from './leadership.ts';
import type { PeerProgress } from './peer-progress.ts';
import type { Replica } from './replica.ts';
import { unfitPriority } from './settings.ts';

interface Transfer {
  readonly target: NodeId;
  /** Undefined for an automatic transfer. */
  readonly token: Token | undefined;
  readonly deadline: MonoMs;
  /** An urgent transfer does not wait for the local disk. */
  readonly isUrgent: boolean;
  /** A transfer for the primary zone is optional, and is cancelled when the leader is asked to stay. */
  readonly isOptional: boolean;
}

export interface HandOverHost {
  /** A request to the leader is in progress, and a transfer would abandon it. */
  readonly isBusy: boolean;
  /** Ends the term in favour of `target`. */
  handOver(target: NodeId): void;
}

/** The number of leases that a term lasts before an automatic transfer. */
const settledLeases = 4;
/** Overload adds this multiple of `patienceMs`, because a transfer costs as much as a takeover. */
const settledPatiences = 16;
/** The number of consecutive responses in which a member must qualify as better. */
const sightings = 2;
/** The target's grant may precede the start of the transfer by this many renewals. */
const grantAgeRenewals = 2;

export class HandOver {
  readonly #replica: Replica;
  readonly #leadership: Leadership;
  readonly #host: HandOverHost;
  readonly #notBefore: MonoMs;
  #transfer: Transfer | undefined;
  #seekUntil: MonoMs = monoMs(0);
  /** The end of the log after the last step. */
  #seenEnd: Lsn;

  constructor(replica: Replica, leadership: Leadership, host: HandOverHost) {
    this.#replica = replica;
    this.#leadership = leadership;
    this.#host = host;
    this.#seenEnd = replica.log.maxLsn;
    this.#notBefore = monoMs(replica.now + settledLeases * replica.settings.leaseMs);
  }

  get isUnderWay(): boolean {
    return this.#transfer !== undefined;
  }

  get wakeAt(): MonoMs | undefined {
    return this.#transfer?.deadline;
  }

  get #stays(): boolean {
    const { isAskedToStay, settings } = this.#replica;
    return isAskedToStay && settings.priority < unfitPriority;
  }

  /** Whether the leadership moves to this peer once it qualifies. That takes its answers to renewals. */
  isWanted({ node, priority }: PeerProgress): boolean {
    const isBetter = priority < this.#replica.settings.priority;
    return isBetter && !this.#stays && this.#leadership.agreed.members.includes(node);
  }

  /** While this is true, a wanted member is kept awake. */
  get isSeeking(): boolean {
    return this.#replica.now < this.#seekUntil;
  }

  seek(): void {
    const { now, settings } = this.#replica;
    this.#seekUntil = monoMs(Math.max(now, this.#notBefore) + settings.leaseMs);
  }

  request(target: NodeId, token: Token, isOptional: boolean): void {
    const { out, self, now, settings } = this.#replica;
    if (!this.#leadership.agreed.members.includes(target))
      return out.refuse(token, { why: 'not-member', node: target });
    if (target === self) return out.reply(token, { kind: 'transferred', to: self });
    const peer = this.#leadership.peer(target);
    // An optional request may have waited behind many others, while its target's server was stopped or the
    // primary zone changed.
    if (this.#transfer !== undefined || (isOptional && (peer === undefined || !this.isWanted(peer))))
      return out.refuse(token, { why: 'busy' });
    if (peer === undefined || !this.#mayWin(peer)) return this.#refuse(target, token);
    this.#transfer = { target, token, deadline: monoMs(now + settings.leaseMs), isUrgent: false, isOptional };
  }

  /** True if the others would elect this member once it has the log. */
  #mayWin(peer: PeerProgress): boolean {
    const { agreed } = this.#leadership;
    return this.#leadership.isSound(peer.node) && compareVersions(peer.version, agreed.version) >= 0;
  }

  #refuse(node: NodeId, token: Token): void {
    const end = this.#leadership.peer(node)?.flushed ?? this.#replica.meta.wanted.base.lsn;
    this.#replica.out.refuse(token, { why: 'not-caught-up', node, end, needed: this.#replica.log.tail.lsn });
  }

  /** Completes the transfer if the target has caught up. Call at the end of each step. */
  advance(): void {
    const { log, out, now, settings } = this.#replica;
    if (log.maxLsn !== this.#seenEnd) this.seek();
    this.#seenEnd = log.maxLsn;
    const transfer = this.#transfer;
    if (transfer === undefined) return;
    const { target, token } = transfer;
    if (this.#stays && transfer.isOptional) return this.abandon();
    const isReady = transfer.isUrgent || this.#leadership.isDrained;
    const peer = this.#leadership.peer(target);
    const grantedSince = transfer.deadline - settings.leaseMs - grantAgeRenewals * settings.renewMs;
    // An automatic transfer begins with a grant.
    const isVoting = token === undefined || peer?.hasGrantedSince(grantedSince) === true;
    if (isReady && isVoting && peer !== undefined && this.#mayWin(peer) && peer.flushed >= log.tail.lsn) {
      this.#transfer = undefined;
      this.#host.handOver(target);
      if (token !== undefined) out.reply(token, { kind: 'transferred', to: target });
    } else if (now >= transfer.deadline) {
      this.#transfer = undefined;
      if (token !== undefined) this.#refuse(target, token);
    }
  }

  /** Checks whether a member that responded is a better leader. */
  onAnswer(peer: PeerProgress): void {
    const { settings, now, isHealthy, mayQuiesce, log, out, patienceMs } = this.#replica;
    const isAble =
      this.#leadership.agreed.members.includes(peer.node) &&
      this.#mayWin(peer) &&
      peer.isHealthy &&
      peer.flushed >= log.committed.lsn;
    const isPreferred = peer.priority < settings.priority && !this.#stays;
    const isFitter = isAble && (isPreferred || !isHealthy);
    peer.fitterCount = isFitter ? peer.fitterCount + 1 : 0;
    const isOptional = isHealthy && settings.priority < unfitPriority;
    const mayWait = mayQuiesce && isOptional && !this.isSeeking;
    const notBefore = this.#notBefore + (isOptional ? settledPatiences * patienceMs : 0);
    const isDue = peer.fitterCount >= sightings && now >= notBefore && !mayWait;
    if (!isDue || this.#transfer !== undefined || this.#host.isBusy) return;
    peer.fitterCount = 0;
    if (settings.drainsBeforeTransfer && isHealthy) return out.successor(peer.node, isOptional);
    this.#transfer = {
      target: peer.node,
      token: undefined,
      deadline: monoMs(now + settings.leaseMs),
      isUrgent: !isHealthy,
      isOptional: isHealthy,
    };
  }

  /** Cancels the transfer, because the term ended another way or must continue. */
  abandon(): void {
    const token = this.#transfer?.token;
    this.#transfer = undefined;
    if (token !== undefined) this.#replica.out.reply(token, { kind: 'abandoned' });
  }
}
