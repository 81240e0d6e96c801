/** A real MySQL server on a free loopback port, in a temporary directory, for tests that compare with it. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { type Connection, type ConnectionOptions, createConnection } from 'mysql2/promise';
import { freePort } from '../../src/lab/free-port.ts';

export class MysqlServer {
  readonly #directory: string;
  readonly #port: number;
  #process: ChildProcess | undefined;

  private constructor(directory: string, port: number) {
    this.#directory = directory;
    this.#port = port;
  }

  static async start(): Promise<MysqlServer> {
    const server = new MysqlServer(await mkdtemp(join(tmpdir(), 'obs-mysqld-')), await freePort());
    try {
      await server.#start();
      return server;
    } catch (error) {
      await server.stop();
      throw error;
    }
  }

  async #start(): Promise<void> {
    const options = [
      '--no-defaults',
      `--user=${userInfo().username}`,
      `--datadir=${join(this.#directory, 'data')}`,
      '--innodb-buffer-pool-size=32M',
      '--innodb-redo-log-capacity=8M',
      '--innodb-flush-method=nosync',
      '--innodb-use-native-aio=0',
      '--performance-schema=0',
      '--skip-log-bin',
    ];
    await promisify(execFile)('mysqld', [...options, '--initialize-insecure']);
    const listening = [
      '--bind-address=127.0.0.1',
      `--port=${this.#port}`,
      `--socket=${join(this.#directory, 'socket')}`,
      '--mysqlx=0',
    ];
    const child = spawn('mysqld', [...options, ...listening], { stdio: ['ignore', 'ignore', 'pipe'] });
    this.#process = child;
    const log: string[] = [];
    await new Promise((resolve, reject) => {
      createInterface({ input: child.stderr }).on('line', line => {
        log.push(line);
        if (line.includes('ready for connections')) resolve(null);
      });
      child.on('exit', code => reject(new Error(`mysqld exited with ${code}:\n${log.join('\n')}`)));
    });
  }

  /** As root, without a database. */
  connect(options: ConnectionOptions = {}): Promise<Connection> {
    return createConnection({ host: '127.0.0.1', port: this.#port, user: 'root', ...options });
  }

  async stop(): Promise<void> {
    if (this.#process?.kill('SIGKILL') === true) await once(this.#process, 'exit');
    await rm(this.#directory, { recursive: true, force: true });
  }
}
