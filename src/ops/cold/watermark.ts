/**
 * The root service's watermark for the cold primaries of one archive location (`archive/watermark/core.ts`).
 * Their tickets are the numbers of their records, so the next leader continues without a request for any
 * tenant.
 *
 * Must never publish an SCN that was taken after the notices of claims were listed (H7), or one that the
 * records of the open tickets were not standing at (Z5).
 */
import type { Destination } from '../../archive/destination-pool.ts';
import { WriterLayout } from '../../archive/layout.ts';
import {
  archiverInterruptedMs,
  crowdedPublishGapMs,
  crowdedRenewRounds,
  crowdedTenants,
  deletedNoticesMax,
  publishGapMs,
  watermarkRetryMs,
  watermarkRoundMs,
} from '../../archive/limits.ts';
import { listAll } from '../../archive/store/listing.ts';
import { failoverNoticePrefix } from '../../archive/watermark/cold-markers.ts';
import { openTickets, runLengths } from '../../archive/watermark/core.ts';
import {
  decodeFailoverNotice,
  encodeWatermark,
  type FailoverNotice,
  type Watermark,
} from '../../archive/watermark/format.ts';
import { readWatermark } from '../../archive/watermark/quiet-markers.ts';
import { isSurvivable } from '../../base/errors.ts';
import { type Scn, scn, type TenantId } from '../../base/scalars.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import { closedTicketMs, watermarkLostMs } from '../../replica/cold/limits.ts';
import { isHeard } from '../../replica/cold/report.ts';
import type { ColdView } from '../../replica/cold/view.ts';
import { asClaimed } from '../../role/deferred.ts';
import { type ColdArchive, type ColdEntry, watermarkKeyOf } from '../../sys/cold-record.ts';
import type { ColdTable } from '../../sys/cold-table.ts';
import { pagesOf } from '../role-change/cold-standby.ts';
import { ColdArchiveAudit, type ColdArchiveAuditOptions } from './archive-audit.ts';

export interface ColdWatermarkOptions extends ColdArchiveAuditOptions {
  readonly table: ColdTable;
  readonly view: ColdView;
  /** The `watermarkKeyOf` its records. */
  readonly key: string;
  readonly writer: string;
  /** A tenant that archives there. It may be warm. */
  readonly tenant: TenantId;
  /** Null if that tenant has another location by now, or none yet. */
  readonly open: (tenant: TenantId, access: 'existing' | 'write') => Promise<Destination | null>;
  /** Stops the primaries that a notice names. True once none of them is left. */
  readonly heedFailover: (notice: FailoverNotice) => Promise<boolean>;
}

/**
 * The number of rounds for which the notices are still read after the last cold tenant has woken. The paired
 * site takes a tenant for cold until the tenant marks its wake in the archive, and may announce a failover
 * meanwhile (Z10). Only successful rounds count, because an outage of the archive also delays those marks.
 */
const lateRounds = closedTicketMs / watermarkRoundMs;

export class ColdWatermark {
  readonly #options: ColdWatermarkOptions;
  readonly #layout: WriterLayout;
  readonly #audit: ColdArchiveAudit;
  #tenant: TenantId;
  #destination: Destination | null = null;
  #published: Watermark | null = null;
  /** The store had an earlier watermark of this site. */
  #isContinued = false;
  #open: readonly number[] = [];
  #scn = scn(0);
  #upTo = 0;
  #rounds = 0;
  #roundAt = 0;
  #stepAt = 0;
  #lateRoundsLeft = lateRounds;
  #listenAt = 0;
  #isWritable = false;
  /** Since when requests have been failing or running. */
  #troubledSince: number | null = null;
  #trouble: Pick<ColdArchive, 'problem' | 'errorCode'> = { problem: null };
  #work: Promise<void> | null = null;

  constructor(options: ColdWatermarkOptions) {
    this.#options = options;
    this.#layout = new WriterLayout(options.writer);
    this.#audit = new ColdArchiveAudit(options);
    this.#tenant = options.tenant;
  }

  /** No request is running, no ticket is listed, and no woken tenant can still get a notice. */
  get isEnded(): boolean {
    const tickets = this.#open.length + (this.#published?.closed.length ?? 0);
    return tickets === 0 && this.#lateRoundsLeft <= 0 && this.#work === null;
  }

  /** Does what is due, unless the last call is still at work. */
  async step(): Promise<void> {
    const { clock, table, view, key } = this.#options;
    const now = clock.now();
    const isInterrupted = now - (this.#troubledSince ?? now) >= archiverInterruptedMs;
    const trouble = isInterrupted ? this.#trouble : { problem: null };
    table.archives[key] = { scn: this.#published?.scn ?? scn(0), upTo: this.#upTo, ...trouble };
    if (this.#work !== null || now < this.#stepAt || (now < this.#roundAt && view.cursor === this.#upTo))
      return;
    if (this.#troubledSince === null)
      [this.#troubledSince, this.#trouble] = [now, { problem: 'the store does not respond' }];
    try {
      await (this.#work = this.#renew(now));
      this.#troubledSince = null;
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      this.#trouble = { problem: error.message, errorCode: error.code };
      this.#stepAt = clock.now() + watermarkRetryMs;
    } finally {
      this.#work = null;
    }
  }

  async close(): Promise<void> {
    await this.#work?.catch(() => undefined);
    await this.#audit.close();
    this.#destination?.release();
  }

  /** The tickets that the watermark vouches for, in ascending order. */
  tickets(): number[] {
    return this.#members()
      .filter(
        ({ role, isPending, isDoubted }) => role === 'PRIMARY' && isPending !== true && isDoubted !== true,
      )
      .flatMap(({ number, owes }) => (owes?.archive ? [] : number))
      .sort((one, other) => one - other);
  }

  #members(): ColdEntry[] {
    const { view, key } = this.#options;
    return [...view.entries.values()].filter(each => watermarkKeyOf(each) === key);
  }

  async #renew(now: number): Promise<void> {
    const { table, view, key, open } = this.#options;
    const members = this.#members();
    if (members[0] !== undefined) [this.#tenant, this.#lateRoundsLeft] = [members[0].id, lateRounds];
    this.#destination ??= await open(this.#tenant, 'existing');
    if (this.#destination === null) {
      if (members.length === 0) this.#lateRoundsLeft = 0;
      return;
    }
    const { store } = this.#destination;
    if (members.length === 0 && this.#published === null) return this.#listen(store, now);
    const isCrowded = members.length >= crowdedTenants;
    const rounds = isCrowded ? crowdedRenewRounds : 1;
    if (now >= this.#roundAt) {
      const closedScn = view.head?.scn ?? this.#scn;
      await this.#checkStored(this.#destination);
      const heeded = await this.#heedNotices(store);
      if (this.#isContinued) await table.noteChecked(key);
      await this.#beginWriting(store, heeded);
      if (this.#rounds++ % rounds === 0) this.#scn = closedScn;
    } else if (this.tickets().join() !== this.#open.join()) {
      // The tickets have changed, so a watermark is about to be written between rounds. The stored one is
      // checked first: it is the only sign that the archive was replaced, and the write would destroy it.
      await this.#checkStored(this.#destination);
    }
    await this.#publish(store, watermarkRoundMs * rounds);
    if (now >= this.#roundAt) {
      this.#lateRoundsLeft -= 1;
      await this.wakeUnarchived(members);
      this.#audit.step(this.#destination, members);
      this.#roundAt = now + watermarkRoundMs;
    }
    this.#stepAt = now + (isCrowded ? crowdedPublishGapMs : publishGapMs);
  }

  /**
   * Wakes the tenants that cooled while this archive was unavailable, so that they archive the log that it
   * lacks (Z13). Call it after a whole round has succeeded, which shows that the archive works again.
   */
  wakeUnarchived(members: readonly ColdEntry[]): Promise<void> {
    const owing = members.filter(({ owes, isDue, isPending }) => owes?.archive && !isDue && !isPending);
    return this.#options.table.flag(owing, { isDue: true });
  }

  /**
   * Reads only the notices, for a location at which this root service has had no cold tenant. It has nothing
   * to publish there, so it leaves the stored watermark as it is.
   */
  async #listen(store: ObjectStore, now: number): Promise<void> {
    if (now < this.#listenAt) return;
    await this.#beginWriting(store, await this.#heedNotices(store));
    this.#lateRoundsLeft -= 1;
    this.#listenAt = now + watermarkRoundMs;
  }

  /**
   * Deletes the heeded notices, and checks once that the archive is writable. Call it after all reads of a
   * round: a full or read-only archive fails here, but its notices must still be heeded.
   */
  async #beginWriting(store: ObjectStore, heeded: readonly string[]): Promise<void> {
    for (const key of heeded.slice(0, deletedNoticesMax)) await store.delete(key);
    if (!this.#isWritable) (await this.#options.open(this.#tenant, 'write'))?.release();
    this.#isWritable = true;
  }

  /**
   * Compares the stored watermark with the expected one. If the archive was emptied or replaced by an older
   * copy, this wakes the tenants whose log it may lack, and their archivers repair it.
   */
  async #checkStored({ store, mustBeMounted }: Destination): Promise<void> {
    const { clock, table, writer } = this.#options;
    const stored = await readWatermark(store, writer);
    const members = this.#members();
    const margin = watermarkLostMs * 1_000;
    const isLost =
      this.#published === null
        ? stored === null &&
          members.some(({ archive, time }) => archive !== null && time < clock.wall() - margin)
        : (stored?.scn ?? 0) < this.#published.scn - margin;
    if (isLost) {
      // An unmounted archive looks empty too, but waking the tenants would not repair it, so this throws.
      await mustBeMounted();
      await table.flag(members, { isDue: true });
    }
    const isListed = stored === null ? () => false : openTickets(stored);
    if (this.#published !== null) {
      const isOlder = (stored?.scn ?? 0) < this.#published.scn;
      const vouched = new Set(this.#open);
      const unknown = members.filter(({ role, number }) => role === 'PRIMARY' && !isListed(number));
      // An archive that is only a little older can lack the log of just the tenants that have cooled since.
      if (!isLost && (isOlder || unknown.some(({ number }) => vouched.has(number))))
        await table.flag(unknown, { isDue: true });
      return;
    }
    const unlisted = members.filter(
      ({ archive, role, number }) => archive !== null && role === 'PRIMARY' && !isListed(number),
    );
    const ofEarlierPeriods = unlisted.filter(({ number }) => number < table.site.run);
    await table.flag(ofEarlierPeriods, { isUnlisted: true });
    // These tenants cooled well after the stored watermark was written, under an earlier root service that
    // had the time to list them. The store has probably lost its last writes, so the tenants are woken.
    const newer = unlisted.filter(
      each => stored !== null && each.time > stored.scn + margin && table.isInherited(each),
    );
    await table.flag(newer, { isDue: true });
    this.#isContinued = stored !== null;
    this.#published = stored;
    this.#open = members.map(({ number }) => number).filter(isListed);
  }

  /**
   * Acts on the notices that other sites have left in the archive, and returns those that may be deleted. A
   * notice of a claim names one cold primary by its ticket. That primary is woken, and its restart check
   * fences it. A failover of the paired site writes no claims for cold tenants, but names them all in one
   * failover notice, which goes to `heedFailover`.
   */
  async #heedNotices(store: ObjectStore): Promise<readonly string[]> {
    const { table, view, writer, heedFailover } = this.#options;
    const notices = await listAll(store, this.#layout.prefix);
    if (notices.length === 0) return [];
    const tickets = new Set(notices.map(key => this.#layout.ticketOfNotice(key)));
    await view.refresh();
    const claimed = this.#members().filter(({ number }) => tickets.has(number));
    const ordered = claimed.flatMap(({ id, isOrdered }) => (isOrdered ? id : []));
    for (const page of pagesOf(ordered)) await table.rewrite(page, asClaimed);
    await table.release(claimed);
    const heeded: string[] = [];
    for (const key of notices) {
      const bytes = key.startsWith(failoverNoticePrefix(writer)) ? await store.get(key) : undefined;
      const notice = bytes && decodeFailoverNotice(bytes);
      const isDone = notice ? await heedFailover(notice) : bytes === undefined || this.#mayDeleteDamaged(key);
      if (isDone) heeded.push(key);
    }
    await view.refresh();
    return heeded;
  }

  /** A damaged notice may be the only record of a failover, so it stays until the paired sites respond. */
  #mayDeleteDamaged(key: string): boolean {
    const { table, clock, logger } = this.#options;
    const peers = Object.keys(table.site.contacts);
    if (peers.length === 0 || !peers.every(peer => isHeard(table.site, peer, clock.wall()))) return false;
    logger.warn({ key }, 'deleting a damaged failover notice, because the paired sites respond');
    return true;
  }

  async #publish(store: ObjectStore, renewMs: number): Promise<void> {
    const { cursor } = this.#options.view;
    const tickets = this.tickets();
    const [open, cold] = [new Set(tickets), new Set(this.#members().map(({ number }) => number))];
    const last = this.#published;
    const closed = [
      ...(last?.closed ?? []).filter(
        ([ticket, at]) => cold.has(ticket) || this.#scn - at < closedTicketMs * 1_000,
      ),
      ...this.#open.map((ticket): [number, Scn] => [ticket, last?.scn ?? scn(0)]),
    ].filter(([ticket]) => !open.has(ticket));
    const watermark = { scn: this.#scn, renewMs, open: runLengths(tickets), closed };
    if (JSON.stringify(watermark) !== JSON.stringify(last))
      await store.put(this.#layout.watermark, encodeWatermark(watermark));
    this.#published = watermark;
    this.#open = tickets;
    this.#upTo = cursor;
  }
}
