/** Creates a primary with all its replicas at once, either empty or from a small upload. */
import type { Progress } from '../../api/tenant-types.ts';
import { isObError, isRetried, ObError } from '../../base/errors.ts';
import type { NodeId } from '../../base/scalars.ts';
import type { ReplicaSpec } from '../../replica/lifecycle/local-replicas.ts';
import type {
  CopyRequest,
  FinishOrder,
  ProtectOrder,
  SmallUpload,
} from '../../replica/creation/provisioner.ts';
import { newPrimaryRow } from '../../role/row.ts';
import { toLeader, toServer } from '../../rpc/call-table.ts';
import { acrossLeaderChanges } from '../../rpc/leader-changes.ts';
import type { StoredTenant } from '../../sys/sys-store.ts';
import { clusterCalls } from '../calls.ts';
import { localityText, parseLocality } from '../locality.ts';
import { transferLeader } from './leader-transfer.ts';
import type { TaskReplica } from './locality-core.ts';
import { type Assignment, creationWaves, placeReplicas, reachable } from './placement.ts';
import type { RootContext } from './root-context.ts';

export interface Place {
  readonly locality: string;
  readonly primaryZone: string;
}

/** What is known of a new tenant only once its first replica exists. */
export type Made = Pick<StoredTenant, 'incarnation' | 'pageBytes'>;

/** Creates all replicas that are possible now, with an empty log, and has their leader fill the tenant. */
export async function createPrimary(
  context: RootContext,
  record: StoredTenant,
  place: Place,
  content: Omit<FinishOrder, 'tenantId'>,
): Promise<Made> {
  const { options, rootState } = context;
  const { id: tenantId, name, incarnation, createTime, pageBytes } = record;
  const servers = rootState.seenServers(tenantId);
  const locality = reachable(parseLocality(place.locality), servers);
  const stream = { tenantId, ...place, locality: localityText(locality) };
  const replicas = await options.store.addStream(stream, placeReplicas(locality, servers, []));
  const row = newPrimaryRow({ tenant: name, incarnation, site: options.clusterId }, createTime);
  await options.tenants.insertRole(tenantId, row);
  options.reached(`role:${row.step}`);
  await rootState.refreshTenant(tenantId);
  await createReplicas(context, record, replicas);
  const leader = toLeader(options.leaders, tenantId, name);
  // Two new replicas may stand for election together, so the first leader can change without any fault.
  await acrossLeaderChanges(() => clusterCalls.ask(leader, 'tenant.finish', { tenantId, ...content }));
  return { incarnation, pageBytes };
}

/** Call before the tenant is published, so that no client's commit is acknowledged in a weaker mode (P5). */
export async function protectNew(
  { options }: RootContext,
  { id: tenantId, name }: StoredTenant,
  setting: ProtectOrder['setting'],
): Promise<void> {
  const leader = toLeader(options.leaders, tenantId, name);
  await acrossLeaderChanges(() => clusterCalls.ask(leader, 'tenant.protect', { tenantId, setting }));
}

/**
 * Returns the upload if its tenant can be created with all of `replicas`, which saves the membership changes.
 * They are asked first, because a copy also works beside a server whose death is not known yet.
 */
export async function takeSmallUpload(
  context: RootContext,
  tenant: StoredTenant,
  replicas: readonly Assignment[],
  { id, node }: Extract<CopyRequest, { kind: 'adopt' }>,
): Promise<SmallUpload | null> {
  const { options, rootState } = context;
  if (replicas.length === 1) return null;
  const looks = await Promise.allSettled(
    replicas.map(each =>
      clusterCalls.ask(toServer(options.calls, each.node), 'replica.look', { tenantId: tenant.id }),
    ),
  );
  const failed = looks.find(look => look.status === 'rejected');
  if (failed !== undefined)
    options.logger.warn(
      { tenant: tenant.name, error: String(failed.reason) },
      'a server did not respond, so the new tenant begins with one replica',
    );
  const holder = rootState.servers.find(({ nodeId }) => nodeId === node);
  if (holder === undefined || failed !== undefined) return null;
  return (await clusterCalls.ask(toServer(options.calls, holder.nodeId), 'upload.take', { id })).upload;
}

/** Throws OBS_ADOPT_REPLICAS if a server is lost meanwhile, or the leader keeps changing. */
export async function adoptSmall(
  context: RootContext,
  record: StoredTenant,
  place: Place,
  { pageBytes, ...content }: SmallUpload & Pick<FinishOrder, 'rootPassword' | 'foreignKeys'>,
  progress: Progress,
): Promise<Made> {
  try {
    const made = await createPrimary(context, { ...record, pageBytes }, place, {
      ...content,
      autoVacuum: false,
    });
    const pages = Buffer.byteLength(content.database, 'base64') / pageBytes;
    progress({
      step: 'write the log',
      site: '',
      state: 'done',
      detail: `${pages} of ${pages} pages`,
      ms: 0,
    });
    await leadFromBest(context, record);
    return made;
  } catch (error) {
    if (!isObError(error) || !isInterruption(error)) throw error;
    throw new ObError('OBS_ADOPT_REPLICAS', { tenant: record.name, why: error.message }, error);
  }
}

/**
 * Moves a new tenant's leader to its PRIMARY_ZONE before clients connect, if a slow server lost the first
 * election. If this fails, the leader moves by itself later.
 */
export async function leadFromBest(
  context: RootContext,
  tenant: Pick<StoredTenant, 'id' | 'name'>,
): Promise<void> {
  const { rootState, options } = context;
  const { id, name } = tenant;
  const full = rootState.replicasOf(id).filter(({ type }) => type === 'F');
  const able = rootState
    .seenServers(id)
    .filter(({ node, alive }) => alive && full.some(row => row.node === node));
  const first = Math.min(...able.map(({ priority }) => priority));
  const best = able.filter(({ priority }) => priority === first).map(({ node }) => node);
  const leader = options.leaders.leaderOf(id);
  const to = rootState.servers.find(({ nodeId }) => nodeId === best[0]);
  if (to === undefined || (leader !== null && best.includes(leader))) return;
  await context.attempt({ tenant: name }, () => transferLeader(context, tenant, to));
}

async function createReplicas(
  context: RootContext,
  tenant: StoredTenant,
  replicas: readonly TaskReplica[],
): Promise<void> {
  const { options, rootState } = context;
  const servers = rootState.seenServers(tenant.id);
  const priorityOf = (node: NodeId): number => servers.find(each => each.node === node)?.priority ?? 0;
  const { voters, waves } = creationWaves(replicas, priorityOf);
  const birth = {
    members: voters.map(({ node }) => node),
    learners: replicas.filter(({ type }) => type !== 'F').map(({ node }) => node),
  };
  const create = async ({ node, replicaId }: TaskReplica): Promise<void> => {
    const { blockBytes } = options;
    const spec: ReplicaSpec = { replicaId, tenant, blockBytes, priority: priorityOf(node), birth };
    await clusterCalls.ask(toServer(options.calls, node), 'replica.create', spec);
  };
  for (const wave of waves) await Promise.all(wave.map(create));
}

const isInterruption = (error: ObError): boolean =>
  isRetried(error, 'next-leader') ||
  error.code === 'OBS_CLUSTER_NO_LEADER' ||
  (error.kind === 'unavailable' && error.code.startsWith('OBS_NODE_'));
