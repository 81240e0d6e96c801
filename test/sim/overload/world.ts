/**
 * Three servers with many tenants, a few of them in use, and a processor each. A seed chooses one outage, and
 * checks the recovery:
 *
 * - N1: it ends. Every tenant has a leader in its primary zone, and the idle ones are quiet.
 * - N2: its work per tenant is below a constant, so it grows linearly.
 * - N3: the tenants in use write again within a time that does not depend on the number of tenants.
 * - N4: a dormant tenant serves its first request in bounded time, whichever replica is asked.
 * - N5: tenants that owe log to a standby or an archive do not wait for the idle ones.
 * - N6: few streams are awake at any time.
 * - N7: no leader gives up because of its disk, since every disk here is sound.
 * - N8: servers that are only late keep nearly all their leaders, and those serve nearly all the time.
 */
import { must } from '../../../src/base/assert.ts';
import { type Lsn, type NodeId, nodeId } from '../../../src/base/scalars.ts';
import { electionsMax, electionsMin } from '../../../src/logstream/limits.ts';
import { type Logger, silentLogger } from '../../../src/platform/logger.ts';
import { EventLoop } from '../../support/sim/event-loop.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { outsidePromises } from '../../support/sim/settle.ts';
import { hold } from '../group/invariants/invariant.ts';
import { type LoadedReplica, LoadedServer, newStored } from './server.ts';

export interface OverloadOptions {
  readonly tenants: number;
  readonly active: number;
  /** A slow processor overloads with fewer tenants. */
  readonly slowdown: number;
  /** Every outage in turn, beginning with the seed's. A large site then needs only one first start. */
  readonly hasAllOutages?: boolean;
}

/** The default is a few hundred tenants on slow processors. With a size, six servers share two cores. */
function overloadOptions(size = process.env['OBSTANDBY_SIM_TENANTS']): OverloadOptions {
  return size === undefined
    ? { tenants: 600, active: 6, slowdown: 5 }
    : { tenants: Number(size), active: 50, slowdown: 3, hasAllOutages: true };
}

export const outages = [
  'kill',
  'stall 5 s',
  'stall 15 s',
  'stall all',
  'restart',
  'contention',
  'saturation',
] as const;
const members = ['a', 'b', 'c'].map(nodeId);
const writeEveryMs = 500;
const retryMs = 50;
const owingEvery = 50;

/** How long the leases of a lost leader can block an election. */
const leaseWaitMs = 1_500;
/** A takeover and a return to the primary zone cost about 35 ms. */
const workMsPerTenantMax = 50;
/** A commit, with its share of the renewals. */
const commitWorkMs = 1.5;
const awakeMax = members.length * (electionsMax + electionsMin);
/** Bounds on waits, before the slowdown. A first request shares the processor with the active tenants. */
const waitMsMax = { active: 50, firstRequest: 300, firstRequestPerActive: 10, owing: 1_500 };

export class OverloadWorld {
  readonly options: OverloadOptions;
  readonly loop = new EventLoop();
  readonly counts = { takeovers: 0, messages: 0, commits: 0, diskResignations: 0, awakeMax: 0 };
  readonly logger: Logger = {
    ...silentLogger,
    info: (fields: { readonly why?: string }) => {
      if (fields.why === 'the disk is unresponsive') this.counts.diskResignations += 1;
    },
  };
  outage: (typeof outages)[number];
  readonly #random: SimRandom;
  readonly #trace: ((line: string) => void) | undefined;
  readonly #stored;
  readonly #servers = new Map<NodeId, LoadedServer>();
  readonly #writes = new Map<
    number,
    { readonly at: LoadedReplica; readonly end: Lsn; readonly began: number }
  >();
  /** By active tenant, when the last write that was committed began. */
  readonly #wroteAt = new Map<number, number>();
  /** The time between two checks of all tenants. */
  readonly #sampleMs: number;
  /** A stalled server later answers the messages of all these elections, which wakes their leaders once. */
  #electedInStall = 0;
  #countedAt = 0;
  #workOfDeadMs = 0;
  #failure: Error | undefined;

  constructor(seed: number, trace?: (line: string) => void, options = overloadOptions()) {
    this.options = options;
    this.outage = must(outages[(seed - 1) % outages.length], 'an outage');
    this.#random = new SimRandom(seed);
    this.#trace = trace;
    this.#sampleMs = Math.max(500, options.tenants / 5);
    this.#stored = new Map(
      members.map(id => [id, Array.from({ length: options.tenants }, () => newStored(id, members))]),
    );
  }

  server(id: NodeId): LoadedServer {
    return must(this.#servers.get(id), 'a server');
  }

  /** The primary zones are spread evenly. */
  priorityOf(tenant: number, id: NodeId): number {
    return members[tenant % members.length] === id ? 0 : 1;
  }

  committed(tenant: number, replica: LoadedReplica, end: Lsn): void {
    const write = this.#writes.get(tenant);
    if (write?.at !== replica || end < write.end) return;
    this.#writes.delete(tenant);
    this.#wroteAt.set(tenant, write.began);
    this.counts.commits += 1;
  }

  tookOver(): void {
    this.counts.takeovers += 1;
    if (this.#running.length < this.#live.length) this.#electedInStall += 1;
  }

  fail(error: Error): void {
    this.#failure ??= error;
  }

  run(): Promise<Record<string, number>> {
    return outsidePromises(() => this.#run());
  }

  #run(): Record<string, number> {
    for (const id of members) this.#start(id);
    this.#recover('the first start');
    for (const tenant of this.#active) this.#keepWriting(tenant);
    if (this.options.hasAllOutages !== true) return this.#runOutage();
    const first = outages.indexOf(this.outage);
    const worst: Record<string, number> = {};
    for (const outage of [...outages.slice(first), ...outages.slice(0, first)]) {
      this.outage = outage;
      this.#electedInStall = 0;
      const figures = this.#runOutage();
      this.#trace?.(`recovered from ${outage}: ${JSON.stringify(figures)}`);
      for (const [name, value] of Object.entries(figures)) worst[name] = Math.max(value, worst[name] ?? 0);
    }
    return worst;
  }

  #runOutage(): Record<string, number> {
    const { tenants } = this.options;
    for (const server of this.#live)
      for (const tenant of this.#owing) server.replica(tenant).urgency.setOwing(true);
    this.#pass(3_000 + this.#random.between(0, 1_000));

    const [workBefore, before] = [this.#workMs, { ...this.counts }];
    const began = this.loop.now;
    this.#breakDown();
    const times = this.#watchService();
    if (this.outage === 'kill') {
      this.#recover('a kill');
      this.#start(
        must(
          members.find(id => this.server(id).cpu.isDead),
          'a dead server',
        ),
      );
    }
    this.#recover(this.outage);
    const recoveryMs = this.loop.now - began;
    const activeWorkMs = (this.counts.commits - before.commits) * commitWorkMs;
    const workMsPerTenant = (this.#workMs - workBefore - activeWorkMs) / tenants;
    hold('N2', workMsPerTenant <= workMsPerTenantMax, () => `${workMsPerTenant} ms of work per tenant`);
    const takeovers = this.counts.takeovers - before.takeovers;
    return { ...times, recoveryMs, workMsPerTenant, takeovers, awakeMax: this.counts.awakeMax };
  }

  /** Returns when a majority runs again. */
  #breakDown(): void {
    const victim = this.server(this.#random.pick(members));
    this.#trace?.(`${this.outage}, at ${victim.id}`);
    switch (this.outage) {
      case 'kill':
        this.#kill(victim);
        break;
      case 'stall 5 s':
      case 'stall 15 s':
        victim.cpu.stall(this.outage === 'stall 5 s' ? 5_000 : 15_000);
        break;
      case 'stall all':
        for (const { cpu } of this.#live) cpu.stall(10_000);
        this.#pass(10_000);
        break;
      case 'contention':
        for (const { cpu } of this.#live) cpu.contendedUntil = this.loop.now + 30_000;
        // Stalls of about a lease, with writes in flight.
        for (let round = 0; round < 10; round++) {
          const { cpu, replicas } = this.server(this.#random.pick(members));
          cpu.after(0, () => {
            for (const tenant of this.#active)
              if (replicas[tenant]?.serves === true) replicas[tenant].write();
            cpu.after(0, () => cpu.stall(this.#random.between(500, 1_500)));
          });
          this.#pass(3_000);
        }
        break;
      case 'saturation':
        this.#saturate();
        break;
      case 'restart':
        for (const server of this.#live) this.#kill(server);
        for (const id of members) {
          this.#pass(this.#random.between(500, 3_000));
          this.#start(id);
        }
    }
  }

  /** For 40 s, each turn of every event loop takes up to a lease. */
  #saturate(): void {
    const [until, before] = [this.loop.now + 40_000, this.counts.takeovers];
    for (const { cpu } of this.#live) {
      const turn = (): void => {
        cpu.occupy(this.#random.between(300, 1_200));
        if (cpu.now < until) cpu.after(0, turn);
      };
      cpu.after(0, turn);
    }
    this.#pass(10_000);
    const samples = Array.from({ length: 300 }, () => {
      this.#pass(100);
      return this.#active.every(tenant => this.#isServed(tenant));
    });
    const share = samples.filter(Boolean).length / samples.length;
    hold('N8', share >= 0.8, () => `late servers served their tenants for ${share} of the time`);
    this.#pass(5_000);
    const takeovers = this.counts.takeovers - before;
    hold('N8', takeovers <= this.options.active, () => `${takeovers} leaders of late servers were replaced`);
  }

  #watchService(): { readonly activeMs: number; readonly firstRequestMs: number } {
    const { tenants, active, slowdown } = this.options;
    const activeMsMax = leaseWaitMs + waitMsMax.active * active * slowdown;
    const began = this.loop.now;
    const hasWritten = () => this.#active.every(tenant => (this.#wroteAt.get(tenant) ?? 0) > began);
    const activeMs = this.#within('N3', activeMsMax, 'the active tenants write again', hasWritten);
    this.#pass(began + leaseWaitMs - this.loop.now);
    const firstMsMax = Math.max(waitMsMax.firstRequest, waitMsMax.firstRequestPerActive * active) * slowdown;
    let firstRequestMs = 0;
    const ask = (): void => {
      const tenant = this.#random.between(Math.floor((tenants + active) / 2), tenants - 1);
      const server = this.#random.pick(this.#running);
      let isServed = false;
      const request = (): void => {
        server.replica(tenant).urgency.ask('client');
        if (!isServed) server.cpu.after(retryMs, request);
      };
      server.cpu.after(0, request);
      const what = `tenant ${tenant} serves a request to ${server.id}`;
      const ms = this.#within('N4', firstMsMax, what, () => this.#isServed(tenant));
      firstRequestMs = Math.max(firstRequestMs, ms);
      this.#trace?.(`${Math.round(this.loop.now)} ms: ${what} in ${ms} ms`);
      isServed = true;
    };
    for (let count = 0; count < 4; count++) ask();
    // After a restart, the layer above finds out what is owed.
    if (this.outage !== 'restart') {
      const areServed = () => this.#owing.every(tenant => this.#isServed(tenant));
      this.#within('N5', waitMsMax.owing * slowdown, 'the owing tenants have leaders', areServed);
    }
    for (let count = 0; count < 16; count++) ask();
    return { activeMs, firstRequestMs };
  }

  #recover(what: string): void {
    const { tenants, active, slowdown } = this.options;
    const deadline = this.loop.now + 30_000 + tenants * slowdown * 40;
    const isDone = (tenant: number): boolean => {
      const home = this.server(must(members[tenant % members.length], 'a zone'));
      if (!this.#isServed(tenant) || !(home.cpu.isDead || home.replicas[tenant]?.serves === true))
        return false;
      return tenant < active || this.#live.every(({ replicas }) => this.#isAtRest(replicas[tenant]));
    };
    const left = () =>
      Array.from({ length: tenants }, (_, tenant) => tenant).filter(tenant => !isDone(tenant));
    for (let count = left().length; count > 0; count = left().length) {
      const awake = this.#countAwake();
      this.#trace?.(`${Math.round(this.loop.now)} ms: ${count} tenants left, ${awake} awake`);
      hold(
        'N1',
        this.loop.now < deadline,
        () => `the recovery from ${what} does not end: ${count} tenants are left, ${awake} are awake`,
      );
      this.#pass(this.#sampleMs);
    }
  }

  #isAtRest(replica: LoadedReplica | undefined): boolean {
    return replica !== undefined && replica.driver.isQuiet && replica.driver.turn?.isDormant === false;
  }

  /** Idle tenants with a leader that renews its lease, or with an election past its pre-vote. */
  #countAwake(): number {
    const isAwake = (replica: LoadedReplica | undefined): boolean =>
      replica !== undefined &&
      !replica.driver.isQuiet &&
      !['follower', 'canvassing'].includes(replica.driver.view.stage);
    const servers = this.#running;
    this.#countedAt = this.loop.now;
    let awake = 0;
    for (let tenant = this.options.active; tenant < this.options.tenants; tenant++)
      if (servers.some(({ replicas }) => isAwake(replicas[tenant]))) awake += 1;
    this.counts.awakeMax = Math.max(this.counts.awakeMax, awake);
    hold('N6', awake <= awakeMax + this.#electedInStall, () => `${awake} idle tenants are awake`);
    return awake;
  }

  /** Runs until the condition holds, and returns how long that took. */
  #within(id: string, msMax: number, what: string, isReached: () => boolean): number {
    const began = this.loop.now;
    while (!isReached()) {
      hold(id, this.loop.now - began < msMax, () => `after ${this.outage}, too late: ${what}`);
      this.#pass(10);
      if (this.loop.now - this.#countedAt > this.#sampleMs) this.#countAwake();
    }
    return Math.round(this.loop.now - began);
  }

  #pass(ms: number): void {
    let isDue = false;
    this.loop.after(ms, () => (isDue = true));
    while (!isDue) this.loop.turn();
    if (this.#failure !== undefined) throw this.#failure;
    hold('N7', this.counts.diskResignations === 0, () => 'a leader gave up because of a sound disk');
  }

  /** Like a proxy: it writes at the leader, and asks every server while there is none. */
  #keepWriting(tenant: number): void {
    const leader = this.#running.find(({ replicas }) => replicas[tenant]?.serves === true);
    for (const server of leader === undefined ? this.#running : [leader])
      server.cpu.after(0, () => {
        const at = server.replica(tenant);
        if (at.serves) this.#writes.set(tenant, { at, end: at.write(), began: this.loop.now });
        else at.urgency.ask('client');
      });
    const pauseMs = leader === undefined ? 4 * retryMs : this.#random.between(writeEveryMs / 2, writeEveryMs);
    this.loop.after(pauseMs, () => this.#keepWriting(tenant));
  }

  #isServed(tenant: number): boolean {
    return this.#running.some(({ replicas }) => replicas[tenant]?.serves === true);
  }

  get #active(): number[] {
    return Array.from({ length: this.options.active }, (_, tenant) => tenant);
  }

  /** The last tenants, which a queue in order of arrival would elect last. */
  get #owing(): number[] {
    const { tenants } = this.options;
    return Array.from({ length: Math.min(30, tenants / owingEvery) }, (_, index) => tenants - 1 - index);
  }

  get #live(): LoadedServer[] {
    return [...this.#servers.values()].filter(({ cpu }) => !cpu.isDead);
  }

  /** Live, and not in a long stall. */
  get #running(): LoadedServer[] {
    return this.#live.filter(({ cpu }) => !cpu.isStalled);
  }

  get #workMs(): number {
    return this.#live.reduce((sum, { cpu }) => sum + cpu.workMs, this.#workOfDeadMs);
  }

  #kill({ cpu }: LoadedServer): void {
    this.#workOfDeadMs += cpu.workMs;
    cpu.isDead = true;
  }

  #start(id: NodeId): void {
    this.#servers.set(
      id,
      new LoadedServer(this, id, must(this.#stored.get(id), 'a disk'), this.#servers.get(id)?.disk),
    );
  }
}
