import { expect, test, vi } from 'vitest';
import { transferStandbyWaitMs } from '../../../src/replica/limits.ts';
import { followSuccessors, transferAfterWrites } from '../../../src/replica/planned-transfer.ts';
import { ManualClock } from '../../support/manual-clock.ts';

/** Starts a transfer at a leader whose replies wait for a standby. */
async function protectedTransfer() {
  const clock = new ManualClock();
  const [transfer, hold] = [vi.fn(async () => {}), vi.fn()];
  const session = { begin: async () => {}, close: async () => {} };
  const replica = {
    log: { transfer, state: () => ({ end: { lsn: 100 } }) },
    hasEngine: true,
    engine: { leads: true, openSession: () => session },
    damageInfo: null,
    replyHold: { isOpen: false, hold },
  };
  const done = transferAfterWrites(replica, 'n2', { clock, settings: { drainMs: 5_000 } });
  await new Promise(setImmediate);
  expect(transfer).not.toHaveBeenCalled();
  return { clock, transfer, hold, done };
}

test('a transfer waits until the standby has confirmed the last commits', async () => {
  const { transfer, hold, done } = await protectedTransfer();
  const [lsn, waiter] = hold.mock.calls[0];
  expect(lsn).toBe(100);
  waiter.release();
  await done;
  expect(transfer).toHaveBeenCalledOnce();
});

test('a standby that is away does not stop a transfer', async () => {
  const { clock, transfer, done } = await protectedTransfer();
  clock.advance(transferStandbyWaitMs);
  await done;
  expect(transfer).toHaveBeenCalledOnce();
});

/** A leader whose log has just named a better member, while calls to `sys` are slow. */
async function namedWhileSysIsSlow({ mayStay }) {
  const transfer = vi.fn(async () => {});
  const sysCalls = { isSlow: true };
  const follow = followSuccessors(
    { log: { transfer } },
    { returns: { run: work => work() }, pressure: { sysCalls } },
  );
  const name = async () => {
    follow('n2', mayStay);
    await new Promise(setImmediate);
  };
  await name();
  return { transfer, sysCalls, name };
}

test('a leader returns to its primary zone only once sys keeps up', async () => {
  const { transfer, sysCalls, name } = await namedWhileSysIsSlow({ mayStay: true });
  expect(transfer).not.toHaveBeenCalled();
  sysCalls.isSlow = false;
  await name();
  expect(transfer).toHaveBeenCalledOnce();
});

test('a leader that is stopped, full or damaged hands over although sys is slow', async () => {
  const { transfer } = await namedWhileSysIsSlow({ mayStay: false });
  expect(transfer).toHaveBeenCalledOnce();
});
