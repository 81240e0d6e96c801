/**
 * The `quiet` swarm: mostly idle tenants on a primary, a standby and a cascaded standby, under partitions,
 * kills, lost leases and drops. It checks D8 throughout, and G9 after the faults have healed.
 */
import { simClock } from '../../support/sim/clock.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { Network } from '../clusters/network.ts';
import { Scheduler } from '../clusters/scheduler.ts';
import { type Copy, Site } from './site.ts';

const tenants = ['t0', 't1', 't2', 't3'];
const steps = 14;
const sampleMs = 130;
/** The margin of the closed SCN, at each of two hops, and the time that a message travels. */
const slackMicros = 520_000;
/** Status shows no lag for a source that was heard within this time. */
const silenceMicros = 1_500_000;

interface Commit {
  readonly scn: number;
  readonly body: Uint8Array;
}

export class QuietWorld {
  readonly #scheduler = new Scheduler();
  readonly clock = simClock(this.#scheduler.loop);
  readonly #network = new Network(this.#scheduler);
  readonly #traffic = { connections: 0, frames: 0, timers: 0 };
  readonly #random: SimRandom;
  readonly #trace: ((line: string) => void) | undefined;
  readonly #sites: readonly [Site, Site, Site];
  /** By tenant: every commit of the primary's site, also of a leader other than the simulated server. */
  readonly #truth: Commit[][] = tenants.map(() => []);
  /** A heartbeat that a partition has briefly delayed counts until a newer one has passed both hops. */
  #delayedUntil = 0;
  readonly #counts: Record<string, number> = {};

  constructor(seed: number, trace?: (line: string) => void) {
    this.#random = new SimRandom(seed);
    this.#trace = trace;
    const world = {
      scheduler: this.#scheduler,
      network: this.#network,
      random: this.#random.fork(),
      traffic: this.#traffic,
    };
    this.#sites = [
      new Site('a', null, tenants, world),
      new Site('b', 'a', tenants, world),
      new Site('c', 'b', tenants, world),
    ];
    this.#sites[2].copies[0].delayMs = 4_000;
  }

  async run(): Promise<Record<string, number>> {
    await this.#scheduler.run(this.#live());
    return this.#counts;
  }

  async #live(): Promise<void> {
    for (const index of tenants.keys()) this.#commit(index, 10);
    await this.#heal();
    for (let step = 0; step < steps; step += 1) {
      await this.#pass(this.#random.pick([1, 2, 5, 40, 600, 2_500, 4_000, 7_000]));
      await this.#disturb();
    }
    await this.#heal();
    await this.#pass(20_000);
    await this.#checkRest();
    await this.#checkSparseCommits();
  }

  async #disturb(): Promise<void> {
    const random = this.#random;
    const index = random.between(0, tenants.length - 1);
    const copy = this.#sites[0].copies[index];
    const site = random.pick(this.#sites);
    const actions = {
      commit: () => this.#commit(index, 10),
      'bulk load': () => {
        for (let count = 0; count < 3; count += 1) this.#commit(index, 400_000);
      },
      // Twenty commits, so that some fall into a move between connections.
      'commits after a bulk load': async () => {
        actions['bulk load']();
        for (let count = 0; count < 20; count += 1) {
          await this.#pass(1);
          this.#commit(index, 10);
        }
      },
      'lost lease': () => {
        copy.holdsLease = false;
        this.#scheduler.loop.after(5, () => this.#commit(index, 10));
      },
      partition: () => this.#network.partition(['b'], [random.pick(['a', 'c'])]),
      'commit behind a partition': () => {
        this.#network.partition(['a'], ['b']);
        this.#commit(index, 10);
      },
      kill: () => site.kill(),
      'new archive': () => {
        copy.archive = `archive ${this.#scheduler.now}`;
        copy.revision += 1;
      },
      drop: () => this.#sites[0].drop(this.#sites[0].copies[tenants.length - 1]),
      heal: () => this.#heal(),
    };
    const rare = random.chance(1, 4) ? ['bulk load', 'commits after a bulk load', 'drop', 'kill'] : [];
    const common = [
      'commit',
      'commit',
      'lost lease',
      'partition',
      'commit behind a partition',
      'new archive',
    ];
    const action = random.pick([...rare, ...common, 'heal', 'heal', 'heal', 'heal']);
    this.#trace?.(`${this.#scheduler.now} ms: ${action} (${copy.name}, site ${site.name})`);
    this.#counts[action] = (this.#counts[action] ?? 0) + 1;
    await actions[action]();
  }

  #commit(index: number, bytes: number): void {
    const [primary] = this.#sites;
    const copy = primary.copies[index];
    if (copy.isDropped) return;
    const commits = this.#truth[index];
    commits.push({
      scn: Math.max(this.clock.wall(), (commits.at(-1)?.scn ?? 0) + 1),
      body: new Uint8Array(bytes),
    });
    if (primary.isUp && copy.holdsLease) this.#catchUp(index);
  }

  /** The primary's server leads only with every commit. Its closed SCN stands still until it has them all. */
  #catchUp(index: number): void {
    const copy = this.#sites[0].copies[index];
    const missing = this.#truth[index].slice(copy.positions().length - 1);
    copy.holdsLease = false;
    for (const commit of missing) {
      copy.holdsLease = commit === missing.at(-1);
      copy.write(commit.body, commit.scn);
    }
    copy.holdsLease = true;
  }

  async #heal(): Promise<void> {
    if (this.#network.isPartitioned) this.#delayedUntil = this.#scheduler.now + 1_100;
    this.#network.heal();
    for (const index of tenants.keys()) this.#catchUp(index);
    for (const site of this.#sites) if (!site.isUp) await site.start();
  }

  async #pass(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= sampleMs) {
      await this.#scheduler.sleep(Math.min(left, sampleMs));
      for (const [name, copy, index] of this.#standbys()) this.#checkLag(name, copy, this.#truth[index]);
    }
  }

  #standbys(): (readonly [string, Copy, number])[] {
    return this.#sites
      .slice(1)
      .filter(site => site.isUp)
      .flatMap(site =>
        site.copies.map((copy, index) => [`${copy.name} at ${site.name}`, copy, index] as const),
      );
  }

  /**
   * D8: a standby never reports itself current as of a commit that it lacks, nor a lag below the age of that
   * commit.
   */
  #checkLag(name: string, copy: Copy, commits: readonly Commit[]): void {
    const now = this.clock.wall();
    const { lag, sync, applied } = copy.puller.status();
    for (const [stage, position] of [
      ['flush', sync],
      ['apply', applied],
    ] as const) {
      const missing = commits[copy.positions().findIndex(({ lsn }) => lsn === position.lsn)];
      if (missing === undefined) continue;
      const closed = copy.puller.closed(position).scn;
      if (closed >= missing.scn)
        throw new Error(`D8: ${name} is closed at ${closed} (${stage}), and lacks ${missing.scn}`);
      const { seconds } = lag[stage];
      if (seconds === null || this.#scheduler.now < this.#delayedUntil) continue;
      // As `--max-lag` counts: every moment since the last contact.
      const unheard = now - lag.datumTime;
      const bound = seconds * 1e6 + (unheard > silenceMicros ? 0 : unheard);
      if (bound + slackMicros < now - missing.scn)
        throw new Error(
          `D8: ${name} reports a ${stage} lag of ${bound} µs, and lacks a commit ${now - missing.scn} µs old`,
        );
    }
  }

  /** G9: idle standbys are current, cost nothing each, and get the next commit at once. */
  async #checkRest(): Promise<void> {
    const [primary] = this.#sites;
    const living = this.#standbys().filter(([, , index]) => !primary.copies[index].isDropped);
    for (const [name, copy, index] of this.#standbys()) {
      const { lag, applied } = copy.puller.status();
      const age = this.clock.wall() - copy.puller.closed(applied).scn;
      const { isDropped, archive } = primary.copies[index];
      if (isDropped && age < 15_000_000)
        throw new Error(`D8: ${name} is current, and its primary was dropped`);
      if (isDropped) continue;
      if (lag.apply.seconds !== 0 || age > 2_000_000)
        throw new Error(`G9: ${name} lags by ${lag.apply.seconds} s, and is closed ${age} µs ago`);
      if (copy.archive !== archive) throw new Error(`G9: ${name} was not told of ${archive}`);
    }
    if (!primary.copies.some(copy => copy.isDropped)) await this.#checkCost();
    for (const index of tenants.keys()) this.#commit(index, 10);
    for (let ms = 0; ms < 20; ms += 1) {
      await this.#pass(1);
      for (const [name, copy] of living) {
        const { seconds } = copy.puller.status().lag.apply;
        if (seconds > 3)
          throw new Error(`G9: the first commit after a quiet period gives ${name} a lag of ${seconds} s`);
      }
    }
    for (const [name, copy, index] of living)
      if (copy.state().end.lsn !== primary.copies[index].state().end.lsn)
        throw new Error(`G9: ${name} lacks the first commit after a quiet period`);
  }

  /**
   * G9: a small commit leaves a standby of the primary quiet. D8: a commit that cannot leave at once does
   * not.
   */
  async #checkSparseCommits(): Promise<void> {
    const [primary, standby] = this.#sites;
    const [copy, { connection }] = [primary.copies[1], standby.copies[1]];
    await this.#pass(3_000);
    for (let count = 0; count < 3; count += 1) {
      this.#commit(1, 10);
      await this.#pass(700);
      if (!connection.isQuiet) throw new Error(`G9: a small commit has woken ${copy.name}`);
    }
    const { seconds } = standby.copies[1].puller.status().lag.apply;
    if (seconds !== 0) throw new Error(`G9: ${copy.name} lags by ${seconds} s between small commits`);
    copy.diskReadMs = 2_000;
    this.#commit(1, 10);
    await this.#pass(3_000);
  }

  /** Each of the two links has a ping twice a second, and a timer at both ends. */
  async #checkCost(): Promise<void> {
    const before = { ...this.#traffic };
    await this.#pass(5_000);
    const { connections, frames, timers } = this.#traffic;
    const cost = { connections, frames: frames - before.frames, timers: timers - before.timers };
    if (connections !== 2 || cost.frames > 20 || cost.timers > 40)
      throw new Error(`G9: 5 s at rest cost ${JSON.stringify(cost)}`);
    this.#counts['rests'] = 1;
  }
}
