/**
 * The columnstores of one server, and its access to those of the others. The topology says which replicas
 * have one. A query goes from the session's server to a store over a byte stream, so clients and proxies need
 * no route of their own. Closing the stream cancels the query.
 *
 * The path of a change to a columnstore:
 * 1. Replay on a `C` replica reports the pages that it changes, and pauses while the store's process takes a
 *    snapshot (`replica/storage/replay-tap.ts`).
 * 2. That process derives the changed rows from those pages (`store/table-tree.ts`).
 * 3. One DuckDB transaction stores the rows, their hashes and the SCN. The process ends whenever the
 *    replica's engine closes, and the next one compares the stored hashes with the database
 *    (`replica-store.ts`).
 */
import { join } from 'node:path';
import { deserialize, serialize } from 'node:v8';
import { z } from 'zod';
import type { ColumnstoreComparison, ColumnstoreInfo } from '../api/columnstore-types.ts';
import { abortable } from '../base/abortable.ts';
import type { Cell, Column } from '../base/cell.ts';
import { isObError, isSurvivable, ObError } from '../base/errors.ts';
import type { NodeId, TenantId } from '../base/scalars.ts';
import { SerialQueue } from '../base/serial-queue.ts';
import type { ClusterNode } from '../cluster/cluster-node.ts';
import type { ServerEntry, TenantEntry, Topology } from '../cluster/topology.ts';
import { sleep } from '../platform/clock.ts';
import { replicaCalls } from '../replica/calls.ts';
import type { ReplicaHost } from '../replica/host.ts';
import { tenantPaths } from '../replica/storage/tenant-paths.ts';
import type { TenantRegistry } from '../replica/lifecycle/tenant-registry.ts';
import type { ByteSink, ByteStream } from '../rpc/byte-stream.ts';
import { toServer } from '../rpc/call-table.ts';
import { ofTenant, parseBody } from '../rpc/node-body.ts';
import type { NodeLinks } from '../rpc/node-links.ts';
import { requireDuckdb } from './installation.ts';
import { queryBytesMax, queryMsMax, queryPollMs, serverQueriesMax, verifyMsMax } from './limits.ts';
import type { EncodedResult, Query, StoreSettings } from './messages.ts';
import { removeFiles, ReplicaStore } from './replica-store.ts';

export interface ColumnstoresOptions {
  readonly host: ReplicaHost;
  readonly registry: TenantRegistry;
  readonly links: NodeLinks;
  readonly node: () => ClusterNode;
  /** This server's cluster address. */
  readonly address: string;
  readonly settings: StoreSettings;
}

interface QueryResult {
  readonly columns: readonly Column[];
  readonly rows: readonly (readonly Cell[])[];
  readonly scn: number;
}

/** `query` is serialized by V8, which keeps big integers and bytes. */
const queryRequest = ofTenant.extend({ query: z.base64() });
/** The last item of a query's stream. Notes before it only show that the query still runs. */
const resultEnd = z.object({ scn: z.int() });

export class Columnstores {
  readonly #options: ColumnstoresOptions;
  readonly #root: string;
  readonly #stores = new Map<TenantId, ReplicaStore>();
  /** Starts and removes stores. */
  readonly #changes = new SerialQueue();
  readonly #stops: (() => void)[];
  #tenants: Topology['tenants'] | null = null;
  /** The ids of the tenants that should have a store here, as text; null before the first topology. */
  #wanted: string | null = null;
  #queries = 0;
  #isClosed = false;

  constructor(options: ColumnstoresOptions) {
    const { host, links, address } = options;
    this.#options = options;
    this.#root = join(host.dataDirectory, 'columnstores');
    this.#stops = [
      replicaCalls.serve(links, {
        'columnstore.check': () => requireDuckdb(address),
        'columnstore.verify': async ({ tenantId }) => {
          const { tables, different } = await (await this.#store(tenantId)).verify();
          return { tables, different };
        },
      }),
      links.onStream('columnstore.query', (body, _from, sink) => this.#serveQuery(body, sink)),
    ];
  }

  /** Starts the stores that the topology places on this server, and removes all others with their files. */
  follow({ tenants }: Topology): void {
    if (tenants === this.#tenants) return;
    this.#tenants = tenants;
    const { self, onFatal } = this.#options.host;
    const wanted = tenants.filter(tenant => storeNodes(tenant).includes(self));
    const ids = wanted.map(({ tenantId }) => tenantId).join();
    if (ids === this.#wanted) return;
    this.#wanted = ids;
    this.#changes.run(() => this.#keepOnly(wanted)).catch(onFatal);
  }

  info(tenant: TenantId): ColumnstoreInfo | undefined {
    return this.#stores.get(tenant)?.info();
  }

  /** The stores of this server, by tenant name. */
  infos(): [string, ColumnstoreInfo][] {
    return [...this.#stores].map(([id, store]) => [this.#nameOf(id), store.info()]);
  }

  /** Runs a query on one of the tenant's stores at this site. An abort rejects with its reason. */
  async query(
    tenant: string,
    query: Query,
    options: { readonly timeoutMs: number; readonly signal: AbortSignal },
  ): Promise<QueryResult> {
    const ms = Math.min(options.timeoutMs, queryMsMax);
    const timeout = new AbortController();
    const timer = this.#options.host.clock.after(ms, () =>
      timeout.abort(new ObError('OBS_SQL_TIMEOUT', { ms })),
    );
    const signal = AbortSignal.any([options.signal, timeout.signal]);
    try {
      const { bytes, scn } = await abortable(this.#queryAny(tenant, query, signal), signal);
      return { ...(deserialize(bytes) as Omit<QueryResult, 'scn'>), scn };
    } finally {
      timer.cancel();
    }
  }

  /** Compares each of the tenant's stores at this site with the rows of its replica. */
  async verify(tenant: string): Promise<ColumnstoreComparison[]> {
    const { tenantId, servers } = await this.#placement(tenant);
    const options = { timeoutMs: verifyMsMax };
    return Promise.all(
      servers.map(async ({ nodeId, address: server }): Promise<ColumnstoreComparison> => {
        try {
          const to = toServer(this.#options.links, nodeId);
          const { tables, different } = await replicaCalls.ask(
            to,
            'columnstore.verify',
            { tenantId },
            options,
          );
          return different.length === 0
            ? { server, state: 'equal', tables }
            : { server, state: 'different', different };
        } catch (error) {
          if (!isSurvivable(error)) throw error;
          return { server, state: 'not-compared', detail: error.message };
        }
      }),
    );
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const stop of this.#stops) stop();
    await this.#changes.settled;
    await Promise.all([...this.#stores.values()].map(store => store.stop()));
  }

  async #keepOnly(wanted: readonly TenantEntry[]): Promise<void> {
    if (this.#isClosed) return;
    const { host, registry, address, settings } = this.#options;
    const isWanted = (id: TenantId | string): boolean =>
      wanted.some(({ tenantId }) => String(tenantId) === String(id));
    for (const [id, store] of this.#stores) {
      if (isWanted(id)) continue;
      this.#stores.delete(id);
      await store.stop();
    }
    for (const { tenantId: id, name } of wanted) {
      if (this.#stores.has(id)) continue;
      const store = new ReplicaStore({
        host,
        tenant: name,
        server: address,
        directory: join(this.#root, String(id)),
        databasePath: tenantPaths(host.dataDirectory, id).databaseFile,
        settings,
        replica: () => registry.replica(id)?.userTenant?.replica,
      });
      this.#stores.set(id, store);
    }
    try {
      for (const name of await host.disk.list(this.#root))
        if (!isWanted(name)) await removeFiles(host.disk, join(this.#root, name));
    } catch (error) {
      host.logger.warn({ error: String(error) }, 'could not remove the files of a columnstore');
    }
  }

  #nameOf(id: TenantId): string {
    return this.#options.registry.replica(id)?.file.tenant.name ?? String(id);
  }

  /** Opens the replica if it is dormant. */
  async #store(id: TenantId): Promise<ReplicaStore> {
    const { node, registry, address } = this.#options;
    if (!this.#stores.has(id)) {
      // The caller may have learned of the store before this server has.
      await node().freshTopology();
      await this.#changes.settled;
    }
    const store = this.#stores.get(id);
    if (store === undefined)
      throw new ObError('OBS_COLUMNSTORE_NOT_READY', {
        tenant: this.#nameOf(id),
        server: address,
        state: 'waiting',
      });
    if (registry.replica(id)?.userTenant === undefined) registry.want(id, 'client');
    return store;
  }

  /** The servers with a store of the tenant: this one first, and those that are down last. */
  async #placement(tenant: string): Promise<{ tenantId: TenantId; servers: ServerEntry[] }> {
    const node = this.#options.node();
    const tenantId = await node.tenantId(tenant);
    const nodes = storeNodes(node.tenantNamed(tenant));
    const rank = ({ nodeId, status }: ServerEntry): number =>
      nodeId === this.#options.host.self ? 0 : status === 'ACTIVE' ? 1 : 2;
    const servers = (node.topology?.servers ?? []).filter(({ nodeId }) => nodes.includes(nodeId));
    return { tenantId, servers: servers.sort((one, other) => rank(one) - rank(other)) };
  }

  async #queryAny(tenant: string, query: Query, signal: AbortSignal): Promise<EncodedResult> {
    const encoded = serialize(query);
    if (encoded.length > queryBytesMax)
      throw new ObError('OBS_COLUMNSTORE_REFUSED', { what: `a query of more than ${queryBytesMax} bytes` });
    const node = this.#options.node();
    if (storeNodes(node.tenantNamed(tenant)).length === 0) await node.freshTopology();
    const { tenantId, servers } = await this.#placement(tenant);
    let failure = new ObError('OBS_COLUMNSTORE_NONE', { tenant });
    for (const { nodeId } of servers) {
      signal.throwIfAborted();
      try {
        if (nodeId === this.#options.host.self) return await this.#queryHere(tenantId, query, signal);
        const body = { tenantId, query: encoded.toString('base64') };
        return await readResult(
          await this.#options.links.openStream(nodeId, 'columnstore.query', body),
          signal,
        );
      } catch (error) {
        // A query that has ended one process would end the next one too.
        if (!isObError(error) || error.kind !== 'unavailable' || error.code === 'OBS_COLUMNSTORE_FAILED')
          throw error;
        failure = error;
      }
    }
    throw failure;
  }

  async #queryHere(tenant: TenantId, query: Query, signal: AbortSignal): Promise<EncodedResult> {
    return this.#admitted(async () => (await this.#store(tenant)).query(query, signal));
  }

  async #admitted<Value>(work: () => Promise<Value>): Promise<Value> {
    if (this.#queries >= serverQueriesMax)
      throw new ObError('OBS_COLUMNSTORE_BUSY', { server: this.#options.address, limit: serverQueriesMax });
    this.#queries += 1;
    try {
      return await work();
    } finally {
      this.#queries -= 1;
    }
  }

  /** The query keeps its place until its result is sent, so that slow readers cannot pile up results. */
  #serveQuery(body: unknown, sink: ByteSink): Promise<void> {
    return this.#admitted(async () => {
      const { tenantId, query } = parseBody(queryRequest, body);
      const cancel = new AbortController();
      const store = await this.#store(tenantId);
      const running = store.query(deserialize(Buffer.from(query, 'base64')) as Query, cancel.signal);
      try {
        for (;;) {
          const result = await Promise.race([running, sleep(this.#options.host.clock, queryPollMs)]);
          // This throws once the session's server has closed the stream.
          if (result === undefined) await sink.note(null);
          else return await sink.write(result.bytes).then(() => sink.note({ scn: result.scn }));
        }
      } finally {
        cancel.abort();
      }
    });
  }
}

const storeNodes = (tenant: TenantEntry | undefined): NodeId[] =>
  tenant?.replicas.filter(({ columnstore }) => columnstore === true).map(({ node }) => node) ?? [];

async function readResult(stream: ByteStream, signal: AbortSignal): Promise<EncodedResult> {
  const chunks: Uint8Array[] = [];
  try {
    for (;;) {
      const item = await abortable(stream.next(), signal);
      if (item?.kind === 'bytes') chunks.push(item.bytes);
      else if (item?.body !== null)
        return { ...parseBody(resultEnd, item?.body), bytes: Buffer.concat(chunks) };
    }
  } finally {
    stream.close();
  }
}
