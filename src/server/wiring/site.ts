/**
 * Connects the site-wide operations to the root service, to archives and to paired sites. A paired site logs in to the name
 * `sys` to list this site's tenants. That name gives it nothing else: the sys tenant's log and pages are never served.
 */
import { z } from 'zod';
import type { ServerOperations } from '../../api/operations.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { keyPartText, tenantsPrefix } from '../../archive/layout.ts';
import { isSurvivable, ObError } from '../../base/errors.ts';
import { rootCallMs, storePreflightMs, storePreflightRequestMs } from '../../base/limits.ts';
import { type NodeId, roleEpoch, sysTenantId } from '../../base/scalars.ts';
import { isSilence } from '../../base/silence.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import { isSiteUser, SiteVerifiers, userOf } from '../../ops/site/credential.ts';
import { listingMax, siteCallMs } from '../../ops/site/limits.ts';
import type { RemoteTenant } from '../../ops/site/reconcile-core.ts';
import { SiteControl, type SitePorts } from '../../ops/site/site-control.ts';
import { SiteStore } from '../../ops/site/site-store.ts';
import type { TenantHost } from '../../replica/host.ts';
import { openHostStore } from '../../replica/host-store.ts';
import { addressesOf, PeerLink } from '../../replica/leader/peer-link.ts';
import type { TenantRegistry } from '../../replica/tenant-registry.ts';
import { decryptJson, encryptJson } from '../../rpc/encrypted-json.ts';
import { parseBody } from '../../rpc/node-body.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import type { SecretBox } from '../../rpc/secret-box.ts';
import type { PeerDirectory, PeerTenant } from '../../standby/network/peer-tenant.ts';
import { SysSession } from '../../sys/sys-session.ts';
import type { TenantEngine } from '../../tenant/engine.ts';

export interface SiteComponentsOptions {
  readonly host: TenantHost;
  readonly registry: TenantRegistry;
  readonly node: ClusterNode;
  readonly operations: ServerOperations;
  readonly calls: NodeCalls;
  readonly box: SecretBox;
  /** `archive.location` of the configuration */
  readonly archive?: string | null;
}

const listOp = 'list-tenants';
const ofUser = z.object({ user: z.string(), request: z.unknown().optional() });
const timing = { requestMs: storePreflightRequestMs, operationMs: storePreflightMs };

export class SiteComponents {
  readonly #options: SiteComponentsOptions;
  #control: SiteControl | null = null;

  constructor(options: SiteComponentsOptions) {
    const { calls, box, host, registry } = options;
    this.#options = options;
    calls.onRequest('site.secret', async body => {
      const secret = this.control().secretOf(parseBody(ofUser, body).user);
      return { sealed: encryptJson(box, 'site secret', { secret }) };
    });
    calls.onRequest('site.listing', async body => {
      const { user, request } = parseBody(ofUser, body);
      return this.control().serveListing(user, request);
    });
    calls.onRequest('site.disconnect', async body => {
      const { user } = parseBody(ofUser, body);
      for (const { record } of registry.userTenants)
        if (host.followers(record.incarnation).some(each => each.user === user))
          host.forgetFollowers(record.incarnation);
      return {};
    });
  }

  /** Runs the site-wide operations here until the returned function is called. */
  async lead(engine: TenantEngine): Promise<() => Promise<void>> {
    const { host, box, operations } = this.#options;
    const store = new SiteStore(new SysSession(engine), box, this.#options.archive);
    await store.load().catch(async (error: unknown) => {
      await store.close();
      throw error;
    });
    const control = new SiteControl({ ...host, store, operations, ports: this.#ports() });
    this.#control = control;
    return () => {
      this.#control = null;
      control.stop();
      return store.close();
    };
  }

  /** Called first in a shutdown, so that the reconciler starts nothing while the tenants close. */
  stop(): void {
    this.#control?.stop();
  }

  /** Throws OBS_CLUSTER_NOT_LEADER unless this server leads the root service. */
  control(): SiteControl {
    if (this.#control !== null) return this.#control;
    const { self } = this.#options.host;
    const leader = this.#options.node.leaders.leaderOf(sysTenantId);
    const node = leader === self ? null : leader;
    throw new ObError('OBS_CLUSTER_NOT_LEADER', { what: 'the root service', self, node });
  }

  /** Whether `user` is a site credential that has not been revoked. */
  async isPaired(user: string): Promise<boolean> {
    return (await this.#secretOf(user)) !== null;
  }

  /** Lets paired sites log in to every tenant, and list them. */
  withPairedSites(directory: PeerDirectory): PeerDirectory {
    const verifiers = new SiteVerifiers();
    return {
      ...directory,
      find: name => (name === 'sys' ? this.#listingTenant() : directory.find(name)),
      verifier: async (name, user, loopback) => {
        const secret = await this.#secretOf(user);
        if (secret !== null) return verifiers.of(secret);
        return name === 'sys' ? undefined : directory.verifier(name, user, loopback);
      },
    };
  }

  async #secretOf(user: string): Promise<string | null> {
    if (!isSiteUser(user)) return null;
    const { sealed } = (await this.#askRoot('site.secret', { user })) as { sealed: string };
    return (decryptJson(this.#options.box, 'site secret', sealed) as { secret: string | null }).secret;
  }

  async #askRoot(op: string, body: object): Promise<unknown> {
    const options = { findMs: rootCallMs, timeoutMs: siteCallMs, repeatable: true };
    try {
      return await this.#options.node.leaders.ask(sysTenantId, 'the root service', op, body, options);
    } catch (error) {
      if (!isSurvivable(error) || error.code.startsWith('OBS_PEER_')) throw error;
      // The other site must neither take this site for dead nor its credential for revoked.
      throw new ObError(
        'OBS_PEER_NOT_READY',
        { tenant: 'sys', why: 'the root service is unavailable' },
        error,
      );
    }
  }

  #listingTenant(): PeerTenant {
    const refusal = (): ObError =>
      new ObError('OBS_PEER_BAD_REQUEST', { what: 'the sys tenant is not replicated' });
    const { siteId, settings } = this.#options.host;
    return {
      name: 'sys',
      incarnation: `sys-${siteId}`,
      log: null,
      state: () => ({
        role: 'PRIMARY',
        switchoverStatus: 'NORMAL',
        roleEpoch: roleEpoch(1),
        staleMicros: 0,
        pageBytes: settings.pageBytes,
        blockBytes: settings.blockBytes,
        sealed: null,
        archive: null,
      }),
      refusal,
      openSnapshot: () => Promise.reject(refusal()),
      control: (op, request, { user }) =>
        op === listOp ? this.#askRoot('site.listing', { user, request }) : Promise.reject(refusal()),
      epochSeen: () => {},
      peerSeen: () => Promise.resolve(),
    };
  }

  #ports(): SitePorts {
    const { host, calls, node } = this.#options;
    return {
      name: host.clusterName,
      advertise: () => host.advertise(),
      requestListing: (from, secret, request) => requestListing(host, from, secret, request),
      listArchive: location => listArchive(host, location),
      checkArchive: async location => (await openHostStore(host, location, 'begin', timing)).close(),
      isSourceSilent: tenant => isSourceSilent(host, tenant),
      disconnect: async user => {
        const servers: NodeId[] = node.topology?.servers.map(({ nodeId }) => nodeId) ?? [host.self];
        await Promise.allSettled(
          servers.map(server =>
            calls.request(server, 'site.disconnect', { user }, { timeoutMs: rootCallMs }),
          ),
        );
      },
    };
  }
}

async function requestListing(
  host: TenantHost,
  from: string,
  secret: string,
  request: object,
): Promise<unknown> {
  const link = new PeerLink({ host, localTenant: 'sys', incarnation: null });
  const credential = { kind: 'password', user: userOf(secret), password: secret } as const;
  const route = { addresses: addressesOf(from.replaceAll(',', ';')), tenant: 'sys', credential };
  const connection = await link.connect(route, roleEpoch(0), siteCallMs).catch((error: unknown) => {
    if (!isSurvivable(error)) throw error;
    if (error.code === 'OBS_PEER_ACCESS_DENIED')
      throw new ObError('OBS_SITE_CREDENTIAL_REFUSED', { address: from }, error);
    if (error.code !== 'OBS_PEER_NO_SUCH_TENANT') throw error;
    throw new ObError(
      'OBS_SITE_PAIRING_INVALID',
      { why: `the site at ${from} must be upgraded first` },
      error,
    );
  });
  try {
    return await connection.control(listOp, request, siteCallMs);
  } finally {
    connection.close();
  }
}

async function listArchive(host: TenantHost, location: string): Promise<RemoteTenant[]> {
  const store = await openHostStore(host, location, 'read', timing);
  try {
    return (await store.list(tenantsPrefix, { max: listingMax })).map(key => {
      const [name = '', incarnation = ''] = key.slice(tenantsPrefix.length).split('/').map(keyPartText);
      return { name, incarnation, role: null };
    });
  } finally {
    await store.close();
  }
}

/** Without an address and an epoch, this login has no effect on roles or fencing. Any response shows that the site is alive. */
async function isSourceSilent(
  host: TenantHost,
  { tenantId, name, incarnation }: TenantInfo,
): Promise<boolean> {
  try {
    const route = (await host.store.startState(tenantId)).restoreSource?.service ?? null;
    if (route === null) return false;
    const link = new PeerLink({ host, localTenant: name, incarnation }).unlisted();
    (await link.connect(route, roleEpoch(0), host.settings.probeMs)).close();
    return false;
  } catch (error) {
    if (!isSurvivable(error)) throw error;
    return isSilence(error);
  }
}
