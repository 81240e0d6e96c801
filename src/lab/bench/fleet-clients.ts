/** The fleet benchmark's active tenants. Each has one client that writes steadily through the proxy. */
import { setTimeout as sleep } from 'node:timers/promises';
import { createPool, type Pool } from 'mysql2/promise';
import { countByMessage, type Fleet, password } from './fleet-sites.ts';

const writeEveryMs = 200;
const giveUpMs = 300_000;

interface Client {
  readonly name: string;
  readonly pool: Pool;
  readonly acknowledged: number[];
  /** When the last acknowledged write was sent, and when it was acknowledged. */
  sentAt: number;
  acknowledgedAt: number;
}

export class ActiveClients {
  /** The number of failed writes by message. */
  readonly errors = new Map<string, number>();
  readonly #clients: readonly Client[];
  readonly #running: Promise<unknown>;
  #isStopped = false;
  #rest: Promise<unknown> = Promise.resolve();
  #pauseMs = 0;
  #restedMs = 0;

  constructor(port: number, names: readonly string[]) {
    this.#clients = names.map(name => ({
      name,
      pool: createPool({ host: '127.0.0.1', port, user: `root@${name}`, password, connectionLimit: 1 }),
      acknowledged: [],
      sentAt: 0,
      acknowledgedAt: performance.now(),
    }));
    this.#running = Promise.all(this.#clients.map(client => this.#write(client)));
  }

  /** The total time for which the clients have rested, so that the servers ran without their load. */
  get unloadedSeconds(): number {
    return this.#restedMs / 1_000;
  }

  /** Runs an event and waits until all clients write again. Returns any client's longest commit gap. */
  async pauseSeconds(event: () => Promise<unknown>): Promise<number> {
    this.#pauseMs = 0;
    await event();
    const ended = performance.now();
    for (;;) {
      const stuck = this.#clients.filter(({ sentAt }) => sentAt < ended);
      if (stuck.length === 0) return this.#pauseMs / 1_000;
      if (performance.now() > ended + giveUpMs)
        throw new Error(`${stuck.length} active tenants take no write, first ${stuck[0]?.name}`);
      await sleep(writeEveryMs);
    }
  }

  /** The clients begin no write until `work` has ended. That time is no pause. */
  async restDuring(work: Promise<void>): Promise<void> {
    const started = performance.now();
    this.#rest = work.catch(() => {});
    await work;
    this.#restedMs += performance.now() - started;
    for (const client of this.#clients) client.acknowledgedAt = performance.now();
  }

  async stop(): Promise<void> {
    if (this.#isStopped) return;
    this.#isStopped = true;
    await this.#running;
    await Promise.allSettled(this.#clients.map(({ pool }) => pool.end()));
  }

  /** Counts the acknowledged rows that are missing. */
  async lostCommits(fleet: Fleet): Promise<number> {
    let lost = 0;
    for (const { name, acknowledged } of this.#clients) {
      const expected = [...acknowledged];
      const stored = new Set(
        (await fleet.query(name, ['SELECT n FROM active'], fleet.proxy)).map(row => row['n']),
      );
      lost += expected.filter(n => !stored.has(n)).length;
    }
    return lost;
  }

  async #write(client: Client): Promise<void> {
    await sleep(Math.random() * writeEveryMs);
    for (let n = 0; !this.#isStopped; n += 1) {
      await this.#rest;
      const sentAt = performance.now();
      try {
        await client.pool.query(`INSERT INTO active VALUES (${n})`);
        client.acknowledged.push(n);
        this.#pauseMs = Math.max(this.#pauseMs, performance.now() - client.acknowledgedAt);
        Object.assign(client, { sentAt, acknowledgedAt: performance.now() });
      } catch (error) {
        countByMessage(this.errors, error as Error);
      }
      await sleep(writeEveryMs);
    }
  }
}
