/**
 * `obstandby cluster recover`: turns the data directory of a stopped server into a cluster of one. The server
 * keeps its site id, and takes a new node id. The lost members know only the old one, so the handshake
 * refuses them. The root service replaces its rows of servers and replicas at the next start.
 *
 * Must never run beside a member that responds, or leave a replica that the root service would erase.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { readCatalogue } from '../../archive/catalogue/objects.ts';
import { Catalogue } from '../../archive/catalogue/records.ts';
import { ExpectedId } from '../../archive/identity/checked-store.ts';
import { publicLocation } from '../../archive/store/location.ts';
import { openObjectStore } from '../../archive/store/open.ts';
import { must } from '../../base/assert.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { storePreflightMs, storePreflightRequestMs } from '../../base/limits.ts';
import { placeOf } from '../../base/location.ts';
import { nodeId, sysTenantId, type TenantId, tenantId } from '../../base/scalars.ts';
import { clusterCalls } from '../../cluster/calls.ts';
import type { ClusterServer } from '../../cluster/cluster-file.ts';
import { DurableEnds } from '../../logstream/durable-ends.ts';
import { nodeClock } from '../../platform/clock.ts';
import { nodeDisk } from '../../platform/disk.ts';
import { silentLogger } from '../../platform/logger.ts';
import { type Net, nodeNet } from '../../platform/net.ts';
import { nodeRandom, type Random } from '../../platform/random.ts';
import { unlistedPrefix } from '../../replica/storage/replica-file.ts';
import {
  type IntactPart,
  intactPartOf,
  type StoppedHost,
  StoppedReplica,
} from '../../replica/storage/stopped-replica.ts';
import { toAddress } from '../../rpc/call-table.ts';
import { clusterNet } from '../../rpc/cluster-tls.ts';
import { NodeLinks } from '../../rpc/node-links.ts';
import { SecretBox } from '../../rpc/secret-box.ts';
import { readCertificates } from '../security/certificates.ts';
import { clusterIdentity } from '../directory/cluster-identity.ts';
import type { ServerConfig } from '../config/schema.ts';
import { type DataDirectory, openDataDirectory } from '../directory/data-directory.ts';
import { accountFor, type CatalogueAccount } from './catalogue-account.ts';
import { emptySys, readSysSnapshot, type SysSnapshot } from './sys-snapshot.ts';

interface Ports extends Omit<StoppedHost, 'dataDirectory' | 'durableEnds'> {
  readonly net: Net;
  readonly random: Random;
}

export interface SurvivingTenant {
  readonly id: TenantId;
  readonly name: string;
  /** The error says why this server has nothing usable of the tenant. */
  readonly replica: StoppedReplica | ObError;
  /** False if this server's copy of the sys tenant does not know the tenant, or cannot be read. */
  readonly isListed: boolean;
}

const nodePorts = {
  disk: nodeDisk,
  clock: nodeClock,
  logger: silentLogger,
  net: nodeNet,
  random: nodeRandom,
};

/** These errors show that no member of this cluster responds at an address. */
const absence = /^OBS_NODE_(UNREACHABLE|CLOSED|SILENT|OTHER_CLUSTER|PROTOCOL)$/;

export class Survivor implements Disposable {
  readonly #config: ServerConfig;
  readonly #host: Ports & StoppedHost;
  readonly #directory: DataDirectory;
  /** Why the list of tenants could not be read from the sys tenant. */
  #sysProblem: string | null = null;
  #sys = emptySys;

  private constructor(config: ServerConfig, ports: Ports, directory: DataDirectory) {
    this.#config = config;
    const host = { ...ports, dataDirectory: directory.path };
    this.#host = { ...host, durableEnds: new DurableEnds(host) };
    this.#directory = directory;
  }

  /** Locks the data directory. Throws OBS_CLUSTER_RECOVERY_REFUSED, OBS_SERVER_DIRECTORY_*. */
  static async open(config: ServerConfig, ports: Ports = nodePorts, isExport = false): Promise<Survivor> {
    const path = config.dataDirectory;
    if (!existsSync(join(path, isExport ? 'site.json' : 'cluster.json')))
      throw refusal(`${path} belongs to no cluster`, 'Use the configuration of a surviving cluster member');
    return new Survivor(
      config,
      ports,
      await openDataDirectory(path, ports.disk, ports.random, 0, { purpose: 'recover' }),
    );
  }

  [Symbol.dispose](): void {
    this.#directory.release();
  }

  get lostServers(): readonly ClusterServer[] {
    const { cluster } = this.#directory;
    return cluster?.servers.filter(server => server.nodeId !== cluster.nodeId) ?? [];
  }

  /** Lists the sys tenant, every tenant that it names, and every other replica in the directory. */
  async tenants(): Promise<SurvivingTenant[]> {
    const { disk, dataDirectory, durableEnds } = this.#host;
    await durableEnds?.load();
    const open = (id: TenantId): Promise<StoppedReplica | ObError | null> =>
      StoppedReplica.open(this.#host, id).catch(catalogued);
    const sys = await open(sysTenantId);
    if (sys instanceof StoppedReplica) this.#sys = await this.#readSys(sys);
    const rows = this.#sys.tenants.map(({ id, name }) => [id, name] as const);
    const listed = new Map<TenantId, string>([[sysTenantId, 'sys'], ...rows]);
    const local = (await disk.list(join(dataDirectory, 'tenants'))).filter(entry => /^\d+$/.test(entry));
    const tenants: SurvivingTenant[] = [];
    for (const id of new Set([...listed.keys(), ...local.map(entry => tenantId(Number(entry)))])) {
      const found = id === sysTenantId ? sys : await open(id);
      if (found === null && !listed.has(id)) continue;
      const replica =
        found ?? new ObError('OBS_REPLICA_NOT_WHOLE', { directory: dataDirectory, why: 'there is none' });
      // A dropped tenant may have had the name of a listed one.
      const name = listed.get(id) ?? `${isObError(replica) ? 'tenant' : replica.name}.${id}`;
      tenants.push({ id, name, replica, isListed: listed.has(id) });
    }
    return tenants;
  }

  /** For a tenant whose replica is an error. */
  intactPartOf({ id }: SurvivingTenant): Promise<IntactPart | null> {
    return intactPartOf(this.#host, id);
  }

  async #readSys(sys: StoppedReplica): Promise<SysSnapshot> {
    const { disk, dataDirectory, random } = this.#host;
    const scratch = join(dataDirectory, 'recovery.tmp');
    await disk.removeDirectory(scratch);
    await disk.makeDirectory(scratch);
    try {
      await sys.copyTo(join(scratch, 'sys.db'));
      return readSysSnapshot(join(scratch, 'sys.db'), new SecretBox(this.#directory.secretKey, random));
    } catch (error) {
      this.#sysProblem = (error as Error).message;
      return emptySys;
    } finally {
      await disk.removeDirectory(scratch);
    }
  }

  /**
   * Call after `tenants`. An archive that cannot be read must not stop a recovery, so `unread` reports it.
   */
  async compareWithArchives(): Promise<CatalogueAccount & { readonly unread: readonly string[] }> {
    const { defaultArchive, archives, archiveIds } = this.#sys;
    const timing = { requestMs: storePreflightRequestMs, operationMs: storePreflightMs };
    const catalogue = new Catalogue();
    const unread: string[] = [];
    for (const location of new Set(
      [defaultArchive ?? this.#config.archive.location ?? [], archives].flat(),
    )) {
      const report = ({ message }: ObError): void =>
        void unread.push(
          `The catalogue in ${publicLocation(location)} was not fully read, so a dropped or erased tenant may reopen, and a new one be missing: ${message}`,
        );
      // An empty mount point would otherwise pass for an archive that has recorded nothing (H9).
      const expectedId = new ExpectedId(
        archiveIds.get(placeOf(location)),
        this.#host.clock,
        async () => null,
      );
      try {
        const store = await openObjectStore(location, {
          ...this.#host,
          variables: process.env,
          access: 'read',
          expectedId,
          timing,
        });
        await using _ = { [Symbol.asyncDispose]: () => store.close() };
        const found = await readCatalogue(store, report);
        for (const record of found?.records ?? []) catalogue.add(record);
      } catch (error) {
        report(catalogued(error));
      }
    }
    return { ...accountFor(catalogue.records, this.#sys, this.#directory.siteId), unread };
  }

  /** Throws OBS_CLUSTER_RECOVERY_REFUSED unless this server may continue alone. */
  async mustBeLast([sys]: readonly SurvivingTenant[]): Promise<void> {
    const instead = 'To get its data out: obstandby cluster recover --export FOLDER';
    const successor = this.#directory.cluster?.replacedBy;
    if (successor !== undefined) throw refusal(`the cluster was already recovered at ${successor}`, instead);
    const problem = isObError(sys?.replica) ? sys.replica.message : this.#sysProblem;
    if (problem !== null) throw refusal(`it needs the sys tenant (${problem})`, instead);
    const running = await this.#runningMembers();
    if (running.length === 0) return;
    throw refusal(
      `a member still responds at ${running.join(', ')}`,
      'If a majority can run, start this server. Otherwise stop all servers, and recover only one of them',
    );
  }

  async #runningMembers(): Promise<string[]> {
    const config = this.#config;
    const { path, cluster, siteId } = this.#directory;
    const identity = cluster && clusterIdentity(config, { path, cluster, nodeId: cluster.nodeId });
    const { secret } = must(identity, 'the identity of a cluster member');
    const tls = readCertificates(config).cluster;
    const links = new NodeLinks({
      ...this.#host,
      ...(tls && { tls }),
      net: clusterNet(this.#host.net, [secret]),
      self: nodeId(this.#host.random.uuid()),
      listen: config.cluster,
      advertise: () => null,
      cluster: () => siteId,
      secret,
      onFatal: catalogued,
    });
    const probes = this.lostServers.map(async ({ address }) => {
      const isMember = await clusterCalls
        .ask(toAddress(links, address), 'join.describe', {})
        .then(({ clusterId }) => clusterId === siteId)
        .catch((error: unknown) => !absence.test(catalogued(error).code));
      return isMember ? [address] : [];
    });
    try {
      return (await Promise.all(probes)).flat();
    } finally {
      await links.stop();
    }
  }

  /** Sets the unlisted and the `ended` replicas aside. The call can be repeated after a crash. */
  continueAlone(
    tenants: readonly SurvivingTenant[],
    ended: CatalogueAccount['ended'] = new Map(),
  ): Promise<void> {
    return this.#directory.becomeSoleNode(async self => {
      for (const tenant of tenants) {
        const [from, to] = this.foldersOf(tenant);
        if (!tenant.isListed || (ended.has(tenant.id) && existsSync(from)))
          await this.#host.disk.rename(from, to);
        else if (!isObError(tenant.replica)) await tenant.replica.makeSoleMember(self);
      }
    });
  }

  /** Where an unlisted replica is, and where it goes. The root service would erase it, or reuse its id. */
  foldersOf({ id, name }: SurvivingTenant): [from: string, to: string] {
    const tenants = join(this.#host.dataDirectory, 'tenants');
    return [join(tenants, String(id)), join(tenants, `${unlistedPrefix}${name}.${this.#directory.nodeId}`)];
  }
}

const refusal = (why: string, next: string): ObError =>
  new ObError('OBS_CLUSTER_RECOVERY_REFUSED', { why, next });

function catalogued(error: unknown): ObError {
  if (isObError(error)) return error;
  throw error;
}
