/** Connects the site's catalogue to the sys tenant, to archives, and to the other servers of the cluster. */
import { failureOf } from '../../base/errors.ts';
import { storePreflightMs, storePreflightRequestMs } from '../../base/limits.ts';
import { opsCalls } from '../../ops/calls.ts';
import { CatalogueStore } from '../../ops/catalogue/catalogue-store.ts';
import type { CataloguePorts } from '../../ops/catalogue/ports.ts';
import { SiteCatalogue } from '../../ops/catalogue/site-catalogue.ts';
import { keepsAllByDefault } from '../../ops/catalogue/site-window.ts';
import { allConfigure } from '../../ops/server-conditions.ts';
import type { SiteStore } from '../../ops/site/site-store.ts';
import { FailureLog } from '../../platform/failure-log.ts';
import { openHostStore, responsivenessOf } from '../../replica/sites/host-store.ts';
import { toLeader, toServer } from '../../rpc/call-table.ts';
import { SysSession } from '../../sys/sys-session.ts';
import type { SysTables } from '../../sys/sys-tables.ts';
import type { TenantEngine } from '../../tenant/engine.ts';
import type { SiteComponentsOptions } from './site.ts';

const timing = { requestMs: storePreflightRequestMs, operationMs: storePreflightMs };

/** The site's retention window in this term, or 0 if it keeps everything. */
export async function retentionMsOf(
  { host, box, config }: SiteComponentsOptions,
  engine: TenantEngine,
): Promise<number> {
  const session = new SysSession(engine);
  try {
    const keepsAll = await keepsAllByDefault(session, box, host.siteId);
    return keepsAll && config.explicit?.has('jobs.retentionMs') !== true ? 0 : config.jobs.retentionMs;
  } finally {
    await session.close();
  }
}

export function leadCatalogue(
  { host, box, node, calls, operations, tokens, config, settings, setSchedule }: SiteComponentsOptions,
  { engine, store: tables }: { readonly engine: TenantEngine; readonly store: SysTables },
  site: SiteStore,
  retentionMs: number,
  askSite: CataloguePorts['askSite'],
): SiteCatalogue {
  const session = new SysSession(engine);
  return new SiteCatalogue({
    ...host,
    store: new CatalogueStore({
      ...host,
      session,
      box,
      proxyTokens: () => site.state.proxies,
      onArchiveLoss: () => {
        // A server that misses this finds the loss in its routine audits.
        for (const { nodeId } of node.topology?.servers ?? [])
          failureOf(opsCalls.ask(toServer(calls, nodeId), 'archive.recheck', {})).catch(host.onFatal);
      },
      site: () => site.state,
      config: () => settings.shared,
      retentionMs,
      allConfigure: async (key, value) =>
        node.topology !== null &&
        allConfigure(
          calls,
          node.topology.servers.filter(({ nodeId }) => nodeId !== host.self),
          key,
          value,
        ),
    }),
    failures: new FailureLog(host, 'catalogue'),
    site: () => site.state,
    root: () => node.root(),
    operations,
    tokens,
    followers: id => host.store.followers(id),
    history: tables.historyTable,
    storeFailures: () => tables.failedStores.all,
    setSchedule,
    configuredArchive: config.archive.location,
    retentionMs,
    sysEnd: () => engine.state().appliedLsn,
    askSite,
    // The catalogue also writes to this store. It opens it for 'read' because it needs no conditional writes,
    // and so can skip the probes that an archiver runs.
    stores: responsivenessOf(host),
    withArchive: async (location, use, access = 'read') => {
      const store = await openHostStore(host, location, access, timing);
      try {
        return await use(store);
      } finally {
        await store.close();
      }
    },
    askLeader: ({ id, name }, order) =>
      opsCalls.ask(toLeader(node.leaders, id, name), 'catalogue.order', { name, order }),
    restoreUsers: ({ id, name }, location, incarnation) =>
      opsCalls.ask(toLeader(node.leaders, id, name), 'catalogue.users', { name, incarnation, location }),
    askServer: (server, order) => opsCalls.ask(toServer(calls, server), 'catalogue.files', order),
  });
}
