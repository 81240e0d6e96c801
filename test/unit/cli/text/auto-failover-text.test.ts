/** What `obstandby auto-failover` says about a plan and about the current state. */
import { expect, test } from 'vitest';
import type { AutoFailoverInfo, Takeover } from '../../../../src/api/site/auto-failover-types.ts';
import { autoFailoverText } from '../../../../src/cli/text/auto-failover-text.ts';
import { linesText } from '../../../../src/cli/text/printable.ts';

const takeover: Takeover = {
  from: 'rome',
  to: 'oslo',
  synchronous: 3,
  bounded: 1,
  unbounded: 0,
  staying: [],
  obstacles: [],
};
const info: AutoFailoverInfo = {
  site: 'oslo',
  observer: 'obs1:2889',
  others: 'leave',
  thresholdMs: 30_000,
  intervalMs: 600_000,
  reinstates: false,
  observeOnly: false,
  phase: 'on',
  holdsLease: true,
  reachesObserver: true,
  reachesSite: true,
  replaced: null,
  failedOverAt: null,
  takeovers: [takeover],
  findings: [],
};
const finding = { subject: 'automatic failover', problem: 'the observer is down', nextStep: 'Start it.' };

test('a plan has both directions, the tenants that stay, the meaning of --others and the cost', () => {
  const staying = [{ why: 'it is in maximum performance', count: 7, tenants: ['logs', 'cache'] }];
  const back = { ...takeover, from: 'oslo', to: 'rome', synchronous: 0, bounded: 0, unbounded: 2 };
  expect(
    linesText(autoFailoverText({ ...info, takeovers: [{ ...takeover, staying }, back] }, 'plan')),
  ).toMatchInlineSnapshot(`
    "Plan: enable automatic failover with oslo. Nothing was changed.
      Observer:   obs1:2889
      Threshold:  30.0 s of silence; three times as long for 10.0 min after a failover
      Others:     leave: a tenant that cannot be promoted is unavailable until its site returns or you fail it over
      Afterwards: the old primary is fenced when it returns, and waits for obstandby reinstate if its log has diverged

    If rome is lost, oslo takes over:
      3 tenants would fail over with no acknowledged commit lost
      1 tenant would fail over with a loss of at most the RPO bound
      7 tenants would stay (logs, cache and 5 more): it is in maximum performance

    If oslo is lost, rome takes over:
      2 tenants would fail over with the last commits lost, without a bound

    The cost: a site that loses both the observer and the other site stops within 30.0 s.
    All its primaries then acknowledge nothing, including tenants without a standby.
    The observer, obs1:2889, must fail independently of both sites.
    If it runs on a site's machine, or is lost with that site's power or network, the loss of that site stops the other one too."
  `);
});

test('a plan says so if nothing would fail over, and observe-only mode has no cost', () => {
  const text = linesText(autoFailoverText({ ...info, observeOnly: true, takeovers: [] }, 'plan'));
  expect(text).toContain('No tenant has a standby at the other site');
  expect(text).toContain('no tenant fails over and no primary stops');
  expect(text).not.toContain('The cost');
});

test('the state says whether it is ready', () => {
  expect(linesText(autoFailoverText(info, 'status'))).toMatch(
    /^Automatic failover with oslo is enabled, and ready\./,
  );
  expect(linesText(autoFailoverText(info, 'enabled'))).toContain('including tenants without a standby');
  expect(linesText(autoFailoverText({ ...info, phase: 'ending' }, 'status'))).toContain('is being disabled');
  const cutOff = { ...info, holdsLease: false, reachesSite: false, findings: [finding] };
  expect(linesText(autoFailoverText(cutOff, 'status'))).toMatch(
    /NOT ready\.\n  ! the observer is down\n    → Start it\..*NOT held; the observer responds, oslo does NOT respond/s,
  );
});

test('an obstacle or observe-only mode never reads as a promise', () => {
  const blocked = linesText(
    autoFailoverText({ ...info, takeovers: [{ ...takeover, obstacles: [finding] }] }, 'status'),
  );
  expect(blocked).toContain('If rome is lost now, oslo does NOT take over:\n  ! the observer is down');
  expect(blocked).not.toContain('would fail over');
  const observing = linesText(autoFailoverText({ ...info, observeOnly: true }, 'status'));
  expect(observing).toMatch(
    /NO tenant fails over.*Without --observe-only, the following would apply.*takes over/s,
  );
});
