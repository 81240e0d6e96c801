/**
 * Creates a cluster from waiting servers in two phases: all servers prepare one plan, this server decides,
 * and then each becomes a member, this one last. After an interruption at any point, the same command on any
 * of the servers resumes the bootstrap.
 *
 * A plan that was only prepared is replaced by a new one. Must never decide before every server has prepared,
 * or replace a plan that one of them has decided on.
 */
import { netAddress } from '../../base/address.ts';
import { isObError, ObError } from '../../base/errors.ts';
import type { StepReport } from '../../role/steps.ts';
import type { Route } from '../../rpc/call-table.ts';
import { clusterCalls } from '../calls.ts';
import {
  addressesOf,
  chooseSysNodes,
  type JoinPlan,
  type JoinState,
  type ServerDescription,
  sameAddresses,
} from './join-plan.ts';
import type { WaitingServer } from './waiting-server.ts';

export interface BootstrapOptions {
  /** This server, which takes part in the bootstrap. */
  readonly self: WaitingServer;
  readonly addresses: readonly string[];
  /** Sends a request to another server. After an `unavailable` error it may still have been executed. */
  readonly ask: (address: string, op: string, body: unknown) => Promise<unknown>;
  readonly newPlanId: () => string;
  /** Encrypts this server's key for the plan. */
  readonly sealKey: (planId: string) => string;
  readonly progress: (report: StepReport) => void;
}

export interface BootstrapOutcome {
  readonly clusterId: string;
  readonly servers: readonly string[];
  /** The servers that were not reached after the decision. They become members when they return. */
  readonly missing: readonly string[];
}

/** Throws OBS_CLUSTER_*, OBS_NODE_SECRET. */
export async function bootstrapCluster(options: BootstrapOptions): Promise<BootstrapOutcome> {
  const { self, progress } = options;
  const addresses = checkList(options.addresses, self.address);
  const own = (await self.describe()).clusterId;
  if (own !== null) throw new ObError('OBS_CLUSTER_BOOTSTRAPPED', { cluster: own });
  await abandonOther(options, addresses);

  const described = await Promise.all(addresses.map(address => describe(options, address)));
  const found = described.flatMap(answer => (isObError(answer) ? [] : [answer]));
  const joins = found.flatMap(({ join }) => (join === null ? [] : [join]));
  const clusters = new Set(found.flatMap(({ clusterId }) => (clusterId === null ? [] : [clusterId])));
  const decided = decidedPlan(joins, clusters, addresses);
  for (const answer of described) {
    // After the decision, an unreachable server does not block the others.
    if (isObError(answer) && (decided === null || answer.kind !== 'unavailable')) throw answer;
    if (!isObError(answer)) check(answer, decided, addresses);
  }
  if (decided === null) checkAlike(found);
  const plan = decided ?? newPlan(options, found);
  const reached = found.map(({ address }) => address);
  const others = reached.filter(address => address !== self.address);
  const tell = (step: string, detail: string): void =>
    progress({ step, site: '', state: 'done', detail, ms: 0 });

  const prepare = (address: string): Promise<unknown> =>
    clusterCalls.ask(to(options, address), 'join.prepare', plan);
  await Promise.all([...others.map(prepare), self.prepare(plan)]);
  tell('prepare', `${reached.length} servers, sys tenant on ${plan.sysNodes.length} of them`);
  await self.decide(plan.planId);
  const body = { planId: plan.planId };
  await Promise.all(others.map(address => clusterCalls.ask(to(options, address), 'join.commit', body)));
  await self.commit(plan.planId);
  tell('commit', `cluster ${plan.planId}`);
  const missing = addresses.filter(address => !reached.includes(address));
  return { clusterId: plan.planId, servers: addresses, missing };
}

function checkList(given: readonly string[], self: string): readonly string[] {
  const addresses = given.map(address => address.trim());
  const wrong = (why: string): ObError => new ObError('OBS_CLUSTER_SERVER_LIST', { why });
  for (const address of addresses) netAddress(address);
  const double = addresses.find((address, index) => addresses.indexOf(address) !== index);
  if (double !== undefined) throw wrong(`'${double}' is listed twice`);
  if (!addresses.includes(self)) throw wrong(`this server, ${self}, is not listed`);
  return addresses;
}

/** Abandons this server's plan for a different server list, if no server can have decided on it. */
async function abandonOther(options: BootstrapOptions, addresses: readonly string[]): Promise<void> {
  const { self } = options;
  const { state } = self;
  if (state === null || sameAddresses(addressesOf(state.plan), addresses)) return;
  await self.abandon(state.plan.planId);
  for (const address of addressesOf(state.plan)) {
    if (address === self.address) continue;
    // A server that misses this refuses other plans until its directory is emptied.
    await clusterCalls
      .ask(to(options, address), 'join.abandon', { planId: state.plan.planId })
      .catch(() => {});
  }
}

async function describe(options: BootstrapOptions, address: string): Promise<ServerDescription | ObError> {
  if (address === options.self.address) return options.self.describe();
  try {
    return await clusterCalls.ask(to(options, address), 'join.describe', {});
  } catch (error) {
    if (isObError(error)) return error;
    throw error;
  }
}

function to({ ask }: BootstrapOptions, address: string): Route<'server'> {
  return async (name, body) => {
    try {
      return await ask(address, name, body);
    } catch (error) {
      if (!isObError(error) || error.kind !== 'unavailable') throw error;
      throw new ObError('OBS_CLUSTER_SERVER_UNREACHABLE', { address, why: error.message }, error);
    }
  };
}

/** Returns the plan that a server has decided on, or whose cluster a server has already joined. */
function decidedPlan(
  joins: readonly JoinState[],
  clusters: ReadonlySet<string>,
  addresses: readonly string[],
): JoinPlan | null {
  const decided = joins.find(
    ({ plan, phase }) =>
      (phase === 'committing' || clusters.has(plan.planId)) && sameAddresses(addressesOf(plan), addresses),
  );
  return decided?.plan ?? null;
}

function check(server: ServerDescription, decided: JoinPlan | null, addresses: readonly string[]): void {
  const { address, clusterId, contents, join } = server;
  if (!addresses.includes(address))
    throw new ObError('OBS_CLUSTER_SERVER_LIST', {
      why: `a listed server advertises itself as ${address} (cluster.advertise, or cluster.host:cluster.port)`,
    });
  if (clusterId !== null && clusterId !== decided?.planId)
    throw new ObError('OBS_CLUSTER_SERVER_OTHER_CLUSTER', { address, cluster: clusterId });
  if (contents !== null) throw new ObError('OBS_CLUSTER_SERVER_NOT_EMPTY', { address, what: contents });
  if (join !== null && !sameAddresses(addressesOf(join.plan), addresses))
    throw new ObError('OBS_CLUSTER_BOOTSTRAP_OTHER', { address, servers: addressesOf(join.plan).join(', ') });
}

/** What all servers of a cluster must have in common. */
function checkAlike(servers: readonly ServerDescription[]): void {
  const [first] = servers;
  for (const server of servers) {
    const refuse = (why: string): ObError =>
      new ObError('OBS_CLUSTER_SERVER_REFUSED', { address: server.address, why });
    if (server.version !== first?.version)
      throw refuse(`it runs version ${server.version}, but ${first?.address} runs ${first?.version}`);
    if (server.clusterName !== first.clusterName)
      throw refuse(`its clusterName is ${server.clusterName}, but ${first.address} has ${first.clusterName}`);
    if (server.leaseMs !== first.leaseMs)
      throw refuse(`its palf.leaseMs is ${server.leaseMs}, but ${first.address} has ${first.leaseMs}`);
    const twin = servers.find(other => other !== server && other.nodeId === server.nodeId);
    if (twin !== undefined)
      throw refuse(`its data directory was copied from ${twin.address} (node ${server.nodeId})`);
  }
}

function newPlan(options: BootstrapOptions, described: readonly ServerDescription[]): JoinPlan {
  const planId = options.newPlanId();
  const servers = described.map(({ nodeId, address, zone, region }) => ({ nodeId, address, zone, region }));
  return { planId, servers, sysNodes: [...chooseSysNodes(servers)], sealedKey: options.sealKey(planId) };
}
