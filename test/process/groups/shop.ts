/** The application of the group tests: it commits an order in one tenant, and then its payment in another. */
import { setTimeout as sleep } from 'node:timers/promises';
import { createConnection } from 'mysql2/promise';
import { sitePassword } from '../../../src/lab/paired-sites.ts';

/** The third member is never written to. */
export const [orders, payments, idle] = ['shop-000', 'shop-001', 'shop-002'];
export const members = [orders, payments, idle];

/** The SQL address of each member's leader. */
export type Leaders = (tenant: string) => Promise<string> | string;

async function connect(leaders: Leaders, tenant: string) {
  const [host, port] = (await leaders(tenant)).split(':');
  const connection = await createConnection({
    host,
    port: Number(port),
    user: `root@${tenant}`,
    password: sitePassword,
  });
  connection.on('error', () => {});
  return connection;
}

export async function query(leaders: Leaders, tenant: string, sql: string) {
  const connection = await connect(leaders, tenant);
  try {
    return (await connection.query(sql))[0];
  } finally {
    connection.destroy();
  }
}

export const idsIn = async (leaders: Leaders, tenant: string): Promise<number[]> =>
  (await query(leaders, tenant, 'SELECT id FROM entry ORDER BY id')).map(({ id }) => id);

/** The payments are read first, so an order that is committed meanwhile cannot be missed. */
export async function unordered(
  leaders: Leaders,
  [ordersAt, paymentsAt] = [orders, payments],
): Promise<number[]> {
  const paid = await idsIn(leaders, paymentsAt);
  const ordered = new Set(await idsIn(leaders, ordersAt));
  return paid.filter(id => !ordered.has(id));
}

export class Shop {
  /** The ids whose payment was acknowledged. */
  readonly paid: number[] = [];
  #next = 1;
  #stop = new AbortController();
  #running: Promise<void>[] = [];

  async prepare(leaders: Leaders): Promise<void> {
    for (const tenant of [orders, payments])
      await query(leaders, tenant, 'CREATE TABLE IF NOT EXISTS entry (id INTEGER PRIMARY KEY, note TEXT)');
  }

  start(leaders: Leaders, clients = 3): void {
    this.#stop = new AbortController();
    this.#running = Array.from({ length: clients }, () => this.#sell(leaders, this.#stop.signal));
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await Promise.all(this.#running);
  }

  async #sell(leaders: Leaders, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const connections = [];
      try {
        for (const tenant of [orders, payments]) connections.push(await connect(leaders, tenant));
        while (!signal.aborted) {
          const id = this.#next++;
          for (const connection of connections)
            await connection.query('INSERT INTO entry VALUES (?, ?)', [id, 'sold']);
          this.paid.push(id);
          await sleep(10);
        }
      } catch {
        // The site is down, or is changing its role.
        await sleep(100);
      } finally {
        for (const connection of connections) connection.destroy();
      }
    }
  }
}
