/**
 * Writes a replica's meta image. Tracks the durable image, the desired image, and the single write in flight.
 * The changes of one step, and those made while a write is in flight, are combined into the next image.
 *
 * Promises are made with `then`: one is sent when everything desired at that moment is durable, never earlier
 * (E5, L8). While the disk hangs, only the newest message of each kind is kept for each node.
 */
import { assert, must } from '../base/assert.ts';
import type { LogPosition, ProposalEra } from '../base/log-access.ts';
import { type Lsn, lsn, type MonoMs, type NodeId, type ProposalId } from '../base/scalars.ts';
import { compareVersions } from '../codec/config-record.ts';
import type { MetaImage } from '../codec/meta-image.ts';
import type { PalfMessage } from '../codec/palf-message.ts';
import type { PalfOutcome, PalfReply, PalfSend } from './effects.ts';
import type { Token } from './inputs.ts';
import { metaRepliesMax } from './limits.ts';
import { type Outbox, owe } from './outbox.ts';
import { cutHistory } from './proposal-history.ts';

type MetaChange = Partial<Omit<MetaImage, 'stream' | 'incarnation' | 'blockBytes' | 'self' | 'history'>>;

interface Promises {
  readonly sends: PalfSend[];
  readonly replies: PalfReply[];
}

const noPromises = (): Promises => ({ sends: [], replies: [] });

/** The log state that an image records, taken when the image is written. */
interface LogInfo {
  readonly history: readonly ProposalEra[];
  readonly flushed: LogPosition;
}

export class MetaWriter {
  readonly #out: Outbox;
  #durable: MetaImage;
  #wanted: MetaImage;
  #hasChanged = false;
  /** These are sent when the next image is durable. */
  #next = noPromises();
  /** These are sent when the write in flight is durable, since it already contains what they depend on. */
  #behind = noPromises();
  #inFlight: { readonly ioId: number; readonly image: MetaImage; readonly startedAt: MonoMs } | undefined;

  constructor(image: MetaImage, out: Outbox) {
    this.#durable = image;
    this.#wanted = image;
    this.#out = out;
  }

  get durable(): MetaImage {
    return this.#durable;
  }

  /** The durable image with all pending changes. */
  get wanted(): MetaImage {
    return this.#wanted;
  }

  /** The start time of the write in flight. */
  get writingSince(): MonoMs | undefined {
    return this.#inFlight?.startedAt;
  }

  /** True if the limit on waiting callers is reached. */
  get isFull(): boolean {
    return this.#next.replies.length + this.#behind.replies.length >= metaRepliesMax;
  }

  /**
   * The longest lease that is durable whether or not the write in flight succeeds; that write may store a
   * shorter one.
   */
  get sureLeaseMs(): number {
    return Math.min(this.#durable.leaseMs, this.#inFlight?.image.leaseMs ?? this.#durable.leaseMs);
  }

  change(change: MetaChange): void {
    this.#wanted = { ...this.#wanted, ...change };
    this.#hasChanged = true;
  }

  /** Asks for an image even if nothing changed but the log. */
  renew(): void {
    this.#hasChanged = true;
  }

  thenSend(to: NodeId, message: PalfMessage): void {
    if (this.#hasChanged) owe(this.#next.sends, { to, message });
    else if (this.#inFlight !== undefined) owe(this.#behind.sends, { to, message });
    else this.#out.send(to, message);
  }

  thenReply(token: Token, outcome: PalfOutcome): void {
    if (this.#hasChanged) this.#next.replies.push({ token, outcome });
    else if (this.#inFlight !== undefined) this.#behind.replies.push({ token, outcome });
    else this.#out.reply(token, outcome);
  }

  /** Drops the pending messages of lower proposals, once a higher one is promised. */
  dropSendsBelow(proposal: ProposalId): void {
    const keep = ({ message }: PalfSend): boolean => message.proposal >= proposal;
    this.#next = { ...this.#next, sends: this.#next.sends.filter(keep) };
    this.#behind = { ...this.#behind, sends: this.#behind.sends.filter(keep) };
  }

  /** At the end of each step: starts the next write if one is due. */
  issue(log: LogInfo, now: MonoMs): void {
    if (this.#inFlight !== undefined || !this.#hasChanged) return;
    const { truncateTo } = this.#wanted;
    const end: Lsn = lsn(Math.min(log.flushed.lsn, truncateTo?.lsn ?? log.flushed.lsn));
    const image: MetaImage = { ...this.#wanted, history: cutHistory(log.history, end), durableEnd: end };
    this.#hasChanged = false;
    this.#inFlight = { ioId: this.#out.nextId(), image, startedAt: now };
    const { sends, replies } = this.#next;
    this.#next = noPromises();
    this.#out.push({
      kind: 'persistMeta',
      ioId: this.#inFlight.ioId,
      image,
      thenSend: sends,
      thenReply: replies,
    });
  }

  /** Returns whether `ioId` is the write in flight. If so, its image becomes the durable one. */
  finish(ioId: number): boolean {
    if (ioId !== this.#inFlight?.ioId) return false;
    const { image } = must(this.#inFlight, 'meta in flight');
    const before = this.#durable;
    assert(image.promised >= before.promised, 'promised proposals never decrease');
    assert(image.accepted >= before.accepted, 'accepted proposals never decrease');
    assert(compareVersions(image.config.version, before.config.version) >= 0, 'records never get older');
    assert(compareVersions(image.cutApplied, before.cutApplied) >= 0, 'cuts are never forgotten');
    this.#inFlight = undefined;
    this.#durable = image;
    for (const { to, message } of this.#behind.sends) this.#out.send(to, message);
    for (const { token, outcome } of this.#behind.replies) this.#out.reply(token, outcome);
    this.#behind = noPromises();
    return true;
  }
}
