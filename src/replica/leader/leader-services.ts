/** Creates a user tenant's leader-only services for one term, wired to each other and to the sys tenant. */
import { must } from '../../base/assert.ts';
import { type RoleEpoch, scn } from '../../base/scalars.ts';
import { samePosition } from '../../codec/clog.ts';
import type { RoleView } from '../../role/core.ts';
import { RoleDriver } from '../../role/driver.ts';
import type { GroupMember } from '../../role/group/membership.ts';
import { isMidFailover } from '../../role/observer/eligibility.ts';
import { epochWaiver } from '../../role/observer/waivers.ts';
import { epochShownBy } from '../../role/switchover/archived-seal.ts';
import type { Members, RoleStore, SiteLeasePort } from '../../role/ports.ts';
import type { RoleSettings } from '../../role/procedure.ts';
import { protectionOf } from '../../role/protection/record.ts';
import { isUnfinished, ownOpenings, type RoleRow } from '../../role/row.ts';
import type { RestartCheckWaiver } from '../../sys/cold-record.ts';
import { restartCheckWaiverMs } from '../../sys/limits.ts';
import type { PeerRoute } from '../../sys/peer-route.ts';
import type { KnownFollower, StoredTenant, TenantStartState } from '../../sys/sys-store.ts';
import { lackOfRoom } from '../disk-room.ts';
import type { GroupProgress, TenantHost } from '../host.ts';
import type { LeaderTerm } from '../leader-term.ts';
import { ageMs, type Moment, momentOf } from '../moment.ts';
import { userLogStream } from '../storage/replica-log.ts';
import type { ForkState } from '../rejoin/fork-state.ts';
import type { TenantReplica } from '../tenant-replica.ts';
import { ExcusableArchive } from './excusable-archive.ts';
import { ExcusedWitnesses } from './excused-witnesses.ts';
import { SiteArchives } from './known-archives.ts';
import { LoginDeadlines } from './login-deadlines.ts';
import { PeerLink, routesTo } from './peer-link.ts';
import { PrimarySigns } from './primary-signs.ts';
import { promotionBatchOf } from './promotion-batch.ts';
import { RetryTimer } from './retry-queue.ts';
import { RolePeers } from './role-peers.ts';
import { RoleTarget } from './role-target.ts';
import { SharedProbe } from './shared-probe.ts';
import { StandbyCall } from './standby-call.ts';
import { StandbyProtection } from './standby-protection.ts';
import { StandbyPull } from './standby-pull.ts';
import { chainHeadOf, openingsOf } from './archive-epochs.ts';
import type { TenantArchive } from './tenant-archive.ts';

export interface TenantLeaderOptions {
  readonly host: TenantHost;
  readonly record: StoredTenant;
  readonly replica: TenantReplica;
  readonly term: LeaderTerm;
  readonly forkState: ForkState;
}

export abstract class LeaderServices {
  abstract readonly neededLog: { announce(): void };
  readonly standbyProtection: StandbyProtection;
  readonly pull: StandbyPull;
  readonly archive: TenantArchive;
  readonly local: RoleTarget;
  readonly sharedProbe: SharedProbe;
  readonly loginDeadlines: LoginDeadlines;
  readonly retries: RetryTimer;
  readonly standbyCall: StandbyCall;
  readonly excused: ExcusedWitnesses;
  readonly #waived: { readonly waiver: RestartCheckWaiver; readonly moment: Moment } | null;
  readonly uptimePeriod: number | undefined;
  /** The server is about to stop, so no switchover may begin here. */
  isStopping = false;
  readonly #options: TenantLeaderOptions;
  readonly #stored: TenantStartState;
  readonly #link: PeerLink;
  readonly #peers: RolePeers;
  readonly #started = Promise.withResolvers<RoleDriver>();
  #role: RoleDriver | null = null;
  #row: RoleRow | null = null;
  #batch: Promise<void> | null = null;

  constructor(options: TenantLeaderOptions, stored: TenantStartState) {
    const { host, record, replica, term } = options;
    const { name, incarnation } = record;
    this.#options = options;
    this.#stored = stored;
    this.uptimePeriod = stored.thaw?.run;
    const waiver = stored.thaw?.clearance ?? null;
    const isCaughtUp = waiver !== null && samePosition(waiver.end, replica.log.state().end);
    this.#waived = isCaughtUp ? { waiver, moment: momentOf(host.clock) } : null;
    // A member applies nothing until its row has been read.
    replica.apply.limit.set(stored.isMember === true ? { scn: scn(0), members: [] } : null);
    this.#link = new PeerLink({
      host,
      localTenant: name,
      incarnation,
      isRemote: route => this.pull.isRemoteSource(route),
    });
    this.loginDeadlines = new LoginDeadlines({
      clock: host.clock,
      probeMs: () => host.settings.probeMs,
      isSubscribed: address => this.pull.isConnectedTo(address),
      isFailingOver: () =>
        this.#row?.operation?.kind === 'activate' ||
        this.#role?.view().running?.startsWith('activate') === true,
    });
    this.#peers = this.#createPeers();
    const present = () => host.followers(incarnation);
    const source = () => this.pull.session.connection?.peer.site ?? null;
    this.standbyCall = new StandbyCall({ host, log: replica.log, peers: this.#peers, present, source });
    this.standbyProtection = new StandbyProtection({
      host,
      log: replica.log,
      role: () => this.#started.promise,
      delayMs: () => this.pull.delayMs,
    });
    const pull = this.#createPull();
    this.pull = pull;
    this.excused = new ExcusedWitnesses({
      host,
      id: record.id,
      first: stored.excused,
      dest: () => this.archive.dest,
      view: () => this.#role?.view(),
    });
    this.archive = new ExcusableArchive(this.excused, {
      host,
      tenant: { name, incarnation, stream: userLogStream },
      log: replica.log,
      dest: stored.archiveDest,
      hasBeenCold: this.uptimePeriod !== undefined,
      // A primary keeps its old source, but only its own archive decides about its history.
      sourceLocation: () =>
        this.#row !== null && isOfOwnHistory(this.#row) ? null : (pull.source?.location ?? null),
      openings: () => ownOpenings(this.role.view().row),
      onFenced: ({ epoch, site }, openings) =>
        this.role.epochSeen({ epoch, site, address: null, certainty: 'claimed', openings }),
      storeFork: end => host.store.setArchiveFork(record.id, end),
    });
    const lease = () => this.standbyProtection.lease(pull.status()?.knownEpoch ?? 0);
    this.local = new RoleTarget({
      replica,
      term,
      pull,
      lease,
      lackOfRoom: () => lackOfRoom(host, [host.self, ...replica.otherMembers]),
      destination: () => this.archive.dest?.location ?? null,
      onChange: () => host.routeChanged(options.record.id),
    });
    this.sharedProbe = new SharedProbe(host.clock, () => pull.contact().time, host.sightings);
    this.retries = new RetryTimer(host.clock, host.roleRetries, replica.urgency);
  }

  /** Null unless the tenant was cold until just now, and its log still ended where the record said. */
  get restartCheckWaiver(): RestartCheckWaiver | null {
    const waived = this.#waived;
    return waived !== null && ageMs(this.#options.host.clock, waived.moment) <= restartCheckWaiverMs
      ? waived.waiver
      : null;
  }

  /** Resolves when the automatic promotions beside this tenant's have ended. Null if they have. */
  get batch(): Promise<void> | null {
    return this.#batch;
  }

  /** A standby has responded to the restart check, so it knows that this site is alive, and will pull. */
  protected get isVouchedFor(): boolean {
    return this.#peers.isVouchedFor;
  }

  get role(): RoleDriver {
    return must(this.#role, 'a role manager that has started');
  }

  async startRole(onChange: (view: RoleView) => void): Promise<void> {
    const { host, record, replica, term } = this.#options;
    const { pull, archive, local, retries, excused } = this;
    const timer = { sleep: (ms: number) => retries.sleep(ms).then(() => excused.refresh()) };
    const roles = host.store.roleStore(record.id, step => host.reached(`role:${step}`));
    const store: RoleStore = {
      load: () => term.race(roles.load()),
      compareAndSet: (...change) => term.race(roles.compareAndSet(...change)),
      writeJournal: entries => term.race(roles.writeJournal(entries)),
      readJournal: operationId => term.race(roles.readJournal(operationId)),
    };
    const archives = new SiteArchives({
      host,
      tenant: { name: record.name, incarnation: record.incarnation, stream: userLogStream },
      term,
      log: replica.log,
      apply: replica.apply,
      pull,
      archive,
      row: () => this.role.view().row,
    });
    const { incarnation } = record;
    const { siteLease, sightings: sites } = host;
    const lease: SiteLeasePort = {
      waiveEpoch: (...terms) => term.race(siteLease.waive(epochWaiver(incarnation, ...terms))),
      areKept: promises => term.race(siteLease.areKept(promises)),
      revoke: request => term.race(siteLease.revoke(request)),
      confirm: revocation => term.race(siteLease.confirm(revocation)),
    };
    const life = new PrimarySigns({ clock: host.clock, sites, pull, peers: this.#peers, archives });
    const progress = (): GroupProgress => host.groups().progress;
    const others = (): GroupMember[] =>
      this.role.view().row.group?.members.filter(({ name }) => name !== record.name) ?? [];
    const members: Members = {
      rows: () => term.race(progress().rows(others())),
      isChecking: member => progress().isChecking(member),
      review: member => progress().review(member),
    };
    this.#role = await RoleDriver.start({
      ports: { store, local, members, peers: this.#peers, archive, archives, life, lease, timer },
      settings: roleSettings(host, replica, this),
      clock: host.clock,
      onChange: view => {
        if (view.row !== this.#row && isMidFailover(view.row)) this.#joinBatch();
        this.#row = view.row;
        this.#peers.setSwitching(view.running?.startsWith('switchover') === true);
        onChange(view);
      },
      onTaskFailed: (task, error) => host.roleFailures.note(`finish the task "${task}"`, error, record.name),
      onFatal: host.onFatal,
    });
    this.#started.resolve(this.#role);
  }

  #joinBatch(): void {
    const { host } = this.#options;
    const batch = promotionBatchOf(host).noteStep();
    if (batch === this.#batch) return;
    this.#batch = batch;
    batch
      .then(() => {
        if (this.#batch !== batch) return;
        this.#batch = null;
        this.#role?.batchEnded();
      })
      .catch(host.onFatal);
  }

  #createPull(): StandbyPull {
    const { host, record, replica, term } = this.#options;
    return new StandbyPull({
      host,
      tenant: record.name,
      contactKey: `${record.id} ${record.createTime}`,
      incarnation: record.incarnation,
      log: replica.log,
      apply: replica.apply,
      link: this.#link,
      urgency: replica.urgency,
      source: this.#stored.restoreSource,
      sourceEnd: this.#stored.sourceEnd,
      recoveryUntil: () => (this.#row ?? this.#stored).recoveryUntilScn,
      knownEpoch: () => (this.#row ?? this.#stored).epoch,
      archivedEpoch: head => (this.#row === null ? head.epoch : epochShownBy(chainHeadOf(head), this.#row)),
      storeSource: async source => {
        await term.race(host.store.setRestoreSource(record.id, source));
        replica.policyMayChange();
      },
      storeSourceEnd: end => term.race(host.store.setSourceEnd(record.id, end)),
      routesTo: address => this.#routesTo(address),
      onStatus: () => {
        host.routeChanged(record.id);
        // The puller is in the middle of a step.
        queueMicrotask(() => void this.#dropUnfinishedEntry().catch(host.onFatal));
      },
      knowsPrimary: () => this.role.view().row.primary !== null,
      onEpoch: epoch => void this.#reportEpoch(epoch),
      isProtecting: () =>
        this.#row !== null &&
        (protectionOf(this.#row).mode !== 'maximum-performance' || this.#row.group !== undefined),
      onSourceAwake: () => queueMicrotask(() => this.#role?.sourceAwake()),
      onConnected: connection => {
        if (!this.pull.isReader) this.standbyProtection.follow(connection);
        if (this.#role !== null) this.neededLog.announce();
      },
    });
  }

  async #dropUnfinishedEntry(): Promise<void> {
    if (!this.pull.isDiverged) return;
    const dropping = this.#started.promise.then(role => role.inTurn(() => this.local.dropUnfinishedEntry()));
    await this.#options.host.roleFailures.attempt('remove an unfinished entry from the log', dropping);
  }

  #createPeers(): RolePeers {
    const { host, record, replica, term } = this.#options;
    return new RolePeers({
      link: new PeerLink({
        host,
        localTenant: record.name,
        incarnation: record.incarnation,
        isShort: true,
        isRemote: route => this.pull.isRemoteSource(route),
      }),
      urgency: replica.urgency,
      checkLogins: host.checkLogins,
      source: () => this.pull.source?.service ?? null,
      sourceNodes: () => this.pull.sourceNodes,
      followers: () => this.#followers(),
      storeFollower: follower => term.race(host.store.rememberFollower(record.id, follower)),
      routesTo: address => this.#routesTo(address),
      knownEpoch: () => (this.#row ?? this.#stored).epoch,
      foundSilent: address => this.sharedProbe.foundSilent(address),
      shareSilence: (address, probe) => this.sharedProbe.shareSilence(address, probe),
      onFenceNoticed: () => host.roleRetries.startNext(),
      redial: (address, login) => host.sightings.redial(address, login),
      onLogin: address => this.loginDeadlines.loggedIn(address),
      connectMs: (address, op) => this.loginDeadlines.next(address, op),
      requestMs: () => host.settings.drainMs + host.settings.catchUpMs,
    });
  }

  async #followers(): Promise<readonly KnownFollower[]> {
    const { host, record, term } = this.#options;
    const stored = await term.race(host.store.followers(record.id));
    // The stored rows may include the tenant itself, if it once reached itself at its source's address.
    return stored.filter(({ site, route }) => site !== host.siteId || route.tenant !== record.name);
  }

  async #routesTo(address: string): Promise<readonly PeerRoute[]> {
    const known = await this.#followers();
    const routes = [...known.map(({ route }) => route), ...known.flatMap(({ former }) => former ?? [])];
    const source = this.pull.source?.service ?? null;
    return routesTo(address, source === null ? routes : [source, ...routes]);
  }

  /** The role manager asks a network source for its history by itself. An archive's history is read here. */
  async #reportEpoch(epoch: RoleEpoch): Promise<void> {
    const { pull } = this;
    const head = (pull.source?.service ?? null) === null ? await pull.archiveHead().catch(() => null) : null;
    const openings = head === null ? [] : openingsOf(head);
    this.role.epochSeen({
      epoch,
      site: head?.owner?.siteId ?? '',
      address: null,
      certainty: 'opened',
      openings,
    });
  }
}

/** The getters follow a reload of the configuration. */
const roleSettings = (host: TenantHost, replica: TenantReplica, services: LeaderServices): RoleSettings => ({
  get confirmedBy() {
    return services.restartCheckWaiver?.confirmedBy ?? null;
  },
  isUnclaimed: services.restartCheckWaiver?.isUnclaimed === true,
  uptimePeriod: services.uptimePeriod,
  get excused() {
    return services.excused.current;
  },
  get awaitsSource() {
    return services.pull.awaitsSource;
  },
  get isReader() {
    return services.pull.isReader;
  },
  get isStopping() {
    return services.isStopping;
  },
  get awaitsBatch() {
    return services.batch !== null;
  },
  get isEnrolled() {
    return host.siteLease.isRequired;
  },
  get heldLease() {
    return host.siteLease.held;
  },
  get address() {
    return host.advertise();
  },
  get drainMs() {
    return host.settings.drainMs;
  },
  get catchUpMs() {
    return host.settings.catchUpMs;
  },
  fenceRetryMs: 1000,
  recoverMs: host.settings.recoverMs,
  get wasJustServed() {
    return replica.wasServedRecently || services.restartCheckWaiver?.hasServed === true;
  },
});

/** Returns whether this site writes the tenant's history, or wrote it and has not handed it over yet. */
export const isOfOwnHistory = (row: RoleRow): boolean =>
  row.sealed !== null ||
  (isUnfinished(row)
    ? row.operation?.kind === 'to-standby' || row.operation?.kind === 'reopen'
    : row.role === 'PRIMARY');
