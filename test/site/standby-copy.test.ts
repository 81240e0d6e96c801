/**
 * A tenant that is dropped while a server makes its copy: by an order, or by a root service that did not
 * reach the server.
 */
import { existsSync } from 'node:fs';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { addressText } from '../../src/base/address.ts';
import { must } from '../../src/base/assert.ts';
import { NodeAgent } from '../../src/cluster/node-agent.ts';
import { nodeClock } from '../../src/platform/clock.ts';
import { LocalProvisioner } from '../../src/replica/creation/local-provisioner.ts';
import { ReplicaSet } from '../../src/replica/lifecycle/replica-set.ts';
import { tenantPaths } from '../../src/replica/storage/tenant-paths.ts';
import { TenantRegistry } from '../../src/replica/lifecycle/tenant-registry.ts';
import { LoneCalls } from '../../src/rpc/node-calls.ts';
import type { StoredTenant } from '../../src/sys/sys-store.ts';
import { TcpProxy } from '../support/tcp-proxy.ts';
import { type TenantNode, TenantNodes } from '../support/tenant-nodes.ts';

let source: TenantNodes;
let target: TenantNodes;
let node: TenantNode;
let proxy: TcpProxy;
let registry: TenantRegistry;
let works: LocalProvisioner;
let record: StoredTenant;
let calls: LoneCalls;
let agent: NodeAgent;

beforeEach(async () => {
  source = await TenantNodes.start({ count: 1 });
  target = await TenantNodes.start({ count: 1, site: 'other' });
  [node] = target.running as [TenantNode];
  proxy = await new TcpProxy(must(source.running[0]?.address, 'an address')).start();
  registry = new TenantRegistry(node.host);
  calls = new LoneCalls(node.id);
  const openSys = () => Promise.reject(new Error('no sys tenant in this test'));
  const replicas = new ReplicaSet({ host: node.host, registry, openSys });
  agent = new NodeAgent({ self: node.id, calls, replicas });
  works = new LocalProvisioner({ host: node.host, registry, createUsers: () => Promise.resolve() });
  record = await target.store.addTenant({
    name: 'copy',
    incarnation: 'of the source',
    createTime: nodeClock.wall(),
    pageBytes: 4096,
  });
});

afterEach(async () => {
  agent.stop();
  await registry.closeAll();
  await proxy.close();
  await target.close();
  await source.close();
});

/** Begins the copy; `onBegun` is called with its first bytes. */
function copy(onBegun: () => void): Promise<unknown> {
  let isBegun = false;
  const text = `SERVICE=${addressText(proxy.address)} USER=root@shop PASSWORD="correct horse"`;
  return works.copy(record, 7, { kind: 'standby', source: text }, () => {
    if (!isBegun) onBegun();
    isBegun = true;
  });
}

async function expectNothingLeft(): Promise<void> {
  expect(registry.replica(record.id)).toBe(undefined);
  expect(existsSync(tenantPaths(node.directory, record.id).directory)).toBe(false);
  await expect(target.store.role(record.id)).rejects.toMatchObject({ code: 'OBS_SERVER_TENANT_NO_ROLE' });
}

test('a copy that nobody disturbs opens', async () => {
  await copy(() => {});
  expect(registry.replica(record.id)?.userTenant).toBeDefined();
  expect((await target.store.role(record.id)).role).toBe('STANDBY');
});

test('an order to drop the replica ends its copy, even one that stands still', async () => {
  const { promise: begun, resolve: begin } = Promise.withResolvers<void>();
  const ended = copy(() => {
    proxy.stall();
    // This affects new connections too.
    proxy.alter = bytes => {
      proxy.stall();
      return bytes;
    };
    begin();
  }).catch((error: unknown) => error);
  await begun;
  const order = { tenantId: record.id, replicaId: 7, tenantGone: true };
  await calls.request(node.id, 'replica.drop', order);
  await target.store.removeTenant(record.id);
  proxy.alter = bytes => bytes;
  proxy.resume();
  expect(await ended).toMatchObject({ code: 'OBS_SERVER_NO_SUCH_TENANT' });
  await expectNothingLeft();
});

test('a copy whose tenant was removed without a word to this server leaves nothing', async () => {
  let removed: Promise<void> | undefined;
  const ended = copy(() => {
    removed = target.store.removeTenant(record.id);
  }).catch((error: unknown) => error);
  expect(await ended).toMatchObject({ code: 'OBS_SERVER_NO_SUCH_TENANT' });
  await removed;
  await expectNothingLeft();
});

test.each([
  ['runs low', { freeBytes: () => Promise.resolve(1_000) }],
  ['refuses a write', { open: () => Promise.reject(Object.assign(new Error('full'), { code: 'ENOSPC' })) }],
])('a copy to a disk that %s fails with that cause', async (_, faults) => {
  const host = { ...node.host, disk: { ...node.host.disk, ...faults } };
  works = new LocalProvisioner({ host, registry, createUsers: () => Promise.resolve() });
  await expect(copy(() => {})).rejects.toMatchObject({ code: 'OBS_RESTORE_NO_SPACE' });
});
