/**
 * Driver of `role/observer/archive-core.ts`: a site's link to the shared archive as its observer.
 *
 * The absence of the next entry grants the lease, and an emptied store lacks that entry too. So each look
 * ends by reading the first and the last entry again.
 *
 * Must never delete or overwrite an entry, or let a write or a sign of life keep a reader from its lease.
 */
import { LeaseLayout } from '../../archive/layout.ts';
import { unlessCold } from '../../archive/store/cold-storage.ts';
import type { StoreTiming } from '../../archive/store/deadline.ts';
import { publicLocation } from '../../archive/store/location.ts';
import { sameBytes } from '../../archive/store/object-key.ts';
import { failureOf, isSurvivable, ObError } from '../../base/errors.ts';
import { within } from '../../platform/clock.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import type { Random } from '../../platform/random.ts';
import type { ServicePorts } from '../../platform/service-ports.ts';
import {
  ArchiveObserverCore,
  firstLeaseEntry,
  type LeaseEntry,
  leaseEntrySchema,
} from '../../role/observer/archive-core.ts';
import { type Answer, type Enrolment, otherSite, type Renewal } from '../../role/observer/protocol.ts';
import { archiveRestMs, archiveRetestMs, archiveTiming, leaseEntriesAtOnce, signOfLifeMs } from './limits.ts';
import type { ObserverLink } from './observer-link.ts';

export interface ArchiveObserverPorts extends Pick<ServicePorts, 'clock' | 'onFatal'> {
  readonly site: { readonly id: string };
  readonly random: Random;
  /** With `write`, it also tests the store's conditional writes. */
  readonly openArchive: (
    location: string,
    access: 'existing' | 'write',
    timing: StoreTiming,
  ) => Promise<ObjectStore>;
}

const encode = (entry: LeaseEntry): Uint8Array => Buffer.from(JSON.stringify(entry));

export class ArchiveObserver implements ObserverLink {
  readonly #ports: ArchiveObserverPorts;
  readonly #enrolment: Enrolment;
  readonly #location: () => string;
  readonly #core: ArchiveObserverCore;
  readonly #layout: LeaseLayout;
  #store: Promise<ObjectStore> | null = null;
  /** The last entry that the core knows, as it is stored. */
  #last: Uint8Array = new Uint8Array();
  #isWhole = false;
  /** When the log was last found whole, unless another look is due. */
  #lookedAt = Number.NEGATIVE_INFINITY;
  #signedAt = Number.NEGATIVE_INFINITY;
  #isReadingSign = false;
  #peerEntries = 0;
  readonly #writes = new Map<'entry' | 'sign', Promise<void>>();
  #writeFailure: ObError | null = null;

  /** `location` is asked at each opening, because its keys may be replaced. */
  constructor(ports: ArchiveObserverPorts, enrolment: Enrolment, location: () => string) {
    this.#ports = ports;
    this.#enrolment = enrolment;
    this.#location = location;
    this.#core = new ArchiveObserverCore(enrolment, ports.site.id, ports.clock.now());
    this.#layout = new LeaseLayout(enrolment.id);
  }

  async register(enrolment: Enrolment, timeoutMs: number): Promise<void> {
    await this.#use(timeoutMs, store =>
      store.putIfAbsent(this.#layout.entry(0), encode(firstLeaseEntry(enrolment))),
    );
  }

  get entries(): number {
    return this.#core.length;
  }

  peerKnows(entries: number): void {
    this.#core.peerIsUpgraded();
    if (entries > Math.max(this.#core.length, this.#peerEntries)) this.#lookedAt = Number.NEGATIVE_INFINITY;
    this.#peerEntries = entries;
  }

  mayRest(renewal: Renewal): boolean {
    const now = this.#ports.clock.now();
    this.#core.setApart(false, now);
    const restMs = this.#writeFailure === null ? archiveRestMs : archiveRetestMs;
    return now - this.#lookedAt < restMs && this.#core.isSettled(renewal, now);
  }

  async renew(renewal: Renewal, timeoutMs: number, isApart: boolean): Promise<Answer> {
    const { clock } = this.#ports;
    const core = this.#core;
    const peerEntries = this.#peerEntries;
    core.setApart(isApart, clock.now());
    this.#lookedAt = Number.NEGATIVE_INFINITY;
    const store = await this.#use(timeoutMs, async opened => {
      // A write is conditional, so it need not wait for the look, unless the log was in doubt before.
      const written = this.#isWhole && this.#writeFailure === null ? this.#append(opened, renewal) : null;
      this.#isWhole = false;
      if (!(await this.look(opened))) return null;
      this.#isWhole = true;
      // A site that holds its lease must not lose it to a slow write.
      if (written !== null) await within(clock, timeoutMs / 10, written);
      return opened;
    });
    if (store === null) return { outcome: 'unknown' };
    if (Math.max(core.length, peerEntries) >= this.#peerEntries) this.#lookedAt = clock.now();
    const written = this.#append(store, renewal);
    if (written !== null) await within(clock, timeoutMs / (core.isReader || !isApart ? 10 : 2), written);
    if (core.needsSigns) this.#readSign(store, renewal.site).catch(this.#ports.onFatal);
    // After a failure, the sign also tests whether the store accepts writes again.
    if (core.needsSigns || this.#writeFailure !== null) this.#showLife(store, renewal.site);
    const answer = core.answer(renewal, clock.now());
    return { ...answer, ...(this.#writeFailure !== null && { cannotStore: this.#writeFailure.message }) };
  }

  close(): void {
    const opened = this.#store;
    this.#store = null;
    if (opened !== null) failureOf(opened.then(store => store.close())).catch(this.#ports.onFatal);
  }

  /** Reads the log to its end. Returns false unless the store still has what was read before. */
  async look(store: ObjectStore): Promise<boolean> {
    const core = this.#core;
    for (let count = 1; ; count = Math.min(2 * count, leaseEntriesAtOnce)) {
      const first = core.length;
      const keys = Array.from({ length: count }, (_, at) => this.#layout.entry(first + at));
      const found = await Promise.all(keys.map(key => store.get(key)));
      for (const [at, bytes] of found.entries()) {
        if (bytes === undefined) return this.isWhole(store);
        this.#add(first + at, bytes);
      }
    }
  }

  async isWhole(store: ObjectStore): Promise<boolean> {
    const [number, known] = [this.#core.length - 1, this.#last];
    if (number < 0) return false;
    // An object in cold storage still exists.
    const read = (at: number): Promise<Uint8Array | undefined> =>
      unlessCold(store.get(this.#layout.entry(at)), known);
    const [first, last] = await Promise.all([read(0), read(number)]);
    return first !== undefined && last !== undefined && sameBytes(last, known);
  }

  #add(number: number, bytes: Uint8Array): void {
    if (number !== this.#core.length) return;
    this.#core.add(number, this.#decode(number, bytes), this.#ports.clock.now());
    this.#last = bytes;
  }

  #decode(number: number, bytes: Uint8Array): LeaseEntry {
    try {
      return leaseEntrySchema.parse(JSON.parse(Buffer.from(bytes).toString()));
    } catch (error) {
      throw this.#unusable(`${this.#layout.entry(number)} is damaged`, error);
    }
  }

  /**
   * Null if the renewal needs no entry. If the other site has taken the number, a look finds its entry. A
   * write also succeeds in an emptied store, so the entry counts only once the log has been found whole.
   */
  #append(store: ObjectStore, renewal: Renewal): Promise<void> | null {
    const now = this.#ports.clock.now();
    const [number, entry] = [this.#core.length, this.#core.nextEntry(renewal, now)];
    if (entry === null) return null;
    return this.#write('entry', async () => {
      const bytes = encode(entry);
      this.#core.proposed(entry, now);
      if ((await store.putIfAbsent(this.#layout.entry(number), bytes)) !== 'created') return;
      if (await this.isWhole(store)) this.#add(number, bytes);
    });
  }

  #showLife(store: ObjectStore, site: string): void {
    const { clock, random } = this.#ports;
    if (clock.now() - this.#signedAt < signOfLifeMs(this.#enrolment.thresholdMs)) return;
    this.#signedAt = clock.now();
    void this.#write('sign', () => store.put(this.#layout.sign(site), Buffer.from(random.uuid())));
  }

  /** Runs beside the renewals, because a grant needs only the log. */
  async #readSign(store: ObjectStore, site: string): Promise<void> {
    if (this.#isReadingSign) return;
    const { clock, random } = this.#ports;
    const read = async (): Promise<void> => {
      const key = this.#layout.sign(otherSite(this.#enrolment, site).id);
      const bytes = await unlessCold(store.get(key), undefined);
      this.#core.sawSign(bytes === undefined ? null : Buffer.from(bytes).toString(), clock.now());
    };
    this.#isReadingSign = true;
    const failure = await failureOf(read());
    this.#isReadingSign = false;
    // Until 0.10: a site that cannot announce itself is presumed alive while its sign is unreadable.
    if (failure !== null && !this.#core.canAnnounce) this.#core.sawSign(random.uuid(), clock.now());
  }

  /** Joins a write of this kind that is in progress. Never rejects. */
  #write(kind: 'entry' | 'sign', write: () => Promise<void>): Promise<void> {
    const run = async (): Promise<void> => {
      this.#writeFailure = await failureOf(write());
      this.#writes.delete(kind);
    };
    return this.#writes.getOrInsertComputed(kind, () => run().catch(this.#ports.onFatal));
  }

  /** After a failure the store is opened again, as its keys may have been replaced. */
  async #use<Result>(timeoutMs: number, work: (store: ObjectStore) => Promise<Result>): Promise<Result> {
    const { clock, openArchive } = this.#ports;
    this.#store ??= openArchive(this.#location(), 'existing', archiveTiming(this.#enrolment.thresholdMs));
    const opened = this.#store;
    const done = opened.then(work).then(
      result => ({ result }),
      (error: unknown) => {
        if (this.#store === opened) this.close();
        if (!isSurvivable(error) || error.code === 'OBS_FAILOVER_ARCHIVE_UNUSABLE') throw error;
        throw this.#unusable(error.message, error);
      },
    );
    const found = await within(clock, timeoutMs, done);
    if (found === undefined) throw this.#unusable(`no answer within ${Math.ceil(timeoutMs)} ms`);
    return found.result;
  }

  #unusable(why: string, cause?: unknown): ObError {
    const dest = publicLocation(this.#location());
    return new ObError('OBS_FAILOVER_ARCHIVE_UNUSABLE', { dest, why }, cause);
  }
}
