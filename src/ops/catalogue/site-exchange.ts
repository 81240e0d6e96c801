/**
 * Exchanges the changes of the catalogue with the paired sites. A request and its response have the same
 * form, so either site may call. A site calls when it starts and when its records change, and polls only a
 * site that cannot call back.
 */
import { z } from 'zod';
import type { SiteFinding } from '../../api/site/site-types.ts';
import { Catalogue, type CatalogueRecord, catalogueRecord, keyOf } from '../../archive/catalogue/records.ts';
import { coalesced } from '../../base/coalesced.ts';
import { ObError } from '../../base/errors.ts';
import { BackgroundWork } from '../../platform/background-work.ts';
import { sleep, within } from '../../platform/clock.ts';
import { movesMax } from '../move/limits.ts';
import { awaitedNames } from '../move/move-core.ts';
import { invitationsMax } from '../site/limits.ts';
import type { Handovers } from '../site/reconcile/reconcile-core.ts';
import type { Pairing } from '../site/site-store.ts';
import { stuckFindings } from '../stuck-findings.ts';
import { handoversOf } from './handovers.ts';
import { erasePollMs, erasingMax, oneWayPollMs, pageBytesMax, retryPause } from './limits.ts';
import type { CataloguePorts } from './ports.ts';

const count = z.int().min(0);
const siteId = z.string().max(128);
const message = z.object({
  id: siteId,
  /** What the sender has of the receiver's changes. */
  link: z.object({ id: siteId, received: count }).nullable(),
  /** The sender's changes with numbers in (`after`, `upTo`]. Its latest change is `end`. */
  records: z.array(catalogueRecord),
  after: count,
  upTo: count,
  end: count,
  /**
   * The erased tenants of which the sender still has something, and the revoked tokens that it still accepts.
   */
  erasing: z.array(siteId).max(erasingMax),
  canCall: z.boolean(),
  /** The names that another pair is to move to the sender. */
  awaited: z
    .array(siteId)
    .max(invitationsMax + movesMax)
    .default([]),
});
type Message = z.output<typeof message>;

/** What a paired site last said. It has this site's changes up to `confirmed`. */
interface Heard extends Pick<Message, 'erasing' | 'canCall' | 'end' | 'awaited'> {
  readonly confirmed: number;
  readonly at: number;
}

export class SiteExchange {
  readonly #ports: CataloguePorts;
  readonly #calls: BackgroundWork;
  readonly #heard = new Map<string, Heard>();
  /** The address and credential with which each site was last reached. */
  readonly #reached = new Map<string, string>();
  /** By site. Concurrent requests for its news share a call. */
  readonly #asks = new Map<string, (pairing: Pairing) => Promise<void>>();
  /** By site: the wait that its running call has already outlasted. */
  readonly #overdue = new Map<string, number>();
  /** The users of the readers that have asked in this term. */
  readonly #readers = new Set<string>();
  #own = { number: 0, end: 0 };

  constructor(ports: CataloguePorts) {
    this.#ports = ports;
    this.#calls = new BackgroundWork(ports, {
      subject: 'catalogue',
      what: 'exchange it with a paired site',
      pause: retryPause,
    });
  }

  /** The paired sites that have used their credential. */
  get pairings(): Pairing[] {
    const { site, store } = this.#ports;
    return site().pairings.filter(
      each => each.secret !== null && (each.from !== null || store.links.has(each.site)),
    );
  }

  /** Reports failing exchanges, except with the `unlisted` sites, which the reconciler already reports. */
  findings(unlisted: ReadonlySet<string>): SiteFinding[] {
    const isNews = (site: string): boolean =>
      this.pairings.some(each => each.site === site) && !unlisted.has(site);
    return stuckFindings(this.#calls, isNews);
  }

  get handovers(): Handovers {
    return handoversOf(this.#ports.site().pairings, this.#ports.store.entries);
  }

  /** Calls the sites that are owed a call, those that are not known to be away, or all. */
  async send(which: 'due' | 'reachable' | 'all'): Promise<void> {
    const due = this.pairings.filter(each => {
      if (which === 'due') return this.#calls.isDue(each.site) && this.#isOwed(each);
      return which === 'all' || this.failure(each.site) === undefined || this.#calls.isDue(each.site);
    });
    await Promise.all(due.map(pairing => this.#calls.run(pairing.site, () => this.#call(pairing))));
  }

  /**
   * Returns whether this site now has all changes that the other had made before. It does not wait for a site
   * that is known to be away, unless it `mayBeBack`.
   */
  async ask(pairing: Pairing, waitMs: number, mayBeBack: boolean): Promise<boolean> {
    const { site, from, secret } = pairing;
    const isAway = this.failure(site) !== undefined || (this.#overdue.get(site) ?? 0) >= waitMs;
    if (from === null || secret === null || (isAway && !mayBeBack)) return false;
    const ask =
      this.#asks.get(site) ??
      coalesced(
        ([latest = pairing]: readonly Pairing[]) => this.#calls.run(site, () => this.#call(latest)),
        Number.POSITIVE_INFINITY,
      );
    this.#asks.set(site, ask);
    let hasEnded = false;
    const ended = ask(pairing).then(() => {
      hasEnded = true;
      this.#overdue.delete(site);
    }, this.#ports.onFatal);
    await within(this.#ports.clock, waitMs, ended);
    if (!hasEnded) this.#overdue.set(site, waitMs);
    return hasEnded && !this.failure(site);
  }

  async serve(pairing: Pairing, request: unknown): Promise<Message> {
    await this.#take(pairing, request);
    this.#calls.hurry(pairing.site);
    return this.#messageFor(pairing);
  }

  /**
   * A reader gets the records of tenants, drops and erasures, without their archives, and no other kind. Its
   * own records are confirmed, so that it stops sending them, and are ignored.
   */
  serveReader(user: string, request: unknown): Message {
    const { store } = this.#ports;
    const { id, link, end } = readMessage(request);
    const after = this.#confirmedBy(link, store.wasRecovered && !this.#readers.has(user));
    this.#readers.add(user);
    const page = this.#changesAfter(after);
    const records = page.records.flatMap((record): CatalogueRecord[] => {
      if (record.kind !== 'tenant') return record.kind === 'erased' ? [record] : [];
      const { archiveOptions: _, idleDestination: __, ...rest } = record;
      return [{ ...rest, archives: [], jobs: [], group: null, protection: null }];
    });
    return { ...page, records, link: { id, received: end }, erasing: [], canCall: false, awaited: [] };
  }

  /** Learns the ids of new paired sites. */
  async meet(): Promise<void> {
    await this.#ports.store.update();
    if (this.pairings.some(({ site }) => !this.#ports.store.links.has(site))) await this.send('all');
  }

  /** Whether the site with this id gets the catalogue. */
  isPaired(id: string): boolean {
    return this.pairings.some(({ site }) => this.#ports.store.links.get(site)?.id === id);
  }

  /** Whether a paired site last said that a tenant of this name is to move there. */
  awaits(site: string, name: string): boolean {
    return this.#heard.get(site)?.awaited.includes(name) === true;
  }

  failure(site: string): ObError | undefined {
    return this.#calls.failures.get(site)?.error;
  }

  /** Calls the paired sites until each has applied these records or failed, for up to `waitMs`. */
  async deliver(keys: readonly string[], waitMs: number): Promise<void> {
    const { clock } = this.#ports;
    const isWorking = ({ site }: Pairing): boolean =>
      !this.failure(site) && keys.some(key => !this.hasApplied(site, key));
    for (const deadline = clock.now() + waitMs; ; await sleep(clock, erasePollMs)) {
      await this.send(waitMs > 0 ? 'all' : 'reachable');
      if (clock.now() >= deadline || !this.pairings.some(isWorking)) return;
    }
  }

  /** Whether a site has this site's record, and has finished the erasure or revocation that it orders. */
  hasApplied(site: string, key: string): boolean {
    const { confirmed = -1, erasing = [] } = this.#heard.get(site) ?? {};
    const number = this.#ports.store.entry(key)?.number ?? 0;
    return confirmed >= number && erasing.length < erasingMax && !erasing.includes(key);
  }

  /** The number of this site's latest change. */
  get #end(): number {
    const { store } = this.#ports;
    if (this.#own.number !== store.number) {
      const end = store.entries.reduce(
        (most, { origin, number }) => (origin === null ? Math.max(most, number) : most),
        0,
      );
      this.#own = { number: store.number, end };
    }
    return this.#own.end;
  }

  #isOwed({ site, from, secret }: Pairing): boolean {
    const { store, clock } = this.#ports;
    const heard = this.#heard.get(site);
    if (heard === undefined || this.#reached.get(site) !== `${from} ${secret}`) return true;
    if (heard.confirmed < this.#end || (store.links.get(site)?.received ?? 0) < heard.end) return true;
    return !heard.canCall && clock.now() - heard.at >= oneWayPollMs;
  }

  async #call(pairing: Pairing): Promise<void> {
    const { site, from, secret } = pairing;
    if (from === null || secret === null) return;
    const progress = (): string =>
      `${this.#heard.get(site)?.confirmed} ${this.#ports.store.links.get(site)?.received}`;
    for (let before = ''; before !== progress();) {
      before = progress();
      this.#reached.delete(site);
      await this.#take(
        pairing,
        await this.#ports.askSite(from, secret, { ...this.#messageFor(pairing), canCall: true }),
      );
      this.#reached.set(site, `${from} ${secret}`);
      if (!this.#isOwed(pairing)) return;
    }
  }

  #changesAfter(after: number): Pick<Message, 'id' | 'records' | 'after' | 'upTo' | 'end'> {
    const { store, siteId: id } = this.#ports;
    const [{ entries }, end] = [store, this.#end];
    const records: CatalogueRecord[] = [];
    let [upTo, bytes] = [after, 0];
    const changed = entries.filter(({ origin, number }) => origin === null && number > after);
    for (const { record, number, readFor } of changed.sort((one, other) => one.number - other.number)) {
      if (bytes > pageBytesMax) break;
      bytes += JSON.stringify(record).length;
      // An erasure that was only read in an archive may be stored as this site's own. Such a record is not
      // sent, because the receiver would take it as confirmed and delete the tenant's data.
      if (record.kind !== 'erased' || readFor === undefined) records.push(record);
      upTo = number;
    }
    return { id, records, after, upTo, end };
  }

  #messageFor({ site, from }: Pairing): Message {
    const { store, clock } = this.#ports;
    const erasing = store.entries.flatMap(({ record, cleanup, isHeld }) =>
      cleanup?.awaitsSites === false || (record.kind === 'token' && record.isRevoked && isHeld)
        ? keyOf(record)
        : [],
    );
    const canCall = from !== null && this.failure(site) === undefined;
    return {
      ...this.#changesAfter(this.#heard.get(site)?.confirmed ?? this.#end),
      link: store.links.get(site) ?? null,
      erasing: erasing.slice(0, erasingMax),
      canCall,
      awaited: awaitedNames(this.#ports.site(), clock.wall()),
    };
  }

  async #take({ site }: Pairing, body: unknown): Promise<void> {
    const { store, clock } = this.#ports;
    const data = readMessage(body);
    const { id, link, after, upTo, end, erasing, canCall, awaited } = data;
    const { records } = new Catalogue(
      data.records.filter(record => record.kind !== 'site' || record.site === id),
    );
    await store.learn(site, records);
    const known = store.links.get(site);
    const received = known?.id === id ? known.received : 0;
    await store.setLink(site, { id, received: after <= received ? upTo : received });
    const confirmed = this.#confirmedBy(link, store.wasRecovered && !this.#heard.has(site));
    this.#heard.set(site, { confirmed, end, erasing, canCall, awaited, at: clock.now() });
  }

  /**
   * The other site's count of what it has received is valid only if this site's numbering is unchanged.
   * After a recovery, or a start from an older copy of the disk, this site reuses numbers. It then treats
   * nothing as confirmed, and sends all its records again.
   */
  #confirmedBy(link: Message['link'], isRenumbered: boolean): number {
    const { store, siteId: own } = this.#ports;
    return !isRenumbered && link?.id === own && link.received <= store.number ? link.received : 0;
  }
}

function readMessage(body: unknown): Message {
  const { data } = message.safeParse(body);
  if (data === undefined)
    throw new ObError('OBS_PEER_BAD_REQUEST', { what: 'the changes of the catalogue are malformed' });
  return data;
}
