/**
 * Runs the servers of any checkout from configuration files in a directory. Shared by the fixture writer and
 * the tests.
 */
import { execFile } from 'node:child_process';
import { appendFileSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import Database from 'better-sqlite3';
import { createConnection } from 'mysql2/promise';
import { parse } from 'yaml';
import { ApiClient } from '../../src/client/api-client.ts';
import { reservePort } from '../../src/lab/free-port.ts';
import { LocalProcess } from '../../src/lab/local-process.ts';
import { FakeS3 } from '../support/fake-s3.ts';
import { until } from '../support/wait.ts';

export const thisCheckout = join(import.meta.dirname, '../..');
export const fixtures = join(import.meta.dirname, 'fixtures');
export const releases = (): string[] => readdirSync(fixtures);

/** The releases that have tokens, jobs, proxies, page checksums and encrypted archives. */
export const hasOperations = (release: string): boolean => release !== '0.1.0';

/** The releases that have an observer, tenant groups, Unicode collations and FULLTEXT keys. */
export const hasObserver = (release: string): boolean => hasOperations(release) && release !== '0.2.0';

/** The releases that have cold tenants, a catalogue, inline manifests and named migrations. */
export const hasColdTenants = (release: string): boolean => hasObserver(release) && release !== '0.3.0';

/** The releases that have pruned manifests, durable ends and cold debts. */
export const hasColdDebts = (release: string): boolean => hasColdTenants(release) && release !== '0.4.0';

/** The releases that have archive ids and stamps, settings in exports, and a window by default or by level. */
export const hasLevels = (release: string): boolean => hasColdDebts(release) && release !== '0.5.0';

/** The releases that store the outcomes of a proxy's writes, and standbys' reports in the archive. */
export const hasOutcomes = (release: string): boolean => hasLevels(release) && release !== '0.6.0';

/** The releases that have the archive as an observer, staged commits and vectors, and no levels any more. */
export const hasLeases = (release: string): boolean => hasOutcomes(release) && release !== '0.7.0';

/** The label of the last row that `outage.tar.gz` has in the log of `notes`. */
export const lastLabel = 'the last write before the kill';

export const password = 'fixture-password';
export const clusterServers = ['cluster-1', 'cluster-2', 'cluster-3'];
export const allServers = ['single', ...clusterServers];
export const groupMembers = ['orders', 'payments'];
const allProcesses = [...allServers, 'remote', 'observer', 'bucket', 'proxy'];

const firstPort = 19_400;
const listeners = ['sql', 'peer', 'http', 'cluster'] as const;

/** Data directories store their addresses, so the ports are fixed. They lie below the range of `freePort`. */
export const portOf = (server: string, listener: (typeof listeners)[number]): number =>
  firstPort + allProcesses.indexOf(server) * listeners.length + listeners.indexOf(listener);

/** Waits for any other process that uses the fixed ports, then holds them until this process exits. */
export async function reserveFixedPorts(): Promise<void> {
  for (const port of allProcesses.flatMap(server => listeners.map(listener => portOf(server, listener))))
    await until(async () => {
      if (!(await reservePort(port))) throw new Error(`port ${port} is in use; the fixtures need it`);
    });
}

export const bucketLocation = `s3://fixture/site?endpoint=http://127.0.0.1:${portOf('bucket', 'http')}&access_id=test-key&access_key=${password}`;

/** Serves `bucketLocation`, starting with these objects in base64. */
export async function serveBucket(objects: Record<string, string> = {}): Promise<FakeS3> {
  const bucket = new FakeS3();
  bucket.buckets.add('fixture');
  for (const [key, text] of Object.entries(objects)) bucket.objects.set(key, Buffer.from(text, 'base64'));
  await bucket.listen(portOf('bucket', 'http'));
  return bucket;
}

class ConfiguredProcess extends LocalProcess {
  async start(command: string): Promise<void> {
    await this.launch([...command.split(' '), '--config', `${this.name}.yaml`])();
  }
}

/** Server NAME has the configuration file `NAME.yaml` and the data directory `NAME`. */
export class Deployment {
  readonly directory: string;
  /** How far the time of day of the processes that start next is behind the system's. */
  behindMs = 0;
  readonly #program: string;
  readonly #processes = new Map<string, LocalProcess>();

  constructor(checkout: string, directory: string) {
    this.directory = directory;
    this.#program = join(checkout, 'bin/obstandby.js');
  }

  /** Resolves when the process has printed its first line: it serves, or waits for its cluster. */
  async start(name: string, command = name === 'observer' ? name : 'server'): Promise<void> {
    const logs = join(this.directory, 'logs');
    mkdirSync(logs, { recursive: true });
    const started = new ConfiguredProcess(name, join(logs, `${name}.log`));
    started.program = this.#program;
    started.wrapper = ['env', `--chdir=${this.directory}`];
    const clock = encodeURIComponent(`const { now } = Date; Date.now = () => now() - ${this.behindMs};`);
    if (this.behindMs > 0)
      started.wrapper = [...started.wrapper, `NODE_OPTIONS=--import=data:text/javascript,${clock}`];
    this.#processes.set(name, started);
    await started.start(command);
  }

  /** Starts a proxy for the server, and runs one statement through it as `user@tenant`. */
  async queryThroughProxy(name: string, user: string, sql: string): Promise<void> {
    const [port, httpPort] = [portOf('proxy', 'sql'), portOf('proxy', 'http')];
    const flags = ['--site', `${name}.yaml`, '--port', String(port), '--http-port', String(httpPort)];
    await this.run(['proxy', 'init', ...flags]);
    const path = join(this.directory, 'proxy.yaml');
    appendFileSync(path, 'workers: 1\ndrainMs: 0\n');
    await this.start('proxy', 'proxy run');
    const connection = await until(() => createConnection({ host: '127.0.0.1', port, user, password }));
    await connection.query(sql).finally(() => connection.destroy());
    await this.kill(['proxy']);
    rmSync(path);
  }

  async kill(names = [...this.#processes.keys()]): Promise<void> {
    await Promise.all(names.map(async name => this.#processes.get(name)?.kill()));
  }

  /** Runs the checkout's command against a server, and rejects unless it exits with 0. */
  command(name: string, ...words: string[]): Promise<void> {
    return this.run([...words, '--config', `${name}.yaml`]);
  }

  /** Runs the checkout's command in the directory, and rejects unless it exits with 0. */
  async run(words: string[]): Promise<void> {
    await promisify(execFile)(process.execPath, [this.#program, ...words], {
      cwd: this.directory,
      env: { ...process.env, OBSTANDBY_PASSWORD: password },
    });
  }

  http(name: string): { url: string; token: string } {
    const token = readFileSync(join(this.directory, name, 'http.token'), 'utf8').trim();
    return { url: `http://127.0.0.1:${this.#config(name).http.port}`, token };
  }

  api(name: string): ApiClient {
    return new ApiClient(this.http(name));
  }

  /** Runs one statement, once, as `user@tenant`. */
  async query(name: string, user: string, sql: string, values: unknown[] = []): Promise<unknown[]> {
    const connection = await createConnection({
      host: '127.0.0.1',
      port: this.#config(name).sql.port,
      user,
      password,
    });
    try {
      await connection.query("SET ob_read_consistency = 'WEAK'");
      return (await connection.query({ sql, values, rowsAsArray: true }))[0] as unknown[];
    } finally {
      connection.destroy();
    }
  }

  /** Runs statements in SQLite's dialect, and returns the rows of the last. */
  async querySqlite(name: string, tenant: string, ...statements: string[]): Promise<unknown[]> {
    const { port } = this.#config(name).sql;
    const connection = await createConnection({ host: '127.0.0.1', port, user: `root@${tenant}`, password });
    try {
      let rows: unknown;
      for (const sql of ["SET ob_read_consistency = 'WEAK'", "SET ob_sql_dialect = 'sqlite'", ...statements])
        [rows] = await connection.query({ sql, rowsAsArray: true });
      return rows as unknown[];
    } finally {
      connection.destroy();
    }
  }

  /** Runs a write on whichever of the servers leads. The statement must be idempotent. */
  write(names: readonly string[], tenant: string, sql: string, values: unknown[] = []): Promise<unknown> {
    let attempt = 0;
    return until(() => this.query(names[attempt++ % names.length] ?? '', `root@${tenant}`, sql, values));
  }

  /** The rows that this server's replica has applied. */
  rows(name: string, tenant: string, user = 'root'): Promise<unknown[]> {
    return this.query(name, `${user}@${tenant}`, 'SELECT id, label, price, hex(body) FROM items ORDER BY id');
  }

  /** What the sys tenant holds besides tenants, as the API shows it. */
  async siteRecords(name: string) {
    const api = this.api(name);
    const { jobs } = await api.call('jobs', { tenant: 'stock' });
    return {
      tokens: await api.call('token-list', {}),
      schedule: jobs.find(({ kind }) => kind === 'verify')?.schedule,
      runs: await api.call('job-history', { tenant: 'stock', kind: 'verify' }),
      fleets: (await api.call('proxy-list', {})).fleets,
      parameterChanges: (await api.call('proxy-parameters', { fleet: 'web' })).history,
      site: await api.call('site-status', {}),
      events: await api.call('event-list', { limit: 200 }),
    };
  }

  /** The rows of a hidden table, by default of the sys tenant, read from the running server's file. */
  hiddenRows(name: string, table: string, tenantId = 1): unknown[] {
    const path = join(this.directory, name, `tenants/${tenantId}/db/tenant.db`);
    const database = new Database(path, { readonly: true });
    try {
      return database.prepare(`SELECT * FROM ${table}`).all();
    } finally {
      database.close();
    }
  }

  async observerStatus() {
    const { url, token } = this.http('observer');
    return (await fetch(`${url}/status`, { headers: { authorization: `Bearer ${token}` } })).json();
  }

  #config(name: string) {
    return parse(readFileSync(join(this.directory, `${name}.yaml`), 'utf8'));
  }
}
