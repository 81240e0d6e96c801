/**
 * CPU and memory cost of idle log streams with three replicas each, in three processes that run only a
 * server's log layer (election, leases, links, files), and the time until all have a leader after one process
 * is killed. For comparison it measures whole tenants on three servers.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { on } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { must } from '../../base/assert.ts';
import { moduleBeside } from '../../platform/thread.ts';
import { LocalCluster } from '../local-cluster.ts';
import { endProcess } from '../local-process.ts';
import { type Bench, type BenchContext, type Figures, measureRounds, secondsOf } from './bench.ts';
import { cpuTicks, residentMiB } from './machine.ts';
import { rootPassword } from './primary-site.ts';
import type { StreamNodeOrder, StreamNodeReport } from './stream-node.ts';

const nodes = 3;
const tenantBlockBytes = 262_144;
const settleMs = 10_000;
const sampleMs = 5000;

async function run(context: BenchContext): Promise<Figures> {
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

/** The figures of the process that uses the most. */
type Cost = Record<'corePercent' | 'MiB', number>;

async function measureStreams(
  context: BenchContext,
  streams: number,
): Promise<Cost & { readonly heapMiB: number; readonly takeoverMs: number }> {
  const program = moduleBeside('./stream-node', import.meta.url);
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
    await Promise.all(children.map(child => endProcess(child)));
  }
}

async function measureTakeover(children: readonly ChildProcess[]): Promise<number> {
  const survivors = children.slice(0, -1);
  const recovered = Promise.all(survivors.map(child => report(child, 'recovered')));
  const killedAt = performance.now();
  await endProcess(must(children.at(-1), 'a process'));
  for (const child of survivors) child.send('killed');
  await recovered;
  return performance.now() - killedAt;
}

async function measureTenants(context: BenchContext, tenants: number): Promise<Cost> {
  const settings = { log: { blockBytes: tenantBlockBytes } };
  await using cluster = await LocalCluster.make('streams', context.directory, { servers: nodes, settings });
  await cluster.start();
  await sleep(settleMs);
  const before = cluster.servers.map(residentMiB);
  for (let index = 0; index < tenants; index += 1) {
    await cluster.call('tenant-create', { name: `tenant${index}`, rootPassword });
  }
  context.note(`Created ${tenants} tenants with three replicas each`);
  return await measureIdle(context, cluster.servers, before);
}

async function measureIdle(
  context: BenchContext,
  processes: readonly { readonly pid?: number | undefined }[],
  beforeMiB: readonly number[],
): Promise<Cost> {
  await sleep(settleMs);
  return measureRounds(context, 'Idle', async () => {
    const ticks = processes.map(({ pid = 0 }) => cpuTicks(pid));
    const seconds = await secondsOf(() => sleep(sampleMs));
    return {
      corePercent:
        Math.max(...processes.map(({ pid = 0 }, index) => cpuTicks(pid) - (ticks[index] ?? 0))) / seconds,
      MiB: Math.max(...processes.map((one, index) => residentMiB(one) - (beforeMiB[index] ?? 0))),
    };
  });
}

async function report<Kind extends StreamNodeReport['kind']>(
  child: ChildProcess,
  kind: Kind,
): Promise<Extract<StreamNodeReport, { kind: Kind }>> {
  for await (const [message] of on(child, 'message', { close: ['exit'] }))
    if (message.kind === kind) return message;
  throw new Error(`a benchmark process exited with code ${child.exitCode}`);
}

export const streamsBench: Bench = {
  name: 'streams',
  description:
    'CPU and memory of 500 idle log streams (--long: 5,000) in three processes, and their takeover after a kill',
  goals: { corePercent: { atMost: 1 }, takeoverMs: { atMost: 5000 } },
  run,
};
