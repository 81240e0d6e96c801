/** Builds one route table from what a watcher knows of its configured sites. Pure. */
import { isNewerRoute } from '../api/proxy/route-core.ts';
import type { RouteChanges, RouteLink } from '../api/proxy/route-protocol.ts';
import type { RouteTable, SiteRecord, TenantRoute } from '../api/proxy/route-types.ts';
import { addressText, isLocalHost, isWildcardHost, parseAddress } from '../base/address.ts';
import { pinnedUrl, pinOfUrl } from './pinned-url.ts';

const hostOf = (url: URL): string => url.hostname.replace(/^\[|\]$/g, '');

/**
 * The record as seen by a watcher that was given `configuredUrl`. A wildcard host is that URL's host. Learned
 * config servers use TLS if it does, and their loopback addresses count only if it is one too: the token must
 * not go to whatever listens on this machine. A watcher with a pinned URL uses the peer ports of that site,
 * and of every linked site that publishes a pin.
 */
export function seenFrom(configuredUrl: string, { pin, ...site }: SiteRecord, isLinked = false): SiteRecord {
  const configured = new URL(configuredUrl);
  const ownPin = pinOfUrl(configuredUrl);
  const usedPin = ownPin !== undefined && isLinked ? pin : ownPin;
  if (usedPin !== undefined) return atPeerPorts(site, usedPin);
  const needsTls = ownPin === undefined && configured.protocol === 'https:';
  const host = hostOf(configured);
  return {
    ...site,
    configServers: site.configServers.flatMap(text => {
      const url = new URL(text);
      if (isWildcardHost(hostOf(url)) || (isLocalHost(hostOf(url)) && !isLocalHost(host))) return [];
      return [`${needsTls ? 'https:' : url.protocol}//${url.host}`];
    }),
    servers: site.servers.map(server => {
      const address = parseAddress(server.sqlAddress ?? '');
      if (address === undefined || !isWildcardHost(address.host)) return server;
      return { ...server, sqlAddress: addressText({ host, port: address.port }) };
    }),
  };
}

const atPeerPorts = (site: SiteRecord, pin: string): SiteRecord => ({
  ...site,
  pin,
  configServers: site.servers
    .flatMap(({ peerAddress }) => (peerAddress ? pinnedUrl(pin, peerAddress) : []))
    .filter(url => URL.canParse(url)),
  servers: site.servers.map(server => ({ ...server, sqlAddress: server.peerAddress ?? null })),
});

/** Keeps the route of an unchanged link the same object. */
const indirectRoutes = new WeakMap<RouteLink, TenantRoute>();

const linkTexts = new WeakMap<RouteLink, { readonly copy: string; readonly variant: string }>();

/** Identifies the copy of a tenant that a link leads to, and the link's description of that site. */
function textsOf(link: RouteLink): { readonly copy: string; readonly variant: string } {
  const { site, route } = link;
  const texts = linkTexts.get(link) ?? {
    copy: JSON.stringify([site.id, route.identity, route.name]),
    variant: JSON.stringify([site.id, site.clusterName, site.servers, site.pin]),
  };
  linkTexts.set(link, texts);
  return texts;
}

/**
 * A configured site is described by its own config servers alone. For any other site, each tenant uses the
 * servers that its own link names: where links disagree, the site appears more than once, under derived ids.
 */
export function routeTableOf(configured: readonly RouteChanges[]): RouteTable {
  const direct = new Map(
    configured.flatMap(({ catalog, tenants }) =>
      catalog === null ? [] : [[catalog.site.id, { site: catalog.site, tenants }] as const],
    ),
  );
  const newest = new Map<string, RouteLink>();
  for (const link of configured.flatMap(({ links }) => links)) {
    if (direct.has(link.site.id)) continue;
    const { copy } = textsOf(link);
    const known = newest.get(copy);
    if (known === undefined || isNewerRoute(link.route, known.route)) newest.set(copy, link);
  }
  const sites = [...direct.values()].map(({ site }) => site);
  const tenants = [...direct.values()].flatMap(each => each.tenants);
  const variants = new Map<string, string>();
  for (const link of newest.values()) {
    const { site, route, key } = link;
    const { variant } = textsOf(link);
    let id = variants.get(variant);
    if (id === undefined) {
      id = site.id;
      for (let n = 1; sites.some(other => other.id === id); n++) id = `${site.id}+${n}`;
      variants.set(variant, id);
      sites.push(id === site.id ? site : { ...site, id });
    }
    const before = indirectRoutes.get(link);
    const indirect: TenantRoute =
      before?.site === id
        ? before
        : { ...route, site: id, indirect: true, ...(key === null ? {} : { sealedKey: key }) };
    indirectRoutes.set(link, indirect);
    tenants.push(indirect);
  }
  return { sites, tenants };
}
