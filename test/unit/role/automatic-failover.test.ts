/** Rare cases of automatic failover at one tenant. `test/sim/observer` has the rest. */
import { expect, test } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { given, taken } from '../../../src/role/deferred.ts';
import { eligibilityOf } from '../../../src/role/observer/eligibility.ts';
import { PrimaryCore } from '../../../src/role/protection/primary-core.ts';
import { heldPromiseOf } from '../../../src/role/observer/kept-promise.ts';
import { epochWaiver, Waivers } from '../../../src/role/observer/waivers.ts';
import {
  copyOfReply,
  initialProtection,
  protectionOf,
  withChange,
} from '../../../src/role/protection/record.ts';
import { enrolmentToPromiseIn } from '../../../src/role/switchover/seal-promise.ts';
import { freshCommand } from '../../sim/role/scenario.ts';
import { World } from '../../sim/role/world.ts';

const standby = { site: 'B', tenant: 'shop' };
const setting = { mode: 'maximum-protection', maxLagMs: null, timeoutMs: 1_000, standby };
const promise = { enrolment: 'one', standby, maxLagMs: 0, epoch: 1, version: 2 };

/** B gets an order whose revocation has ended. The first confirmation gets no answer. */
function withLateOrder() {
  let asked = 0;
  const world = new World({
    sites: 2,
    transport: 'network',
    mutant: (_site, { kind }) => {
      if (kind !== 'lease.confirm') return undefined;
      asked += 1;
      const error = new ObError('OBS_CLUSTER_NO_LEADER', { what: 'sys', why: 'cut off' });
      return { outcome: asked === 1 ? { kind: 'failed', error } : { kind: 'ok', value: false } };
    },
  });
  world.command('B', { kind: 'protection', change: { kind: 'copy', setting, promise } });
  world.settle();
  const enrolment = { id: 'one', others: 'leave', observeOnly: false };
  const token = world.command('B', {
    ...freshCommand(world, 'activate'),
    overrides: ['primary', 'archive'],
    automatic: { enrolment, peer: 'A', generation: 0, waiver: null },
  });
  while (!world.replies.has(token)) world.event();
  expect(world.site('B').row.step).toBe('F2');
  return world;
}

test.for([false, true])('a late order is rolled back without a command (restart: %s)', restarts => {
  const world = withLateOrder();
  if (restarts) world.crash('B');
  world.start('B');
  world.wake();
  world.settle();
  const { row, pulling } = world.site('B');
  expect(row).toMatchObject({ role: 'STANDBY', operation: null });
  expect(pulling).toBe(true);
  expect(protectionOf(row).promise).toEqual(promise);
});

test('an automatic failover ends every later wait of the switchover that it has interrupted', () => {
  const world = new World({
    sites: 2,
    transport: 'network',
    mutant: (_site, { kind }) =>
      kind === 'lease.confirm' ? { outcome: { kind: 'ok', value: true } } : undefined,
  });
  const b = world.site('B');
  world.command('B', { kind: 'protection', change: { kind: 'copy', setting, promise } });
  world.settle();
  world.command('B', freshCommand(world, 'switchover'));
  // The switchover goes on after a notice that has failed.
  const requests = () => b.pending.filter(({ effect }) => effect.kind === 'peers.control');
  while (!requests().some(({ effect }) => effect.parameters[1].op === 'heir-notice')) world.event();
  const enrolment = { id: 'one', others: 'leave', observeOnly: false };
  world.command('B', {
    ...freshCommand(world, 'activate'),
    overrides: ['primary', 'archive'],
    automatic: { enrolment, peer: 'A', generation: 0, waiver: null },
  });
  // The primary is frozen, so no request ends.
  do for (const request of requests()) request.waiting = true;
  while (world.event());
  expect(b.row).toMatchObject({ role: 'PRIMARY', opening: { kind: 'activate' } });
});

/** A primary in maximum availability whose standby has confirmed all of its log at time 0. */
function enrolledPrimary({ lease = null, terms = { failoverMs: 3_000 } } = {}) {
  const { row, end } = new World({ sites: 2, transport: 'network' }).site('A');
  const protection = { ...setting, mode: 'maximum-availability', version: 2, degraded: [], lease, promise };
  const core = new PrimaryCore({ ...row, protection }, end, 0);
  core.terms = { enrolment: 'one', peer: 'B', ...terms };
  core.acked(standby, end, 0);
  /** Plans at a time at which a reply has waited since time 0, and stores the result. */
  const step = (now: number) => {
    const record = core.plan(end, now, now, 0);
    if (record !== null) core.observe({ ...row, protection: record }, end, now);
    return record;
  };
  return { core, end, step };
}

test('a stalled standby is given up after the timeout, as soon as the waiver is stored', () => {
  const { core, step } = enrolledPrimary();
  expect([400, 800, 999].map(step)).toEqual([null, null, null]);
  expect(core.reply(standby, true, 999).lease).toBeNull();
  expect(step(1_000)).toMatchObject({ promise: { isEnding: true }, degraded: [] });
  expect(step(1_010)).toBeNull();
  core.waived(core.dueWaiver());
  expect(step(1_020)).toMatchObject({ degraded: [{ to: null }] });
  expect(core.isOpen).toBe(true);
});

test("the primary's own stall does not count against its standby", () => {
  const { step } = enrolledPrimary();
  expect([200, 2_000, 2_400, 2_800].map(step)).toEqual([null, null, null, null]);
  expect(step(3_000)).toMatchObject({ promise: { isEnding: true } });
});

test('a standby that is slow but confirms log gets five seconds', () => {
  const { core, end, step } = enrolledPrimary();
  for (let now = 250; now < 5_000; now += 250) {
    core.acked(standby, { ...end, lsn: end.lsn + now }, now);
    expect(step(now)).toBeNull();
  }
  expect(step(5_000)).toMatchObject({ promise: { isEnding: true } });
});

test('a lease that an earlier release has stored is honoured beyond the waiver', () => {
  const { core, end, step } = enrolledPrimary({ lease: { standby, ms: 5_000 } });
  for (const now of [400, 800, 1_000]) step(now);
  core.waived(core.dueWaiver());
  for (const now of [1_200, 1_400, 4_999]) step(now);
  expect(core.delayMs({ ...end, lsn: end.lsn + 1 })).toBe(Number.POSITIVE_INFINITY);
  expect(step(5_000)).toMatchObject({ lease: null, degraded: [{ to: null }] });
});

test('a primary whose failovers are manual still grants leases', () => {
  expect(enrolledPrimary({ terms: {} }).step(0)).toMatchObject({ lease: { standby, ms: 1_000 } });
});

test('during a switchover, the lease ends before a promise does', () => {
  const { row, end } = new World({ sites: 2, transport: 'network' }).site('A');
  const protection = { ...setting, version: 2, degraded: [], lease: { standby, ms: 1_000 }, promise };
  const core = new PrimaryCore(
    { ...row, protection, switchoverStatus: 'PREPARE SWITCHING TO STANDBY' },
    end,
    0,
  );
  expect(core.plan(end, 0, 999, 0)).toBeNull();
  expect(core.plan(end, 0, 1_000, 0)).toMatchObject({ lease: null, promise });
});

const protection = { ...initialProtection, ...setting, promise };

test.for([
  [promise, 'one'],
  [{ ...promise, maxLagMs: 500 }, undefined],
  [undefined, undefined],
])("a target promises only if it holds its primary's synchronous promise: %j", ([held, enrolment]) => {
  const { row } = new World({ sites: 2, transport: 'network' }).site('B');
  const settings = { heldLease: { enrolment: 'one', peer: 'A' } };
  const target = { ...row, protection: { ...protection, promise: held } };
  expect(enrolmentToPromiseIn(target, 'A', settings)).toBe(enrolment);
});

test.for([
  [{ keepsPromise: true }, 'promote'],
  [{}, 'stays'],
])('a standby with the unanswered request %j for its cold tenant: %s', ([request, kind]) => {
  const { row } = new World({ sites: 2, transport: 'network' }).site('B');
  const terms = { enrolment: { id: 'one', others: 'promote', observeOnly: false }, peer: 'A' };
  expect(eligibilityOf({ ...row, protection, handover: request }, terms, null)).toMatchObject({ kind });
});

test.for([
  { isAnswered: false, waived: [[1], [2, true]] },
  { isAnswered: true, waived: [] },
])("an operator's failover at a cold tenant's giver waives its old promise: %j", ({ isAnswered, waived }) => {
  const epochs = [];
  const world = new World({
    sites: 2,
    transport: 'network',
    mutant: (_site, { kind, parameters }) => void (kind === 'lease.waiveEpoch' && epochs.push(parameters)),
  });
  const a = world.site('A');
  for (const name of ['A', 'B']) world.crash(name);
  a.row = given({ ...a.row, protection }, 1, { epoch: 2, site: 'B', cut: a.end }, 'B:2882');
  const copy = { kind: 'copy', setting, promise: { ...promise, epoch: 2 } };
  if (isAnswered) a.row = withChange(a.row, copy, world.now);
  world.start('A');
  world.settle();
  world.command('A', freshCommand(world, 'activate', true));
  world.wake();
  world.settle();
  expect(a.row).toMatchObject({ role: 'PRIMARY', epoch: 3 });
  expect(epochs).toEqual(waived);
});

const handover = {
  id: 'op',
  oldEpoch: 1,
  epoch: 2,
  from: { site: 'A', address: 'A:2882' },
  promisedIn: 'one',
};

test("both sites of a cold tenant's handover store the taker's promise, and the giver heeds its waiver", () => {
  const [a, b] = new World({ sites: 2, transport: 'network' }).sites;
  const giver = given({ ...a.row, protection }, 1, { epoch: 2, site: 'B', cut: a.end }, 'B:2882', 'one');
  const taker = taken({ ...b.row, protection }, { ...handover, cut: b.end });
  const made = {
    enrolment: 'one',
    standby: { site: 'A', tenant: 'shop' },
    maxLagMs: 0,
    epoch: 2,
    version: 0,
  };
  expect([giver, taker].map(row => row.protection.promise)).toEqual([made, made]);

  const terms = { enrolment: { id: 'one', others: 'leave', observeOnly: false }, peer: 'B' };
  const waivers = new Waivers([epochWaiver(giver.incarnation, 2, true)]);
  const judge = row => eligibilityOf(row, terms, waivers.against(row)).kind;
  expect(judge(giver)).toBe('stays');
  expect(heldPromiseOf(giver)).toBeUndefined();
  // The taker has offered the promise as primary, so the failover that waived it was rolled back.
  const offer = copyOfReply(giver, protectionOf(giver), null, a.end.lsn, { ...made, floorLsn: a.end.lsn });
  expect(judge(withChange(giver, offer, 0))).toBe('promote');
});

test("an operator's failover at a cold tenant's taker waives the promise of its request, and skips that epoch", () => {
  const waived = [];
  const world = new World({
    sites: 2,
    transport: 'network',
    mutant: (_site, { kind, parameters }) => void (kind === 'lease.waiveEpoch' && waived.push(parameters)),
  });
  const b = world.site('B');
  for (const name of ['A', 'B']) world.crash(name);
  b.row = { ...b.row, protection, handover: { ...handover, cut: b.end } };
  world.start('B');
  world.settle();
  world.command('B', freshCommand(world, 'activate', true));
  world.wake();
  world.settle();
  expect(b.row).toMatchObject({ role: 'PRIMARY', epoch: 3 });
  expect(waived).toEqual([[2, true]]);
});
