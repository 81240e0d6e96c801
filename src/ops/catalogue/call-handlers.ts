/** Both ends of the calls between a site's catalogue and its servers. */
import { failureOf, isSurvivable } from '../../base/errors.ts';
import { FailureLog } from '../../platform/failure-log.ts';
import type { CatalogueCalls, TenantHost } from '../../replica/host.ts';
import type { TenantRegistry } from '../../replica/lifecycle/tenant-registry.ts';
import type { UserTenant } from '../../replica/user-tenant.ts';
import type { Route } from '../../rpc/call-table.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import { opsCalls } from '../calls.ts';
import type { WhileAwake } from '../while-awake.ts';
import { serveFilesOrder, serveLeaderOrder } from './server-orders.ts';
import type { SiteCatalogue } from './site-catalogue.ts';

/**
 * The calls that a replica makes to the catalogue. The root service may be unavailable. The calls do not
 * throw then, so that the caller continues without it. The exception is the check of a plain destination.
 */
export const catalogueCalls = (root: Route<'root'>): CatalogueCalls => ({
  refresh: () => failureOf(opsCalls.ask(root, 'catalogue.refresh', {})),
  noteBackup: (incarnation, location) =>
    failureOf(opsCalls.ask(root, 'catalogue.backup', { incarnation, location })),
  mustContinueArchive: async (incarnation, encrypted) => {
    const error = await failureOf(opsCalls.ask(root, 'catalogue.continue', { incarnation, encrypted }));
    if (error?.code === 'OBS_ARCHIVE_NOT_INHERITED') throw error;
  },
  mustAllowPlainArchive: async incarnation => {
    const error = await failureOf(opsCalls.ask(root, 'catalogue.plain', { incarnation }));
    // Until 0.10: a root service of 0.8.0 does not know this call.
    if (error !== null && error.code !== 'OBS_NODE_BAD_REQUEST') throw error;
  },
  withKeys: async name => {
    if (!name.startsWith('s3:') && !name.includes('key_file=')) return name;
    try {
      return await opsCalls.ask(root, 'catalogue.keys', name);
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      return name;
    }
  },
});

interface Parts {
  readonly host: TenantHost;
  readonly calls: NodeCalls;
  readonly registry: TenantRegistry;
  readonly whileAwake: WhileAwake;
}

/** `catalogue` throws unless this server leads the root service. */
export function serveCatalogueCalls(
  { host, calls, registry, whileAwake }: Parts,
  catalogue: () => SiteCatalogue,
  restoreUsers: (tenant: UserTenant, location: string, incarnation: string) => Promise<unknown>,
): void {
  const failures = new FailureLog(host, 'catalogue');
  opsCalls.serve(calls, {
    'catalogue.exchange': ({ user, request }) => catalogue().serve(user, request),
    'catalogue.refresh': () => catalogue().refresh(),
    'catalogue.continue': ({ incarnation, encrypted }) =>
      catalogue().destinations.mustContinue([incarnation], encrypted),
    'catalogue.plain': ({ incarnation }) => catalogue().destinations.mustAllowPlain(incarnation),
    'catalogue.keys': name => catalogue().archives.withKeys(name),
    'catalogue.backup': ({ incarnation, location }) => catalogue().noteBackup(incarnation, location),
    'catalogue.files': order => serveFilesOrder(host, registry, order),
    'catalogue.order': ({ name, order }) => {
      const stage = order.kind === 'fence' || order.kind === 'archive' ? 'leading' : 'serving';
      return whileAwake(name, stage, tenant => serveLeaderOrder(host, failures, tenant, order));
    },
    'catalogue.users': async ({ name, location, incarnation }) => {
      await whileAwake(name, 'serving', tenant => restoreUsers(tenant, location, incarnation));
    },
    'archive.recheck': () => {
      for (const { leadership } of registry.userTenants) leadership?.archive.recheck();
    },
  });
}
