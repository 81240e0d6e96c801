/**
 * Two whole sites in one process under virtual time. A subclass decides what happens to them, and checks the
 * outcome.
 */
import crypto from 'node:crypto';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { SimRandom } from '../../support/sim/random.ts';
import { reversedSituation } from '../direction.ts';
import { Violation } from './history.ts';
import { Network } from './network.ts';
import { Scheduler } from './scheduler.ts';
import { type Server, Site, type Surroundings } from './server.ts';
import { borrowWorkers } from './workers.ts';

const waitMsMax = 60_000;

// Logins hash passwords on the thread pool, where virtual time would not wait for them.
crypto.pbkdf2 = (password, salt, iterations, bytes, digest, done) =>
  queueMicrotask(() => done(null, crypto.pbkdf2Sync(password, salt, iterations, bytes, digest)));
syncBuiltinESMExports();

/** No power loss is simulated, so flushes to a real disk would only cost time. */
export const newDirectory = (): string =>
  mkdtempSync(join(existsSync('/dev/shm') ? '/dev/shm' : tmpdir(), 'obstandby-clusters-'));

export abstract class SimSites {
  readonly scheduler = new Scheduler();
  readonly sites: readonly [Site, Site];
  readonly counts: Record<string, number> = {};
  /** Site B ran `init`, and the setup ends with a switchover to site A. */
  isReversed = false;
  protected readonly directory: string;
  protected readonly network = new Network(this.scheduler);
  protected readonly story: string[] = [];
  readonly #workers = borrowWorkers(error => this.scheduler.fail(error));
  readonly #trace: ((line: string) => void) | undefined;
  readonly #surroundings: Surroundings;
  readonly #added: Site[] = [];

  constructor(
    [a, b]: readonly [number, number],
    random: SimRandom,
    trace?: (line: string) => void,
    hasRoutes = false,
    directory = newDirectory(),
  ) {
    this.directory = directory;
    this.#trace = trace;
    const surroundings = {
      directory: this.directory,
      scheduler: this.scheduler,
      network: this.network,
      workers: this.#workers.pool,
      random,
      hasRoutes,
      log: (line: string) => trace?.(`${this.#time()}     ${line}`),
      reached: (server: Server, point: string) => this.reached(server, point.replace('role:', '')),
    };
    this.sites = [new Site('a', a, surroundings), new Site('b', b, surroundings)];
    this.#surroundings = surroundings;
  }

  /** Call before `run`. */
  reversed(isReversed = true): this {
    this.isReversed = isReversed;
    if (isReversed) this.count(reversedSituation);
    return this;
  }

  /** The site that ran `init`, and the one that joined it. */
  get firstAndJoined(): readonly [Site, Site] {
    const [a, b] = this.sites;
    return this.isReversed ? [b, a] : [a, b];
  }

  /** The tenants' role epoch after the setup. */
  get firstEpoch(): number {
    return this.isReversed ? 2 : 1;
  }

  /** Notes that a situation has occurred. `../situations.ts` lists those that must. */
  count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1;
  }

  /** A further site of one server, which is neither started nor paired. */
  addSite(name: string): Site {
    const site = new Site(name, 1, this.#surroundings);
    this.#added.push(site);
    return site;
  }

  /** Stops an added site for good. */
  async removeSite(site: Site): Promise<void> {
    for (const server of site.servers) await server.stop();
    this.#added.splice(this.#added.indexOf(site), 1);
  }

  /** Resolves with counts of what happened. Rejects with the violation and the story that led to it. */
  async run(): Promise<Record<string, number>> {
    const { log, error } = console;
    try {
      for (const site of this.sites) await site.bootstrap();
      const playing = this.play();
      await this.scheduler.run(playing);
      const clusters = this.sites.filter(({ servers }) => servers.length > 1).length;
      return {
        ...this.counts,
        ...(await playing),
        clusters,
        virtualSeconds: Math.round(this.scheduler.now / 1000),
      };
    } catch (cause) {
      const what = cause instanceof Violation ? cause.message : ((cause as Error).stack ?? String(cause));
      // Vitest shows the difference of a failed assertion.
      const { actual, expected } = cause;
      throw Object.assign(new Violation(`${what} (at ${this.#time().trim()} s)`), {
        ...(actual !== expected && { actual, expected }),
        story: this.story.join('\n'),
      });
    } finally {
      // A command that never returned still holds the console.
      Object.assign(console, { log, error });
      for (const server of this.servers) server.kill();
      await this.scheduler.settle();
      await this.#workers.release();
      rmSync(this.directory, { recursive: true, force: true });
    }
  }

  protected abstract play(): Promise<Record<string, number>>;

  /** A step of a role change has become durable. */
  protected reached(_server: Server, _step: string): void {}

  protected get servers(): Server[] {
    return [...this.sites, ...this.#added].flatMap(site => site.servers);
  }

  protected async startServers(): Promise<void> {
    for (const server of this.servers) server.start();
    await this.require('the clusters are formed', () =>
      this.servers.every(({ serving, site }) => {
        const known = serving?.parts.control.node.topology?.servers ?? [];
        return known.filter(({ status }) => status === 'ACTIVE').length === site.servers.length;
      }),
    );
  }

  protected async require(what: string, condition: () => boolean): Promise<void> {
    if (!(await this.scheduler.until(condition, waitMsMax)))
      throw new Violation(`timed out waiting until ${what}`);
  }

  protected tell(text: string): void {
    const line = `${this.#time()} ${text.replaceAll('\n', `\n${' '.repeat(11)}`)}`;
    this.story.push(line);
    this.#trace?.(line);
  }

  #time(): string {
    return (this.scheduler.now / 1000).toFixed(3).padStart(8);
  }
}
