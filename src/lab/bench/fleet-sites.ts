/** The fleet benchmark's paired sites, proxy and observer, and a client that follows their routes. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { createConnection, type RowDataPacket } from 'mysql2/promise';
import { type WatchResponse, watchPath } from '../../api/proxy/route-protocol.ts';
import type { TenantRoute } from '../../api/proxy/route-types.ts';
import { must } from '../../base/assert.ts';
import { unlessFailed } from '../../base/errors.ts';
import { fetchSafely } from '../../client/http-request.ts';
import { warmMaxDefault } from '../../server/config/schema.ts';
import { type ClusterLayout, LocalCluster } from '../local-cluster.ts';
import { LocalObserver } from '../local-observer.ts';
import { program } from '../local-process.ts';
import { LocalProxy } from '../local-proxy.ts';
import type { LocalSite } from '../local-site.ts';
import { waitFor } from '../wait.ts';

export const password = 'bench-password';
/** By default, mysql2 allocates room for 16,000 prepared statements on each attempt to connect. */
const login = { host: '127.0.0.1', password, maxPreparedStatements: 1 };
const activeMax = 50;
const parallelCreates = 8;
const retryMs = 50;
const giveUpMs = 300_000;
const watchMs = 1_000;
const healthyMsMax = 1_800_000;
const mode = 'maximum-availability';

export const secondsSince = (started: number): number => (performance.now() - started) / 1_000;

/** Messages that differ only in their numbers, such as those of tenants, count as one. */
export function countByMessage(counts: Map<string, number>, { message }: Error): void {
  const kind = message.replaceAll(/\d+/g, 'N');
  counts.set(kind, (counts.get(kind) ?? 0) + 1);
}

/** At most `count` items, evenly spread. */
export const spread = <Item>(items: readonly Item[], count: number): Item[] =>
  Array.from(
    { length: Math.min(count, items.length) },
    (_, index) => items[Math.floor(index * Math.max(1, items.length / count))] as Item,
  );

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

interface FleetOptions {
  readonly tenants: number;
  /** Of the site that begins as the primary. The other has one. */
  readonly servers: number;
  readonly coolOthersAfterMs: number;
  /** The directory of the sites and their archive, and that of the proxy and the observer. */
  readonly data: string;
  readonly directory: string;
  readonly layouts: readonly ClusterLayout[] | undefined;
}

/** A small fleet has a smaller warm set than `init` gives it, so that most of its tenants are cold too. */
const warmOf = (tenants: number): number => Math.min(warmMaxDefault, Math.ceil(tenants / 3));

export class Fleet {
  readonly names: readonly string[];
  /** The tenants that are written all the time during the faults. */
  readonly active: readonly string[];
  /** These fill the warm set, and are only read. With a protection mode, too few of them could stay warm. */
  readonly regulars: readonly string[];
  readonly servers: readonly LocalSite[];
  readonly proxy: LocalProxy;
  /** The number of retries by the message of their error, until the reader clears it. */
  readonly retryCauses = new Map<string, number>();
  /** The sites, named for the roles with which they begin. */
  readonly cluster: LocalCluster;
  readonly standby: LocalCluster;
  readonly #observer: LocalObserver;
  /** Null for single servers, so that more tenants fit on one machine. */
  readonly #archive: string | null;
  readonly #coolOthersAfterMs: number;
  readonly #routes = new Map<string, TenantRoute>();
  readonly #nodes = new Map<string, LocalSite>();
  readonly #cursors = new Map<LocalSite, string>();
  #isEnded = false;
  #retries = 0;

  private constructor(
    cluster: LocalCluster,
    standby: LocalCluster,
    { tenants, servers, data, directory, coolOthersAfterMs }: FleetOptions,
  ) {
    this.names = Array.from({ length: tenants }, (_, index) => `tenant${index}`);
    this.active = spread(this.names, Math.min(activeMax, Math.ceil(tenants / 2)));
    this.regulars = this.names.filter(name => !this.active.includes(name)).slice(-warmOf(tenants));
    this.#coolOthersAfterMs = coolOthersAfterMs;
    this.cluster = cluster;
    this.standby = standby;
    this.proxy = new LocalProxy(directory);
    this.#observer = new LocalObserver('observer', directory);
    this.servers = [...cluster.servers, ...standby.servers];
    mkdirSync(join(data, 'archive'), { recursive: true });
    this.#archive = servers === 1 ? null : pathToFileURL(join(data, 'archive')).href;
  }

  static async make(options: FleetOptions): Promise<Fleet> {
    const { coolOthersAfterMs, tenants, data, layouts, servers } = options;
    const settings = { tenant: { coolOthersAfterMs, warmMax: warmOf(tenants) } };
    const cluster = await LocalCluster.make('fleet', data, { settings, layout: layouts?.[0], servers });
    const standby = await LocalCluster.make('fleet-standby', data, {
      settings,
      layout: layouts?.[1],
      servers: 1,
    });
    return new Fleet(cluster, standby, options);
  }

  get sites(): LocalCluster[] {
    return [this.cluster, this.standby];
  }

  async start(): Promise<void> {
    await Promise.all(this.sites.map(site => site.start()));
  }

  async end(): Promise<void> {
    this.#isEnded = true;
    await Promise.all([...this.servers, this.proxy, this.#observer].map(each => each.kill()));
  }

  async enableAutoFailover(thresholdMs: number): Promise<void> {
    await this.#observer.start();
    const { address: observer, secret } = this.#observer;
    const settings = { others: 'promote', thresholdMs, intervalMs: 0, reinstates: true } as const;
    await this.standby.call('auto-failover-enable', { observer, secret, ...settings });
  }

  /** Waits until `successor` could take every tenant over, and all but the regulars without loss. */
  untilArmed(successor: LocalCluster): Promise<void> {
    return this.#untilNone(`are not ready to fail over to ${successor.name}`, async () => {
      const { autoFailover } = await successor.call('site-status', {});
      const takeover = autoFailover?.takeovers.find(({ to }) => to === successor.name);
      const { synchronous = 0, unbounded = 0, obstacles = [] } = takeover ?? {};
      const ready = synchronous + Math.min(unbounded, this.regulars.length);
      return Math.max(this.names.length - ready, obstacles.length);
    });
  }

  /** Makes the regulars exceptions to the pairing's protection policy. */
  async exemptRegulars(): Promise<void> {
    await forEach(this.regulars, parallelCreates, async name => {
      await this.#retried(() =>
        this.cluster.call('tenant-protection', { name, mode: 'maximum-performance' }),
      );
    });
  }

  /** Visits the regulars, and waits until they are idle. */
  async fillWarmSet(proxy?: LocalProxy): Promise<void> {
    await forEach(this.regulars, parallelCreates, async name => {
      const rows = await this.query(name, ['SELECT n FROM beat'], proxy);
      if (rows.length === 0) throw new Error(`${name} has lost its row`);
    });
    await sleep(this.#coolOthersAfterMs);
  }

  /** Waits until all tenants outside the warm set are cold, and returns their names. */
  async untilCold(): Promise<string[]> {
    let names: string[] = [];
    for (const site of this.sites.toReversed())
      await this.#untilNone(`of ${site.name} are not protected, archived and cold`, async () => {
        const ready = (await site.call('tenant-list', {})).filter(
          ({ name, protection, role, logMode }) =>
            (protection?.level === mode || this.regulars.includes(name)) &&
            (role === 'STANDBY' || this.#archive === null || logMode === 'ARCHIVELOG'),
        );
        const { length } = this.names;
        names = ready.flatMap(({ name, cold }) => (cold === true ? name : []));
        return Math.max(length - ready.length, length - warmOf(length) - names.length);
      });
    return names;
  }

  /** Waits until `obstandby status` exits with 0 at the cluster. */
  untilHealthy(): Promise<void> {
    const words = [program, 'status', '--config', must(this.cluster.running[0], 'a server').configFile];
    const isHealthy = async (): Promise<boolean> =>
      this.#isEnded ||
      (await once(spawn(process.execPath, words, { stdio: 'ignore', env: {} }), 'exit'))[0] === 0;
    return waitFor('a healthy status', healthyMsMax, isHealthy, this.#pollMs);
  }

  /** Each tenant gets a table `beat` with one row, and a primary zone. The pairing does the rest. */
  async createTenants(note: (text: string) => void): Promise<void> {
    const { cluster, standby, names } = this;
    const dest = this.#archive;
    if (dest !== null) for (const site of this.sites) await site.call('archive-default', { dest });
    await standby.call('standby-follow', await cluster.call('standby-credential', { site: standby.name }));
    await this.#retried(() => cluster.call('protection-policy', { mode }));
    const apis = cluster.servers.map(({ api }) => api);
    const count = names.length;
    const started = performance.now();
    let done = 0;
    await forEach([...names.entries()], parallelCreates, async ([index, name]) => {
      const home = index % apis.length;
      const api = must(apis[home], 'a server');
      const primaryZone = `zone${home + 1}`;
      await this.#retried(() =>
        api.call('tenant-create', { name, rootPassword: password, primaryZone, ifNotExists: true }),
      );
      const table = ['CREATE TABLE IF NOT EXISTS beat (n INT PRIMARY KEY)', 'REPLACE INTO beat VALUES (1)'];
      await this.query(name, table, this.cluster.servers[home]);
      done += 1;
      if (done % Math.max(50, Math.ceil(count / 20)) === 0)
        note(`Created ${done} of ${count} tenants in ${secondsSince(started).toFixed(0)} s`);
    });
    await this.untilCold();
  }

  /** How often a query or a command has failed and been repeated. */
  get retries(): number {
    return this.#retries;
  }

  /** According to the routes that were read last. */
  leaderOf(name: string): LocalSite | undefined {
    const { leader = null, writable = false } = this.#routes.get(name) ?? {};
    const server = this.#nodes.get(leader ?? '');
    return writable && server?.isRunning === true ? server : undefined;
  }

  /**
   * Runs idempotent statements on a new connection, trying the proxy alone or each server in turn.
   * Returns the rows of the last one.
   */
  query(
    name: string,
    statements: readonly string[],
    first: { readonly sqlPort: number } | undefined = this.leaderOf(name),
  ): Promise<RowDataPacket[]> {
    return this.#retried(async attempt => {
      const { running } = this.cluster;
      const server =
        (attempt === 0 || first === this.proxy ? first : undefined) ?? running[attempt % running.length];
      const port = must(server, 'a running server').sqlPort;
      const connection = await createConnection({ ...login, port, user: `root@${name}` });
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

  /** Asks for no tenant. */
  async untilWritable(): Promise<void> {
    let left = this.names;
    const count = async (): Promise<number> => {
      await this.readRoutes(left === this.names ? 0 : watchMs);
      left = left.filter(name => this.leaderOf(name) === undefined);
      return left.length;
    };
    await this.#untilNone('are not writable', count, retryMs);
  }

  /** A listing costs the servers time for each tenant. */
  get #pollMs(): number {
    return 250 + this.names.length;
  }

  /** Gives up only when the count of tenants has not fallen for a long time. */
  async #untilNone(what: string, count: () => Promise<number>, pollMs = this.#pollMs): Promise<void> {
    for (let least = this.names.length, since = performance.now(); ; await sleep(pollMs)) {
      const left = (await unlessFailed(count())) ?? least;
      if (left === 0) return;
      if (left < least) [least, since] = [left, performance.now()];
      if (performance.now() > since + giveUpMs) throw new Error(`${left} tenants ${what}`);
    }
  }

  /** Repeats idempotent work until it succeeds. */
  async #retried<Value>(work: (attempt: number) => Promise<Value>): Promise<Value> {
    const deadline = performance.now() + giveUpMs;
    for (let attempt = 0; ; attempt += 1) {
      try {
        return await work(attempt);
      } catch (error) {
        // The last failure counts too, because a caller may try again.
        countByMessage(this.retryCauses, error as Error);
        this.#retries += 1;
        if (this.#isEnded || performance.now() > deadline) throw error;
      }
      await sleep(retryMs);
    }
  }

  /** Fetches the routes that have changed, waiting at most `waitMs` for a change. */
  async readRoutes(waitMs = 0): Promise<void> {
    const server = must(this.cluster.running[0], 'a running server');
    const token = readFileSync(join(server.dataDirectory, 'http.token'), 'utf8').trim();
    const response = await fetchSafely(`http://${server.addresses.httpAddress}${watchPath}`, {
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
