/**
 * The faults of the fleet benchmark. Some tenants are written through the proxy all the time, and the others
 * now and then. The site must recover from each fault without a command. A fault begins once the active
 * tenants write again, even if others still recover.
 *
 * Two things can make a time look better than it is: clients that retry, and a load that has stopped. The
 * report has both beside each figure, as `NAMERetries` and `NAMEUnloadedSeconds`, unless they are zero.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { autoFailoverThresholdMs } from '../../api/site/auto-failover-types.ts';
import { must } from '../../base/assert.ts';
import type { LocalCluster } from '../local-cluster.ts';
import type { LocalSite } from '../local-site.ts';
import { mustSucceed } from '../paired-sites.ts';
import { ActiveClients, mysqlSession } from './active-clients.ts';
import { type Figures, median, percentile, secondsOf } from './bench.ts';
import { type Fleet, forEach, secondsSince } from './fleet-sites.ts';
import { Visitors } from './fleet-visitors.ts';

/** Idle tenants that are asked for together. */
const crowdMax = 1_000;
/** Idle tenants that get their first write right after a fault. */
const dormantSamples = 10;
const parallelWrites = 16;
/** The active clients can saturate a small machine, so they rest if other work takes longer than this. */
const loadedMsMax = 120_000;

/** The totals at the start of a measurement. */
interface Mark {
  readonly at: number;
  readonly retries: number;
  readonly unloadedSeconds: number;
}

export class FleetEvents {
  readonly #fleet: Fleet;
  readonly #clients: ActiveClients;
  readonly #visitors: Visitors;
  readonly #note: (text: string) => void;
  readonly #figures: Figures = {};

  private constructor(fleet: Fleet, note: (text: string) => void) {
    const { names, active, regulars } = fleet;
    const idle = names.filter(name => !active.includes(name) && !regulars.includes(name));
    this.#fleet = fleet;
    this.#clients = new ActiveClients(active, name => mysqlSession(fleet.proxy.sqlPort, name));
    this.#visitors = new Visitors(fleet, idle);
    this.#note = note;
  }

  /** `timeScale` shortens the faults. */
  static async run(fleet: Fleet, timeScale: number, note: (text: string) => void): Promise<Figures> {
    await fleet.proxy.start(fleet.sites);
    for (const name of fleet.active)
      await fleet.query(name, ['DROP TABLE IF EXISTS active', 'CREATE TABLE active (n INT PRIMARY KEY)']);
    const events = new FleetEvents(fleet, note);
    try {
      const started = events.#mark();
      await events.#faults(timeScale * 1_000);
      await events.#roleChanges(timeScale * 1_000);
      await events.#visitAll(started);
      return events.#figures;
    } finally {
      await fleet.end();
      await events.#clients.stop();
    }
  }

  async #faults(secondMs: number): Promise<void> {
    const fleet = this.#fleet;
    const stall = async (servers: readonly LocalSite[], seconds: number): Promise<void> => {
      for (const server of servers) server.pause();
      await sleep(seconds * secondMs);
      for (const server of servers) server.resume();
    };
    await this.#clients.pauseSeconds(() => sleep(3 * secondMs));
    if (fleet.cluster.servers.length > 1) await this.#kill();
    await this.#event('stop5PauseSeconds', async () => stall([(await this.#busiest()).server], 5));
    await this.#event('stop15PauseSeconds', async () => stall([(await this.#busiest()).server], 15));
    await this.#event('stopAllPauseSeconds', () => stall(fleet.servers, 10));
    await this.#event('busyPauseSeconds', () => burnProcessors(60 * secondMs));
    await this.#refill('warmBeforeRestart', fleet.cluster);
    const restarted = this.#mark();
    await this.#event('siteRestartPauseSeconds', async () => {
      await Promise.all(fleet.servers.map(server => server.kill()));
      await fleet.start();
    });
    await this.#writeDormant('dormantAfterRestartMs', fleet.names);
    await this.#timed('recoveredSeconds', () => this.#finish(fleet.untilWritable()));
    await this.#finish(fleet.untilHealthy());
    this.#record('healthySeconds', secondsSince(restarted.at), restarted);
    await this.#countLost('lostBeforeSwitchover');
  }

  async #roleChanges(secondMs: number): Promise<void> {
    const { cluster, standby } = this.#fleet;
    const overrides = ['primary'] as const;
    const change = (site: LocalCluster, kind: 'switchover' | 'failover'): Promise<void> =>
      this.#timed(`${kind}Seconds`, () =>
        this.#finish(
          site
            .call('site-role-change', { kind, ...(kind === 'failover' && { overrides }) })
            .then(mustSucceed),
        ),
      );
    // Writes that failed before the switchover must not count against it.
    await this.#event('beforeSwitchoverPauseSeconds', () => Promise.resolve());
    const errors = await this.#event('switchoverPauseSeconds', () => change(standby, 'switchover'));
    this.#record('switchoverErrors', errors);
    await this.#fleet.enableAutoFailover(Math.max(autoFailoverThresholdMs.min, 10 * secondMs));
    await this.#finish(this.#fleet.untilArmed(cluster));
    await this.#disaster('autoFailover', standby, cluster);
    await this.#disaster('autoFailback', cluster, standby);
    await standby.call('auto-failover-disable', {});
    await this.#refill('warmBeforeFailover', standby);
    await this.#event('failoverPauseSeconds', async () => {
      await standby.kill();
      await change(cluster, 'failover');
    });
  }

  /** The loss of a server and a role change both cool idle tenants, which would make later faults easier. */
  async #refill(figure: string, primary: LocalCluster): Promise<void> {
    await this.#finish(this.#fleet.fillWarmSet(this.#fleet.proxy));
    this.#record(figure, (await primary.call('tenant-list', {})).filter(({ cold }) => cold !== true).length);
  }

  /** A site dies and returns, and no command is given. Meanwhile a client waits for an idle tenant. */
  async #disaster(figure: string, lost: LocalCluster, successor: LocalCluster): Promise<void> {
    await this.#event(`${figure}PauseSeconds`, async () => {
      const killed = this.#mark();
      await lost.kill();
      await this.#visitors.visit(must(this.#visitors.byRest[0] ?? this.#fleet.names[0], 'a tenant'));
      const writtenAt = Date.now();
      const { autoFailover } = await successor.call('site-status', {});
      this.#record(
        `${figure}FirstWriteMs`,
        writtenAt - must(autoFailover?.failedOverAt, 'a decision') / 1_000,
        killed,
      );
    });
    await this.#timed(`${figure}RearmedSeconds`, async () => {
      await lost.start();
      await this.#finish(this.#fleet.untilArmed(lost));
    });
  }

  /** This comes last, because it wakes so many tenants. */
  async #visitAll(started: Mark): Promise<void> {
    const visitors = this.#visitors;
    const visit = async (name: string): Promise<void> => void (await visitors.visit(name));
    const times = await visitors.stop();
    if (times.length > 0) {
      this.#record('randomVisitMs', median(times), started);
      this.#record('randomVisitP99Ms', percentile(times, 0.99), started);
    }
    const crowd = visitors.byRest.slice(0, crowdMax);
    this.#record('crowdTenants', crowd.length);
    const { retries } = this.#fleet;
    await this.#event('crowdPauseSeconds', () =>
      this.#timed('crowdSeconds', () => this.#finish(visitors.visitTogether(crowd))),
    );
    this.#record('crowdErrors', this.#fleet.retries - retries);
    const checked = visitors.written;
    this.#record('checkedTenants', checked.length);
    await this.#timed('writtenSeconds', () => this.#finish(forEach(checked, parallelWrites, visit)));
    await this.#clients.stop();
    await this.#countLost('lostCommits');
  }

  async #countLost(figure: string): Promise<void> {
    this.#record(figure, this.#visitors.lostCommits + (await this.#clients.lostCommits()).length);
  }

  async #kill(): Promise<void> {
    const { server, tenants } = await this.#busiest();
    this.#record('leadersKilled', tenants.length);
    const killed = this.#mark();
    await this.#event('waitingClientSeconds', () => server.kill());
    await this.#writeDormant('dormantAfterKillMs', tenants);
    await this.#finish(this.#fleet.untilWritable());
    this.#record('writableSeconds', secondsSince(killed.at), killed);
    await this.#event('rejoinPauseSeconds', () => this.#timed('restartSeconds', () => server.start()));
  }

  async #finish(work: Promise<void>): Promise<void> {
    const isDone = await Promise.race([work.then(() => true), sleep(loadedMsMax, false, { ref: false })]);
    if (!isDone) await this.#clients.restDuring(work);
  }

  /** The server with the most leaders, and its tenants. */
  async #busiest(): Promise<{ server: LocalSite; tenants: string[] }> {
    await this.#fleet.readRoutes();
    const [busiest] = [...Map.groupBy(this.#fleet.names, name => this.#fleet.leaderOf(name))]
      .flatMap(([server, tenants]) => (server === undefined ? [] : { server, tenants }))
      .sort((one, other) => other.tenants.length - one.tenants.length);
    return must(busiest, 'a server that leads a tenant');
  }

  async #writeDormant(figure: string, among: readonly string[]): Promise<void> {
    const wanted = new Set(among);
    const started = this.#mark();
    const times: number[] = [];
    for (const name of this.#visitors.byRest.filter(each => wanted.has(each)).slice(0, dormantSamples))
      times.push(await this.#visitors.visit(name));
    if (times.length > 0) this.#record(figure, median(times), started);
  }

  /** Records the active tenants' pause. Returns the number of their writes that failed. */
  async #event(figure: string, event: () => Promise<unknown>): Promise<number> {
    const started = this.#mark();
    this.#record(figure, await this.#clients.pauseSeconds(event), started);
    const errors = this.#clients.takeErrors(this.#note);
    for (const [message, count] of this.#fleet.retryCauses)
      this.#note(`  ${count} retries since the previous event: ${message}`);
    this.#fleet.retryCauses.clear();
    return errors;
  }

  async #timed(figure: string, work: () => Promise<unknown>): Promise<void> {
    const started = this.#mark();
    this.#record(figure, await secondsOf(work), started);
  }

  #mark(): Mark {
    const { unloadedSeconds } = this.#clients;
    return { at: performance.now(), retries: this.#fleet.retries, unloadedSeconds };
  }

  /** With `since`, also records the retries of all visitors and the time without load from then on. */
  #record(figure: string, value: number, since?: Mark): void {
    this.#figures[figure] = value;
    const text = `${figure}: ${Number(value.toFixed(2))}`;
    if (since === undefined) return this.#note(text);
    const now = this.#mark();
    const retries = now.retries - since.retries;
    const unloadedSeconds = now.unloadedSeconds - since.unloadedSeconds;
    if (retries > 0) this.#figures[`${figure}Retries`] = retries;
    if (unloadedSeconds > 0) this.#figures[`${figure}UnloadedSeconds`] = unloadedSeconds;
    this.#note(`${text} (${retries} retries, ${unloadedSeconds.toFixed(0)} s without load)`);
  }
}

/** Runs two processes that loop for `ms`. They end by themselves, even if the benchmark is killed. */
async function burnProcessors(ms: number): Promise<void> {
  const loop = `for (const end = Date.now() + ${ms}; Date.now() < end; );`;
  await Promise.all(
    [1, 2].map(() => once(spawn(process.execPath, ['-e', loop], { stdio: 'ignore' }), 'exit')),
  );
}
