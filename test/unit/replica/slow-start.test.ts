import { mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { tenantOpenMs } from '../../../src/base/limits.ts';
import { encodePalfMessage } from '../../../src/codec/palf-message-codec.ts';
import { createMetrics } from '../../../src/ops/metrics.ts';
import { servingRole } from '../../../src/ops/probes.ts';
import { TenantHandlers } from '../../../src/ops/tenant-handlers.ts';
import { nodeDisk } from '../../../src/platform/disk.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
import { flushArchives } from '../../../src/replica/lifecycle/final-flush.ts';
import { LeaderTerm } from '../../../src/replica/leader-term.ts';
import {
  eagerReplicasMax,
  extraWakeMs,
  wakeMsMax,
  wakeSlots,
  wakeSlotsMax,
  wakeStageMs,
} from '../../../src/replica/limits.ts';
import { Pressure } from '../../../src/replica/pressure.ts';
import { writeReplicaFile } from '../../../src/replica/storage/replica-file.ts';
import { ReplicaSet } from '../../../src/replica/lifecycle/replica-set.ts';
import { ReplicaWaits } from '../../../src/replica/replica-waits.ts';
import { SysTenant } from '../../../src/replica/sys-tenant.ts';
import { tenantPaths } from '../../../src/replica/storage/tenant-paths.ts';
import { TenantRegistry } from '../../../src/replica/lifecycle/tenant-registry.ts';
import { TenantReplica } from '../../../src/replica/tenant-replica.ts';
import { UserTenant } from '../../../src/replica/user-tenant.ts';
import { peerDirectory, sqlDirectory } from '../../../src/server/tenant-access.ts';
import { SysTables } from '../../../src/sys/sys-tables.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { until } from '../../support/wait.ts';
import { hostDefaults } from '../../support/host-defaults.ts';

const firstId = 1_002;
const newest = 40;
const coldMark = { number: 1, proposalId: 1, snapshot: '{}' };

/**
 * A restarted server with the replicas `t0` and up. It has opened `t40`, which was written last, and its
 * clock stands still. Without `roles`, `sys` has not responded.
 */
async function restarted(
  count = eagerReplicasMax + 1,
  roles = [],
  priorityOf = () => 0,
  pool = {},
  markOf = _n => undefined,
) {
  const dataDirectory = mkdtempSync(join(tmpdir(), 'obstandby-start-'));
  onTestFinished(() => rmSync(dataDirectory, { recursive: true }));
  const write = (_, n) => {
    const tenant = { id: firstId + n, name: `t${n}`, incarnation: 'i', createTime: 1, pageBytes: 4096 };
    const { log, database, databaseFile } = tenantPaths(dataDirectory, tenant.id);
    mkdirSync(database, { recursive: true });
    writeFileSync(databaseFile, Buffer.alloc(4096));
    mkdirSync(log, { recursive: true });
    writeFileSync(join(log, '000000000000.clog'), '');
    utimesSync(databaseFile, 0, n === newest ? 10_100 : 10_000 - 100 * n);
    const birth = { members: ['a'], learners: [] };
    const file = {
      replicaId: n + 1,
      tenant,
      blockBytes: 65_536,
      priority: priorityOf(n),
      birth,
      state: 'HERE',
      hasLog: true,
      cold: markOf(n),
    };
    return writeReplicaFile(nodeDisk, dataDirectory, file);
  };
  await Promise.all(Array.from({ length: count }, write));
  const births = new Map();
  const ranks = new Map();
  const wakes = new Map();
  /** The state in which the next replicas open. By default they follow a leader and have applied its log. */
  const next = { leader: 'b', leads: false };
  vi.spyOn(UserTenant, 'open').mockImplementation(async ({ clock }, record, birth, urgency) => {
    births.set(record.name, birth);
    const { leader, leads } = next;
    const log = {
      onStateChanged: () => {},
      onCommitted: () => {},
      state: () => ({ leader, end: { lsn: 0 } }),
    };
    const nothing = async () => {};
    const replica = {
      log,
      leads,
      hasEngine: true,
      otherMembers: ['b', 'c'],
      problem: null,
      apply: { applied: { lsn: 0 } },
      waits: new ReplicaWaits(clock),
      notOpen: () => new ObError('OBS_TENANT_NOT_OPEN'),
      engineAttempted: nothing,
    };
    const follow = wake => {
      ranks.set(record.name, urgency.rank);
      wakes.set(record.name, wake);
      wake.follow(replica);
    };
    return {
      log,
      record,
      leadership: null,
      want: demand => urgency.ask(demand),
      follow,
      noteVisit: () => {},
      whenAwake: nothing,
      close: nothing,
      replica,
    };
  });
  const sysResponds = Promise.withResolvers();
  if (roles.length > 0) sysResponds.resolve();
  const handlers = new Map();
  const onMessages = ({ tenantId }, handler) => {
    handlers.set(tenantId, handler);
    return () => handlers.delete(tenantId);
  };
  const clock = new ManualClock();
  const load = { isBusy: false, busyAt: Number.NEGATIVE_INFINITY, admit: async () => {} };
  const host = {
    ...hostDefaults(clock, expect.unreachable),
    cluster: { links: { onMessages }, isConnected: () => false },
    store: {
      role: () => sysResponds.promise,
      roleSummaries: after => sysResponds.promise.then(() => roles.filter(({ id }) => id > after)),
    },
    pool,
    load,
    pressure: new Pressure(clock, load),
    clock,
    disk: nodeDisk,
    logger: silentLogger,
    dataDirectory,
    onFatal: expect.unreachable,
  };
  const registry = new TenantRegistry(host);
  onTestFinished(() => registry.closeAll());
  // The background would open the idle tenants as soon as `sys` has responded.
  load.wasSaturated = roles.length > 0;
  await registry.openAll();
  const opened = name => until(() => expect(registry.find(name)).toBeDefined());
  await opened(`t${newest}`);
  const replicas = new ReplicaSet({ host, registry });
  return { host, registry, births, ranks, wakes, next, handlers, opened, replicas, sysResponds };
}

test('a server with few replicas opens all before it is ready, each with a wake', async () => {
  const { registry, wakes } = await restarted(eagerReplicasMax);
  await registry.started;
  expect([registry.userTenants.length, wakes.size]).toEqual([eagerReplicasMax, eagerReplicasMax]);
});

test('without descriptors for all, it listens before it has opened even a few', async () => {
  const resources = { descriptors: { used: 60, limit: 256 }, memory: { used: 0, limit: 1 } };
  const { births } = await restarted(eagerReplicasMax, [], undefined, { budget: { resources } });
  expect([...births.keys()]).toEqual(['t40']);
});

test('with many, it opens them in the background: those in use, and once sys responds those that it should lead', async () => {
  const { host, registry, births, ranks, sysResponds } = await restarted(undefined, [], n => n % 3);
  host.clock.advance(wakeMsMax);
  await turn();
  expect([...births.keys()]).toEqual(['t40']);
  sysResponds.resolve();
  while (registry.userTenants.length <= eagerReplicasMax) {
    host.clock.advance(10);
    await turn();
  }
  expect([...births.keys()].slice(0, 6)).toEqual(['t40', 't0', 't3', 't6', 't9', 't12']);
  expect([ranks.get('t40'), ranks.get('t0')]).toEqual(['unshipped', 'idle']);
});

test('a login, a probe, an operation and another site each open their tenant, and raise its rank', async () => {
  const { host, registry, replicas, births, ranks, opened } = await restarted();
  const sql = sqlDirectory({ host, registry, replicas, control: { node: {} } });
  await sql.wake('t1');
  expect(registry.find('t1')).toBeDefined();
  expect(() => sql.find('t2')).toThrow(expect.objectContaining({ code: 'OBS_SERVER_TENANT_CLOSED' }));
  expect(() => registry.get('t3')).toThrow(expect.objectContaining({ code: 'OBS_SERVER_TENANT_BUSY' }));
  replicas.want(firstId + 4);
  peerDirectory({ registry }).want('t5', { incarnation: null });
  await Promise.all(['t2', 't3', 't4', 't5'].map(opened));
  await turn();
  expect(['t1', 't2', 't3', 't4', 't5'].map(name => ranks.get(name))).toEqual([
    ...Array(4).fill('client'),
    'peer',
  ]);
  expect(births.size).toBe(6);
});

test("a load balancer's probe opens its tenant, because no client can reach it before", async () => {
  const { registry, ranks, opened } = await restarted();
  expect(servingRole(registry, 't1')).toBeNull();
  await opened('t1');
  await turn();
  expect(ranks.get('t1')).toBe('peer');
});

test('a pre-vote opens a replica and is kept for it, with the priority that the replica has by then', async () => {
  const { registry, replicas, births, handlers, opened } = await restarted();
  replicas.find(firstId + 7).setPriority(3);
  const standing = { version: { proposalId: 1, sequence: 1 }, accepted: 1, end: 0, priority: 0 };
  const canvass = Buffer.concat(
    encodePalfMessage({ kind: 'canvass', proposal: 1, round: 1, standing, insist: false }),
  );
  handlers.get(firstId + 7)('b', canvass);
  await opened('t7');
  expect(births.get('t7').priority).toBe(3);
  expect(births.get('t7').late.messages).toEqual(new Map([['b', Uint8Array.from(canvass)]]));
  expect(registry.replica(firstId + 7).file.priority).toBe(0);
});

test('the renewal of a lease opens a replica in the background, because its leader has a majority', async () => {
  const { host, births, handlers, opened, registry } = await restarted();
  host.pressure.sysCalls.noteReport();
  const renew = { kind: 'renew', proposal: 1, sentAt: 0, leaseMs: 1_000, committed: 0 };
  handlers.get(firstId + 7)('b', Buffer.concat(encodePalfMessage(renew)));
  registry.want('t50', 'client');
  await opened('t50');
  expect([...births.keys()]).toEqual(['t40', 't50']);
  host.clock.advance(extraWakeMs.behind);
  await opened('t7');
});

test.for([
  ['have never been cold', undefined],
  ['have woken since their cold marks', { number: 1, proposalId: 1, snapshot: '{}', fingerprint: 1 }],
])(
  'of tenants that %s, a saturated server opens only those that are protected or were in use',
  async ([, mark]) => {
    const roles = [{ id: firstId + 30, role: 'PRIMARY', switchoverStatus: 'NORMAL', isProtected: true }];
    const { registry, births } = await restarted(undefined, roles, undefined, {}, n =>
      n === newest ? undefined : mark,
    );
    if (mark) for (let n = eagerReplicasMax; n >= 0; n -= 1) registry.want(`t${n}`, 'owed');
    // Of the marked ones, `t0` was written last.
    const urgent = [...(mark ? ['t0'] : []), 't30', 't40'];
    await until(() => expect([...births.keys()].map(String).toSorted()).toEqual(urgent));
  },
);

test('a tenant that was written long before the stop is idle, even if it is the newest that is left', async () => {
  const markOf = n => (n === newest ? undefined : { ...coldMark, fingerprint: 1 });
  const roles = [{ id: firstId + 30, role: 'PRIMARY', switchoverStatus: 'NORMAL', isProtected: true }];
  const { host, registry, births, opened } = await restarted(undefined, roles, undefined, {}, markOf);
  host.durableEnds = { lastSavedMs: 10_100_000 };
  for (const name of ['t0', 't30']) registry.want(name, 'owed');
  await opened('t30');
  expect([...births.keys()]).toEqual(['t40', 't30']);
});

test('a calm server opens no crowd of idle tenants while the other site reports that it is behind', async () => {
  const { host, registry, births, opened } = await restarted();
  host.pressure.sysCalls.noteReport();
  for (let n = 10; n < 30; n += 1) registry.want(`t${n}`, 'owed');
  registry.want('t50', 'client');
  await opened('t50');
  expect([...births.keys()]).toEqual(['t40', 't50']);
  host.clock.advance(3 * extraWakeMs.behind);
  await opened('t29');
});

test('protected tenants and unfinished role changes do not wait for the background', async () => {
  const plain = { role: 'STANDBY', switchoverStatus: 'NORMAL', isProtected: false };
  const { births, opened } = await restarted(undefined, [
    { ...plain, id: firstId + 10 },
    { ...plain, id: firstId + 11, isProtected: true },
    { ...plain, id: firstId + 12, switchoverStatus: 'SWITCHING TO PRIMARY' },
  ]);
  await Promise.all(['t11', 't12'].map(opened));
  expect([...births.keys()].map(String).sort()).toEqual(['t11', 't12', 't40']);
});

test('a dormant replica is reported as present and dormant, and no report opens it', async () => {
  const role = { id: firstId, role: 'PRIMARY', switchoverStatus: 'NORMAL', isProtected: false };
  const { host, registry, replicas, births } = await restarted(undefined, [role]);
  expect(replicas.ids()).toHaveLength(eagerReplicasMax + 1);
  expect(replicas.find(firstId)).toMatchObject({ replicaId: 1, isDormant: true, failure: null });
  expect(() => peerDirectory({ host, registry }).find('t0')).toThrow(
    expect.objectContaining({ code: 'OBS_PEER_NOT_READY' }),
  );
  const info = new TenantHandlers({ host, registry }).tenantInfo(firstId);
  expect(info).toMatchObject({ name: 't0', role: 'PRIMARY', dormant: 'unopened', nextStep: null });
  const samples = (await createMetrics(async () => [info])()).split('\n').filter(line => /^[^#]/.test(line));
  expect(samples).toEqual([
    'obstandby_replica_leads{tenant="t0"} 0',
    'obstandby_replica_dormant{tenant="t0"} 1',
    'obstandby_tenant_database_bytes{tenant="t0"} 4096',
  ]);
  await turn();
  expect(births.size).toBe(1);
});

test('a dormant replica can be dropped, one that fails is listed, and a shutdown opens no other', async () => {
  const { registry, handlers } = await restarted();
  await registry.drop(firstId);
  expect(registry.replica(firstId)).toBeUndefined();
  vi.mocked(UserTenant.open).mockRejectedValueOnce(new ObError('OBS_LOG_CORRUPT'));
  await registry.whenAwake('t1');
  expect(registry.replica(firstId + 1)).toMatchObject({
    dormant: undefined,
    failure: { code: 'OBS_LOG_CORRUPT' },
  });
  const waits = Array.from({ length: 30 }, (_, n) => registry.whenAwake(`t${n + 2}`));
  await registry.closeAll();
  await Promise.all(waits);
  expect(registry.userTenants).toEqual([]);
  expect(handlers.size).toBe(0);
});

/** Fills every slot with a wake that stays in the given state, and queues `t60` behind them. */
async function stuck(state) {
  const server = await restarted(undefined, [], undefined, {}, n => (n === newest ? undefined : coldMark));
  const { host, registry, next } = server;
  Object.assign(next, state);
  for (let n = 0; n < wakeSlotsMax; n += 1) {
    const awake = registry.whenAwake(`t${n}`);
    host.clock.advance(n < wakeSlots.clients.calm ? 0 : extraWakeMs.calm);
    await awake;
  }
  registry.want('t60', 'client');
  const pass = async ms => {
    host.clock.advance(ms);
    await turn();
  };
  return { ...server, pass };
}

test('wakes hold other clients back, but no election of another server', async () => {
  const { registry, opened } = await stuck({ leader: null });
  registry.want('t61', 'client');
  registry.want('t61', 'peer');
  await opened('t61');
  expect(registry.replica('t60').dormant.wake).toMatchObject({ stage: 'queued', demand: 'client' });
});

test('a tenant without a majority gives up its slot even on a busy server, and names the stage', async () => {
  const { host, wakes, opened, pass } = await stuck({ leader: null });
  host.load.isBusy = true;
  await pass(wakeStageMs);
  await opened('t60');
  expect(await wakes.get('t0').ended).toMatchObject({
    code: 'OBS_SERVER_WAKE_TIMEOUT',
    message: expect.stringMatching(/in stage electing, it waits for a majority/),
  });
});

test('an election that a majority can still hold keeps its slot on a busy server', async () => {
  const { host, wakes, pass } = await stuck({ leader: null });
  host.load.isBusy = true;
  host.cluster.isConnected = node => node === 'b';
  await pass(3 * wakeStageMs);
  expect(wakes.get('t0')).toMatchObject({ stage: 'electing', outcome: null });
});

test('such an election is late only after the server has been calm for a whole stage', async () => {
  const { host, wakes, pass } = await stuck({ leader: null });
  host.cluster.isConnected = node => node === 'b';
  host.load.busyAt = host.clock.now() + 1;
  await pass(wakeStageMs);
  expect(wakes.get('t0')).toMatchObject({ stage: 'electing', outcome: null });
  await pass(wakeStageMs);
  expect(wakes.get('t0').outcome.code).toBe('OBS_SERVER_WAKE_TIMEOUT');
});

test.for(['the server calms down', 'its time is up'])(
  'a leader that takes its role on a busy server keeps its slot until %s',
  async until => {
    const { host, registry, wakes, opened, pass } = await stuck({ leader: 'a', leads: true });
    host.load.isBusy = true;
    await pass(3 * wakeStageMs);
    expect(registry.replica('t60').kind).toBe('cold');
    host.load.isBusy = until === 'its time is up';
    await pass(host.load.isBusy ? wakeMsMax : wakeStageMs);
    await opened('t60');
    expect(wakes.get('t0').outcome.details.stage).toBe('taking-role');
  },
);

test.for(['it stores no further step', 'its time is up'])(
  'a leader that waits for a slow sys on another server keeps its slot until %s',
  async until => {
    const { registry, wakes, pass } = await stuck({ leader: 'a', leads: true });
    const { replica } = registry.find('t0');
    replica.leadership = { isTakingRole: true, roleRevision: 1 };
    const storeSteps = async ms => {
      for (let passed = 0; passed < ms; passed += wakeStageMs) {
        replica.leadership.roleRevision += 1;
        await pass(wakeStageMs);
      }
    };
    await storeSteps(3 * wakeStageMs);
    expect(wakes.get('t0').outcome).toBeNull();
    await (until === 'its time is up' ? storeSteps(wakeMsMax - 3 * wakeStageMs) : pass(wakeStageMs));
    expect(wakes.get('t0').outcome.details.stage).toBe('taking-role');
  },
);

test('a change of the replica ends its wake while the clock stands still', async () => {
  const { registry, wakes, opened, pass } = await stuck({ leader: 'a', leads: true });
  const { replica } = registry.find('t0');
  replica.leadership = { isTakingRole: false };
  replica.waits.changed();
  expect(await wakes.get('t0').ended).toBe('leading');
  await pass(extraWakeMs.calm);
  await opened('t60');
});

test('a wake reports the restart check and the reconnection after its end, and then nothing', async () => {
  const { registry, wakes, pass } = await stuck({ leader: 'a', leads: true });
  const [{ replica }, wake] = [registry.find('t0'), wakes.get('t0')];
  replica.leadership = { isTakingRole: false, isOpening: true, serves: false };
  replica.waits.changed();
  await wake.ended;
  expect([wake.stage, wake.isUnderWay]).toEqual(['checking', true]);
  // The manual promises 10 s before a waking tenant needs attention.
  await pass(9_000);
  expect([wake.isUnderWay, wake.isOnTime]).toEqual([true, true]);
  await pass(1_000);
  expect([wake.isUnderWay, wake.isOnTime]).toEqual([true, false]);
  replica.leadership.serves = true;
  expect([wake.stage, wake.isUnderWay]).toEqual(['reconnecting', false]);
  await pass(tenantOpenMs + 1);
  expect(wake.stage).toBeNull();
});

test('a late wake is under way again when its stage has passed', async () => {
  const { registry, wakes, pass } = await stuck({ leader: null });
  const [{ replica }, wake] = [registry.find('t0'), wakes.get('t0')];
  await pass(wakeStageMs);
  expect([wake.failure?.code, wake.isUnderWay]).toEqual(['OBS_SERVER_WAKE_TIMEOUT', false]);
  replica.log.state = () => ({ leader: 'a', end: { lsn: 0 } });
  replica.leads = true;
  expect([wake.stage, wake.failure, wake.isUnderWay]).toEqual(['taking-role', undefined, true]);
});

test('a term of the sys tenant can end while its server is still opening replicas', async () => {
  const tables = { close: vi.fn() };
  vi.spyOn(SysTables, 'open').mockResolvedValue(tables);
  const open = vi.spyOn(TenantReplica, 'open').mockResolvedValue({});
  const rootService = vi.fn();
  const work = parts => parts.replicasOpened().then(rootService);
  const replicasOpened = new Promise(() => {});
  await SysTenant.open({
    host: { clock: new ManualClock(), onFatal: expect.unreachable },
    createUsers: vi.fn(),
    replicasOpened,
    work,
  });
  const replica = {
    apply: { setDelay: vi.fn(), limit: { set: vi.fn() } },
    promote: vi.fn(),
    log: { state: () => ({ proposalId: 1 }) },
  };
  const term = new LeaderTerm('sys');
  const leadership = await open.mock.calls[0][0].lead(replica, term);
  term.end();
  await leadership.close();
  expect(rootService).not.toHaveBeenCalled();
  expect(tables.close).toHaveBeenCalled();
});

test('a clean stop warns of the tenants whose archives it could not check', async () => {
  const { registry } = await restarted();
  const warn = vi.fn();
  await registry.whenAwake('t1');
  await registry.whenAwake('t2');
  registry.find('t2').log.isDormant = true;
  await flushArchives(registry, { warn });
  expect(warn.mock.calls).toEqual([[{ tenants: eagerReplicasMax - 1 }, expect.stringContaining('dormant')]]);
});

test('a saturated server sheds a new login, but not that of an open session or a dormant tenant', async () => {
  const { host, registry } = await restarted();
  host.load.admit = () => Promise.reject(new ObError('OBS_SERVER_OVERLOADED'));
  const sql = sqlDirectory({ host, registry, control: { node: {} } });
  await sql.wake('t1');
  expect(registry.find('t1')).toBeDefined();
  await expect(sql.wake('t1')).rejects.toMatchObject({ code: 'OBS_SERVER_OVERLOADED' });
  await sql.wake('t1', true);
});
