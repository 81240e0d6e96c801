/** Serves the root service's calls to the server of a tenant. */
import { ObError } from '../base/errors.ts';
import { clusterCalls } from '../cluster/calls.ts';
import { ledReplica, type NodeAgentOptions } from '../cluster/node-agent.ts';
import type { Provisioner } from '../replica/creation/provisioner.ts';
import type { Reinstater } from '../replica/rejoin/reinstater.ts';
import type { NodeCalls } from '../rpc/node-calls.ts';
import type { EventLog } from './events/event-log.ts';
import type { LocalOperations } from './router.ts';
import type { WhileAwake } from './while-awake.ts';

export function serveTenantCalls(
  server: NodeAgentOptions & { readonly works: Provisioner; readonly local: LocalOperations },
): void {
  const { calls, works, local } = server;
  clusterCalls.serve(calls, {
    'tenant.info': ({ tenantId }) => {
      ledReplica(server, tenantId);
      const info = local.tenantInfo(tenantId, true);
      if (info === undefined) throw new ObError('OBS_SERVER_NO_SUCH_TENANT', { tenant: tenantId });
      return info;
    },
    'tenant.wake': ({ tenantId, stage }) => local.whileAwake(tenantId, stage, async () => ({})),
    'tenant.finish': order => {
      ledReplica(server, order.tenantId);
      return works.finish(order);
    },
    'tenant.protect': order => {
      ledReplica(server, order.tenantId);
      return works.protect(order);
    },
    'tenant.copy': ({ record, replicaId, request }, progress) =>
      works.copy(record, replicaId, request, progress),
    'upload.take': async ({ id }) => ({ upload: await works.takeSmallUpload(id) }),
  });
}

export function serveRejoinCalls(
  calls: NodeCalls,
  reinstater: Reinstater,
  whileAwake: WhileAwake,
  events: Pick<EventLog, 'record'>,
): void {
  clusterCalls.serve(calls, {
    'tenant.reinstate': ({ tenantId, planOnly, source }) =>
      whileAwake(tenantId, 'following', tenant => reinstater.begin(tenant, planOnly, source)),
    'tenant.rewind': async ({ tenantId, source, ...order }, progress) => {
      const response = await whileAwake(tenantId, 'leading', tenant =>
        reinstater.rewind(tenant, order, source, progress),
      );
      const { differences = [], ...saved } = { ...response.outcome.saved };
      const detail = { ...saved, notRestored: differences.length };
      events.record({ module: 'ROLE', event: 'DIVERGED_DATA_SAVED', tenant: order.record.name, detail });
      return response;
    },
  });
}
