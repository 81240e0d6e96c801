/**
 * The arbiter service: votes without a log for many clusters, with one process, one listener and one journal.
 * It makes no outgoing connections: its node id sorts after those of all servers, and the node with the lower
 * id connects.
 */
import type { NetAddress } from '../../base/address.ts';
import { ObError } from '../../base/errors.ts';
import { arbiterStreamsMax } from '../../base/limits.ts';
import { type NodeId, nodeId } from '../../base/scalars.ts';
import type { NodeHello } from '../../codec/node-message.ts';
import type { Disk } from '../../platform/disk.ts';
import type { ClientTls, Net, ServerTls } from '../../platform/net.ts';
import type { Random } from '../../platform/random.ts';
import type { ServicePorts } from '../../platform/service-ports.ts';
import { ChannelWatch } from '../../rpc/channel-watch.ts';
import type { ListenerHost } from '../../rpc/node-accept.ts';
import { clusterNet } from '../../rpc/cluster-tls.ts';
import { NodeListener } from '../../rpc/node-listener.ts';
import { ProblemLog } from '../../rpc/problem-log.ts';
import { ArbiterCluster } from './arbiter-cluster.ts';
import { ArbiterJournal, type ArbiterJournalOptions, type ArbiterJournalStatus } from './arbiter-journal.ts';

/** This sorts after every server id, which is a UUID. */
const idPrefix = 'z-arbiter-';
const journalName = 'promises.journal';

export interface ArbiterServiceOptions extends ServicePorts {
  readonly disk: Disk;
  readonly net: Net;
  readonly random: Random;
  readonly directory: string;
  readonly listen: NetAddress;
  readonly tls: { readonly server: ServerTls; readonly client: ClientTls } | null;
  readonly clusters: readonly { readonly name: string; readonly secret: string }[];
  readonly version: string;
}

interface ArbiterClusterStatus {
  readonly name: string;
  readonly clusterId: string | null;
  readonly leaseMs: number | null;
  readonly streams: number;
  readonly connectedServers: number;
  readonly messages: number;
}

export interface ArbiterStatus {
  readonly nodeId: NodeId;
  readonly version: string;
  readonly address: string | null;
  readonly clusters: readonly ArbiterClusterStatus[];
  readonly journal: ArbiterJournalStatus;
  readonly problems: readonly object[];
}

export class ArbiterService {
  readonly nodeId: NodeId;
  readonly #options: ArbiterServiceOptions;
  readonly #journal: ArbiterJournal;
  readonly #clusters = new Map<string, ArbiterCluster>();
  readonly #watch: ChannelWatch;
  readonly #problems: ProblemLog;
  readonly #listener: NodeListener;
  #streams = 0;

  private constructor(options: ArbiterServiceOptions, journal: ArbiterJournal, self: NodeId) {
    const { net, clock, random, logger, listen, tls, clusters } = options;
    this.#options = options;
    this.#journal = journal;
    this.nodeId = self;
    this.#watch = new ChannelWatch(clock);
    this.#problems = new ProblemLog(clock, logger);
    this.#listener = new NodeListener({
      net: clusterNet(
        net,
        clusters.map(({ secret }) => secret),
      ),
      ports: { clock, random, watch: this.#watch, self },
      listen,
      ...(tls === null ? {} : { tls: tls.server }),
      hostOf: hello => this.#hostOf(hello),
      onFailed: (from, error) => this.#problems.note(from, error),
    });
    for (const { name, secret } of clusters) this.#clusters.set(name, this.#cluster(name, secret));
  }

  /**
   * Starts from the journal's contents, without listening yet. Throws OBS_ARBITER_JOURNAL_DAMAGED,
   * OBS_ARBITER_DISK_FAILED, OBS_ARBITER_FULL.
   */
  static async open(options: ArbiterServiceOptions): Promise<ArbiterService> {
    const { directory, random, clock, logger } = options;
    const journal = await openJournal(options, directory, { clock, logger });
    let self = journal.get('node');
    if (self === undefined) {
      self = `${idPrefix}${random.uuid()}`;
      const made = self;
      await new Promise<void>(resolve => journal.put('node', made, resolve));
    }
    return new ArbiterService(options, journal, nodeId(self));
  }

  /** Deletes a cluster from a stopped arbiter's journal; false if unknown. Throws as `open` does. */
  static async forget(
    { disk, directory }: Pick<ArbiterServiceOptions, 'disk' | 'directory'>,
    name: string,
  ): Promise<boolean> {
    const failed = Promise.withResolvers<never>();
    const journal = await openJournal({ disk, onFatal: failed.reject }, directory, null);
    const keys = [...journal.entries()].flatMap(([key]) => {
      const [, cluster] = key.split(' ');
      return cluster === name ? [key] : [];
    });
    const notes = keys.map(key => new Promise<void>(resolve => journal.put(key, null, resolve)));
    try {
      await Promise.race([Promise.all(notes), failed.promise]);
    } finally {
      await journal.close();
    }
    return keys.length > 0;
  }

  /** Listens. Rejects with the system's error. */
  start(): Promise<NetAddress> {
    return this.#listener.open();
  }

  async stop(): Promise<void> {
    const closing = this.#listener.close();
    this.#watch.closeAll('this arbiter is shutting down');
    for (const cluster of this.#clusters.values()) await cluster.links.stop();
    await closing;
    await this.#journal.close();
  }

  status(): ArbiterStatus {
    const clusters = [...this.#clusters].map(([name, { adoption, streams, connected, counters }]) => ({
      name,
      clusterId: adoption?.clusterId ?? null,
      leaseMs: adoption?.leaseMs ?? null,
      streams,
      connectedServers: connected.length,
      messages: counters.messages,
    }));
    return {
      nodeId: this.nodeId,
      version: this.#options.version,
      address: this.#address(),
      clusters,
      journal: this.#journal.status,
      problems: this.#problems.view(),
    };
  }

  #hostOf({ clusterName }: NodeHello): ListenerHost | ObError {
    const cluster = clusterName === undefined ? undefined : this.#clusters.get(clusterName);
    if (cluster !== undefined) return cluster.links.host;
    const address = this.#address() ?? '';
    return new ObError('OBS_ARBITER_NO_SUCH_CLUSTER', { address, cluster: clusterName ?? '(none)' });
  }

  #address(): string | null {
    const { address } = this.#listener;
    return address === null ? null : `${address.host}:${address.port}`;
  }

  #cluster(name: string, secret: string): ArbiterCluster {
    const { net, clock, random, logger, tls, listen, version, onFatal } = this.#options;
    return new ArbiterCluster({
      name,
      secret,
      self: this.nodeId,
      version,
      journal: this.#journal,
      net: clusterNet(net, [secret]),
      clock,
      random,
      logger: logger.child({ cluster: name }),
      tls,
      listen,
      advertise: () => this.#address(),
      takeRoom: () => {
        if (this.#streams >= arbiterStreamsMax) return false;
        this.#streams += 1;
        return true;
      },
      giveRoom: streams => {
        this.#streams -= streams;
      },
      onFatal,
    });
  }
}

const openJournal = (
  { disk, onFatal }: Pick<ArbiterServiceOptions, 'disk' | 'onFatal'>,
  directory: string,
  waits: ArbiterJournalOptions['waits'],
): Promise<ArbiterJournal> =>
  ArbiterJournal.open({ disk, path: `${directory}/${journalName}`, waits, onFatal });
