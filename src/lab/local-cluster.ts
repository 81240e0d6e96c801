/**
 * A cluster on this machine: server processes on loopback that share a secret, one per zone, bootstrapped at
 * the first start. Servers can be killed, stopped, paused and wiped individually. API calls go to any running
 * server.
 */
import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterInfo, ReplicaInfo } from '../api/cluster/cluster-types.ts';
import type { OperationInput, OperationName, OperationResult } from '../api/operations.ts';
import type { Progress } from '../api/tenant-types.ts';
import { abortable } from '../base/abortable.ts';
import { must } from '../base/assert.ts';
import { isObError, ObError } from '../base/errors.ts';
import { isClusterActive } from '../client/api-client.ts';
import { freePort } from './free-port.ts';
import { LocalSite } from './local-site.ts';
import { holdsWithin } from './wait.ts';

const secretBytes = 36;
const leaderMs = 30_000;
/** How long to wait for a server's status; some may be disconnected. */
const answerMs = 3000;

/** Where each server listens. `port` is its cluster port. */
export type ClusterLayout = readonly (LocalSite['addresses'] & { readonly port: number })[];

export interface LocalClusterOptions {
  /** The directory already has this cluster's data, from a run with that layout. */
  readonly layout?: ClusterLayout | undefined;
  /** The number of servers, 3 by default. A single server needs no secret. */
  readonly servers?: number;
  readonly environment?: NodeJS.ProcessEnv;
  readonly settings?: Readonly<Record<string, object | string>>;
  /** The address that other servers use for this cluster port. Tests put relays there. */
  readonly advertise?: (server: string, port: number) => Promise<string>;
}

export class LocalCluster {
  /** Null for a cluster of one. */
  readonly secretFile: string | null;
  readonly name: string;
  readonly servers: readonly LocalSite[];
  readonly #addresses: readonly string[];
  #isMade = false;

  private constructor(
    name: string,
    servers: readonly LocalSite[],
    addresses: readonly string[],
    secretFile: string | null,
  ) {
    this.secretFile = secretFile;
    this.name = name;
    this.servers = servers;
    this.#addresses = addresses;
  }

  /** Writes the configurations; nothing runs yet. */
  static async make(name: string, parent: string, options: LocalClusterOptions = {}): Promise<LocalCluster> {
    const { servers: count = 3, environment = process.env, settings = {}, advertise, layout } = options;
    const names = Array.from({ length: count }, (_, index) => (count === 1 ? name : `${name}-${index + 1}`));
    if (count === 1) {
      const alone = new LocalSite(name, parent, environment, settings);
      return new LocalCluster(name, [alone], [], null).#laidOut(layout);
    }
    mkdirSync(parent, { recursive: true, mode: 0o700 });
    const secretFile = join(parent, `${name}.secret`);
    if (layout === undefined)
      writeFileSync(secretFile, `${randomBytes(secretBytes).toString('base64')}\n`, { mode: 0o600 });
    const servers: LocalSite[] = [];
    const addresses: string[] = [];
    for (const [index, server] of names.entries()) {
      const port = layout?.[index]?.port ?? (await freePort());
      const address = (await advertise?.(server, port)) ?? `127.0.0.1:${port}`;
      addresses.push(address);
      servers.push(
        new LocalSite(server, parent, environment, {
          ...settings,
          clusterName: name,
          zone: `zone${index + 1}`,
          cluster: { ...(settings['cluster'] as object | undefined), port, secretFile, advertise: address },
        }),
      );
    }
    return new LocalCluster(name, servers, addresses, secretFile).#laidOut(layout);
  }

  #laidOut(layout: ClusterLayout = []): this {
    for (const [index, addresses] of layout.entries()) this.servers[index]?.takeAddresses(addresses);
    this.#isMade = layout.length > 0;
    return this;
  }

  get layout(): ClusterLayout {
    return this.servers.map(({ addresses }, index) => ({
      ...addresses,
      port: Number(this.#addresses[index]?.split(':')[1] ?? 0),
    }));
  }

  /** Starts every server that does not run; makes them a cluster at the first call. */
  async start(): Promise<void> {
    await Promise.all(this.servers.filter(server => !server.isRunning).map(server => server.start()));
    if (this.#isMade || this.servers.length === 1) return;
    await this.call('cluster-bootstrap', { servers: this.#addresses });
    this.#isMade = true;
    await Promise.all(this.servers.map(server => server.serving()));
    await this.#until(this.name, () => isClusterActive(this));
  }

  async #until(what: string, holds: () => Promise<boolean>): Promise<void> {
    if (!(await holdsWithin(leaderMs, holds)))
      throw new ObError('OBS_CLUSTER_NO_LEADER', { what, why: `none was elected within ${leaderMs} ms` });
  }

  get running(): readonly LocalSite[] {
    return this.servers.filter(server => server.isRunning && !server.isPaused);
  }

  /** Where the other servers reach this one: its name in the cluster. */
  addressOf(server: LocalSite): string {
    return must(this.#addresses[this.servers.indexOf(server)], 'an address of the server');
  }

  get peerAddresses(): string {
    return this.servers.map(server => server.addresses.peerAddress).join(';');
  }

  /** Calls the first server that is reachable. */
  async call<Name extends OperationName>(
    name: Name,
    input: OperationInput<Name>,
    onProgress?: Progress,
  ): Promise<OperationResult<Name>> {
    let failure: unknown = new ObError('OBS_CLI_NOT_RUNNING', { path: this.name });
    for (const server of this.running) {
      try {
        return await server.api.call(name, input, onProgress);
      } catch (error) {
        if (!isObError(error, 'OBS_API_UNREACHABLE')) throw error;
        failure = error;
      }
    }
    throw failure;
  }

  async leaderOf(tenant: string): Promise<LocalSite> {
    if (this.servers.length === 1) return must(this.servers[0], 'the server');
    let leader: LocalSite | undefined;
    await this.#until(tenant, async () => {
      leader = await this.#findLeader(tenant).catch(() => undefined);
      return leader !== undefined;
    });
    return must(leader, 'a leader');
  }

  /** The sum of the tenants' highest proposal ids, the sys tenant included. Every election raises it. */
  async proposals(tenants: readonly string[]): Promise<number> {
    let sum = 0;
    for (const tenant of ['sys', ...tenants]) {
      const replicas = [...(await this.replicasOf(tenant)).values()];
      sum += Math.max(...replicas.map(({ proposalId }) => proposalId));
    }
    return sum;
  }

  /** The replicas of a tenant on the servers that respond. */
  async replicasOf(tenant: string): Promise<Map<LocalSite, ReplicaInfo>> {
    return this.#replicasIn(await this.call('cluster-status', {}), tenant);
  }

  #replicasIn({ tenants, replicas, servers }: ClusterInfo, tenant: string): Map<LocalSite, ReplicaInfo> {
    const id = tenants.find(({ name }) => name === tenant)?.tenantId;
    const byServer = new Map<LocalSite, ReplicaInfo>();
    for (const replica of replicas) {
      // A new server may have the address of a removed one.
      const host = servers.find(({ nodeId, status }) => nodeId === replica.nodeId && status !== 'DELETING');
      const server = this.servers[this.#addresses.indexOf(host?.address ?? '')];
      if (replica.tenantId === id && server !== undefined) byServer.set(server, replica);
    }
    return byServer;
  }

  /** Queries all servers, because a disconnected one or a deposed leader may name the wrong leader. */
  async #findLeader(tenant: string): Promise<LocalSite | undefined> {
    const told = await Promise.allSettled(
      this.running.map(server =>
        abortable(server.api.call('cluster-status', {}), AbortSignal.timeout(answerMs)),
      ),
    );
    const [newest] = told
      .flatMap(answer => (answer.status === 'fulfilled' ? [...this.#replicasIn(answer.value, tenant)] : []))
      .filter(([, { role }]) => role === 'LEADER')
      .sort(([, one], [, other]) => other.proposalId - one.proposalId);
    return newest?.[0];
  }

  async kill(): Promise<void> {
    await Promise.all(this.servers.map(server => server.kill()));
  }

  async stop(): Promise<void> {
    await Promise.all(this.servers.map(server => server.stop()));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill();
  }

  detach(): void {
    for (const server of this.servers) server.detach();
  }
}
