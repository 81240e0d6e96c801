/** A small MySQL server that does not flush, in a temporary directory, for tests that compare with it. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Connection, ConnectionOptions } from 'mysql2/promise';
import { type LocalMysql, startMysql } from '../../src/lab/local-mysql.ts';

const settings = [
  '--innodb-buffer-pool-size=32M',
  '--innodb-redo-log-capacity=8M',
  '--innodb-flush-method=nosync',
  '--innodb-use-native-aio=0',
  '--performance-schema=0',
  '--skip-log-bin',
];

export class MysqlServer {
  readonly #directory: string;
  readonly #server: LocalMysql;

  private constructor(directory: string, server: LocalMysql) {
    this.#directory = directory;
    this.#server = server;
  }

  static async start(): Promise<MysqlServer> {
    const directory = await mkdtemp(join(tmpdir(), 'obs-mysqld-'));
    try {
      return new MysqlServer(directory, await startMysql(directory, settings));
    } catch (error) {
      await rm(directory, { recursive: true, force: true });
      throw error;
    }
  }

  get port(): number {
    return this.#server.port;
  }

  /** As root, without a database. */
  connect(options: ConnectionOptions = {}): Promise<Connection> {
    return this.#server.connect(options);
  }

  async stop(): Promise<void> {
    await this.#server[Symbol.asyncDispose]();
    await rm(this.#directory, { recursive: true, force: true });
  }
}
