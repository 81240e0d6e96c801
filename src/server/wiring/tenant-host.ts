/**
 * Builds the host that a server gives to its replicas. Replicas call the services, and the services are built
 * on the replicas. That cycle is broken here: the host is created first, and finds a service at each call.
 */
import type { NodeId } from '../../base/scalars.ts';
import { TaskLimiter } from '../../base/task-limiter.ts';
import { catalogueCalls } from '../../ops/catalogue/call-handlers.ts';
import { roleEvents } from '../../ops/events/role-events.ts';
import { DurableEnds } from '../../logstream/durable-ends.ts';
import type { LeaseCeiling } from '../../logstream/lease-ceiling.ts';
import { streamServices } from '../../logstream/stream-services.ts';
import { ClosedEndRequests } from '../../replica/follower/follower-scns.ts';
import { SourceContacts } from '../../replica/sites/source-contacts.ts';
import type { ClusterPorts, TenantHost } from '../../replica/host.ts';
import { FailureLog } from '../../platform/failure-log.ts';
import { RetryQueue } from '../../replica/leader/retry-queue.ts';
import { returnsAtOnceMax, takeoversAtOnceMax } from '../../replica/limits.ts';
import { PollScheduler } from '../../replica/follower/poll-scheduler.ts';
import { Pressure } from '../../replica/pressure.ts';
import { ArchiveIds } from '../../replica/sites/archive-ids.ts';
import { FailedStores } from '../../replica/sites/failed-stores.ts';
import { SiteLease } from '../../replica/sites/site-lease.ts';
import { SiteSightings } from '../../replica/sites/site-sightings.ts';
import { type Route, toRoot } from '../../rpc/call-table.ts';
import type { NodeLinks } from '../../rpc/node-links.ts';
import { LoginLimiter } from '../../standby/network/login-limiter.ts';
import { SiteMoves } from '../../standby/site-moves.ts';
import { sysClient } from '../../sys/sys-client.ts';
import { SpaceLedger } from '../../tenant/space/ledger.ts';
import type { TenantComponents, TenantComponentsOptions } from './tenants.ts';

/** None exists yet when the host is created. */
type Components = Pick<TenantComponents, 'cold' | 'control' | 'events' | 'groups' | 'registry' | 'replicas'>;

/** How long one call to the root service looks for its leader before its caller looks again. */
const sysFindMs = 1_000;

export function createHost(
  parts: Components,
  options: TenantComponentsOptions,
  ceiling: LeaseCeiling,
): TenantHost {
  const { config, directory, settings, cluster } = options;
  const { nodeId: self, siteId } = directory;
  const askRoot: Route<'root'> = (name, body, limits) =>
    toRoot(parts.control.node.leaders)(name, body, {
      ...limits,
      findMs: Math.min(limits.timeoutMs, sysFindMs),
    });
  const pressure = new Pressure(options.host.clock, options.host.load);
  const store = sysClient({
    delays: pressure.sysCalls,
    urgencyOf: id => parts.registry.replica(id)?.urgency,
    local: () => parts.replicas.sys?.store ?? null,
    remote: askRoot,
    clock: options.host.clock,
    onRoleRow: (before, after) => {
      for (const event of roleEvents(before, after, options.host.clock.wall())) parts.events.record(event);
    },
  });
  return {
    ...options.host,
    siteLease: new SiteLease({ ...options.host, askRoot }),
    catalogue: catalogueCalls(askRoot),
    sightings: new SiteSightings(options.host.clock, askRoot),
    groups: () => parts.groups,
    cold: () => parts.cold.local,
    dataDirectory: config.dataDirectory,
    space: new SpaceLedger(options.host.clock, () => options.host.disk.freeBytes(config.dataDirectory)),
    takeovers: new TaskLimiter(takeoversAtOnceMax),
    returns: new TaskLimiter(returnsAtOnceMax),
    forkCopies: new TaskLimiter(1),
    checkLogins: new LoginLimiter(),
    siteMoves: new SiteMoves(),
    roleRetries: new RetryQueue(options.host.clock),
    roleFailures: new FailureLog(options.host, 'role manager'),
    settings,
    self,
    siteId,
    cluster: cluster === null ? null : clusterPorts(parts, options, cluster.links, ceiling),
    durableEnds: new DurableEnds({ ...options.host, dataDirectory: config.dataDirectory }),
    sourceContacts: new SourceContacts({ ...options.host, dataDirectory: config.dataDirectory }),
    store,
    pressure,
    archiveIds: new ArchiveIds({ ...options.host, store }),
    failedStores: new FailedStores({ ...options.host, store }),
  };
}

function clusterPorts(
  parts: Components,
  { config, host, lockedAt }: TenantComponentsOptions,
  links: NodeLinks,
  ceiling: LeaseCeiling,
): ClusterPorts {
  const { leaseMs, renewMs, canvassMs, quiescence } = config.palf;
  const { clock, logger, random } = host;
  const quiesceAfterMs = quiescence === 'on' ? leaseMs : null;
  const timing = { leaseMs, renewMs, canvassMs, quiesceAfterMs };
  const isConnected = (node: NodeId): boolean => links.connected(node);
  return {
    links,
    timing,
    isConnected,
    services: streamServices({
      clock,
      net: links,
      isConnected,
      boot: random.uuid(),
      ceiling,
      timing,
      logger,
    }),
    lastClose: { at: lockedAt },
    polls: new PollScheduler(clock),
    closedEnds: new ClosedEndRequests(links, clock),
    endpointsOf: node => parts.control.node.endpointsOf(node),
    replicasOf: name => parts.control.node.replicasOf(name),
  };
}
