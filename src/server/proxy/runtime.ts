/**
 * What a proxy's supervisor runs: its route watcher and its workers, configured by its file and by its fleet.
 * The fleet's assignment and the selected version are kept in a file, so a proxy starts the same while the
 * managing site is down.
 */
import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import {
  type Assignment,
  assignmentSchema,
  type CheckLogin,
  type ClusterAccess,
  checkLoginSchema,
  clusterAccessSchema,
  type ProxyCommand,
  type ProxyStatus,
} from '../../api/proxy/fleet-protocol.ts';
import { type ProxyParameters, proxyParametersSchema } from '../../api/proxy/proxy-parameters.ts';
import type { RouteTable } from '../../api/proxy/route-types.ts';
import { must } from '../../base/assert.ts';
import { SerialQueue } from '../../base/serial-queue.ts';
import { RouteWatcher } from '../../client/route-watcher.ts';
import { hashToken, isNamedToken } from '../../ops/api-tokens.ts';
import { nodeClock as clock } from '../../platform/clock.ts';
import { nodeDisk } from '../../platform/disk.ts';
import type { Logger } from '../../platform/logger.ts';
import { Periodic } from '../../platform/periodic.ts';
import { type PairedSite, type Pairs, pairsOf } from '../../proxy/pairs-core.ts';
import { newCounters } from '../../proxy/settings.ts';
import { Supervisor } from '../../proxy/supervisor.ts';
import { TrafficHistory } from '../../proxy/traffic-history.ts';
import { ownVersion } from '../process/package-version.ts';
import { openFromFleet } from '../security/fleet-keys.ts';
import type { ProxyConfig } from './config.ts';
import { passGate } from './gate.ts';
import { LearnedSites } from './learned-sites.ts';
import { tableDelta, type WorkerReport, type WorkerUpdate } from './messages.ts';
import { type ProxyState, sumCounters, sumReports } from './monitoring.ts';
import { installedVersions, startOwnWorker } from './versions.ts';

const learnMs = 2_000;

const savedSchema = z.object({
  /** The managing site. */
  home: z.string(),
  assignment: assignmentSchema.nullable(),
  /** `version` applies only while the supervisor's version is `ownVersion`. */
  version: z.string(),
  ownVersion: z.string(),
});
type Saved = z.output<typeof savedSchema>;
type Site = ClusterAccess & PairedSite;

export class ProxyRuntime {
  readonly home: ClusterAccess;
  readonly #config: ProxyConfig;
  readonly #logger: Logger;
  readonly #history = new TrafficHistory(clock);
  readonly #restarts = new SerialQueue();
  readonly #saves = new SerialQueue();
  readonly #changes = new SerialQueue();
  readonly #learned: LearnedSites;
  readonly #learning = new Periodic(clock, learnMs, () => {
    void this.#learned.refresh(
      site => this.#urlsOf(site),
      () => this.#changes.run(() => this.#apply(this.#assignment)),
    );
  });
  #assignment: Assignment | null;
  #parameters: ProxyParameters;
  #sites: readonly Site[];
  #watcher: RouteWatcher;
  #table: RouteTable = { sites: [], tenants: [] };
  #supervisor: Supervisor<WorkerUpdate, WorkerReport> | undefined;
  #endedCounters = newCounters();
  /** The last version that passed the gate, in this process or an earlier one. */
  #selectedVersion: string;
  #version = ownVersion;
  /** The version of newly started workers. */
  #startingVersion = ownVersion;
  #isStopped = false;

  constructor(config: ProxyConfig, logger: Logger) {
    this.home = must(config.sites[0], 'the first site of a proxy');
    this.#config = config;
    this.#logger = logger;
    this.#learned = new LearnedSites(config, logger);
    const saved = this.#readSaved();
    this.#assignment = saved?.assignment ?? null;
    this.#selectedVersion = saved?.ownVersion === ownVersion ? saved.version : ownVersion;
    this.#parameters = this.#parametersOf(this.#assignment);
    this.#sites = this.#sitesOf(this.#assignment);
    this.#watcher = this.#newWatcher(this.#sites);
  }

  get supervisor(): Supervisor<WorkerUpdate, WorkerReport> {
    return must(this.#supervisor, 'the supervisor of a started proxy');
  }

  get watcher(): RouteWatcher {
    return this.#watcher;
  }

  get pairs(): Pairs {
    return pairsOf(this.#sites);
  }

  async start(): Promise<void> {
    const config = this.#config;
    await this.#watcher.start();
    this.#table = this.#watcher.table();
    this.#supervisor = new Supervisor<WorkerUpdate, WorkerReport>({
      workers: config.workers || availableParallelism(),
      spawn: startOwnWorker,
      firstUpdate: () => ({
        start: { config, version: this.#startingVersion },
        live: this.#live(),
        routes: this.#table,
      }),
      onEnded: ({ stats }) => {
        this.#endedCounters = sumCounters([this.#endedCounters, stats]);
      },
      onReport: ({ recording }) => this.#history.add(recording, this.#sessions()),
      onRefresh: () => this.#watcher.refresh(),
      clock,
      logger: this.#logger,
    });
    this.#watcher.onChange(table => this.#broadcast(table));
    this.#learning.start();
  }

  /** A proxy starts with its own version, so another that is broken cannot keep it down. Never rejects. */
  async resumeVersion(): Promise<void> {
    if (this.#selectedVersion !== ownVersion)
      await Promise.allSettled([this.#restart(this.#selectedVersion, null)]);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#learning.stop();
    await this.#supervisor?.stop(this.#parameters.drainMs);
    await this.#watcher.stop();
    await this.#saves.settled;
  }

  reloadWorkers(): void {
    this.#broadcast(this.#table, { reload: true });
  }

  state(): ProxyState {
    const { workers, restarts, reports } = this.supervisor;
    const configServers = this.#watcher.configServers();
    return { workers: workers.length, restarts, configServers, ...sumReports(reports, this.#endedCounters) };
  }

  homeUrls(): string[] {
    return this.#urlsOf(this.home);
  }

  #urlsOf({ id, urls }: ClusterAccess): string[] {
    const site = this.#table.sites.find(each => each.id === id);
    return [...new Set([...urls, ...(site?.configServers ?? [])])];
  }

  status(): Omit<ProxyStatus, 'name' | 'address'> {
    return {
      version: this.#version,
      installed: [...installedVersions(this.#config.versionsDirectory).keys()],
      workers: this.supervisor.workers.length,
      sessions: this.#sessions(),
      parameters: this.#parameters,
      clusters: this.#clusters(),
      tag: this.#assignment?.tag ?? null,
    };
  }

  assign(assignment: Assignment | null): Promise<void> {
    return this.#changes.run(() => this.#apply(assignment));
  }

  async #apply(assignment: Assignment | null): Promise<void> {
    const sites = this.#sitesOf(assignment);
    if (!isDeepStrictEqual(sites, this.#sites)) {
      // The old watcher writes the cache a last time, so the new one has the routes of a site that is down.
      await this.#watcher.stop();
      if (this.#isStopped) return;
      this.#sites = sites;
      this.#watcher = this.#newWatcher(sites);
      await this.#watcher.start();
      this.#watcher.onChange(table => this.#broadcast(table));
    }
    this.#assignment = assignment;
    this.#parameters = this.#parametersOf(assignment);
    this.#broadcast(this.#watcher.table(), { live: this.#live() });
    this.#logger.info(
      { ...this.#parameters, sites: sites.map(({ id }) => id).join() },
      'configuration changed',
    );
    await this.#save();
  }

  async run(name: string, command: Exclude<ProxyCommand, { kind: 'stop' }>): Promise<unknown> {
    if (command.kind === 'load') return this.#history.load(command.minutes);
    if (command.kind === 'traffic') return this.#history.traffic(name, command.minutes, command.tenant);
    const login = command.login === null ? null : checkLoginSchema.parse(this.#open(command.login));
    return this.#restart(command.version, login);
  }

  #restart(version: string, login: CheckLogin | null): Promise<void> {
    const { versionsDirectory, sql } = this.#config;
    return this.#restarts.run(async () => {
      try {
        const spawn = installedVersions(versionsDirectory).get(version);
        if (spawn === undefined) throw new Error('it is not installed');
        const gate = { clusters: this.#clusters(), login, needsTls: sql.tlsRequired === true };
        this.#startingVersion = version;
        await this.supervisor.replace(spawn, trial => passGate(trial, gate), this.#parameters.drainMs);
      } catch (error) {
        this.#startingVersion = this.#version;
        this.#logger.error({ version, error: String(error) }, 'new workers failed; the old ones continue');
        throw error;
      }
      this.#version = version;
      this.#selectedVersion = version;
      this.#logger.info({ version }, 'workers were replaced');
      await this.#save();
    });
  }

  #broadcast(table: RouteTable, more: Omit<WorkerUpdate, 'routes'> = {}): void {
    this.supervisor.broadcast({ routes: tableDelta(this.#table, table), ...more });
    this.#table = table;
  }

  #live(): NonNullable<WorkerUpdate['live']> {
    const sites = this.#sites.map(({ id, pair, key, token }) => ({
      id,
      pair,
      key,
      tokenHash: isNamedToken(token) ? hashToken(token) : undefined,
    }));
    return { parameters: this.#parameters, sites, pinSuccessors: this.#learned.successors };
  }

  /** Without the retiring workers, whose last reports still count the sessions that they have handed over. */
  #sessions(): number {
    return this.supervisor.workers.reduce((sum, { report }) => sum + (report?.stats.sessions ?? 0), 0);
  }

  #clusters(): ProxyStatus['clusters'] {
    const nameOf = (id: string): string => this.#table.sites.find(site => site.id === id)?.clusterName ?? id;
    return this.#sites.map(({ id }) => ({ id, name: nameOf(id) }));
  }

  #newWatcher(sites: readonly Site[]): RouteWatcher {
    return new RouteWatcher({ ...this.#config, sites, clock, logger: this.#logger });
  }

  /** Values that this version rejects leave the file's in effect, and the fleet shows that as drift. */
  #parametersOf(assignment: Assignment | null): ProxyParameters {
    const merged = proxyParametersSchema.safeParse({ ...this.#config, ...assignment?.parameters });
    return merged.data ?? proxyParametersSchema.parse(this.#config);
  }

  #sitesOf(assignment: Assignment | null): readonly Site[] {
    const { sites } = this.#learned;
    if (assignment === null) return sites;
    return assignment.clusters.flatMap(({ id, access }) => {
      const given = access === null ? undefined : clusterAccessSchema.safeParse(this.#open(access)).data;
      const own = sites.find(site => site.id === id);
      // The fleet's URLs may be unencrypted.
      return own?.invited === true ? own : (given ?? own ?? []);
    });
  }

  #open(sealed: string): unknown {
    return JSON.parse(openFromFleet(this.home.key, sealed) ?? 'null');
  }

  get #savedPath(): string {
    return `${this.#config.cacheFile}.fleet`;
  }

  #readSaved(): Saved | null {
    try {
      const saved = savedSchema.parse(JSON.parse(readFileSync(this.#savedPath, 'utf8')));
      return saved.home === this.home.id ? saved : null;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT')
        this.#logger.warn({ path: this.#savedPath }, 'ignoring the unreadable fleet settings');
      return null;
    }
  }

  #save(): Promise<void> {
    return this.#saves.run(async () => {
      const version = this.#selectedVersion;
      const saved: Saved = { home: this.home.id, assignment: this.#assignment, version, ownVersion };
      await nodeDisk
        .replaceFile(this.#savedPath, Buffer.from(JSON.stringify(saved)))
        .catch((error: unknown) =>
          this.#logger.warn({ error: String(error) }, 'failed to save the fleet settings'),
        );
    });
  }
}
