import { expect, test } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { StandbyCall } from '../../../../src/replica/leader/standby-call.ts';
import { standbyCallMs } from '../../../../src/standby/limits.ts';
import { VirtualTime } from '../../../support/sim/virtual-time.ts';

test('an absent standby is called after a takeover, and then only after commits, until it connects', async () => {
  const clock = new VirtualTime();
  const called = [];
  const present = [{ site: 'a', connected: true }];
  let commit;
  new StandbyCall({
    host: { clock, onFatal: expect.unreachable },
    log: { onCommitted: listener => (commit = listener) },
    present: () => present,
    source: () => null,
    peers: {
      followers: async () => ['a', 'b'].map(site => ({ site, address: site })),
      call: address => (called.push(address), Promise.reject(new ObError('OBS_PEER_TIMEOUT'))),
    },
  }).start();
  const callsAfter = async event => {
    event();
    await clock.run(3 * standbyCallMs.afterCommit);
    return called.splice(0);
  };
  expect(await callsAfter(() => {})).toEqual(['b']);
  expect(await callsAfter(commit)).toEqual(['b']);
  present.push({ site: 'b', connected: true });
  expect(await callsAfter(commit)).toEqual([]);
  present[0].connected = false;
  expect(await callsAfter(commit)).toEqual(['a']);
});

test('a standby does not call its own source, until that site has become its standby', async () => {
  const clock = new VirtualTime();
  const called = [];
  let [commit, source, reads] = [() => {}, 'a', 0];
  new StandbyCall({
    host: { clock, onFatal: expect.unreachable },
    log: { onCommitted: listener => (commit = listener) },
    present: () => [],
    source: () => source,
    peers: {
      followers: async () => ((reads += 1), [{ site: 'a', address: 'a' }]),
      call: async address => called.push(address),
    },
  }).start();
  const commitOnce = () => (commit(), clock.run(3 * standbyCallMs.afterCommit));
  await commitOnce();
  await commitOnce();
  expect([called, reads]).toEqual([[], 1]);
  source = null;
  await commitOnce();
  expect(called).toEqual(['a']);
});
