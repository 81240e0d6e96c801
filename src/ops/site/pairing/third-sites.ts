/**
 * Gives a third site a credential for each site of the pair, so that it follows whichever is primary.
 *
 * 1. A site that is invited beside a pair is stored as a third site, or as a reader.
 * 2. Its listings name the inviter's partners. It asks to be introduced to each one that it does not know.
 * 3. The inviter passes that on, and the partner issues a credential of the same kind and with the same id.
 *
 * Must never give a reader more than a reader's credential, or restore a pairing that an operator has ended.
 */
import { z } from 'zod';
import type { Caller } from '../../../api/cluster/event-types.ts';
import type { SiteFinding } from '../../../api/site/site-types.ts';
import { isObError, isSurvivable, messageOf, ObError } from '../../../base/errors.ts';
import { BackgroundWork } from '../../../platform/background-work.ts';
import { auditedCall } from '../../events/audit.ts';
import { stuckFindings } from '../../stuck-findings.ts';
import { idOf, isCredential, isPinned, isReaderCredential, newCredential, userOf } from './credential.ts';
import { hexDigits } from './invitation-text.ts';
import { endedPairingsMax, reconcileMs, reconcileRetryMsMax, replacedSitesMax } from '../limits.ts';
import type { SiteReplacement } from './replacement.ts';
import type { SiteControlOptions } from '../site-control.ts';
import { addresses } from '../reconcile/site-listing.ts';
import { issuedPairing, type Pairing, type SiteState, withPairing } from '../site-store.ts';
import { endedKeyOf, partnersOf, partnersToMeet, thirdSiteOf, withReader } from './third-site-core.ts';

const name = z.string().min(1).max(128);
const replaced = z.array(name).max(replacedSitesMax).readonly();
const request = z.discriminatedUnion('kind', [
  /** From a third site, which wants to follow the partner with this id. */
  z.object({ kind: z.literal('meet'), partner: name, pin: hexDigits(32) }),
  /** From a partner. `id` is that of the third site's credential there. */
  z.object({
    kind: z.literal('admit'),
    id: hexDigits(16),
    site: name,
    pin: hexDigits(32),
    isReader: z.boolean(),
    replaced,
  }),
  /** From a partner, which wants the id of the credential of the third site with this name. */
  z.object({ kind: z.literal('identify'), site: name }),
]);
type Request = z.output<typeof request>;
type Admission = Extract<Request, { kind: 'admit' }>;

/** Null if an operator has ended the pairing at the partner. */
const access = z.object({ site: name, from: addresses, secret: z.string().refine(isCredential) }).nullable();
type Access = z.output<typeof access>;
const introduction = z.object({ access, replaced });
const identity = z.object({ id: hexDigits(16).nullable() });

interface ThirdSitesOptions extends SiteControlOptions {
  readonly replacement: SiteReplacement;
  readonly archiveToKeep: (pairing: Pairing) => Promise<Pick<SiteState, 'keptArchive'>>;
  readonly onPaired: () => void;
}

export class ThirdSites {
  readonly #options: ThirdSitesOptions;
  readonly #meetings: BackgroundWork;
  /** The ids of the partners that have refused this site for good. */
  readonly #refusedBy = new Set<string>();

  constructor(options: ThirdSitesOptions) {
    this.#options = options;
    this.#meetings = new BackgroundWork(options, {
      subject: 'pairing',
      what: 'pair this site with the other site of the pair',
      pause: { firstMs: reconcileMs, maxMs: reconcileRetryMsMax },
    });
  }

  get findings(): SiteFinding[] {
    return stuckFindings(this.#meetings);
  }

  /** The ids of the other sites that this user may follow. Undefined unless it is a third site's. */
  partnersFor(user: string): string[] | undefined {
    const { state } = this.#options.store;
    return thirdSiteOf(state, user) && partnersToMeet(state.pairings).flatMap(({ id }) => id ?? []);
  }

  /** Starts to meet the partners that the site of `via` has listed. */
  heard(via: Pairing, partners: readonly string[] = []): void {
    for (const id of partners)
      if (this.#lacks(via, id) && this.#meetings.isDue(id))
        this.#meetings.run(id, () => this.#meet(via, id)).catch(this.#options.onFatal);
  }

  /** Serves a site that has logged in as `user` from the IP address `from`. */
  async serve(user: string, body: unknown, from: string): Promise<object | null> {
    const { store } = this.#options;
    const asked = request.safeParse(body).data;
    const partners = partnersOf(store.state.pairings);
    if (asked?.kind === 'meet') {
      const third = thirdSiteOf(store.state, user);
      const partner = partners.find(({ id }) => id === asked.partner);
      if (third === undefined || partner === undefined) throw badRequest();
      const { site, secret, replaced: lost = [] } = third;
      const who = { id: idOf(secret), site, isReader: isReaderCredential(secret), replaced: lost };
      const given = await this.#ask(partner, { kind: 'admit', pin: asked.pin, ...who }, access);
      // An operator may have removed it meanwhile, and found no credential at the partner yet.
      if (thirdSiteOf(store.state, user) === undefined) throw badRequest();
      return { access: given, replaced: partner.replaced ?? [] };
    }
    const partner = partners.find(({ secret }) => userOf(secret ?? '') === user);
    if (asked === undefined || partner === undefined) throw badRequest();
    if (asked.kind === 'admit') return this.#admit(asked, { via: 'peer', name: partner.site, from });
    const secret = thirdSitesOf(store.state).find(({ site }) => site === asked.site)?.secret ?? null;
    return { id: secret && idOf(secret) };
  }

  /**
   * Prevents the introduction of a partner's third site. False if no partner has one of that name. Throws
   * OBS_SITE_PARTNER_SILENT.
   */
  async bar(site: string): Promise<boolean> {
    const { store } = this.#options;
    const ids: string[] = [];
    for (const partner of partnersToMeet(store.state.pairings).filter(({ from }) => from !== null))
      try {
        const { id } = await this.#ask(partner, { kind: 'identify', site }, identity);
        if (id !== null) ids.push(id);
      } catch (error) {
        if (!isSurvivable(error)) throw error;
        // A site that refuses the request introduces none to this one either.
        if (!isObError(error, 'OBS_PEER_BAD_REQUEST'))
          throw new ObError('OBS_SITE_PARTNER_SILENT', {
            site,
            partner: partner.site,
            why: messageOf(error),
          });
      }
    if (ids.length === 0) return false;
    await store.update(({ endedPairings = [] }) => ({
      endedPairings: [...new Set([...endedPairings, ...ids])].slice(-endedPairingsMax),
    }));
    return true;
  }

  #lacks(via: Pairing, id: string): boolean {
    const { pairings, endedPairings = [] } = this.#options.store.state;
    return (
      !this.#refusedBy.has(endedKeyOf({ ...via, id })) &&
      !endedPairings.includes(endedKeyOf({ ...via, id })) &&
      // A pairing whose id is not known yet may be with that site.
      pairings.every(each => each.from === null || (each.id ?? id) !== id) &&
      pairings.some(({ secret }) => secret === via.secret)
    );
  }

  async #meet(via: Pairing, id: string): Promise<void> {
    const { store, ports, logger, archiveToKeep, onPaired } = this.#options;
    const told = await this.#ask(via, { kind: 'meet', partner: id, pin: ports.pin }, introduction);
    if (told.access === null) return void this.#refusedBy.add(endedKeyOf({ ...via, id }));
    const { site, from, secret } = told.access;
    const lost = store.state.pairings.find(each => each.site === site);
    if (lost !== undefined && !told.replaced.includes(lost.id ?? '')) throw nameTaken(site, ports.name);
    const kept = lost && (await archiveToKeep(lost));
    const pairing: Pairing = {
      ...issuedPairing(site, secret),
      id,
      from,
      pattern: via.pattern,
      archive: via.archive,
      isFollower: true,
      isMutual: isPinned(secret),
      isIntroduced: true,
      ...(lost && { replaced: told.replaced }),
    };
    // An operator may have ended the pairing with the inviter meanwhile.
    await store.update(({ pairings }) =>
      this.#lacks(via, id) ? { pairings: withPairing(pairings, pairing), ...kept } : {},
    );
    if (lost !== undefined) await store.forgetStandbys(told.replaced);
    logger.info({ site, via: via.site }, 'paired with the other site of the pair');
    onPaired();
  }

  /** A repeated or refused request stores nothing, not even an event, because a reader can cause it. */
  async #admit(asked: Admission, caller: Caller): Promise<Access> {
    const { store, ports, logger } = this.#options;
    const from = ports.advertise();
    if (from === null) throw new ObError('OBS_SERVER_STARTING');
    if (this.#isNew(store.state, asked)) {
      const words = [asked.id, `kind=${asked.isReader ? 'reader' : 'site'}`, `invitee=${asked.site}`];
      const call = { operation: 'invitation-site', tenant: null, words };
      await auditedCall(call, caller, { logger, record: ports.record }, () => this.#issue(asked));
    }
    const secret = issuedFor(store.state, asked);
    return secret === undefined ? null : { site: ports.name, from, secret };
  }

  /** Throws OBS_SITE_NAME_TAKEN. */
  #isNew(state: SiteState, asked: Admission): boolean {
    const { pairings, readers = [], endedPairings = [] } = state;
    if (issuedFor(state, asked) !== undefined || endedPairings.includes(asked.id)) return false;
    const others = [...pairings.filter(each => !isReplacedBy(each, asked)), ...readers];
    if (others.some(({ site }) => site === asked.site)) throw nameTaken(asked.site, this.#options.ports.name);
    return true;
  }

  async #issue(asked: Admission): Promise<void> {
    const { store, ports, random, replacement } = this.#options;
    const { id, site, pin, isReader } = asked;
    const replaces = store.state.pairings.some(each => isReplacedBy(each, asked));
    const lost = replaces ? await replacement.describe(site) : undefined;
    const kept = lost && (await replacement.release(lost));
    await store.update(state => {
      if (!this.#isNew(state, asked)) return {};
      const secret = newCredential(random, { id, pins: [ports.pin, pin], isReader });
      if (isReader) return { readers: withReader(state.readers ?? [], { site, secret }) };
      const marks = { isMutual: true, isThird: true, ...(lost && { replaced: lost.ids }) };
      return { pairings: withPairing(state.pairings, { ...issuedPairing(site, secret), ...marks }), ...kept };
    });
    if (lost !== undefined) await replacement.forget(lost);
  }

  async #ask<Shape extends z.ZodType>(to: Pairing, body: Request, shape: Shape): Promise<z.output<Shape>> {
    const address = to.from ?? '';
    const response = await this.#options.ports.requestIntroduction(address, to.secret ?? '', body);
    const parsed = shape.safeParse(response);
    if (parsed.success) return parsed.data;
    throw new ObError('OBS_PEER_PROTOCOL', { address, what: 'a malformed introduction of a site' });
  }
}

const thirdSitesOf = ({ pairings, readers = [] }: SiteState): Pick<Pairing, 'site' | 'secret'>[] => [
  ...pairings.filter(({ isThird }) => isThird),
  ...readers,
];

const issuedFor = (state: SiteState, { id, isReader }: Admission): string | undefined =>
  thirdSitesOf(state)
    .flatMap(({ secret }) => secret ?? [])
    .find(secret => idOf(secret) === id && isReaderCredential(secret) === isReader);

const isReplacedBy = ({ site, id = '' }: Pairing, asked: Admission): boolean =>
  site === asked.site && asked.replaced.includes(id);

const badRequest = (): ObError =>
  new ObError('OBS_PEER_BAD_REQUEST', { what: 'this credential cannot ask for that introduction' });

const nameTaken = (site: string, at: string): ObError => new ObError('OBS_SITE_NAME_TAKEN', { site, at });
