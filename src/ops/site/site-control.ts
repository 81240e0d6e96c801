/** Site-wide operations and requests from paired sites. Runs while this server leads the root service. */
import type { ServerOperations } from '../../api/operations.ts';
import { type UnreadyTenant, withReadiness } from '../../api/status/readiness.ts';
import type { Transition } from '../../api/status/transitions.ts';
import { transitionMs } from '../../base/limits.ts';
import type {
  AcceptedArchive,
  FollowRequest,
  PolicyOutcome,
  PolicyRequest,
  RoleChangeOutcome,
  SiteFinding,
  SiteInfo,
  SiteOperations,
  SiteRestoreOutcome,
  SiteRestoreRequest,
  SiteRoleChange,
} from '../../api/site/site-types.ts';
import { selectTenants } from '../../api/tenant-batch.ts';
import type { Progress } from '../../api/tenant-types.ts';
import { must } from '../../base/assert.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { placeOf } from '../../base/location.ts';
import type { NodeId } from '../../base/scalars.ts';
import { currentPin } from '../../platform/pinned-tls.ts';
import type { Random } from '../../platform/random.ts';
import type { ServicePorts } from '../../platform/service-ports.ts';
import { parseArchiveDest } from '../../sys/archive-dest.ts';
import type { FailoverControl } from '../auto-failover/failover-control.ts';
import { defaultAfter } from '../catalogue/destination-core.ts';
import type { SiteCatalogue } from '../catalogue/site-catalogue.ts';
import type { TenantStatuses } from '../cold/tenant-statuses.ts';
import { stuckFindings } from '../stuck-findings.ts';
import type { ArchiveKeeper } from './archives/archive-keeper.ts';
import { isCredential, isPinned, isReaderCredential, newCredential, userOf } from './pairing/credential.ts';
import { type Invitation, isInvitation, parseInvitation, refusedError } from './pairing/invitation-text.ts';
import { type InvitationPorts, Invitations } from './pairing/invitations.ts';
import { cancelInvitedEnrolment, InvitedEnrolment } from './pairing/invited-enrolment.ts';
import { OwnTenants } from './reconcile/own-tenants.ts';
import { PairingPolls, withoutKeys } from './reconcile/pairing-polls.ts';
import type { PromiseKeeper, SharedArchive } from './archives/promise-keeper.ts';
import { mustProtectNothing } from './pairing/protected-primaries.ts';
import { PolicyKeeper } from './reconcile/protection-policy.ts';
import type { RemoteTenant } from './reconcile/reconcile-core.ts';
import { Reconciler } from './reconcile/reconciler.ts';
import { SiteReplacement } from './pairing/replacement.ts';
import { RoleBatch, type RoleBatchOptions } from '../role-change/role-batch.ts';
import { type KeyState, keyStateOf, rotateKey } from './pairing/site-keys.ts';
import { addresses, type Listing } from './reconcile/site-listing.ts';
import { type OpenArchive, SiteRestore } from './restore/site-restore.ts';
import {
  issuedPairing,
  type Pairing,
  type Reader,
  type SiteState,
  type SiteStore,
  withPairing,
} from './site-store.ts';
import { unpaired } from './archives/standby-report-core.ts';
import { StandbyReports, type StandbyReportsOptions } from './archives/standby-reports.ts';
import { readerOf, withEnded } from './pairing/third-site-core.ts';
import { ThirdSites } from './pairing/third-sites.ts';
import type { Compared } from './reconcile/uncopied.ts';

/** Dependencies outside this site's root service. */
export interface SitePorts extends InvitationPorts {
  readonly openArchive: OpenArchive;
  /** Redeems the invitation for this site and returns the site credential. A retry returns the same one. */
  readonly accept: (invitation: Invitation) => Promise<string>;
  /** Logs in to a paired site, and returns its unchecked response to a listing request. */
  readonly requestListing: (from: string, secret: string, request: object) => Promise<unknown>;
  /** Logs in to a paired site, and returns the unchecked result of its `ThirdSites.serve`. */
  readonly requestIntroduction: (from: string, secret: string, request: object) => Promise<unknown>;
  /** Throws OBS_SITE_KEY_NOT_ROTATED unless every server of this site has stored the keys. */
  readonly distributeKeys: (state: KeyState) => Promise<void>;
  readonly statuses: TenantStatuses;
  readonly listArchive: (location: string) => Promise<readonly RemoteTenant[]>;
  /** Throws unless an archive can be started there. */
  readonly checkArchive: (location: string) => Promise<void>;
  readonly acceptArchive: (location: string) => Promise<AcceptedArchive>;
  readonly sourceOf: RoleBatchOptions['sourceOf'];
  readonly changeGroup: RoleBatchOptions['changeGroup'];
  readonly promotions: RoleBatchOptions['promotions'];
  readonly coldRoles: NonNullable<RoleBatchOptions['coldRoles']>;
  /** Ends the replication connections of this user on every server that responds. */
  readonly disconnect: (user: string) => Promise<void>;
  /** Tells the servers where the paired sites are. */
  readonly publishMoves: () => void;
  readonly reports: Pick<StandbyReportsOptions, 'openArchive' | 'publishNames' | 'news'>;
  readonly autoFailover?: () => Pick<
    FailoverControl,
    | 'enableUnlessEnrolled'
    | 'disableAutoFailover'
    | 'settingsWith'
    | 'info'
    | 'mustNotUse'
    | 'mustKeepArchive'
  >;
}

export interface SiteControlOptions extends ServicePorts {
  readonly self: NodeId;
  readonly siteId: string;
  /** When this server started, on the monotonic clock. */
  readonly startedAt: number;
  readonly archives: ArchiveKeeper;
  readonly store: SiteStore;
  readonly catalogue: SiteCatalogue;
  readonly promises: PromiseKeeper;
  readonly ports: SitePorts;
  readonly operations: ServerOperations;
  readonly random: Random;
  readonly isRecovering: () => boolean;
}

export class SiteControl extends Invitations implements Omit<SiteOperations, 'site'> {
  readonly thirdSites: ThirdSites;
  readonly #options: SiteControlOptions;
  readonly #reconciler: Reconciler;
  readonly #policies: PolicyKeeper;
  readonly #enrolment: InvitedEnrolment;
  readonly #replacement: SiteReplacement;
  readonly #batch: RoleBatch;
  readonly #reports: StandbyReports;
  readonly #polls: PairingPolls;
  #isRestoring = false;

  constructor(options: SiteControlOptions) {
    super({ ...options, replacement: () => this.#replacement });
    this.#options = options;
    const archiveToKeep = this.#archiveToKeep.bind(this);
    this.#replacement = new SiteReplacement({ ...options, archiveToKeep });
    this.thirdSites = new ThirdSites({
      ...options,
      archiveToKeep,
      replacement: this.#replacement,
      onPaired: () => this.#reconciler.restart(),
    });
    const { sourceOf, changeGroup, promotions, coldRoles, statuses } = options.ports;
    const tenants = (): ReturnType<TenantStatuses['all']> => statuses.all();
    this.#batch = new RoleBatch({ ...options, sourceOf, changeGroup, promotions, coldRoles, tenants });
    this.#policies = new PolicyKeeper(options);
    this.#enrolment = new InvitedEnrolment({
      ...options,
      enable: request => must(options.ports.autoFailover, 'a control')().enableUnlessEnrolled(request),
    });
    this.#reports = new StandbyReports({
      ...options,
      ...options.ports.reports,
      siteName: options.ports.name,
      recordedNames: () => this.catalogue.siteNames,
      onPaired: () => this.#reconciler.restart(),
    });
    const own = new OwnTenants({ ...options, statuses });
    this.#polls = new PairingPolls({
      ...options,
      own,
      policies: this.#policies,
      thirdSites: this.thirdSites,
      archiveAfter: id => this.archiveAfter(id),
      onSettingsChanged: () => this.#reconciler.restart(),
    });
    this.#reconciler = new Reconciler({
      ...options,
      own,
      local: tenants,
      poll: (pairing, need) => this.#polls.poll(pairing, need),
      hasWork: () =>
        this.#reports.hasReplaced || this.#policies.findings.length + this.#enrolment.findings.length > 0,
      handovers: () => this.catalogue.sites.handovers,
      isRestoring: () => this.#isRestoring,
      onObserved: async observation => {
        this.#reports.observe(observation);
        await this.catalogue.observe(observation);
        await this.#policies.apply(observation);
        this.#enrolment.pursue();
      },
    });
    this.#reconciler.restart();
  }

  stop(): void {
    this.#options.archives.stop();
    this.#batch.stop();
    this.#reconciler.stop();
    this.#policies.stop();
    this.#reports.stop();
  }

  get findings(): SiteFinding[] {
    return [
      ...this.#reconciler.findings,
      ...this.#policies.findings,
      ...this.#enrolment.findings,
      ...this.thirdSites.findings,
      ...this.catalogue.findings,
      ...stuckFindings(this.#options.archives.setUps),
    ];
  }

  get unready(): readonly UnreadyTenant[] {
    return this.#reconciler.unready;
  }

  /** What the last comparison with the paired site of this user found. */
  comparedWith(user: string): Compared {
    const { unready, unwritable, uncopied } = this.#reconciler;
    return { unready, unwritable, uncopied: uncopied.get(this.#pairingOf(user)?.site ?? '') };
  }

  /** Where the reconciler archives a tenant that this site has taken over from the site with that id. */
  archiveAfter(peer: string | null): string | null {
    return defaultAfter(this.#options.store.state, this.pairings.find(({ id }) => id === peer)?.site);
  }

  sharedArchive(user: string): SharedArchive {
    const id = this.#pairingOf(user)?.id ?? '';
    return { location: this.archiveAfter(id), stamp: this.#options.promises.stampOf(id) };
  }

  /** An operator's own choice replaces that of the invitation. */
  cancelInvitedEnrolment(): Promise<void> {
    return cancelInvitedEnrolment(this.#options.store);
  }

  archivePromoted(): Promise<void> {
    return this.#reconciler.archivePromoted();
  }

  get promotions(): SitePorts['promotions'] {
    return this.#options.ports.promotions;
  }

  get catalogue(): SiteCatalogue {
    return this.#options.catalogue;
  }

  get pairings(): readonly Pairing[] {
    return this.#options.store.state.pairings;
  }

  get keyState(): KeyState {
    return keyStateOf(this.#options.store.state);
  }

  get invitedObserver(): SiteState['observer'] {
    return this.#options.store.state.observer;
  }

  async rotateKey(): Promise<{ pin: string }> {
    const { store, random, ports } = this.#options;
    await rotateKey(store, random, ports.distributeKeys);
    return { pin: ports.pin };
  }

  /** Throws OBS_SITE_NOT_PAIRED unless this user's site can be reached over the network. */
  routeTo(user: string): Pairing & { readonly from: string; readonly secret: string } {
    const pairing = this.#pairingOf(user);
    const { from = null, secret = null } = pairing ?? {};
    if (pairing === undefined || from === null || secret === null)
      throw new ObError('OBS_SITE_NOT_PAIRED', { site: user });
    return { ...pairing, from, secret };
  }

  async incarnationsAt(user: string): Promise<readonly string[]> {
    return (await this.#polls.list(this.routeTo(user))).tenants.map(({ incarnation }) => incarnation);
  }

  get #transition(): Transition | undefined {
    const now = this.#options.clock.now();
    if (now - this.#reconciler.startedAt < transitionMs) return 'start';
    const isChanging = this.#batch.idleMs < transitionMs;
    if (isChanging && this.#batch.isRunning) return 'role-change';
    if (now - this.#reconciler.returnedAt < transitionMs) return 'return';
    return isChanging ? 'role-change' : undefined;
  }

  /** Also brings `findings` up to date. */
  async describe(): Promise<Omit<SiteInfo, 'findings'>> {
    const [archiveStandbys] = await Promise.all([this.#reports.standbys(), this.#reconciler.refresh()]);
    const autoFailover = await this.#options.ports.autoFailover?.().info();
    const { pairings, readers = [], defaultArchive } = this.#options.store.state;
    const transition = this.#transition;
    return {
      pin: this.#options.ports.pin,
      pairings: pairings.map(
        ({ id, site, from, pattern, archive, reportedArchive, pin, secret, protection }) => {
          const inheritedArchive = defaultArchive === null ? withoutKeys(archive ?? reportedArchive) : null;
          return {
            site,
            id,
            ...(isReaderCredential(secret) && { isReadOnly: true as const }),
            ...(protection && { protection }),
            ...(pin !== undefined && isPinned(secret) && { pin }),
            from,
            pattern,
            archive: withoutKeys(archive),
            ...(inheritedArchive !== null && { inheritedArchive }),
            ...(id !== undefined && this.#options.promises.infoOn(id)),
          };
        },
      ),
      ...(readers.length > 0 && { readers: readers.map(({ site }) => site) }),
      defaultArchive: withoutKeys(defaultArchive),
      pending: this.#reconciler.pending,
      interrupted: await this.#batch.interrupted(),
      unready: this.unready,
      ...(transition && { transition }),
      ...(archiveStandbys.length > 0 && { archiveStandbys }),
      ...(autoFailover && { autoFailover: withReadiness(autoFailover, this.unready) }),
    };
  }

  async issueCredential({ site }: { site: string }): Promise<{ secret: string; from: string | null }> {
    const { store, ports, random } = this.#options;
    let secret = newCredential(random);
    await store.update(({ pairings, readers = [] }) => {
      if (readers.some(each => each.site === site)) throw invalid(`${site} is a read-only site`);
      const issued = pairings.find(each => each.site === site)?.secret ?? null;
      if (issued !== null) {
        secret = issued;
        return {};
      }
      return { pairings: withPairing(pairings, issuedPairing(site, secret)) };
    });
    return { secret, from: ports.advertise() };
  }

  async follow(request: FollowRequest): Promise<{ site: string; tenants: string[] }> {
    const { store, ports } = this.#options;
    const { pattern, archive } = request;
    const { from, secret } = isInvitation(request.secret ?? '') ? await this.#accept(request) : request;
    if (from === null && archive === null)
      throw invalid('it needs the addresses of a site, an archive, or both');
    if (from !== null && !addresses.safeParse(from).success)
      throw invalid('the addresses are not HOST:PORT;HOST:PORT');
    if (from !== null && !isCredential(secret ?? ''))
      throw invalid('the site credential is missing or malformed');
    if (
      from !== null &&
      store.state.pairings.some(each => each.secret === secret && !each.isFollower && each.from === null)
    )
      throw invalid('this site issued the credential; run the command at the other site');
    if (archive !== null) parseArchiveDest(`LOCATION=${archive}`);
    // Read even if there is a network source, so that a mistyped archive fails now.
    if (archive !== null && from !== null) await ports.listArchive(archive);
    const draft = { secret: from === null ? null : secret, from, pattern, archive };
    // The other site learns of the pairing only once it is stored here.
    const { site, tenants, archive: reportedArchive, archiveIds } = await this.#polls.list(draft);
    const matching = tenants.length === 0 && pattern === '*' ? [] : selectTenants(tenants, pattern);
    await this.#options.archives.learn({ site, archive }, archiveIds);
    const replaced = this.pairings.find(each => each.site === site && each.secret !== draft.secret);
    const isMutual = isPinned(draft.secret);
    const kept = replaced && (await this.#archiveToKeep(replaced));
    await store.update(({ pairings }) => ({
      pairings: withPairing(pairings, { ...draft, site, reportedArchive, isFollower: true, isMutual }),
      ...kept,
    }));
    this.#polls.forgetAddresses(site);
    ports.publishMoves();
    this.#reconciler.restart();
    return {
      site,
      tenants: [...new Set(matching.flatMap(({ name, role }) => (role === 'STANDBY' ? [] : name)))],
    };
  }

  async #accept({ from, secret }: FollowRequest): Promise<{ from: string; secret: string }> {
    const { ports } = this.#options;
    const invitation = parseInvitation(secret ?? '');
    const { kind, site, invitee, pin } = invitation;
    if (kind !== 'site' && kind !== 'reader')
      throw new ObError('OBS_INVITATION_WRONG_KIND', { kind, why: 'it was given to a site' });
    if (currentPin(pin) === ports.pin)
      throw refusedError(
        'this site issued it',
        'run obstandby join on the other machine, or in another directory',
      );
    if (site === ports.name)
      throw refusedError(`both sites are named ${site}`, `set clusterName to ${invitee} here`);
    const addresses = from ?? invitation.addresses;
    return { from: addresses, secret: await ports.accept({ ...invitation, addresses }) };
  }

  async unpair({ site }: { site: string }): Promise<void> {
    const { store, ports } = this.#options;
    const pairing = store.state.pairings.find(each => each.site === site);
    const reader = store.state.readers?.find(each => each.site === site);
    if (reader !== undefined) {
      const others = ({ readers = [] }: SiteState): Reader[] => readers.filter(each => each.site !== site);
      await store.update(state => ({ readers: others(state), ...withEnded(state, reader) }));
      return ports.disconnect(userOf(reader.secret));
    }
    if (pairing === undefined) return this.#forgetUnpaired(site);
    const user = pairing.secret === null ? null : userOf(pairing.secret);
    if (user !== null) ports.autoFailover?.().mustNotUse(user);
    if (user !== null) await mustProtectNothing(this.#options, pairing, user);
    const kept = await this.#archiveToKeep(pairing);
    await store.update(state => ({ ...unpaired(state, pairing), ...withEnded(state, pairing), ...kept }));
    this.#reconciler.restart();
    if (user !== null) await ports.disconnect(user);
  }

  /** Ends a standby that only reads the archive, or a third site that has not been introduced here yet. */
  async #forgetUnpaired(site: string): Promise<void> {
    try {
      await this.#reports.forget(site);
    } catch (error) {
      if (!isObError(error, 'OBS_SITE_NOT_PAIRED')) throw error;
      const isBarred = await this.thirdSites.bar(site);
      const { pairings, readers = [] } = this.#options.store.state;
      // It may have been introduced meanwhile.
      if ([...pairings, ...readers].some(each => each.site === site)) return this.unpair({ site });
      if (!isBarred) throw error;
    }
  }

  /** A site that has taken over the archive of a pairing goes on using it when that pairing ends. */
  async #archiveToKeep(pairing: Pairing): Promise<Pick<SiteState, 'keptArchive'>> {
    if (this.#options.store.state.defaultArchive !== null || pairing.pattern !== '*') return {};
    const keptArchive = await this.catalogue.archiveFrom(pairing);
    return keptArchive === null ? {} : { keptArchive };
  }

  async setDefaultArchive({ dest }: { dest: string | null }): Promise<void> {
    const { store, ports } = this.#options;
    const location = dest === null ? null : (parseArchiveDest(`LOCATION=${dest}`)?.location ?? null);
    ports
      .autoFailover?.()
      .mustKeepArchive('move the archive', used => placeOf(used) !== placeOf(location ?? ''));
    if (location !== null) await ports.checkArchive(location);
    await store.update(() => ({ defaultArchive: location, keptArchive: undefined }));
    this.#reconciler.restart();
  }

  async acceptArchive({ dest }: { dest: string }): Promise<AcceptedArchive> {
    const location = parseArchiveDest(`LOCATION=${dest}`)?.location ?? dest;
    const withKeys = location.includes('access_key=') ? location : this.catalogue.archives.withKeys(location);
    const { autoFailover, acceptArchive } = this.#options.ports;
    autoFailover?.().mustKeepArchive('accept the archive', used => placeOf(used) === placeOf(location));
    const accepted = await acceptArchive(withKeys);
    this.#reconciler.restart();
    const strangers = await this.catalogue.strangers.at(withKeys);
    await this.#options.store.acceptSites(strangers.map(({ site }) => site));
    return {
      ...accepted,
      ...(strangers.length > 0 && { acceptedSites: strangers.map(({ label }) => label) }),
    };
  }

  async setProtectionPolicy(request: PolicyRequest): Promise<PolicyOutcome> {
    const outcome = await this.#policies.set(request);
    this.#reconciler.restart();
    return outcome;
  }

  async changeRoles(
    request: SiteRoleChange,
    progress: Progress = () => {},
  ): Promise<readonly RoleChangeOutcome[]> {
    this.#batch.mustAccept(request);
    const decidedAt = this.#options.clock.wall();
    const { kind, planOnly } = request;
    let hasBegun = false;
    const change = (): Promise<readonly RoleChangeOutcome[]> =>
      this.catalogue.account(request, async selects => {
        // The catalogue first waits for other sites, and an operator may cancel the command meanwhile.
        if (!hasBegun) this.#batch.mustAccept(request);
        hasBegun = true;
        return this.#batch.run(request, progress, decidedAt, selects);
      });
    const continued = kind === 'resume' ? this.#options.store.state.journal?.request.kind : kind;
    return continued === 'failover' && !planOnly
      ? this.catalogue.names.holdDuring('failover', change)
      : change();
  }

  async restoreSite(request: SiteRestoreRequest, progress: Progress = () => {}): Promise<SiteRestoreOutcome> {
    if (this.#isRestoring) throw new ObError('OBS_SITE_BUSY', { kind: 'restore' });
    this.#isRestoring = true;
    try {
      const restore = new SiteRestore(this.#options, request, progress);
      return await this.catalogue.names.holdDuring('restore', () => restore.run());
    } finally {
      this.#isRestoring = false;
      this.#reconciler.restart();
    }
  }

  /** Null if the credential is unknown or revoked. */
  secretOf(user: string): string | null {
    return (this.#pairingOf(user) ?? readerOf(this.#options.store.state, user))?.secret ?? null;
  }

  serveListing(user: string, body: unknown): Promise<Listing> {
    const reader = readerOf(this.#options.store.state, user);
    return reader ? this.#polls.serveReader(reader, body) : this.#polls.serve(this.#pairingOf(user), body);
  }

  #pairingOf(user: string): Pairing | undefined {
    return this.#options.store.state.pairings.find(
      ({ secret }) => secret !== null && userOf(secret) === user,
    );
  }
}

const invalid = (why: string): ObError => new ObError('OBS_SITE_PAIRING_INVALID', { why });
