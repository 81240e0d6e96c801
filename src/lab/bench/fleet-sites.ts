/** The servers of the fleet benchmark, a cluster of three, a standby server and a proxy, and a client that follows their route table. */
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { createConnection, type RowDataPacket } from 'mysql2/promise';
import { type WatchResponse, watchPath } from '../../api/proxy/route-protocol.ts';
import type { TenantRoute } from '../../api/proxy/route-types.ts';
import { must } from '../../base/assert.ts';
import { LocalCluster } from '../local-cluster.ts';
import { LocalProxy } from '../local-proxy.ts';
import type { LocalSite } from '../local-site.ts';
import { mustSucceed } from '../paired-sites.ts';

export const password = 'bench-password';
const parallelCreates = 8;
const retryMs = 50;
const giveUpMs = 120_000;
const watchMs = 1_000;

export const secondsSince = (started: number): number => (performance.now() - started) / 1_000;

/** Runs `work` for every item, `parallel` at a time. No more are started after a failure. */
export async function forEach<Item>(
  items: readonly Item[],
  parallel: number,
  work: (item: Item) => Promise<void>,
): Promise<void> {
  // A generator ends for all its readers when one of them throws.
  const queue = (function* () {
    yield* items;
  })();
  const worker = async (): Promise<void> => {
    for (const item of queue) await work(item);
  };
  await Promise.all(Array.from({ length: parallel }, worker));
}

/** Repeats idempotent work until it succeeds. */
async function retried<Value>(work: (attempt: number) => Promise<Value>): Promise<Value> {
  const deadline = performance.now() + giveUpMs;
  for (let attempt = 0; ; attempt += 1) {
    try {
      return await work(attempt);
    } catch (error) {
      if (performance.now() > deadline) throw error;
    }
    await sleep(retryMs);
  }
}

export class Fleet {
  readonly servers: readonly LocalSite[];
  readonly proxy: LocalProxy;
  readonly #cluster: LocalCluster;
  readonly #standby: LocalCluster;
  readonly #archive: string;
  readonly #routes = new Map<string, TenantRoute>();
  readonly #nodes = new Map<string, LocalSite>();
  readonly #cursors = new Map<LocalSite, string>();

  private constructor(cluster: LocalCluster, standby: LocalCluster, directory: string) {
    this.#cluster = cluster;
    this.#standby = standby;
    this.proxy = new LocalProxy(directory);
    this.servers = [...cluster.servers, ...standby.servers];
    mkdirSync(join(directory, 'archive'));
    this.#archive = pathToFileURL(join(directory, 'archive')).href;
  }

  static async make(directory: string): Promise<Fleet> {
    const standby = await LocalCluster.make('fleet-standby', directory, { servers: 1 });
    return new Fleet(await LocalCluster.make('fleet', directory), standby, directory);
  }

  async start(): Promise<void> {
    await Promise.all([this.#cluster.start(), this.#standby.start()]);
  }

  startProxy(): Promise<void> {
    return this.proxy.start([this.#cluster, this.#standby]);
  }

  async kill(): Promise<void> {
    await Promise.all([...this.servers, this.proxy].map(each => each.kill()));
  }

  /** Makes the standby server the primary of all tenants. */
  async switchOver(): Promise<void> {
    mustSucceed(await this.#standby.call('site-role-change', { kind: 'switchover' }));
  }

  /** Each tenant gets a table `beat` with one row, an archive and a standby. The leaders are spread over the three zones. */
  async createTenants(count: number, note: (text: string) => void): Promise<string[]> {
    const apis = this.#cluster.servers.map(({ api }) => api);
    const peers = this.#cluster.servers.map(({ addresses }) => addresses.peerAddress);
    const names = Array.from({ length: count }, (_, index) => `tenant${index}`);
    const started = performance.now();
    let done = 0;
    await forEach([...names.entries()], parallelCreates, async ([index, name]) => {
      const home = index % apis.length;
      const api = must(apis[home], 'a server');
      const primaryZone = `zone${home + 1}`;
      await retried(() =>
        api.call('tenant-create', { name, rootPassword: password, primaryZone, ifNotExists: true }),
      );
      const table = ['CREATE TABLE IF NOT EXISTS beat (n INT PRIMARY KEY)', 'REPLACE INTO beat VALUES (1)'];
      await this.query(name, table, this.#cluster.servers[home]);
      await retried(() => api.call('archive-dest', { name, dest: `LOCATION=${this.#archive}` }));
      await retried(async attempt => {
        if (attempt === 0 || (await api.call('tenant-show', { name })).logMode !== 'ARCHIVELOG')
          await api.call('archive-start', { name });
      });
      const service = [...peers.slice(home), ...peers.slice(0, home)].join(';');
      const source = `SERVICE=${service} USER=root@${name} PASSWORD=${password}`;
      await retried(() => this.#standby.call('standby-create', { name, source, ifNotExists: true }));
      done += 1;
      if (done % Math.max(50, Math.ceil(count / 20)) === 0)
        note(`Created ${done} of ${count} tenants in ${secondsSince(started).toFixed(0)} s`);
    });
    return names;
  }

  /** According to the routes that were read last. */
  leaderOf(name: string): LocalSite | undefined {
    const { leader = null, writable = false } = this.#routes.get(name) ?? {};
    const server = this.#nodes.get(leader ?? '');
    return writable && server?.isRunning === true ? server : undefined;
  }

  /** Runs idempotent statements on a new connection, trying each server in turn. Returns the rows of the last one. */
  query(
    name: string,
    statements: readonly string[],
    first: { readonly sqlPort: number } | undefined = this.leaderOf(name),
  ): Promise<RowDataPacket[]> {
    return retried(async attempt => {
      const { running } = this.#cluster;
      const server = (attempt === 0 ? first : undefined) ?? running[attempt % running.length];
      const port = must(server, 'a running server').sqlPort;
      const connection = await createConnection({ host: '127.0.0.1', port, user: `root@${name}`, password });
      connection.on('error', () => {});
      try {
        let rows: RowDataPacket[] = [];
        for (const sql of statements) [rows] = await connection.query<RowDataPacket[]>(sql);
        return rows;
      } finally {
        connection.destroy();
      }
    });
  }

  /** Asks for no tenant, and gives up only when none has recovered for two minutes. */
  async untilWritable(names: readonly string[]): Promise<void> {
    let deadline = 0;
    let left = names;
    await this.readRoutes();
    for (;;) {
      const before = left.length;
      left = left.filter(name => this.leaderOf(name) === undefined);
      if (deadline === 0 || left.length < before) deadline = performance.now() + giveUpMs;
      if (left.length === 0) return;
      if (performance.now() > deadline)
        throw new Error(`${left.length} tenants are not writable, first ${left[0]}`);
      await sleep(retryMs);
      await this.readRoutes(watchMs);
    }
  }

  /** Fetches the routes that have changed, waiting at most `waitMs` for a change. */
  async readRoutes(waitMs = 0): Promise<void> {
    const server = must(this.#cluster.running[0], 'a running server');
    const token = readFileSync(join(server.dataDirectory, 'http.token'), 'utf8').trim();
    const response = await fetch(`http://${server.addresses.httpAddress}${watchPath}`, {
      method: 'POST',
      headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
      body: JSON.stringify({ cursor: this.#cursors.get(server) ?? null, waitMs }),
    });
    if (!response.ok) throw new Error(`POST ${watchPath} returned ${response.status}`);
    const { catalog, tenants, cursor, more } = (await response.json()) as WatchResponse;
    this.#cursors.set(server, cursor);
    for (const { id, sqlAddress } of catalog?.site.servers ?? []) {
      const node = this.servers.find(({ addresses }) => addresses.sqlAddress === sqlAddress);
      if (node !== undefined) this.#nodes.set(id, node);
    }
    for (const route of tenants) this.#routes.set(route.name, route);
    if (more) await this.readRoutes();
  }
}
