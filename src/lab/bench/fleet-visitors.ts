/** The clients of the fleet benchmark's idle tenants. A visit writes a row and checks the earlier ones. */
import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Fleet } from './fleet-sites.ts';

const visitEveryMs = 1_000;

export class Visitors {
  readonly #fleet: Fleet;
  /** The acknowledged rows of each idle tenant. The tenant that has rested longest comes first. */
  readonly #rows: Map<string, number[]>;
  readonly #lost = new Set<string>();
  readonly #roaming: Promise<number[]>;
  #lastRow = 1;
  #isStopped = false;

  /** Begins to visit these tenants at random. */
  constructor(fleet: Fleet, idle: readonly string[]) {
    this.#fleet = fleet;
    // Background recovery reaches the last tenants last.
    this.#rows = new Map(idle.toReversed().map(name => [name, [1]]));
    this.#roaming = this.#roam(idle);
    this.#roaming.catch(() => {});
  }

  get lostCommits(): number {
    return this.#lost.size;
  }

  get byRest(): string[] {
    return [...this.#rows.keys()];
  }

  /** The tenants that a visit has written to, latest first. */
  get written(): string[] {
    return [...this.#rows].flatMap(([name, rows]) => (rows.length > 1 ? name : [])).reverse();
  }

  /** These tenants wake in turns, so a visit gives up only if no other has succeeded while it tried. */
  async visitTogether(names: readonly string[]): Promise<void> {
    let done = 0;
    const visit = async (name: string): Promise<void> => {
      const before = done;
      try {
        await this.visit(name);
        done += 1;
      } catch (error) {
        if (done === before) throw error;
        await visit(name);
      }
    };
    await Promise.all(names.map(visit));
  }

  /** Returns the milliseconds that it took, with the login through the proxy and any retries. */
  async visit(name: string): Promise<number> {
    const rows = this.#rows.get(name) ?? [1];
    if (this.#rows.delete(name)) this.#rows.set(name, rows);
    const [expected, row, started] = [[...rows], ++this.#lastRow, performance.now()];
    const statements = [`REPLACE INTO beat VALUES (${row})`, 'SELECT n FROM beat'];
    const stored = await this.#fleet.query(name, statements, this.#fleet.proxy);
    rows.push(row);
    for (const n of expected) if (!stored.some(each => each['n'] === n)) this.#lost.add(`${name} ${n}`);
    return performance.now() - started;
  }

  /** Ends the random visits, and returns their times. Throws if one has given up. */
  stop(): Promise<number[]> {
    this.#isStopped = true;
    return this.#roaming;
  }

  async #roam(idle: readonly string[]): Promise<number[]> {
    const times: number[] = [];
    for (; !this.#isStopped && idle.length > 0; await sleep(visitEveryMs))
      times.push(await this.visit(idle[randomInt(idle.length)] ?? ''));
    return times;
  }
}
