/** The planner and the executor of a site's role change, under an authority that the test plays. */
import { setImmediate as turn } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { admitWaitMs } from '../../../../src/base/limits.ts';
import { SiteChange } from '../../../../src/ops/role-change/site-change.ts';
import { namesOf, planSiteChange, planWarmFirst } from '../../../../src/ops/role-change/site-plan.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

const done = { state: 'done', detail: '' };
const candidate = (name, lastWrite = 0, group = null) => ({ name, lastWrite, group });
const standby = (tenant, scn = 0, peer = 'a') => ({ row: { tenant }, record: { peer, end: { scn } } });
const coldNames = count => Array.from({ length: count }, (_, index) => `t${index}`);

/** Starts a change. A tenant or a page (by its size) in `held` does not end until the test releases it. */
function start({
  warm = [],
  cold = [],
  kind = 'revocation',
  parallel = 2,
  held = [],
  readCold,
  ...authority
}) {
  const [clock, steps] = [new ManualClock(), []];
  const gates = new Map(held.map(step => [step, Promise.withResolvers()]));
  const take = async step => {
    steps.push(step);
    await gates.get(step)?.promise;
  };
  const changeGroup = vi.fn(async () => ({ members: [] }));
  const change = new SiteChange(
    { clock, changeGroup, promotions: null },
    {
      parallel,
      async changeTenant(name, group) {
        await take(name);
        await group?.change(name, 'failover');
        return done;
      },
      async changePage({ standbys, isLast }) {
        await take(standbys.length);
        if (isLast) steps.push('publish');
        // t1 has woken by the time of its order.
        return new Map(standbys.flatMap(({ row }) => (row.tenant === 't1' ? [] : [[row.tenant, done]])));
      },
      ...authority,
    },
  );
  const standbys = cold.map(name => standby(name));
  const all = [...warm, ...cold.map(name => candidate(name))];
  const outcomes = change.run(
    readCold
      ? planWarmFirst(all, name => cold.includes(name), readCold, kind)
      : planSiteChange(all, standbys, kind),
  );
  return { change, clock, steps, outcomes, changeGroup, release: step => gates.get(step).resolve() };
}

test.for([
  ['command', [['b'], ['m2', 'm1'], ['a'], ['y', 'x'], ['z']]],
  ['revocation', [['b'], ['m2', 'm1'], ['a'], ['y', 'z', 'x']]],
])('the plan of a %s has each tenant once, with the latest writes first', ([kind, expected]) => {
  const warm = [candidate('a', 2), candidate('b', 9), candidate('m1', 1, 'b'), candidate('m2', 5, 'b')];
  const cold = [standby('x', 1), standby('y', 3), standby('z', 2, 'c'), standby('m1'), standby('unselected')];
  const plan = planSiteChange([...warm, ...['x', 'y', 'z'].map(name => candidate(name))], cold, kind);
  expect(plan.map(namesOf)).toEqual(expected);
});

test('a tenant is promoted once: with its page, or alone if it is demanded earlier or has woken', async () => {
  const { change, steps, outcomes, release } = start({ cold: coldNames(1_000), held: [500] });
  await turn();
  expect(change.startEarly('t2')).toBeNull();
  await change.startEarly('t999');
  expect([change.startEarly('t999'), change.startEarly('unplanned')]).toEqual([null, null]);
  release(500);
  expect((await outcomes).size).toBe(1_000);
  expect(steps.filter(step => step !== 't1')).toEqual([500, 't999', 499, 'publish']);
  expect(steps.filter(step => step === 't1')).toHaveLength(1);
});

test.for(['command', 'revocation'])('the page of a %s waits for a tenant in use', async kind => {
  const { steps, release } = start({ warm: [candidate('w')], cold: coldNames(3), kind, held: ['w'] });
  await turn();
  expect(steps).toEqual(['w']);
  release('w');
  await turn();
  expect(steps).toEqual(['w', 3, 'publish', 't1']);
});

test('a tenant that hangs delays only the first page, and not for ever', async () => {
  const { change, clock, steps } = start({ warm: [candidate('w')], cold: coldNames(1_000), held: ['w'] });
  await turn();
  await change.startEarly('t2');
  expect(steps).toEqual(['w', 't2']);
  clock.advance(admitWaitMs);
  await turn();
  expect(steps.filter(step => step !== 't1')).toEqual(['w', 't2', 499, 500, 'publish']);
});

test('nor do tenants that hang in all the slots', async () => {
  const { clock, steps } = start({
    warm: [candidate('w')],
    cold: coldNames(1_000),
    held: ['w'],
    parallel: 1,
  });
  await turn();
  expect(steps).toEqual(['w']);
  clock.advance(admitWaitMs);
  await turn();
  expect(steps).toEqual(['w', 500, 500, 'publish']);
});

test("a command's page does not delay one of its own tenants that a client asks for", async () => {
  const { change, steps, outcomes, release } = start({ cold: coldNames(600), kind: 'command', held: [600] });
  await turn();
  await change.startEarly('t7');
  expect(steps).toEqual([600, 't7']);
  release(600);
  expect((await outcomes).size).toBe(600);
  expect(steps.slice(2)).toEqual(['publish', 't1']);
});

test('the cold standbys are read after the warm tenants, and a client need not wait for that', async () => {
  const read = Promise.withResolvers();
  const readCold = vi.fn(() => read.promise);
  const terms = { warm: [candidate('w')], cold: coldNames(5), readCold, held: ['w'] };
  const { change, steps, outcomes, release } = start(terms);
  await turn();
  expect(readCold).not.toHaveBeenCalled();
  release('w');
  await turn();
  await change.startEarly('t2');
  // t4 has woken meanwhile.
  read.resolve(coldNames(4).map(name => standby(name)));
  expect((await outcomes).size).toBe(6);
  expect(steps).toEqual(['w', 't2', 't4', 3, 'publish', 't1']);
});

test('if the cold standbys cannot be read, the change fails after the running promotions', async () => {
  const read = Promise.withResolvers();
  const { change, outcomes, release } = start({
    cold: coldNames(2),
    readCold: () => read.promise,
    held: ['t0'],
  });
  const failure = vi.fn();
  outcomes.catch(failure);
  await turn();
  void change.startEarly('t0');
  read.reject(new ObError('OBS_LOG_LEASE_LOST', { stream: 1 }));
  await turn();
  expect([change.startEarly('t1'), failure.mock.calls]).toEqual([null, []]);
  release('t0');
  await expect(outcomes).rejects.toMatchObject({ code: 'OBS_LOG_LEASE_LOST' });
});

/** Starts a change in which clients ask for `a` and `b` while `first` has the only slot. */
async function startWithDemand() {
  const warm = ['first', 'a', 'idle', 'b', 'late'].map((name, index) => candidate(name, -index));
  const run = start({ warm, parallel: 1, held: ['first', 'a', 'b', 'late'] });
  await turn();
  for (const name of ['a', 'b']) run.change.putFirst(name);
  void run.change.startEarly('b');
  run.release('first');
  await turn();
  expect(run.steps).toEqual(['first', 'b', 'a']);
  run.release('a');
  await turn();
  expect(run.steps).toEqual(['first', 'b', 'a']);
  return run;
}

test('an idle tenant waits for those that clients have asked for, but not for later ones', async () => {
  const { change, steps, release } = await startWithDemand();
  change.putFirst('late');
  release('b');
  await turn();
  expect(steps.slice(3)).toEqual(['idle', 'late']);
});

test('an idle tenant gives up on a demanded one that hangs', async () => {
  const { clock, steps } = await startWithDemand();
  clock.advance(admitWaitMs);
  await turn();
  expect(steps.slice(3)).toEqual(['idle', 'late']);
});

test('a group changes once, in one turn, and a demand for a member starts all of it', async () => {
  const warm = [candidate('w', 9), candidate('m1', 0, 'g'), candidate('m2', 0, 'g'), candidate('last')];
  const { change, steps, outcomes, changeGroup, release } = start({ warm, parallel: 1, held: ['w'] });
  await turn();
  await change.startEarly('m2');
  expect(steps).toEqual(['w', 'm1', 'm2']);
  release('w');
  await outcomes;
  expect(steps).toEqual(['w', 'm1', 'm2', 'last']);
  expect(changeGroup).toHaveBeenCalledOnce();
});

test('the failure of a page is that of its tenants, except one that it has woken', async () => {
  const changePage = async (_page, turns) => {
    turns.adopt('t0', Promise.resolve(done));
    throw new ObError('OBS_LOG_LEASE_LOST', { stream: 1 });
  };
  const outcomes = await start({ cold: coldNames(2), changePage }).outcomes;
  expect(Object.fromEntries(outcomes)).toMatchObject({
    t0: done,
    t1: { state: 'failed', error: { code: 'OBS_LOG_LEASE_LOST' } },
  });
});

test('a tenant that the authority leaves has its outcome from the next plan', async () => {
  const changeTenant = vi.fn(async () => done).mockResolvedValueOnce(null);
  const { change, outcomes } = start({ warm: [candidate('a'), candidate('b')], changeTenant });
  expect([...(await outcomes).keys()]).toEqual(['b']);
  expect([...(await change.run([{ kind: 'tenant', name: 'a' }])).keys()]).toEqual(['b', 'a']);
});

test('an uncatalogued error is thrown after the other tenants have had their turn', async () => {
  const changeTenant = vi.fn(async () => done).mockRejectedValueOnce(new Error('a bug'));
  const { outcomes } = start({ warm: [candidate('a'), candidate('b')], parallel: 1, changeTenant });
  await expect(outcomes).rejects.toThrow('a bug');
  expect(changeTenant).toHaveBeenCalledTimes(2);
});

/** Switches tenants over. `msOf` gives each one's time by its place, and `rate` its speed by how many run. */
async function switchOver(count, msOf, { rate = _running => 1, result = done } = {}) {
  const running = new Map();
  const { clock, outcomes } = start({
    warm: coldNames(count).map((name, index) => candidate(name, -index)),
    kind: 'command',
    parallel: 6,
    pausesClients: true,
    changeTenant: name =>
      new Promise(end => void running.set(name, { leftMs: msOf(Number(name.slice(1))), end })),
  });
  let [together, totalMs] = [0, 0];
  for (await turn(); running.size > 0; await turn()) {
    together = Math.max(together, running.size);
    clock.advance(50);
    totalMs += 50;
    const stepMs = 50 * rate(running.size);
    for (const [name, each] of running) {
      each.leftMs -= stepMs;
      if (each.leftMs > 0) continue;
      running.delete(name);
      each.end(result);
    }
  }
  const times = [...(await outcomes).values()].map(each => each.ms);
  expect(times).toHaveLength(count);
  return { together, totalMs, longestMs: Math.max(...times), order: [...(await outcomes).keys()] };
}

test('switchovers that share a processor run at most two at a time', async () => {
  const run = await switchOver(50, index => (index === 0 ? 1_200 : 450), { rate: running => 1 / running });
  expect(run).toMatchObject({ together: 2, longestMs: 1_200 });
});

test.for([100, 900, 5_000])('switchovers that wait %i ms for the network fill all the slots', async ms => {
  expect(await switchOver(30, () => ms)).toMatchObject({ together: 6, longestMs: ms });
});

test('a first switchover that hangs does not hold the others up', async () => {
  expect((await switchOver(30, index => (index === 0 ? 10_000 : 100))).order.at(-1)).toBe('t0');
});

test('one unusually quick switchover does not make the others run in turn', async () => {
  expect(await switchOver(30, index => (index === 0 ? 300 : 900))).toMatchObject({ together: 6 });
});

test.for([
  ['take different times', index => (index % 3 === 0 ? 400 : 1_500), done],
  ['end incomplete', () => 1_000, { state: 'incomplete', detail: '' }],
])('200 switchovers that %s fit into the minute of a stop', async ([, msOf, result]) => {
  expect((await switchOver(200, msOf, { result })).totalMs).toBeLessThan(50_000);
});
