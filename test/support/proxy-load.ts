/**
 * Sixteen mysql2 connections with sysbench beside them, and a record of what each was told. They never
 * reconnect, and repeat a write only if they do not find it after error 4012.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Connection, createConnection, type RowDataPacket } from 'mysql2/promise';
import { sysbench } from '../../src/lab/bench/sysbench.ts';
import { credentials } from './two-sites.ts';

const clients = 16;
/** The servers need CPU too. */
const pauseMs = 10;
const sysbenchLoad = { script: 'oltp_read_write', threads: 2, seconds: 3, rows: 200 };

export interface Write {
  readonly key: string;
  /** The number of rows inserted. */
  readonly rows: number;
  /** `acknowledged`, or the number of its error */
  outcome: 'running' | 'acknowledged' | number;
}

export interface ClientError {
  readonly client: number;
  readonly errno: number;
  readonly sql: string;
  readonly message: string;
}

const connect = (port: number): Promise<Connection> =>
  createConnection({ host: '127.0.0.1', port, ...credentials, connectTimeout: 120_000 });

export class ProxyLoad {
  readonly writes: Write[] = [];
  readonly errors: ClientError[] = [];
  /** Counts transactions that sysbench had to retry. */
  sysbenchErrors = 0;
  readonly #port: number;
  readonly #name: string;
  readonly #acknowledged: number[] = Array.from({ length: clients }, () => 0);
  readonly #running: Promise<void>[] = [];
  #failure: Error | undefined;
  #isStopping = false;

  /** Creates the tables. */
  static async prepare(port: number): Promise<void> {
    const connection = await connect(port);
    await connection.query('CREATE TABLE written (k VARCHAR(40), client INT, INDEX (k))');
    await connection.end();
    await sysbench({ driver: 'mysql', port, ...credentials }, { ...sysbenchLoad, command: 'prepare' });
  }

  /** `name` makes its keys unique. */
  constructor(port: number, name: string) {
    this.#port = port;
    this.#name = name;
    const work = [
      ...Array.from({ length: clients }, (_, client) => this.#runClient(client)),
      ...[true, false].map(prepared => this.#runSysbench(prepared)),
    ];
    for (const each of work)
      this.#running.push(
        each.catch((error: Error) => {
          this.#failure ??= error;
        }),
      );
  }

  /**
   * Resolves when every client has had another write acknowledged. Rejects if one has lost its connection.
   */
  async progress(): Promise<void> {
    const before = [...this.#acknowledged];
    while (this.#acknowledged.some((count, client) => count === before[client])) {
      if (this.#failure !== undefined) throw this.#failure;
      await sleep(pauseMs);
    }
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await Promise.all(this.#running);
    if (this.#failure !== undefined) throw this.#failure;
  }

  /**
   * The writes whose rows are not what their client was told. `isExcused`: a write that may be missing as a
   * whole.
   */
  async wrongWrites(isExcused: (index: number) => boolean = () => false): Promise<Write[]> {
    const connection = await connect(this.#port);
    const [rows] = await connection.query<RowDataPacket[]>(
      'SELECT k, COUNT(client) AS n FROM written GROUP BY k',
    );
    await connection.end();
    const found = new Map(rows.map(row => [row['k'] as string, row['n'] as number]));
    return this.writes.filter(({ key, rows: all, outcome }, index) => {
      const count = found.get(key) ?? 0;
      // A write that ends with 4012 was found by its read-back.
      const isCommitted = outcome === 'acknowledged' || outcome === 4012;
      return count === 0 ? isCommitted && !isExcused(index) : count !== all || !isCommitted;
    });
  }

  /** Half of the clients use prepared statements, and half of each half transactions. */
  async #runClient(client: number): Promise<void> {
    const connection = await connect(this.#port);
    connection.on('error', (error: Error) => {
      this.#failure ??= error;
    });
    const run = (sql: string, key: string) =>
      client % 2 === 0 ? connection.query(sql, [key]) : connection.execute(sql, [key]);
    const isTransaction = client % 4 >= 2;
    const isWritten = async ({ key }: Write): Promise<boolean> =>
      ((await run('SELECT k FROM written WHERE k = ?', key))[0] as RowDataPacket[]).length > 0;
    const attempt = async (write: Write): Promise<void> => {
      write.outcome = 'running';
      try {
        if (isTransaction) await connection.query('BEGIN');
        for (let row = 0; row < write.rows; row++)
          await run('INSERT INTO written VALUES (?, @client)', write.key);
        if (isTransaction) await connection.query('COMMIT');
        write.outcome = 'acknowledged';
        this.#acknowledged[client] = (this.#acknowledged[client] ?? 0) + 1;
        await isWritten(write);
      } catch (error) {
        const { errno, sql, message, fatal } = error as ClientError & { fatal?: boolean };
        if (fatal === true || errno === undefined) throw error;
        if (write.outcome === 'running') write.outcome = errno;
        this.errors.push({ client, errno, sql, message });
      }
    };
    // A row whose session has lost this variable is not counted.
    await connection.query(`SET @client = ${client}`);
    while (!this.#isStopping) {
      const write: Write = {
        key: `${this.#name}-${this.writes.length}`,
        rows: isTransaction ? 2 : 1,
        outcome: 'running',
      };
      this.writes.push(write);
      do await attempt(write);
      while (write.outcome === 4012 && !(await isWritten(write)));
      await sleep(pauseMs);
    }
    await connection.end();
  }

  /** A lost connection ends sysbench, as does any error but these two. */
  async #runSysbench(prepared: boolean): Promise<void> {
    const target = { driver: 'mysql', port: this.#port, ...credentials } as const;
    while (!this.#isStopping) {
      const { errors } = await sysbench(target, {
        ...sysbenchLoad,
        command: 'run',
        prepared,
        ignoredErrors: [1213, 4012],
      });
      this.sysbenchErrors += errors;
    }
  }
}
