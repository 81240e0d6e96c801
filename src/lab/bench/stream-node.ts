/**
 * One process of the streams benchmark: log streams and node links, without tenants. The parent sends the
 * member list over IPC. The process reports when it is listening, when every stream is quiet, and when all
 * have a leader after the last node's death.
 */
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { logStreamId, type NodeId, nodeId, tenantId } from '../../base/scalars.ts';
import { LogStream } from '../../logstream/log-stream.ts';
import { streamServices } from '../../logstream/stream-services.ts';
import { palfSettingsDefault } from '../../palf/settings.ts';
import { nodeClock } from '../../platform/clock.ts';
import { nodeDisk } from '../../platform/disk.ts';
import { silentLogger } from '../../platform/logger.ts';
import { nodeNet } from '../../platform/net.ts';
import { nodeRandom } from '../../platform/random.ts';
import { NodeLinks } from '../../rpc/node-links.ts';
import { waitFor } from '../wait.ts';

export interface StreamNodeOrder {
  readonly nodes: readonly { readonly id: string; readonly port: number }[];
  readonly streams: number;
}

export type StreamNodeReport =
  | { readonly kind: 'listening'; readonly port: number }
  /** All streams have a leader and are quiet. This node leads `led`. `heapMiB` is their memory after a GC. */
  | { readonly kind: 'settled'; readonly led: number; readonly heapMiB: number }
  /** Every stream has a leader other than the last node. */
  | { readonly kind: 'recovered' };

const blockBytes = 262_144;
const diskBytesMax = 1_048_576;
const firstTenant = 1002;
const opensAtOnce = 16;
const pollMs = 100;
const waitMsMax = 300_000;
const releaseAfterMs = 1_000;
const timing = { quiesceAfterMs: palfSettingsDefault.leaseMs };

const [name = '', directory = ''] = process.argv.slice(2);
const self = nodeId(name);
const tell = (report: StreamNodeReport): void => {
  process.send?.(report);
};
const fatal = (error: unknown): never => {
  process.stderr.write(`${error instanceof Error ? error.stack : String(error)}\n`);
  process.exit(1);
};

const links = new NodeLinks({
  net: nodeNet,
  clock: nodeClock,
  random: nodeRandom,
  logger: silentLogger,
  self,
  listen: { host: '127.0.0.1', port: 0 },
  advertise: () => null,
  cluster: () => 'streams',
  secret: 'the nodes of a benchmark on one machine',
  onFatal: fatal,
});

const services = streamServices({
  clock: nodeClock,
  net: links,
  isConnected: node => links.connected(node),
  boot: nodeRandom.uuid(),
  timing,
  logger: silentLogger,
});

process.once('message', (order: StreamNodeOrder) => {
  serve(order).catch(fatal);
});
process.once('disconnect', () => process.exit(0));
tell({ kind: 'listening', port: (await links.start()).port });

async function serve({ nodes, streams }: StreamNodeOrder): Promise<void> {
  const members = nodes.map(({ id }) => nodeId(id));
  links.setNodes(nodes.map(({ id, port }) => ({ id: nodeId(id), address: { host: '127.0.0.1', port } })));
  await until('the other nodes', () => members.every(id => id === self || links.connected(id)));
  const heapBefore = heapMiB();
  const logs: LogStream[] = [];
  for (let first = 0; first < streams; first += opensAtOnce) {
    const wanted = Array.from(
      { length: Math.min(opensAtOnce, streams - first) },
      (_, index) => first + index,
    );
    logs.push(...(await Promise.all(wanted.map(index => open(index, members)))));
  }
  await until('the leaders', () =>
    logs.every((log, index) => log.state().leader === members[index % members.length]),
  );
  // Only a stream that was written to has a block file and a tail cache.
  const led = logs.filter(log => log.holdsLease());
  for (const log of led) await log.committed(log.append({ kind: 'keep-alive', body: [] }).endLsn);
  await until('quiescence', () => logs.every(log => log.isQuiet));
  await sleep(releaseAfterMs);
  tell({ kind: 'settled', led: led.length, heapMiB: heapMiB() - heapBefore });
  await once(process, 'message');
  const isLed = (log: LogStream): boolean => {
    const { leader } = log.state();
    return leader === self ? log.holdsLease() : leader !== null && leader !== members.at(-1);
  };
  await until('new leaders', () => logs.every(isLed));
  tell({ kind: 'recovered' });
}

function heapMiB(): number {
  // Buffers that one collection finds unused are freed by the time the next one ends.
  globalThis.gc?.();
  globalThis.gc?.();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return (heapUsed + arrayBuffers) / 1_048_576;
}

function open(index: number, members: readonly NodeId[]): Promise<LogStream> {
  const id = logStreamId(1001);
  // Leaders are spread as by a primary zone. Otherwise the first node to open would lead nearly all.
  const first = index % members.length;
  return LogStream.open({
    disk: nodeDisk,
    clock: nodeClock,
    directory: join(directory, String(index)),
    stream: id,
    incarnation: 'streams',
    limits: { blockBytes, diskBytesMax },
    self,
    key: { tenantId: tenantId(firstTenant + index), stream: id },
    net: links,
    services,
    timing,
    releaseAfterMs,
    initialConfig: { members: [...members.slice(first), ...members.slice(0, first)], learners: [] },
    priority: members[first] === self ? 0 : 1,
    onFatal: fatal,
  });
}

function until(what: string, holds: () => boolean): Promise<void> {
  return waitFor(`${what} at ${self}`, waitMsMax, holds, pollMs);
}
