/**
 * The role manager's port to every archive that a site knows for a tenant.
 *
 * Must never write log that does not continue the local log byte for byte (D1, D7).
 */
import type { ArchivedTenant } from '../../archive/archive-format.ts';
import { EpochFence } from '../../archive/chain/epoch-fence.ts';
import { hasBothStamps } from '../../archive/identity/stamps.ts';
import { checkKeptMs } from '../../archive/limits.ts';
import { ArchiveReader, type ArchiveReaderOptions, type CompleteHead } from '../../archive/restore-reader.ts';
import { writeLossReport } from '../../archive/site-reports.ts';
import { publicLocation, withoutTenant } from '../../archive/store/location.ts';
import { archiveKeysOf, coldWriterOf, readFailoverNotices } from '../../archive/watermark/cold-markers.ts';
import { QuietMarkers } from '../../archive/watermark/quiet-markers.ts';
import { must } from '../../base/assert.ts';
import { isObError, isSurvivable, ObError } from '../../base/errors.ts';
import { storePreflightMs } from '../../base/limits.ts';
import type { LogPosition, LogRawWriter, LogReader } from '../../base/log-access.ts';
import type { RoleEpoch, Scn } from '../../base/scalars.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import { isEmptyArchive } from '../../role/archive-failure.ts';
import { primarySiteOf } from '../../role/failover/primary-watch.ts';
import {
  type ArchivePromises,
  latestStamps,
  locationPromisedTo,
  sitesBoundTo,
} from '../../role/fencing/archive-promise.ts';
import type {
  ChainHead,
  ClaimAnswer,
  CountedLoss,
  EpochClaim,
  KnownArchive,
  KnownArchives,
} from '../../role/ports.ts';
import type { RoleRow } from '../../role/row.ts';
import { cutChunk } from '../../standby/chunk-cut.ts';
import type { FollowerApply } from '../../standby/follower-apply.ts';
import { archiveReadBytes, sourceSilenceMicros } from '../../standby/limits.ts';
import type { TenantHost } from '../host.ts';
import { destinationsOf } from '../sites/host-store.ts';
import type { LeaderTerm } from '../leader-term.ts';
import type { StandbyPull } from './standby-pull.ts';
import { chainHeadOf } from './archive-epochs.ts';
import type { TenantArchive } from './tenant-archive.ts';

export interface SiteArchivesOptions {
  readonly host: TenantHost;
  readonly tenant: ArchivedTenant;
  readonly term: LeaderTerm;
  readonly log: LogReader & LogRawWriter;
  readonly apply: FollowerApply;
  readonly pull: StandbyPull;
  readonly archive: TenantArchive;
  readonly row: () => RoleRow;
}

/** Shorter than the archiver's limits, because the tenant may have no primary while a head is read. */
const inspectTiming = { requestMs: storePreflightMs, operationMs: storePreflightMs };

export class SiteArchives implements KnownArchives {
  readonly #options: SiteArchivesOptions;

  constructor(options: SiteArchivesOptions) {
    this.#options = options;
  }

  async list(): Promise<readonly KnownArchive[]> {
    const { pull, row } = this.#options;
    const promised = await this.#promised();
    const { opening, sealed, operation } = row();
    const configured = this.#configured().map(publicLocation);
    const source = pull.source?.location ?? null;
    const reported = [
      pull.reportedArchive,
      sealed?.archiveName,
      operation?.seal?.archiveName,
      opening?.archiveBefore,
    ].filter(name => typeof name === 'string');
    // A new standby's destination may have the same path as its primary's, yet be another, unused directory.
    const isExpected = (name: string): boolean =>
      (source !== null && name === publicLocation(source)) ||
      (reported.includes(name) && (opening !== null || !configured.includes(name)));
    // A former source may differ from a configured archive only in how it selected this tenant.
    const isFormerSource = (name: string): boolean =>
      name !== withoutTenant(name) && configured.map(withoutTenant).includes(withoutTenant(name));
    const others = reported.filter(name => !isFormerSource(name));
    const names = [...new Set([...configured, ...others, ...(promised === null ? [] : [promised])])];
    return names.map(name => ({
      name,
      isConfigured: configured.includes(name),
      isExpected: isExpected(name),
      isPaired: name === pull.pairedArchive || name === promised,
      isPromised: name === promised,
    }));
  }

  async promisedBy(): Promise<readonly string[]> {
    const { host, archive } = this.#options;
    if (archive.dest?.enabled !== true) return [];
    const { location } = archive.dest;
    const promises = await this.#promises();
    return promises.length === 0 ? [] : sitesBoundTo(promises, await host.archiveIds.known(location));
  }

  async hasFailoverNotice(epoch: RoleEpoch): Promise<boolean> {
    const { host, tenant, archive } = this.#options;
    const { location } = must(archive.dest, 'the destination of a tenant whose archive is promised');
    return this.#using(publicLocation(location), 'read', undefined, async store => {
      const writers = new Set(archiveKeysOf(location).map(key => coldWriterOf(host.siteId, key)));
      const notices = await Promise.all([...writers].map(writer => readFailoverNotices(store, writer)));
      // A damaged notice may have named any tenant.
      return notices
        .flat()
        .some(
          notice =>
            notice?.tenants.some(each => each.incarnation === tenant.incarnation && each.epoch > epoch) ??
            true,
        );
    });
  }

  async hasLatestStamps(): Promise<boolean> {
    const { host, archive } = this.#options;
    const { location } = must(archive.dest, 'the destination of a tenant whose archive is promised');
    const [promises, sites] = await Promise.all([this.#promises(), this.promisedBy()]);
    return this.#using(publicLocation(location), 'read', undefined, async store => {
      for (const each of promises.filter(({ site }) => sites.includes(site)))
        if (!(await hasBothStamps(store, { writer: host.siteId, peer: each.site }, latestStamps(each))))
          return false;
      return true;
    });
  }

  async mustAcceptClaim(name: string): Promise<void> {
    const { host, row } = this.#options;
    const promises = (await this.#promises()).find(({ site }) => site === primarySiteOf(row()));
    return this.#using(name, 'write', inspectTiming, async store => {
      if (promises === undefined || promises.given === null) return;
      const { site: peer, given, request } = promises;
      // This site may have moved to another archive since it made the promise, and then stamps that one.
      const own = request?.location === given.location ? request.stamp : 0;
      if (await hasBothStamps(store, { writer: host.siteId, peer }, { own, peer: given.stamp })) return;
      const why =
        "it lacks the sites' latest stamps, so it is an older copy of the archive that they agreed on, or " +
        'was accepted in its place';
      throw new ObError('OBS_ARCHIVE_UNAVAILABLE', { dest: store.name, why });
    });
  }

  inspect(name: string, needsClosedScn = true, isOptional = false): Promise<ChainHead> {
    const { host, tenant, archive } = this.#options;
    if (isOptional) return archive.optional.ask(name, () => this.inspect(name, needsClosedScn));
    return this.#using(name, 'read', inspectTiming, async store => {
      const { recent } = archive;
      // The survey has just read this chain and checked its format.
      if (!needsClosedScn && recent.within(store, checkKeptMs) !== null) {
        const { siteId, clock, random } = host;
        const head = await new EpochFence({ store, tenant, siteId, clock, random, recent }).head();
        if (head.owner !== null) return chainHeadOf(head);
      }
      const reader = this.#reader(store);
      const complete = needsClosedScn ? await this.#completeHead(reader) : null;
      const head = complete ?? (await reader.head());
      if (head.owner === null)
        throw new ObError('OBS_ARCHIVE_NO_TENANT', { dest: store.name, wanted: tenant.name });
      return {
        ...chainHeadOf(head),
        ...(complete && { closedScn: complete.checkpointScn, aliveScn: complete.life.scn }),
        ...(complete?.quiet.some(({ marker }) => marker.standbyTicket) === true && { isColdPair: true }),
      };
    });
  }

  completeHead(name: string): Promise<CompleteHead> {
    return this.#using(name, 'read', inspectTiming, store => this.#nextReader(store).completeHead());
  }

  reportLoss(name: string, loss: CountedLoss): Promise<void> {
    const { host, tenant } = this.#options;
    // A report needs no conditional write, so the probes of an archiver are skipped.
    const writing = this.#using(name, 'read', inspectTiming, store =>
      writeLossReport(store, tenant.incarnation, { kind: 'loss-report', site: host.siteId, ...loss }),
    );
    return host.roleFailures.attempt('store the count of lost transactions in an archive', writing);
  }

  copyLog(name: string, until: Scn): Promise<void> {
    const { log, apply, term } = this.#options;
    return this.#using(name, 'read', undefined, async store => {
      const reader = this.#nextReader(store);
      term.mustLast();
      apply.start();
      while (log.state().end.scn < until) {
        const { end } = log.state();
        const chunk = await reader.read(end, archiveReadBytes);
        if (chunk === undefined) return;
        const cut = cutChunk(chunk, end, until);
        if (cut.kind === 'problem') throw new ObError('OBS_ARCHIVE_DIVERGED', { dest: name, lsn: end.lsn });
        if (cut.chunk.bytes.length === 0) return;
        term.mustLast();
        await log.rawWrite(cut.chunk);
        // Applied log can be recycled, so the backlog may be larger than the log disk.
        await term.race(apply.idle());
      }
    });
  }

  claim(
    name: string,
    { epoch, site, operationId }: EpochClaim,
    cut: LogPosition,
    precedesWrites = false,
  ): Promise<ClaimAnswer> {
    const { host, tenant, log, row, term, archive } = this.#options;
    return this.#using(name, 'write', undefined, async store => {
      term.mustLast();
      const { clock, random } = host;
      const fence = new EpochFence({ store, tenant, siteId: site, clock, random, recent: archive.recent });
      const head = chainHeadOf(await fence.head());
      if (head.epoch >= epoch) {
        await new QuietMarkers(store, tenant.incarnation).announceClaim(epoch);
        const isOwn = head.epoch === epoch && head.site === site && head.operationId === operationId;
        return isOwn ? { kind: 'claimed' } : { kind: 'lost', to: head };
      }
      const history = { log, openings: row().openings };
      await fence.claimMissed(history, { epoch, cut });
      const shared = await fence.sharedCut(history, cut);
      const outcome = await fence.claimEpoch({
        epoch,
        operationId: operationId ?? '',
        cut: shared,
        mustExist: true,
        mustNotify: true,
        precedesWrites,
      });
      if (outcome.kind === 'claimed') return outcome;
      return { kind: 'lost', to: { ...outcome.to, site: outcome.to.siteId } };
    });
  }

  #promises(): Promise<readonly ArchivePromises[]> {
    const { host, term } = this.#options;
    return term.race(host.store.archivePromises());
  }

  /** The archive that this site has promised to the tenant's primary. A restored copy replaces no primary. */
  async #promised(): Promise<string | null> {
    const { pull, row } = this.#options;
    const isCopy = row().primary === null && (pull.source?.service ?? null) === null;
    const site = isCopy ? null : primarySiteOf(row());
    return site === null ? null : locationPromisedTo(await this.#promises(), site);
  }

  /**
   * The head costs requests, so it is omitted if the subscription has just heard from the primary. It is also
   * omitted if it cannot be read.
   */
  async #completeHead(reader: ArchiveReader): Promise<CompleteHead | null> {
    const { host, pull } = this.#options;
    const heardAt = pull.lastMessage?.at ?? Number.NEGATIVE_INFINITY;
    if ((host.clock.now() - heardAt) * 1_000 <= sourceSilenceMicros) return null;
    // A store that does not respond must cost only one timeout.
    await reader.open();
    try {
      return await reader.completeHead();
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      return null;
    }
  }

  /** With their keys. The destination comes first, because a source's keys may be read-only. */
  #configured(): string[] {
    const { archive, pull } = this.#options;
    return [archive.dest?.location, pull.source?.location].filter(location => typeof location === 'string');
  }

  async #withKeys(name: string): Promise<string> {
    const { host, pull } = this.#options;
    const isOnlyPromised = name !== pull.pairedArchive && name === (await this.#promised());
    return isOnlyPromised ? host.catalogue.withKeys(name) : pull.withKeys(name);
  }

  #reader(store: ObjectStore, known: ArchiveReaderOptions['known'] = null): ArchiveReader {
    const { host, tenant, archive } = this.#options;
    return new ArchiveReader({
      store,
      clock: host.clock,
      identity: { incarnation: tenant.incarnation },
      known,
      onHead: head => archive.recent.note(store, head),
    });
  }

  /** Returns a reader that continues from the head that the survey has just read. */
  #nextReader(store: ObjectStore): ArchiveReader {
    return this.#reader(store, this.#options.archive.recent.within(store, checkKeptMs));
  }

  /** An archive that is known only by its name is opened with the site's or the server's own credentials. */
  #using<T>(
    name: string,
    access: 'read' | 'write',
    timing: typeof inspectTiming | undefined,
    use: (store: ObjectStore) => Promise<T>,
  ): Promise<T> {
    const { host, term } = this.#options;
    const run = async (): Promise<T> => {
      const location =
        this.#configured().find(each => publicLocation(each) === name) ?? (await this.#withKeys(name));
      const { store, mustBeMounted, release } = await destinationsOf(host, timing).acquire(location, access);
      try {
        return await use(store);
      } catch (error) {
        if (isObError(error) && isEmptyArchive(error)) await mustBeMounted();
        throw error;
      } finally {
        // The next step, or the next tenant, finds the store open.
        host.clock.after(checkKeptMs, release);
      }
    };
    return term.race(run());
  }
}
