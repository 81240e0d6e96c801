/** One fault of a fleet whose busy tenants are being written to, and what it costs them. */
import type { RoleChangeOutcome } from '../../../src/api/site/site-types.ts';
import { must } from '../../../src/base/assert.ts';
import { isObError } from '../../../src/base/errors.ts';
import { mustSucceed } from '../../../src/lab/paired-sites.ts';
import type { ProtectionMode } from '../../../src/role/protection/record.ts';
import { SimRandom } from '../../support/sim/random.ts';
import type { Server, Site } from '../clusters/server.ts';
import { Clients } from './clients.ts';
import { Fleet } from './fleet.ts';
import { type Account, Timeline } from './timeline.ts';

export interface TrialOptions {
  readonly fault: Fault;
  /** At full scale. All four servers share them. */
  readonly cores: number;
  readonly seed: number;
  /** From the fleet's start, whose elections write to every warm tenant, until the clients begin. */
  readonly restMs: number;
  /** Of every tenant. */
  readonly protection?: ProtectionMode | undefined;
  /** Goes on until the idle tenants have recovered too. */
  readonly settles?: boolean;
  /** Called when the fleet is ready, just before the fault. */
  readonly onFault?: () => void;
  readonly trace?: ((line: string) => void) | undefined;
}

/** Times are in milliseconds from the fault. One that is not reached within `waitMsMax` is infinite. */
export interface Outcome extends Account {
  /** Of each busy tenant's longest time between two commits. */
  readonly longestMs: number;
  readonly medianMs: number;
  /** Until the standbys have the missed commits of the owing tenants. */
  readonly owedMs: number;
  /** Until they have a new commit of each busy tenant. It includes the longest pause. */
  readonly shippedMs: number;
  /** Until every tenant serves or is cold, and the longest further pause until then. */
  readonly settledMs?: number;
  readonly laterMs?: number;
  /** The CPU time of all servers until the busy tenants' pause has ended. */
  readonly cpuMs: number;
}

interface Scene {
  readonly fleet: Fleet;
  readonly clients: Clients;
  /** The log that must reach the standbys, by tenant. */
  readonly owed: Map<string, number>;
  /** Work that must end before the fleet counts as settled. */
  readonly running: Set<Promise<unknown>>;
}

interface Script {
  /** Runs while work is free, and before any client. */
  readonly prepare?: (fleet: Fleet) => Promise<void>;
  readonly precede?: (scene: Scene) => Promise<void>;
  /** A commit after its end shows that a tenant has recovered. */
  readonly inflict: (scene: Scene) => Promise<void> | void;
  readonly primary?: 'b';
  readonly losesSite?: true;
}

const waitMsMax = 240_000;
const slowSysMs = 20;

function track({ fleet, running }: Scene, work: Promise<unknown>): void {
  running.add(work);
  work.then(
    () => running.delete(work),
    (error: unknown) => fleet.scheduler.fail(error),
  );
}

function busiest({ fleet, clients }: Scene): Server {
  const led = ({ serving }: Server): number => clients.all.filter(({ leader }) => leader === serving).length;
  return must(fleet.a.servers.toSorted((one, other) => led(other) - led(one))[0], 'a server');
}

async function stall({ fleet }: Scene, servers: readonly Server[], ms: number): Promise<void> {
  for (const server of servers) fleet.threadsOf(server).stop();
  await fleet.scheduler.sleep(ms);
  for (const server of servers) fleet.threadsOf(server).resume();
}

async function leaveLogUnshipped({ fleet, owed }: Scene): Promise<void> {
  // A synchronous standby misses no commit that is acknowledged.
  if (fleet.isProtected) return;
  for (const name of fleet.tenants.owing) await fleet.write(fleet.a, name);
  await fleet.scheduler.sleep(500);
  fleet.threadsOf(must(fleet.b.servers[0], 'a server')).deafTo = fleet.a.hosts;
  const write = async (name: string) =>
    owed.set(name, must(await fleet.write(fleet.a, name), 'a commit').lsn);
  await Promise.all(fleet.tenants.owing.map(write));
  // Until the log has arrived, and been dropped.
  await fleet.scheduler.sleep(200);
}

async function restartServers(fleet: Fleet, servers: readonly Server[], sysDelayMs = 0): Promise<void> {
  for (const server of servers) server.kill();
  await fleet.scheduler.sleep(200);
  for (const server of servers) {
    server.start();
    fleet.threadsOf(server).sysDelayMs = sysDelayMs;
  }
}

const restart = (sysDelayMs: number): Script => ({
  precede: leaveLogUnshipped,
  inflict({ fleet }) {
    fleet.threadsOf(must(fleet.b.servers[0], 'a server')).deafTo = [];
    return restartServers(fleet, fleet.a.servers, sysDelayMs);
  },
});

/** Unlike a killed server, a lost site refuses no connection. Each attempt runs into its timeout. */
const separateSites = ({ network, a, b }: Fleet): void => network.partition(a.hosts, b.hosts);

function failOver(scene: Scene, from: Site, to: Site): void {
  for (const server of from.servers) server.kill();
  const request = { kind: 'failover', overrides: ['primary'] };
  const command = scene.fleet.call<RoleChangeOutcome[]>(to, 'site-role-change', request);
  const noteFailure = (error: unknown): void => {
    if (!isObError(error)) throw error;
    scene.fleet.note(`the failover has failed: ${error.message}`);
  };
  track(scene, command.then(mustSucceed).catch(noteFailure));
}

const scripts = {
  calm: { inflict: ({ fleet }) => fleet.scheduler.sleep(3_000) },
  'kill-one': { inflict: scene => busiest(scene).kill() },
  'stall-one': { inflict: scene => stall(scene, [busiest(scene)], 5_000) },
  'stall-all': { inflict: scene => stall(scene, scene.fleet.a.servers, 10_000) },
  restart: restart(0),
  'slow-sys': restart(slowSysMs),
  /** The cluster restarts, and no restart check gets a response from the standby. */
  'lost-standby': {
    inflict({ fleet }) {
      separateSites(fleet);
      for (const server of fleet.b.servers) server.kill();
      return restartServers(fleet, fleet.a.servers);
    },
    losesSite: true,
  },
  'lost-primary': {
    inflict(scene) {
      separateSites(scene.fleet);
      failOver(scene, scene.fleet.a, scene.fleet.b);
    },
    primary: 'b',
    losesSite: true,
  },
  /** To the single server, with the warm set. */
  failover: {
    inflict: scene => failOver(scene, scene.fleet.a, scene.fleet.b),
    primary: 'b',
    losesSite: true,
  },
  /** To the cluster. The switchover before it has cooled the idle tenants. */
  failback: {
    prepare: async fleet =>
      mustSucceed(await fleet.call(fleet.b, 'site-role-change', { kind: 'switchover' })),
    inflict: scene => failOver(scene, scene.fleet.b, scene.fleet.a),
    losesSite: true,
  },
  /** A client of each cold tenant logs in and writes, all at once. */
  'mass-wake': {
    async inflict(scene) {
      const { fleet, running } = scene;
      for (const name of fleet.tenants.cold)
        track(scene, fleet.write(fleet.a, name, Number.POSITIVE_INFINITY));
      await fleet.scheduler.until(() => running.size === 0, waitMsMax);
    },
  },
} satisfies Record<string, Script>;

export type Fault = keyof typeof scripts;
export const faults = Object.keys(scripts) as Fault[];

export async function runTrial(image: string, options: TrialOptions): Promise<Outcome> {
  let outcome: Outcome | undefined;
  await Fleet.fromImage(image, options, async fleet => {
    outcome = await measure(fleet, options);
  });
  return must(outcome, 'an outcome');
}

async function prepare(fleet: Fleet, script: Script, options: TrialOptions): Promise<Scene> {
  const { cores, seed, restMs, protection } = options;
  const { scheduler, machine } = fleet;
  const random = new SimRandom(seed);
  if (protection !== undefined) await fleet.protect(protection);
  await scheduler.sleep(restMs + random.between(0, 1_000));
  await script.prepare?.(fleet);
  const clients = new Clients(scheduler, fleet.allServers, fleet.tenants.busy, random);
  await scheduler.until(() => clients.all.every(({ commits }) => commits.length > 1), waitMsMax);
  machine.limit(cores * machine.scale);
  await scheduler.sleep(1_000);
  const scene = { fleet, clients, owed: new Map(), running: new Set<Promise<unknown>>() };
  await script.precede?.(scene);
  return scene;
}

async function measure(fleet: Fleet, options: TrialOptions): Promise<Outcome> {
  const { scheduler, machine } = fleet;
  const script: Script = scripts[options.fault];
  const scene = await prepare(fleet, script, options);
  const { clients, owed, running } = scene;
  const primary = fleet[script.primary ?? 'a'];
  const began = scheduler.now;
  const when = async (condition: () => boolean): Promise<number> =>
    (await scheduler.until(condition, began + waitMsMax - scheduler.now))
      ? scheduler.now - began
      : Number.POSITIVE_INFINITY;
  options.onFault?.();
  for (const name of fleet.tenants.busy) fleet.noteWrite(name);
  fleet.note(`the fault: ${options.fault}`);
  machine.chargedMs.clear();
  const areShipped = (ends: ReadonlyMap<string, number>) => (): boolean =>
    script.losesSite ??
    [...ends].every(([name, lsn]) => (fleet.leaderAt(fleet.b, name)?.log.state().end.lsn ?? 0) >= lsn);
  const inflicted = script.inflict(scene);
  const timeline = new Timeline(fleet, primary);
  const owedShipped = when(areShipped(owed));
  await inflicted;

  // The first reply may be that of a statement from before the fault.
  const waiting = new Map(clients.all.map(client => [client, client.commits.length + 1]));
  const firstEnds = new Map<string, number>();
  await when(() => {
    for (const [client, count] of waiting) {
      const end = fleet.leaderAt(primary, client.name)?.log.state().end.lsn;
      if (client.commits.length <= count || end === undefined) continue;
      firstEnds.set(client.name, end);
      waiting.delete(client);
    }
    return waiting.size === 0;
  });
  const recoveredAt = scheduler.now;
  const pauses = pausesOf(clients, began, recoveredAt);
  const charged = [...machine.chargedMs];
  fleet.note(`the CPU time: ${charged.map(([kind, ms]) => `${kind} ${Math.round(ms)}`).join(', ')}`);
  const account = timeline.close();
  const [owedMs, shippedMs] = await Promise.all([owedShipped, when(areShipped(firstEnds))]);
  const settled = options.settles && {
    settledMs: await when(() => running.size === 0 && fleet.hasSettled(primary)),
    laterMs: pausesOf(clients, recoveredAt, scheduler.now).longestMs,
  };
  return {
    ...pauses,
    ...(waiting.size > 0 && { longestMs: Number.POSITIVE_INFINITY }),
    owedMs,
    shippedMs,
    ...settled,
    cpuMs: charged.reduce((sum, [, ms]) => sum + ms, 0),
    ...account,
  };
}

function pausesOf({ all }: Clients, from: number, to: number): Record<'longestMs' | 'medianMs', number> {
  const pauses = all.map(({ commits }) => {
    const times = [...commits.slice(commits.findLastIndex(at => at <= from)), to];
    return Math.max(...times.slice(1).map((at, index) => at - times[index]));
  });
  pauses.sort((one, other) => one - other);
  return { longestMs: must(pauses.at(-1), 'a pause'), medianMs: must(pauses[pauses.length >> 1], 'a pause') };
}
