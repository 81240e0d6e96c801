/**
 * The baseline of several benchmarks: a private PostgreSQL with its durable defaults (fsync and
 * synchronous_commit on). It runs alone, or with streaming standbys of which one must flush each commit
 * (`ANY 1`). It uses Debian's binaries, listens on loopback and keeps its data in the benchmark's directory.
 */
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { chmodSync, chownSync, existsSync, mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { must } from '../../base/assert.ts';
import { ObError } from '../../base/errors.ts';
import { freePort } from '../free-port.ts';
import { endProcess } from '../local-process.ts';
import type { Session } from './active-clients.ts';
import { postgresSession } from './postgres-session.ts';
import type { SlowDisk } from './slow-disk.ts';
import type { SysbenchTarget } from './sysbench.ts';

const binariesRoot = '/usr/lib/postgresql';
const startMs = 20_000;
const pollMs = 100;

export type Query = (sql: string) => Promise<string>;

export interface Postgres extends AsyncDisposable {
  readonly target: SysbenchTarget;
  /** Of the primary and its standbys. */
  readonly pids: readonly number[];
  /** Connects to the primary (0) or a standby. Statements run one at a time and resolve with one column. */
  connect(server: number, database?: string): Query & { readonly end: () => Promise<void> };
}

interface Installation {
  readonly binary: (name: string) => string;
  /** The package's system user, because PostgreSQL refuses to run as root. */
  readonly identity: { readonly uid: number; readonly gid: number } | undefined;
}

interface Instance {
  readonly port: number;
  readonly child: ChildProcess;
}

/** Throws OBS_BENCH_PEER_MISSING if PostgreSQL is missing or fails to start. `settings` override defaults. */
export async function startPostgres(
  directory: string,
  standbys = 0,
  settings: readonly string[] = [],
  disk?: SlowDisk,
): Promise<Postgres> {
  const installation = findInstallation();
  const { binary, identity } = installation;
  // PostgreSQL's user must be able to reach its directory inside this one.
  if (identity !== undefined) chmodSync(directory, 0o711);
  if (identity !== undefined && disk !== undefined) chownSync(disk.stateFile, identity.uid, identity.gid);
  const options = { ...identity, cwd: '/', stdio: 'ignore' as const };
  const primaryDirectory = makeDirectory(directory, 'postgres', identity);
  execFileSync(
    binary('initdb'),
    ['-D', primaryDirectory, '-U', 'bench', '-A', 'trust', '-E', 'UTF8', '--locale=C'],
    options,
  );
  const started: Instance[] = [];
  const sessions: Session[] = [];
  const stop = async (): Promise<void> => {
    for (const session of sessions) await session.end();
    for (const { child } of started.toReversed()) await endProcess(child, 'SIGINT');
  };
  try {
    const primary = await run(installation, primaryDirectory, settings, disk);
    started.push(primary);
    const names = Array.from({ length: standbys }, (_, index) => `s${index + 1}`);
    for (const name of names) {
      const copy = makeDirectory(directory, `postgres-${name}`, identity);
      const source = `host=127.0.0.1 port=${primary.port} user=bench application_name=${name}`;
      execFileSync(
        binary('pg_basebackup'),
        ['-D', copy, '-d', source, '-R', '-X', 'stream', '-c', 'fast'],
        options,
      );
      started.push(await run(installation, copy, settings, disk));
    }
    const psql = (sql: string): string =>
      execFileSync(
        binary('psql'),
        ['-h', '127.0.0.1', '-p', String(primary.port), '-U', 'bench', '-d', 'postgres', '-Atc', sql],
        { encoding: 'utf8', cwd: '/' },
      ).trim();
    psql('CREATE DATABASE bench');
    if (standbys > 0) {
      psql(`ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (${names.join(', ')})'`);
      psql('SELECT pg_reload_conf()');
      await until(
        () =>
          psql("SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'") === String(standbys),
        primary.child,
      );
    }
    const connect: Postgres['connect'] = (server, database = 'bench') => {
      const session = postgresSession(must(started[server], 'a PostgreSQL server').port, database);
      sessions.push(session);
      const query: Query = async sql => (await session.query(sql)).join('\n');
      return Object.assign(query, { end: () => session.end() });
    };
    const pids = started.map(({ child }) => must(child.pid, 'a running PostgreSQL'));
    return { target: { driver: 'pgsql', port: primary.port }, pids, connect, [Symbol.asyncDispose]: stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

export const hasPostgres = (): boolean => existsSync(binariesRoot);

export function findInstallation(): Installation {
  const version = hasPostgres() ? readdirSync(binariesRoot).sort().at(-1) : undefined;
  if (version === undefined)
    throw new ObError('OBS_BENCH_PEER_MISSING', { peer: 'PostgreSQL', packages: 'postgresql' });
  const user = process.getuid?.() === 0 ? 'postgres' : undefined;
  return {
    binary: name => join(binariesRoot, version, 'bin', name),
    identity: user === undefined ? undefined : identityOf(user),
  };
}

export function makeDirectory(parent: string, name: string, identity: Installation['identity']): string {
  const path = join(parent, name);
  mkdirSync(path, { recursive: true, mode: 0o700 });
  if (identity !== undefined) chownSync(path, identity.uid, identity.gid);
  return path;
}

async function run(
  { binary, identity }: Installation,
  data: string,
  own: readonly string[],
  disk: SlowDisk | undefined,
): Promise<Instance> {
  const port = await freePort();
  const settings = ['max_connections=200', 'shared_buffers=256MB', ...own];
  const child = spawn(
    binary('postgres'),
    ['-D', data, '-p', String(port), '-h', '127.0.0.1', '-k', data, ...settings.flatMap(one => ['-c', one])],
    { ...identity, cwd: '/', stdio: 'ignore', env: disk?.environment },
  );
  const isReady = (): boolean =>
    spawnSync(binary('pg_isready'), ['-h', '127.0.0.1', '-p', String(port)], { cwd: '/' }).status === 0;
  await until(isReady, child);
  return { port, child };
}

function identityOf(user: string): { uid: number; gid: number } {
  const id = (flag: string): number => Number(execFileSync('id', [flag, user], { encoding: 'utf8' }));
  return { uid: id('-u'), gid: id('-g') };
}

/** Polls until the condition holds; an error counts as false. Throws OBS_BENCH_PEER_MISSING on timeout. */
async function until(holds: () => boolean, child: ChildProcess): Promise<void> {
  const deadline = performance.now() + startMs;
  for (;;) {
    let problem: unknown;
    try {
      if (holds()) return;
    } catch (error) {
      problem = error;
    }
    if (child.exitCode !== null || performance.now() > deadline) {
      throw new ObError(
        'OBS_BENCH_PEER_MISSING',
        { peer: 'a working PostgreSQL', packages: 'postgresql' },
        problem,
      );
    }
    await sleep(pollMs);
  }
}
