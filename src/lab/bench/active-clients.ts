/** Busy tenants. Each has one client, which inserts into its table `active` about five times a second. */
import { setTimeout as sleep } from 'node:timers/promises';
import { createPool, type RowDataPacket } from 'mysql2/promise';
import { countByMessage, password } from './fleet-sites.ts';

const writeEveryMs = 200;
const pollMs = 50;
const giveUpMs = 300_000;

/** It connects at its first statement, and again after its connection is lost. */
export interface Session {
  /** Resolves with the first value of each row. */
  query(sql: string): Promise<readonly unknown[]>;
  end(): Promise<void>;
}

export function mysqlSession(port: number, tenant: string): Session {
  const pool = createPool({ host: '127.0.0.1', port, user: `root@${tenant}`, password, connectionLimit: 1 });
  return {
    async query(sql) {
      const [rows] = await pool.query<RowDataPacket[]>(sql);
      return Array.isArray(rows) ? rows.map(row => Object.values(row)[0]) : [];
    },
    end: () => pool.end(),
  };
}

interface Client {
  readonly name: string;
  readonly session: Session;
  /** When each acknowledged row was sent. */
  readonly acknowledged: Map<number, number>;
  /** When the last acknowledged write was sent, and when it was acknowledged. */
  sentAt: number;
  acknowledgedAt: number;
}

export class ActiveClients {
  /** The number of failed writes by message. */
  readonly #errors = new Map<string, number>();
  readonly #open: (name: string) => Session;
  readonly #clients: readonly Client[];
  readonly #running: Promise<unknown>;
  #isStopped = false;
  #rest: Promise<unknown> = Promise.resolve();
  #pauseMs = 0;
  #restedMs = 0;

  constructor(names: readonly string[], open: (name: string) => Session) {
    this.#open = open;
    this.#clients = names.map(name => ({
      name,
      session: open(name),
      acknowledged: new Map(),
      sentAt: 0,
      acknowledgedAt: performance.now(),
    }));
    this.#running = Promise.all(this.#clients.map(client => this.#write(client)));
  }

  get commits(): number {
    return this.#clients.reduce((sum, { acknowledged }) => sum + acknowledged.size, 0);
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
      await sleep(pollMs);
    }
  }

  /** Reports the writes that have failed since the last call, and returns their number. */
  takeErrors(note: (text: string) => void): number {
    let errors = 0;
    for (const [message, count] of this.#errors) {
      note(`  ${count} writes failed: ${message}`);
      errors += count;
    }
    this.#errors.clear();
    return errors;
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
    await Promise.allSettled(this.#clients.map(({ session }) => session.end()));
  }

  /** Returns the time at which each acknowledged row that is missing was sent. */
  async lostCommits(): Promise<number[]> {
    const lost: number[] = [];
    for (const { name, acknowledged } of this.#clients) {
      const expected = [...acknowledged];
      const stored = await this.#read(name);
      for (const [n, sentAt] of expected) if (!stored.has(n)) lost.push(sentAt);
    }
    return lost;
  }

  async #read(name: string): Promise<Set<number>> {
    const session = this.#open(name);
    try {
      for (const deadline = performance.now() + giveUpMs; ; await sleep(writeEveryMs)) {
        try {
          return new Set((await session.query('SELECT n FROM active')).map(Number));
        } catch (error) {
          if (performance.now() > deadline) throw error;
        }
      }
    } finally {
      await session.end();
    }
  }

  async #write(client: Client): Promise<void> {
    await sleep(Math.random() * writeEveryMs);
    for (let n = 0; !this.#isStopped; n += 1) {
      await this.#rest;
      const sentAt = performance.now();
      try {
        await client.session.query(`INSERT INTO active VALUES (${n})`);
        client.acknowledged.set(n, sentAt);
        this.#pauseMs = Math.max(this.#pauseMs, performance.now() - client.acknowledgedAt);
        Object.assign(client, { sentAt, acknowledgedAt: performance.now() });
      } catch (error) {
        countByMessage(this.#errors, error as Error);
      }
      // Equal waits would keep the clients in step after a pause.
      await sleep((0.5 + Math.random()) * writeEveryMs);
    }
  }
}
