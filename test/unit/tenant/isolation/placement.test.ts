/** Which worker serves a tenant, when a tenant counts as heavy, and the order within a worker. */
import { expect, test } from 'vitest';
import { FairQueue } from '../../../../src/tenant/isolation/fair-queue.ts';
import { dedicatedMs } from '../../../../src/tenant/isolation/limits.ts';
import { LoadMeter } from '../../../../src/tenant/isolation/load-meter.ts';
import { Placement } from '../../../../src/tenant/isolation/placement.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

/** Six tenants on two workers. A tenant that moves reopens at once. */
function server(extraWorkers = 2) {
  const clock = new ManualClock();
  const running = new Set();
  let started = 0;
  const start = () => {
    const signals = { allowed: false, allowLong: allowed => (signals.allowed = allowed) };
    const worker = {
      id: started++,
      signals,
      started: Promise.resolve(),
      busySinceMs: undefined,
      outgoing: [],
    };
    running.add(worker);
    return worker;
  };
  const placement = new Placement({
    clock,
    workers: 2,
    extraWorkers,
    start,
    stop: one => running.delete(one),
  });
  const tenants = [1, 2, 3, 4, 5, 6].map(handle => {
    const tenant = {
      handle,
      canMove: true,
      async move() {
        if (!tenant.canMove) return false;
        placement.remove(tenant.worker, handle);
        tenant.worker = placement.place(handle, tenant);
        return true;
      },
    };
    tenant.worker = placement.place(handle, tenant);
    return tenant;
  });
  const neighboursOf = tenant => tenants.filter(other => other !== tenant && other.worker === tenant.worker);
  return {
    clock,
    placement,
    running,
    tenants,
    neighboursOf,
    layout: () => tenants.map(one => one.worker.id),
  };
}

const settled = () => new Promise(resolve => setImmediate(resolve));

test('a heavy tenant moves to a new worker, which ends when it is no longer needed', async () => {
  const { clock, layout, placement, running, tenants } = server();
  placement.loaded(tenants[0].worker, { share: 0.5, tenants: 2, busiest: 1, heavy: 1 });
  await settled();
  expect(layout()).toEqual([2, 1, 0, 1, 0, 1]);
  expect(tenants[0].worker.signals.allowed).toBe(true);
  clock.advance(dedicatedMs);
  await tenants[0].move();
  expect(layout()).toEqual([0, 1, 0, 1, 0, 1]);
  expect(running.size).toBe(2);
});

test.each([true, false])('the others leave a tenant that cannot move (it tries: %s)', async tries => {
  const { neighboursOf, placement, tenants } = server();
  tenants[0].canMove = false;
  await placement.isolate(tenants[0], tries);
  expect(tenants[0].worker).toMatchObject({ id: 0, signals: { allowed: true } });
  expect(neighboursOf(tenants[0])).toEqual([]);
});

test('a tenant leaves a neighbour that could not leave, once its own transaction has ended', async () => {
  const { neighboursOf, placement, tenants } = server();
  tenants[2].canMove = false;
  await placement.isolate(tenants[0], false);
  expect(neighboursOf(tenants[0])).toEqual([tenants[2]]);
  await placement.isolate(tenants[0], true);
  expect(neighboursOf(tenants[0])).toEqual([]);
  expect(tenants[2].worker.signals.allowed).toBe(false);
});

test('when no worker may be added, heavy tenants share with each other', async () => {
  const { layout, placement, tenants } = server(1);
  for (const tenant of tenants.slice(0, 2)) await placement.isolate(tenant, true);
  expect(layout()).toEqual([2, 2, 0, 1, 0, 1]);
});

test('every statement may run in the end, and the last shared worker is not given away', async () => {
  const { clock, placement, tenants } = server(1);
  for (const tenant of tenants) {
    await placement.isolate(tenant, false);
    // Otherwise two of them would restart each other's statements for ever.
    expect(tenants.slice(0, tenant.handle).map(({ worker }) => worker.signals.allowed)).not.toContain(false);
  }
  const shared = placement.place(7, undefined);
  expect(shared).toBe(tenants[5].worker);
  clock.advance(dedicatedMs);
  placement.remove(shared, 7);
  expect(shared.signals.allowed).toBe(false);
});

test('a transaction does not wait for a move of its tenant, which may be waiting for that transaction', async () => {
  const { neighboursOf, placement, tenants } = server();
  tenants[0].move = () => new Promise(() => {});
  void placement.isolate(tenants[0], true);
  await placement.isolate(tenants[0], false);
  expect(neighboursOf(tenants[0])).toEqual([]);
});

test('the tenants of a lost worker go to one that runs, while another starts', () => {
  const { placement, running, tenants, neighboursOf } = server();
  const lost = [tenants[0], ...neighboursOf(tenants[0])];
  placement.forget(tenants[0].worker);
  expect(lost.map(tenant => placement.place(tenant.handle, tenant).id)).toEqual([1, 1, 1]);
  expect(running.size).toBe(3);
});

test('without extra workers nothing moves', async () => {
  const { layout, placement, tenants } = server(0);
  await placement.isolate(tenants[0], true);
  expect(layout()).toEqual([0, 1, 0, 1, 0, 1]);
  expect(tenants[0].worker.signals.allowed).toBe(true);
});

test('an overloaded worker gives a tenant to an idle one, and not to a busy one', async () => {
  const { layout, placement, tenants } = server();
  placement.loaded(tenants[0].worker, { share: 0.9, tenants: 3, busiest: 3, heavy: undefined });
  await settled();
  expect(layout()).toEqual([0, 1, 1, 1, 0, 1]);
  placement.loaded(tenants[1].worker, { share: 0.9, tenants: 4, busiest: 2, heavy: undefined });
  await settled();
  expect(layout()).toEqual([0, 1, 1, 1, 0, 1]);
});

test('repeated slow turns make a tenant heavy, unless they only waited for a processor', () => {
  const heavyAfter = (cpuMsPerWindow: number) => {
    const meter = new LoadMeter(0, 0);
    return [1, 2, 3, 4].map(window => {
      meter.count(7, 30);
      meter.count(8, 1);
      return meter.take(window * 250, window * cpuMsPerWindow).heavy;
    });
  };
  expect(heavyAfter(31)).toEqual([undefined, undefined, 7, 7]);
  expect(heavyAfter(5)).toEqual([undefined, undefined, undefined, undefined]);
});

test('a tenant with a backlog keeps its order, and goes after the others', () => {
  const queue = new FairQueue();
  const served: string[] = [];
  const round = (...names: string[]) =>
    queue.round(
      names.map(name => ({ tenant: name.charCodeAt(0), name })),
      (_, [first]) => served.push(first.name) && 1,
    );
  round('a1', 'a2', 'b1');
  round('a3', 'b2');
  expect(queue.isEmpty).toBe(false);
  round();
  expect(served).toEqual(['a1', 'b1', 'b2', 'a2', 'a3']);
  expect(queue.isEmpty).toBe(true);
});
