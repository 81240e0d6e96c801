/**
 * Two paired sites, an observer, a proxy, an archive and their writers, set up with the commands of the
 * manual.
 */
import assert from 'node:assert/strict';
import { appendFileSync, mkdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { freePort } from '../../../src/lab/free-port.ts';
import { LocalObserver } from '../../../src/lab/local-observer.ts';
import { LocalProxy } from '../../../src/lab/local-proxy.ts';
import { sitePassword, untilFollowing } from '../../../src/lab/paired-sites.ts';
import { runProgram } from '../../support/command.ts';
import { settingsOfInit } from '../../support/temperature.ts';
import { until } from '../../support/wait.ts';
import { Backend, template } from './backend.ts';
import { ColdTenant } from './cold-tenant.ts';
import { History } from './history.ts';
import { hostOf, Site } from './site.ts';

export interface Layout {
  /** The setup ends with a switchover to the joined site. */
  readonly isReversed: boolean;
  readonly hasObserver: boolean;
  readonly hasArchive: boolean;
  /** The number of servers at each site. */
  readonly servers: readonly [number, number];
}

/** `sync` is in maximum availability. `busy` forms the group `pair` with `idle`, which has no writers. */
export const writtenTenants = ['plain', 'sync', 'busy'];
/** These get no client for several rounds. */
export const sleepingTenants = ['unused-1', 'unused-2'];
export const tenants = [...writtenTenants, 'idle', 'cold', ...sleepingTenants, template];
export const thresholdMs = 10_000;

export class Deployment {
  readonly directory: string;
  readonly layout: Layout;
  readonly sites: readonly [Site, Site];
  readonly observer: LocalObserver;
  readonly proxy: LocalProxy;
  readonly histories: readonly History[];
  /** The site at which each tenant was primary when the deployment was last healthy. */
  readonly primaries = new Map<string, Site>();
  /** Is cold whenever a round begins, and gets one row after each. */
  readonly cold = new ColdTenant('cold');
  readonly sleepers = sleepingTenants.map(name => new ColdTenant(name));
  /** Signs customers up during every round. */
  readonly backend = new Backend(this);
  readonly trace: string[] = [];
  /** When a fault last began or ended; null if there was none since the deployment was healthy. */
  faultedAt: number | null = null;
  /** The site that has changed its address since then. */
  moved: Site | null = null;
  /** Whether a server has lost its disk since then. */
  hasLostDisk = false;
  #isArchiveAway = false;
  /** The proxy's section, which gets a free port at the start. */
  readonly #libsql = { port: 0 };
  /** The SQL address of each tenant's leader at each site, as `status` last printed it. */
  readonly #leaders = new Map<string, string>();

  constructor(directory: string, layout: Layout) {
    this.directory = directory;
    this.layout = layout;
    this.sites = [new Site('rome', directory, '127.0.0.2'), new Site('oslo', directory, '127.0.0.3')];
    this.observer = new LocalObserver('observer', directory);
    this.proxy = new LocalProxy(directory, { workers: 1, libsql: this.#libsql });
    this.histories = writtenTenants.map(name => new History(name, place => this.#addressOf(name, place)));
  }

  async start(): Promise<void> {
    const { directory, layout, sites, observer } = this;
    const [rome, oslo] = sites;
    const location = join(directory, 'archive');
    mkdirSync(location);
    const settings = settingsOfInit('cold');
    await rome.configure(directory, layout.servers[0], {
      ...settings,
      archive: layout.hasArchive ? { location } : {},
    });
    await oslo.configure(directory, layout.servers[1], settings);
    for (const site of sites) await this.move(site);
    await Promise.all([rome.cluster.start(), oslo.cluster.start(), layout.hasObserver && observer.start()]);
    for (const name of tenants)
      await rome.cluster.call('tenant-create', { name, rootPassword: sitePassword });
    await this.mustRun(oslo, 'standby follow --from-config', rome.cluster.servers[0].configFile);
    await untilFollowing({ api: oslo.cluster }, tenants.length);
    await this.mustRun(rome, 'group create pair busy idle');
    await this.protect(rome);
    if (layout.hasObserver) {
      const port = Number(observer.address.split(':')[1]);
      for (const site of sites) await site.route('observer', [port]);
      const options = `--others leave --threshold ${thresholdMs}ms --min-interval ${thresholdMs}ms`;
      const command = `auto-failover enable --observer ${hostOf('observer')}:${port} ${options} --secret-file`;
      await this.mustRun(rome, command, observer.secretFile);
    }
    if (layout.isReversed) await this.mustRun(oslo, 'switchover --all');
    for (const sleeper of this.sleepers) await sleeper.writeAt(layout.isReversed ? oslo : rome);
    this.#libsql.port = await freePort();
    await this.proxy.start(sites.map(({ cluster }) => cluster));
    await this.backend.prepare(`http://127.0.0.1:${this.#libsql.port}`);
    for (const { writers } of this.histories) {
      await writers.prepare('proxy');
      writers.start(['rome', 'oslo', 'proxy']);
    }
  }

  otherThan(site: Site): Site {
    return this.sites[1 - this.sites.indexOf(site)];
  }

  /** Gives a site that is down new peer addresses. */
  async move(site: Site): Promise<void> {
    await site.takeNewPeerPorts();
    for (const from of this.sites) await from.route(site.name, site.peerPorts);
  }

  protect(primary: Site) {
    return this.mustRun(primary, 'protection sync maximum-availability --standby-timeout 5s');
  }

  /** Records a line with the time of day, so that it can be compared with the servers' logs. */
  note(text: string): void {
    this.trace.push(`${new Date().toISOString().slice(11, 23)} ${text}`);
    appendFileSync(join(this.directory, 'trace.txt'), `${this.trace.at(-1)}\n`);
  }

  /** The option for a failover past a dead site. Its relays accept connections, so only a lease is proof. */
  get primaryDown(): string {
    return this.layout.hasObserver ? '' : ' --primary-down';
  }

  /**
   * Runs a command at a site, and returns its exit code with its JSON. `paths` are further words, which may
   * have spaces.
   */
  async run(site: Site, command: string, ...paths: string[]) {
    const { configFile } = site.cluster.running[0] ?? site.cluster.servers[0];
    const words = [...command.split(' '), ...paths, '--config', configFile, '--json'];
    if (command !== 'status') this.note(`  ${site.name}$ ${command}`);
    const { code, output } = await runProgram(words, process.env);
    assert.notEqual(output, '', `${command} at ${site.name} did not end`);
    const result = { ...JSON.parse(output), code };
    if (command === 'status') await this.#learnFrom(site, result);
    else if (code !== 0) this.note(`    exit ${code}: ${errorsOf(result).join(' | ')}`);
    return result;
  }

  /** Repeats a command while it is refused. */
  mustRun(site: Site, command: string, ...paths: string[]) {
    const isDone = result => errorsOf(result).length === 0;
    return until(`${command} succeeds at ${site.name}`, () => this.run(site, command, ...paths), isDone);
  }

  /** Takes the archive away or brings it back, like a file system that is unmounted and mounted. */
  setArchiveAway(isAway: boolean): void {
    if (isAway === this.#isArchiveAway) return;
    const [here, away] = ['archive', 'archive.away'].map(name => join(this.directory, name));
    renameSync(isAway ? here : away, isAway ? away : here);
    this.#isArchiveAway = isAway;
  }

  async heal(): Promise<void> {
    const { observer, layout } = this;
    this.setArchiveAway(false);
    await Promise.all([
      ...this.sites.map(site => site.heal()),
      layout.hasObserver && !observer.isRunning && observer.start(),
    ]);
  }

  async close(): Promise<void> {
    await Promise.all([...this.sites.map(site => site.close()), this.observer.kill(), this.proxy.kill()]);
    await Promise.all([this.backend.stop(), ...this.histories.map(({ writers }) => writers.stop())]);
  }

  async #learnFrom(site: Site, status): Promise<void> {
    for (const { name, placement } of status.tenants ?? []) {
      const leader = status.cluster.servers.find(({ address }) => address === placement?.leader);
      if (leader !== undefined) this.#leaders.set(`${name} ${site.name}`, leader.sqlAddress);
    }
    for (const history of this.histories)
      history.addCertificate(
        await site.cluster.call('certificate', { name: history.tenant }).catch(() => null),
      );
  }

  #addressOf(tenant: string, place: string): string {
    if (place === 'proxy') return `127.0.0.1:${this.proxy.sqlPort}`;
    const { servers } = this.sites.find(({ name }) => name === place).cluster;
    return this.#leaders.get(`${tenant} ${place}`) ?? servers[0].addresses.sqlAddress;
  }
}

const errorsOf = (result): string[] =>
  [result, ...(Array.isArray(result.tenants) ? result.tenants : [])].flatMap(({ error }) =>
    error ? `${error.code} ${error.message}` : [],
  );
