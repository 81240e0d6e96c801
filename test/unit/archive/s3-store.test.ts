import { setImmediate } from 'node:timers/promises';
import { S3Client } from '@aws-sdk/client-s3';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { ensureFormat, findTenant } from '../../../src/archive/archive-format.ts';
import { openObjectStore } from '../../../src/archive/store/open.ts';
import { listAll, listFolders } from '../../../src/archive/store/listing.ts';
import { parseStoreLocation } from '../../../src/archive/store/location.ts';
import { tenantPointerKey } from '../../../src/archive/layout.ts';
import { probeSetUpRounds } from '../../../src/archive/limits.ts';
import { logStreamId } from '../../../src/base/scalars.ts';
import { nodeClock } from '../../../src/platform/clock.ts';
import type { ObjectStore } from '../../../src/platform/object-store.ts';
import { nodeRandom } from '../../../src/platform/random.ts';
import { type FakeBehaviour, type FakeFault, FakeS3 } from '../../support/fake-s3.ts';
import { conformsAsObjectStore } from '../../support/store-conformance.ts';

const open = (
  endpoint: string,
  more = '',
  timing = { requestMs: 2_000, operationMs: 4_000 },
  access = 'begin',
) =>
  openObjectStore(
    `s3://bucket/prefix?endpoint=${endpoint}&access_id=test-key&access_key=test-secret${more}`,
    {
      clock: nodeClock,
      random: nodeRandom,
      variables: {},
      dataDirectory: null,
      access,
      timing,
    },
  );

let servers: FakeS3[] = [];
const start = async (behaviour: FakeBehaviour = {}): Promise<{ server: FakeS3; endpoint: string }> => {
  const server = new FakeS3(behaviour);
  servers.push(server);
  return { server, endpoint: await server.listen() };
};
afterEach(async () => {
  await Promise.all(servers.map(server => server.close()));
  servers = [];
});

conformsAsObjectStore('S3 in this process', async () => {
  const server = new FakeS3();
  const store = await open(await server.listen(), '&create=true');
  return Object.assign(store, {
    close: async () => {
      store.close = () => Promise.resolve();
      await server.close();
    },
  });
});

test.for([
  { requests: 'reads', request: (store, key) => store.get(key), turns: 8 },
  { requests: 'listings', request: (store, key) => store.list(key), turns: 8 },
  { requests: 'writes', request: (store, key) => store.putIfAbsent(key, new Uint8Array(1)), turns: 1 },
])('eight $requests overlap, and start in $turns turns of the event loop', async ({ request, turns }) => {
  const store = await open((await start()).endpoint, '&create=true');
  const turnsOfStarts = [];
  let [turn, ended] = [0, 0];
  const client: { send: (...call: never[]) => unknown } = S3Client.prototype;
  const { send } = client;
  // No request ends before all have started.
  const allStarted = Promise.withResolvers();
  using _ = vi.spyOn(client, 'send').mockImplementation(function (...call) {
    if (turnsOfStarts.push(turn) === 8) allStarted.resolve();
    return allStarted.promise.then(() => send.apply(this, call));
  });
  const running = Array.from({ length: 8 }, (_, index) => request(store, `k${index}`).finally(() => ended++));
  for (; ended < 8; turn += 1) await setImmediate();
  await Promise.all(running);
  expect(new Set(turnsOfStarts).size).toBe(turns);
  await store.close();
});

describe('with faults', () => {
  let server: FakeS3;
  let store: ObjectStore;
  beforeEach(async () => {
    const started = await start();
    server = started.server;
    // Setting the store up takes many concurrent requests, for which the short limits are too short.
    await (await open(started.endpoint, '&create=true')).close();
    store = await open(started.endpoint, '', { requestMs: 300, operationMs: 900 }, 'existing');
  });
  afterEach(() => store.close());

  const faultOnce = (method: string, fault: FakeFault) => {
    let isDone = false;
    server.faultFor = request => {
      if (isDone || request.method !== method) return undefined;
      isDone = true;
      return fault;
    };
  };
  const first = new Uint8Array([1, 2, 3]);
  const other = new Uint8Array([9]);

  test.each(['errorBefore', 'errorAfter', 'cutAfter', 'silent', 'conflict'] as const)(
    'a conditional write that meets %s is created, once',
    async fault => {
      faultOnce('PUT', fault);
      expect(await store.putIfAbsent('key', first)).toBe('created');
      expect(await store.putIfAbsent('key', other)).toBe('exists');
      expect(await store.get('key')).toEqual(first);
    },
  );

  test.each(['errorBefore', 'errorAfter', 'cutAfter', 'silent', 'conflict'] as const)(
    'a conditional write of other bytes that meets %s is told that the key exists',
    async fault => {
      await store.putIfAbsent('key', first);
      faultOnce('PUT', fault);
      expect(await store.putIfAbsent('key', other)).toBe('exists');
      expect(await store.get('key')).toEqual(first);
    },
  );

  test.each(['errorBefore', 'silent', 'cutBody'] as const)(
    'a read that meets %s is read again',
    async fault => {
      await store.put('key', nodeRandom.bytes(100_000));
      faultOnce('GET', fault);
      expect((await store.get('key'))?.length).toBe(100_000);
    },
  );

  test.each(['gateway404', 'empty404', 'proxy403', 'proxy407'] as const)(
    "a response that is not the store's (%s) is retried, and never taken for a missing object",
    async fault => {
      faultOnce('PUT', fault);
      expect(await store.putIfAbsent('key', first)).toBe('created');
      faultOnce('GET', fault);
      expect(await store.get('key')).toEqual(first);
      faultOnce('GET', fault);
      expect(await store.list('key')).toEqual(['key']);
      server.faultFor = () => fault;
      await expect(store.get('key')).rejects.toMatchObject({
        code: 'OBS_ARCHIVE_UNAVAILABLE',
        message: expect.stringContaining(`status ${fault.slice(-3)} without an S3 error code`),
      });
    },
  );

  test('a conditional write to a store that never answers is unknown after the deadline', async () => {
    server.faultFor = () => 'silent';
    await expect(store.putIfAbsent('key', first)).rejects.toMatchObject({
      code: 'OBS_ARCHIVE_OUTCOME_UNKNOWN',
      kind: 'unknown',
    });
  });

  test('other requests to a store that only fails are unavailable after the deadline', async () => {
    server.faultFor = () => 'errorBefore';
    await expect(store.get('key')).rejects.toMatchObject({ code: 'OBS_ARCHIVE_UNAVAILABLE' });
  });

  test('a refusal is told at once, and without secrets', async () => {
    server.faultFor = () => 'denied';
    const before = server.requests.length;
    const error: unknown = await store.put('key', first).catch((failure: unknown) => failure);
    expect(error).toMatchObject({ code: 'OBS_ARCHIVE_DENIED' });
    expect(server.requests.length).toBe(before + 1);
    expect(JSON.stringify(error)).not.toContain('test-secret');
    expect(store.name).not.toContain('test-');
  });

  test('a stale listing hides keys and nothing else', async () => {
    await store.put('key', first);
    server.faultFor = () => 'staleList';
    expect(await store.list('')).toEqual([]);
    expect(await store.get('key')).toEqual(first);
  });
});

test('a store that ignores write conditions is refused by name', async () => {
  const { endpoint } = await start({ ignoresConditions: true });
  await expect(open(endpoint, '&create=true')).rejects.toMatchObject({
    code: 'OBS_ARCHIVE_NO_CONDITIONAL_WRITES',
    details: { dest: `s3://bucket/prefix?endpoint=${endpoint}` },
  });
});

test('a store without conditional writes is refused', async () => {
  const { endpoint } = await start({ refusesConditions: true });
  await expect(open(endpoint, '&create=true')).rejects.toMatchObject({
    code: 'OBS_ARCHIVE_NO_CONDITIONAL_WRITES',
  });
});

test('a store that rejects the condition as malformed is not taken for wrong credentials', async () => {
  const { endpoint, server } = await start({ rejectsConditions: true });
  await expect(open(endpoint, '&create=true')).rejects.toMatchObject({
    code: 'OBS_ARCHIVE_NO_CONDITIONAL_WRITES',
    message: expect.stringContaining('InvalidArgument'),
  });
  expect(server.objects.size).toBe(0);
});

test('a reader learns that a bucket keeps versions, for the plan of a purge', async () => {
  const { server, endpoint } = await start({ versioned: true });
  server.buckets.add('bucket');
  server.objects.set('bucket/prefix/a', Uint8Array.of(1));
  const store = await open(endpoint, '', undefined, 'read');
  await store.get('a');
  expect(store.traits?.keepsVersions).toBe(true);
  await store.close();
});

test('a versioned bucket is judged by whether it honours conditions', async () => {
  const store = await open((await start({ versioned: true })).endpoint, '&create=true');
  expect(store.traits?.keepsVersions).toBe(true);
  await store.close();
  const { endpoint } = await start({ versioned: true, ignoresConditions: true });
  await expect(open(endpoint, '&create=true')).rejects.toMatchObject({
    code: 'OBS_ARCHIVE_BUCKET_VERSIONED',
  });
});

test.each([{ region: 'eu-west-1' }, { aheadMs: 1_200_000 }])(
  'a store with %o is adapted to',
  async behaviour => {
    const store = await open((await start(behaviour)).endpoint, '&create=true');
    expect(await store.putIfAbsent('key', new Uint8Array(3))).toBe('created');
    await store.close();
  },
);

test('a download may take longer than the timeout while it moves', async () => {
  const { endpoint } = await start({ dripMs: 150 });
  const store = await open(endpoint, '&create=true');
  await store.put('key', new Uint8Array(100_000));
  expect((await store.get('key'))?.length).toBe(100_000);
  await store.close();
});

test("a full store and a missing permission are named, with the store's answer", async () => {
  const { endpoint, server } = await start();
  const store = await open(endpoint, '&create=true');
  server.faultFor = () => 'full';
  await expect(store.put('key', new Uint8Array(1))).rejects.toThrow(/no space left.*XMinioStorageFull/);
  server.faultFor = () => 'denied';
  await expect(store.delete('key')).rejects.toMatchObject({
    message: expect.stringContaining('AccessDenied'),
    hint: expect.stringContaining('s3:DeleteObject'),
  });
  await store.close();
});

test('a denied read means a missing object only if the listing lacks it', async () => {
  const { endpoint, server } = await start();
  const store = await open(endpoint, '&create=true');
  await store.put('key', new Uint8Array(1));
  server.faultFor = ({ key }) => (key === '' ? undefined : 'denied');
  expect(await store.get('ke')).toBeUndefined();
  await expect(store.get('key')).rejects.toMatchObject({ code: 'OBS_ARCHIVE_DENIED' });
  await store.close();
});

test('an object that appears between a refusal and the listing is read', async () => {
  const { endpoint, server } = await start();
  const store = await open(endpoint, '&create=true');
  server.faultFor = ({ key }) => {
    if (key === '') server.objects.set('bucket/prefix/key', Uint8Array.of(7));
    return server.objects.has('bucket/prefix/key') ? undefined : 'denied';
  };
  expect(await store.get('key')).toEqual(Uint8Array.of(7));
  await store.close();
});

test('a refusal that no listing can explain is an outage, not a denial', async () => {
  const { endpoint, server } = await start();
  const store = await open(endpoint, '&create=true', { requestMs: 2_000, operationMs: 1 });
  server.faultFor = ({ key }) => (key === '' ? 'errorBefore' : 'denied');
  await expect(store.get('key')).rejects.toMatchObject({ code: 'OBS_ARCHIVE_UNAVAILABLE' });
  await store.close();
});

test('an object in cold storage has its own error', async () => {
  const { endpoint, server } = await start();
  const store = await open(endpoint, '&create=true');
  await store.put('key', Uint8Array.of(1));
  server.faultFor = ({ method }) => (method === 'GET' ? 'cold' : undefined);
  const cold = { code: 'OBS_ARCHIVE_COLD_STORAGE', details: { key: 'key' } };
  await expect(store.get('key')).rejects.toMatchObject(cold);
  await expect(store.putIfAbsent('key', Uint8Array.of(2))).rejects.toMatchObject(cold);
  await store.close();
});

test.each(['begin', 'existing'])(
  'a bucket that loses its conditions while open (%s) takes no more writes',
  async access => {
    const behaviour = { versioned: false, ignoresConditions: false };
    const { endpoint, server } = await start(behaviour);
    server.buckets.add('bucket');
    const store = await open(endpoint, '', undefined, access);
    Object.assign(behaviour, { versioned: true, ignoresConditions: true });
    await expect(store.putIfAbsent('a', Uint8Array.of(1))).rejects.toMatchObject({
      code: 'OBS_ARCHIVE_OUTCOME_UNKNOWN',
      message: expect.stringContaining('is versioned'),
    });
    const requests = server.requests.length;
    for (const write of [store.putIfAbsent('a', Uint8Array.of(2)), store.put('b', Uint8Array.of(2))])
      await expect(write).rejects.toMatchObject({ code: 'OBS_ARCHIVE_BUCKET_VERSIONED' });
    expect(server.requests).toHaveLength(requests);
    expect(await store.get('a')).toEqual(Uint8Array.of(1));
    await store.delete('a');
    await store.close();
  },
);

test('a bucket that keeps its conditions when it becomes versioned is tested once more', async () => {
  const behaviour = { versioned: false };
  const { endpoint, server } = await start(behaviour);
  const store = await open(endpoint, '&create=true');
  behaviour.versioned = true;
  for (const key of ['a', 'b', 'c']) expect(await store.putIfAbsent(key, Uint8Array.of(1))).toBe('created');
  const probes = server.requests.filter(({ method, key }) => method === 'DELETE' && key.includes('probe/'));
  expect(probes).toHaveLength(probeSetUpRounds + 1);
  await store.close();
});

test.each(['full', 'denied'] as const)('a bucket whose writes are %s is opened as existing', async fault => {
  const { endpoint, server } = await start();
  server.buckets.add('bucket');
  server.faultFor = ({ method }) => (method === 'PUT' ? fault : undefined);
  await expect(open(endpoint, '', undefined, 'write')).rejects.toMatchObject({
    code: `OBS_ARCHIVE_${fault.toUpperCase()}`,
  });
  const store = await open(endpoint, '', undefined, 'existing');
  expect(await store.get('key')).toBeUndefined();
  await store.close();
});

test('a missing bucket is refused unless it may be created', async () => {
  const { endpoint } = await start();
  await expect(open(endpoint)).rejects.toMatchObject({ code: 'OBS_ARCHIVE_NO_DESTINATION' });
  await (await open(endpoint, '&create=true')).close();
});

describe('a truncated listing', () => {
  const keys = ['a/1', 'a/2', 'a/3'];
  async function filled(behaviour: FakeBehaviour): Promise<{ server: FakeS3; store: ObjectStore }> {
    const { server, endpoint } = await start(behaviour);
    const store = await open(endpoint, '&create=true');
    for (const key of keys) await store.put(key, new Uint8Array(1));
    return { server, store };
  }

  test.each([{ emptyPages: 3 }, { emptyPages: 0, omitsTokens: true }])(
    'continues with %o',
    async behaviour => {
      const { server, store } = await filled(behaviour);
      expect(await store.list('a/')).toEqual(keys);
      expect(await store.list('a/', { after: 'a/1', max: 1 })).toEqual(['a/2']);
      server.faultFor = ({ key }) => (key === '' ? undefined : 'denied');
      await expect(store.get('a/1')).rejects.toMatchObject({ code: 'OBS_ARCHIVE_DENIED' });
    },
  );

  test.each([{ emptyPages: Infinity }, { emptyPages: 1, omitsTokens: true }])(
    'fails with %o',
    async behaviour => {
      const { store } = await filled(behaviour);
      await expect(store.list('a/')).rejects.toThrow('the store reports more keys');
    },
  );

  test('does not hide a tenant that sorts after a thousand others', async () => {
    const { server, store } = await filled({});
    for (let index = 0; index < 1_000; index += 1)
      server.objects.set(`bucket/prefix/${tenantPointerKey(`a${index}`, `i${index}`)}`, new Uint8Array(1));
    const tenant = { name: 'last', incarnation: 'z', stream: logStreamId(1) };
    await ensureFormat(store, tenant);
    expect(await findTenant(store, { name: 'last' })).toEqual(tenant);
  });
});

test('a bucket with Object Lock accepts objects of every size', async () => {
  const store = await open((await start({ locked: true, versioned: true })).endpoint, '&create=true');
  for (const size of [0, 1, 600_000]) {
    const bytes = Uint8Array.from({ length: size }, (_, index) => index % 251);
    expect(await store.putIfAbsent(`key${size}`, bytes)).toBe('created');
    await store.put(`key${size}`, bytes);
  }
});

test('a store that lists folder by folder loses no key at the end of a page', async () => {
  const { server, endpoint } = await start({ listsByFolder: true });
  const store = await open(endpoint, '&create=true');
  const keys = [...Array.from({ length: 1_000 }, (_, at) => `t/c80/${at}`), 't/c80-eu/0', 't/c81/0'];
  for (const key of keys) server.objects.set(`bucket/prefix/${key}`, new Uint8Array(1));
  expect((await listAll(store, 't/')).sort()).toEqual(keys.sort());
  expect((await listFolders(store, 't/')).sort()).toEqual(['c80', 'c80-eu', 'c81']);
  await store.close();
});

test('an empty AWS variable counts as unset', () => {
  const given = { AWS_DEFAULT_REGION: 'eu-south-1', AWS_ENDPOINT_URL: 'http://127.0.0.1:9000' };
  const names = ['REGION', 'ENDPOINT_URL_S3', 'ACCESS_KEY_ID', 'SECRET_ACCESS_KEY', 'SESSION_TOKEN'];
  const empty = Object.fromEntries(names.map(name => [`AWS_${name}`, '']));
  expect(parseStoreLocation('s3://bucket', { ...given, ...empty })).toMatchObject({
    region: 'eu-south-1',
    endpoint: 'http://127.0.0.1:9000',
    credentials: null,
  });
});
