/**
 * The peer of the pair: two PostgreSQL servers in Patroni's synchronous mode, with a database for each
 * tenant. One etcd is their third party, and HAProxy leads clients to the primary. They have no archive.
 */
import { type ChildProcess, spawn, type SpawnOptions } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  closeSync,
  existsSync,
  openSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { ObError } from '../../../base/errors.ts';
import { fetchSafely } from '../../../client/http-request.ts';
import { freePort } from '../../free-port.ts';
import { endProcess } from '../../local-process.ts';
import { waitFor } from '../../wait.ts';
import { findInstallation, hasPostgres, makeDirectory } from '../postgres.ts';
import { postgresSession } from '../postgres-session.ts';
import { isOnPath } from '../tools.ts';
import type { Layout } from './driver.ts';
import { type Member, pairOf, signalTrees, stopGraceMs } from './pair.ts';
import type { Tenants } from './sites.ts';

/** The defaults with the checks of Patroni's sample haproxy.cfg, and the shortest timers that it allows. */
export const patroniTimers = {
  patroni: { dcs: { ttl: 30, loop_wait: 10, retry_timeout: 10 }, checks: 'inter 3s fall 3 rise 2' },
  'patroni-tuned': { dcs: { ttl: 20, loop_wait: 1, retry_timeout: 3 }, checks: 'inter 250ms fall 2 rise 1' },
};
type Timers = (typeof patroniTimers)['patroni'];

const startMs = 120_000;
/** Debian installs HAProxy in /usr/sbin, which is not in an ordinary user's PATH. */
const path = `${process.env['PATH'] ?? '/usr/bin'}:/usr/sbin`;

export const missingForPatroni = (): string[] => [
  ...['patroni', 'etcd', 'haproxy'].filter(tool => !isOnPath(tool) && !existsSync(`/usr/sbin/${tool}`)),
  ...(hasPostgres() ? [] : ['PostgreSQL']),
];

/** The user's variables stay out, because they could name a real cluster. */
function launch(log: string, [tool = '', ...words]: readonly string[], options?: SpawnOptions): ChildProcess {
  const file = openSync(log, 'a');
  const child = spawn(tool, words, {
    cwd: '/',
    env: { PATH: path },
    stdio: ['ignore', file, file],
    ...options,
  });
  closeSync(file);
  return child;
}

/** Returns the result of the last statement. */
async function runSql(
  port: number,
  database: string,
  statements: readonly string[],
): Promise<readonly unknown[]> {
  const session = postgresSession(port, database);
  try {
    let values: readonly unknown[] = [];
    for (const sql of statements) values = await session.query(sql);
    return values;
  } finally {
    await session.end();
  }
}

class PatroniMember implements Member {
  readonly name: string;
  readonly ports: Record<'sql' | 'api', number>;
  readonly #home: string;
  readonly #other: () => PatroniMember;
  #child: ChildProcess | undefined;

  constructor(directory: string, name: string, ports: PatroniMember['ports'], other: () => PatroniMember) {
    this.name = name;
    this.ports = ports;
    this.#home = realpathSync(makeDirectory(directory, name, findInstallation().identity));
    this.#other = other;
  }

  configure(etcd: string, { dcs }: Timers, connections: number): void {
    const listening = (port: number): object => ({
      listen: `127.0.0.1:${port}`,
      connect_address: `127.0.0.1:${port}`,
    });
    const parameters = { max_connections: connections };
    const config = {
      scope: 'bench',
      name: this.name,
      etcd3: { host: etcd },
      restapi: listening(this.ports.api),
      watchdog: { mode: 'off' },
      bootstrap: {
        initdb: ['data-checksums', { auth: 'trust' }, { encoding: 'UTF8' }, { locale: 'C' }],
        dcs: { ...dcs, synchronous_mode: true, postgresql: { use_pg_rewind: true, parameters } },
      },
      postgresql: {
        ...listening(this.ports.sql),
        bin_dir: findInstallation().binary(''),
        data_dir: join(this.#home, 'data'),
        pgpass: join(this.#home, 'pgpass'),
        basebackup: { checkpoint: 'fast' },
        // A killed server would leave its segments in /dev/shm.
        parameters: { unix_socket_directories: '', dynamic_shared_memory_type: 'mmap' },
        authentication: { superuser: { username: 'bench' }, replication: { username: 'replicator' } },
      },
    };
    writeFileSync(`${this.#home}.yaml`, stringify(config, { version: '1.1' }));
    chmodSync(`${this.#home}.yaml`, 0o644);
  }

  async start(): Promise<void> {
    const options = { ...findInstallation().identity, env: { PATH: path, HOME: this.#home } };
    this.#child = launch(`${this.#home}.log`, ['patroni', `${this.#home}.yaml`], options);
    await once(this.#child, 'spawn');
  }

  async stop(): Promise<void> {
    if (this.#child !== undefined) await endProcess(this.#child, 'SIGTERM', stopGraceMs);
  }

  async kill(): Promise<void> {
    this.#signal('SIGKILL');
    if (this.#child !== undefined) await endProcess(this.#child);
  }

  freeze(): void {
    this.#signal('SIGSTOP');
  }

  async takeOver(): Promise<void> {
    const body = JSON.stringify({ leader: this.#other().name, candidate: this.name });
    const response = await fetchSafely(this.#url('switchover'), { method: 'POST', body });
    const what = await response.text();
    if (!response.ok) throw new ObError('OBS_BENCH_TOOL_FAILED', { tool: "Patroni's switchover", what });
  }

  async isProtectedPrimary(): Promise<boolean> {
    if (!(await this.is('primary')) || !(await this.#other().is('synchronous'))) return false;
    // Patroni still calls a standby synchronous that has not reconnected after the primary's restart.
    const standbys = "SELECT 1 FROM pg_stat_replication WHERE state = 'streaming' AND sync_state = 'sync'";
    return (await runSql(this.ports.sql, 'postgres', [standbys])).length > 0;
  }

  async is(role: 'primary' | 'synchronous'): Promise<boolean> {
    const response = await fetchSafely(this.#url(role)).catch(() => null);
    await response?.body?.cancel();
    return response?.ok === true;
  }

  #url(resource: string): string {
    return `http://127.0.0.1:${this.ports.api}/${resource}`;
  }

  #signal(signal: NodeJS.Signals): void {
    const isRunning = this.#child?.exitCode === null && this.#child.signalCode === null;
    signalTrees([isRunning ? this.#child?.pid : undefined, this.#postmaster()], signal);
  }

  /** It is no descendant of Patroni. Its file outlasts a kill, and the id may then be another process's. */
  #postmaster(): number | undefined {
    const data = join(this.#home, 'data');
    try {
      const pid = Number.parseInt(readFileSync(join(data, 'postmaster.pid'), 'utf8'), 10);
      return readlinkSync(`/proc/${pid}/cwd`) === data ? pid : undefined;
    } catch {
      return undefined;
    }
  }
}

const haproxyConfig = (port: number, members: readonly PatroniMember[], { checks }: Timers): string => `
defaults
  mode tcp
  retries 2
  timeout connect 4s
  timeout check 5s
  timeout client 30m
  timeout server 30m
listen primary
  bind 127.0.0.1:${port}
  option httpchk
  default-server ${checks} on-marked-down shutdown-sessions
${members.map(({ name, ports }) => `  server ${name} 127.0.0.1:${ports.sql} check port ${ports.api}`).join('\n')}
`;

async function createDatabases(port: number, { busy, idle, sizeMiB }: Tenants): Promise<void> {
  const run = (database: string, statements: readonly string[]): Promise<unknown> =>
    runSql(port, database, statements);
  const create = (name: string): string => `CREATE DATABASE ${name}`;
  await run('template1', ['CREATE TABLE active (n INT PRIMARY KEY)']);
  await run('postgres', idle.map(create));
  await run('template1', [
    `CREATE TABLE blobs AS SELECT repeat(md5(n::text), 32) AS v FROM generate_series(1, ${sizeMiB * 1_024}) n`,
  ]);
  await run('postgres', [...busy.map(create), 'CHECKPOINT']);
}

/** PostgreSQL's user must be able to reach `directory`. */
export async function patroniLayout(directory: string, tenants: Tenants, timers: Timers): Promise<Layout> {
  const ports = async (): Promise<PatroniMember['ports']> => ({
    sql: await freePort(),
    api: await freePort(),
  });
  const rome: PatroniMember = new PatroniMember(directory, 'rome', await ports(), () => oslo);
  const oslo: PatroniMember = new PatroniMember(directory, 'oslo', await ports(), () => rome);
  const [etcd, etcdPeer] = [`127.0.0.1:${await freePort()}`, `http://127.0.0.1:${await freePort()}`];
  const port = await freePort();
  const others: ChildProcess[] = [];
  const run = (...words: string[]): number => others.push(launch(join(directory, `${words[0]}.log`), words));
  const pair = pairOf([rome, oslo]);
  return {
    ...pair,
    busy: tenants.busy,
    open: name => postgresSession(port, name),
    async start() {
      run(
        'etcd',
        `--data-dir=${join(directory, 'etcd')}`,
        `--listen-client-urls=http://${etcd}`,
        `--advertise-client-urls=http://${etcd}`,
        `--listen-peer-urls=${etcdPeer}`,
        `--initial-advertise-peer-urls=${etcdPeer}`,
        `--initial-cluster=default=${etcdPeer}`,
      );
      for (const member of [rome, oslo]) member.configure(etcd, timers, 2 * tenants.busy.length + 50);
      await rome.start();
      await waitFor('the first Patroni member', startMs, () => rome.is('primary'), 250);
      await createDatabases(rome.ports.sql, tenants);
      await oslo.start();
      writeFileSync(join(directory, 'haproxy.cfg'), haproxyConfig(port, [rome, oslo], timers));
      run('haproxy', '-db', '-f', join(directory, 'haproxy.cfg'));
      await pair.recover();
    },
    async [Symbol.asyncDispose]() {
      await Promise.all([rome.kill(), oslo.kill(), ...others.map(child => endProcess(child))]);
    },
  };
}
