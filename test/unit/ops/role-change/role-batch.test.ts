import { expect, test, vi } from 'vitest';
import { siteInputs } from '../../../../src/api/site/site-types.ts';
import { ObError } from '../../../../src/base/errors.ts';
import { RoleBatch } from '../../../../src/ops/role-change/role-batch.ts';
import { SharedProbe } from '../../../../src/replica/leader/shared-probe.ts';
import { tenantInfo } from '../../../support/tenant-info.ts';

function site(names, isSilent = false) {
  const tenants = new Map(
    names.map(name => [name, tenantInfo({ name, role: 'STANDBY', standby: { source: 'SERVICE=a:1' } })]),
  );
  const errors = new Map();
  const promote = vi.fn(async name => {
    if (errors.has(name)) throw errors.get(name);
    tenants.set(name, { ...tenants.get(name), role: 'PRIMARY', roleEpoch: 2 });
    return { steps: [], newEpoch: 2, certificate: null, damage: tenants.get(name).damage };
  });
  const store = {
    state: { journal: null },
    roles: async () => new Map(),
    undoneAt: async () => 0,
    async update(change) {
      this.state = { ...this.state, ...change(this.state) };
    },
  };
  const operations = {
    tenants: async () => [...tenants.values()],
    tenant: async name => tenants.get(name),
    lossCertificate: async () => null,
    switchover: promote,
    activateStandby: promote,
    resume: async () => [],
    rollback: tenant => Promise.reject(new ObError('OBS_ROLE_NOTHING_TO_DO', { tenant })),
  };
  const isSourceSilent = vi.fn(async () => (isSilent ? new ObError('OBS_PEER_UNREACHABLE') : null));
  let now = 0;
  const after = (ms, callback) => {
    const immediate = setImmediate(() => {
      now += ms;
      callback();
    });
    return { cancel: () => clearImmediate(immediate) };
  };
  const clock = { now: () => now, wall: () => 7, after };
  const changeGroup = vi.fn();
  const sourceOf = async () => ({ addresses: 'a:1', probe: isSourceSilent });
  const batch = new RoleBatch({
    store,
    operations,
    sourceOf,
    changeGroup,
    tenants: () => operations.tenants(),
    promotions: { run: (_failover, work) => work() },
    clock,
  });
  const run = async (kind, more = {}) =>
    (await batch.run(siteInputs.roleChange.parse({ kind, ...more }), () => {})).map(({ state }) => state);
  return { tenants, operations, errors, promote, store, isSourceSilent, clock, changeGroup, run, batch };
}

const interruption = new ObError('OBS_CLUSTER_OUTCOME_UNKNOWN');

test('resume finishes interrupted tenants with the original guards, but not refused ones or those that changed since', async () => {
  const { tenants, errors, promote, store, run } = site(['a', 'b', 'c', 'd']);
  errors.set('b', interruption).set('c', interruption).set('d', new ObError('OBS_ROLE_LAG_EXCEEDED'));
  expect(await run('failover', { maxLagMs: 5 })).toEqual(['done', 'failed', 'failed', 'failed']);
  errors.clear();
  tenants.set('c', { ...tenants.get('c'), roleEpoch: 3 });
  expect(await run('resume')).toEqual(['skipped', 'done', 'incomplete', 'skipped']);
  expect(promote).toHaveBeenLastCalledWith('b', expect.objectContaining({ maxLagMs: 5 }));
  expect(store.state.journal).toBeNull();
});

test.for([
  [0, { force: true }, { overrides: ['archive', 'unapplied'], maxLagMs: null }],
  [1, { overrides: ['primary', 'archive'] }, { overrides: ['archive'], maxLagMs: 5 }],
  [11, { force: true }, { overrides: [], maxLagMs: 5 }],
  [-11, { overrides: ['archive'] }, { overrides: [], maxLagMs: 5 }],
])('a resume %i minutes after a failover with %j probes the primary', async ([minutes, given, expected]) => {
  const { errors, promote, clock, run } = site(['a']);
  errors.set('a', interruption);
  await run('failover', { ...given, maxLagMs: 5 });
  errors.clear();
  clock.wall = () => minutes * 60e6;
  await run('resume');
  expect(promote).toHaveBeenLastCalledWith('a', expect.objectContaining({ ...expected, force: false }));
});

test('a tenant whose switchover ended by itself no longer counts as interrupted', async () => {
  const { tenants, errors, store, run, batch } = site(['a', 'b']);
  errors.set('a', interruption).set('b', interruption);
  await run('switchover');
  tenants.set('a', { ...tenants.get('a'), role: 'PRIMARY', roleEpoch: 2 });
  expect(await batch.interrupted()).toEqual({ kind: 'switchover', tenants: 1 });
  tenants.set('b', { ...tenants.get('b'), roleEpoch: 2 });
  expect(await batch.interrupted()).toBeNull();
  expect(store.state.journal).toBeNull();
});

test('resume names a standby whose epoch was unknown to the command, and does not promote it', async () => {
  const { tenants, errors, run } = site(['a']);
  const standby = tenants.get('a');
  tenants.set('a', { ...standby, roleEpoch: 0 });
  errors.set('a', new ObError('OBS_CLUSTER_NO_LEADER'));
  await run('failover');
  errors.clear();
  tenants.set('a', standby);
  expect(await run('resume')).toEqual(['incomplete']);
  expect(tenants.get('a').role).toBe('STANDBY');
});

test('resume names a customer who signed up at the old site after the switchover had begun', async () => {
  const { tenants, errors, run } = site(['a']);
  const standby = tenants.get('a');
  errors.set('a', interruption);
  await run('switchover', { pattern: 'a*' });
  errors.clear();
  for (const name of ['acme', 'other']) tenants.set(name, { ...standby, name, createTime: 8 });
  expect(await run('resume')).toEqual(['done', 'incomplete', 'skipped']);
});

test('rollback cancels the tenants that had not started', async () => {
  const { errors, run } = site(['a', 'b']);
  errors.set('b', interruption);
  await run('switchover');
  errors.clear();
  expect(await run('rollback')).toEqual(['skipped', 'done']);
  expect(await run('resume')).toEqual(['skipped', 'skipped']);
});

test.each(['failover', 'switchover', 'resume'])(
  '%s does not report a damaged new primary as done',
  async kind => {
    const { tenants, operations, run } = site(['a', 'b']);
    operations.resume = async () => [{ step: 'F6', state: 'done' }];
    tenants.set('a', { ...tenants.get('a'), damage: { code: 'OBS_TENANT_PAGE_DAMAGED' } });
    expect(await run(kind)).toEqual(['incomplete', 'done']);
  },
);

test.each(['failover', 'switchover'])(
  '%s begins with the tenants that were written last, and reports by name',
  async kind => {
    const { tenants, errors, promote, run } = site(['a', 'b', 'c']);
    for (const [name, endScn] of Object.entries({ a: 1, b: 3, c: 2 }))
      tenants.set(name, { ...tenants.get(name), log: { endScn } });
    errors.set('a', interruption);
    expect(await run(kind, { parallel: 1 })).toEqual(['failed', 'done', 'done']);
    expect(promote.mock.calls.map(([name]) => name)).toEqual(['b', 'c', 'a']);
  },
);

test('a dead site is probed once', async () => {
  const { isSourceSilent, promote, run } = site(['a', 'b', 'c'], true);
  await run('failover', { parallel: 1 });
  expect(isSourceSilent).toHaveBeenCalledOnce();
  expect(promote).toHaveBeenLastCalledWith(
    'c',
    expect.objectContaining({ silent: { addresses: 'a:1', since: 7 } }),
  );
});

test('a second operator is refused, but may see a plan', async () => {
  const { run } = site(['a']);
  const first = run('switchover');
  const [second, plan] = [run('failover'), run('resume', { planOnly: true })];
  await expect(second).rejects.toMatchObject({ code: 'OBS_SITE_BUSY' });
  expect(await plan).toHaveLength(1);
  expect(await first).toEqual(['done']);
});

test('a shared probe covers only its own addresses and command, and ends when a site logs in', async () => {
  let wall = 0;
  const probe = new SharedProbe({ wall: () => wall }, () => null);
  wall = 5e6;
  const silent = { addresses: 'a:1;a:2', since: wall };
  await probe.during(silent, async () => {
    expect(['a:2', 'a:1;c:1'].map(address => probe.foundSilent(address))).toEqual([true, false]);
  });
  expect(probe.foundSilent('a:1')).toBe(false);
  probe.noteLogin();
  wall = 9e6;
  expect(await probe.during(silent, async () => probe.foundSilent('a:1'))).toBe(false);
});

test('a shared probe does not cover a tenant that has heard from its source since', async () => {
  let heardAt = 4e6;
  const probe = new SharedProbe({ wall: () => 0 }, () => heardAt);
  await probe.during({ addresses: 'a:1', since: 5e6 }, async () => {
    expect(probe.foundSilent('a:1')).toBe(true);
    heardAt = 6e6;
    expect(probe.foundSilent('a:1')).toBe(false);
  });
});

test('dormant tenants are woken first, so that only standbys are promoted and their dead site is probed once', async () => {
  const { tenants, operations, promote, isSourceSilent, run } = site(['a', 'b', 'c', 'd'], true);
  tenants.set('b', { ...tenants.get('b'), role: 'PRIMARY', standby: null });
  tenants.set('c', { ...tenants.get('c'), standby: { source: null }, recoveryUntilScn: 5 });
  const awake = new Map(tenants);
  for (const name of awake.keys())
    tenants.set(
      name,
      tenantInfo({ name, role: 'STANDBY', roleEpoch: 0, standby: null, dormant: 'unopened' }),
    );
  operations.lossCertificate = async name => void tenants.set(name, awake.get(name));
  expect(await run('failover', { force: true })).toEqual(['done', 'skipped', 'skipped', 'done']);
  expect(promote.mock.calls.map(([name, { silent }]) => [name, silent.addresses])).toEqual([
    ['a', 'a:1'],
    ['d', 'a:1'],
  ]);
  expect(isSourceSilent).toHaveBeenCalledOnce();
});

test('resume promotes a standby that was dormant, unless it was primary then or its epoch has changed', async () => {
  const { tenants, operations, store, promote, run } = site(['a', 'b', 'c']);
  const awake = new Map(tenants);
  const stored = { role: 'STANDBY', switchoverStatus: 'NORMAL', roleEpoch: 1 };
  store.roles = async () => new Map([stored, stored, { ...stored, role: 'PRIMARY' }].entries());
  for (const [tenantId, name] of ['a', 'b', 'c'].entries())
    tenants.set(name, tenantInfo({ tenantId, name, role: 'STANDBY', roleEpoch: 0, dormant: 'unopened' }));
  operations.lossCertificate = () => Promise.reject(new ObError('OBS_CLUSTER_NO_LEADER'));
  expect(await run('failover')).toEqual(['failed', 'failed', 'failed']);
  awake.set('b', { ...awake.get('b'), roleEpoch: 3 });
  operations.lossCertificate = async name => void tenants.set(name, awake.get(name));
  expect(await run('resume')).toEqual(['done', 'incomplete', 'skipped']);
  expect(promote.mock.calls.map(([name]) => name)).toEqual(['a']);
});

test('a later attempt of a command keeps its overrides, and reports the tenants that it promoted before', async () => {
  const { errors, promote, store, batch } = site(['a', 'b']);
  const command = {
    ...siteInputs.roleChange.parse({ kind: 'failover', overrides: ['primary'] }),
    commandId: 'one',
  };
  errors.set('b', interruption);
  const { update } = store;
  vi.spyOn(store, 'update').mockImplementationOnce(update).mockRejectedValueOnce(interruption);
  await expect(batch.run(command, () => {})).rejects.toBe(interruption);
  errors.clear();

  const again = { ...command, isResent: true };
  batch.mustAccept(again);
  expect(await batch.run(again, () => {})).toMatchObject([
    { state: 'done', detail: expect.stringContaining('obstandby failover a --certificate') },
    { state: 'done' },
  ]);
  expect(promote).toHaveBeenLastCalledWith('b', expect.objectContaining({ overrides: ['primary'] }));
  expect(() => batch.mustAccept(again)).toThrow(expect.objectContaining({ code: 'OBS_SITE_NO_MATCH' }));
});

test('a later attempt promotes no standby that has changed since the command began, and names each', async () => {
  const { tenants, promote, store, batch } = site(['a', 'b']);
  const command = { ...siteInputs.roleChange.parse({ kind: 'switchover' }), commandId: 'one' };
  const { incarnation, roleEpoch } = tenants.get('a');
  const entries = [{ name: 'a', incarnation, epoch: roleEpoch }];
  await store.update(() => ({ journal: { request: command, startTime: 7, tenants: entries } }));
  tenants.set('a', { ...tenants.get('a'), roleEpoch: roleEpoch + 1 });
  expect(await batch.run({ ...command, isResent: true }, () => {})).toMatchObject([
    { state: 'incomplete', detail: expect.stringContaining('run obstandby switchover a') },
    { state: 'incomplete', detail: expect.stringContaining('run obstandby switchover b') },
  ]);
  expect(promote).not.toHaveBeenCalled();
});

test('a former root service finishes a command that nobody will send again', async () => {
  const { run, batch } = site(['a']);
  batch.stop();
  const command = { ...siteInputs.roleChange.parse({ kind: 'failover' }), commandId: 'one' };
  await expect(batch.run(command, () => {})).rejects.toMatchObject({ code: 'OBS_CLUSTER_NOT_LEADER' });
  expect(await run('failover')).toEqual(['done']);
});

test('a standby that its wake promotes during a failover counts as done', async () => {
  const { tenants, operations, store, run } = site(['a']);
  const standby = tenants.get('a');
  tenants.set('a', { ...standby, roleEpoch: 0 });
  store.roles = async () => new Map([[standby.tenantId, standby]]);
  operations.lossCertificate = async () =>
    void tenants.set('a', { ...standby, role: 'PRIMARY', roleEpoch: 2 });
  expect(await run('failover')).toEqual(['done']);
});

/** The site has one standby, `a`, which the journal of a switchover lists with this epoch. */
async function resentSwitchover(epoch) {
  const world = site(['a']);
  const request = { ...siteInputs.roleChange.parse({ kind: 'switchover' }), commandId: 'one' };
  const entries = [{ name: 'a', incarnation: world.tenants.get('a').incarnation, epoch }];
  await world.store.update(() => ({ journal: { request, startTime: 7, tenants: entries } }));
  return { ...world, resend: () => world.batch.run({ ...request, isResent: true }, () => {}) };
}

test.for([
  ['PRIMARY', 1],
  ['STANDBY', 0],
])('a later attempt does not trust a leaderless %s whose journalled epoch is %i', async ([role, epoch]) => {
  const { tenants, promote, resend } = await resentSwitchover(epoch);
  tenants.set('a', { ...tenants.get('a'), role, roleEpoch: 0 });
  expect(await resend()).toMatchObject([
    { state: 'incomplete', detail: expect.stringContaining('no leader') },
  ]);
  expect(promote).not.toHaveBeenCalled();
});

test('a former root service stops waiting to change a tenant whose change is still running', async () => {
  const { operations, batch, promote, resend } = await resentSwitchover(1);
  operations.resume = vi
    .fn(async () => [])
    .mockImplementationOnce(async tenant => {
      batch.stop();
      throw new ObError('OBS_ROLE_OPERATION_RUNNING', { tenant });
    });
  await expect(resend()).rejects.toMatchObject({ code: 'OBS_CLUSTER_NOT_LEADER' });
  expect(promote).not.toHaveBeenCalled();
});

test('a later attempt waits for the change of a group that is still running', async () => {
  const { tenants, store, changeGroup, promote, resend } = await resentSwitchover(1);
  store.roles = async () => new Map([[tenants.get('a').tenantId, { groupName: 'shop' }]]);
  const running = new ObError('OBS_ROLE_OPERATION_RUNNING', { tenant: 'a' });
  changeGroup
    .mockRejectedValueOnce(running)
    .mockResolvedValueOnce({ members: [{ tenant: 'a', steps: [], error: running.toJSON() }] })
    .mockImplementationOnce(async () => ({ members: [{ tenant: 'a', ...(await promote('a')) }] }));
  expect(await resend()).toMatchObject([{ state: 'done' }]);
});

test.for([
  ['is fenced', { role: 'STANDBY', fenced: true }],
  ['waits for its restart check', { writesRefused: 'the restart check waits for site b' }],
  ['has lost its leader', { roleEpoch: 0, settling: true }],
])('a tenant that %s at the end is neither done nor skipped', async ([, state]) => {
  const { tenants, promote, operations, run } = site(['a', 'b']);
  tenants.set('b', { ...tenants.get('b'), role: 'PRIMARY' });
  operations.switchover = async name => {
    const result = await promote(name);
    for (const [each, info] of tenants) tenants.set(each, { ...info, ...state });
    return result;
  };
  expect(await run('switchover')).toEqual(['incomplete', 'incomplete']);
});

test('a primary that is about to serve is awaited', async () => {
  const { tenants, operations, clock, run } = site(['a']);
  const primary = { ...tenants.get('a'), role: 'PRIMARY' };
  const opening = { ...primary, writesRefused: 'the tenant is opening', settling: true };
  operations.tenants = async () => [clock.now() < 3_000 ? opening : primary];
  expect(await run('failover')).toEqual(['skipped']);
});

test('a switchover that was interrupted, and has ended by itself before the command does, is done', async () => {
  const { operations, promote, store, run } = site(['a']);
  operations.switchover = name => promote(name).then(() => Promise.reject(interruption));
  expect(await run('switchover')).toEqual(['done']);
  expect(store.state.journal).toBeNull();
});

test('resume gives its word to a failover that has begun and lacks proof, and to no other', async () => {
  const { tenants, operations, errors, promote, run } = site(['a', 'b']);
  errors.set('a', interruption).set('b', interruption);
  await run('failover');
  const finish = name => {
    tenants.set(name, { ...tenants.get(name), role: 'PRIMARY', roleEpoch: 2 });
    return [{ step: 'F6', state: 'done' }];
  };
  operations.resume = async tenant => {
    if (tenant === 'a') throw new ObError('OBS_ROLE_STOP_UNPROVEN', { tenant, stoppedAt: 'F4' });
    return finish(tenant);
  };
  promote.mockClear().mockImplementation(async name => ({ steps: finish(name), certificate: null }));
  expect(await run('resume', { pattern: 'a' })).toEqual(['failed']);
  expect(await run('resume', { overrides: ['primary'] })).toEqual(['done', 'done']);
  expect(promote.mock.calls).toMatchObject([['a', { overrides: ['primary'], force: false, verify: false }]]);
});

test('a command is idle from its start or its last finished tenant, and a plan does not count', async () => {
  const { promote, clock, run, batch } = site(['a']);
  let now = 0;
  clock.now = () => now;
  const [change, idle] = [promote.getMockImplementation(), []];
  promote.mockImplementationOnce(name => {
    now += 20_000;
    idle.push(batch.idleMs);
    return change(name);
  });
  await run('switchover');
  now += 5;
  await run('switchover', { planOnly: true });
  expect([...idle, batch.idleMs]).toEqual([20_000, 5]);
});
