import { expect, test } from 'vitest';
import type { RootService } from '../../../src/cluster/root/root-service.ts';
import { RootHandlers } from '../../../src/ops/root-handlers.ts';
import { nodeClock } from '../../../src/platform/clock.ts';
import { nodeRandom } from '../../../src/platform/random.ts';
import type { TenantRole } from '../../../src/role/row.ts';

/** Asks for a standby `orders`, if there is none, where a tenant of that name has this role. */
function createStandby(role: TenantRole): Promise<void> {
  const tenants = { clearName: () => Promise.resolve(), roleOf: () => Promise.resolve(role) };
  const root = { rootState: { named: () => ({ name: 'orders' }) }, tenants } as unknown as RootService;
  const verbs = new RootHandlers(root, { clock: nodeClock, random: nodeRandom, pageBytes: 4096 });
  return verbs.createStandbyTenant({ name: 'orders', source: 'LOCATION=x', ifNotExists: true }, () => {});
}

test('a standby that is to be there if it does not exist is not a primary of that name', async () => {
  await expect(createStandby('PRIMARY')).rejects.toMatchObject({ code: 'OBS_SERVER_TENANT_EXISTS' });
  await createStandby('STANDBY');
});

test('a repeated CREATE TENANT succeeds on the tenant that it created, and on no other', async () => {
  const tenants = {
    clearName: () => Promise.resolve(),
    createTenant: () => Promise.reject(new Error('exists')),
  };
  const rootState = { named: () => ({ name: 'orders', incarnation: 'first' }) };
  const verbs = new RootHandlers({ rootState, tenants } as unknown as RootService, {
    clock: nodeClock,
    random: nodeRandom,
    pageBytes: 4096,
  });
  const create = (creationId: string) =>
    verbs.createTenant({ name: 'orders', ifNotExists: false, creationId });
  await create('first');
  await expect(create('second')).rejects.toThrow('exists');
});

test.each([
  { servers: 'all servers are up', takes: true, status: 'SUCCESS' },
  { servers: 'a server is down', takes: false, status: 'INPROGRESS' },
])('a restore returns with its locality job in $status when $servers', async ({ takes, status }) => {
  const job = { tenantId: 7, status: 'INPROGRESS', target: 'F@z1, F@z2', detail: '' };
  const rootState = {
    runningJob: () => (job.status === 'INPROGRESS' ? job : undefined),
    named: () => undefined,
    whileReceiving: work => work(),
    tenant: () => ({ id: 7 }),
    seenServers: () => [
      { zone: 'z1', takes: true },
      { zone: 'z2', takes },
      { zone: 'unused', takes: false },
    ],
    refreshTenant: () => Promise.resolve(Object.assign(job, { status: 'SUCCESS' })),
  };
  const root = { rootState, tenants: { copyTenant: () => Promise.resolve() } } as unknown as RootService;
  const site = () => ({ catalogue: { names: { claim: async () => [] } } });
  const handlers = new RootHandlers(root, { clock: nodeClock, random: nodeRandom, pageBytes: 4096, site });
  await handlers.restore({ name: 'copy', from: 'file:///archive' }, () => {});
  expect(job.status).toBe(status);
});
