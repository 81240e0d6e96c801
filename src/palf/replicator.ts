/**
 * Replicates the leader's log to the other replicas. New groups are sent when the local write begins, as the
 * same bytes that go to disk. Pushes are pipelined, bounded in groups and bytes. Log that a replica has
 * missed is read from the leader's log.
 *
 * The match point is found by comparing full positions: the follower's end if this log contains it, and
 * otherwise its committed end, which this log must contain. The follower needs a rebuild if that position has
 * been recycled here, or if the logs differ there and no flashback explains it. Nothing is resent until the
 * follower reports what it lacks. If it is silent for one renewal interval, it is probed with an empty push.
 */
import type { LogPosition } from '../base/log-access.ts';
import { type Lsn, lsn, type NodeId, type ProposalId } from '../base/scalars.ts';
import { samePosition } from '../codec/clog.ts';
import type { ClosedGroup } from '../codec/group-builder.ts';
import type { PalfMessage, PalfMessageOf } from '../codec/palf-message.ts';
import type { LogReadResult } from './inputs.ts';
import { pushBytesMax } from './limits.ts';
import type { PeerProgress } from './peer-progress.ts';
import type { Replica } from './replica.ts';

export class Replicator {
  readonly #replica: Replica;
  readonly #proposal: ProposalId;
  /** The nodes that were sent the committed end in this step. */
  readonly #told = new Set<NodeId>();

  constructor(replica: Replica, proposal: ProposalId) {
    this.#replica = replica;
    this.#proposal = proposal;
  }

  /** Call at the end of each step. */
  endStep(): void {
    // Clearing allocates, even if the set is empty.
    if (this.#told.size > 0) this.#told.clear();
  }

  /** Sends what the peer does not have, as far as bounds allow. */
  pump(peer: PeerProgress): void {
    const { log } = this.#replica;
    while (peer.next !== undefined && peer.readId === 0 && peer.mayPush) {
      const { next } = peer;
      if (next.lsn >= log.tail.lsn) return;
      if (next.lsn < log.flushed.lsn) return this.#read(peer, next.lsn);
      if (log.holds(next) !== true) return this.#fallBack(peer);
      const groups = log.groupsFrom(next.lsn, pushBytesMax);
      if (groups.length === 0) return;
      this.#push(peer, next, groups);
    }
  }

  #read(peer: PeerProgress, from: Lsn): void {
    peer.readId = this.#replica.out.nextId();
    this.#replica.out.push({
      kind: 'readLog',
      readId: peer.readId,
      from,
      to: this.#replica.log.flushed.lsn,
      bytesMax: pushBytesMax,
    });
  }

  /** Handles the log that was read for a replica. */
  onRead(peer: PeerProgress, result: LogReadResult): void {
    peer.readId = 0;
    const { next } = peer;
    if (next === undefined) return;
    switch (result.kind) {
      case 'failed':
        // No group begins there, or the log cannot be read now, in which case the next tick retries.
        if (peer.fallback !== undefined) this.#fallBack(peer);
        return;
      case 'gone':
        return this.#rebuild(peer);
      case 'groups':
        if (!samePosition(result.start, next)) return this.#fallBack(peer);
        peer.fallback = undefined;
        if (result.groups.length === 0) return;
        this.#push(peer, next, result.groups);
        return this.pump(peer);
    }
  }

  /** This log lacks the position, so the search continues at the replica's committed end. */
  #fallBack(peer: PeerProgress): void {
    const { fallback, next } = peer;
    peer.next = fallback;
    peer.fallback = undefined;
    if (fallback !== undefined) return this.pump(peer);
    if (next !== undefined) this.#tellParted(peer);
  }

  /**
   * Reports that this log lacks the replica's committed end. The replica knows whether a missed flashback
   * explains it.
   */
  #tellParted({ node, committed: at }: PeerProgress): void {
    if (at === undefined) return;
    const { committed } = this.#replica.log;
    this.#replica.out.send(node, { kind: 'parted', proposal: this.#proposal, at, base: committed });
  }

  #push(peer: PeerProgress, prev: LogPosition, groups: readonly ClosedGroup[]): void {
    let bytes = 0;
    let end = prev;
    for (const group of groups) {
      bytes += group.bytes.length;
      end = group.end;
    }
    if (peer.inFlightEnd === undefined) peer.progressAt = this.#replica.now;
    peer.sent(end, groups.length, bytes);
    this.#send(peer.node, prev, groups);
  }

  #send(to: NodeId, prev: LogPosition, groups: readonly ClosedGroup[]): void {
    const committed = this.#replica.log.committed.lsn;
    this.#told.add(to);
    this.#replica.out.send(to, { kind: 'push', proposal: this.#proposal, prev, committed, groups });
  }

  /**
   * Probes the replica's end with an empty push after the log in flight, or at the end of this log. On a slow
   * network the response then confirms what was sent, instead of reporting log as missing that was not sent
   * yet.
   */
  probe(peer: PeerProgress): void {
    this.#send(peer.node, peer.inFlightEnd ?? this.#replica.log.tail, []);
  }

  /** Probes a replica that makes no progress. Call at each tick. */
  retry(peer: PeerProgress): void {
    const { log, now, settings } = this.#replica;
    if (peer.readId !== 0) return;
    const waits = peer.next === undefined || peer.flushed < log.flushed.lsn;
    if (waits && now - peer.progressAt >= settings.renewMs) this.probe(peer);
    else this.pump(peer);
  }

  /** Tells the replica to rebuild, at every tick until it reports an end that this log still has. */
  #rebuild(peer: PeerProgress): void {
    peer.next = undefined;
    peer.fallback = undefined;
    this.#replica.out.send(peer.node, {
      kind: 'rebuild',
      proposal: this.#proposal,
      base: this.#replica.meta.durable.base,
    });
  }

  onAck(peer: PeerProgress, message: PalfMessageOf<'ack'>): void {
    const { log, now } = this.#replica;
    // An ack beyond the end of this log is not trusted.
    const flushed = lsn(Math.min(message.flushed, log.tail.lsn));
    peer.acknowledge(flushed, message.received, now);
    if (message.received > message.flushed) peer.progressAt = now;
    if (peer.next === undefined || peer.next.lsn < message.received)
      this.#goOn(peer, message.received, flushed);
    this.pump(peer);
  }

  /**
   * Skips ahead for a replica that has more log than assumed. A read in progress for it is obsolete, and is
   * dropped.
   */
  #goOn(peer: PeerProgress, received: Lsn, flushed: Lsn): void {
    const { log } = this.#replica;
    const next = log.find(received) ?? peer.next ?? log.find(flushed);
    if (next === peer.next) return;
    peer.next = next;
    peer.fallback = undefined;
    peer.readId = 0;
  }

  /**
   * Handles a replica's report that its log ends at `end`, which may not match this log. Up to `committed` it
   * should.
   */
  onMismatch(peer: PeerProgress, { end, committed }: { end: LogPosition; committed: LogPosition }): void {
    const { log, now } = this.#replica;
    peer.forgetSent();
    peer.progressAt = now;
    peer.committed = committed;
    const holdsEnd = end.lsn <= log.tail.lsn ? log.holds(end) : false;
    const holdsCommitted = committed.lsn <= log.tail.lsn ? log.holds(committed) : false;
    peer.next = holdsEnd === false ? (holdsCommitted === false ? undefined : committed) : end;
    peer.fallback = holdsEnd === undefined && holdsCommitted !== false ? committed : undefined;
    if (peer.next === undefined) return this.#tellParted(peer);
    // The replica has the whole log, but does not know yet that it matches.
    if (peer.next.lsn === log.tail.lsn) this.probe(peer);
    else this.pump(peer);
  }

  /** Sends the new committed end to the replicas that will not get it with the next push. */
  tellCommitted(peers: Iterable<PeerProgress>): void {
    const { log, out } = this.#replica;
    if (!log.isFlushed) return;
    const message: PalfMessage = {
      kind: 'commit',
      proposal: this.#proposal,
      committed: log.committed.lsn,
    };
    for (const { node } of peers) if (!this.#told.has(node)) out.send(node, message);
  }
}
