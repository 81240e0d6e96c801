/** Derives the actions that an operator must take for the servers and replicas of a cluster. Pure. */
import { addressOf, failureOf, serverOf } from '../api/cluster/cluster-lookup.ts';
import type { ClusterInfo, ReplicaInfo } from '../api/cluster/cluster-types.ts';
import { creatingProblem, dormantProblem, type Problem, problemText } from '../api/status/problem.ts';
import { localityText, localityWithout, parseLocality } from '../cluster/locality.ts';

/** One line for each required action or change in progress. */
export const nextSteps = (cluster: ClusterInfo): string[] => clusterProblems(cluster).map(problemText);

export function clusterProblems(cluster: ClusterInfo): Problem[] {
  const steps: Problem[] = [];
  const add = (problem: string, nextStep: string | null = null): void =>
    void steps.push({ problem, nextStep });
  /** For the symptoms of a server that is down. */
  const addOutage = (problem: string, nextStep: string | null = null): void =>
    void steps.push({ problem, nextStep, ...(cluster.silent.length > 0 && { cause: 'server' }) });
  if (cluster.problem !== null)
    addOutage(`The root service is unreachable, so this status may be stale: ${cluster.problem}`);
  for (const { nodeId, address, status, stopTime } of cluster.servers) {
    // A server that responded is up, even if the root service has not noticed yet.
    if (status === 'INACTIVE' && cluster.silent.includes(nodeId))
      addOutage(
        `Server ${address} is unreachable`,
        `Start it; if its disk was lost, use an empty data directory and its replicas will be rebuilt. To remove it instead: obstandby cluster remove-server ${address}`,
      );
    if (status === 'DELETING')
      add(`Server ${address} is being removed`, 'To see the progress: obstandby tenant jobs');
    else if (stopTime !== null)
      add(
        `Server ${address} is stopped and hosts no leaders`,
        `To return it to service: obstandby cluster start-server ${address}`,
      );
  }
  const leases = cluster.servers.filter(({ leaseMs }) => (leaseMs ?? null) !== null);
  if (new Set(leases.map(({ leaseMs }) => leaseMs)).size > 1)
    add(
      `palf.leaseMs differs between servers (${leases.map(({ address, leaseMs }) => `${address}: ${leaseMs}`).join(', ')})`,
      'Set the same value in every configuration and restart the servers one at a time.',
    );
  const dormant = cluster.replicas.filter(replica => replica.dormant === true).length;
  // Without a majority, they stay dormant until the servers return.
  const addDormant = 2 * cluster.silent.length >= cluster.servers.length ? addOutage : add;
  if (dormant > 0)
    addDormant(
      `${dormantProblem}: ${dormant}`,
      'Each starts on its first request, or in its turn. Wait for them before you stop a server.',
    );
  const reported = Map.groupBy(cluster.replicas, ({ tenantId }) => tenantId);
  for (const tenant of cluster.tenants) {
    const { tenantId, name, previousLocality, locality, replicas } = tenant;
    if (previousLocality !== null)
      add(
        `${name} is changing locality from ${previousLocality} to ${locality}; see obstandby tenant jobs`,
        `To cancel: obstandby tenant alter ${name} --locality '${previousLocality}'`,
      );
    const present = reported.get(tenantId) ?? [];
    const degraded = present.find(({ role }) => role === 'LEADER')?.degraded ?? [];
    if (degraded.length > 0)
      addOutage(
        `${name} is running without ${degraded.map(nodeId => addressOf(cluster, nodeId)).join(', ')} (degraded)`,
        'Bring the server back and its replica is upgraded automatically. Until then, new commits are stored only on the remaining replicas.',
      );
    // If every replica has failed to open, the tenant's own status reports that failure. The problems below
    // only repeat it, so they are marked with it as their cause.
    const hasFailed = replicas.length > 0 && present.filter(failureOf).length >= replicas.length;
    const marked = (problem: Problem): Problem => (hasFailed ? { ...problem, cause: 'replica' } : problem);
    steps.push(
      ...lostSteps(cluster, tenant, present).map(marked),
      ...columnstoreSteps(cluster, name, present),
    );
    if (present.some(({ role }) => role === 'LEADER')) continue;
    const full = replicas.filter(({ type }) => type === 'FULL').map(({ nodeId }) => nodeId);
    const open = new Set(present.filter(replica => failureOf(replica) === null).map(({ nodeId }) => nodeId));
    const gone = full.filter(nodeId => !open.has(nodeId));
    const down = gone.filter(nodeId => cluster.silent.includes(nodeId));
    const start =
      down.length === 0 ? '' : `start ${down.map(nodeId => addressOf(cluster, nodeId)).join(', ')}; `;
    const noMajority = `${name} has no leader: ${start}a majority of its full replicas must be running`;
    if (tenant.status === 'DROPPING' && down.length === 0) continue;
    if (tenant.status === 'CREATING' && down.length === 0) add(`${name} ${creatingProblem}`);
    else if (tenant.status === 'NORMAL' && replicas.length === 0)
      add(`${name} has no replica left`, noReplicaStep(name));
    else if (hasFailed) steps.push(marked({ problem: noMajority, nextStep: null }));
    else if (gone.length * 2 >= full.length) addOutage(noMajority);
    else if (!present.some(replica => replica.dormant === true || replica.waking === true))
      addOutage(`${name} has no leader: an election is in progress`);
  }
  return steps;
}

/**
 * The next step for a tenant that has lost all its replicas. The tenant keeps its name until it is dropped,
 * so the operator must drop it before a restore or a new standby can use that name.
 */
export const noReplicaStep = (name: string): string =>
  `If another site has a standby, run obstandby failover ${name} --force there. Free its name here: obstandby tenant drop ${name} --force. ` +
  `If it has no standby, then take it from its archive: obstandby tenant undrop ${name}`;

function columnstoreSteps(cluster: ClusterInfo, name: string, present: readonly ReplicaInfo[]): Problem[] {
  return present.flatMap(({ nodeId, columnstore }): Problem[] => {
    if (columnstore === undefined) return [];
    const store = `the columnstore on ${addressOf(cluster, nodeId)}`;
    if (columnstore.problem !== null)
      return [{ problem: `${name} cannot use ${store}: ${columnstore.problem}`, nextStep: null }];
    return columnstore.unavailable.map(({ table, why }) => ({
      problem: `${name}: table ${JSON.stringify(table)} is unavailable in ${store}: ${why}`,
      nextStep: 'Correct that on the primary.',
    }));
  });
}

/** Replicas that stay down until an operator acts. They reduce fault tolerance even if there is a leader. */
function lostSteps(
  cluster: ClusterInfo,
  tenant: ClusterInfo['tenants'][number],
  present: readonly ReplicaInfo[],
): Problem[] {
  const { name, status, previousLocality, replicas } = tenant;
  const isLed = present.some(({ role }) => role === 'LEADER');
  // During a change, a root service task creates or removes the replicas.
  const isMoving =
    status !== 'NORMAL' ||
    previousLocality !== null ||
    replicas.some(({ nodeId }) => serverOf(cluster, nodeId)?.status === 'DELETING');
  return replicas.flatMap(place => {
    const { nodeId } = place;
    const address = addressOf(cluster, nodeId);
    const rebuild =
      isLed && !isMoving ? `. To rebuild the replica: ${rebuildStep(cluster, tenant, place)}` : '';
    const replica = present.find(each => each.nodeId === nodeId);
    if (replica === undefined)
      return isMoving || cluster.silent.includes(nodeId)
        ? []
        : [
            {
              problem: `${name} is missing its replica on ${address}`,
              nextStep: `Unless that server has just started, check its log for the cause${rebuild}`,
            },
          ];
    if (replica.damage !== undefined)
      return [
        {
          problem: `${name} is damaged on ${address}: ${replica.damage.message}`,
          nextStep: replica.damage.hint,
        },
      ];
    const failure = failureOf(replica);
    if (failure === null) return [];
    const { message, hint } = failure;
    return [
      {
        problem: `${name} failed to open on ${address}: ${message}`,
        nextStep: `${hint.replace(/\.$/, '')}${rebuild}`,
      },
    ];
  });
}

/** The steps that rebuild a replica from the others. */
export function rebuildStep(
  cluster: ClusterInfo,
  { name, locality, arbitration }: ClusterInfo['tenants'][number],
  { nodeId, type, columnstore }: ClusterInfo['tenants'][number]['replicas'][number],
): string {
  // With arbitration, full replicas cannot be removed, or changed while one of them is degraded.
  if (arbitration !== 'DISABLED')
    return 'start that server with an empty data directory, if no tenant has its only replica there';
  const zone = serverOf(cluster, nodeId)?.zone ?? '';
  const without = localityWithout(
    parseLocality(locality),
    type === 'FULL' ? 'F' : columnstore ? 'C' : 'R',
    zone,
  );
  return [localityText(without), locality]
    .map(text => `obstandby tenant alter ${name} --locality '${text}'`)
    .join('; then ');
}
