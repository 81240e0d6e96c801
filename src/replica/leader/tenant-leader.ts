/**
 * Leader-only services of a user tenant: role manager, log puller and archiver. Started for one term and stopped when it
 * ends; the next leader resumes from the role row in the sys tenant.
 *
 * Makes no decisions: the role manager determines the role, and this class keeps the components consistent with it. A tenant
 * starts every term as a follower, whatever its previous role; only the role manager promotes it (W6).
 */

import type { ProtectionInfo } from '../../api/protection-types.ts';
import { publicLocation } from '../../archive/store/location.ts';
import { addressText } from '../../base/address.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { controlTextLengthMax } from '../../base/limits.ts';
import { type RoleEpoch, type Scn, scn } from '../../base/scalars.ts';
import type { RoleView } from '../../role/core.ts';
import { RoleDriver } from '../../role/driver.ts';
import { wroteHistory } from '../../role/fence.ts';
import { protectionOf } from '../../role/protection/record.ts';
import { holdsWrites, isUnfinished, ownOpenings, type RoleRow } from '../../role/row.ts';
import type { PeerTenant } from '../../standby/network/peer-tenant.ts';
import { joinAddresses, parseSiteAddress } from '../../standby/site-address.ts';
import type { PeerRoute } from '../../sys/peer-route.ts';
import type { StoredTenant } from '../../sys/sys-store.ts';
import type { TenantHost } from '../host.ts';
import type { Leadership, LeaderTerm } from '../leader-term.ts';
import { userLogStream } from '../replica-log.ts';
import type { TenantReplica } from '../tenant-replica.ts';
import { KeepAwake } from './keep-awake.ts';
import { SiteArchives } from './known-archives.ts';
import { MemberReleases } from './member-releases.ts';
import { archiveBefore, isConfirming, isUnanswered } from './next-step.ts';
import { addressesOf, PeerLink, routesTo } from './peer-link.ts';
import { PrimaryProtection } from './primary-protection.ts';
import { type ProtectionParts, protectionInfo } from './protection-info.ts';
import { protectionOp } from './protection-messages.ts';
import { RetryTimer } from './retry-queue.ts';
import { RolePeers } from './role-peers.ts';
import { RoleTarget } from './role-target.ts';
import { SharedProbe } from './shared-probe.ts';
import { StandbyConnections } from './standby-connections.ts';
import { StandbyProtection } from './standby-protection.ts';
import { StandbyPull } from './standby-pull.ts';
import { openingsOf, TenantArchive } from './tenant-archive.ts';

/** What any site that may replicate can ask or tell; the rest changes roles. */
const openOps: ReadonlySet<string> = new Set([
  'describe',
  'vouch',
  'confirm',
  'fence-notice',
  'report-suffix',
]);

const olderCopyCodes: ReadonlySet<string> = new Set(['OBS_ROLE_DATA_OLDER', 'OBS_ROLE_ARCHIVE_NEWER']);

interface Parts extends ProtectionParts {
  readonly pull: StandbyPull;
  readonly archive: TenantArchive;
  readonly local: RoleTarget;
  readonly sharedProbe: SharedProbe;
  readonly retries: RetryTimer;
}

export interface TenantLeaderOptions {
  readonly host: TenantHost;
  readonly record: StoredTenant;
  readonly replica: TenantReplica;
  readonly term: LeaderTerm;
}

export class TenantLeader implements Leadership {
  readonly role: RoleDriver;
  readonly pull: StandbyPull;
  readonly archive: TenantArchive;
  readonly local: RoleTarget;
  readonly protection: PrimaryProtection;
  readonly standbyProtection: StandbyProtection;
  readonly releases: MemberReleases;
  readonly sharedProbe: SharedProbe;
  readonly retries: RetryTimer;
  readonly #options: TenantLeaderOptions;
  #peerTenant: PeerTenant | null = null;
  /** as of the last `follow`; the role manager's view is too costly to build for every idle tenant */
  #stance: 'serving' | 'closed' | 'standby' = 'closed';
  readonly #keepAwake: KeepAwake;
  /** counts the changes of what standbys are told, and what the last look found */
  #revision = 0;
  #described: { readonly dest: unknown; readonly source: unknown; readonly archive: unknown } | null = null;
  #isStaying = false;
  #loggedRefusal: string | null = null;
  #closed = false;

  private constructor(options: TenantLeaderOptions, parts: Parts) {
    this.#options = options;
    this.role = parts.role;
    this.pull = parts.pull;
    this.archive = parts.archive;
    this.local = parts.local;
    this.protection = parts.protection;
    this.standbyProtection = parts.standbyProtection;
    this.releases = parts.releases;
    this.sharedProbe = parts.sharedProbe;
    this.retries = parts.retries;
    this.#keepAwake = new KeepAwake(options.replica, parts.pull);
  }

  /** Loads the tenant's row and boots its role. Throws what the store throws, and OBS_ROLE_STOPPED with the term. */
  static async begin(options: TenantLeaderOptions): Promise<TenantLeader> {
    const { host, record, replica, term } = options;
    const { name, incarnation } = record;
    const { store, settings } = host;
    const { log } = replica;
    const [stored] = await term.race(
      Promise.all([
        store.startState(record.id),
        log.state().accessMode === 'APPEND' && replica.learnLastServed(),
      ]),
    );
    const link = new PeerLink({ host, localTenant: name, incarnation });
    let row: RoleRow | null = null;
    const knownEpoch = (): RoleEpoch => row?.epoch ?? stored.epoch;
    const followers = () => term.race(store.followers(record.id));
    const routesToSite = async (address: string): Promise<readonly PeerRoute[]> => {
      const known = await followers();
      const routes = [...known.map(({ route }) => route), ...known.flatMap(({ former }) => former ?? [])];
      const source = pull.source?.service ?? null;
      return routesTo(address, source === null ? routes : [source, ...routes]);
    };

    // A source over the network is asked by the role manager itself; an archive tells its epochs here.
    const tellEpoch = async (epoch: RoleEpoch): Promise<void> => {
      const head =
        (pull.source?.service ?? null) === null ? await pull.archiveHead().catch(() => null) : null;
      role.epochSeen({
        epoch,
        site: head?.owner?.siteId ?? '',
        address: null,
        certainty: 'opened',
        openings: head === null ? [] : openingsOf(head),
      });
    };

    const releases = new MemberReleases(host, name);
    const started = Promise.withResolvers<RoleDriver>();
    const standbyProtection: StandbyProtection = new StandbyProtection({
      host,
      log,
      releases,
      role: () => started.promise,
      delayMs: () => pull.delayMs,
    });
    const pull = new StandbyPull({
      host,
      tenant: name,
      contactKey: `${record.id} ${record.createTime}`,
      incarnation,
      log,
      apply: replica.apply,
      link,
      source: stored.restoreSource,
      sourceEnd: stored.sourceEnd,
      recoveryUntil: () => (row ?? stored).recoveryUntilScn,
      knownEpoch,
      storeSource: source => term.race(store.setRestoreSource(record.id, source)),
      storeSourceEnd: end => term.race(store.setSourceEnd(record.id, end)),
      routesTo: routesToSite,
      onStatus: () => host.routeChanged?.(record.id),
      onEpoch: epoch => void tellEpoch(epoch),
      isProtecting: () => row !== null && protectionOf(row).mode !== 'maximum-performance',
      onConnected: connection => standbyProtection.follow(connection),
    });
    const archive = new TenantArchive({
      host,
      tenant: { name, incarnation, stream: userLogStream },
      log,
      dest: stored.archiveDest,
      // Once primary, a site keeps its old source, but the chain that it archives to judges from there on.
      sourceLocation: () => (row !== null && isOfOwnHistory(row) ? null : (pull.source?.location ?? null)),
      openings: () => ownOpenings(role.view().row),
      onFenced: (claim, openings) =>
        role.epochSeen({
          epoch: claim.epoch,
          site: claim.site,
          address: null,
          certainty: 'claimed',
          openings,
        }),
    });
    const local = new RoleTarget({
      replica,
      term,
      pull,
      lease: () => standbyProtection.lease(pull.status()?.knownEpoch ?? 0),
    });
    const sharedProbe = new SharedProbe(host.clock, () => pull.contact().time);
    const retries = new RetryTimer(host.clock, host.roleRetries);
    let leadership: TenantLeader | null = null;
    const roles = store.roleStore(record.id, step => host.reached(`role:${step}`));
    const role = await RoleDriver.start({
      ports: {
        store: {
          load: () => term.race(roles.load()),
          compareAndSet: (...change) => term.race(roles.compareAndSet(...change)),
          writeJournal: entries => term.race(roles.writeJournal(entries)),
          readJournal: operationId => term.race(roles.readJournal(operationId)),
        },
        local,
        peers: new RolePeers({
          link,
          checkLogins: host.checkLogins,
          source: () => pull.source?.service ?? null,
          sourceNodes: () => pull.sourceNodes,
          followers,
          storeFollower: follower => term.race(store.rememberFollower(record.id, follower)),
          routesTo: routesToSite,
          knownEpoch,
          foundSilent: address => sharedProbe.foundSilent(address),
          onFenceNoticed: () => host.roleRetries?.startNext(),
          connectMs: () => settings.probeMs,
          requestMs: () => settings.drainMs + settings.catchUpMs,
        }),
        archive,
        archives: new SiteArchives({
          host,
          tenant: { name, incarnation, stream: userLogStream },
          term,
          log,
          apply: replica.apply,
          pull,
          archive,
          row: (): RoleRow => role.view().row,
        }),
        timer: retries,
      },
      settings: {
        get address() {
          return host.advertise();
        },
        get drainMs() {
          return settings.drainMs;
        },
        get catchUpMs() {
          return settings.catchUpMs;
        },
        fenceRetryMs: 1000,
        /** The leader before this one has made the check: it served a moment ago. */
        get restartFencing() {
          return replica.wasServedRecently ? 'off' : settings.restartFencing;
        },
      },
      clock: host.clock,
      onChange: view => {
        row = view.row;
        leadership?.follow(view);
      },
      onFatal: host.onFatal,
    });
    started.resolve(role);
    // The role manager has yet to read its row again, so the engine does not lead.
    const protection = new PrimaryProtection({ host, log, releases, role });
    replica.replyHold = protection;
    leadership = new TenantLeader(options, {
      protection,
      standbyProtection,
      releases,
      role,
      pull,
      archive,
      local,
      sharedProbe,
      retries,
    });
    archive.awaitServe();
    leadership.follow(role.view());
    return leadership;
  }

  get delayMs(): number {
    return this.local.writable ? 0 : this.#options.replica.apply.delayMs;
  }

  get serves(): boolean {
    return this.local.writable;
  }

  get closedBy(): ObError | null {
    const { row, writesRefused } = this.role.view();
    if (!holdsWrites(row) || this.local.writable) return null;
    const why =
      writesRefused === null
        ? (this.local.refusal ?? 'its leader is still opening it')
        : causeOf(writesRefused);
    return new ObError('OBS_TENANT_WRITES_REFUSED', { tenant: row.tenant, why }, writesRefused ?? undefined);
  }

  get outdated(): ObError | null {
    const view = this.role.view();
    const { row, writesRefused } = view;
    if (writesRefused === null) return null;
    if (olderCopyCodes.has(writesRefused.code))
      return new ObError('OBS_TENANT_DATA_OUTDATED', { why: writesRefused.message }, writesRefused);
    if (!isUnanswered(view) && !isConfirming(view)) return null;
    const why = `${causeOf(writesRefused)}. Until then it answers only weak reads`;
    return new ObError('OBS_TENANT_WRITES_REFUSED', { tenant: row.tenant, why }, writesRefused);
  }

  get isOpening(): boolean {
    const view = this.role.view();
    const { row, running, writesRefused } = view;
    if (isUnanswered(view)) return false;
    if (row.fenced !== null || row.sealed !== null) return false;
    if (row.role === 'PRIMARY') return writesRefused === null || isConfirming(view);
    return row.switchoverStatus === 'SWITCHING TO PRIMARY' && running !== null;
  }

  /** A primary that takes no writes may have been replaced, so it cannot tell that nothing was committed. */
  closedScn(): Scn {
    const { log } = this.#options.replica;
    if (this.#stance === 'standby') return this.pull.closed(log.state().end).scn;
    return this.#stance === 'serving' ? log.closedScn() : scn(0);
  }

  /** For how long the primary may have gone on beyond the end of the log here. */
  #staleMicros(): number {
    if (this.#stance === 'standby') return this.pull.staleMicros();
    const { host, replica } = this.#options;
    return replica.log.holdsLease() ? 0 : Math.max(1, host.clock.wall() - replica.log.closedScn());
  }

  #quietRevision(): number {
    const { dest } = this.archive;
    const { source, reportedArchive: archive } = this.pull;
    const before = this.#described;
    if (before === null || before.dest !== dest || before.source !== source || before.archive !== archive) {
      this.#described = { dest, source, archive };
      this.#revision += 1;
    }
    return this.#revision;
  }

  /**
   * Appends an entry after an operator has opened the tenant past its restart check. Its SCN passes that of any standby, which
   * is how later checks, and `reinstate`, tell this primary from an older copy that nobody has opened.
   */
  async markOpened(): Promise<void> {
    const { log } = this.#options.replica;
    await log.committed(log.append({ kind: 'keep-alive', body: [] }).endLsn);
  }

  protectionInfo(): ProtectionInfo {
    const { host, record } = this.#options;
    return protectionInfo(this, host.followers(record.incarnation));
  }

  /** Keeps the log and the archiver in step with the role. */
  follow(view: RoleView): void {
    if (this.#closed) return;
    const { row, writesRefused, running } = view;
    if (row.role !== 'PRIMARY') this.#stance = 'standby';
    else this.#stance = writesRefused === null ? 'serving' : 'closed';
    this.#revision += 1;
    this.#keepAwake.refresh();
    this.protection.observe(row);
    this.#options.host.routeChanged?.(this.#options.record.id);
    this.#stay(running !== null);
    this.retries.setPaced(running === null);
    this.#logRefusal(isUnanswered(view) ? writesRefused : null);
    // A primary that does not serve yet shows what it has.
    if (row.role === 'PRIMARY') this.#options.replica.apply.setDelay(0);
    const { opening, switchoverStatus } = row;
    const serves = row.role === 'PRIMARY' && writesRefused === null;
    // On its way to standby the archiver goes on until the seal is in the chain, also when the site restarts meanwhile.
    const seals =
      switchoverStatus === 'PREPARE SWITCHING TO STANDBY' || switchoverStatus === 'SWITCHING TO STANDBY';
    const writes = opening !== null && row.fenced === null && (serves || seals);
    // A primary whose restart check is not done neither begins nor ends its archiving.
    if (!writes && row.role === 'PRIMARY' && row.fenced === null) return;
    const archived = writes
      ? {
          epoch: opening.epoch,
          operationId: opening.operationId,
          cut: opening.kind === 'activate' ? opening.cut : null,
        }
      : null;
    this.archive.serve(archived).catch(this.#options.host.onFatal);
  }

  /** Once per cause: the restart check repeats every second. */
  #logRefusal(refusal: ObError | null): void {
    const message = refusal?.message ?? null;
    if (message === this.#loggedRefusal) return;
    this.#loggedRefusal = message;
    const { host, record } = this.#options;
    if (refusal !== null)
      host.logger.warn(
        { tenant: record.name, ...refusal.toJSON() },
        'the restart check keeps the tenant closed',
      );
  }

  /** A role change ends with the leadership that runs it, and may leave nobody who takes writes. */
  #stay(isAsked: boolean): void {
    if (isAsked === this.#isStaying) return;
    this.#isStaying = isAsked;
    this.#options.replica.log.inform({ kind: 'stay', isAsked });
  }

  /** What this tenant shows to peers of other sites. */
  peerTenant(): PeerTenant {
    this.#peerTenant ??= this.#makePeerTenant();
    return this.#peerTenant;
  }

  #makePeerTenant(): PeerTenant {
    const { host, record, replica } = this.#options;
    const { role } = this;
    const { log } = replica;
    const { pageBytes } = replica.engine.state();
    const archivedTo = (): string | null => this.#archivedTo();
    const connections = new StandbyConnections(this.protection);
    return {
      name: record.name,
      incarnation: record.incarnation,
      log,
      state: () => {
        const { row } = role.view();
        return {
          role: row.role,
          switchoverStatus: row.switchoverStatus,
          roleEpoch: row.epoch,
          staleMicros: this.#staleMicros(),
          closedScn: this.closedScn(),
          pageBytes,
          blockBytes: log.blockBytes,
          sealed:
            row.sealed === null
              ? null
              : { ...row.sealed.position, epoch: row.sealed.epoch, operationId: row.sealed.operationId },
          // Asked at a login and every few seconds; the rest goes out with every chunk.
          get archive() {
            return archivedTo()?.slice(0, controlTextLengthMax) ?? null;
          },
        };
      },
      // A peer that logged in before this leadership ended must look for the next leader.
      refusal: () =>
        this.#closed
          ? new ObError('OBS_PEER_NOT_READY', { tenant: record.name, why: 'its leader is changing' })
          : role.view().logRefused,
      quiet: {
        revision: () => this.#quietRevision(),
        closedScn: () => this.closedScn(),
        staleMicros: () => this.#staleMicros(),
      },
      keepAwake: () => this.#keepAwake.hold(),
      // The engine may be opened anew while this leadership lasts.
      openSnapshot: async () => replica.engine.snapshot(),
      acked: (peer, position) => connections.acked(peer, position),
      closedAt: (peer, position) => connections.closedAt(peer, position),
      control: async (op, body, peer) => {
        if (op === protectionOp) return connections.poll(peer, body);
        // A notice is handed on with the credential that the standby pulls with; giving one is part of a switchover.
        const isHandedOn = op === 'heir-notice' && !wroteHistory(role.view().row);
        if (!openOps.has(op) && !isHandedOn && !(await host.mayChangeRoles(replica.engine, peer.user))) {
          throw new ObError('OBS_PEER_NOT_PRIVILEGED', { user: peer.user, tenant: record.name, op });
        }
        return role.control(op, body);
      },
      epochSeen: (epoch, peer) =>
        role.epochSeen({
          epoch,
          site: peer.site,
          address: peer.address,
          certainty: 'opened',
          openings: [],
        }),
      peerSeen: async (peer, credential) => {
        this.sharedProbe.noteLogin();
        this.retries.hurry();
        host.siteNames.learn(peer.site, peer.cluster);
        if (peer.address === null) return;
        const { address, site, localTenant } = peer;
        const route = { addresses: addressesOf(address), tenant: localTenant, credential };
        try {
          await host.store.rememberFollower(record.id, { address, site, route });
        } catch (error) {
          if (!isObError(error)) {
            host.onFatal(error);
            return;
          }
          // Stored at its next login; until then a restart of this primary would not know to ask that site.
          host.logger.warn(
            { tenant: record.name, site, code: error.code },
            'failed to record a downstream standby',
          );
          if (error.code === 'OBS_SERVER_FOLLOWERS_FULL') throw error;
        }
      },
    };
  }

  /** The archive of the primary's log; where nobody archives since a role change, the last one. */
  #archivedTo(): string | null {
    const { row } = this.role.view();
    const { dest } = this.archive;
    if (!isOfOwnHistory(row)) return this.pull.archive;
    if (dest === null) return archiveBefore(row, this.pull.archive);
    return dest.enabled ? publicLocation(dest.location) : null;
  }

  /** Where this tenant's source is, for people: as it was named, then as its site told. */
  get sourceAddresses(): readonly string[] {
    const named = this.pull.source?.service?.addresses ?? [];
    return joinAddresses(named, parseSiteAddress(this.pull.sourceNodes ?? '') ?? []).map(addressText);
  }

  get route(): PeerRoute | null {
    return this.pull.source?.service ?? null;
  }

  /** Stops everything of this leadership, in reverse order of beginning. */
  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    const { host, record } = this.#options;
    // They look for the next leader at once.
    host.forgetFollowers(record.incarnation);
    host.routeChanged?.(record.id);
    this.#stay(false);
    this.retries.setPaced(false);
    this.protection.close();
    this.standbyProtection.close();
    await this.role.close();
    await this.archive.close();
    await this.pull.close();
  }
}

/** It writes this history, or did and has not handed it on yet. */
const isOfOwnHistory = (row: RoleRow): boolean =>
  row.sealed !== null ||
  (isUnfinished(row)
    ? row.operation?.kind === 'to-standby' || row.operation?.kind === 'reopen'
    : row.role === 'PRIMARY');

/** A role error without its own way of saying that writes are refused. */
const causeOf = ({ code, message }: ObError): string =>
  `${code}: ${message.replace(/^tenant \S+ does not accept writes( yet)?: /, '')}`;
