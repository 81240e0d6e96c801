/**
 * Does the periodic work of all idle tenants that one server archives to one destination, with one timer and
 * a request rate that does not grow with their number (`watermark/core.ts`).
 *
 * Each round lists the writer's own objects, and then renews the watermark. The listing shows notices of
 * claims. It also shows the anchor, an object that is newer than the members' markers: if that is missing,
 * the store was emptied or put back. Between rounds the writer publishes closed tickets for readers that
 * wait, and audits one member at a time. Once any tenant has lost objects, it audits them all.
 *
 * Must never publish an SCN that was taken after the listing: a reader that follows only the watermark relies
 * on the writer having seen every claim up to that SCN.
 */
import { isSurvivable } from '../../base/errors.ts';
import { areOutliers } from '../../base/outliers.ts';
import { type MonoMs, type Scn, scn } from '../../base/scalars.ts';
import type { Timer } from '../../platform/clock.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import { Periodic } from '../../platform/periodic.ts';
import type { ServicePorts } from '../../platform/service-ports.ts';
import { WriterLayout } from '../layout.ts';
import {
  archiverInterruptedMs,
  archiverStalledMs,
  callPollMs,
  crowdedPublishGapMs,
  crowdedRenewRounds,
  crowdedTenants,
  piecesInFlightMax,
  publishGapMs,
  quietAuditMs,
  deletedNoticesMax,
  expelledPerRoundMax,
  watermarkRetryMs,
  watermarkRoundMs,
  watermarkSweepMs,
} from '../limits.ts';
import { objectExists } from '../store/cold-storage.ts';
import { listAll } from '../store/listing.ts';
import { pipelined } from '../store/pipeline.ts';
import { followsClock, TicketBook } from './core.ts';
import { encodeWatermark, type Ticket } from './format.ts';
import { sweepWatermarks } from './sweep.ts';

/** One idle period of one tenant. */
export interface WatermarkMember {
  /** It holds log back, so its notices are urgent. */
  readonly isBeacon?: boolean;
  /** The log's closed SCN; null if the log has moved. */
  closedScn(): Scn | null;
  /** The writer has closed the ticket. With `isSuspect`, the archive may have lost objects. */
  expelled(isSuspect: boolean): void;
  /** Checks that the tenant's objects are there. Resolves with the number of requests. */
  audit(): Promise<number>;
  /** Records the last SCN of the closed ticket with the tenant, if the archive has no later log. */
  settle(lastScn: Scn): Promise<void>;
}

export interface WatermarkWriterOptions extends ServicePorts {
  readonly store: ObjectStore;
  /** An id that has never been used before. */
  readonly id: string;
}

export class WatermarkWriter {
  readonly #options: WatermarkWriterOptions;
  readonly #layout: WriterLayout;
  readonly #book = new TicketBook();
  /** The members, least recently audited first. */
  readonly #members = new Map<number, WatermarkMember>();
  readonly #unsettled = new Map<number, WatermarkMember>();
  readonly #beacons = new Set<number>();
  readonly #calls: Periodic;
  #published = { scn: scn(0), issued: 0 };
  #isChanged = false;
  /** The number of the anchor that is known to be stored, or 0 if there is none. */
  #anchor = 0;
  #needsAnchor = false;
  #rounds = 0;
  /** The members that lagged in the last sample. Those that stay hold the watermark back. */
  #lagging = 0;
  #roundAt = 0;
  #publishAt = 0;
  #auditAt = 0;
  /** Some tenant has lost objects since the last audit of all members. */
  #isDoubted = false;
  #auditAllAt = 0;
  #sweepAt = 0;
  #timer: Timer | null = null;
  #work: Promise<void> | null = null;
  #busySince: MonoMs | null = null;
  #failure: { readonly since: MonoMs; readonly message: string } | null = null;
  #isChoreRunning = false;
  #isClosed = false;

  constructor(options: WatermarkWriterOptions) {
    this.#options = options;
    this.#layout = new WriterLayout(options.id);
    this.#calls = new Periodic(options.clock, callPollMs, () => this.#lookForCall(), options.onFatal);
  }

  /** Why the watermark has not been renewed for long; null if all is well. */
  get problem(): string | null {
    const now = this.#options.clock.now();
    if (this.#failure !== null && now - this.#failure.since >= archiverInterruptedMs)
      return this.#failure.message;
    return now - (this.#busySince ?? now) >= archiverStalledMs ? 'the store does not respond' : null;
  }

  /** Null if the member's log has moved, or its closed SCN does not follow the clock. */
  join(member: WatermarkMember): { readonly ticket: Ticket; readonly scn: Scn } | null {
    const { clock, id } = this.#options;
    const closedScn = member.closedScn();
    if (closedScn === null || !followsClock(closedScn, clock.wall())) return null;
    if (this.#members.size === 0) this.#auditAt = clock.now() + quietAuditMs;
    const number = this.#book.issue(closedScn);
    this.#members.set(number, member);
    if (member.isBeacon === true) this.#beacons.add(number);
    if (this.#beacons.size > 0) this.#calls.start();
    this.#changed();
    return { ticket: { writer: id, number }, scn: closedScn };
  }

  /** A member's marker is stored. */
  marked(): void {
    this.#needsAnchor = true;
    this.#changed();
  }

  leave(ticket: number): void {
    const member = this.#members.get(ticket);
    if (member === undefined) return;
    this.#members.delete(ticket);
    this.#beacons.delete(ticket);
    if (this.#beacons.size === 0) this.#calls.stop();
    this.#unsettled.set(ticket, member);
    // Readers use a closed ticket only together with the chain.
    this.#book.renew(ticket, member.closedScn() ?? scn(0));
    this.#book.close(ticket);
    this.#changed();
  }

  /** Withdraws a ticket whose marker may not be stored. These must not pile up while store writes fail. */
  withdraw(ticket: number): void {
    this.leave(ticket);
    this.#forget(ticket);
  }

  /** A tenant at this destination has lost objects. What removed them has rarely spared the others. */
  doubt(): void {
    this.#isDoubted = true;
    if (!this.#isClosed && this.#failure === null) void this.#doChores();
  }

  /** What the stored watermark says of an open ticket; 0 if nothing. */
  publishedScn(ticket: number): Scn {
    return ticket < this.#published.issued ? this.#published.scn : scn(0);
  }

  /** Tries once to publish the last changes. The watermark stays, for the markers that name it. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#calls.stop();
    this.#timer?.cancel();
    await this.#work;
    if (this.#isChanged) await this.#attempt(() => this.#publish());
  }

  get #isCrowded(): boolean {
    return this.#members.size >= crowdedTenants;
  }

  /** A read costs a twelfth of a listing. The round deletes the call. */
  async #lookForCall(): Promise<void> {
    await this.#attempt(async () => {
      if ((await this.#options.store.get(this.#layout.call)) === undefined) return;
      this.#roundAt = 0;
      this.#schedule();
    });
  }

  #changed(): void {
    if (this.#isChanged && this.#timer !== null) return;
    this.#isChanged = true;
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isClosed || this.#work !== null) return;
    this.#timer?.cancel();
    this.#timer = null;
    if (!this.#isChanged && this.#members.size === 0 && this.#unsettled.size === 0) return;
    const { clock } = this.#options;
    const at = this.#isChanged ? Math.min(this.#roundAt, this.#publishAt) : this.#roundAt;
    this.#timer = clock.after(Math.max(0, at - clock.now()), () => {
      this.#timer = null;
      this.#work = this.#run();
    });
  }

  async #run(): Promise<void> {
    const { clock, logger, store } = this.#options;
    const started = clock.now();
    const isRound = !this.#isChanged || this.#failure !== null || started >= this.#roundAt;
    if (isRound) this.#roundAt = started + watermarkRoundMs;
    this.#busySince = started;
    const message = await this.#attempt(() => (isRound ? this.#round() : this.#publish()));
    if (message !== null && this.#failure === null)
      logger.warn({ dest: store.name, error: message }, 'failed to renew the watermark of idle tenants');
    this.#failure = message === null ? null : { since: this.#failure?.since ?? started, message };
    if (message !== null) this.#roundAt = clock.now() + watermarkRetryMs;
    const gapMs = this.#isCrowded ? crowdedPublishGapMs : publishGapMs;
    this.#publishAt = message === null ? clock.now() + gapMs : this.#roundAt;
    this.#busySince = null;
    this.#work = null;
    if (isRound && message === null) void this.#doChores();
    this.#schedule();
  }

  async #round(): Promise<void> {
    this.#rounds += 1;
    const renews =
      !this.#isCrowded || this.#lagging > expelledPerRoundMax || this.#rounds % crowdedRenewRounds === 0;
    const samples = renews ? this.#sample() : [];
    await this.#readOwnObjects();
    for (const [ticket, closedScn] of samples) this.#book.renew(ticket, closedScn);
    if (renews || this.#isChanged) await this.#publish();
  }

  #sample(): (readonly [number, Scn])[] {
    const now = this.#options.clock.wall();
    const samples: (readonly [number, Scn])[] = [];
    const lagging: number[] = [];
    for (const [ticket, member] of this.#members) {
      const closedScn = member.closedScn();
      if (closedScn === null) this.#expel(ticket, false);
      else if (followsClock(closedScn, now)) samples.push([ticket, closedScn]);
      else lagging.push(ticket);
    }
    this.#lagging = lagging.length;
    if (areOutliers(lagging.length, this.#members.size, expelledPerRoundMax))
      for (const ticket of lagging.slice(0, expelledPerRoundMax)) this.#expel(ticket, false);
    return samples;
  }

  async #readOwnObjects(): Promise<void> {
    const { store } = this.#options;
    const keys = await listAll(store, this.#layout.prefix);
    for (const key of keys) this.#expel(this.#layout.ticketOfNotice(key) ?? -1, false);
    const anchor = this.#layout.anchor(this.#anchor);
    if (this.#anchor > 0 && !keys.includes(anchor) && !(await objectExists(store, anchor))) {
      this.#anchor = 0;
      for (const ticket of this.#members.keys()) this.#expel(ticket, true);
    }
    for (const key of keys.filter(each => each !== anchor).slice(0, deletedNoticesMax))
      await store.delete(key);
  }

  #expel(ticket: number, isSuspect: boolean): void {
    const member = this.#members.get(ticket);
    if (member === undefined) return;
    this.leave(ticket);
    member.expelled(isSuspect);
  }

  async #publish(): Promise<void> {
    const { store } = this.#options;
    const { issued } = this.#book;
    const watermark = this.#book.watermark(watermarkRoundMs * (this.#isCrowded ? crowdedRenewRounds : 1));
    const needsAnchor = this.#needsAnchor;
    this.#isChanged = false;
    this.#needsAnchor = false;
    try {
      await store.put(this.#layout.watermark, encodeWatermark(watermark));
      this.#published = { scn: watermark.scn, issued };
      if (needsAnchor) await this.#moveAnchor(issued);
    } catch (error) {
      this.#isChanged = true;
      this.#needsAnchor ||= needsAnchor;
      throw error;
    }
  }

  /** The old anchor is checked first, or the new one would hide that it was lost. */
  async #moveAnchor(issued: number): Promise<void> {
    await this.#readOwnObjects();
    const next = Math.max(issued, this.#anchor + 1);
    await this.#options.store.put(this.#layout.anchor(next), new Uint8Array(1));
    this.#anchor = next;
  }

  /** Work that must not delay the rounds. What fails is tried again later. */
  async #doChores(): Promise<void> {
    if (this.#isChoreRunning) return;
    this.#isChoreRunning = true;
    for (const chore of [
      () => this.#settle(),
      () => this.#audit(),
      () => this.#auditAll(),
      () => this.#sweep(),
    ])
      if (!this.#isClosed) await this.#attempt(chore);
    this.#isChoreRunning = false;
  }

  /** Settles all closed tickets. With a limit per round, they would pile up when tenants wake faster. */
  async #settle(): Promise<void> {
    const settling = pipelined([...this.#book.closed], piecesInFlightMax, async ([ticket, lastScn]) => {
      await this.#unsettled.get(ticket)?.settle(lastScn);
      return ticket;
    });
    for await (const ticket of settling) {
      this.#forget(ticket);
      if (this.#isClosed) return;
    }
  }

  #forget(ticket: number): void {
    this.#unsettled.delete(ticket);
    this.#book.forget(ticket);
  }

  async #audit(): Promise<void> {
    const { clock } = this.#options;
    const [next] = this.#members;
    if (next === undefined || clock.now() < this.#auditAt) return;
    const [ticket, member] = next;
    this.#members.delete(ticket);
    this.#members.set(ticket, member);
    const from = Math.max(this.#auditAt, clock.now() - watermarkRoundMs);
    this.#auditAt = from + quietAuditMs;
    this.#auditAt = from + quietAuditMs * Math.max(1, await member.audit());
  }

  /** The members that it finds damaged raise a doubt too, so the next such audit has to wait. */
  async #auditAll(): Promise<void> {
    const { clock } = this.#options;
    if (!this.#isDoubted || clock.now() < this.#auditAllAt) return;
    const audits = pipelined([...this.#members], piecesInFlightMax, async ([ticket, member]) =>
      this.#members.has(ticket) ? member.audit() : 0,
    );
    for await (const _requests of audits) if (this.#isClosed) return;
    this.#isDoubted = false;
    this.#auditAllAt = clock.now() + quietAuditMs;
  }

  async #sweep(): Promise<void> {
    const { clock, store, id } = this.#options;
    if (clock.now() < this.#sweepAt) return;
    await sweepWatermarks(store, id, clock.wall());
    this.#sweepAt = clock.now() + watermarkSweepMs;
  }

  /** Resolves with the message of a failure, or null. */
  async #attempt(work: () => Promise<void>): Promise<string | null> {
    try {
      await work();
      return null;
    } catch (error) {
      if (isSurvivable(error)) return error.message;
      this.#options.onFatal(error);
      return String(error);
    }
  }
}
