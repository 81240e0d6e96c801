/** Wires `reinstate` and the repair of a site's only replica, and records their results and a drill's. */
import { z } from 'zod';
import type { TenantId } from '../../base/scalars.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import type { ColdView } from '../../replica/cold/view.ts';
import { Repairer } from '../../replica/repair/repairer.ts';
import type { EventLog } from '../../ops/events/event-log.ts';
import type { TenantHandlers } from '../../ops/tenant-handlers.ts';
import type { TenantHost } from '../../replica/host.ts';
import { Reinstater, reinstateOrderSchema, rewindOrderSchema } from '../../replica/rejoin/reinstater.ts';
import type { TenantRegistry } from '../../replica/lifecycle/tenant-registry.ts';
import { decryptJson } from '../../rpc/encrypted-json.ts';
import { parseBody } from '../../rpc/node-body.ts';
import type { SecretBox } from '../../rpc/secret-box.ts';
import type { Service } from './services.ts';

interface Components {
  readonly host: TenantHost;
  readonly registry: TenantRegistry;
  readonly local: TenantHandlers;
  readonly events: EventLog;
  readonly box: SecretBox;
  readonly control: { readonly node: ClusterNode };
  readonly cold: { readonly view: ColdView };
}

const sealedSource = z.object({ source: z.string() });

export function composeRejoin({
  host,
  registry,
  local: { drills, whileAwake },
  events,
  box,
  control,
  cold,
}: Components): Service & { removeLeftovers(): Promise<unknown>; start(): void } {
  const reinstater = new Reinstater(host, registry);
  const sourceOf = (sealed: string): string =>
    parseBody(sealedSource, decryptJson(box, 'root order', sealed)).source;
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
    registerCalls(calls) {
      calls.onRequest('tenant.reinstate', body => {
        const order = parseBody(reinstateOrderSchema, body);
        return whileAwake(order.tenantId, 'following', tenant =>
          reinstater.begin(tenant, order.planOnly, sourceOf(order.sealed)),
        );
      });
      calls.onRequest('tenant.rewind', async (body, _from, progress) => {
        const order = parseBody(rewindOrderSchema, body);
        const response = await whileAwake(order.tenantId, 'leading', tenant =>
          reinstater.rewind(tenant, order, sourceOf(order.sealed), progress),
        );
        const { differences = [], ...saved } = { ...response.outcome.saved };
        const detail = { ...saved, notRestored: differences.length };
        events.record({ module: 'ROLE', event: 'DIVERGED_DATA_SAVED', tenant: order.record.name, detail });
        return response;
      });
    },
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
