/**
 * Log pulling for one standby tenant: builds the puller's sources from the stored restore source, and runs
 * one puller while the tenant is a standby.
 *
 * Stores what the source last reported: its log end, for the loss certificate of a later failover; its nodes,
 * so that a failover probes the current nodes and not only the configured ones; and the primary's archive, so
 * that a new primary can warn that the log is no longer archived.
 */

import type { ArchiveHead } from '../../archive/chain/archive-head.ts';
import { ArchiveReader } from '../../archive/restore-reader.ts';
import { publicLocation } from '../../archive/store/location.ts';
import { isObError, ObError } from '../../base/errors.ts';
import type { LogAccess } from '../../base/log-access.ts';
import type { Lsn, RoleEpoch, Scn } from '../../base/scalars.ts';
import { SerialQueue } from '../../base/serial-queue.ts';
import type { Urgency } from '../../base/urgency.ts';
import { isReaderUser } from '../../codec/pinned-user.ts';
import type { Timer } from '../../platform/clock.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import type { SourceContact } from '../../role/row.ts';
import type { LastMessage } from '../../role/failover/signs-of-life.ts';
import { StandbyArchiveSource } from '../../standby/archive-source.ts';
import type { ClosedEnd } from '../../standby/closed-scn.ts';
import type { LocalApply } from '../../standby/follower-apply.ts';
import { isWaking } from '../../standby/network/leader-connect.ts';
import type { PeerConnection } from '../../standby/network/peer-connection.ts';
import {
  type ArchiveSource,
  type NetworkSource,
  type PullSources,
  StandbyPuller,
  type StandbyStatus,
} from '../../standby/puller.ts';
import { isSameSite, joinAddresses, parseSiteAddress, siteAddressText } from '../../standby/site-address.ts';
import { fallbackAfterMs } from '../../standby/limits.ts';
import { type SourceEnd, staleSince } from '../../standby/sync-status.ts';
import type { PeerRoute } from '../../sys/peer-route.ts';
import type { SourceSite, StoredRestoreSource, StoredSourceEnd } from '../../sys/sys-store.ts';
import type { TenantHost } from '../host.ts';
import { destinationsOf, openHostStore } from '../sites/host-store.ts';
import { addressesOf, noRouteTo, type PeerLink } from './peer-link.ts';
import { PullRank } from './pull-rank.ts';
import type { TenantPull } from './role-target.ts';

/** A connected source's end is stored only this often, as hundreds of standbys share the sys tenant's log. */
const sourceEndStoreMicros = 10_000_000;
/** The same, while the server's `sourceContacts` keep that end for the only replica that can lead. */
const savedEndStoreMicros = 300_000_000;

export interface StandbyPullOptions {
  readonly host: TenantHost;
  readonly tenant: string;
  /** Identifies this standby in the server's `sourceContacts`. */
  readonly contactKey: string;
  readonly incarnation: string;
  readonly log: LogAccess;
  readonly apply: LocalApply;
  readonly link: PeerLink;
  readonly urgency: Urgency;
  readonly source: StoredRestoreSource | null;
  readonly sourceEnd: StoredSourceEnd | null;
  readonly recoveryUntil: () => Scn;
  readonly knownEpoch: () => RoleEpoch;
  /** The epoch that log from an archive with this head shows. */
  readonly archivedEpoch: (head: ArchiveHead) => RoleEpoch;
  /** Makes the source durable before it is used. */
  readonly storeSource: (source: StoredRestoreSource | null) => Promise<void>;
  readonly storeSourceEnd: (end: StoredSourceEnd) => Promise<void>;
  /** Returns the routes to a site of this tenant, the likeliest first. Empty if no credential is known. */
  readonly routesTo: (address: string) => Promise<readonly PeerRoute[]>;
  /** Whether the role row names the primary's site. */
  readonly knowsPrimary: () => boolean;
  readonly onEpoch: (epoch: RoleEpoch) => void;
  /** True if the primary's commits, or the other members of a group, wait for this standby. */
  readonly isProtecting?: () => boolean;
  /** Called when the sync status changes. */
  readonly onStatus?: () => void;
  /** Called when `awaitsSource` becomes false. */
  readonly onSourceAwake?: () => void;
  readonly onConnected?: (connection: PeerConnection) => void;
}

export class StandbyPull implements TenantPull {
  readonly #options: StandbyPullOptions;
  #source: StoredRestoreSource | null;
  #sourceEnd: SourceEnd | null;
  readonly #sourceChanges = new SerialQueue();
  #puller: StandbyPuller | null = null;
  #connection: PeerConnection | null = null;
  #connections = 0;
  #logins = 0;
  readonly #inherited: LastMessage | null;
  #awaitsSource = false;
  readonly #rank: PullRank;
  #untrack: (() => void) | undefined;
  #storing: Promise<void> = Promise.resolve();
  #storedEnd: SourceEnd | null = null;
  #site: SourceSite | null;
  #storedSite: SourceSite | null;
  /** The primary's archive, as the source last reported it. */
  #archive: string | null;
  #storedArchive: string | null;
  /** The paired primary's archive, once the primary has recycled log that this standby lacks. */
  #gapArchive: string | null = null;
  /** Runs while the link to a paired primary is down, until its archive is read instead. */
  #fallbackTimer: Timer | null = null;

  constructor(options: StandbyPullOptions) {
    this.#options = options;
    this.#source = options.source;
    this.#rank = new PullRank({
      clock: options.host.clock,
      urgency: options.urgency,
      firstScn: options.log.state().end.scn,
      heardAt: () => this.contact().time,
      isProtecting: () => options.isProtecting?.() === true,
    });
    options.apply.setDelay(this.delayMs);
    this.#sourceEnd = options.host.sourceContacts.latest(options.contactKey, options.sourceEnd);
    this.#inherited = this.#sourceEnd && { at: null, scn: this.#sourceEnd.scn };
    this.#site = options.sourceEnd?.site ?? null;
    this.#storedSite = this.#site;
    this.#archive = options.sourceEnd?.archive ?? null;
    this.#storedArchive = this.#archive;
  }

  get source(): StoredRestoreSource | null {
    return this.#source;
  }

  /** The source's credential can only read. */
  get isReader(): boolean {
    return isReaderUser(this.#source?.service?.credential.user ?? '');
  }

  get delayMs(): number {
    return this.#source?.delayMs ?? 0;
  }

  /** The nodes that the source's site last reported, or null if it reported none. */
  get sourceNodes(): string | null {
    const service = this.#source?.service ?? null;
    const site = this.#site;
    if (service === null || site === null) return null;
    return siteAddressText(service.addresses) === site.source ? site.nodes : null;
  }

  /** True for a route to the source, if that was last found at another site. */
  isRemoteSource({ addresses }: PeerRoute): boolean {
    const [nodes, { siteId }] = [this.sourceNodes, this.#options.host];
    if (nodes === null || (this.#site?.id ?? siteId) === siteId) return false;
    return isSameSite(addresses, [...(this.#source?.service?.addresses ?? []), ...addressesOf(nodes)]);
  }

  /** The archive of the log that this site follows, or followed until its promotion. Null if unknown. */
  get archive(): string | null {
    const location = this.#source?.location ?? null;
    return location === null ? this.#archive : publicLocation(location);
  }

  /** The archive that the source last reported for its primary, without keys. */
  get reportedArchive(): string | null {
    return this.#archive;
  }

  /** The reported archive, if the source is a paired site. */
  get pairedArchive(): string | null {
    return this.#source?.service?.credential.user.startsWith('site:') === true ? this.#archive : null;
  }

  /** Adds this site's credentials to the name of the paired primary's archive. */
  async withKeys(location: string): Promise<string> {
    const { catalogue } = this.#options.host;
    return location === this.pairedArchive ? catalogue.withKeys(location) : location;
  }

  /** The pull's open connection, if any, and the number of those that it has had. */
  get session(): { readonly connection: PeerConnection | null; readonly serial: number } {
    return {
      connection: this.#connection?.open === true ? this.#connection : null,
      serial: this.#connections,
    };
  }

  isConnectedTo(address: string): boolean {
    const named = siteAddressText(this.#source?.service?.addresses ?? []);
    return this.#connection?.open === true && (address === named || address === this.sourceNodes);
  }

  /** Unlike `contact`, this leaves out what was read from an archive in this leadership. */
  get lastMessage(): LastMessage | null {
    if ((this.#source?.service ?? null) === null) return null;
    return this.#connection?.lastMessage ?? this.#inherited;
  }

  /** The pull is waiting for a login, or for a dormant source. Other logins there would fare no better. */
  get awaitsSource(): boolean {
    return this.#awaitsSource;
  }

  /** Another site has had its response. If that is the source, it is ready now or in a moment. */
  noteCall(): void {
    this.#rank.noteCall();
    this.#puller?.noteCall();
  }

  /** Null while the tenant does not pull. */
  status(): StandbyStatus | null {
    return this.#puller?.status() ?? null;
  }

  problem(): string | null {
    const told = this.status();
    if (told === null || told.status === 'NORMAL' || told.status === 'STANDBY IN THROTTLING') return null;
    return told.comment === '' ? told.status : `${told.status}: ${told.comment}`;
  }

  get isDiverged(): boolean {
    return this.status()?.status === 'STANDBY LOG NOT MATCH';
  }

  contact(): SourceContact {
    const end = this.#puller?.sourceEnd() ?? this.#sourceEnd;
    return end === null ? { end: null, time: null } : { end: { lsn: end.lsn, scn: end.scn }, time: end.wall };
  }

  /** Returns how long the primary may have continued beyond the end of the local log. */
  staleMicros(): number {
    const end = this.#puller?.sourceEnd() ?? this.#sourceEnd;
    return staleSince(end, this.closed(this.#options.log.state().end), this.#options.host.clock.wall());
  }

  /** Returns `position` of the local log with the closed SCN that the source has reported. */
  closed(position: ClosedEnd): ClosedEnd {
    return this.#puller?.closed(position) ?? position;
  }

  start(): Promise<void> {
    this.#puller ??= this.#makePuller(this.#openSources());
    this.#puller.start();
    const { host, contactKey } = this.#options;
    this.#untrack ??= host.sourceContacts.track(contactKey, () => this.#unstoredContact());
    return Promise.resolve();
  }

  async stop(): Promise<void> {
    this.#endWait();
    await this.#puller?.stop();
    await this.#storing;
  }

  async close(): Promise<void> {
    const puller = this.#puller;
    this.#puller = null;
    this.#fallbackTimer?.cancel();
    this.#fallbackTimer = null;
    this.#untrack?.();
    this.#untrack = undefined;
    await puller?.close();
    await this.#storing;
  }

  async caughtUpTo(end: Lsn, waitMs: number): Promise<void> {
    if (this.#puller === null) throw new ObError('OBS_STANDBY_STOPPED');
    this.#puller.dropDelay();
    await this.#puller.caughtUpTo(end, waitMs);
  }

  /** Reads the head of the archive that this tenant follows, or returns null if it follows none. */
  async archiveHead(): Promise<ArchiveHead | null> {
    const location = this.#source?.location ?? null;
    if (location === null) return null;
    const store = await openHostStore(this.#options.host, location, 'read');
    try {
      return await this.#readerOf(store).head();
    } finally {
      await store.close();
    }
  }

  /** Stores a new source and pulls from it, if this tenant pulls. */
  async setSource(source: StoredRestoreSource | null): Promise<void> {
    await this.#sourceChanges.run(() => this.#storeSource(source));
    await this.#reconnect();
  }

  /** True if this is the source's site, and none of the addresses that it now advertises is known. */
  hasMoved(site: string, address: string): boolean {
    const known = parseSiteAddress(this.sourceNodes ?? '');
    return (
      site === this.#site?.id && known !== undefined && !isSameSite(known, parseSiteAddress(address) ?? known)
    );
  }

  /** Adds addresses that the source announced. The old ones are kept, since the new ones are untested. */
  async addSourceNodes(address: string): Promise<void> {
    if (this.#site === null) return;
    const nodes = siteAddressText(joinAddresses(addressesOf(address), addressesOf(this.#site.nodes)));
    this.#site = { ...this.#site, nodes: nodes ?? address };
    if (this.#sourceEnd !== null) this.#keepSourceEnd(this.#sourceEnd);
    await this.#reconnect();
  }

  /** Stores a paired source's new addresses. After a failure, the next connection attempt retries this. */
  async followMove(): Promise<void> {
    const service = this.#source?.service ?? null;
    if (service === null) return;
    const current = this.#options.host.siteMoves.current(service);
    if (current === service) return;
    try {
      await this.#sourceChanges.run(async () => {
        if (this.#source?.service === service) await this.#storeSource({ ...this.#source, service: current });
      });
      if (this.#source?.service === current) await this.#reconnect();
    } catch (error) {
      if (!isObError(error)) throw error;
    }
  }

  async #storeSource(source: StoredRestoreSource | null): Promise<void> {
    await this.#options.storeSource(source);
    this.#source = source;
    this.#gapArchive = null;
  }

  async #reconnect(): Promise<void> {
    this.#endWait();
    this.#options.apply.setDelay(this.delayMs);
    await this.#puller?.setSources(this.#openSources());
  }

  /**
   * Only a login shows which route the site accepts. The pull tries the likeliest one meanwhile, because the
   * commits of a new primary may be waiting for it. Without `starts`, only the source is stored.
   */
  async follow(address: string, { starts }: { readonly starts: boolean } = { starts: true }): Promise<void> {
    const { host, link, knownEpoch, routesTo } = this.#options;
    const pullBy = async (service: PeerRoute): Promise<void> => {
      await this.setSource({ service, location: this.#source?.location ?? null, delayMs: this.delayMs });
      if (starts) await this.start();
    };
    const routes = await routesTo(address);
    const [likeliest] = routes;
    if (likeliest === undefined) throw noRouteTo(address);
    await pullBy(likeliest);
    if (routes.length === 1) return;
    const login = await link
      .login(address, routes, knownEpoch(), host.settings.probeMs)
      .catch((error: unknown) => {
        if (!isObError(error)) throw error;
      });
    login?.connection.close();
    if (login !== undefined && login.route !== likeliest) await pullBy(login.route);
  }

  recoverUntil(until: Scn): void {
    this.#puller?.recoverUntil(until);
    this.#endWait();
  }

  /** Stops pulling, and resolves with the SCN reached. */
  cancelRecovery(): Promise<Scn> {
    this.#endWait();
    if (this.#puller === null) return Promise.resolve(this.#options.log.state().end.scn);
    return this.#puller.cancelRecovery();
  }

  async #bridgeGap(): Promise<void> {
    const hasArchive = (this.#source?.location ?? this.#gapArchive) !== null;
    if (hasArchive || this.pairedArchive === null || this.status()?.status !== 'SOURCE HAS A GAP') return;
    this.#gapArchive = this.pairedArchive;
    await this.#puller?.setSources(this.#openSources());
  }

  get #isLinkDown(): boolean {
    const { status } = this.status() ?? {};
    return status === 'CHECK NETWORK' || status === 'FETCH LOG TIMEOUT';
  }

  /**
   * The primary may be running behind a cut link, and then its archive has nearly all of its log. An epoch
   * that is read there is taken for the known primary's, so a standby that knows none leaves the archive to
   * a failover.
   */
  #planFallback(): void {
    const { host, knowsPrimary } = this.#options;
    const { clock } = host;
    if (this.#fallbackTimer !== null || this.#puller?.hasArchive !== false) return;
    if (this.pairedArchive === null || !this.#isLinkDown) return;
    this.#fallbackTimer = clock.after(fallbackAfterMs, () => {
      this.#fallbackTimer = null;
      const [puller, location] = [this.#puller, this.pairedArchive];
      if (puller?.hasArchive === false && location !== null && this.#isLinkDown && knowsPrimary())
        puller.addFallback(this.#archiveSource(location));
    });
  }

  /**
   * The next leader takes the stored end for the subscription's last message, and a failover watches the
   * archive for signs of life only if that is ahead of it (W13). So an end from the fallback is not stored.
   */
  #isFromFallback(end: SourceEnd): boolean {
    const isConfigured = (this.#source?.location ?? this.#gapArchive) !== null;
    if (this.#puller?.hasArchive !== true || isConfigured || this.#connection?.open === true) return false;
    return end.scn > (this.lastMessage?.scn ?? 0);
  }

  #openSources(): PullSources {
    const source = this.#source;
    const location = source?.location ?? this.#gapArchive;
    return {
      network: source === null || source.service === null ? null : this.#networkSource(source.service),
      archive: location === null ? null : this.#archiveSource(location),
    };
  }

  #endWait(): void {
    if (!this.#awaitsSource) return;
    this.#awaitsSource = false;
    this.#options.onSourceAwake?.();
  }

  #networkSource(service: PeerRoute): NetworkSource {
    const source = this.#linkSource(service);
    return {
      name: source.name,
      addresses: source.addresses,
      connect: async (address, knownEpoch) => {
        this.followMove().catch(this.#options.host.onFatal);
        this.#awaitsSource = true;
        const login = ++this.#logins;
        try {
          const connection = await source.connect(address, knownEpoch);
          // The puller has given up on an earlier login, and closes its connection however late that comes.
          if (login === this.#logins) this.#beginSession(connection);
          this.#rank.noteConnected();
          this.#endWait();
          return connection;
        } catch (error) {
          if (!isObError(error) || !isWaking(error)) this.#endWait();
          throw error;
        }
      },
    };
  }

  #beginSession(connection: PeerConnection): void {
    this.#connection = connection;
    this.#connections += 1;
    this.#options.onConnected?.(connection);
  }

  #linkSource(service: PeerRoute): NetworkSource {
    return this.#options.link.source(
      service,
      {
        told: parseSiteAddress(this.sourceNodes ?? '') ?? [],
        onTold: (told, archive, id) => {
          const nodes = siteAddressText(told);
          // A connection to the previous source may still be open.
          if (service !== this.#source?.service) return;
          this.#archive = archive;
          if (nodes === this.sourceNodes && id === this.#site?.id) return;
          const source = siteAddressText(service.addresses);
          this.#site = nodes === null || source === null ? null : { source, nodes, id };
        },
      },
      this.#rank,
    );
  }

  /** Opens the archive on first read and after a failure, so a dead archive does not block network pulls. */
  #archiveSource(location: string): ArchiveSource {
    let opened: Promise<StandbyArchiveSource> | null = null;
    let ready: ArchiveSource | null = null;
    return {
      name: publicLocation(location),
      read: async (from, bytesMax) => {
        opened ??= this.#openArchive(location);
        const source = await opened.catch((error: unknown) => {
          opened = null;
          throw error;
        });
        ready = source;
        return source.read(from, bytesMax);
      },
      closedEnd: () => ready?.closedEnd?.() ?? null,
      sign: () => ready?.sign?.() ?? null,
      watch: (from, onChange) => ready?.watch?.(from, onChange) ?? null,
      // An unresponsive archive must delay neither a failover nor the next leader.
      close: () => {
        opened?.then(source => source.close()).catch(() => {});
        return Promise.resolve();
      },
    };
  }

  async #openArchive(location: string): Promise<StandbyArchiveSource> {
    const { host } = this.#options;
    const { store, watcher, release } = await destinationsOf(host).acquire(
      await this.withKeys(location),
      'read',
    );
    const shared = { name: store.name, close: () => Promise.resolve(release()) };
    return new StandbyArchiveSource({
      reader: this.#readerOf(store),
      store: shared,
      watcher,
      clock: host.clock,
      epochOf: this.#options.archivedEpoch,
    });
  }

  #readerOf(store: ObjectStore): ArchiveReader {
    const { host, incarnation } = this.#options;
    return new ArchiveReader({ store, clock: host.clock, identity: { incarnation } });
  }

  #makePuller(sources: PullSources): StandbyPuller {
    const { apply, host, log, tenant } = this.#options;
    return new StandbyPuller({
      log,
      apply,
      sources,
      recoveryUntil: this.#options.recoveryUntil(),
      knownEpoch: this.#options.knownEpoch(),
      sourceEnd: this.#sourceEnd,
      bandwidthBytesPerSecond: 0,
      clock: host.clock,
      random: host.random,
      logger: host.logger.child({ tenant }),
      onSourceEnd: end => this.#keepSourceEnd(end),
      onEpoch: this.#options.onEpoch,
      onStatus: () => {
        this.#options.onStatus?.();
        // The puller is in the middle of a step.
        queueMicrotask(() => {
          this.#planFallback();
          this.#bridgeGap().catch(host.onFatal);
        });
      },
      onFatal: host.onFatal,
    });
  }

  /** A standby hears its source more often than it stores that in the sys tenant. */
  #unstoredContact(): SourceEnd | null {
    const end = this.#puller?.sourceEnd() ?? null;
    return end === null || end === this.#storedEnd || this.#isFromFallback(end) ? null : end;
  }

  /** Another server that takes over knows only the stored contact, and an old one may refuse a failover. */
  #storeIntervalMicros({ epoch }: SourceEnd): number {
    const { host, log } = this.#options;
    const isSaved = host.sourceContacts.keepsPace === true && epoch === this.#storedEnd?.epoch;
    return isSaved && log.state().config.members.length === 1 ? savedEndStoreMicros : sourceEndStoreMicros;
  }

  /**
   * Stores the newest end, one write at a time. A lost source's last end and a new node list are stored
   * immediately.
   */
  #keepSourceEnd(end: SourceEnd): void {
    if (this.#isFromFallback(end)) return;
    this.#sourceEnd = end;
    const follows = this.#puller?.status().status === 'NORMAL';
    const site = this.#site;
    const archive = this.#archive;
    const isTold = site === this.#storedSite && archive === this.#storedArchive;
    // Every failed reconnection reports the same end again.
    if (isTold && end === this.#storedEnd) return;
    // The absolute value covers a clock that was set back.
    const ageMicros = Math.abs(end.wall - (this.#storedEnd?.wall ?? 0));
    if (follows && isTold && ageMicros < this.#storeIntervalMicros(end)) return;
    this.#storedEnd = end;
    this.#storedSite = site;
    this.#storedArchive = archive;
    this.#storing = this.#storing
      .then(() =>
        this.#sourceEnd === end ? this.#options.storeSourceEnd({ ...end, site, archive }) : undefined,
      )
      .catch((error: unknown) => {
        this.#storedEnd = null;
        // The term has ended, as it does for every standby when the server stops.
        if (isObError(error, 'OBS_ROLE_STOPPED')) return;
        // A later failover's certificate then shows an older contact, which is still true.
        this.#options.host.logger.warn(
          { tenant: this.#options.tenant, error: String(error) },
          'failed to store the log end of the source',
        );
      });
  }
}
