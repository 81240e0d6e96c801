/** The root service's commands and work for automatic failover, with grantors and tenants that the test plays. */
import { setImmediate as turn } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { FailoverControl } from '../../../../src/ops/failover/failover-control.ts';
import { silentLogger } from '../../../../src/platform/logger.ts';
import { down, granted, siteView } from '../../../support/failover-view.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

/** Runs oslo. `answers` has what the observer and rome respond. */
async function oslo({ state = {}, settings = {}, answers = {}, rows = [] }) {
  const clock = new ManualClock();
  const answerOf = to => async () => {
    const answer = answers[to] ?? down;
    if (answer === down) throw down;
    return answer;
  };
  const stored = { state: siteView({ observer: null, peer: null, state, settings }).core.state };
  const readRows = vi.fn(async () => rows);
  const ports = {
    site: { id: 's2', name: 'oslo' },
    store: {
      load: async () => ({
        stored: { ...stored, observer: { address: 'obs:2889' }, user: 'u' },
        waivers: [],
      }),
      save: () => {},
      rows: readRows,
      recentRows: vi.fn(async () => rows),
    },
    operations: { activateStandby: vi.fn(async () => {}) },
    leads: () => true,
    connectObserver: () => ({ renew: answerOf('observer'), close: () => {} }),
    connectPeer: () => ({ ask: answerOf('peer'), close: () => {} }),
    record: vi.fn(),
    clock,
    logger: silentLogger,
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
