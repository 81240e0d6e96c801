/**
 * Probes for supervisors and load balancers. They need no token. All but `/caught-up` look only at this
 * server, so they respond while the rest of the cluster does not. An unknown tenant gets the same 503 as any
 * other that is not served here.
 */
import type { FastifyInstance } from 'fastify';
import type { ServerOperations } from '../api/operations.ts';
import type { Clock } from '../platform/clock.ts';
import type { ColdReports } from '../replica/host.ts';
import type { TenantRegistry } from '../replica/lifecycle/tenant-registry.ts';
import { replicasBehind } from './caught-up.ts';
import { openRoute } from './http-admission.ts';

/**
 * `/caught-up` surveys the whole cluster, and needs no token. To limit the load that callers can cause, they
 * all share one survey while it runs, and for this long after it has ended.
 */
const surveyKeepMs = 1_000;

/** `primary`: accepts writes now. `replica`: serves reads only, as a follower or a standby. */
export type ServingRole = 'primary' | 'replica';

export interface ProbeBackend {
  /** WAITING: not part of a cluster yet. STARTING: in a cluster, and opening its replicas. */
  readonly state: 'SERVING' | 'WAITING' | 'STARTING';
  readonly operations: Pick<ServerOperations, 'cluster'>;
  readonly tenantsNotOpen: () => number;
  /** Returns null if the tenant is not served here. Absent until the server is serving. */
  readonly servingRole?: (tenant: string) => ServingRole | null;
  readonly isDiskHung?: () => boolean;
}

export function addProbes(app: FastifyInstance, backend: () => ProbeBackend, clock: Clock): void {
  app.get('/health', () => {
    const { state, tenantsNotOpen } = backend();
    return { ok: true, state, tenantsNotOpen: tenantsNotOpen() };
  });
  app.get('/ready', (_request, reply) => {
    const { state, isDiskHung } = backend();
    const ok = state === 'SERVING' && isDiskHung?.() !== true;
    return reply.code(ok ? 200 : 503).send({ ok, state });
  });
  let survey: Promise<number | null> = Promise.resolve(null);
  let staleAt = Number.NEGATIVE_INFINITY;
  app.get('/caught-up', async (_request, reply) => {
    const { state, operations } = backend();
    if (state === 'SERVING' && clock.now() >= staleAt) {
      staleAt = Number.POSITIVE_INFINITY;
      survey = operations
        .cluster()
        .then(cluster => (cluster.problem === null ? replicasBehind(cluster) : null))
        .finally(() => (staleAt = clock.now() + surveyKeepMs));
    }
    const behind = await survey;
    return reply.code(behind === 0 ? 200 : 503).send({ ok: behind === 0, state, replicasBehind: behind });
  });
  for (const role of ['primary', 'replica'] as const)
    app.route<{ Params: { name: string } }>({
      ...openRoute,
      // HAProxy checks with OPTIONS by default.
      method: ['GET', 'OPTIONS'],
      url: `/tenants/:name/${role}`,
      handler: (request, reply) => {
        const ok = backend().servingRole?.(request.params.name) === role;
        return reply.code(ok ? 200 : 503).send({ ok });
      },
    });
}

/** Null while the replica is dormant, closed, fenced or being rebuilt, and while its disk is stuck. */
export function servingRole(registry: TenantRegistry, name: string, cold?: ColdReports): ServingRole | null {
  const id = registry.replica(name)?.id;
  const coldState = id === undefined ? undefined : cold?.state(id, true);
  // A cold tenant wakes when its first client arrives, so the probe reports it as served without waking it.
  if (coldState?.kind === 'following') return 'replica';
  if (coldState !== undefined) {
    const { role, writesRefused, awaited } = coldState.report;
    return role === 'PRIMARY' && (writesRefused === null || awaited?.isPending === true)
      ? 'primary'
      : 'replica';
  }
  // A load balancer sends no client until this probe passes, so the probe itself must ask a dormant replica
  // to open. A load balancer may probe every tenant, so the request has a lower priority than a client's.
  registry.want(name, 'peer');
  const tenant = registry.find(name);
  if (tenant === undefined || !tenant.replica.hasEngine || tenant.replica.problem !== null) return null;
  // A fenced old primary may hold transactions that the new primary lacks, so it must not get readers either.
  // Only the tenant's leader knows that it is fenced.
  if ((tenant.leadership?.role.view().row.fenced ?? null) !== null) return null;
  const { isActive, isStuck } = tenant.log.state();
  if (isStuck) return null;
  // A leader that has lost its lease is not active.
  return tenant.leadership?.serves === true && isActive ? 'primary' : 'replica';
}
