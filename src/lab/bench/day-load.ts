/** The clients of an ordinary day: each tenant keeps one connection, and commits now and then. */
import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';

const rows = 100;

/** Valid in both systems. Each commit adds one to the sum of `quantity`, so a lost commit shows. */
export const schema = [
  'CREATE TABLE orders (id INT PRIMARY KEY, quantity INT)',
  `INSERT INTO orders VALUES ${Array.from({ length: rows }, (_, id) => `(${id}, 0)`).join(', ')}`,
];

export const migration = 'ALTER TABLE orders ADD COLUMN note TEXT';

export const update = (): string => `UPDATE orders SET quantity = quantity + 1 WHERE id = ${randomInt(rows)}`;

export interface Customer {
  /** Resolves with the latency in milliseconds. */
  commit(): Promise<number>;
  close(): Promise<void>;
}

/** obstandby or its peer, in the layout of the benchmark. */
export interface DaySystem {
  /** The CPU time that all its processes have used. Clients are not included. */
  cpuMs(): number;
  /** Resolves when the new databases are protected, and need no more work. */
  signUp(names: readonly string[]): Promise<void>;
  /** From now on, tenants that clients have used stay warm, although their databases still close early. */
  useWarmSet?(): Promise<void>;
  /** Moves idle tenants to the other site. */
  switchOver?(): Promise<void>;
  /** Runs `migration` in each database. */
  migrate(names: readonly string[]): Promise<void>;
  /** Ends any setting that only shortened the wait for idle tenants. */
  useDefaults?(): Promise<void>;
  connect(name: string): Promise<Customer>;
}

export class DayLoad {
  /** The number of failed logins and commits, by message. Nothing is retried. */
  readonly errors = new Map<string, number>();
  readonly #system: DaySystem;

  constructor(system: DaySystem) {
    this.#system = system;
  }

  get errorCount(): number {
    return [...this.errors.values()].reduce((sum, count) => sum + count, 0);
  }

  /** Logs in, commits and leaves. Resolves with the milliseconds that this took. */
  async visit(name: string): Promise<number> {
    const started = performance.now();
    try {
      const customer = await this.#system.connect(name);
      try {
        await customer.commit();
      } finally {
        await customer.close();
      }
    } catch (error) {
      this.#count(error);
    }
    return performance.now() - started;
  }

  /** Each customer commits after random pauses whose mean is `periodMs`. Resolves with the latencies. */
  async trickle(customers: readonly Customer[], periodMs: number, ms: number): Promise<number[]> {
    const latencies: number[] = [];
    const end = performance.now() + ms;
    const run = async (customer: Customer): Promise<void> => {
      for (;;) {
        const pauseMs = -Math.log(1 - Math.random()) * periodMs;
        if (performance.now() + pauseMs > end) return;
        await sleep(pauseMs);
        try {
          latencies.push(await customer.commit());
        } catch (error) {
          this.#count(error);
        }
      }
    };
    await Promise.all([sleep(ms), ...customers.map(run)]);
    return latencies;
  }

  #count(error: unknown): void {
    const kind = String(error).replaceAll(/\d+/g, 'N');
    this.errors.set(kind, (this.errors.get(kind) ?? 0) + 1);
  }
}
