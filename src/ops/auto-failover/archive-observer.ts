/**
 * Driver of `role/observer/archive-core.ts`: a site's link to the shared archive as its observer.
 *
 * The absence of the next entry grants the lease, and an emptied store lacks that entry too. So each look
 * ends by reading the first and the last entry again.
 *
 * Must never delete or overwrite an entry, or let a write delay a grant: a full store must stop no primary.
 */
import { LeaseLayout } from '../../archive/layout.ts';
import { unlessCold } from '../../archive/store/cold-storage.ts';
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
import { archiveRestMs, leaseEntriesAtOnce, signOfLifeMs } from './limits.ts';
import type { ObserverLink } from './observer-link.ts';

export interface ArchiveObserverPorts extends Pick<ServicePorts, 'clock' | 'onFatal'> {
  readonly random: Random;
  /** With `write`, it also tests the store's conditional writes. */
  readonly openArchive: (location: string, access: 'existing' | 'write') => Promise<ObjectStore>;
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
  /** When the log was last found whole, unless a look has failed since. */
  #lookedAt = Number.NEGATIVE_INFINITY;
  #signedAt = Number.NEGATIVE_INFINITY;
  readonly #writing = new Set<'entry' | 'sign'>();
  #writeFailure: ObError | null = null;

  /** `location` is asked at each opening, because its keys may be replaced. */
  constructor(ports: ArchiveObserverPorts, enrolment: Enrolment, location: () => string) {
    this.#ports = ports;
    this.#enrolment = enrolment;
    this.#location = location;
    this.#core = new ArchiveObserverCore(enrolment);
    this.#layout = new LeaseLayout(enrolment.id);
  }

  async register(enrolment: Enrolment, timeoutMs: number): Promise<void> {
    await this.#use(timeoutMs, store =>
      store.putIfAbsent(this.#layout.entry(0), encode(firstLeaseEntry(enrolment))),
    );
  }

  mayRest(renewal: Renewal): boolean {
    const now = this.#ports.clock.now();
    return now - this.#lookedAt < archiveRestMs && this.#core.isSettled(renewal, now);
  }

  async renew(renewal: Renewal, timeoutMs: number, isApart: boolean): Promise<Answer> {
    const { clock } = this.#ports;
    this.#lookedAt = Number.NEGATIVE_INFINITY;
    const { store, isWhole } = await this.#use(timeoutMs, async opened => {
      const [found] = await Promise.all([this.look(opened), this.#readSign(opened, renewal.site)]);
      return { store: opened, isWhole: found };
    });
    if (!isWhole) return { outcome: 'unknown' };
    this.#lookedAt = clock.now();
    const entry = this.#core.nextEntry(renewal, clock.now());
    if (entry !== null) await within(clock, timeoutMs / 5, this.#append(store, entry));
    const answer = this.#core.answer(renewal, clock.now());
    if (isApart && answer.outcome === 'granted') this.#showLife(store, renewal.site);
    const failure = isApart || entry !== null ? this.#writeFailure : null;
    return { ...answer, ...(failure !== null && { cannotStore: failure.message }) };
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

  /** If the other site has taken the number, the next look finds its entry. */
  #append(store: ObjectStore, entry: LeaseEntry): Promise<void> {
    const [number, bytes] = [this.#core.length, encode(entry)];
    return this.#write('entry', async () => {
      if ((await store.putIfAbsent(this.#layout.entry(number), bytes)) === 'created')
        this.#add(number, bytes);
    });
  }

  #showLife(store: ObjectStore, site: string): void {
    const { clock, random } = this.#ports;
    if (clock.now() - this.#signedAt < signOfLifeMs(this.#enrolment.thresholdMs)) return;
    this.#signedAt = clock.now();
    void this.#write('sign', () => store.put(this.#layout.sign(site), Buffer.from(random.uuid())));
  }

  async #readSign(store: ObjectStore, site: string): Promise<void> {
    const key = this.#layout.sign(otherSite(this.#enrolment, site).id);
    const bytes = await unlessCold(store.get(key), undefined);
    this.#core.sawSign(bytes === undefined ? null : Buffer.from(bytes).toString(), this.#ports.clock.now());
  }

  /** Runs one write of each kind at a time. Never rejects. */
  async #write(kind: 'entry' | 'sign', write: () => Promise<void>): Promise<void> {
    if (this.#writing.has(kind)) return;
    this.#writing.add(kind);
    try {
      this.#writeFailure = await failureOf(write());
    } catch (error) {
      this.#ports.onFatal(error);
    }
    this.#writing.delete(kind);
  }

  /** After a failure the store is opened again, as its keys may have been replaced. */
  async #use<Result>(timeoutMs: number, work: (store: ObjectStore) => Promise<Result>): Promise<Result> {
    const { clock, openArchive } = this.#ports;
    this.#store ??= openArchive(this.#location(), 'existing');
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
