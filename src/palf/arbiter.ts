/**
 * The arbiter of a log stream: a voter without a log. It takes part only in elections, leases and config
 * records. It never acknowledges log, is never a candidate, and reports its own log as empty, which
 * candidates ignore. Pure, like the core of a replica: `step(input, now) → effects`.
 *
 * Its vote prevents a split brain between the two halves of a log stream. It votes for no candidate whose
 * record is older than its own, so a degraded replica cannot be elected (A3). It accepts records from one
 * side only: that of the highest proposal it has promised (A4). If a leader dies after sending a record only
 * to the arbiter, the arbiter passes the record to the members, so that they are not locked out.
 *
 * Promises and records are durable before anything depends on them (E5). The lease it grants is held in
 * memory, so after a restart it stays silent until all earlier leases have expired (E4); the image stores the
 * longest duration.
 *
 * Must never: send a promise or acknowledge a record before the image that contains it is durable;
 * acknowledge log (A1); accept an older record, or one with a lower proposal than it has promised (C1).
 */
import { assert } from '../base/assert.ts';
import type { ConfigVersion, LogPosition } from '../base/log-access.ts';
import { lsn, type MonoMs, monoMs, type NodeId, type ProposalId, scn } from '../base/scalars.ts';
import type { ArbiterImage } from '../codec/arbiter-image.ts';
import { type ConfigRecord, compareVersions, haveSameVoters, noVersion } from '../codec/config-record.ts';
import type { LogHealth, PalfMessage, PalfMessageOf } from '../codec/palf-message.ts';
import type { PalfSend } from './effects.ts';
import { LeasePromise, LongestWord } from './lease.ts';
import { owe } from './outbox.ts';
import type { PalfSettings } from './settings.ts';

export type ArbiterInput =
  /** The transport has authenticated the sender. */
  | { readonly kind: 'message'; readonly from: NodeId; readonly message: PalfMessage }
  /** The image of the `persist` effect with this id is durable. */
  | { readonly kind: 'persisted'; readonly id: number };

export type ArbiterEffect =
  /** Writes one atomic image, with at most one in flight. `thenSend` is sent when it is durable. */
  | {
      readonly kind: 'persist';
      readonly id: number;
      readonly image: ArbiterImage;
      readonly thenSend: readonly PalfSend[];
    }
  /** The message must promise only what is already durable. */
  | { readonly kind: 'send'; readonly to: NodeId; readonly message: PalfMessage };

/** A read-only view, for status and checkers. */
export interface ArbiterView {
  /** The durable image. */
  readonly image: ArbiterImage;
  /** The node to which it granted its lease, or null. */
  readonly leader: NodeId | null;
  /** The end of the granted lease, or 0 if there is none. */
  readonly promisedUntil: MonoMs;
  /** After a restart, the time until which a forgotten lease may still hold. */
  readonly silentUntil: MonoMs;
}

const noLog: LogPosition = { lsn: lsn(0), scn: scn(0), checksum: 0 };
const health: LogHealth = { mendings: 0, impaired: false, checkpoint: lsn(0) };

export class ArbiterCore {
  readonly #self: NodeId;
  readonly #lease = new LeasePromise();
  readonly #longestWord: LongestWord;
  readonly #silentUntil: MonoMs;
  #durable: ArbiterImage;
  #wanted: ArbiterImage;
  /** The candidate that got the vote for the promised proposal. */
  #votedFor: NodeId | null = null;
  #effects: ArbiterEffect[] = [];
  #inFlight: { readonly id: number; readonly image: ArbiterImage } | undefined;
  #lastId = 0;
  /** The messages that wait for the wanted image. */
  #owed: PalfSend[] = [];
  /** The messages that wait only for the image in flight. */
  #behind: PalfSend[] = [];

  /**
   * @param image The durable image, or `newArbiterImage` for a new arbiter.
   * @param settings The cluster's lease, which is the minimum silence after a restart.
   */
  constructor(
    { self, image }: { readonly self: NodeId; readonly image: ArbiterImage },
    settings: Pick<PalfSettings, 'leaseMs'>,
    now: MonoMs,
  ) {
    assert(image.self === self, 'an arbiter belongs to one node');
    this.#self = self;
    this.#durable = image;
    this.#wanted = image;
    const forgotten = monoMs(now + Math.max(settings.leaseMs, image.leaseMs));
    this.#silentUntil = image.promised > 0 ? forgotten : monoMs(0);
    this.#longestWord = new LongestWord(forgotten);
  }

  /** The only entry point. The effects must be executed in order. */
  step(input: ArbiterInput, now: MonoMs): readonly ArbiterEffect[] {
    if (input.kind === 'persisted') this.#onPersisted(input.id);
    else if (input.from !== this.#self) this.#onMessage(input.from, input.message, now);
    this.#issue();
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  view(): ArbiterView {
    return {
      image: this.#durable,
      leader: this.#lease.to,
      promisedUntil: this.#lease.until,
      silentUntil: this.#silentUntil,
    };
  }

  #onMessage(from: NodeId, message: PalfMessage, now: MonoMs): void {
    switch (message.kind) {
      case 'canvass':
        return this.#onCanvass(from, message, now);
      case 'prepare':
        return this.#onPrepare(from, message, now);
      case 'renew':
        return this.#onRenew(from, message, now);
      case 'resign':
        return this.#onResign(from, message);
      case 'config':
        return this.#onConfig(from, message);
      default:
      // An arbiter ignores log, acknowledgements and responses to candidates.
    }
  }

  // --- election ---

  #onCanvass(from: NodeId, { round, standing }: PalfMessageOf<'canvass'>, now: MonoMs): void {
    if (now < this.#silentUntil) return;
    const { promised } = this.#wanted;
    const version = this.#version;
    const order = compareVersions(standing.version, version);
    const isMember = this.#isMember(from);
    const isTaken = this.#lease.isBound(now, from) || order < 0 || (order === 0 && !isMember);
    this.#send(
      from,
      isTaken
        ? { kind: 'oppose', proposal: promised, round, hard: true, version, isMember }
        : { kind: 'support', proposal: promised, round },
    );
    if (order < 0) this.#handRecord(from);
  }

  #onPrepare(from: NodeId, message: PalfMessageOf<'prepare'>, now: MonoMs): void {
    if (now < this.#silentUntil) return;
    const { proposal, sentAt, leaseMs, released } = message;
    if (released > 0) this.#lease.releaseLeader(released);
    const { promised } = this.#wanted;
    const order = compareVersions(message.version, this.#version);
    const isRefused =
      this.#lease.isBound(now, from) ||
      order < 0 ||
      (order === 0 && !this.#isMember(from)) ||
      proposal < promised ||
      (proposal === promised && this.#votedFor !== from);
    if (isRefused) return this.#send(from, { kind: 'reject', proposal, promised });
    if (proposal > promised) {
      this.#raise(proposal);
      this.#votedFor = from;
    }
    this.#giveWord(from, proposal, leaseMs, now);
    this.#thenSend(from, {
      kind: 'promise',
      proposal,
      sentAt,
      accepted: noVersion.proposalId,
      end: noLog,
      committed: noLog,
      cutApplied: noVersion,
      ...health,
    });
  }

  /** A leader, or a candidate that repairs its log, asks for its lease. */
  #onRenew(from: NodeId, { proposal, sentAt, leaseMs }: PalfMessageOf<'renew'>, now: MonoMs): void {
    if (!this.#follow(from, proposal)) return;
    if (now < this.#silentUntil || this.#lease.isBound(now, from)) return;
    this.#giveWord(from, proposal, leaseMs, now);
    this.#thenSend(from, { kind: 'renewed', proposal, sentAt, priority: 0, healthy: true, ...health });
  }

  /**
   * Grants the lease. The response waits for the wanted image, so that a restart stays silent for at least
   * that long.
   */
  #giveWord(to: NodeId, proposal: ProposalId, leaseMs: number, now: MonoMs): void {
    const longest = this.#longestWord.give(this.#wanted.leaseMs, leaseMs, now);
    if (longest !== this.#wanted.leaseMs) this.#wanted = { ...this.#wanted, leaseMs: longest };
    this.#lease.grant(to, proposal, monoMs(now + leaseMs));
  }

  #onResign(from: NodeId, { proposal }: PalfMessageOf<'resign'>): void {
    this.#lease.release(from, proposal);
    const isWanted = ({ to, message }: PalfSend): boolean =>
      to !== from || message.kind !== 'promise' || message.proposal !== proposal;
    this.#owed = this.#owed.filter(isWanted);
    this.#behind = this.#behind.filter(isWanted);
  }

  // --- records ---

  #onConfig(from: NodeId, { proposal, record, start, barrier, after }: PalfMessageOf<'config'>): void {
    if (!this.#follow(from, proposal)) return;
    const order = compareVersions(record.version, this.#version);
    if (order < 0) return;
    if (order > 0) {
      const basis = { start, barrier, since: this.#sinceOf(record, after) };
      this.#wanted = { ...this.#wanted, config: record, basis };
    }
    this.#thenSend(from, { kind: 'config-ack', proposal, version: record.version, ...health });
  }

  /**
   * Returns the first version in the unbroken run of records accepted here that ends with this one and has
   * its voters. With more than two members, some can agree on a record without the arbiter, so a gap ends the
   * run.
   */
  #sinceOf(record: ConfigRecord, after: ConfigVersion): ConfigVersion {
    const { config, basis } = this.#wanted;
    if (config === null || basis === null || !haveSameVoters(config, record)) return record.version;
    const isNext = compareVersions(after, config.version) === 0;
    return isNext || record.members.length <= 2 ? basis.since : record.version;
  }

  /**
   * Passes the arbiter's record to a member that lacks it. Its leader may have died before sending it to any
   * other node, and the member could then never get this vote. The member treats it as a late message from
   * that leader: it accepts it only with the required log, or if it can prove that nothing committed depends
   * on that log. Only a durable record is passed on, since any other could be lost everywhere else.
   */
  #handRecord(to: NodeId): void {
    const { config, basis, promised } = this.#durable;
    if (config === null || basis === null || config.arbiter !== this.#self) return;
    if (config.members.includes(to))
      this.#send(to, { kind: 'record', proposal: promised, record: config, ...basis });
  }

  /** Returns whether to follow this proposal's leader. A proposal above the promised one is promised now. */
  #follow(from: NodeId, proposal: ProposalId): boolean {
    const { promised } = this.#wanted;
    if (proposal < promised) {
      this.#send(from, { kind: 'reject', proposal, promised });
      return false;
    }
    if (proposal > promised) {
      this.#raise(proposal);
      this.#votedFor = null;
    }
    return true;
  }

  get #version() {
    return this.#wanted.config?.version ?? noVersion;
  }

  #isMember(node: NodeId): boolean {
    return this.#wanted.config?.members.includes(node) ?? false;
  }

  /** Promises a proposal. From now on, nothing of a lower one is accepted or sent. */
  #raise(proposal: ProposalId): void {
    const isOfIt = ({ message }: PalfSend): boolean => message.proposal >= proposal;
    this.#owed = this.#owed.filter(isOfIt);
    this.#behind = this.#behind.filter(isOfIt);
    this.#wanted = { ...this.#wanted, promised: proposal };
  }

  // --- durability ---

  #send(to: NodeId, message: PalfMessage): void {
    this.#effects.push({ kind: 'send', to, message });
  }

  /** Sends the message once everything wanted now is durable. */
  #thenSend(to: NodeId, message: PalfMessage): void {
    if (this.#wanted === this.#durable) this.#send(to, message);
    else if (this.#wanted === this.#inFlight?.image) owe(this.#behind, { to, message });
    else owe(this.#owed, { to, message });
  }

  #issue(): void {
    if (this.#inFlight !== undefined || this.#wanted === this.#durable) return;
    this.#lastId += 1;
    this.#inFlight = { id: this.#lastId, image: this.#wanted };
    const thenSend = this.#owed;
    this.#owed = [];
    this.#effects.push({ kind: 'persist', id: this.#lastId, image: this.#wanted, thenSend });
  }

  #onPersisted(id: number): void {
    const written = this.#inFlight;
    assert(written?.id === id, 'completions name the image in flight');
    assert(written.image.promised >= this.#durable.promised, 'promised proposals never decrease');
    this.#inFlight = undefined;
    this.#durable = written.image;
    for (const { to, message } of this.#behind) this.#send(to, message);
    this.#behind = [];
  }
}
