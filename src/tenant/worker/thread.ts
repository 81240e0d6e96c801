/**
 * Entry point of the thread that runs a worker's SQLite. Takes one message of requests at a time, gives each
 * tenant a turn at its request handler, and sends the replies. The last reply message asks for the next
 * requests.
 */
import { flushCompileCache } from 'node:module';
import { workerData } from 'node:worker_threads';
import { must } from '../../base/assert.ts';
import { tuneRuntime } from '../../platform/runtime-settings.ts';
import { type FlatMessage, flattenReplies, unflattenRequests } from '../flat-messages.ts';
import { FairQueue } from '../isolation/fair-queue.ts';
import { beginTurn, superviseStatements, withoutChecks } from '../isolation/interrupt-check.ts';
import { replyDelayMsMax, turnMs } from '../isolation/limits.ts';
import { LoadMeter } from '../isolation/load-meter.ts';
import { writerCacheKibibytesMax, writerCacheKibibytesMin, writerCachesKibibytes } from '../limits.ts';
import { TenantRequestHandler } from './request-handler.ts';
import { linkToServer } from './server-link.ts';
import type {
  OvertakingReads,
  ReadRequest,
  TenantHandle,
  WorkerReply,
  WorkerRequest,
} from '../worker-messages.ts';
import type { WorkerStart } from '../worker-start.ts';

const link = linkToServer(workerData as WorkerStart, message =>
  serve(message as FlatMessage | OvertakingReads),
);
const { signals } = link;
const handlers = new Map<TenantHandle, TenantRequestHandler>();
const queue = new FairQueue<WorkerRequest>();
const meter = new LoadMeter(performance.now(), cpuMs());
/** Opening and closing happen once, so they say nothing about a tenant's load. */
const unmetered: ReadonlySet<string> = new Set([
  'recover',
  'lookAhead',
  'redo',
  'start',
  'reopen',
  'suspend',
]);
let replies: WorkerReply[] = [];
/** The reads that arrived during a long statement and have not run yet. */
let overtaking: ReadRequest[] = [];
let isServing = false;
let repliedMs = 0;
let cacheKibibytes = writerCacheKibibytesMin;

function cpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1_000;
}

function reply(message: WorkerReply): void {
  replies.push(message);
  // A reply outside a message follows a flush in the thread pool, and is sent at once.
  if (!isServing) send(false);
}

function send(finished: boolean): void {
  link.send(flattenReplies({ finished, replies }));
  replies = [];
}

/** With few tenants each may keep more of its pages. */
function shareCaches(): void {
  const share = Math.floor(writerCachesKibibytes / Math.max(1, handlers.size));
  const kibibytes = Math.min(writerCacheKibibytesMax, Math.max(writerCacheKibibytesMin, share));
  if (kibibytes === cacheKibibytes) return;
  cacheKibibytes = kibibytes;
  for (const handler of handlers.values()) handler.cacheKibibytes = kibibytes;
}

function handlerOf(tenant: TenantHandle): TenantRequestHandler {
  let handler = handlers.get(tenant);
  if (handler === undefined) {
    handler = new TenantRequestHandler(tenant, reply);
    handlers.set(tenant, handler);
    shareCaches();
    handler.cacheKibibytes = cacheKibibytes;
  }
  return handler;
}

/** Returns how many of the requests it has run. */
function serveTurn(tenant: TenantHandle, requests: readonly WorkerRequest[]): number {
  const startMs = performance.now();
  const first = must(requests[0], 'a request');
  beginTurn(tenant, first.kind === 'writes' ? must(first.ids[0], 'a write') : first.id, startMs);
  if (replies.length > 0 && startMs - repliedMs >= replyDelayMsMax) {
    send(false);
    repliedMs = startMs;
  }
  const handler = handlerOf(tenant);
  let served = 0;
  let isMetered = true;
  for (const request of requests) {
    handler.handle(request);
    served += 1;
    isMetered &&= !unmetered.has(request.kind);
    if (request.kind === 'close') {
      handlers.delete(tenant);
      shareCaches();
      break;
    }
    if (served < requests.length && handlers.size > 1 && performance.now() - startMs >= turnMs) break;
  }
  handler.flush();
  const endMs = performance.now();
  if (isMetered) {
    meter.count(tenant, endMs - startMs);
    replies.push({ kind: 'busy', tenant, ms: endMs - startMs });
  } else meter.countOverhead(endMs - startMs);
  return served;
}

/** While it is busy, a worker gets no other messages. */
function serveNestedReads(tenant: TenantHandle): void {
  for (const message of link.poll()) overtaking.push(...(message as OvertakingReads).reads);
  overtaking = overtaking.filter(read => {
    if (read.tenant !== tenant) return true;
    const long = signals.showRequest(read.id);
    const isServed = handlerOf(tenant).readNested(read);
    signals.showRequest(long);
    return !isServed;
  });
  if (replies.length > 0) send(false);
}

/** Runs the reads left after a long statement. Checks are off, as ordinary messages may be arriving again. */
function serveLateReads(reads: readonly ReadRequest[]): void {
  for (const read of reads) {
    const { tenant, id } = read;
    const startMs = performance.now();
    beginTurn(tenant, id, startMs);
    withoutChecks(() => handlerOf(tenant).handle(read));
    replies.push({ kind: 'busy', tenant, ms: performance.now() - startMs });
  }
}

superviseStatements({
  signals,
  onLong(id, tenant) {
    replies.push({ kind: 'long', id, tenant });
    send(false);
  },
  serveReads: serveNestedReads,
});

function serve(message: FlatMessage | OvertakingReads): void {
  if ('reads' in message) {
    serveLateReads(message.reads);
    return;
  }
  isServing = true;
  signals.expireOrders();
  repliedMs = performance.now();
  queue.round(unflattenRequests(message), serveTurn);
  serveLateReads(overtaking.splice(0));
  const now = performance.now();
  if (meter.isDue(now)) replies.push({ kind: 'load', load: meter.take(now, cpuMs()) });
  if (!queue.isEmpty) replies.push({ kind: 'backlog' });
  isServing = false;
  send(true);
}

// Node would write this thread's cache only at a clean stop, so a restart after a crash would not find it.
flushCompileCache();
// Not earlier, because V8 then no longer accepts the bytecode of Node's own modules.
if ((workerData as WorkerStart).kind === 'process') tuneRuntime();
reply({ kind: 'started' });
