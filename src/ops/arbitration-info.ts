/**
 * Arbitration status: combines the root service's record, each server's view of the arbiter, and the
 * arbiter's own state.
 */
import type { ArbitrationRecords, ArbitrationInfo } from '../api/cluster/cluster-types.ts';
import { isObError } from '../base/errors.ts';
import type { NodeId } from '../base/scalars.ts';
import { clusterCalls } from '../cluster/calls.ts';
import { reviveRecord } from '../codec/config-record.ts';
import { arbiterCalls } from '../rpc/arbiter-calls.ts';
import { toServer } from '../rpc/call-table.ts';
import type { NodeCalls } from '../rpc/node-calls.ts';

export async function gatherArbitration(
  calls: NodeCalls,
  records: ArbitrationRecords,
  servers: readonly NodeId[],
): Promise<ArbitrationInfo> {
  const { service } = records;
  if (service === null) return { ...records, servers: [], streams: [] };
  const [seen, streams] = await Promise.all([
    Promise.all(servers.map(node => howSeen(calls, node))),
    rememberedBy(calls, service.nodeId),
  ]);
  return { ...records, servers: seen.flat(), streams };
}

/** Asks one server how it sees the arbiter. Returns an empty list if the server is unreachable. */
async function howSeen(calls: NodeCalls, nodeId: NodeId): Promise<ArbitrationInfo['servers']> {
  const answer = await attempt(clusterCalls.ask(toServer(calls, nodeId), 'node.arbiter', {}));
  if (answer === null) return [];
  return [{ nodeId, status: answer.active ? 'ACTIVE' : 'INACTIVE' }];
}

async function rememberedBy(calls: NodeCalls, arbiter: NodeId): Promise<ArbitrationInfo['streams']> {
  const all: ArbitrationInfo['streams'][number][] = [];
  for (let after = 0; ;) {
    const answer = await attempt(arbiterCalls.ask(toServer(calls, arbiter), 'arbiter.streams', { after }));
    const streams = answer?.streams ?? [];
    for (const { key, image } of streams) {
      const config = image.config === null ? null : reviveRecord(image.config);
      all.push({
        ...key,
        proposalId: image.promised,
        configVersion: config?.version ?? { proposalId: 0, sequence: 0 },
        accessMode: config?.accessMode ?? null,
        members: config?.members ?? [],
        degraded: config?.degraded ?? [],
        arbiter: config?.arbiter ?? null,
      });
    }
    const last = streams.at(-1);
    if (last === undefined) return all;
    after = last.key.tenantId;
  }
}

async function attempt<Value>(call: Promise<Value>): Promise<Value | null> {
  try {
    return await call;
  } catch (error) {
    if (isObError(error)) return null;
    throw error;
  }
}
