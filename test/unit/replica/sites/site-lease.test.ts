/** A server's lease for automatic failover, and the replies that wait for it. */
import { setImmediate as turn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { LeaseHold } from '../../../../src/replica/leader/lease-hold.ts';
import { SiteLease } from '../../../../src/replica/sites/site-lease.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

const granted = { enrolment: 'one', peer: 'b', thresholdMs: 5_000, ms: 4_000, isRevoked: false };

function server() {
  const clock = new ManualClock();
  const state = {
    grant: granted,
    asked: 0,
    leads: true,
    isFollower: false,
    isClosed: false,
    protectionRefusal: undefined,
    row: { tenant: 'shop', epoch: 1, fenced: null },
  };
  const lease = new SiteLease({
    clock,
    askRoot: async () => {
      state.asked += 1;
      if (state.grant === undefined)
        throw new ObError('OBS_CLUSTER_NO_LEADER', { what: 'sys', why: 'cut off' });
      return { grant: state.grant };
    },
    onFatal: error => expect.unreachable(String(error)),
  });
  const hold = new LeaseHold({
    lease,
    protection: { isOpen: true, hold: (_lsn, waiter) => waiter.release(state.protectionRefusal) },
    log: { holdsLease: () => state.leads },
    row: () => state.row,
    isClosed: () => state.isClosed,
    isFollower: () => state.isFollower,
  });
  const reply = () => {
    const sent = { outcome: 'waiting' };
    hold.hold(1, { release: refusal => (sent.outcome = refusal?.code ?? 'released') });
    return sent;
  };
  const pass = async ms => {
    for (let left = ms; left >= 0; left -= 100) {
      await turn();
      clock.advance(100);
    }
    await turn();
  };
  return { clock, state, lease, hold, reply, pass };
}

async function cutOffServer() {
  const cut = server();
  cut.lease.require();
  await cut.pass(0);
  expect(cut.hold.isOpen).toBe(true);
  cut.state.grant = undefined;
  await cut.pass(4_000);
  expect(cut.hold.isOpen).toBe(false);
  return cut;
}

test('a site that is not enrolled asks for nothing, and one that is disabled stops asking', async () => {
  const { clock, state, lease, hold, pass } = server();
  await pass(1_000);
  expect([hold.isOpen, state.asked]).toEqual([true, 0]);
  state.grant = null;
  lease.require();
  expect(hold.isOpen).toBe(false);
  await pass(1_000);
  expect([hold.isOpen, state.asked, clock.dueWithin(60_000)]).toEqual([true, 1, 0]);
});

test('a reply waits for the lease, and only a read of a standby does not', async () => {
  const { state, reply, pass } = await cutOffServer();
  const write = reply();
  state.isFollower = true;
  expect([write.outcome, reply().outcome]).toEqual(['waiting', 'released']);
  state.grant = granted;
  await pass(100);
  expect(write.outcome).toBe('released');
});

test.each([
  ['after its time limit', () => {}, 15_000],
  ['once the site is replaced', state => (state.grant = { ...granted, ms: 0, isRevoked: true }), 100],
  [
    'if the tenant is fenced',
    state => Object.assign(state, { grant: granted, row: { epoch: 2, fenced: {} } }),
    100,
  ],
])('a waiting reply is refused %s', async (_when, change, ms) => {
  const { state, reply, pass } = await cutOffServer();
  const write = reply();
  change(state);
  await pass(ms);
  expect(write.outcome).toBe('OBS_FAILOVER_LEASE_LOST');
});

test('a new lease does not reopen a server that may no longer lead the tenant', async () => {
  const { state, lease, reply, pass } = await cutOffServer();
  const write = reply();
  Object.assign(state, { grant: granted, leads: false });
  await pass(1_000);
  expect([lease.isHeld, write.outcome]).toEqual([true, 'waiting']);
});

test.for([
  ['nothing has changed', {}, 'released'],
  [
    'the tenant follows a newer epoch',
    { row: { tenant: 'shop', epoch: 2, fenced: null } },
    'OBS_FAILOVER_LEASE_LOST',
  ],
  ['another server leads the tenant', { leads: false }, 'OBS_FAILOVER_LEASE_LOST'],
])('a reply waits until automatic failover is disabled, and %s', async ([, change, outcome]) => {
  const { state, reply, pass } = await cutOffServer();
  const sent = reply();
  Object.assign(state, change, { grant: null });
  await pass(200);
  expect(sent.outcome).toBe(outcome);
});

test('a primary that has not opened for writes answers no strong read without the lease', async () => {
  const { state, reply } = await cutOffServer();
  Object.assign(state, { isFollower: true, row: { ...state.row, role: 'PRIMARY' } });
  expect(reply().outcome).toBe('waiting');
  state.row = { ...state.row, fenced: {} };
  expect(reply().outcome).toBe('released');
});

test('a reply that timed out at the standby names the lost lease, because lowering the mode would not help', async () => {
  const { state, reply, pass } = await cutOffServer();
  state.protectionRefusal = new ObError('OBS_PROTECTION_STANDBY_TIMEOUT', {});
  expect(reply().outcome).toBe('OBS_FAILOVER_LEASE_LOST');
  state.grant = granted;
  await pass(100);
  expect(reply().outcome).toBe('OBS_PROTECTION_STANDBY_TIMEOUT');
});

test('a server that once led the primary answers the reads of a standby', async () => {
  const { state, reply } = await cutOffServer();
  Object.assign(state, { isClosed: true, isFollower: true, row: { ...state.row, role: 'PRIMARY' } });
  expect(reply().outcome).toBe('released');
});
