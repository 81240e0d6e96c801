/** Every presentation of the verdict accounts for every primary. */
import { expect, test } from 'vitest';
import { summarizeAutoFailover } from '../../../../src/api/status/auto-failover-summary.ts';
import { failoverVerdict } from '../../../../src/api/status/failover-verdict.ts';
import { withReadiness } from '../../../../src/api/status/readiness.ts';
import { autoFailoverLines } from '../../../../src/cli/text/auto-failover-lines.ts';
import { autoFailoverText } from '../../../../src/cli/text/auto-failover-text.ts';
import { linesText } from '../../../../src/cli/text/printable.ts';
import { awaitsPolicy, censusOf, emptyCensus } from '../../../../src/ops/auto-failover/census.ts';
import { infoOf, takeoverOf } from '../../../../src/ops/auto-failover/report.ts';
import { uncopiedOf } from '../../../../src/ops/site/reconcile/uncopied.ts';
import { gradeAutoFailover } from '../../../../src/server/doctor/production.ts';
import { down, failoverPlan, siteView, staying } from '../../../support/failover-view.ts';
import { tenantInfo } from '../../../support/tenant-info.ts';

const textOf = info => linesText(autoFailoverText(info, 'status'));
const planOf = (...names) => ({
  ...failoverPlan(),
  promote: names.map(tenant => ({ row: { tenant }, maxLossMs: 0 })),
});
const lossless = 'would fail over with no acknowledged commit lost';
const named = name => ({ name, incarnation: name });

test('the primary site counts its tenants without a standby, wherever the verdict is shown', () => {
  const outgoing = takeoverOf(failoverPlan([0, 0, 0, 0]), { from: 'oslo', to: 'rome' });
  const ownUncopied = Array.from({ length: 26 }, (_, at) => `t${at}`);
  const info = infoOf(siteView(), failoverPlan([]), outgoing, { ...emptyCensus, primaries: 30, ownUncopied });
  expect(failoverVerdict(info)).toMatchObject({ state: 'ready', readyFor: 4, tenants: 30, staying: 26 });
  expect(textOf(info)).toMatch(/^Automatic failover with rome is enabled, and ready for 4 of 30 tenants\./);
  expect(textOf(info)).toContain(`4 tenants ${lossless}`);
  expect(textOf(info)).toContain(
    '26 tenants would stay (t0, t1, t2, t3, t4 and 21 more): it has no standby at rome',
  );
  expect(autoFailoverLines(summarizeAutoFailover(info))[0]).toContain('ready for 4 of 30 tenants');
  expect(gradeAutoFailover(info)).toMatchObject({
    grade: 'warning',
    detail: expect.stringContaining('4 of 30'),
  });
});

test('the standby site counts them too, and its own primaries without a standby', () => {
  const census = { ...emptyCensus, primaries: 1, ownUncopied: ['own'], theirUncopied: ['t2', 't3'] };
  const info = infoOf(siteView(), planOf('t1'), null, census);
  expect(failoverVerdict(info)).toMatchObject({ state: 'ready', readyFor: 1, tenants: 4 });
  expect(textOf(info)).toContain(
    'If oslo is lost now, rome does NOT take over:\n  1 tenant would stay (own)',
  );
});

test.each([
  ['stopped', undefined, 1, 'not-possible'],
  ['closed', undefined, 1, 'not-possible'],
  ['refused', { doubt: null }, 1, 'not-possible'],
  ['refused', undefined, 2, 'ready'],
])(
  'a standby that is %s, with the archive %j as observer, leaves %i to fail over',
  (kind, archive, count, state) => {
    const unready = [{ tenant: 't2', kind, problem: 'why' }];
    const planned = infoOf({ ...siteView(), archive }, planOf('t1', 't2'), null, { ...emptyCensus, unready });
    const info = withReadiness(planned, unready);
    expect(failoverVerdict(info)).toMatchObject({ state, readyFor: count, tenants: 2 });
    expect(textOf(info)).toMatch(new RegExp(`${count} tenants? ${lossless}`));
  },
);

test('a site that cannot see the waivers promises nothing while the other one is silent', () => {
  const textWith = archive =>
    textOf(infoOf({ ...siteView({ peer: down }), archive }, planOf('t1'), undefined));
  expect(textWith(undefined)).not.toContain(lossless);
  expect(textWith(undefined)).toContain('oslo cannot see which tenants rome has degraded');
  expect(textWith({ doubt: null })).toContain(lossless);
});

const rowOf = (tenant, more = {}) => ({
  tenant,
  incarnation: tenant,
  role: 'STANDBY',
  fenced: null,
  ...more,
});
const failedOver = siteView({ peer: down, state: { revocation: 'promoting' } });
const reportOf = (view, rows, plan, uncopied = {}) =>
  infoOf(view, plan, view === failedOver ? undefined : null, censusOf(rows, plan, { unready: [], uncopied }));

test('after a failover, a tenant without a copy is left behind until it is primary here', () => {
  const leftBehind = rows =>
    reportOf(failedOver, rows, failoverPlan([]), { theirs: [named('new')] }).leftBehind;
  for (const rows of [[], [rowOf('new')]])
    expect(leftBehind(rows)).toEqual([{ tenant: 'new', why: 'it has no standby at this site' }]);
  expect(leftBehind([rowOf('new', { role: 'PRIMARY' })])).toBeUndefined();
});

test.each([
  ['is still being created', 'theirs', {}, true],
  ['is a fenced primary', 'theirCopied', { role: 'PRIMARY', fenced: {} }, true],
  ['was promoted since the comparison', 'theirCopied', { role: 'PRIMARY' }, false],
  ['was promoted while cold', 'theirCopied', { epoch: 1, order: { isDecided: true, oldEpoch: 1 } }, false],
  ['is closed by a drop', 'theirCopied', { epoch: 1, droppedIn: 1 }, false],
])('the standby site accounts for a tenant whose copy %s', (_, list, more, stays) => {
  const rows = [rowOf('t1'), rowOf('t2', more)];
  const plan = { ...failoverPlan(), promote: [{ row: rows[0], maxLossMs: 0 }] };
  const [incoming] = reportOf(siteView(), rows, plan, { [list]: [named('t2')] }).takeovers;
  expect(incoming.staying.flatMap(({ tenants }) => tenants)).toEqual(stays ? ['t2'] : []);
});

test('a second copy of a tenant neither counts as a tenant, nor is left behind', () => {
  const stay = [staying('delayed', 'it is not the standby that commits wait for', { incarnation: 't1' })];
  const before = { ...failoverPlan([0], stay), promote: [{ row: rowOf('t1'), maxLossMs: 0 }] };
  expect(failoverVerdict(reportOf(siteView(), [], before))).toMatchObject({ readyFor: 1, tenants: 1 });
  const leftBehind = rows => reportOf(failedOver, rows, failoverPlan([], stay)).leftBehind;
  expect(leftBehind([])).toMatchObject([{ tenant: 'delayed' }]);
  expect(leftBehind([rowOf('t1', { role: 'PRIMARY' })])).toBeUndefined();
  const both = failoverPlan([], [staying('t1', 'it is degraded', { incarnation: 't1' }), ...stay]);
  expect(failoverVerdict(reportOf(siteView(), [], both))).toMatchObject({ readyFor: 0, tenants: 1 });
});

test('a copy that is still being created is no standby', () => {
  const local = ['copied', 'copying', 'alone'].map(name => tenantInfo(named(name)));
  const listed = [
    { ...named('copied'), role: 'STANDBY' },
    { ...named('copying'), role: null },
    { ...named('theirs'), role: 'PRIMARY' },
    { ...named('followed'), role: 'PRIMARY' },
  ];
  const standby = tenantInfo({ ...named('followed'), role: 'STANDBY' });
  expect(uncopiedOf([...local, standby], listed)).toMatchObject({
    own: [named('copying'), named('alone')],
    theirs: [named('theirs')],
    theirCopied: [named('followed')],
  });
});

test('a new policy is awaited only at the standbys that exist', () => {
  const of = (...losses) => takeoverOf(failoverPlan(losses), { from: 'oslo', to: 'rome' });
  expect([awaitsPolicy(of(0, null), 2), awaitsPolicy(of(0, null), 1)]).toEqual([true, false]);
  expect([awaitsPolicy(of(0, 0), 3), awaitsPolicy(null, 1)]).toEqual([false, false]);
});
