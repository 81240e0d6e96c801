/**
 * The faults of the fleet benchmark. Some tenants are written through the proxy all the time, and the others are idle. The site must
 * recover from each fault without a command. A fault begins once the active tenants write again, even if others still recover.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { must } from '../../base/assert.ts';
import type { LocalSite } from '../local-site.ts';
import { median } from './bench.ts';
import { ActiveClients } from './fleet-clients.ts';
import { type Fleet, forEach, secondsSince } from './fleet-sites.ts';

const activeMax = 50;
/** Idle tenants that get their first write right after a fault. */
const dormantSamples = 10;
const parallelWrites = 16;
/** The active clients can saturate a small machine, so they rest if work on all other tenants takes longer than this. */
const loadedMsMax = 120_000;

type Figures = Record<string, number>;

/** At most `count` items, evenly spread. */
export const spread = <Item>(items: readonly Item[], count: number): Item[] =>
  Array.from(
    { length: Math.min(count, items.length) },
    (_, index) => items[Math.floor(index * Math.max(1, items.length / count))] as Item,
  );

export class FleetEvents {
  readonly #fleet: Fleet;
  readonly #names: readonly string[];
  readonly #clients: ActiveClients;
  readonly #note: (text: string) => void;
  /** The idle tenants that no client has asked for yet. */
  readonly #untouched: Set<string>;
  /** The idle tenants that were written after a fault. */
  readonly #woken = new Set<string>();
  readonly #figures: Figures = {};
  #lostCommits = 0;

  private constructor(
    fleet: Fleet,
    names: readonly string[],
    active: readonly string[],
    note: (text: string) => void,
  ) {
    this.#fleet = fleet;
    this.#names = names;
    this.#clients = new ActiveClients(fleet.proxy.sqlPort, active);
    this.#note = note;
    this.#untouched = new Set(names.filter(name => !active.includes(name)));
  }

  /** `timeScale` shortens the faults. */
  static async run(
    fleet: Fleet,
    names: readonly string[],
    timeScale: number,
    note: (text: string) => void,
  ): Promise<Figures> {
    const active = spread(names, Math.min(activeMax, Math.ceil(names.length / 2)));
    await fleet.startProxy();
    for (const name of active)
      await fleet.query(name, ['DROP TABLE IF EXISTS active', 'CREATE TABLE active (n INT PRIMARY KEY)']);
    const events = new FleetEvents(fleet, names, active, note);
    try {
      return await events.#run(timeScale * 1_000);
    } finally {
      await fleet.kill();
      await events.#clients.stop();
    }
  }

  async #run(secondMs: number): Promise<Figures> {
    const fleet = this.#fleet;
    const stall = async (servers: readonly LocalSite[], seconds: number): Promise<void> => {
      for (const server of servers) server.pause();
      await sleep(seconds * secondMs);
      for (const server of servers) server.resume();
    };
    await this.#clients.pauseSeconds(() => sleep(3 * secondMs));
    await this.#kill();
    await this.#event('stop5PauseSeconds', async () => stall([(await this.#busiest()).server], 5));
    await this.#event('stop15PauseSeconds', async () => stall([(await this.#busiest()).server], 15));
    await this.#event('stopAllPauseSeconds', () => stall(fleet.servers, 10));
    await this.#event('busyPauseSeconds', () => burnProcessors(60 * secondMs));
    await this.#event('siteRestartPauseSeconds', async () => {
      await Promise.all(fleet.servers.map(server => server.kill()));
      await fleet.start();
    });
    await this.#writeDormant('dormantAfterRestartMs', this.#names);
    await this.#timed('recoveredSeconds', () => this.#finish(fleet.untilWritable(this.#names)));
    await this.#timed('writtenSeconds', () => this.#finish(this.#writeAll()));
    this.#record('lostBeforeSwitchover', this.#lostCommits + (await this.#clients.lostCommits(fleet)));
    await this.#event('switchoverPauseSeconds', () =>
      this.#timed('switchoverSeconds', () => this.#finish(fleet.switchOver())),
    );
    await this.#clients.stop();
    const lostCommits = this.#lostCommits + (await this.#clients.lostCommits(fleet));
    return { ...this.#figures, lostCommits };
  }

  async #kill(): Promise<void> {
    const { server, tenants } = await this.#busiest();
    this.#record('leadersKilled', tenants.length);
    const killed = performance.now();
    await this.#event('waitingClientSeconds', () => server.kill());
    await this.#writeDormant('dormantAfterKillMs', tenants);
    await this.#finish(this.#fleet.untilWritable(this.#names));
    this.#record('writableSeconds', secondsSince(killed));
    await this.#event('rejoinPauseSeconds', () => this.#timed('restartSeconds', () => server.start()));
  }

  async #finish(work: Promise<void>): Promise<void> {
    const isDone = await Promise.race([work.then(() => true), sleep(loadedMsMax, false, { ref: false })]);
    if (!isDone) await this.#clients.restDuring(work);
  }

  /** The server with the most leaders, and its tenants. */
  async #busiest(): Promise<{ server: LocalSite; tenants: string[] }> {
    await this.#fleet.readRoutes();
    const [busiest] = [...Map.groupBy(this.#names, name => this.#fleet.leaderOf(name))]
      .flatMap(([server, tenants]) => (server === undefined ? [] : { server, tenants }))
      .sort((one, other) => other.tenants.length - one.tenants.length);
    return must(busiest, 'a server that leads a tenant');
  }

  /** The last tenants are the ones that background recovery reaches last. The time includes the login through the proxy. */
  async #writeDormant(figure: string, among: readonly string[]): Promise<void> {
    const times: number[] = [];
    for (const name of among.filter(each => this.#untouched.has(each)).slice(-dormantSamples)) {
      this.#untouched.delete(name);
      this.#woken.add(name);
      const started = performance.now();
      await this.#fleet.query(name, ['REPLACE INTO beat VALUES (2)'], this.#fleet.proxy);
      times.push(performance.now() - started);
    }
    if (times.length > 0) this.#record(figure, median(times));
  }

  #writeAll(): Promise<void> {
    return forEach(this.#names, parallelWrites, async name => {
      const rows = await this.#fleet.query(name, ['REPLACE INTO beat VALUES (3)', 'SELECT n FROM beat']);
      const expected = this.#woken.has(name) ? [1, 2, 3] : [1, 3];
      this.#lostCommits += expected.filter(n => !rows.some(row => row['n'] === n)).length;
    });
  }

  async #event(figure: string, event: () => Promise<unknown>): Promise<void> {
    this.#record(figure, await this.#clients.pauseSeconds(event));
    for (const [message, count] of this.#clients.errors) this.#note(`  ${count} writes failed: ${message}`);
    this.#clients.errors.clear();
  }

  async #timed(figure: string, work: () => Promise<unknown>): Promise<void> {
    const started = performance.now();
    await work();
    this.#record(figure, secondsSince(started));
  }

  #record(figure: string, value: number): void {
    this.#figures[figure] = value;
    this.#note(`${figure}: ${Number(value.toFixed(2))}`);
  }
}

/** Runs two processes that loop for `ms`. They end by themselves, even if the benchmark is killed. */
async function burnProcessors(ms: number): Promise<void> {
  const loop = `for (const end = Date.now() + ${ms}; Date.now() < end; );`;
  await Promise.all(
    [1, 2].map(() => once(spawn(process.execPath, ['-e', loop], { stdio: 'ignore' }), 'exit')),
  );
}
