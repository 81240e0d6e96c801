import { expect, test } from 'vitest';
import { isAutoFailoverReady } from '../../../../src/api/site/auto-failover-types.ts';
import { autoFailoverText } from '../../../../src/cli/text/auto-failover-text.ts';
import { infoOf, refusalOf, silencesOf, takeoverOf } from '../../../../src/ops/auto-failover/report.ts';
import {
  down,
  failoverInfo,
  failoverPlan,
  granted,
  justNow,
  siteView,
  staying,
} from '../../../support/failover-view.ts';

const direction = { from: 'rome', to: 'oslo' };
const problems = ({ findings, takeovers }) =>
  [...findings, ...takeovers.flatMap(({ obstacles }) => obstacles)].map(
    ({ problem, nextStep }) => `${problem}. ${nextStep}`,
  );
const observed = other => ({ ...granted, other: { ...granted.other, ...other } });

test('a site that reaches both parties and has a standby to promote is ready', () => {
  const info = failoverInfo({}, failoverPlan([0, 0, 2_000, null]));
  expect(isAutoFailoverReady(info)).toBe(true);
  expect(info).toMatchObject({ site: 'rome', holdsLease: true, reachesObserver: true, reachesSite: true });
  expect(info.takeovers).toEqual([
    { ...direction, synchronous: 2, bounded: 1, unbounded: 1, staying: [], obstacles: [] },
  ]);
});

test.each([
  ['the observer is down', { observer: down }, /^at oslo, the observer at obs:2889 does not respond/],
  ['the observer has not answered yet', { observer: null }, /has not reached the observer yet/],
  ['the observer lost its journal', { observer: { outcome: 'unknown' } }, /lost its journal.*enable again/],
  ['the other site is down', { peer: down }, /^rome does not respond.*primaries stop/],
  ['the other site has no enrolment', { peer: { outcome: 'unknown' } }, /not enabled at rome/],
  ['a server there lacks the lease', { observer: observed({ isEnforced: false }) }, /every server of rome/],
  ['a server here lacks the lease', { state: { phase: 'starting' } }, /not every server has/],
  [
    'only this site has enrolled',
    { state: { phase: 'starting' }, peer: { outcome: 'unknown' } },
    /not enabled at rome/,
  ],
  [
    'the other site is down at the start',
    { state: { phase: 'starting' }, peer: down },
    /^rome does not respond/,
  ],
  ['it is being disabled', { state: { phase: 'ending' } }, /being disabled/],
])('it is not ready if %s', (_, options, text) => {
  const info = failoverInfo(options);
  expect(isAutoFailoverReady(info)).toBe(false);
  expect(problems(info)).toEqual([expect.stringMatching(text)]);
});

test('a recent failover is no obstacle to the next', () => {
  expect(isAutoFailoverReady(failoverInfo({ state: { failedOverAt: justNow } }))).toBe(true);
});

test("the primary site reports the other site's takeover, and its own way to the observer", () => {
  const outgoing = takeoverOf(failoverPlan(), { from: 'oslo', to: 'rome' });
  expect(isAutoFailoverReady(infoOf(siteView(), failoverPlan([]), outgoing))).toBe(true);
  expect(problems(infoOf(siteView({ observer: down }), failoverPlan([]), outgoing))).toEqual([
    expect.stringContaining('at oslo, the observer'),
  ]);
  expect(problems(failoverInfo({}, failoverPlan([])))).toEqual([
    expect.stringContaining('no tenant has a standby'),
  ]);
});

test.each([
  [{}, 'Run obstandby protection shop maximum-availability at rome.'],
  [{ fenced: {} }, 'Run obstandby reinstate shop at oslo.'],
  [{ protection: { mode: 'maximum-availability' } }, 'See why with obstandby status shop at both sites.'],
])('the next step suits the standby that would stay: %j', (row, nextStep) => {
  const stay = [staying('shop', 'why', row)];
  expect(takeoverOf(failoverPlan([], stay), direction).obstacles).toMatchObject([{ nextStep }]);
  expect(takeoverOf(failoverPlan([0], stay, false), direction).obstacles).toMatchObject([
    { nextStep: `${nextStep} Or enable automatic failover with --others leave.` },
  ]);
  expect(takeoverOf(failoverPlan([0], stay), direction).obstacles).toEqual([]);
});

test('standbys that stay are counted by reason, and only the first are named', () => {
  const stay = 'abcdefg'.split('').map(name => staying(name, name === 'b' ? 'fenced' : 'slow'));
  expect(takeoverOf(failoverPlan([0], stay), direction).staying).toEqual([
    { why: 'slow', count: 6, tenants: 'acdef'.split('') },
    { why: 'fenced', count: 1, tenants: ['b'] },
  ]);
});

test('a site without its lease says so first, and advises a failover only if it has standbys', () => {
  const view = { ...siteView({ observer: down, peer: down }), undone: { problem: 'other', nextStep: '' } };
  const first = plan => problems(infoOf(view, plan, undefined))[0];
  expect(first(failoverPlan([]))).toMatch(/^this site has no lease.*disable --force\.$/);
  expect(first(failoverPlan())).toMatch(/disable --force.*failover --all/);
});

test('while the other site is silent, a site with its standbys says how to take over by hand', () => {
  const first = plan => problems(failoverInfo({ peer: down }, plan))[0];
  expect(first(failoverPlan([0], [staying('shop')], false))).toContain('failover --all --plan');
  expect(first(failoverPlan([]))).not.toContain('failover --all');
});

test('after a failover, each site says which one was replaced', () => {
  const old = failoverInfo({ observer: { outcome: 'revoked' }, peer: down });
  expect(old).toMatchObject({ replaced: 'this', holdsLease: false });
  expect(problems(old)[0]).toMatch(/^rome has replaced this site/);

  const view = siteView({ peer: down, state: { revocation: 'promoting' } });
  const info = () => infoOf(view, failoverPlan(), undefined);
  expect(info()).toMatchObject({ replaced: 'other', holdsLease: true, takeovers: [] });
  expect(problems(info())).toEqual([expect.stringContaining('rome, which is not back yet')]);
  expect(problems(info())[0]).toContain('obstandby invite site rome --replace');
  expect(problems(infoOf(view, failoverPlan([], [staying('shop')]), undefined))[0]).toContain(
    'failover --all',
  );
  view.core.serve({ enrolment: 'e1', site: 's1' }, view.now.at);
  expect(problems(info())).toEqual([expect.stringContaining('rome is back')]);
});

test.each([
  [{ observer: down, peer: down }, 'would acknowledge nothing'],
  [{ peer: down }, 'primaries would stop'],
  [{ observer: { outcome: 'revoked' }, peer: down }, 'rome would have replaced this site'],
  [{ peer: down, state: { revocation: 'promoting' } }, 'begin a failover by hand'],
])('observe-only mode reports what would have happened: %#', (options, text) => {
  expect(problems(failoverInfo({ ...options, settings: { observeOnly: true } }))[0]).toContain(text);
});

test('a refusal names the first thing that prevents the failover', () => {
  const silent = observed({ silentMs: 30_000 });
  const why = (options, plan = failoverPlan()) => refusalOf(siteView({ peer: down, ...options }), plan);
  expect(why({ observer: down })).toContain('does not grant');
  expect(why({})).toContain('still hears');
  expect(why({ observer: observed({ silentMs: 30_000, isEnforced: false }) })).toContain('not every server');
  expect(why({ observer: silent, state: { failedOverAt: justNow } })).toContain('too recent');
  expect(why({ observer: silent }, failoverPlan([], [staying('shop')]))).toContain('shop would stay');
  expect(why({ observer: silent })).toBeNull();
});

test('a site leaves no trace in the archive until it is cut off, so its silence there is no longer than here', () => {
  const [silentMs, other] = [3_000, { silentMs: 274_900 }];
  const view = { ...siteView(), core: { peerSilentMs: () => silentMs } };
  expect(silencesOf(view, other)).toEqual({ silentMs, observerSilentMs: 274_900 });
  expect(silencesOf({ ...view, archive: { doubt: null } }, other)).toEqual({
    silentMs,
    observerSilentMs: silentMs,
  });
});

test('standbys that have yet to catch up with a new mode need no action', () => {
  const protection = { mode: 'maximum-performance', pending: { mode: 'maximum-availability' } };
  const info = failoverInfo({}, failoverPlan([], [staying('shop', 'why', { protection })]));
  const text = [autoFailoverText(info, 'enabled')].flat(9).join('\n');
  expect(text).toContain('enabled, and ready once the standbys have caught up.');
  expect(text).not.toContain('obstandby status');
});
