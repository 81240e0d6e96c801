import { mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { encodePalfMessage } from '../../../src/codec/palf-message-codec.ts';
import { createMetrics } from '../../../src/ops/metrics.ts';
import { servingRole } from '../../../src/ops/probes.ts';
import { TenantHandlers } from '../../../src/ops/tenant-handlers.ts';
import { unfitPriority } from '../../../src/palf/settings.ts';
import { sleep } from '../../../src/platform/clock.ts';
import { nodeDisk } from '../../../src/platform/disk.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
import { flushArchives } from '../../../src/replica/lifecycle/final-flush.ts';
import { LeaderTerm } from '../../../src/replica/leader-term.ts';
import {
  clientWakesMax,
  clientWakesMin,
  eagerReplicasMax,
  extraWakeMs,
  openingsAtOnce,
  openTurnMsMax,
  wakeMsMax,
  wakeStageMs,
  slowSysOpenGapMs,
  strainedOpenGapMs,
} from '../../../src/replica/limits.ts';
import { OpenQueue } from '../../../src/replica/lifecycle/open-queue.ts';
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
const endless = () => new Promise(() => {});

/**
 * A restarted server with the replicas `t0` and up. It has opened `t40`, which was written last, and its
 * clock stands still.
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
    utimesSync(join(log, '000000000000.clog'), 0, n === newest ? 10_003 : 10_000 - n * 30);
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
  const hurried = new Set();
  const wakes = new Map();
  /** The state in which the next replicas open. By default they follow a leader and have applied its log. */
  const next = { leader: 'b', leads: false };
  vi.spyOn(UserTenant, 'open').mockImplementation(async ({ clock }, record, birth) => {
    births.set(record.name, birth);
    const { leader, leads } = next;
    const log = {
      onStateChanged: () => {},
      onCommitted: () => {},
      state: () => ({ leader, end: { lsn: 0 } }),
    };
    const [want, nothing] = [() => hurried.add(record.name), async () => {}];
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
    const continueWake = wake => {
      want();
      wakes.set(record.name, wake);
      wake.follow(replica);
    };
    return {
      log,
      record,
      leadership: null,
      want,
      continueWake,
      noteVisit: () => {},
      whenAwake: nothing,
      close: nothing,
      replica,
    };
  });
  const handlers = new Map();
  const onMessages = ({ tenantId }, handler) => {
    handlers.set(tenantId, handler);
    return () => handlers.delete(tenantId);
  };
  const clock = new ManualClock();
  const host = {
    ...hostDefaults(clock, expect.unreachable),
    cluster: { links: { onMessages }, isConnected: () => false },
    store: { roleSummaries: async after => roles.filter(({ id }) => id > after) },
    pool,
    load: { isBusy: false, admit: async () => {} },
    clock,
    disk: nodeDisk,
    logger: silentLogger,
    dataDirectory,
    onFatal: expect.unreachable,
  };
  const registry = new TenantRegistry(host);
  onTestFinished(() => registry.closeAll());
  await registry.openAll();
  const opened = name => until(() => expect(registry.find(name)).toBeDefined());
  await opened(`t${newest}`);
  const replicas = new ReplicaSet({ host, registry });
  return { host, registry, births, hurried, wakes, next, handlers, opened, replicas };
}

test('a server with few replicas opens all before it listens, and attracts no leader meanwhile', async () => {
  const { registry, births } = await restarted(eagerReplicasMax);
  expect(registry.userTenants).toHaveLength(eagerReplicasMax);
  expect(births.get('t0').priority).toBeGreaterThan(unfitPriority);
});

test('without descriptors for all, it listens before it has opened even a few', async () => {
  const resources = { descriptors: { used: 60, limit: 256 }, memory: { used: 0, limit: 1 } };
  const { births } = await restarted(eagerReplicasMax, [], undefined, { budget: { resources } });
  expect([...births.keys()]).toEqual(['t40']);
});

test('with many, it opens them in the background: those that were in use, then those that it should lead', async () => {
  const { host, registry, births, hurried } = await restarted(undefined, [], n => n % 3);
  expect([...births.keys()]).toEqual(['t40']);
  while (registry.userTenants.length <= eagerReplicasMax) {
    host.clock.advance(10);
    await turn();
  }
  expect([...births.keys()].slice(0, 6)).toEqual(['t40', 't0', 't1', 't2', 't3', 't6']);
  expect(hurried.size).toBe(0);
});

test('a login, a probe, an operation and another site each open and hurry their tenant', async () => {
  const { host, registry, replicas, births, hurried, opened } = await restarted();
  const sql = sqlDirectory({ host, registry, replicas, control: { node: {} } });
  await sql.wake('t1');
  expect(registry.find('t1')).toBeDefined();
  expect(() => sql.find('t2')).toThrow(expect.objectContaining({ code: 'OBS_SERVER_TENANT_CLOSED' }));
  expect(() => registry.get('t3')).toThrow(expect.objectContaining({ code: 'OBS_SERVER_TENANT_BUSY' }));
  replicas.want(firstId + 4);
  peerDirectory({ registry }).want('t5', { incarnation: null });
  await Promise.all(['t2', 't3', 't4', 't5'].map(opened));
  await turn();
  expect([...hurried].map(String).sort()).toEqual(['t1', 't2', 't3', 't4', 't5']);
  expect(births.size).toBe(6);
});

test("a load balancer's probe opens and hurries its tenant, because no client can reach it before", async () => {
  const { registry, hurried, opened } = await restarted();
  expect(servingRole(registry, 't1')).toBeNull();
  await opened('t1');
  await turn();
  expect([...hurried]).toEqual(['t1']);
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

test.for([
  ['have never been cold', undefined],
  ['have woken since their cold marks', { number: 1, proposalId: 1, snapshot: '{}', fingerprint: 1 }],
])(
  'of tenants that %s, a saturated server holds back none that is protected or was in use',
  async ([, mark]) => {
    const roles = [{ id: firstId + 30, role: 'PRIMARY', switchoverStatus: 'NORMAL', isProtected: true }];
    const { host, registry, births } = await restarted(undefined, roles, undefined, {}, n =>
      n === newest ? undefined : mark,
    );
    host.load.wasSaturated = true;
    if (mark) for (let n = eagerReplicasMax; n >= 0; n -= 1) registry.want(`t${n}`, 'owed');
    const urgent = ['t0', 't1', 't2', 't30', 't40'];
    await until(() => {
      if (!mark) host.clock.advance(20);
      expect([...births.keys()]).toEqual(expect.arrayContaining(urgent));
    });
    expect(births.size).toBeLessThanOrEqual(urgent.length + 1);
  },
);

test('a calm server opens no crowd of idle tenants while restart checks queue for the other site', async () => {
  const { host, registry, births, opened } = await restarted();
  const response = Promise.withResolvers();
  const logins = Array.from({ length: 10 }, () => host.checkLogins.run('oslo', () => response.promise));
  for (let n = 10; n < 30; n += 1) registry.want(`t${n}`, 'owed');
  registry.want('t50', 'client');
  await opened('t50');
  expect([...births.keys()]).toEqual(['t40', 't10', 't50']);
  response.resolve();
  await Promise.all(logins);
  host.clock.advance(openTurnMsMax);
  await opened('t29');
});

test('a calm server opens no crowd of idle tenants while the other site reports that it is behind', async () => {
  const { host, registry, births, opened } = await restarted();
  host.sysDelays.noteReport();
  for (let n = 10; n < 30; n += 1) registry.want(`t${n}`, 'owed');
  registry.want('t50', 'client');
  await opened('t50');
  expect([...births.keys()]).toEqual(['t40', 't10', 't50']);
  host.clock.advance(3 * strainedOpenGapMs);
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

test('clients do not wait behind other servers, whose newest and oldest requests take turns, and the background yields to both', async () => {
  const clock = new ManualClock();
  const begun = [];
  const queue = new OpenQueue({
    backlog: () => null,
    clock,
    isStrained: () => false,
    isBusy: () => false,
    open: id => new Promise(() => begun.push(id)),
    wakeEnded: endless,
  });
  const ids = Array.from({ length: 100 }, (_, n) => n);
  for (const id of ids) queue.add(id);
  for (const id of ids.slice(0, 20)) queue.want(id, 'owed');
  for (const id of [30, 31, 32, 33, 34, 32]) queue.want(id, 'peer');
  queue.want(50, 'client');
  queue.openInBackground([99]);
  expect(begun.splice(0)).toEqual([...ids.slice(0, openingsAtOnce.peer), 50]);
  clock.advance(openTurnMsMax);
  await turn();
  expect(begun).toEqual([32, 30, 34, 31]);
});

test.for(['calm', 'busy'] as const)('a %s server adds wakes one at a time, up to the maximum', state => {
  const [clock, begun] = [new ManualClock(), []];
  const open = async id => void begun.push(id);
  const queue = new OpenQueue({
    backlog: () => null,
    clock,
    isStrained: () => false,
    isBusy: () => state === 'busy',
    open,
    wakeEnded: endless,
  });
  for (let id = 0; id < 2 * clientWakesMax; id += 1) {
    queue.add(id);
    queue.want(id, 'client');
  }
  clock.advance(extraWakeMs[state] - 1);
  expect(begun).toHaveLength(clientWakesMin);
  clock.advance(1);
  expect(begun).toHaveLength(clientWakesMin + 1);
  for (let n = 0; n < clientWakesMax; n += 1) clock.advance(extraWakeMs[state]);
  expect(begun).toHaveLength(clientWakesMax);
});

test.for(['owed', 'background'])('a strained server opens only a trickle of %s replicas', async lane => {
  const [clock, begun, idle] = [new ManualClock(), [], [0, 1, 2, 3]];
  let isStrained = true;
  const queue = new OpenQueue({
    backlog: () => null,
    clock,
    isBusy: () => true,
    isStrained: () => isStrained,
    open: async id => void begun.push(id),
    wakeEnded: endless,
  });
  const begunWithin = async ms => {
    for (let passed = 0; passed < ms; passed += 100) await turn().then(() => clock.advance(100));
    return begun.splice(0);
  };
  for (const id of [...idle, 8, 9]) queue.add(id);
  if (lane === 'owed') for (const id of idle) queue.want(id, 'owed');
  else queue.openInBackground(idle);
  queue.want(8, 'peer');
  queue.want(9, 'client');
  expect(await begunWithin(strainedOpenGapMs / 2)).toEqual([0, 8, 9]);
  expect(await begunWithin(strainedOpenGapMs)).toEqual([1]);
  isStrained = false;
  expect(await begunWithin(strainedOpenGapMs / 4)).toEqual([2, 3]);
});

test.for([
  ['sys', slowSysOpenGapMs],
  ['other site', strainedOpenGapMs],
])('a backlog (%s) allows one open in %i ms, and hurried replicas get each', async ([backlog, gapMs]) => {
  const [clock, begun] = [new ManualClock(), []];
  const open = async id => void begun.push(id);
  const queue = new OpenQueue({
    clock,
    isBusy: () => false,
    isStrained: () => false,
    backlog: () => backlog,
    open,
    wakeEnded: endless,
  });
  for (const id of [0, 1, 2, 3, 4]) queue.add(id);
  queue.openInBackground([0, 1]);
  queue.want(2, 'owed');
  queue.hurry(3);
  queue.hurry(4);
  for (let passed = 0; passed < 2.5 * gapMs; passed += 100) await turn().then(() => clock.advance(100));
  expect(begun).toEqual([0, 3, 4]);
});

test('guests take no slot of a client, and wake one at a time while clients do', async () => {
  const [begun, ends] = [[], new Map()];
  const queue = new OpenQueue({
    backlog: () => null,
    clock: new ManualClock(),
    isStrained: () => false,
    isBusy: () => true,
    open: async id => void begun.push(id),
    wakeEnded: id => new Promise(resolve => ends.set(id, resolve)),
  });
  for (let id = 0; id < 20; id += 1) {
    queue.add(id);
    queue.want(id, 'guest');
  }
  queue.want(19, 'client');
  expect(begun.splice(0)).toEqual([0, 1, 2, 3, 19]);
  for (const id of [0, 1, 2, 3]) ends.get(id)();
  await turn();
  expect(begun.splice(0)).toEqual([4]);
  ends.get(19)();
  await turn();
  expect(begun).toEqual([5, 6, 7]);
});

/** Fills every slot with a wake that stays in the given state, and queues `t60` behind them. */
async function stuck(state) {
  const server = await restarted();
  const { host, registry, next } = server;
  Object.assign(next, state);
  for (let n = 0; n < clientWakesMax; n += 1) {
    const awake = registry.whenAwake(`t${n}`);
    host.clock.advance(n < clientWakesMin ? 0 : extraWakeMs.calm);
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

test.for(['the server calms down', 'its time is up'])(
  'a leader that takes its role on a busy server keeps its slot until %s',
  async until => {
    const { host, registry, wakes, opened, pass } = await stuck({ leader: 'a', leads: true });
    host.load.isBusy = true;
    await pass(3 * wakeStageMs);
    expect(registry.replica('t60').kind).toBe('dormant');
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

test('the background pauses for longer when opens take longer', async () => {
  const clock = new ManualClock();
  const begunAt = [];
  const open = async tookMs => {
    begunAt.push(clock.now());
    await sleep(clock, tookMs);
  };
  const queue = new OpenQueue({
    backlog: () => null,
    clock,
    isStrained: () => false,
    isBusy: () => false,
    open,
    wakeEnded: endless,
  });
  for (const id of [10, 100, 1]) queue.add(id);
  queue.openInBackground([10, 100, 1]);
  while (begunAt.length < 3) {
    await turn();
    clock.advance(10);
  }
  expect([begunAt[1] - begunAt[0], begunAt[2] - begunAt[1]]).toEqual([30, 300]);
});

test('a term of the sys tenant can end while its server is still opening replicas', async () => {
  const tables = { close: vi.fn() };
  vi.spyOn(SysTables, 'open').mockResolvedValue(tables);
  const open = vi.spyOn(TenantReplica, 'open').mockResolvedValue({});
  const rootService = vi.fn();
  const work = parts => parts.replicasOpened().then(rootService);
  const replicasOpened = new Promise(() => {});
  await SysTenant.open({ host: { onFatal: expect.unreachable }, createUsers: vi.fn(), replicasOpened, work });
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
