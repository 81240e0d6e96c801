/**
 * The root service's commands and work for automatic failover, with grantors and tenants that the test plays.
 */
import { setImmediate as turn } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { scnUnlimited } from '../../../../src/base/scalars.ts';
import { FailoverControl } from '../../../../src/ops/auto-failover/failover-control.ts';
import { assuranceReviewMs } from '../../../../src/ops/auto-failover/limits.ts';
import { silentLogger } from '../../../../src/platform/logger.ts';
import { down, granted, siteView } from '../../../support/failover-view.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

const standby = {
  tenant: 'shop',
  incarnation: 'i1',
  role: 'STANDBY',
  switchoverStatus: 'NORMAL',
  epoch: 1,
  openings: [{ epoch: 1, site: 's1' }],
  recoveryUntilScn: scnUnlimited,
  primary: null,
  operation: null,
  fenced: null,
  sealed: null,
  unfenced: null,
  certificate: null,
};

/** Runs oslo. `answers` has what the observer and rome respond. */
async function oslo({ state = {}, settings = {}, answers = {}, rows = [] }) {
  const clock = new ManualClock();
  const answerOf = to => async () => {
    const answer = answers[to] ?? down;
    if (answer === down) throw down;
    return answer;
  };
  const stored = { state: siteView({ observer: null, peer: null, state, settings }).core.state };
  const ports = {
    site: { id: 's2', name: 'oslo' },
    store: {
      load: async () => ({
        stored: { ...stored, observer: { address: 'obs:2889' }, user: 'u' },
        waivers: [],
      }),
      save: () => {},
      rows: async () => rows,
      recentRows: vi.fn(async () => rows),
    },
    operations: { activateStandby: vi.fn(async () => {}), reinstate: vi.fn(async () => {}) },
    promotions: { run: (_failover, work) => work() },
    leads: () => true,
    isDiskStuck: () => false,
    canAssure: async () => false,
    connectObserver: () => ({ renew: answerOf('observer'), close: () => {} }),
    connectPeer: () => ({ ask: answerOf('peer'), close: () => {} }),
    record: vi.fn(),
    clock,
    logger: { ...silentLogger, warn: vi.fn() },
    onFatal: error => expect.unreachable(String(error)),
  };
  const control = await FailoverControl.open(ports);
  onTestFinished(() => control.stop());
  const pass = async ms => {
    for (let left = ms; left >= 0; left -= 100) {
      await turn();
      clock.advance(100);
    }
    await turn();
  };
  await pass(0);
  return { control, ports, pass };
}

test.each([
  [{}, { code: 'OBS_FAILOVER_NO_CONSENT', hint: expect.stringContaining('--force') }],
  [
    { observer: { outcome: 'revoked' } },
    { code: 'OBS_FAILOVER_REPLACED', message: expect.stringContaining('rome has replaced this site') },
  ],
])('a disable without consent says why, and that it stays pending: %j', async (answers, refusal) => {
  const { control, pass } = await oslo({ answers });
  const disable = planOnly => control.disableAutoFailover({ force: false, planOnly }).catch(error => error);
  expect(await disable(true)).toMatchObject(refusal);
  expect((await disable(true)).message).not.toContain('pending');
  const failure = disable(false);
  await pass(9_000);
  expect(await failure).toMatchObject(refusal);
  expect((await failure).message).toContain('stays pending');

  answers.observer = { ...granted, outcome: 'ended' };
  await pass(30_000);
  expect(await control.info()).toBeUndefined();
});

test.each([
  ['on', true],
  ['off', false],
])('in phase %s, a revocation that never ended promotes standbys: %s', async (phase, promotes) => {
  const state = { phase, revocation: 'promoting' };
  const { control, ports } = await oslo({ state, settings: { others: 'promote' }, rows: [standby] });
  expect(ports.operations.activateStandby).toHaveBeenCalledTimes(Number(promotes));
  expect(await control.confirms({ enrolment: 'e1', generation: 0 })).toBe(promotes);
});

test("an invitation's enrolment leaves the one that an operator has made", async () => {
  const { control } = await oslo({ settings: { manual: true } });
  await control.enableUnlessEnrolled({ observer: 'archive', others: 'leave' });
  expect(await control.info()).toMatchObject({ observer: 'obs:2889', manual: true });
});

test('a site that learns of its replacement reinstates its tenants once it has the lease again', async () => {
  const answers = { observer: granted, peer: granted };
  const rows = [{ ...standby, fenced: { by: { site: 's1' } } }];
  const { ports, pass } = await oslo({ settings: { reinstates: true }, answers, rows });
  Object.assign(answers, { observer: { outcome: 'revoked' }, peer: { outcome: 'revoked' } });
  await pass(30_000);
  expect(ports.operations.reinstate).not.toHaveBeenCalled();
  Object.assign(answers, { observer: granted, peer: granted });
  await pass(30_000);
  expect(ports.operations.reinstate).toHaveBeenCalledOnce();
});

test('no refusal is recorded about a site that responded while the tenants were judged', async () => {
  const { control, ports, pass } = await oslo({ answers: { observer: granted }, rows: [standby] });
  ports.store.recentRows.mockImplementation(async () => {
    const renewal = { enrolment: 'e1', site: 's1', generation: 0, isEnforced: true, revokes: false };
    await control.servePeer('u', { kind: 'renew', renewal: { ...renewal, ends: false, waivers: [] } });
    return [standby];
  });
  await pass(40_000);
  expect(ports.store.recentRows).toHaveBeenCalled();
  expect(ports.record).not.toHaveBeenCalled();
});

test('a failure that no command returns is logged once for its cause, however often it recurs', async () => {
  const { ports, pass } = await oslo({ answers: { observer: granted, peer: granted } });
  ports.canAssure = vi.fn(() => Promise.reject(down));
  await pass(3 * assuranceReviewMs);
  expect(ports.canAssure.mock.calls.length).toBeGreaterThan(1);
  expect(ports.logger.warn.mock.calls).toEqual([
    [expect.objectContaining({ code: down.code }), 'automatic failover: failed to review the assurance'],
  ]);
});

test.each([
  [{ thresholdMs: 3_000, peerLeaseMs: 2_000 }, undefined],
  [{ thresholdMs: 3_000 }, 3_000],
])('a replacement of a site with the timers %j asks for the threshold %s', async (settings, thresholdMs) => {
  const { control } = await oslo({ settings });
  expect(control.settingsWith('u')).toMatchObject({ others: 'leave' });
  expect(control.settingsWith('u').thresholdMs).toBe(thresholdMs);
});
