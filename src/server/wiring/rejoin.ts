/** Wires `reinstate` and the repair of a site's only replica, and records their results and a drill's. */
import type { TenantId } from '../../base/scalars.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import { serveRejoinCalls } from '../../ops/call-handlers.ts';
import type { ColdView } from '../../replica/cold/view.ts';
import { Repairer } from '../../replica/repair/repairer.ts';
import type { EventLog } from '../../ops/events/event-log.ts';
import type { TenantHandlers } from '../../ops/tenant-handlers.ts';
import type { TenantHost } from '../../replica/host.ts';
import { Reinstater } from '../../replica/rejoin/reinstater.ts';
import type { TenantRegistry } from '../../replica/lifecycle/tenant-registry.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import type { Service } from './services.ts';

interface Components {
  readonly host: TenantHost;
  readonly registry: TenantRegistry;
  readonly local: TenantHandlers;
  readonly events: EventLog;
  readonly control: { readonly node: ClusterNode };
  readonly cold: { readonly view: ColdView };
}

export function composeRejoin(
  { host, registry, local: { drills, whileAwake }, events, control, cold }: Components,
  calls: NodeCalls,
): Service & { removeLeftovers(): Promise<unknown>; start(): void } {
  const reinstater = new Reinstater(host, registry);
  serveRejoinCalls(calls, reinstater, whileAwake, events);
  drills.onFinished = (tenant, { firstWriteMs, atRisk, checks }) =>
    events.record({
      module: 'DRILL',
      event: checks.every(({ passed }) => passed) ? 'PASSED' : 'FAILED',
      tenant,
      detail: { firstWriteMs, atRiskBytes: atRisk?.bytes ?? null, atRiskMs: atRisk?.ms ?? null },
    });
  const repairer = new Repairer({
    host,
    registry,
    soleReplicas: () => soleReplicas(control.node, host),
    coldEnd: async id => {
      await cold.view.refresh();
      const entry = cold.view.entries.get(id);
      return entry === undefined || entry.isPending === true ? null : entry.end;
    },
    onRepaired: (tenant, detail) =>
      events.record({ module: 'SERVER', event: 'REPLICA_REPAIRED', tenant, detail }),
  });
  const scratches = [reinstater.scratch, drills.scratch, repairer.scratch];
  return {
    removeLeftovers: () => Promise.all(scratches.map(scratch => scratch.removeLeftovers())),
    start: () => repairer.start(),
    stop: () => Promise.all([reinstater.scratch, drills.scratch, repairer].map(each => each.close())),
  };
}

async function soleReplicas(node: ClusterNode, { self }: TenantHost): Promise<Map<TenantId, number> | null> {
  const topology = await node.freshTopology();
  if (topology === null || node.problem !== null) return null;
  return new Map(
    topology.tenants.flatMap(({ tenantId, status, previousLocality, replicas: [only, other] }) =>
      status === 'NORMAL' && previousLocality === null && only?.node === self && other === undefined
        ? [[tenantId, only.replicaId]]
        : [],
    ),
  );
}
