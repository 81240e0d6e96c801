/**
 * Writers that insert rows into one tenant at several ports at once, and record which port acknowledged each
 * row and when.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { createConnection } from 'mysql2/promise';
import { sitePassword } from '../../../src/lab/paired-sites.ts';
import { waitFor } from '../../../src/lab/wait.ts';

export class Writers {
  readonly acknowledged: { n: number; at: string; sentMs: number; answeredMs: number }[] = [];
  readonly errors: string[] = [];
  readonly #tenant: string;
  readonly #running: Promise<void>[] = [];
  readonly #stop = new AbortController();
  readonly #thinkMs: number;
  readonly #addressOf: (place: string) => string;
  #next = 1;

  /** With `addressOf`, the methods take the name of a place, whose address may change. */
  constructor(tenant: string, { thinkMs = 40, addressOf = (place: string) => place } = {}) {
    this.#tenant = tenant;
    this.#thinkMs = thinkMs;
    this.#addressOf = addressOf;
  }

  async query(address: string, sql: string) {
    const connection = await this.#connect(address);
    try {
      return (await connection.query(sql))[0];
    } finally {
      connection.destroy();
    }
  }

  prepare(address: string) {
    return this.query(address, 'CREATE TABLE written (n INTEGER PRIMARY KEY)');
  }

  /**
   * One writer waits for every answer. Another keeps opening connections, so that a site is never without new
   * requests.
   */
  start(addresses: readonly string[]): void {
    for (const address of addresses)
      this.#running.push(this.#write(address, 120_000), this.#write(address, 1_000));
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await Promise.all(this.#running);
  }

  /** Resolves when a row that was sent after this call is acknowledged there. */
  async writesAt(address: string, waitMs: number): Promise<void> {
    const since = performance.now();
    const isDone = () => this.acknowledged.findLast(({ at }) => at === address)?.sentMs > since;
    await waitFor('', waitMs, isDone).catch(() =>
      assert.fail(`${this.#tenant} acknowledges nothing at ${address}: ${this.errors.slice(-4).join('; ')}`),
    );
  }

  /** Since that time, writes moved from `old` to another address at most once. */
  assertOnePrimary(old: string, sinceMs: number): void {
    const recent = this.acknowledged.filter(({ sentMs }) => sentMs >= sinceMs);
    const moved = recent.find(({ at }) => at !== old);
    const late = recent.filter(({ at, sentMs }) => at === old && sentMs > moved?.answeredMs);
    assert.deepEqual(late, [], `${this.#tenant} acknowledged writes at both sites`);
  }

  async assertNothingLost(address: string): Promise<void> {
    const expected = this.acknowledged.map(({ n }) => n);
    const rows = new Set((await this.query(address, 'SELECT n FROM written')).map(({ n }) => n));
    assert.deepEqual(
      expected.filter(n => !rows.has(n)),
      [],
      `${this.#tenant} lost acknowledged rows`,
    );
  }

  #connect(address: string) {
    const [host, port] = this.#addressOf(address).split(':');
    const user = `root@${this.#tenant}`;
    return createConnection({
      host,
      port: Number(port),
      user,
      password: sitePassword,
      connectTimeout: 10_000,
    });
  }

  async #write(at: string, timeout: number): Promise<void> {
    const { signal } = this.#stop;
    const stopped = new Promise(resolve => signal.addEventListener('abort', resolve));
    let connection;
    while (!signal.aborted) {
      try {
        connection ??= (await this.#connect(at)).on('error', () => {});
        const [n, sentMs] = [this.#next++, performance.now()];
        await Promise.race([
          connection.query({ sql: `INSERT INTO written VALUES (${n})`, timeout }),
          stopped,
        ]);
        if (!signal.aborted) this.acknowledged.push({ n, at, sentMs, answeredMs: performance.now() });
        await sleep(this.#thinkMs);
      } catch (error) {
        this.errors.push(`${at} ${error.message}`);
        connection?.destroy();
        connection = undefined;
        await sleep(5 * this.#thinkMs);
      }
    }
    connection?.destroy();
  }
}
