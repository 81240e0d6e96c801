/**
 * Enables and disables automatic failover, and answers the requests of the servers and of the paired site.
 * Runs while this server leads the root service. Enabling always makes a new enrolment, after the previous
 * one has ended at both sites.
 */
import { hash } from 'node:crypto';
import { z } from 'zod';
import {
  archiveAsObserver,
  type AutoFailoverInfo,
  type AutoFailoverOperations,
  autoFailoverThresholdMs,
  type DisableAutoFailover,
  type EnableAutoFailover,
  takeoverSchema,
  type Takeover,
} from '../../api/site/auto-failover-types.ts';
import { parseAddress } from '../../base/address.ts';
import { ObError } from '../../base/errors.ts';
import { SerialQueue } from '../../base/serial-queue.ts';
import { sleep } from '../../platform/clock.ts';
import { FailureLog } from '../../platform/failure-log.ts';
import { type FailoverPlan, planFailover } from '../../role/observer/eligibility.ts';
import {
  type Enrolment,
  enrolmentSchema,
  type PeerLease,
  renewalSchema,
  type RevokeRequest,
  type Waiver,
} from '../../role/observer/protocol.ts';
import type { HeldPromise } from '../../role/observer/kept-promise.ts';
import type { ServerGrant } from '../../role/observer/lease-share.ts';
import { mayEnrol, needsLease, newSiteState, type Revocation } from '../../role/observer/site-core.ts';
import { decryptJson, encryptJson } from '../../rpc/encrypted-json.ts';
import { parseBody } from '../../rpc/node-body.ts';
import { SecretBox } from '../../rpc/secret-box.ts';
import { isReaderCredential, userOf } from '../site/pairing/credential.ts';
import { withoutThirdSites } from '../site/pairing/third-site-core.ts';
import { awaitsPolicy, type Census, censusOf, coveredCount, promisedBy, withAllPrimaries } from './census.ts';
import { EnrolledSite } from './enrolled-site.ts';
import type { Routes } from './failover-store.ts';
import {
  consentWaitMs,
  controlCallMs,
  peerCommandMs,
  policyPollMs,
  reportCallMs,
  reportValidMs,
  shortPeerLeaseMs,
} from './limits.ts';
import { archiveRoute, cannotEnable, linkTo, observerName, probeObserver } from './observer-choice.ts';
import type { ObserverRoute } from './observer-link.ts';
import type { FailoverPorts, PeerLink } from './ports.ts';
import { incomingTakeover, infoOf, observerFault, settingsOf, takeoverOf } from './report.ts';

const siteSchema = enrolmentSchema.shape.sites.def.items[0];
/** `observer` is encrypted, because it has a secret and the connection between the sites may be plain. */
const peerRequest = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('renew'), renewal: renewalSchema }),
  z.object({ kind: z.literal('report') }),
  z.object({
    kind: z.literal('check'),
    from: siteSchema,
    others: enrolmentSchema.shape.others,
    observer: z.string(),
  }),
  z.object({ kind: z.literal('disable') }),
  z.object({
    kind: z.literal('enrol'),
    enrolment: enrolmentSchema,
    after: z.string().nullable(),
    observer: z.string(),
  }),
]);
const report = z.object({ takeover: takeoverSchema.nullable() });
/** Until 0.10: release 0.8 omits the fault. */
const siteReport = report.extend({ fault: takeoverSchema.shape.obstacles.unwrap().element.nullish() });
type SiteReport = z.output<typeof siteReport>;
const checked = report.extend({
  site: siteSchema,
  last: z.string().nullable(),
  /** Until 0.10: release 0.8 omits it. */
  servers: z.int().optional(),
  /** The primaries there that its protection policy covers. Until 0.10: release 0.8 omits it. */
  covered: z.int().default(0),
});
/** Each site has its own location of the archive. */
const observerChoice = z.union([
  z.object({ address: z.string(), secret: z.string() }),
  z.literal(archiveAsObserver),
]);
type ObserverChoice = z.output<typeof observerChoice>;

type Site = z.output<typeof siteSchema>;

const refused = (what: string, why: string, next: string): ObError =>
  new ObError('OBS_FAILOVER_REFUSED', { what, why, next });

function choiceOf({ observer: address, secret }: EnableAutoFailover): ObserverChoice {
  if (address === archiveAsObserver) return address;
  if (address === undefined || secret === undefined)
    throw new ObError('OBS_CLI_USAGE', {
      what: 'specify --observer archive, or --observer with its secret, or first let one join this site with obstandby invite observer',
    });
  if (parseAddress(address) === undefined)
    throw cannotEnable("the observer's address is malformed", 'give it as HOST:PORT, or as archive');
  return { address, secret };
}

/**
 * The short timers need sites of one server, because a cluster is silent while it elects a leader. With
 * `promote`, a needless failover would lose commits.
 */
function timersOf(
  { thresholdMs, observer, others, manual }: EnableAutoFailover,
  areSingleServers: boolean,
): Pick<Enrolment, 'thresholdMs' | 'peerLeaseMs'> {
  if (thresholdMs !== undefined) return { thresholdMs };
  if (observer !== archiveAsObserver) return { thresholdMs: autoFailoverThresholdMs.default };
  return areSingleServers && others !== 'promote' && manual !== true
    ? { thresholdMs: autoFailoverThresholdMs.short, peerLeaseMs: shortPeerLeaseMs }
    : { thresholdMs: autoFailoverThresholdMs.defaultWithArchive };
}

function cannotDisable(site: EnrolledSite, note: string): ObError {
  const what = `disable automatic failover${note}`;
  return site.core.isRevoked
    ? new ObError('OBS_FAILOVER_REPLACED', { what, site: site.core.peer.name })
    : site.noConsent(what);
}

export class FailoverControl implements AutoFailoverOperations {
  readonly #ports: FailoverPorts;
  readonly #failures: FailureLog;
  readonly #commands = new SerialQueue();
  #site: EnrolledSite | null = null;
  /** The costly parts of the last `info`. */
  #last: {
    site: EnrolledSite;
    plan: FailoverPlan;
    theirs: SiteReport | undefined;
    census: Census;
  } | null = null;
  #refreshAt = 0;

  private constructor(ports: FailoverPorts) {
    this.#ports = ports;
    this.#failures = new FailureLog(ports, 'automatic failover');
  }

  static async open(ports: FailoverPorts): Promise<FailoverControl> {
    const control = new FailoverControl(ports);
    const found = await ports.store.load();
    if (found !== null) control.#site = new EnrolledSite(ports, found.stored, found.waivers);
    return control;
  }

  stop(): void {
    this.#site?.stop();
  }

  /** The enrolment, unless it has ended. */
  get #enabled(): EnrolledSite | null {
    return this.#site?.core.state.phase === 'off' ? null : this.#site;
  }

  /** Whether this site's servers must hold a lease. */
  needsLease(): boolean {
    return needsLease(this.#site?.core.state ?? null);
  }

  // --- requests of the servers ---

  async grantToServer(): Promise<ServerGrant | null> {
    if (this.#site !== null) return this.#site.grantToServer();
    await this.#ports.store.mustLead();
    return null;
  }

  waive(waivers: readonly Waiver[]): Promise<void> {
    return this.#site?.waive(waivers) ?? this.#ports.store.mustLead();
  }

  async confirms(revocation: Revocation): Promise<boolean> {
    return (await this.#site?.confirms(revocation)) ?? false;
  }

  async areKept(promises: readonly HeldPromise[]): Promise<boolean[]> {
    return (await this.#site?.areKept(promises)) ?? [];
  }

  async revoke(request: RevokeRequest): Promise<PeerLease | null> {
    if (this.#site !== null) return this.#site.revoke(request);
    await this.#ports.store.mustLead();
    return null;
  }

  // --- commands ---

  /** Throws if automatic failover depends on the pairing of this user. */
  mustNotUse(user: string): void {
    if (this.#enabled?.routes.user !== user) return;
    throw refused('end the pairing', 'automatic failover uses it', 'run obstandby auto-failover disable');
  }

  /** What would enable it again as it is now. Undefined unless it uses the pairing of this user. */
  settingsWith(user: string): EnableAutoFailover | undefined {
    const site = this.#enabled;
    if (site?.routes.user !== user) return undefined;
    const route = site.routes.observer;
    const observer =
      'archive' in route
        ? { observer: archiveAsObserver }
        : { observer: route.address, secret: route.secret };
    const { enrolment } = site.core.state;
    const { thresholdMs, intervalMs, others, reinstates, observeOnly, manual } = enrolment;
    return {
      // The short timers are a default, which an explicit threshold would turn off.
      ...(enrolment.peerLeaseMs === undefined && { thresholdMs }),
      intervalMs,
      others,
      reinstates,
      observeOnly,
      manual,
      ...observer,
      site: null,
      planOnly: false,
    };
  }

  /** Throws if the archive is the observer, and `isAffected` holds for its location, which has no keys. */
  mustKeepArchive(what: string, isAffected: (observer: string) => boolean): void {
    const observer = this.#enabled?.routes.observer;
    if (observer === undefined || !('archive' in observer) || !isAffected(observerName(observer))) return;
    throw refused(
      what,
      'it is the observer of automatic failover, and a copy would grant leases too',
      'run obstandby auto-failover disable, and enable it again afterwards',
    );
  }

  async info(): Promise<AutoFailoverInfo | undefined> {
    const site = this.#enabled;
    if (site === null) return undefined;
    const ask = async (): Promise<SiteReport> =>
      parseBody(siteReport, await site.peer.ask({ kind: 'report' }, site.reportTimeoutMs));
    const isSilent = site.view.heard.peer instanceof ObError;
    const [recent, theirs] = await Promise.all([
      site.plan(),
      isSilent ? undefined : this.#failures.attempt("get the other site's report", ask()),
    ]);
    // If neither site seems to have a standby, the rows here may be from before a switchover.
    const mayBeStale =
      theirs?.takeover === null &&
      recent.promote.length + recent.stay.length === 0 &&
      site.core.state.enrolment.manual !== true;
    const plan = mayBeStale ? await this.#ports.store.rows().then(() => site.plan()) : recent;
    const census = await this.#census(site.routes, plan);
    this.#last = { site, plan, theirs, census };
    return infoOf(site.view, plan, theirs?.takeover, census, theirs?.fault);
  }

  async #census({ user }: Routes, plan: FailoverPlan): Promise<Census> {
    const { store, compared } = this.#ports;
    return censusOf(await store.recentRows(), plan, compared?.(user));
  }

  /**
   * Like `info`, but never waits. The lease is current. The tenants are assessed in the background, and count
   * as not ready until then.
   */
  recentInfo(): AutoFailoverInfo | undefined {
    const { clock, onFatal } = this.#ports;
    const site = this.#enabled;
    if (site === null) return undefined;
    if (clock.now() >= this.#refreshAt) {
      this.#refreshAt = clock.now() + reportValidMs;
      this.#failures.attempt('assess the tenants', this.info()).catch(onFatal);
    }
    const last = this.#last?.site === site ? this.#last : null;
    const theirs = site.view.heard.peer instanceof ObError ? undefined : last?.theirs;
    return infoOf(
      site.view,
      last?.plan ?? { promote: [], stay: [], isPossible: false },
      theirs?.takeover,
      last?.census,
      theirs?.fault,
    );
  }

  enableAutoFailover(request: EnableAutoFailover): Promise<AutoFailoverInfo> {
    return this.#commands.run(() => this.#connectAndEnable(request, consentWaitMs));
  }

  /** Keeps an enrolment that exists, whatever its settings are. */
  enableUnlessEnrolled(request: EnableAutoFailover): Promise<void> {
    return this.#commands.run(async () => {
      if (this.#enabled === null) await this.#connectAndEnable(request, 0);
    });
  }

  /** Waits up to `policyWaitMs` for a new protection policy to reach the standbys. */
  async #connectAndEnable(request: EnableAutoFailover, policyWaitMs: number): Promise<AutoFailoverInfo> {
    if (request.manual === true && request.observeOnly)
      throw cannotEnable('it cannot be both manual and observe-only', 'choose one of them');
    const choice = choiceOf(request);
    const routes = this.#routesOf(choice, this.#userOf(request.site));
    const peer = this.#ports.connectPeer(routes.user);
    try {
      return await this.#enable(request, choice, routes, peer, this.#ports.clock.now() + policyWaitMs);
    } finally {
      peer.close();
    }
  }

  async #enable(
    request: EnableAutoFailover,
    choice: ObserverChoice,
    routes: Routes,
    peer: PeerLink,
    policyDeadline: number,
  ): Promise<AutoFailoverInfo> {
    const { site: own, random, clock } = this.#ports;
    const { others, planOnly } = request;
    const observer = encryptJson(this.#boxOf(routes.user), 'observer', choice);
    const usesArchive = choice === archiveAsObserver;
    const servers = await this.#check(routes);
    const there = parseBody(
      checked,
      await peer.ask({ kind: 'check', from: own, others, observer }, peerCommandMs),
    );
    const enrolment = enrolmentSchema.parse({
      ...request,
      ...timersOf(request, servers === 1 && there.servers === 1),
      id: random.uuid(),
      sites: [own, there.site],
    });
    const { plan, takeover: incoming, covered } = await this.#preview(there.site, others, routes.user);
    const previews = { incoming, outgoing: there.takeover };
    const isEarly = awaitsPolicy(there.takeover, covered) || awaitsPolicy(incoming, there.covered);
    if (isEarly && request.manual !== true && clock.now() < policyDeadline) {
      await sleep(clock, policyPollMs);
      return this.#enable(request, choice, routes, peer, policyDeadline);
    }
    const names = { own: own.name, other: there.site.name };
    const takeovers =
      request.manual === true ? [] : withAllPrimaries(previews, names, await this.#census(routes, plan));
    const reached = { holdsLease: true, reachesObserver: true, reachesSite: true };
    const planned: AutoFailoverInfo = {
      ...settingsOf(enrolment),
      ...reached,
      site: there.site.name,
      observer: observerName(routes.observer),
      ...(usesArchive && { usesArchive }),
      phase: 'starting',
      replaced: null,
      failedOverAt: null,
      takeovers,
      findings: [],
    };
    if (planOnly) return planned;
    const last = this.#site?.core.state.enrolment.id ?? null;
    await this.#disable(false);
    await peer.ask({ kind: 'disable' }, peerCommandMs);
    const link = linkTo(this.#ports, routes, enrolment);
    await link.register(enrolment, controlCallMs).finally(() => link.close());
    await peer.ask({ kind: 'enrol', enrolment, after: there.last, observer }, peerCommandMs);
    await this.#enrol(enrolment, last, routes);
    // The primaries promise their standbys only after the enrolment has begun. The command waits, for a
    // bounded time, until the report is as good as the preview, so that it shows no passing obstacles.
    let info = planned;
    await this.#site?.until(async () => {
      info = (await this.info()) ?? planned;
      const isWaiting = info.takeovers.some(
        ({ obstacles }, at) => obstacles.length > (takeovers[at]?.obstacles.length ?? 0),
      );
      const isOn = info.phase === 'on' && this.#site?.observed?.isEnforced === true;
      return isOn && !isWaiting && promisedBy(info.takeovers) >= promisedBy(takeovers);
    }, reportCallMs / 4);
    return info;
  }

  disableAutoFailover({
    force,
    planOnly,
  }: DisableAutoFailover): ReturnType<AutoFailoverOperations['disableAutoFailover']> {
    return this.#commands.run(async () => {
      const site = this.#enabled;
      if (site === null) return { wasEnabled: false, site: null, isPeerDone: false };
      const outcome = { wasEnabled: true, site: site.core.peer.name };
      if (planOnly) {
        if (!force && !site.mayEnd) throw cannotDisable(site, '');
        return { ...outcome, isPeerDone: (await this.info())?.reachesSite === true };
      }
      await this.#disable(force);
      const isSilent = site.view.heard.peer instanceof ObError;
      const done = isSilent
        ? undefined
        : await this.#failures.attempt(
            'disable it at the other site',
            site.peer.ask({ kind: 'disable' }, peerCommandMs),
          );
      return { ...outcome, isPeerDone: done !== undefined };
    });
  }

  // --- requests of the paired site ---

  async servePeer(user: string, body: unknown): Promise<object> {
    const parsed = peerRequest.safeParse(body);
    if (!parsed.success)
      throw new ObError('OBS_PEER_BAD_REQUEST', { what: 'malformed request of automatic failover' });
    const request = parsed.data;
    const box = (): SecretBox => this.#boxOf(user);
    const routesOf = (sealed: string): Routes =>
      this.#routesOf(parseBody(observerChoice, decryptJson(box(), 'observer', sealed)), user);
    const site = this.#site?.routes.user === user ? this.#site : null;
    switch (request.kind) {
      case 'renew':
        return (await site?.serve(request.renewal)) ?? { outcome: 'unknown' };
      case 'report':
        // Until 0.10: without `isThisRelease`, a site of 0.8.0 refuses `--manual` and `--observer archive`.
        return { ...(site === null ? { takeover: null } : await this.#report(site)), isThisRelease: true };
      case 'check': {
        const servers = await this.#check(routesOf(request.observer));
        const last = this.#site?.core.state.enrolment.id ?? null;
        const { takeover, covered } = await this.#preview(request.from, request.others, user);
        return { site: this.#ports.site, last, servers, takeover, covered };
      }
      case 'disable':
        if (site !== null) await this.#disable(false);
        return {};
      case 'enrol':
        await this.#enrol(request.enrolment, request.after, routesOf(request.observer));
        return {};
    }
  }

  async #report(site: EnrolledSite): Promise<SiteReport> {
    const plan = await site.plan();
    const census = await this.#census(site.routes, plan);
    return { takeover: incomingTakeover(site.view, plan, census), fault: observerFault(site.view, census) };
  }

  // --- this site's part of a command ---

  #routesOf(choice: ObserverChoice, user: string): Routes {
    const observer: ObserverRoute = choice === archiveAsObserver ? archiveRoute(this.#ports, user) : choice;
    return { observer, user };
  }

  /** Resolves with the number of this site's servers. */
  async #check({ user, observer }: Routes): Promise<number> {
    const { site, askServers } = this.#ports;
    const enabled = this.#enabled;
    if (enabled !== null && enabled.routes.user !== user) {
      const why = `${site.name} has it enabled with ${enabled.core.peer.name}`;
      throw cannotEnable(why, 'run obstandby auto-failover disable there');
    }
    const servers = await askServers(false);
    await probeObserver(this.#ports, observer);
    return servers;
  }

  /**
   * Predicts what this site could take over. No promises exist before the enrolment, so the tenants are
   * judged by their protection modes, as in observe-only mode.
   */
  async #preview(
    from: Site,
    others: Enrolment['others'],
    user: string,
  ): Promise<{ readonly plan: FailoverPlan; readonly takeover: Takeover | null; readonly covered: number }> {
    const terms = { enrolment: { id: '', others, observeOnly: true }, peer: from.id };
    const { store, site, pairings } = this.#ports;
    const rows = await store.rows();
    const plan = planFailover(rows, terms, () => null);
    const pairing = pairings().find(({ secret }) => secret !== null && userOf(secret) === user);
    const takeover = takeoverOf(plan, { from: from.name, to: site.name });
    return { plan, takeover, covered: coveredCount(rows, pairing) };
  }

  async #disable(force: boolean): Promise<void> {
    const site = this.#enabled;
    if (site !== null && !(await site.end(force))) throw cannotDisable(site, ' (the request stays pending)');
  }

  async #enrol(enrolment: Enrolment, after: string | null, routes: Routes): Promise<void> {
    const { store, site, record } = this.#ports;
    if (!mayEnrol(this.#site?.core.state ?? null, after))
      throw cannotEnable(`another command has changed it at ${site.name} meanwhile`, 'repeat this one');
    const stored = { ...routes, state: newSiteState(enrolment) };
    this.#site?.stop();
    store.replace(stored);
    this.#site = new EnrolledSite(this.#ports, stored, []);
    await store.saved;
    const { others, thresholdMs, observeOnly, manual } = enrolment;
    const pair = { site: this.#site.core.peer.name, observer: observerName(routes.observer) };
    const enforced = manual === true ? 'manual' : 'enforced';
    const detail = { ...pair, mode: observeOnly ? 'observe-only' : enforced, others, thresholdMs };
    record({ module: 'ROLE', event: 'AUTO_FAILOVER_ENABLED', tenant: null, detail });
  }

  #userOf(name: string | null): string {
    const pairings = this.#ports.pairings();
    const secrets = (name === null ? withoutThirdSites(pairings) : pairings).flatMap(
      ({ site, from, secret }) => (secret !== null && from !== null && (name ?? site) === site ? secret : []),
    );
    const [secret] = secrets;
    if (secrets.length > 1) throw cannotEnable('this site is paired with several', 'name one with --site');
    if (isReaderCredential(secret ?? null)) throw new ObError('OBS_SITE_READ_ONLY', { what: 'fail over' });
    if (secret !== undefined) return userOf(secret);
    const why =
      name === null
        ? 'this site is not paired with another over the network'
        : `${name} is not paired with this site`;
    throw cannotEnable(why, 'pair the sites with obstandby invite site');
  }

  #boxOf(user: string): SecretBox {
    const { pairings, random } = this.#ports;
    const secret =
      pairings().find(each => each.secret !== null && userOf(each.secret) === user)?.secret ?? null;
    if (secret === null) throw new ObError('OBS_SITE_NOT_PAIRED', { site: user });
    return new SecretBox(hash('sha256', `obstandby observer ${secret}`, 'buffer'), random);
  }
}
