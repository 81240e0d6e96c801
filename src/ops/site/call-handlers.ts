/** Serves the calls about pairings that the servers of a site make to each other. */
import { isDeepStrictEqual } from 'node:util';
import { ObError } from '../../base/errors.ts';
import { isReaderUser } from '../../codec/pinned-user.ts';
import type { TenantHost } from '../../replica/host.ts';
import type { TenantRegistry } from '../../replica/lifecycle/tenant-registry.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import { opsCalls } from '../calls.ts';
import type { PromotionDemand } from '../role-change/promotion-demand.ts';
import { userOf } from './pairing/credential.ts';
import type { SiteControl } from './site-control.ts';
import { readNews, type SiteNews } from './pairing/site-news.ts';

interface Parts {
  readonly host: TenantHost;
  readonly calls: NodeCalls;
  readonly registry: TenantRegistry;
  /** The name of the request that uses an invitation. */
  readonly redeemOp: string;
  /** The name of the request that introduces a third site. */
  readonly introduceOp: string;
}

/** Both methods throw unless this server leads the root service. */
interface Site {
  readonly demand: PromotionDemand;
  control(): SiteControl;
  news(): SiteNews;
}

export function serveSiteCalls({ host, calls, registry, redeemOp, introduceOp }: Parts, site: Site): void {
  opsCalls.serve(calls, {
    'site.demand': poll => ({ names: site.demand.answer(poll) }),
    'site.pairedSites': ({ name, hash, known }) => site.control().proxies.pairedSites(name, hash, known),
    'site.invitation': ({ user }) => site.control().findInvitation(user) ?? null,
    'site.admit': ({ op, user, request, from }) => {
      const control = site.control();
      if (op === redeemOp) return control.redeem(user, request, from);
      return (op === introduceOp ? control.thirdSites : control.proxies).serve(user, request, from);
    },
    'site.secret': ({ user }) => ({ secret: site.control().secretOf(user) }),
    'site.listing': ({ user, site: sender, request }) => {
      if (sender !== undefined && !isReaderUser(user)) host.sightings.heard(sender, 'pairing');
      return site.control().serveListing(user, request);
    },
    'site.tell': news => {
      site.news().tell(readNews(news));
      return {};
    },
    'site.news': async ({ user, request }) => {
      const pairing = site
        .control()
        .pairings.find(({ secret }) => secret !== null && userOf(secret) === user);
      if (pairing === undefined) throw new ObError('OBS_SITE_NOT_PAIRED', { site: user });
      await site.news().receive(pairing.site, readNews(request));
      return {};
    },
    'site.moves': ({ moves }) => {
      if (isDeepStrictEqual(moves, host.siteMoves.known)) return {};
      host.siteMoves.known = moves;
      for (const { leadership } of registry.userTenants) leadership?.pull.followMove().catch(host.onFatal);
      return {};
    },
    'site.names': ({ names }) => {
      for (const [id, name] of Object.entries(names)) host.siteNames.learn(id, name);
      return {};
    },
    'site.disconnect': ({ user }) => {
      if (isReaderUser(user)) host.dismissReader(user);
      for (const { record } of registry.userTenants)
        if (host.followers(record.incarnation).some(each => each.user === user))
          host.forgetFollowers(record.incarnation);
      return {};
    },
  });
}
