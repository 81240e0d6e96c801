/**
 * Both ends of the poll between paired sites. It carries the changes of their tenants, and keeps a pairing's
 * addresses, archive, pin, protection policy and archive promise current.
 */
import { publicLocation } from '../../../archive/store/location.ts';
import { splitAddresses } from '../../../base/address.ts';
import { isSurvivable, ObError } from '../../../base/errors.ts';
import { isPinned, isReaderCredential, userOf } from '../pairing/credential.ts';
import type { OwnTenants } from './own-tenants.ts';
import type { PolicyKeeper } from './protection-policy.ts';
import type { RemoteTenant } from './reconcile-core.ts';
import type { SiteControlOptions } from '../site-control.ts';
import {
  type KnownTenants,
  type Listing,
  type ListingRequest,
  listingRequest,
  noTenants,
  readListing,
  tenantName,
  tenantsOf,
} from './site-listing.ts';
import { pageOfWholeList, wantsWholeList } from './whole-list.ts';
import { movedTo, type Pairing, type Reader } from '../site-store.ts';
import type { ThirdSites } from '../pairing/third-sites.ts';

/**
 * Which statuses the other site reads for the obstacles in its list. `rest`: only those that it would read
 * anyway. `recent`: those that may have changed. `complete`: all, even while it recovers.
 */
export type PollNeed = 'rest' | 'recent' | 'complete';

export interface PolledSite {
  /** The same object until the site's tenants change. */
  readonly revision: object;
  readonly tenants: () => readonly RemoteTenant[];
  /** The site is recovering, and has left out its tenants. */
  readonly isPutOff: boolean;
}

export interface PairingPollsOptions extends SiteControlOptions {
  readonly own: OwnTenants;
  readonly policies: Pick<PolicyKeeper, 'adopt'>;
  readonly thirdSites: Pick<ThirdSites, 'partnersFor' | 'heard'>;
  readonly archiveAfter: (siteId: string) => string | null;
  readonly onSettingsChanged: () => void;
}

type Route = Pick<Pairing, 'from' | 'secret' | 'pattern' | 'archive' | 'protection'>;
type Response = Awaited<ReturnType<typeof readListing>>;

export class PairingPolls {
  readonly #options: PairingPollsOptions;
  /** The addresses that each followed site last sent, by its name. */
  readonly #announced = new Map<string, string>();
  /** By pairing. */
  readonly #known = new Map<string, KnownTenants>();

  constructor(options: PairingPollsOptions) {
    this.#options = options;
  }

  forgetAddresses(site: string): void {
    this.#announced.delete(site);
  }

  /** Answers a paired site, and records where it is, so that this site can follow it after a role change. */
  async serve(pairing: Pairing | undefined, body: unknown): Promise<Listing> {
    const { ports, policies, catalogue, promises, archives, onSettingsChanged } = this.#options;
    const request = listingRequest.safeParse(body);
    if (!request.success || pairing === undefined) throw badRequest();
    const { from, pattern, protection } = request.data;
    if (await policies.adopt(pairing.site, protection)) onSettingsChanged();
    if (!pairing.isFollower && from !== null && (from !== pairing.from || pattern !== pairing.pattern)) {
      await this.#amend(pairing, { ...movedTo(pairing, from), pattern });
      ports.publishMoves();
      onSettingsChanged();
    } else if (pairing.isFollower && from !== null && from !== this.#announced.get(pairing.site)) {
      if (hasGrown(pairing, from)) await this.#amend(pairing, movedTo(pairing, from));
      this.#announced.set(pairing.site, from);
      if (isNewAddress(pairing, from)) onSettingsChanged();
    }
    return {
      ...(await this.#tenantsFor(pairing, request.data)),
      protection: pairing.protection,
      promise: pairing.id === undefined ? undefined : promises.messageFor(pairing.id),
      archive: withoutKeys(catalogue.archiveFor(pairing)),
      archiveIds: await archives.shared(),
    };
  }

  /** Records nothing that the reader says, and names no archive. */
  async serveReader(reader: Reader, body: unknown): Promise<Listing> {
    const request = listingRequest.safeParse(body).data;
    if (request === undefined) throw badRequest();
    return {
      ...(await this.#tenantsFor(reader, request)),
      archive: null,
      from: this.#options.ports.advertise(),
    };
  }

  async #tenantsFor(
    { secret }: Pick<Pairing, 'secret'>,
    request: ListingRequest,
  ): Promise<Omit<Listing, 'archive'>> {
    const { ports, own, catalogue, thirdSites, isRecovering, siteId } = this.#options;
    const { since, after, isAtRest, omitsTenants, mayPutOff } = request;
    const partners = thirdSites.partnersFor(userOf(secret ?? ''));
    const site = { id: siteId, site: ports.name, pin: ports.pin, partners };
    // A recovering site reads no statuses, and without their obstacles every copy would look healthy.
    if (mayPutOff === true && after === '' && isRecovering()) return { ...site, isPutOff: true, tenants: [] };
    // Until 0.10: a site of 0.8.0 sends no `since`.
    const isWanted = since === undefined ? wantsWholeList(request) : request.isWanted === true;
    const isBusy = isAtRest !== true && omitsTenants !== true && mayPutOff === true && after === '';
    if (isWanted || isBusy || own.isStale) await own.read(isWanted);
    // An update that cannot store its records, as on a full disk, has still brought the list up to date.
    await catalogue.catchUp();
    const { list } = catalogue;
    if (!list.isComplete)
      throw new ObError('OBS_PEER_NOT_READY', { tenant: 'sys', why: 'its catalogue cannot be read' });
    return { ...site, ...(since === undefined ? pageOfWholeList(list, request) : list.changesAfter(since)) };
  }

  /** An announced address replaces the operator's only if the old address fails and the new one works. */
  async poll(pairing: Pairing, need: PollNeed): Promise<PolledSite> {
    const { store, ports, logger } = this.#options;
    for (const site of this.#known.keys())
      if (!store.state.pairings.some(each => each.site === site)) this.#known.delete(site);
    const announced = this.#announced.get(pairing.site);
    try {
      return await this.#pollAt(pairing, need, {
        from: pairing.from,
        advertised: pairing.advertised ?? announced,
      });
    } catch (error) {
      if (!isSurvivable(error) || announced === undefined || !isNewAddress(pairing, announced)) throw error;
      const found = await this.#pollAt(pairing, need, movedTo(pairing, announced));
      logger.info({ site: pairing.site, from: pairing.from, to: announced }, 'a paired site has moved');
      ports.publishMoves();
      return found;
    }
  }

  /** Reads all tenants of a site or an archive, which learns nothing of this site's addresses from that. */
  async list(route: Route): Promise<Response & { readonly tenants: readonly RemoteTenant[] }> {
    const response = await this.#ask(route, null, noTenants, 'complete');
    return { ...response, tenants: tenantsOf(response.known) };
  }

  async #pollAt(
    pairing: Pairing,
    need: PollNeed,
    place: Pick<Pairing, 'from' | 'advertised'>,
  ): Promise<PolledSite> {
    const { ports, promises, archives, policies, catalogue, thirdSites, archiveAfter } = this.#options;
    const before = this.#known.get(pairing.site) ?? noTenants;
    const response = await this.#ask({ ...pairing, ...place }, ports.advertise(), before, need);
    const { id = '', site, known, archive, pin = pairing.pin, promise, isPutOff = false } = response;
    this.#known.set(pairing.site, known);
    // Store the archive's id before its location, so that nothing uses the location without the id.
    await archives.learn(pairing, response.archiveIds);
    const current =
      response.from && hasGrown(pairing, response.from) ? movedTo(pairing, response.from) : place;
    await this.#amend(pairing, { ...current, reportedArchive: archive, pin, ...(id !== '' && { id }) });
    thirdSites.heard(pairing, response.partners);
    await policies.adopt(pairing.site, response.protection);
    if (id !== '') promises.heard(id, { message: promise, archive }, archiveAfter(id));
    const tenants = (): RemoteTenant[] =>
      catalogue.withHistory(
        tenantsOf(known).map(each => (each.obstacle ? { ...each, at: { id, site } } : each)),
      );
    return { revision: known, tenants, isPutOff };
  }

  async #ask(
    { from, secret, pattern, archive, protection }: Route,
    ownAddresses: string | null,
    before: KnownTenants,
    need: PollNeed,
  ): Promise<Response> {
    const { ports, catalogue } = this.#options;
    if (from === null || secret === null) {
      const found = await catalogue.living(archive ?? '', await ports.listArchive(archive ?? ''));
      const valid = found.filter(({ name }) => tenantName.safeParse(name).success);
      const known = { cursor: null, tenants: new Map(valid.entries()) };
      return { site: publicLocation(archive ?? ''), archive: null, known };
    }
    const isWanted = need === 'complete';
    const request = {
      from: ownAddresses,
      pattern,
      protection,
      isAtRest: need === 'rest',
      mayPutOff: !isWanted,
    };
    return readListing(from, before, position =>
      ports.requestListing(from, secret, {
        ...request,
        ...position,
        // One read of the statuses serves all pages.
        isWanted: isWanted && position.since === before.cursor,
      }),
    );
  }

  /** Changes nothing if the pairing has got other addresses meanwhile. */
  #amend({ site, from }: Pairing, change: Partial<Pairing>): Promise<void> {
    return this.#options.store.update(({ pairings }) => ({
      pairings: pairings.map(each =>
        each.site === site && each.from === from ? { ...each, ...change } : each,
      ),
    }));
  }
}

const badRequest = (): ObError =>
  new ObError('OBS_PEER_BAD_REQUEST', {
    what: 'the request for a list of tenants is malformed, or its credential was revoked',
  });

const isNewAddress = ({ from, advertised }: Pairing, announced: string): boolean =>
  announced !== from && announced !== advertised;

/** An invitation lists the addresses at its time of issue. A list that only adds to them needs no test. */
const hasGrown = ({ from, secret }: Pairing, announced: string): boolean =>
  (isPinned(secret) || isReaderCredential(secret)) &&
  from !== announced &&
  splitAddresses(from ?? '').every(address => splitAddresses(announced).includes(address));

export const withoutKeys = (location: string | null): string | null =>
  location === null ? null : publicLocation(location);
