/**
 * Measures on real servers what each kind of work costs. Start them with
 * `OBS_COSTS=DIRECTORY NODE_OPTIONS='--import /path/to/meter.ts'`, and give that directory to `meter-table.ts`.
 *
 * A thread's CPU time from one event to the next counts for the first. So an event's cost includes all that
 * follows from it: promise continuations, writes to sockets, garbage collection and the next poll.
 */
import { appendFileSync, readdirSync, readFileSync } from 'node:fs';
import { Socket } from 'node:net';
import { join } from 'node:path';
import { isMainThread, threadId, workerData } from 'node:worker_threads';
import { enablePrivateCompileCache } from '../../../bin/compile-cache.js';
import type { Connection } from '../../../src/platform/net.ts';

/** Sums since the thread began. The last three serve to fit a cost for each byte. */
export type Sums = Record<'count' | 'ms' | 'bytes' | 'bytesSquared' | 'bytesTimesMs', number>;

export interface Sample {
  readonly atMs: number;
  readonly kinds: Record<string, Sums>;
  /** The CPU time of the process's threads by their name, and of its child processes. */
  readonly threadMs?: Record<string, number>;
}

const sampleMs = 500;
const kinds: Sample['kinds'] = {};
let current = { kind: 'start', bytes: 0, sinceMs: 0 };

function begin(kind: string): void {
  const { user, system } = process.threadCpuUsage();
  const nowMs = (user + system) / 1_000;
  const [ms, { bytes }] = [nowMs - current.sinceMs, current];
  const sums = (kinds[current.kind] ??= { count: 0, ms: 0, bytes: 0, bytesSquared: 0, bytesTimesMs: 0 });
  sums.count += 1;
  sums.ms += ms;
  sums.bytes += bytes;
  sums.bytesSquared += bytes * bytes;
  sums.bytesTimesMs += bytes * ms;
  current = { kind, bytes: 0, sinceMs: nowMs };
}

function threadMs(): Record<string, number> {
  const sums: Record<string, number> = {};
  const add = (pid: string, nameOfAll?: string): void => {
    for (const task of readdirSync(`/proc/${pid}/task`)) {
      const read = (file: string): string => readFileSync(`/proc/${pid}/task/${task}/${file}`, 'utf8').trim();
      const name = nameOfAll ?? read('comm');
      sums[name] = (sums[name] ?? 0) + Number.parseInt(read('schedstat'), 10) / 1e6;
      if (task === `${process.pid}`)
        for (const child of read('children').match(/\d+/g) ?? []) add(child, 'child');
    }
  };
  add('self');
  return sums;
}

function writeSamples(directory: string): void {
  setInterval(() => {
    begin(current.kind === 'start' ? 'start' : 'meter');
    const sample: Sample = { atMs: Date.now(), kinds, ...(isMainThread && { threadMs: threadMs() }) };
    appendFileSync(join(directory, `${process.pid}-${threadId}`), `${JSON.stringify(sample)}\n`);
  }, sampleMs).unref();
}

/** The end of each call of these methods is an event. */
function meterCalls(owner: object, kindOf: (name: string) => string, names: readonly string[]): void {
  for (const name of names) {
    const real = owner[name];
    owner[name] = function (...parameters: unknown[]) {
      return real.apply(this, parameters).finally(() => begin(kindOf(name)));
    };
  }
}

async function meterFiles(): Promise<void> {
  const { nodeDisk } = await import('../../../src/platform/disk.ts');
  const { Media } = await import('../../../src/archive/file/media.ts');
  const file = await nodeDisk.open('/dev/null', { create: false });
  await file.close();
  const prototype = Object.getPrototypeOf(file);
  const methods = Object.getOwnPropertyNames(prototype).filter(name => name !== 'constructor');
  meterCalls(prototype, name => `file ${name}`, methods);
  meterCalls(nodeDisk, name => `file ${name}`, Object.keys(nodeDisk));
  meterCalls(Media.prototype, () => 'archive', ['call']);
}

async function meterSockets(): Promise<void> {
  const { nodeNet } = await import('../../../src/platform/net.ts');
  const { emit } = Socket.prototype;
  Socket.prototype.emit = function (name: string, ...parameters: unknown[]) {
    if (name === 'data' && this.remotePort !== undefined) begin('client');
    return emit.call(this, name, ...parameters);
  };
  const metered = (connection: Connection): Connection => {
    begin('connection');
    const onData = connection.onData.bind(connection);
    connection.onData = listener =>
      onData(bytes => {
        Object.assign(current, { kind: 'message', bytes: bytes.length });
        listener(bytes);
      });
    return connection;
  };
  const { connect, listen } = { ...nodeNet };
  nodeNet.connect = (...all) => connect(...all).then(metered);
  nodeNet.listen = (address, options, accept) => listen(address, options, each => accept(metered(each)));
}

async function meterMainThread(): Promise<void> {
  const { nodeClock } = await import('../../../src/platform/clock.ts');
  const { WorkerPool } = await import('../../../src/tenant/main/worker-pool.ts');
  const { after } = { ...nodeClock };
  nodeClock.after = (ms, run) =>
    after(ms, () => {
      begin('timer');
      run();
    });
  const { attach } = WorkerPool.prototype;
  WorkerPool.prototype.attach = function (...listeners) {
    const channel = attach.apply(this, listeners);
    return {
      ...channel,
      ask: (kind, request) => channel.ask(kind, request).finally(() => begin(`reply ${kind}`)),
      send: (kind, request, settler) =>
        channel.send(kind, request, {
          limit: settler.limit,
          holdsWriter: settler.holdsWriter,
          settle(settled) {
            begin(`reply ${kind}`);
            settler.settle(settled);
          },
        }),
    };
  };
  await meterSockets();
  await meterFiles();
}

async function meterWorker(): Promise<void> {
  const { TenantRequestHandler } = await import('../../../src/tenant/worker/request-handler.ts');
  const { handle } = TenantRequestHandler.prototype;
  TenantRequestHandler.prototype.handle = function (request) {
    begin(`sqlite ${request.kind === 'writes' ? 'write' : request.kind}`);
    handle.call(this, request);
  };
}

const directory = process.env['OBS_COSTS'];
const isServer = isMainThread && ['server', 'join'].includes(process.argv[2] ?? '');
if (directory !== undefined && (isServer || workerData?.signals !== undefined)) {
  // As `bin/run.js` does, which is too late now.
  process.env['UV_THREADPOOL_SIZE'] ??= '16';
  enablePrivateCompileCache();
  await (isServer ? meterMainThread() : meterWorker());
  writeSamples(directory);
}
