/**
 * Issues and redeems invitations, on the root service's leader. The first caller's claim, a secret of its
 * own, is committed to the sys tenant before it is given anything. Only the same claim can repeat the
 * request, after a crash or a lost response.
 *
 * The path of an invitation:
 * 1. The root service stores the SCRAM verifier of the invitation's secret with the site's pairings.
 * 2. The invited machine connects to a peer port with the pin, logs in to the sys tenant with the secret, and
 *    sends its claim. That server relays it to the root service.
 * 3. One commit stores the claim's hash and, for a site, the pairing. Only then is the credential or the
 *    cluster secret returned.
 * 4. Later connections require TLS with those pins (`codec/pinned-user.ts`), or with their successors after a
 *    rotation (`site-keys.ts`).
 * 5. An invited proxy names SQL or the config server by ALPN, and the peer port hands the TLS connection to
 *    that listener (`platform/pinned-tls.ts`).
 *
 * Must never store an invitation's secret or a claim, only their hashes.
 */
import { hash } from 'node:crypto';
import { z } from 'zod';
import type {
  InvitationInfo,
  InvitationOperations,
  InvitationRequest,
} from '../../../api/site/invitation-types.ts';
import type { ServerOperations } from '../../../api/operations.ts';
import { publicLocation } from '../../../archive/store/location.ts';
import { isLocalHost, parseAddress } from '../../../base/address.ts';
import { ObError } from '../../../base/errors.ts';
import { deriveScramKeys, scramIterationsMin, scramVerifierOf } from '../../../codec/scram.ts';
import type { Clock } from '../../../platform/clock.ts';
import type { Logger } from '../../../platform/logger.ts';
import type { Random } from '../../../platform/random.ts';
import { type AuditOptions, auditedCall } from '../../events/audit.ts';
import type { Arrivals } from '../../move/arrivals.ts';
import { moveOffer } from '../../move/messages.ts';
import { withMove } from '../../move/ports.ts';
import { idOf, newCredential } from './credential.ts';
import { expiredError, hexDigits, invitationText, refusedError } from './invitation-text.ts';
import { withAutoFailover } from './invited-enrolment.ts';
import { invitationKeepMs, invitationsMax } from '../limits.ts';
import { ProxyAdmission, type ProxyAdmissionPorts } from './proxy-admission.ts';
import { pairingOfLost, type SiteReplacement } from './replacement.ts';
import {
  issuedPairing,
  type LostSite,
  type SiteState,
  type SiteStore,
  type StoredInvitation,
  withPairing,
} from '../site-store.ts';
import { partnersOf, withReader } from './third-site-core.ts';

export interface InvitationPorts extends ProxyAdmissionPorts {
  /** This site's name and its peer addresses. */
  readonly name: string;
  readonly advertise: () => string | null;
  /** `jobs.retentionMs`, which a new site copies. */
  readonly retentionMs: number;
  /** `notify.url`, which a new server or site copies. It is a secret. */
  readonly notifyUrl?: () => string | null;
  /** `archive.sharedKeyFile`, which a new server or site copies. */
  readonly sharedKey?: { readonly file: string; readonly read: () => Promise<string> };
  /** What a new server needs; null on a standalone server. */
  readonly cluster: { readonly secret: string; readonly settings: object } | null;
  readonly record: AuditOptions['record'];
  readonly admitTenant: Arrivals['admit'];
}

interface InvitationsOptions {
  readonly siteId: string;
  readonly store: SiteStore;
  readonly ports: InvitationPorts;
  readonly operations: ServerOperations;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly replacement: () => SiteReplacement;
}

const claim = hexDigits(64);
const redemption = z.discriminatedUnion('kind', [
  /** Uses nothing up and leaves no record, so its response must have no secret. */
  z.object({ kind: z.literal('check') }),
  z.object({ kind: z.literal(['site', 'reader']), claim, pin: hexDigits(32) }),
  /** A server asks twice: for the cluster secret, and with its address once it listens. */
  z.object({ kind: z.literal('server'), claim, address: z.string().max(255).nullable() }),
  z.object({ kind: z.literal('proxy'), claim }),
  z.object({ kind: z.literal('observer'), claim, address: z.string().max(255), secret: z.string().max(256) }),
  z.object({ kind: z.literal('tenant'), claim, pin: hexDigits(32), offer: moveOffer }),
]);
export type Redemption = z.output<typeof redemption>;

const stateOf = ({ claim: used, expireTime }: StoredInvitation, now: number): InvitationInfo['state'] =>
  used !== null ? 'used' : now < expireTime ? 'open' : 'expired';

export class Invitations implements InvitationOperations {
  readonly proxies: ProxyAdmission;
  readonly #options: InvitationsOptions;

  constructor(options: InvitationsOptions) {
    this.#options = options;
    this.proxies = new ProxyAdmission({
      ...options,
      audited: (name, caller, run) => this.#audited('invitation-proxy', [name], caller, run),
    });
  }

  async invite(request: InvitationRequest): ReturnType<InvitationOperations['invite']> {
    const { kind, invitee, validMs } = request;
    const { store, ports, random, clock } = this.#options;
    const addresses = ports.advertise();
    if (addresses === null) throw new ObError('OBS_SERVER_STARTING');
    if (kind === 'server' && ports.cluster === null) throw new ObError('OBS_CLUSTER_OF_ONE');
    if (request.replace === true && kind !== 'site')
      throw refusedError('only a site can be replaced', 'invite it as a new one');
    const lost = request.replace === true ? await this.#options.replacement().describe(invitee) : undefined;
    if (kind === 'site' || kind === 'reader') this.#mustBeNewSite(store.state, invitee, lost);
    const addsFailover = request.autoFailover === true && lost?.enrolment === undefined;
    const observer = addsFailover ? { observer: this.#observerFor(request) } : null;
    const id = Buffer.from(random.bytes(8)).toString('hex');
    const secret = Buffer.from(random.bytes(32)).toString('base64url');
    const keys = scramVerifierOf(await deriveScramKeys(secret, Buffer.from(id), scramIterationsMin));
    const info = { id, kind, invitee, expireTime: clock.wall() + validMs * 1_000 };
    const storedKey = Buffer.from(keys.storedKey).toString('hex');
    const serverKey = Buffer.from(keys.serverKey).toString('hex');
    await store.update(() => {
      const kept = this.#kept();
      const spare = kept.find(each => stateOf(each, clock.wall()) !== 'open');
      if (kept.length >= invitationsMax && spare === undefined)
        throw refusedError(`${invitationsMax} are open`, 'run obstandby invite revoke for one of them');
      const others = kept.length < invitationsMax ? kept : kept.filter(each => each !== spare);
      const stored = { ...info, storedKey, serverKey, claim: null, ...(lost && { replaces: lost }) };
      return { invitations: [...others, observer === null ? stored : { ...stored, autoFailover: true }] };
    });
    const isLocal = addresses.split(';').every(each => isLocalHost(parseAddress(each)?.host ?? ''));
    const warnings = isLocal
      ? [
          `It works only on this machine, because the site listens at ${addresses}. For another machine, set peer.host, restart the server and invite again.`,
        ]
      : [];
    const invitation = invitationText({ ...info, secret, pin: ports.pin, site: ports.name, addresses });
    return { ...info, state: 'open', invitation, warnings, ...observer };
  }

  #observerFor({ kind, invitee }: InvitationRequest): string {
    const { observer, defaultArchive, pairings } = this.#options.store.state;
    if (kind !== 'site') throw refusedError('only a site can fail over', 'leave out automatic failover');
    const paired = pairings.find(({ site, secret }) => secret !== null && site !== invitee);
    if (paired !== undefined)
      throw refusedError(
        `automatic failover binds two sites, and this one is already paired with ${paired.site}`,
        'invite the site without it, and then run obstandby auto-failover enable --site NAME',
      );
    if (observer !== null) return observer.address;
    if (defaultArchive !== null) return publicLocation(defaultArchive);
    throw refusedError(
      'automatic failover needs a third party, and this site has neither an archive nor an observer',
      'set archive.location, or first let an observer join with obstandby invite observer',
    );
  }

  invitations(): Promise<readonly InvitationInfo[]> {
    const now = this.#options.clock.wall();
    return Promise.resolve(
      this.#kept().map(each => {
        const { id, kind, invitee, expireTime } = each;
        return { id, kind, invitee, expireTime, state: stateOf(each, now) };
      }),
    );
  }

  revokeInvitation(id: string): Promise<void> {
    return this.#options.store.update(({ invitations }) => {
      if (!invitations.some(each => each.id === id)) throw new ObError('OBS_INVITATION_UNKNOWN', { id });
      return { invitations: invitations.filter(each => each.id !== id) };
    });
  }

  /**
   * Returns undefined if the invitation is unknown or revoked. A used or expired one can still log in, and
   * its holder is told that it is used or expired.
   */
  findInvitation(user: string): StoredInvitation | undefined {
    // The pin in the name may be from before a rotation.
    return this.#kept().find(({ id }) => user.startsWith(`invite:${id}:`));
  }

  /** Serves the holder of an invitation, who has logged in as `user` from the IP address `from`. */
  async redeem(user: string, body: unknown, from: string): Promise<object> {
    const request = redemption.safeParse(body).data;
    if (request === undefined)
      throw new ObError('OBS_PEER_BAD_REQUEST', { what: 'the use of an invitation is malformed' });
    const { id, kind, invitee } = this.#get(user);
    const words = [id, `kind=${kind}`, `invitee=${invitee}`];
    const audited = (run: () => Promise<object>): Promise<object> =>
      this.#audited('invitation-use', words, { name: `invite:${id}`, from }, run);
    if (request.kind !== 'check') return audited(() => this.#grant(user, request));
    const refusal = this.#refusal(this.#get(user), null);
    const { retentionMs } = this.#options.ports;
    const sharedKey = kind === 'reader' ? undefined : this.#options.ports.sharedKey;
    return refusal === null
      ? { retentionMs, keyFile: sharedKey?.file }
      : audited(() => Promise.reject(refusal));
  }

  async #grant(user: string, request: Exclude<Redemption, { kind: 'check' }>): Promise<object> {
    const { store, ports, operations, random, clock, replacement } = this.#options;
    const { id, kind, invitee, replaces: lost } = this.#get(user);
    if (request.kind !== kind)
      throw new ObError('OBS_INVITATION_WRONG_KIND', { kind, why: `it was given to a ${request.kind}` });
    if (request.kind === 'tenant') return this.#grantMove(user, request);
    // Read first, so that a missing key does not use up the invitation.
    const shared = kind === 'site' || kind === 'server' ? ports.sharedKey : undefined;
    const archiveKey = shared && { file: shared.file, key: await shared.read() };
    const claimed = hash('sha256', request.claim);
    const isOpen = stateOf(this.#get(user), clock.wall()) === 'open';
    const kept = lost && isOpen ? await replacement().release(lost) : {};
    await store.update(state => {
      const stored = this.#get(user);
      const refusal = this.#refusal(stored, claimed);
      if (refusal !== null) throw refusal;
      if (stored.claim !== null) return {};
      const invitations = state.invitations.map(each =>
        each === stored ? { ...each, claim: claimed } : each,
      );
      if (request.kind !== 'site' && request.kind !== 'reader') return { invitations };
      this.#mustBeNewSite(state, invitee, lost);
      const isReader = request.kind === 'reader';
      const secret = newCredential(random, { id, pins: [ports.pin, request.pin], isReader });
      if (isReader)
        return { invitations, readers: withReader(state.readers ?? [], { site: invitee, secret }) };
      const replaced = lost && pairingOfLost(state, lost);
      const isThird = replaced ? replaced.isThird === true : partnersOf(state.pairings).length > 0;
      const failover = stored.autoFailover && withAutoFailover(clock.wall());
      const inherited = lost && {
        replaced: lost.ids,
        ...(lost.enrolment !== undefined && { awaitsEnrolment: lost.enrolment }),
      };
      const pairing = {
        ...issuedPairing(invitee, secret),
        isMutual: true,
        ...(isThird && { isThird }),
        ...failover,
        ...inherited,
      };
      return { invitations, pairings: withPairing(state.pairings, pairing), ...kept };
    });
    if (lost !== undefined) await replacement().forget(lost);
    if (request.kind === 'proxy') return { sites: await this.#sitesFor(`proxy-${id.slice(0, 8)}`) };
    if (request.kind === 'observer') {
      await store.update(() => ({ observer: { address: request.address, secret: request.secret } }));
      return {};
    }
    if (request.kind === 'server') {
      if (request.address !== null) await operations.addServer(request.address, invitee, () => {});
      const settings = { ...ports.cluster?.settings, notify: { url: this.#notifyUrl } };
      return { secret: ports.cluster?.secret, settings, archiveKey };
    }
    const { pairings, readers = [] } = store.state;
    const secret = [...pairings, ...readers].find(each => idOf(each.secret ?? '') === id)?.secret;
    // The pairing was ended since.
    if (secret === undefined) throw new ObError('OBS_INVITATION_USED');
    return kind === 'reader' ? { secret } : { secret, archiveKey, notifyUrl: this.#notifyUrl };
  }

  /** The tenant is checked first, so that a refusal does not use up the invitation. */
  async #grantMove(user: string, request: Extract<Redemption, { kind: 'tenant' }>): Promise<object> {
    const { store, ports, siteId } = this.#options;
    const { id, invitee } = this.#get(user);
    const claimed = hash('sha256', request.claim);
    const isUnused = (): boolean => {
      const refusal = this.#refusal(this.#get(user), claimed);
      if (refusal !== null) throw refusal;
      return this.#get(user).claim === null;
    };
    if (request.offer.name !== invitee)
      throw refusedError(`it is for the tenant ${invitee}`, 'create one for this tenant');
    if (isUnused()) {
      const arrival = await ports.admitTenant(id, request.offer, request.pin);
      await store.update(state => {
        const invitations = state.invitations.map(each =>
          each.id === id ? { ...each, claim: claimed } : each,
        );
        return isUnused() ? { invitations, ...withMove(state, arrival) } : {};
      });
    }
    const move = store.state.moves?.find(each => each.id === id);
    if (move?.stage !== 'invited') throw new ObError('OBS_INVITATION_USED');
    return { secret: move.secret, siteId };
  }

  get #notifyUrl(): string | undefined {
    return this.#options.ports.notifyUrl?.() ?? undefined;
  }

  #refusal(stored: StoredInvitation, claimed: string | null): ObError | null {
    const state = stateOf(stored, this.#options.clock.wall());
    if (state === 'expired') return expiredError(stored);
    return state === 'used' && stored.claim !== claimed ? new ObError('OBS_INVITATION_USED') : null;
  }

  /** This site, and those that were paired with it by an invitation. */
  async #sitesFor(token: string): Promise<unknown[]> {
    const { clock } = this.#options;
    const paired = this.proxies.pairings;
    const site =
      this.proxies.required.find(({ from }) => from === null)?.site ??
      this.#kept().find(
        each =>
          each.kind === 'site' &&
          stateOf(each, clock.wall()) === 'open' &&
          !paired.some(pairing => pairing.site === each.invitee),
      )?.invitee;
    if (site !== undefined) throw new ObError('OBS_INVITATION_SITE_PENDING', { site });
    return this.proxies.admit(token);
  }

  #mustBeNewSite(state: SiteState, site: string, lost: LostSite | undefined): void {
    if (site === this.#options.ports.name)
      throw refusedError(`${site} is the name of the inviting site`, 'choose another name');
    if (state.readers?.some(each => each.site === site) === true)
      throw refusedError(
        `the inviting site already has a reader ${site}`,
        `choose another name, or run obstandby standby unfollow ${site} at both sites of the pair`,
      );
    const replaced = lost && pairingOfLost(state, lost);
    if (state.pairings.some(each => each.site === site && each !== replaced))
      throw refusedError(
        `the inviting site is already paired with ${site}`,
        `choose another name, or, if ${site} is lost, run obstandby invite site ${site} --replace there`,
      );
  }

  #get(user: string): StoredInvitation {
    const stored = this.findInvitation(user);
    if (stored === undefined) throw new ObError('OBS_INVITATION_UNKNOWN', { id: user.split(':')[1] });
    return stored;
  }

  #kept(): readonly StoredInvitation[] {
    const { store, clock } = this.#options;
    return store.state.invitations.filter(
      ({ expireTime }) => clock.wall() < expireTime + invitationKeepMs * 1_000,
    );
  }

  #audited(
    operation: string,
    words: readonly string[],
    caller: { readonly name: string; readonly from: string },
    run: () => Promise<object>,
  ): Promise<object> {
    const { logger, ports } = this.#options;
    return auditedCall(
      { operation, tenant: null, words },
      { via: 'peer', ...caller },
      { logger, record: ports.record },
      run,
    );
  }
}
