/**
 * An ordinary day: many small tenants, each with a commit now and then. The same steps run with a directory
 * archive, with MinIO, and on PostgreSQL. A figure of CPU time is the sum over all servers and the proxy,
 * their background work included, divided by the number of operations. MinIO's own time is left out.
 */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { startMinio } from '../minio.ts';
import { type Bench, type BenchContext, type Figures, median, mustBeZero, percentile } from './bench.ts';
import { type Customer, DayLoad, type DaySystem } from './day-load.ts';
import { startDayPeer } from './day-peer.ts';
import { DaySites } from './day-sites.ts';
import { isOnPath } from './tools.ts';

/** `pauseMs` outlasts a proxy's probes after a session, and the minute in which a commit is archived. */
const sizes = {
  small: { tenants: 5, coolAfterMs: 1_000, phaseMs: 1_000, pauseMs: 2_000 },
  usual: { tenants: 200, coolAfterMs: 10_000, phaseMs: 20_000, pauseMs: 90_000 },
  long: { tenants: 200, coolAfterMs: 10_000, phaseMs: 120_000, pauseMs: 600_000 },
};

interface Plan {
  readonly names: readonly string[];
  readonly coolAfterMs: number;
  readonly phaseMs: number;
  readonly pauseMs: number;
  readonly note: (text: string) => void;
}

async function inTurn<Value>(
  names: readonly string[],
  work: (name: string) => Promise<Value>,
): Promise<Value[]> {
  const values: Value[] = [];
  for (const name of names) values.push(await work(name));
  return values;
}

class Day {
  readonly figures: Figures = {};
  readonly #system: DaySystem;
  readonly #plan: Plan;
  readonly #load: DayLoad;

  constructor(system: DaySystem, plan: Plan) {
    this.#system = system;
    this.#plan = plan;
    this.#load = new DayLoad(system);
  }

  /** `whileConnected` is a last step, during which each tenant has an idle connection. */
  async run(whileConnected?: (customers: readonly Customer[]) => Promise<void>): Promise<Figures> {
    const { names, phaseMs } = this.#plan;
    const load = this.#load;
    await this.cost('signUp', names.length, () => this.#system.signUp(names));
    await this.cost('restSecond', phaseMs / 1_000, () => sleep(phaseMs));
    await this.#visits('wake', 'crowd');
    await this.#warmSet();

    await this.#system.useDefaults?.();
    const half = Math.ceil(names.length / 2);
    const customers = await inTurn(names.slice(0, half), name => this.#system.connect(name));
    await this.#trickle('sparseCommit', customers, 10_000);
    await this.cost('connectedSecond', phaseMs / 1_000, () => sleep(phaseMs));
    customers.push(...(await inTurn(names.slice(half), name => this.#system.connect(name))));
    await this.#trickle('commit', customers, 1_000);
    await whileConnected?.(customers);
    await Promise.all(customers.map(customer => customer.commit().then(() => customer.close())));

    for (const [message, count] of load.errors) this.#plan.note(`${count} requests failed: ${message}`);
    return { ...this.figures, clientErrors: load.errorCount };
  }

  async cost(name: string, operations: number, work: () => Promise<unknown>): Promise<void> {
    const before = this.#system.cpuMs();
    await work();
    this.#record({ [`${name}CpuMs`]: (this.#system.cpuMs() - before) / operations });
  }

  /** A fifth of the customers come one after another, and then the others together. */
  async #visits(single: string, crowd: string): Promise<void> {
    const { names } = this.#plan;
    const visit = (name: string): Promise<number> => this.#load.visit(name);
    const alone = Math.ceil(names.length / 5);
    await this.#timed(single, () => inTurn(names.slice(0, alone), visit));
    await this.#timed(crowd, () => Promise.all(names.slice(alone).map(visit)));
  }

  /** Each step finds tenants that were used today, and whose databases have closed since. */
  async #warmSet(): Promise<void> {
    const [system, { names, pauseMs }] = [this.#system, this.#plan];
    await system.useWarmSet?.();
    await inTurn(names, name => this.#load.visit(name));
    await sleep(pauseMs);
    await this.#visits('return', 'returnCrowd');
    await sleep(pauseMs);
    await this.cost('migration', names.length, () => system.migrate(names));
    if (system.switchOver === undefined) return;
    await sleep(pauseMs);
    await this.cost('idleSwitchover', names.length, async () => system.switchOver?.());
    await system.switchOver();
  }

  /** Warms the system up first. It usually measures a minute, in which each tenant archives once. */
  async #trickle(name: string, customers: readonly Customer[], periodMs: number): Promise<void> {
    const { phaseMs } = this.#plan;
    await this.#load.trickle(customers, 1_000, phaseMs);
    await this.#timed(name, () => this.#load.trickle(customers, periodMs, 3 * phaseMs));
  }

  /** `work` resolves with the latency of each operation. */
  async #timed(name: string, work: () => Promise<number[]>): Promise<void> {
    const before = this.#system.cpuMs();
    const latencies = await work();
    if (latencies.length === 0) return;
    this.#record({
      [`${name}CpuMs`]: (this.#system.cpuMs() - before) / latencies.length,
      [`${name}Ms`]: median(latencies),
      [`${name}P99Ms`]: percentile(latencies, 0.99),
    });
  }

  #record(figures: Figures): void {
    Object.assign(this.figures, figures);
    const texts = Object.entries(figures).map(([name, value]) => `${name} ${value.toFixed(1)}`);
    this.#plan.note(`  ${texts.join(', ')}`);
  }
}

async function measureSites(directory: string, plan: Plan, archive?: string): Promise<Figures> {
  await using sites = await DaySites.make(directory, { coolAfterMs: plan.coolAfterMs, archive });
  await sites.start();
  const day = new Day(sites, plan);
  const figures = await day.run(warm => day.cost('switchover', warm.length, () => sites.switchOver()));
  return { ...figures, lostCommits: await sites.lostCommits() };
}

async function measureWithMinio(directory: string, plan: Plan): Promise<Figures> {
  await using minio = await startMinio(directory);
  return await measureSites(join(directory, 's3'), plan, minio.location('day/archive'));
}

async function measurePeer(directory: string, plan: Plan): Promise<Figures> {
  await using peer = await startDayPeer(directory, plan.names.length);
  const figures = await new Day(peer, plan).run();
  // These latencies are mostly the start of psql.
  return Object.fromEntries(
    Object.entries(figures).filter(([name]) => !/^(wake|crowd|return|returnCrowd)(Ms|P99Ms)$/.test(name)),
  );
}

const prefixed = (prefix: string, figures: Figures): Figures =>
  Object.fromEntries(
    Object.entries(figures).map(([name, value]) => [
      prefix + name.charAt(0).toUpperCase() + name.slice(1),
      value,
    ]),
  );

async function run(context: BenchContext): Promise<Figures> {
  const { directory } = context;
  const size = sizes[context.small ? 'small' : context.long ? 'long' : 'usual'];
  const tenants = context.tenants ?? size.tenants;
  const names = Array.from({ length: tenants }, (_, index) => `customer${index}`);
  const plan: Plan = { ...size, names, note: text => context.note(text) };
  context.note('PostgreSQL:');
  const peer = await measurePeer(directory, plan);
  context.note('With a directory archive:');
  const ours = await measureSites(join(directory, 'directory'), plan);
  const hasMinio = isOnPath('minio');
  context.note(hasMinio ? 'With MinIO:' : 'minio is not installed: the S3 figures are left out');
  const withMinio = hasMinio ? await measureWithMinio(directory, plan) : {};
  const timesPeer = (name: string): number => (ours[name] ?? Number.NaN) / (peer[name] ?? Number.NaN);
  return {
    tenants,
    ...ours,
    ...prefixed('s3', withMinio),
    ...prefixed('postgres', peer),
    commitCpuTimesPostgres: timesPeer('commitCpuMs'),
    commitLatencyTimesPostgres: timesPeer('commitMs'),
    signUpCpuTimesPostgres: timesPeer('signUpCpuMs'),
  };
}

const gates: Bench['goals'] = {
  lostCommits: mustBeZero,
  clientErrors: mustBeZero,
  s3LostCommits: { ...mustBeZero, optional: true },
  s3ClientErrors: { ...mustBeZero, optional: true },
};

export const dayBench: Bench = {
  name: 'day',
  description:
    'CPU time and latency of 200 tenants that commit now and then, at two sites with an archive and a proxy, beside PostgreSQL',
  goals: {
    commitCpuTimesPostgres: { atMost: 4 },
    commitLatencyTimesPostgres: { atMost: 3 },
    signUpCpuTimesPostgres: { atMost: 1 },
    ...gates,
  },
  smallGoals: gates,
  run,
};
