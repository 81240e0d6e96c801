/** Connects the site's catalogue to the sys tenant, to archives, and to the other servers of the cluster. */
import { z } from 'zod';
import { tenantRecord } from '../../archive/catalogue/records.ts';
import { isSurvivable } from '../../base/errors.ts';
import {
  rootCallMs,
  rootOrderMs,
  routedFindMs,
  routedVerbMs,
  storePreflightMs,
  storePreflightRequestMs,
} from '../../base/limits.ts';
import { failureOf } from '../../ops/catalogue/attempts.ts';
import { CatalogueStore } from '../../ops/catalogue/catalogue-store.ts';
import { dropHoldMs, refreshWaitMs } from '../../ops/catalogue/limits.ts';
import type { CataloguePorts } from '../../ops/catalogue/ports.ts';
import { serveFilesOrder, serveLeaderOrder } from '../../ops/catalogue/server-orders.ts';
import { SiteCatalogue } from '../../ops/catalogue/site-catalogue.ts';
import { allConfigure } from '../../ops/server-conditions.ts';
import type { SiteControl } from '../../ops/site/site-control.ts';
import type { SiteStore } from '../../ops/site/site-store.ts';
import type { CatalogueCalls } from '../../replica/host.ts';
import { openHostStore } from '../../replica/sites/host-store.ts';
import { decryptJson, encryptJson } from '../../rpc/encrypted-json.ts';
import { parseBody } from '../../rpc/node-body.ts';
import type { SecretBox } from '../../rpc/secret-box.ts';
import { SysSession } from '../../sys/sys-session.ts';
import type { TenantEngine } from '../../tenant/engine.ts';
import { userRestorer } from '../restored-users.ts';
import type { SiteComponentsOptions } from './site.ts';

/** A paired site's request, and the same on its way to the root service. */
export const catalogueOp = 'catalogue.exchange';

const timing = { requestMs: storePreflightRequestMs, operationMs: storePreflightMs };
const context = 'archive location';
const relayed = z.object({ user: z.string(), request: z.unknown() });
const sealedBody = z.object({ sealed: z.string(), incarnation: z.string().default('') });
const leaderOrder = z.object({
  name: z.string(),
  order: z.discriminatedUnion('kind', [
    z.object({ kind: z.literal('close') }),
    z.object({ kind: z.literal('fence'), epoch: z.int(), site: z.string() }),
    z.object({ kind: z.literal('protect'), protection: tenantRecord.shape.protection.unwrap() }),
  ]),
});
const filesOrder = z.object({
  incarnation: z.string(),
  names: z.array(z.string()),
  spared: z.array(tenantRecord.shape.periods.element),
  planOnly: z.boolean(),
});
const filesReport = z.object({ savedFiles: z.int(), hasReplica: z.boolean(), unlisted: z.array(z.string()) });

const seal = (box: SecretBox, location: string): object => ({ sealed: encryptJson(box, context, location) });
const open = (box: SecretBox, body: unknown): string =>
  String(decryptJson(box, context, parseBody(sealedBody, body).sealed));

/** None of these fails without the root service, which may also run a release without a catalogue. */
export function catalogueCalls(
  box: SecretBox,
  askRoot: (op: string, body: object, timeoutMs: number) => Promise<unknown>,
): CatalogueCalls {
  return {
    refresh: () => failureOf(askRoot('catalogue.refresh', {}, refreshWaitMs + rootCallMs)),
    noteBackup: (incarnation, location) =>
      failureOf(askRoot('catalogue.backup', { incarnation, ...seal(box, location) }, rootOrderMs)),
    withKeys: async name => {
      if (!name.startsWith('s3:') && !name.includes('key_file=')) return name;
      try {
        return open(box, await askRoot('catalogue.keys', seal(box, name), rootCallMs));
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
  calls.onRequest(catalogueOp, async body => {
    const { user, request } = parseBody(relayed, body);
    return control().catalogue.serve(user, request);
  });
  calls.onRequest('catalogue.refresh', async () => control().catalogue.refresh());
  calls.onRequest('catalogue.keys', async body =>
    seal(box, control().catalogue.archives.withKeys(open(box, body))),
  );
  calls.onRequest('catalogue.backup', async body =>
    control().catalogue.noteBackup(parseBody(sealedBody, body).incarnation, open(box, body)),
  );
  calls.onRequest('catalogue.files', async body =>
    serveFilesOrder(host, registry, parseBody(filesOrder, body)),
  );
  calls.onRequest('catalogue.order', async body => {
    const { name, order } = parseBody(leaderOrder, body);
    return whileAwake(name, order.kind === 'fence' ? 'leading' : 'serving', tenant =>
      serveLeaderOrder(host, tenant, order),
    );
  });
  const restoreUsers = userRestorer(host);
  calls.onRequest('catalogue.users', async body => {
    const { name, incarnation } = parseBody(sealedBody.extend({ name: z.string() }), body);
    await whileAwake(name, 'serving', tenant => restoreUsers(tenant, open(box, body), incarnation));
  });
}

export function leadCatalogue(
  { host, box, node, calls, operations, tokens, config, settings, setSchedule }: SiteComponentsOptions,
  engine: TenantEngine,
  site: SiteStore,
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
      site: () => site.state,
      config: () => settings.shared,
      allConfigure: async (key, value) =>
        node.topology !== null &&
        allConfigure(
          calls,
          node.topology.servers.filter(({ nodeId }) => nodeId !== host.self),
          key,
          value,
        ),
    }),
    site: () => site.state,
    root: () => node.root(),
    operations,
    tokens,
    followers: id => host.store.followers(id),
    setSchedule,
    configuredArchive: config.archive.location,
    retentionMs: () => config.jobs.retentionMs,
    inheritsSettings: () => config.role.inheritSettings,
    sysEnd: () => engine.state().appliedLsn,
    askSite,
    // The catalogue needs no conditional writes, so it does without the probes of an archiver.
    withArchive: async (location, use) => {
      const store = await openHostStore(host, location, 'read', timing);
      try {
        return await use(store);
      } finally {
        await store.close();
      }
    },
    askLeader: async ({ id, name }, order) => {
      const call = { findMs: routedFindMs, timeoutMs: dropHoldMs + rootCallMs, repeatable: true };
      return (
        (await node.leaders.ask(id, `tenant '${name}'`, 'catalogue.order', { name, order }, call)) === true
      );
    },
    restoreUsers: ({ id, name }, location, incarnation) => {
      const call = { findMs: routedFindMs, timeoutMs: routedVerbMs, repeatable: true };
      const body = { name, incarnation, ...seal(box, location) };
      return node.leaders.ask(id, `tenant '${name}'`, 'catalogue.users', body, call);
    },
    askServer: async (server, order) =>
      parseBody(
        filesReport,
        await calls.request(server, 'catalogue.files', order, { timeoutMs: rootCallMs }),
      ),
  });
}
