/** A server's entry points for `verify`: the operation, and requests from other servers and sites. */
import type { Progress } from '../../api/tenant-types.ts';
import type { Verification } from '../../api/verify-types.ts';
import { ObError } from '../../base/errors.ts';
import type { TenantId } from '../../base/scalars.ts';
import { parseBody } from '../../rpc/node-body.ts';
import type { PeerTenant } from '../../standby/network/peer-tenant.ts';
import type { TenantHost } from '../host.ts';
import type { TenantLeader } from '../leader/tenant-leader.ts';
import type { TenantReplica } from '../tenant-replica.ts';
import type { UserTenant } from '../user-tenant.ts';
import { type VerifyOptions, verifyTenant } from './coordinator.ts';
import { type ReplicaRequest, siteRequest, verifySiteOp } from './messages.ts';
import { RangeHasher } from './range-hasher.ts';
import { VerifySite } from './site.ts';

export class Verifier {
  readonly #host: TenantHost;
  readonly #hasher: RangeHasher;

  constructor(host: TenantHost) {
    this.#host = host;
    this.#hasher = new RangeHasher(host.clock);
  }

  /** Throws OBS_TENANT_NOT_LEADER unless this server leads the tenant. */
  async verify(tenant: UserTenant, options: VerifyOptions, progress: Progress): Promise<Verification> {
    const local = { host: this.#host, replica: tenant.replica, leader: tenant.lead(), hasher: this.#hasher };
    return verifyTenant(local, options, progress);
  }

  async serveReplica(
    find: (id: TenantId) => TenantReplica | undefined,
    { tenantId, step }: ReplicaRequest,
  ): Promise<unknown> {
    const replica = find(tenantId);
    if (replica === undefined)
      throw new ObError('OBS_TENANT_NOT_OPEN', { tenant: tenantId, state: 'not open on this server' });
    return this.#hasher.run(replica, step);
  }

  /** The leader's tenant for other sites, plus `verifySiteOp`, which needs the role change privilege. */
  peerTenant(replica: TenantReplica, leader: TenantLeader): PeerTenant {
    const host = this.#host;
    const tenant = leader.peerTenant();
    return {
      ...tenant,
      control: async (op, body, peer) => {
        if (op !== verifySiteOp) return tenant.control(op, body, peer);
        if (!(await host.mayChangeRoles(replica.engine, peer.user)))
          throw new ObError('OBS_PEER_NOT_PRIVILEGED', { user: peer.user, tenant: tenant.name, op });
        const site = new VerifySite({ host, replica, leader, hasher: this.#hasher });
        return site.request(parseBody(siteRequest, body));
      },
    };
  }

  close(): void {
    this.#hasher.close();
  }
}
