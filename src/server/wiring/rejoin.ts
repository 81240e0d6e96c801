/** Wires the root service's orders to `reinstate`, and its results and those of drills to the event log. */
import { z } from 'zod';
import type { EventLog } from '../../ops/events/event-log.ts';
import type { TenantHandlers } from '../../ops/tenant-handlers.ts';
import type { TenantHost } from '../../replica/host.ts';
import { Reinstater, reinstateOrderSchema, rewindOrderSchema } from '../../replica/rejoin/reinstater.ts';
import type { TenantRegistry } from '../../replica/lifecycle/tenant-registry.ts';
import { decryptJson } from '../../rpc/encrypted-json.ts';
import { parseBody } from '../../rpc/node-body.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import type { SecretBox } from '../../rpc/secret-box.ts';

interface Components {
  readonly host: TenantHost;
  readonly registry: TenantRegistry;
  readonly local: TenantHandlers;
  readonly events: EventLog;
  readonly box: SecretBox;
}

const sealedSource = z.object({ source: z.string() });

export function composeRejoin(
  { host, registry, local: { drills, whileAwake }, events, box }: Components,
  calls: NodeCalls,
): { removeLeftovers(): Promise<unknown>; close(): Promise<unknown> } {
  const reinstater = new Reinstater(host, registry);
  const sourceOf = (sealed: string): string =>
    parseBody(sealedSource, decryptJson(box, 'root order', sealed)).source;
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
    const detail = { ...response.outcome.saved };
    events.record({ module: 'ROLE', event: 'DIVERGED_DATA_SAVED', tenant: order.record.name, detail });
    return response;
  });
  drills.onFinished = (tenant, { firstWriteMs, atRisk, checks }) =>
    events.record({
      module: 'DRILL',
      event: checks.every(({ passed }) => passed) ? 'PASSED' : 'FAILED',
      tenant,
      detail: { firstWriteMs, atRiskBytes: atRisk?.bytes ?? null, atRiskMs: atRisk?.ms ?? null },
    });
  const scratches = [reinstater.scratch, drills.scratch];
  return {
    removeLeftovers: () => Promise.all(scratches.map(scratch => scratch.removeLeftovers())),
    close: () => Promise.all(scratches.map(scratch => scratch.close())),
  };
}
