/** The conformance suite of the job queue, for both back ends, and the failures of Redis. */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createServer as createTlsServer } from 'node:tls';
import { Redis } from 'ioredis';
import { afterEach, describe, expect, test } from 'vitest';
import { freePort } from '../../src/lab/free-port.ts';
import { BullQueue } from '../../src/ops/jobs/bullmq.ts';
import { EmbeddedQueue } from '../../src/ops/jobs/embedded.ts';
import type { JobQueue, RunHandler } from '../../src/ops/jobs/queue.ts';
import { nodeClock } from '../../src/platform/clock.ts';
import type { Logger } from '../../src/platform/logger.ts';
import { atEnd, endAll } from '../support/lone-site.ts';
import { RedisServer, redisPassword } from '../support/redis-server.ts';
import { isPresent } from '../support/requirement.ts';

const hasRedis = isPresent('the BullMQ queue', ['redis-server']);
afterEach(endAll);

const logged: string[] = [];
const log = (context: object, message: string): void => void logged.push(JSON.stringify([context, message]));
const logger: Logger = { debug: log, info: log, warn: log, error: log, child: () => logger };

/** A handler whose runs last until `end` is called. */
function workers() {
  const started: number[] = [];
  const running = new Map<number, () => void>();
  const handler: RunHandler = id => {
    started.push(id);
    return new Promise(resolve => running.set(id, resolve));
  };
  /** Offers again and again, as the scheduler does. */
  const deliver = (queue: JobQueue, id: number, times = 1) =>
    expect
      .poll(async () => {
        await queue.offer(id);
        return started.filter(each => each === id).length;
      })
      .toBe(times);
  return { started, handler, deliver, end: (id: number) => running.get(id)?.() };
}

function bullQueue(
  url: string,
  handler: RunHandler,
  options: { siteId?: string; concurrency?: number; lockMs?: number } = {},
): JobQueue {
  const queue = new BullQueue({
    url,
    handler,
    siteId: 'site',
    concurrency: 2,
    clock: nodeClock,
    logger,
    ...options,
  });
  atEnd(() => queue.close());
  return queue;
}

async function startRedis(...options: string[]): Promise<RedisServer> {
  const redis = await RedisServer.make();
  await redis.start(...options);
  return redis;
}

function adminOf({ url }: RedisServer): (command: string) => Promise<unknown> {
  const client = new Redis(url, { retryStrategy: null }).on('error', () => {});
  atEnd(async () => client.disconnect());
  return command => client.call(...(command.split(' ') as [string]));
}

async function startShard(slots: string) {
  const directory = mkdtempSync(join(tmpdir(), 'obs-redis-'));
  atEnd(async () => rmSync(directory, { recursive: true }));
  const busPort = await freePort();
  const redis = await startRedis(
    '--dir',
    directory,
    '--cluster-enabled',
    'yes',
    '--cluster-port',
    `${busPort}`,
  );
  const admin = adminOf(redis);
  await admin(`cluster addslotsrange ${slots}`);
  return { url: redis.url, address: `127.0.0.1 ${redis.port} ${busPort}`, admin };
}

describe.each([
  {
    backend: 'embedded',
    open: (handler: RunHandler) => Promise.resolve<JobQueue>(new EmbeddedQueue(handler)),
  },
  { backend: 'bullmq', open: async (handler: RunHandler) => bullQueue((await startRedis()).url, handler) },
])('the $backend queue', ({ backend, open }) => {
  const check = test.skipIf(backend === 'bullmq' && !hasRedis);

  check('executes runs side by side, and each once while it lasts', async () => {
    const { started, handler, deliver } = workers();
    const queue = await open(handler);
    await deliver(queue, 1);
    await queue.offer(1);
    await deliver(queue, 2);
    expect(started).toEqual([1, 2]);
    expect(queue).toMatchObject({ backend, problem: null });
  });

  check('delivers a run again if it is offered after it ended', async () => {
    const { handler, deliver, end } = workers();
    const queue = await open(handler);
    await deliver(queue, 1);
    end(1);
    await deliver(queue, 1, 2);
  });

  check('closes while a run executes, and delivers nothing afterwards', async () => {
    const { started, handler, deliver } = workers();
    const queue = await open(handler);
    await deliver(queue, 1);
    await queue.close();
    await queue.offer(2);
    expect(started).toEqual([1]);
  });
});

describe.skipIf(!hasRedis)('Redis', () => {
  test("the servers of a site share the runs and take over a dead worker's; another site gets none", async () => {
    const { url } = await startRedis();
    const [one, two, other] = [workers(), workers(), workers()];
    const first = bullQueue(url, one.handler, { concurrency: 1, lockMs: 500 });
    bullQueue(url, other.handler, { siteId: 'other' });
    await one.deliver(first, 1);
    const second = bullQueue(url, two.handler, { lockMs: 500 });
    await two.deliver(first, 2);
    await first.close();
    await two.deliver(second, 1);
    expect(other.started).toEqual([]);
  });

  test('is reported while it is down or may evict, and delivers again after each restart', async () => {
    const redis = await RedisServer.make();
    const { handler, deliver, end } = workers();
    const queue = bullQueue(redis.url, handler);
    await expect.poll(() => queue.problem?.message).toContain('ECONNREFUSED');
    await redis.start('--maxmemory-policy', 'allkeys-lru');
    await expect.poll(() => queue.problem?.code).toBe('OBS_JOB_REDIS_EVICTS');
    for (const id of [1, 2]) {
      await redis.kill();
      await expect.poll(() => queue.problem?.code).toBe('OBS_JOB_REDIS_UNAVAILABLE');
      await queue.offer(id);
      await redis.start();
      await deliver(queue, id);
      end(id);
    }
    await redis.kill();
    await queue.close();
  });

  test('works in cluster mode with one shard', async () => {
    const { handler, deliver } = workers();
    const queue = bullQueue((await startShard('0 16383')).url, handler);
    await deliver(queue, 1);
    await expect.poll(() => queue.problem).toBeNull();
  });

  test('names cluster mode if another shard has the keys', async () => {
    const [small, large] = await Promise.all([startShard('0 0'), startShard('1 16383')]);
    await small.admin(`cluster meet ${large.address}`);
    const queue = bullQueue(small.url, workers().handler);
    await expect.poll(() => queue.problem?.code).toBe('OBS_JOB_REDIS_CLUSTER');
  });

  test.each([
    ['acl setuser default -bzpopmin', 'acl setuser default +@all', 'refused'],
    ['acl setuser default -@scripting', 'acl setuser default +@all', 'refused'],
    ['acl setuser default -xadd', 'acl setuser default +@all', 'refused'],
    ['config set maxmemory 1', 'config set maxmemory 0', 'out of memory'],
    ['config set min-replicas-to-write 1', 'config set min-replicas-to-write 0', 'NOREPLICAS'],
  ])('after %s, the problem stays until it is repaired', async (fault, repair, cause) => {
    const redis = await startRedis();
    const admin = adminOf(redis);
    await admin(fault);
    const { handler, deliver } = workers();
    const queue = bullQueue(redis.url, handler);
    await expect.poll(() => queue.problem?.message).toContain(cause);
    logged.length = 0;
    const problems = new Set<unknown>();
    await expect.poll(() => problems.add(queue.problem).size).toBeGreaterThan(2);
    expect(logged.join()).not.toContain('usable again');
    await admin(repair);
    await expect.poll(() => queue.problem).toBeNull();
    await deliver(queue, 1);
  });

  test.each(['bzpopmin', 'maxmemory_policy'])('replaces a silent connection that carried %s', async word => {
    const redis = await startRedis();
    const marked = new Set<Socket>();
    let swallowsNext = false;
    const relay = createServer({ allowHalfOpen: true }, client => {
      client.on('error', () => {});
      atEnd(async () => void client.destroy());
      // The first attempt to reconnect gets no answer either.
      if (swallowsNext) return void (swallowsNext = false);
      const server = connect(redis.port, '127.0.0.1').on('error', () => {});
      for (const [from, to] of [
        [client, server],
        [server, client],
      ] as const)
        from.pipe(to).on('data', (bytes: Buffer) => bytes.includes(word) && marked.add(client).add(server));
    }).listen(0, '127.0.0.1');
    atEnd(async () => void relay.close());
    await once(relay, 'listening');
    const { handler, deliver } = workers();
    const { port } = relay.address() as AddressInfo;
    const queue = bullQueue(redis.url.replace(`:${redis.port}`, `:${port}`), handler);
    await expect.poll(() => marked.size).toBe(2);
    for (const socket of marked) socket.unpipe();
    swallowsNext = true;
    await expect.poll(() => queue.problem?.message).toContain('no response');
    await expect.poll(() => queue.problem).toBeNull();
    await deliver(queue, 1);
  });

  test('a wrong or missing password is reported without the password', async () => {
    const { url, port } = await startRedis();
    for (const wrong of [url.replace(redisPassword, `${redisPassword}-wrong`), `redis://127.0.0.1:${port}`]) {
      const queue = bullQueue(wrong, workers().handler);
      await expect.poll(() => queue.problem?.code).toBe('OBS_JOB_REDIS_DENIED');
      await queue.offer(1);
      expect(JSON.stringify([queue.problem, logged])).not.toContain(redisPassword);
    }
  });
});

test('a connection to Redis over TLS sends the server name', async () => {
  const name = Promise.withResolvers<string>();
  const server = createTlsServer({
    SNICallback(serverName, done) {
      name.resolve(serverName);
      done(new Error('this server has no certificate'));
    },
  });
  await once(server.listen(0, 'localhost'), 'listening');
  atEnd(async () => void server.close());
  bullQueue(`rediss://localhost:${(server.address() as AddressInfo).port}`, workers().handler);
  expect(await name.promise).toBe('localhost');
});
