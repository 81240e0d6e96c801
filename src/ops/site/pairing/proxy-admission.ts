/**
 * Admits invited proxies to this site and to the sites that are paired with it by an invitation, also to
 * those that are paired later. A site remembers the token names that it has admitted, so a proxy cannot
 * return through another site after a revocation.
 */
import { z } from 'zod';
import type { ServerOperations } from '../../../api/operations.ts';
import { type PairedSites, type SiteAccess, siteAccessSchema } from '../../../api/proxy/proxy-access.ts';
import { isObError, ObError } from '../../../base/errors.ts';
import type { ApiTokens } from '../../api-tokens.ts';
import { isPinned, userOf } from './credential.ts';
import { hexDigits } from './invitation-text.ts';
import { admittedProxiesMax } from '../limits.ts';
import type { Pairing, SiteStore } from '../site-store.ts';

export interface ProxyAdmissionPorts {
  /** The pin of this site's current TLS key. */
  readonly pin: string;
  readonly describeForProxy: () => Omit<SiteAccess, 'id' | 'key'>;
  readonly tokens: Pick<ApiTokens, 'add' | 'current'>;
  /** Logs in to a paired site, and returns the unchecked result of its `serve`. */
  readonly requestProxyAccess: (from: string, secret: string, request: object) => Promise<unknown>;
}

interface ProxyAdmissionOptions {
  readonly store: SiteStore;
  readonly ports: ProxyAdmissionPorts;
  readonly operations: ServerOperations;
  readonly audited: (
    name: string,
    caller: { readonly name: string; readonly from: string },
    run: () => Promise<object>,
  ) => Promise<object>;
}

const tokenName = z.string().regex(/^proxy-[0-9a-f]{8}$/);
/** A joining proxy gets a new token. A running proxy sends its token's hash. */
const proxyRequest = z.union([
  z.object({ token: tokenName }),
  z.object({ name: tokenName, hash: hexDigits(64) }),
]);

export class ProxyAdmission {
  readonly #options: ProxyAdmissionOptions;

  constructor(options: ProxyAdmissionOptions) {
    this.#options = options;
  }

  get pairings(): readonly Pairing[] {
    return this.#options.store.state.pairings.filter(({ secret }) => isPinned(secret));
  }

  /** A joining proxy needs these. It learns of a third site later, if that has not called this one yet. */
  get required(): readonly Pairing[] {
    return this.pairings.filter(({ from, isThird }) => from !== null || isThird !== true);
  }

  /** Gives a joining proxy a token of this name at every site. */
  admit(token: string): Promise<unknown[]> {
    return Promise.all([this.#withNewToken(token), ...this.required.map(each => this.#ask(each, { token }))]);
  }

  /** Serves a running proxy. A site that does not respond is left for its next request. */
  async pairedSites(name: string, hash: string, covered: readonly string[]): Promise<PairedSites> {
    const { store, ports } = this.#options;
    const known: string[] = [];
    const sites: SiteAccess[] = [];
    const cover = async (pairing: Pairing): Promise<void> => {
      const user = userOf(pairing.secret ?? '');
      if (!covered.includes(user)) {
        const site = siteAccessSchema.safeParse(await this.#ask(pairing, { name, hash })).data;
        if (site !== undefined && site.pin === undefined) return;
        if (site !== undefined) sites.push(site);
      }
      known.push(user);
    };
    if (store.state.proxies.includes(name))
      await Promise.allSettled(this.pairings.filter(({ from }) => from !== null).map(cover));
    return { pin: ports.pin, known, sites, replaced: this.pairings.flatMap(({ replaced = [] }) => replaced) };
  }

  /** Serves a paired site logged in as `user`. Returns `{}` if the proxy's token is not valid here. */
  async serve(user: string, body: unknown, from: string): Promise<object> {
    const { store, ports, audited } = this.#options;
    const request = proxyRequest.safeParse(body).data;
    const pairing = this.pairings.find(({ secret }) => userOf(secret ?? '') === user);
    if (request === undefined || pairing === undefined)
      throw new ObError('OBS_PEER_BAD_REQUEST', { what: 'this credential cannot admit a proxy' });
    const caller = { name: pairing.site, from };
    if ('token' in request) return audited(request.token, caller, () => this.#withNewToken(request.token));
    const { name, hash } = request;
    const held = ports.tokens.current.find(each => each.name === name);
    const isRefused = held === undefined ? store.state.proxies.includes(name) : held.hash !== hash;
    if (isRefused) return {};
    if (held === undefined) await audited(name, caller, () => ports.tokens.add(name, 'read', hash));
    return this.#accessFor(name);
  }

  #ask({ from, secret }: Pairing, request: z.input<typeof proxyRequest>): Promise<unknown> {
    return this.#options.ports.requestProxyAccess(from ?? '', secret ?? '', request);
  }

  async #withNewToken(name: string): Promise<object> {
    const { operations } = this.#options;
    // The response to an earlier attempt may have been lost.
    await operations.revokeToken(name).catch((error: unknown) => {
      if (!isObError(error, 'OBS_API_NO_SUCH_TOKEN')) throw error;
    });
    const { token } = await operations.createToken(name, 'read');
    return { ...(await this.#accessFor(name)), token };
  }

  async #accessFor(name: string): Promise<SiteAccess> {
    const { store, operations, ports } = this.#options;
    await store.update(({ proxies }) => ({
      proxies: [...new Set([...proxies, name])].slice(-admittedProxiesMax),
    }));
    const { siteId: id, key } = await operations.proxyKey();
    return { ...ports.describeForProxy(), id, key };
  }
}
