/**
 * The replicas of one server: two tenants of one name, the one that was dropped while the server was away and
 * the one made since; orders that come while others are opened or closed; and those that did not open.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, renameSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { must } from '../../src/base/assert.ts';
import { isObError } from '../../src/base/errors.ts';
import { type TenantId, tenantId } from '../../src/base/scalars.ts';
import { nodeClock } from '../../src/platform/clock.ts';
import type { Disk } from '../../src/platform/disk.ts';
import type { Logger } from '../../src/platform/logger.ts';
import { nodeRandom } from '../../src/platform/random.ts';
import type { TenantHost } from '../../src/replica/host.ts';
import type { ReplicaSpec } from '../../src/replica/lifecycle/local-replicas.ts';
import { failedState } from '../../src/replica/status/replica-state.ts';
import { tenantJson } from '../../src/replica/status/tenant-json.ts';
import { tenantPaths } from '../../src/replica/storage/tenant-paths.ts';
import { TenantRegistry } from '../../src/replica/lifecycle/tenant-registry.ts';
import { newPrimaryRow } from '../../src/role/row.ts';
import { databasePath } from '../../src/tenant/database-path.ts';
import { dropSideFiles } from '../../src/tenant/pages/recovery-guard.ts';
import { endAll } from '../support/lone-site.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { canMount, fillDisk, mountSmallDisk } from '../support/small-disk.ts';
import { type TenantNode, TenantNodes } from '../support/tenant-nodes.ts';

const mounts = await canMount();
const old = tenantId(2002);
const young = tenantId(2003);
let cluster: TenantNodes;
let node: TenantNode;
let registry: TenantRegistry;

afterEach(async () => {
  await registry.closeAll();
  await endAll();
  await cluster.close();
});

async function make(id: TenantId): Promise<void> {
  const incarnation = nodeRandom.uuid();
  const createTime = nodeClock.wall();
  const identity = { tenant: 'twice', incarnation, site: cluster.site };
  await cluster.store.insertRole(id, newPrimaryRow(identity, createTime));
  const spec: ReplicaSpec = {
    replicaId: id,
    tenant: { id, name: 'twice', incarnation, createTime, pageBytes: 4096 },
    blockBytes: 65_536,
    priority: 0,
    birth: { members: [node.id], learners: [] },
  };
  await registry.create(spec);
}

test('a tenant of a name that another one had is not the other one', async () => {
  cluster = await TenantNodes.start({ count: 1 });
  [node] = cluster.running as [TenantNode];
  registry = new TenantRegistry(node.host);
  await make(old);
  await make(young);
  expect(registry.find('twice')?.record.id).toBe(young);
  await registry.drop(old);
  const { directory } = tenantPaths(node.directory, old);
  expect(existsSync(directory)).toBe(false);
  expect(registry.replica(old)).toBe(undefined);
  const userTenant = registry.get('twice');
  expect(userTenant.record.id).toBe(young);
  expect(userTenant.log.state().end.lsn).toBeGreaterThanOrEqual(0);
  expect(registry.replica(young)?.userTenant).toBe(userTenant);
});

test('of two that are here at the start the one made last has the name, until it is dropped', async () => {
  cluster = await TenantNodes.start({ count: 1 });
  [node] = cluster.running as [TenantNode];
  registry = new TenantRegistry(node.host);
  await make(young);
  await make(old);
  await registry.closeAll();
  registry = new TenantRegistry(node.host);
  await registry.openAll();
  await registry.started;
  expect(registry.get('twice').record.id).toBe(young);
  expect(registry.userTenants).toHaveLength(2);
  await registry.drop(young);
  expect(registry.get('twice').record.id).toBe(old);
});

test.each([0, 1, 2, 4, 8, 16])(
  'an order about a replica that comes while all are opened (turn %i) opens nothing twice',
  async turns => {
    cluster = await TenantNodes.start({ count: 1 });
    [node] = cluster.running as [TenantNode];
    registry = new TenantRegistry(node.host);
    await make(old);
    const { file } = must(registry.replica(old), 'a replica');
    await registry.closeAll();
    registry = new TenantRegistry(node.host);
    const opening = registry.openAll();
    for (let turn = 0; turn < turns; turn++) await new Promise(resolve => setImmediate(resolve));
    const order = registry.create({ ...file, replicaId: 7 }).catch((error: unknown) => error);
    await opening;
    const refusal = await order;
    const isBusy = isObError(refusal, 'OBS_SERVER_TENANT_BUSY');
    expect(isBusy || refusal === undefined).toBe(true);
    expect(registry.userTenants).toHaveLength(1);
    expect(registry.replica(old)?.file.replicaId).toBe(isBusy ? old : 7);
  },
);

test.each([0, 1, 2, 4, 8, 16])(
  'a replica that is being made when all are closed (turn %i) is not left open, and no other is made',
  async turns => {
    cluster = await TenantNodes.start({ count: 1 });
    [node] = cluster.running as [TenantNode];
    registry = new TenantRegistry(node.host);
    const order = make(old).catch((error: unknown) => error);
    for (let turn = 0; turn < turns; turn++) await new Promise(resolve => setImmediate(resolve));
    await registry.closeAll();
    expect(registry.userTenants).toEqual([]);
    const refusal = await order;
    expect(refusal === undefined || isObError(refusal, 'OBS_SERVER_CLOSING')).toBe(true);
    expect(registry.userTenants).toEqual([]);
    await expect(make(young)).rejects.toMatchObject({ code: 'OBS_SERVER_CLOSING' });
    expect(registry.userTenants).toEqual([]);
  },
);

test('a copy that ends after all were closed is not opened', async () => {
  cluster = await TenantNodes.start({ count: 1 });
  [node] = cluster.running as [TenantNode];
  registry = new TenantRegistry(node.host);
  const { promise: isBegun, resolve: begun } = Promise.withResolvers<void>();
  const { promise: copied, resolve: end } = Promise.withResolvers<void>();
  const spec: ReplicaSpec = {
    replicaId: old,
    tenant: { id: old, name: 'twice', incarnation: 'i', createTime: nodeClock.wall(), pageBytes: 4096 },
    blockBytes: 65_536,
    priority: 0,
    birth: { members: [node.id], learners: [] },
  };
  const copy = registry
    .adopt(spec, async () => {
      begun();
      await copied;
      return { incarnation: 'copied', pageBytes: 4096 };
    })
    .catch((error: unknown) => error);
  await isBegun;
  await registry.closeAll();
  end();
  expect(await copy).toMatchObject({ code: 'OBS_SERVER_CLOSING' });
  expect(registry.userTenants).toEqual([]);
  registry = new TenantRegistry(node.host);
  await registry.openAll();
  await registry.started;
  expect(existsSync(tenantPaths(node.directory, old).directory)).toBe(false);
});

const failing = (code: string): Promise<never> => Promise.reject(Object.assign(new Error(code), { code }));

const withHost = (differences: Partial<TenantHost>): TenantRegistry =>
  new TenantRegistry({ ...node.host, ...differences });

/** The server's disk, but for some calls. */
const withDisk = (differences: Partial<Disk>): TenantRegistry =>
  withHost({ disk: { ...node.host.disk, ...differences } });

test('a replica is dropped from a disk that has no room to write that down', async () => {
  cluster = await TenantNodes.start({ count: 1 });
  [node] = cluster.running as [TenantNode];
  let isFull = false;
  registry = withDisk({
    replaceFile: (path, bytes) => (isFull ? failing('ENOSPC') : node.host.disk.replaceFile(path, bytes)),
  });
  await make(old);
  isFull = true;
  await registry.drop(old);
  expect(existsSync(tenantPaths(node.directory, old).directory)).toBe(false);
  expect(registry.replica(old)).toBe(undefined);
});

test('a new replica whose log finds no room is not here, and is made when there is some', async () => {
  cluster = await TenantNodes.start({ count: 1 });
  [node] = cluster.running as [TenantNode];
  const { disk } = node.host;
  const { directory, log } = tenantPaths(node.directory, old);
  let isFull = true;
  registry = withDisk({
    open: (path, options) => (isFull && path.startsWith(log) ? failing('ENOSPC') : disk.open(path, options)),
  });
  await expect(make(old)).rejects.toMatchObject({ code: 'OBS_SERVER_TENANT_NOT_OPENED' });
  expect(registry.replica(old)).toBe(undefined);
  expect(registry.failed).toEqual([]);
  expect(existsSync(directory)).toBe(false);
  isFull = false;
  await make(old);
  expect(registry.get('twice').record.id).toBe(old);
});

test.each(['replica.json', 'log'])(
  'one tenant whose %s cannot be read keeps no other from opening',
  async name => {
    cluster = await TenantNodes.start({ count: 1 });
    [node] = cluster.running as [TenantNode];
    registry = new TenantRegistry(node.host);
    await make(old);
    await make(young);
    await registry.closeAll();
    const isBad = (path: string): boolean => path === join(tenantPaths(node.directory, old).directory, name);
    const { disk } = node.host;
    registry = withDisk({
      readFile: path => (isBad(path) ? failing('EIO') : disk.readFile(path)),
      list: path => (isBad(path) ? failing('EIO') : disk.list(path)),
    });
    await registry.openAll();
    await registry.started;
    expect(registry.userTenants.map(({ record }) => record.id)).toEqual([young]);
  },
);

/** The node has a tenant of its own that no registry may touch. */
const apart = (): string => join(node.directory, 'apart');

/** A tenant in a server that knows of no cluster. */
async function makeAlone(): Promise<void> {
  cluster = await TenantNodes.start({ isAlone: true });
  [node] = cluster.running as [TenantNode];
  registry = withHost({ dataDirectory: apart() });
  await make(old);
}

/**
 * Another program reads the tenant's database now and then, and has it open in between; returns what ends it.
 */
async function readerOf(id: TenantId): Promise<() => Promise<void>> {
  const path = databasePath(tenantPaths(apart(), id).directory);
  const code = `const reader = new (require('better-sqlite3'))(${JSON.stringify(path)}, { readonly: true });
    reader.prepare('SELECT count(*) FROM sqlite_schema').get(); console.log('open'); setInterval(() => {}, 1000)`;
  const child = spawn(process.execPath, ['-e', code], { stdio: ['ignore', 'pipe', 'inherit'] });
  await once(must(child.stdout, 'its output'), 'data');
  const ended = once(child, 'exit');
  return async () => {
    child.kill('SIGKILL');
    await ended;
  };
}

/**
 * The registry of a server that starts again: the lines it logs, and the end of the pauses between its tries.
 */
async function startAgain(
  differences: Partial<Disk> = {},
): Promise<{ pass(ms: number): void; lines: string[] }> {
  const pauses = new ManualClock();
  const lines: string[] = [];
  const { host } = node;
  const note = (_context: object, text: string): void => {
    lines.push(text);
  };
  const logger: Logger = { debug: () => {}, info: note, warn: note, error: note, child: () => logger };
  registry = withHost({
    dataDirectory: apart(),
    disk: { ...host.disk, ...differences },
    clock: { ...host.clock, after: (ms, run) => (ms >= 5_000 ? pauses : host.clock).after(ms, run) },
    logger,
  });
  await registry.openAll();
  await registry.started;
  return { pass: ms => pauses.advance(ms), lines };
}

const untilOpen = (id: TenantId): Promise<unknown> =>
  expect.poll(() => registry.replica(id)?.userTenant?.leadership?.local.writable).toBe(true);

test('a tenant whose database another program had open at the start opens when that has ended', async () => {
  await makeAlone();
  const end = await readerOf(old);
  try {
    await registry.closeAll();
    const { pass, lines } = await startAgain();
    const [closed] = registry.failed;
    expect(closed?.failure.code).toBe('OBS_TENANT_FILE_IN_USE');
    expect(tenantJson(failedState(must(closed, 'a closed tenant'))).nextStep).toContain(
      'opens automatically',
    );
    for (let time = 0; time < 3; time++) {
      const before = registry.failed[0];
      pass(5_000);
      await expect.poll(() => registry.failed[0]).not.toBe(before);
    }
    expect(lines).toEqual(['tenant failed to open; other tenants are not affected']);
    await end();
    pass(5_000);
    await untilOpen(old);
    expect(registry.failed).toEqual([]);
  } finally {
    await end();
  }
});

test('a tenant whose log found no room at the start opens when there is some', async () => {
  await makeAlone();
  await registry.closeAll();
  const { disk } = node.host;
  const { log } = tenantPaths(apart(), old);
  let isFull = true;
  const { pass } = await startAgain({
    open: (path, options) => (isFull && path.startsWith(log) ? failing('ENOSPC') : disk.open(path, options)),
  });
  expect(registry.failed[0]?.failure.code).toBe('OBS_LOG_DISK_FAILED');
  isFull = false;
  pass(60_000);
  await untilOpen(old);
});

test.runIf(mounts)(
  'a tenant whose database found no room at the start opens when there is some',
  async () => {
    await makeAlone();
    await registry.closeAll();
    const path = databasePath(tenantPaths(apart(), old).directory);
    const directory = dirname(path);
    dropSideFiles(path);
    cpSync(directory, `${directory}.aside`, { recursive: true });
    mountSmallDisk(directory, 1_048_576);
    cpSync(`${directory}.aside`, directory, { recursive: true });
    const release = fillDisk(directory);
    const { pass } = await startAgain();
    const [before] = registry.failed;
    expect(before?.failure.kind).toBe('disk');
    pass(60_000);
    await expect.poll(() => registry.failed[0]).not.toBe(before);
    expect(registry.failed).toHaveLength(1);
    release();
    pass(60_000);
    await untilOpen(old);
  },
);

test.each(['open', 'drop'])(
  'an order to %s a closed tenant that comes while it is tried again is carried out',
  async order => {
    await makeAlone();
    const end = await readerOf(old);
    try {
      await registry.closeAll();
      const { pass } = await startAgain();
      await end();
      pass(5_000);
      await (order === 'open' ? registry.openAgain('twice') : registry.drop(old));
      expect(registry.failed).toEqual([]);
      expect(registry.userTenants).toHaveLength(order === 'open' ? 1 : 0);
      expect(existsSync(tenantPaths(apart(), old).directory)).toBe(order === 'open');
    } finally {
      await end();
    }
  },
);

test('a tenant whose log is damaged is left alone, for somebody may be repairing it', async () => {
  await makeAlone();
  await registry.closeAll();
  const { log } = tenantPaths(apart(), old);
  renameSync(log, `${log}.away`);
  const { pass } = await startAgain();
  const [closed] = registry.failed;
  expect(closed?.failure.code).toBe('OBS_REPLICA_LOG_MISSING');
  renameSync(`${log}.away`, log);
  pass(600_000);
  expect(registry.absence('twice')?.code).toBe('OBS_SERVER_TENANT_NOT_OPENED');
  await registry.openAgain('twice');
  expect(registry.failed).toEqual([]);
});
