/** Connects the site's catalogue to the sys tenant, to archives, and to the other servers of the cluster. */
import { z } from 'zod';
import { tenantRecord } from '../../archive/catalogue/records.ts';
import { failureOf, isSurvivable } from '../../base/errors.ts';
import {
  rootCallMs,
  rootOrderMs,
  routedFindMs,
  routedVerbMs,
  storePreflightMs,
  storePreflightRequestMs,
} from '../../base/limits.ts';
import { CatalogueStore } from '../../ops/catalogue/catalogue-store.ts';
import { dropHoldMs, refreshCallMs } from '../../ops/catalogue/limits.ts';
import type { CataloguePorts } from '../../ops/catalogue/ports.ts';
import { serveFilesOrder, serveLeaderOrder } from '../../ops/catalogue/server-orders.ts';
import { SiteCatalogue } from '../../ops/catalogue/site-catalogue.ts';
import { keepsAllByDefault } from '../../ops/catalogue/site-window.ts';
import { allConfigure } from '../../ops/server-conditions.ts';
import type { SiteControl } from '../../ops/site/site-control.ts';
import type { SiteStore } from '../../ops/site/site-store.ts';
import { FailureLog } from '../../platform/failure-log.ts';
import type { CatalogueCalls } from '../../replica/host.ts';
import { openHostStore, responsivenessOf } from '../../replica/sites/host-store.ts';
import { parseBody } from '../../rpc/node-body.ts';
import type { SecretBox } from '../../rpc/secret-box.ts';
import { SysSession } from '../../sys/sys-session.ts';
import type { SysTables } from '../../sys/sys-tables.ts';
import type { TenantEngine } from '../../tenant/engine.ts';
import { userRestorer } from '../restored-users.ts';
import { EncryptedCalls, type Send, toLeader } from './encrypted-calls.ts';
import { siteOps } from './paired-site.ts';
import type { SiteComponentsOptions } from './site.ts';

const timing = { requestMs: storePreflightRequestMs, operationMs: storePreflightMs };
const relayed = z.object({ user: z.string(), request: z.unknown() });
const leaderOrder = z.object({
  name: z.string(),
  order: z.discriminatedUnion('kind', [
    z.object({ kind: z.literal('close') }),
    z.object({ kind: z.literal('fence'), epoch: z.int(), site: z.string() }),
    z.object({ kind: z.literal('archive'), options: z.string().nullable() }),
    z.object({ kind: z.literal('protect'), protection: tenantRecord.shape.protection.unwrap() }),
  ]),
});
const ofTenant = z.object({ incarnation: z.string() });
const continuation = ofTenant.extend({ encrypted: z.string().nullable() });
const filesOrder = z.object({
  incarnation: z.string(),
  names: z.array(z.string()),
  spared: z.array(tenantRecord.shape.periods.element),
  planOnly: z.boolean(),
});
const filesReport = z.object({ savedFiles: z.int(), hasReplica: z.boolean(), unlisted: z.array(z.string()) });

/**
 * The calls that a replica makes to the catalogue. The root service may be unavailable. The calls do not
 * throw then, so that the caller continues without it. The exception is the check of a plain destination.
 */
export function catalogueCalls(
  box: SecretBox,
  askRoot: (op: string, body: object, timeoutMs: number) => Promise<unknown>,
): CatalogueCalls {
  const encrypted = new EncryptedCalls(box);
  const toRoot =
    (timeoutMs: number): Send =>
    (op, body) =>
      askRoot(op, body as object, timeoutMs);
  return {
    refresh: () => failureOf(askRoot('catalogue.refresh', {}, refreshCallMs)),
    noteBackup: (incarnation, location) =>
      failureOf(encrypted.ask(toRoot(rootOrderMs), 'catalogue.backup', [location, { incarnation }])),
    mustContinueArchive: async (incarnation, encrypted) => {
      const error = await failureOf(askRoot('catalogue.continue', { incarnation, encrypted }, refreshCallMs));
      if (error?.code === 'OBS_ARCHIVE_NOT_INHERITED') throw error;
    },
    mustAllowPlainArchive: async incarnation => {
      const error = await failureOf(askRoot('catalogue.plain', { incarnation }, refreshCallMs));
      // Until 0.10: a root service of 0.8.0 does not know this call.
      if (error !== null && error.code !== 'OBS_NODE_BAD_REQUEST') throw error;
    },
    withKeys: async name => {
      if (!name.startsWith('s3:') && !name.includes('key_file=')) return name;
      try {
        return await encrypted.ask(toRoot(rootCallMs), 'catalogue.keys', name);
      } catch (error) {
        if (!isSurvivable(error)) throw error;
        return name;
      }
    },
  };
}

export function serveCatalogue(
  { calls, box, host, registry, whileAwake }: SiteComponentsOptions,
  control: () => SiteControl,
): void {
  const encrypted = new EncryptedCalls(box);
  calls.onRequest(siteOps.catalogue, async body => {
    const { user, request } = parseBody(relayed, body);
    return control().catalogue.serve(user, request);
  });
  calls.onRequest('catalogue.refresh', async () => control().catalogue.refresh());
  calls.onRequest('catalogue.continue', async body => {
    const request = parseBody(continuation, body);
    return control().catalogue.destinations.mustContinue([request.incarnation], request.encrypted);
  });
  calls.onRequest('catalogue.plain', async body =>
    control().catalogue.destinations.mustAllowPlain(parseBody(ofTenant, body).incarnation),
  );
  encrypted.serve(calls, 'catalogue.keys', async name => control().catalogue.archives.withKeys(name));
  encrypted.serve(calls, 'catalogue.backup', async ([location, { incarnation }]) =>
    control().catalogue.noteBackup(incarnation, location),
  );
  calls.onRequest('catalogue.files', async body =>
    serveFilesOrder(host, registry, parseBody(filesOrder, body)),
  );
  calls.onRequest('archive.recheck', async () => {
    for (const { leadership } of registry.userTenants) leadership?.archive.recheck();
  });
  const failures = new FailureLog(host, 'catalogue');
  calls.onRequest('catalogue.order', async body => {
    const { name, order } = parseBody(leaderOrder, body);
    return whileAwake(
      name,
      order.kind === 'fence' || order.kind === 'archive' ? 'leading' : 'serving',
      tenant => serveLeaderOrder(host, failures, tenant, order),
    );
  });
  const restoreUsers = userRestorer(host);
  encrypted.serve(calls, 'catalogue.users', async ([location, { name, incarnation }]) => {
    await whileAwake(name, 'serving', tenant => restoreUsers(tenant, location, incarnation));
  });
}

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
          failureOf(calls.request(nodeId, 'archive.recheck', {}, { timeoutMs: rootCallMs })).catch(
            host.onFatal,
          );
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
    askLeader: async ({ id, name }, order) => {
      const send = toLeader(node, id, { findMs: routedFindMs, timeoutMs: dropHoldMs + rootCallMs }, name);
      return (await send('catalogue.order', { name, order })) === true;
    },
    restoreUsers: ({ id, name }, location, incarnation) => {
      const send = toLeader(node, id, { findMs: routedFindMs, timeoutMs: routedVerbMs }, name);
      return new EncryptedCalls(box).ask(send, 'catalogue.users', [location, { name, incarnation }]);
    },
    askServer: async (server, order) =>
      parseBody(
        filesReport,
        await calls.request(server, 'catalogue.files', order, { timeoutMs: rootCallMs }),
      ),
  });
}
