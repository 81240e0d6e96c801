/**
 * The recommended layout on one machine: three servers, a standby site, an archive and a proxy. The servers
 * have the default settings, except that tenants go idle sooner until `useDefaults`.
 */
import { randomUUID } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { type Connection, createConnection, type RowDataPacket } from 'mysql2/promise';
import { must } from '../../base/assert.ts';
import { LocalCluster } from '../local-cluster.ts';
import type { LocalProcess } from '../local-process.ts';
import { LocalProxy } from '../local-proxy.ts';
import { mustSucceed } from '../paired-sites.ts';
import { waitFor } from '../wait.ts';
import { type Customer, type DaySystem, migration, schema, update } from './day-load.ts';
import { forEach, password } from './fleet-sites.ts';
import { treeCpuMs } from './machine.ts';

const template = 'template';
const parallelCalls = 4;
const coldMsMax = 900_000;
const coolAfterVariable = 'OBSTANDBY_TENANT_COOL_AFTER_MS';

interface DayOptions {
  readonly coolAfterMs: number;
  /** By default, a new directory. */
  readonly archive?: string | undefined;
  /** Top-level keys of the proxy's configuration. */
  readonly proxy?: object;
}

export class DaySites implements DaySystem, AsyncDisposable {
  /** Each tenant's token for libSQL clients. */
  readonly tokens = new Map<string, string>();
  readonly #proxy: LocalProxy;
  readonly #coolAfterMs: number;
  readonly #acknowledged = new Map<string, number>();
  #primary: LocalCluster;
  #standby: LocalCluster;

  private constructor(primary: LocalCluster, standby: LocalCluster, proxy: LocalProxy, coolAfterMs: number) {
    this.#coolAfterMs = coolAfterMs;
    this.#primary = primary;
    this.#standby = standby;
    this.#proxy = proxy;
  }

  /** Writes the configurations; nothing runs yet. */
  static async make(directory: string, { coolAfterMs, archive, proxy }: DayOptions): Promise<DaySites> {
    mkdirSync(join(directory, 'archive'), { recursive: true });
    const location = archive ?? pathToFileURL(join(directory, 'archive')).href;
    const site = (name: string, servers: number): Promise<LocalCluster> =>
      LocalCluster.make(name, directory, {
        servers,
        environment: { ...process.env, [coolAfterVariable]: String(coolAfterMs) },
        settings: { archive: { location } },
      });
    return new DaySites(
      await site('rome', 3),
      await site('oslo', 1),
      new LocalProxy(directory, proxy),
      coolAfterMs,
    );
  }

  get processes(): LocalProcess[] {
    return [...this.#primary.servers, ...this.#standby.servers, this.#proxy];
  }

  async start(): Promise<void> {
    const [primary, standby] = [this.#primary, this.#standby];
    await Promise.all([primary.start(), standby.start()]);
    await standby.call('standby-follow', await primary.call('standby-credential', { site: standby.name }));
    await primary.call('tenant-create', { name: template, rootPassword: password });
    await this.#proxy.start([primary, standby]);
    const connection = await this.#logIn(template);
    for (const statement of schema) await connection.query(statement);
    await connection.end();
  }

  cpuMs(): number {
    return this.processes.reduce((sum, { pid }) => sum + treeCpuMs(must(pid, 'a running process')), 0);
  }

  async signUp(names: readonly string[]): Promise<void> {
    await forEach(names, parallelCalls, async name => {
      const request = { name, template, secret: randomUUID(), rootPassword: password };
      this.tokens.set(name, (await this.#primary.call('tenant-sign-up', request)).token);
    });
    await this.untilCold();
  }

  async migrate(names: readonly string[]): Promise<void> {
    await forEach(names, parallelCalls, async name => {
      const request = { name, sql: migration, migration: 'add-note', dialect: 'mysql' } as const;
      await this.#primary.call('tenant-script', request);
    });
  }

  async useWarmSet(): Promise<void> {
    await this.untilCold();
    await this.#restart(String(this.#coolAfterMs));
  }

  /** Otherwise a database would close between two sparse commits. */
  useDefaults(): Promise<void> {
    return this.#restart(null);
  }

  async #restart(coolOthersAfterMs: string | null): Promise<void> {
    for (const site of [this.#standby, this.#primary]) {
      await site.stop();
      for (const server of site.servers) {
        server.setEnvironment(coolAfterVariable, null);
        server.setEnvironment('OBSTANDBY_TENANT_COOL_OTHERS_AFTER_MS', coolOthersAfterMs);
      }
      await site.start();
    }
    await this.#primary.leaderOf('sys');
  }

  /** Waits until every tenant is archived, and cold at both sites. */
  async untilCold(): Promise<void> {
    for (const site of [this.#standby, this.#primary]) {
      const allAreCold = async (): Promise<boolean> =>
        (await site.call('tenant-list', {})).filter(
          ({ cold, role, logMode }) => cold === true && (role === 'STANDBY' || logMode === 'ARCHIVELOG'),
        ).length > this.tokens.size;
      // A listing costs the servers time for each tenant.
      await waitFor(
        `the tenants of ${site.name} to cool`,
        coldMsMax,
        allAreCold,
        500 + 10 * this.tokens.size,
      );
    }
  }

  async connect(name: string): Promise<Customer> {
    const connection = await this.#logIn(name);
    return {
      commit: async () => {
        const started = performance.now();
        await connection.query(update());
        this.acknowledge(name);
        return performance.now() - started;
      },
      close: () => connection.end(),
    };
  }

  /** Records a commit that `lostCommits` must find. */
  acknowledge(name: string): void {
    this.#acknowledged.set(name, (this.#acknowledged.get(name) ?? 0) + 1);
  }

  async switchOver(): Promise<void> {
    mustSucceed(await this.#standby.call('site-role-change', { kind: 'switchover' }));
    [this.#primary, this.#standby] = [this.#standby, this.#primary];
  }

  async lostCommits(): Promise<number> {
    let lost = 0;
    await forEach([...this.#acknowledged], parallelCalls, async ([name, acknowledged]) => {
      const connection = await this.#logIn(name);
      const [rows] = await connection.query<RowDataPacket[]>('SELECT SUM(quantity) AS total FROM orders');
      lost += Math.max(0, acknowledged - Number(rows[0]?.['total']));
      await connection.end();
    });
    return lost;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.processes.map(each => each.kill()));
  }

  /** With mysql2's default timeouts. */
  async #logIn(name: string): Promise<Connection> {
    const port = this.#proxy.sqlPort;
    const connection = await createConnection({ host: '127.0.0.1', port, user: `root@${name}`, password });
    // The next statement reports a broken connection.
    return connection.on('error', () => {});
  }
}
