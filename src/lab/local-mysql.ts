/** A real MySQL server on a free loopback port, for the benchmarks and tests that compare with it. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { type Connection, type ConnectionOptions, createConnection } from 'mysql2/promise';
import { ObError } from '../base/errors.ts';
import { freePort } from './free-port.ts';
import { endProcess } from './local-process.ts';

export interface LocalMysql extends AsyncDisposable {
  readonly port: number;
  /** By default as root, who has no password, and without a database. */
  connect(options?: ConnectionOptions): Promise<Connection>;
}

/** Runs the `mysqld` of the PATH. `settings` are its options that differ from the defaults. */
export async function startMysql(directory: string, settings: readonly string[]): Promise<LocalMysql> {
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  const data = join(directory, 'data');
  const options = ['--no-defaults', `--user=${userInfo().username}`, `--datadir=${data}`, ...settings];
  await promisify(execFile)('mysqld', [...options, '--initialize-insecure']).catch((error: Error) => {
    throw new ObError('OBS_BENCH_TOOL_FAILED', { tool: 'mysqld', what: error.message }, error);
  });
  const port = await freePort();
  // The socket's path is relative to the data directory, because it may have only 107 bytes.
  const listening = ['--bind-address=127.0.0.1', `--port=${port}`, '--socket=socket', '--mysqlx=0'];
  const child = spawn('mysqld', [...options, ...listening], { stdio: ['ignore', 'ignore', 'pipe'] });
  await untilReady(child, child.stderr);
  return {
    port,
    connect: own => createConnection({ host: '127.0.0.1', port, user: 'root', ...own }),
    [Symbol.asyncDispose]: () => endProcess(child),
  };
}

function untilReady(child: ChildProcess, input: NodeJS.ReadableStream): Promise<void> {
  const log: string[] = [];
  return new Promise((resolve, reject) => {
    createInterface({ input }).on('line', line => {
      log.push(line);
      if (line.includes('ready for connections')) resolve();
    });
    child.on('close', code => {
      const what = `it exited with ${code}:\n${log.join('\n')}`;
      reject(new ObError('OBS_BENCH_TOOL_FAILED', { tool: 'mysqld', what }));
    });
  });
}
