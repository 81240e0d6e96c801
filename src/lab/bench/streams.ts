/**
 * CPU and memory cost of idle log streams with three replicas each, in three processes that run only a server's log layer
 * (election, leases, links, files), and the time until all have a leader after one process is killed. For comparison it measures
 * whole tenants on three servers.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { must } from '../../base/assert.ts';
import { LocalCluster } from '../local-cluster.ts';
import { type Bench, type BenchContext, median } from './bench.ts';
import { cpuTicks, residentMiB } from './machine.ts';
import type { StreamNodeOrder, StreamNodeReport } from './stream-node.ts';

const nodes = 3;
const tenantBlockBytes = 262_144;
const settleMs = 10_000;
const sampleMs = 5000;
/** the kernel's unit of a process's CPU time, 1/100 s on every Linux */
const ticksPerSecond = 100;

async function run(context: BenchContext): Promise<Record<string, number>> {
  const streams = context.tenants ?? (context.long ? 5000 : 500);
  const tenants = context.small ? 3 : 50;
  const ofStreams = await measureStreams(context, streams);
  const ofTenants = await measureTenants(context, tenants);
  return {
    streams,
    corePercent: ofStreams.corePercent,
    MiBPerStream: ofStreams.MiB / streams,
    heapMiBPerStream: ofStreams.heapMiB / streams,
    takeoverMs: ofStreams.takeoverMs,
    tenants,
    tenantsCorePercent: ofTenants.corePercent,
    MiBPerTenantReplica: ofTenants.MiB / tenants,
  };
}

interface Cost {
  /** of the process that takes most */
  readonly corePercent: number;
  readonly MiB: number;
}

async function measureStreams(
  context: BenchContext,
  streams: number,
): Promise<Cost & { readonly heapMiB: number; readonly takeoverMs: number }> {
  const file = import.meta.url.endsWith('.ts') ? './stream-node.ts' : './stream-node.js';
  const program = fileURLToPath(new URL(file, import.meta.url));
  const names = Array.from({ length: nodes }, (_, index) => `node-${index + 1}`);
  const children = names.map(name =>
    fork(program, [name, join(context.directory, name)], { execArgv: ['--expose-gc'] }),
  );
  try {
    const ports = await Promise.all(children.map(async child => (await report(child, 'listening')).port));
    const before = children.map(residentMiB);
    const settled = Promise.all(children.map(child => report(child, 'settled')));
    const order: StreamNodeOrder = {
      nodes: names.map((id, index) => ({ id, port: must(ports[index], 'a port') })),
      streams,
    };
    for (const child of children) child.send(order);
    const reports = await settled;
    const led = reports.map(one => one.led);
    context.note(`${streams} log streams in ${nodes} processes; leaders per process: ${led.join(' + ')}`);
    const cost = await measureIdle(context, children, before);
    const heapMiB = Math.max(...reports.map(one => one.heapMiB));
    return { ...cost, heapMiB, takeoverMs: await measureTakeover(children) };
  } finally {
    await Promise.all(children.map(end));
  }
}

async function measureTakeover(children: readonly ChildProcess[]): Promise<number> {
  const survivors = children.slice(0, -1);
  const recovered = Promise.all(survivors.map(child => report(child, 'recovered')));
  const killedAt = performance.now();
  await end(must(children.at(-1), 'a process'));
  for (const child of survivors) child.send('killed');
  await recovered;
  return performance.now() - killedAt;
}

async function measureTenants(context: BenchContext, tenants: number): Promise<Cost> {
  const settings = { log: { blockBytes: tenantBlockBytes } };
  const cluster = await LocalCluster.make('streams', context.directory, { servers: nodes, settings });
  try {
    await cluster.start();
    await sleep(settleMs);
    const before = cluster.servers.map(residentMiB);
    for (let index = 0; index < tenants; index += 1) {
      await cluster.call('tenant-create', { name: `tenant${index}`, rootPassword: 'bench-password' });
    }
    context.note(`Created ${tenants} tenants with three replicas each`);
    return await measureIdle(context, cluster.servers, before);
  } finally {
    await cluster.stop();
  }
}

interface Process {
  readonly pid?: number | undefined;
}

async function measureIdle(
  context: BenchContext,
  processes: readonly Process[],
  beforeMiB: readonly number[],
): Promise<Cost> {
  await sleep(settleMs);
  const percents: number[] = [];
  const growths: number[] = [];
  for (let round = 0; round < context.rounds; round += 1) {
    const startedMs = performance.now();
    const ticks = processes.map(({ pid = 0 }) => cpuTicks(pid));
    await sleep(sampleMs);
    const seconds = (performance.now() - startedMs) / 1000;
    const used = processes.map(
      ({ pid = 0 }, index) => (cpuTicks(pid) - (ticks[index] ?? 0)) / ticksPerSecond / seconds,
    );
    context.note(
      `CPU per process (share of one core): ${used.map(share => `${(share * 100).toFixed(1)} %`).join(', ')}`,
    );
    percents.push(100 * Math.max(...used));
    growths.push(Math.max(...processes.map((one, index) => residentMiB(one) - (beforeMiB[index] ?? 0))));
  }
  return { corePercent: median(percents), MiB: median(growths) };
}

async function report<Kind extends StreamNodeReport['kind']>(
  child: ChildProcess,
  kind: Kind,
): Promise<Extract<StreamNodeReport, { kind: Kind }>> {
  const ended = once(child, 'exit').then(([code]) => {
    throw new Error(`a benchmark process exited with code ${code}`);
  });
  const told = (async () => {
    for (;;) {
      const [message] = (await once(child, 'message')) as [StreamNodeReport];
      if (message.kind === kind) return message as Extract<StreamNodeReport, { kind: Kind }>;
    }
  })();
  const winner = await Promise.race([told, ended]);
  ended.catch(() => {});
  return winner;
}

async function end(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const gone = once(child, 'exit');
  child.kill('SIGKILL');
  await gone;
}

export const streamsBench: Bench = {
  name: 'streams',
  description:
    'CPU and memory of 500 idle log streams (--long: 5,000) in three processes, and their takeover after a kill',
  goals: { corePercent: { atMost: 1 }, takeoverMs: { atMost: 5000 } },
  run,
};
