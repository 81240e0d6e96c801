import { expect, test } from 'vitest';
import { attention } from '../../../../src/api/status/tenant-attention.ts';
import { assessSite, needsAction } from '../../../../src/api/status/findings.ts';
import { unreadyAmong, withReadiness } from '../../../../src/api/status/readiness.ts';
import { commandsIn } from '../../../../src/api/status/step-commands.ts';
import { survivalIn } from '../../../../src/api/status/survival.ts';
import { incomingTakeover, infoOf } from '../../../../src/ops/auto-failover/report.ts';
import { clusterInfo } from '../../../support/cluster-info.ts';
import { down, failoverInfo, failoverInfos, failoverPlan, siteView } from '../../../support/failover-view.ts';
import { tenantInfo } from '../../../support/tenant-info.ts';

const { endLsn, endScn } = tenantInfo().log;
const follower = { site: 's2', connected: true, ackedLsn: endLsn, ackedScn: endScn };
const primary = (more = {}) => tenantInfo({ followers: [follower], ...more });
const stage = { seconds: 0, bytes: 0 };
const lag = { transport: stage, flush: stage, apply: stage };
const standby = (more = {}) =>
  tenantInfo({ role: 'STANDBY', standby: { source: 'SERVICE=a:1', syncStatus: 'NORMAL', lag, ...more } });
const remote = (kind: string) => [
  { tenant: 't1', kind, problem: 'why', remote: { id: 's2', site: 'rome', tenant: 'copy' } },
];

function assess(info, site = {}, twoPrimaries = []) {
  const { findings, autoFailover } = assessSite({
    tenants: [info],
    clusterProblems: [],
    jobs: null,
    siteNames: {},
    twoPrimaries,
    site: { findings: [], interrupted: null, autoFailover: failoverInfos.ready, ...site },
  });
  const survival = survivalIn(clusterInfo(3), null, site)(info);
  return { findings, state: autoFailover.state, survival, isUrgent: findings.some(needsAction) };
}

test.each([
  ['a healthy primary', primary(), [], 'yes', 'ready', false],
  ['a healthy standby', standby(), [], 'yes', 'ready', false],
  ['a primary without a copy', primary({ followers: [] }), [], 'no', 'ready', false],
  ['a stopped standby', standby({ obstacle: { kind: 'stopped' } }), [], 'no', 'not-possible', true],
  ['the primary of a stopped standby', primary(), remote('stopped'), 'no', 'not-possible', true],
  ['a standby without its archive', standby({ obstacle: { kind: 'refused' } }), [], 'partly', 'ready', true],
  ['the primary of one without its archive', primary(), remote('refused'), 'partly', 'ready', true],
  ['a delayed standby', standby({ applyDelayMs: 1 }), [], 'partly', 'ready', false],
  ['a standby with a target', { ...standby(), recoveryUntilScn: endScn }, [], 'partly', 'ready', false],
  ['the standby of a closed primary', standby(), remote('closed'), 'yes', 'not-possible', true],
])('%s', (_, info, unready, ...expected) => {
  const { survival, state, isUrgent } = assess(info, { unready });
  expect([survival.site.verdict, state, isUrgent]).toEqual(expected);
});

test('the advice for a tenant without an archive is to set a default only if the site has none', () => {
  const answerWith = defaultArchive => assess(primary(), { defaultArchive }).survival.mistake;
  expect(answerWith(null)).toMatchObject({ verdict: 'no', fix: expect.stringContaining('archive default') });
  expect(answerWith('file:///a')).toMatchObject({ verdict: 'no', fix: expect.stringContaining('by itself') });
});

test('a standby that stores log without applying it does not count, but a sound one beside it does', () => {
  const stuck = { ...follower, appliedLsn: 0, appliedScn: endScn - 90e6 };
  expect(assess(primary({ followers: [stuck] })).survival.site).toMatchObject({
    verdict: 'partly',
    lossSeconds: 90,
  });
  const both = primary({ followers: [stuck, { ...follower, site: 's3' }] });
  expect(assess(both, { unready: remote('stopped') }).survival.site.verdict).toBe('yes');
});

test('automatic failover is not ready while a primary is closed, and is ready as soon as it opens', () => {
  const closed = primary({ writesRefused: 'its restart check waits', settling: true });
  expect(assess(closed)).toMatchObject({
    state: 'not-possible',
    survival: { server: { verdict: 'partly' } },
  });
  const autoFailover = withReadiness(failoverInfos.ready, unreadyAmong([closed]));
  expect(assess(closed, { autoFailover }).findings.map(({ area }) => area)).toEqual(['tenant', 'failover']);
  expect(assess(primary(), { autoFailover })).toMatchObject({ state: 'ready', findings: [] });
});

test('a site that lacks the observer would stop with the other one, and both sites say so', () => {
  const verdictOf = (info, autoFailover) => assess(info, { autoFailover }).survival.site.verdict;
  const reported = incomingTakeover(siteView({ observer: down }), failoverPlan());
  expect(verdictOf(standby(), failoverInfo({ observer: down }))).toBe('partly');
  expect(verdictOf(primary(), failoverInfo({ observer: down }, failoverPlan([])))).toBe('partly');
  expect(verdictOf(primary(), infoOf(siteView(), failoverPlan([]), reported))).toBe('partly');
  expect(verdictOf(standby(), failoverInfos.ready)).toBe('yes');
  expect(verdictOf(standby(), failoverInfo({ observer: down, settings: { observeOnly: true } }))).toBe('yes');
});

test('SCNs that are ahead of the clock need action, and spoil a restore to a time', () => {
  const archive = {
    dest: 's3://b',
    state: 'DOING',
    archivedLsn: endLsn,
    checkpointScn: endScn,
    restorableFromScn: 0,
  };
  expect(assess(primary({ archive, aheadSeconds: 600 }))).toMatchObject({
    isUrgent: true,
    survival: { mistake: { verdict: 'partly' } },
  });
});

test('a stuck statement is named with its tenant', () => {
  const stuck = { seconds: 130, statement: 'DELETE FROM "customer" WHERE id = ?' };
  const assessed = assess(primary({ stuck }));
  expect(assessed.isUrgent).toBe(true);
  expect(attention(primary({ stuck }))).toContain(stuck.statement);
});

test('two primaries come first, once however many proxies see them', () => {
  const { findings } = assess(primary(), { interrupted: { kind: 'failover', tenants: 1 } }, ['t1', 't1']);
  expect(findings).toMatchObject([
    { severity: 'critical', tenant: 't1', commands: [{ args: ['status', 't1'], isElsewhere: true }] },
    {
      severity: 'warning',
      commands: [{ args: ['resume', '--all'] }, { args: ['rollback', '--all'] }],
    },
  ]);
});

test.for([
  ['binds the primary', failoverInfos.ready, ['resume', '--all']],
  ['is only observed', { ...failoverInfos.ready, observeOnly: true }, ['resume', '--all', '--primary-down']],
  ['does not exist', undefined, ['resume', '--all', '--primary-down']],
])('the advice for an unfinished failover where a lease %s', ([, autoFailover, args]) => {
  const site = { findings: [], interrupted: { kind: 'failover', tenants: 1 }, autoFailover };
  const facts = { tenants: [], clusterProblems: [], jobs: null, siteNames: {}, twoPrimaries: [], site };
  expect(assessSite(facts).findings.flatMap(({ commands }) => commands)).toContainEqual(
    expect.objectContaining({ args }),
  );
});

test.each([
  ['Follow it: obstandby reinstate t1. If it is lost, wait.', ['reinstate', 't1'], true],
  ['Run obstandby auto-failover enable again.', ['auto-failover', 'enable'], true],
  [
    'Start it: obstandby cluster start-server 10.0.0.1:2885',
    ['cluster', 'start-server', '10.0.0.1:2885'],
    true,
  ],
  [
    String.raw`obstandby x --from 'a:1;b'\''s 2' FILE (see above)`,
    ['x', '--from', "a:1;b's 2", 'FILE'],
    false,
  ],
  ['Run obstandby resume first at oslo.', ['resume', 'first'], true],
])('the command in: %s', (text, args, isComplete) => {
  expect(commandsIn(text, 'first')).toMatchObject([{ args, isComplete }]);
});

test.each([
  [{ usedBytes: 7e6 }, []],
  [{ usedBytes: 9e6 }, ['advice']],
  [{ usedBytes: 9.99e6 }, ['warning']],
  [{ usedBytes: 5e7, limitBytes: 0 }, []],
  [{ users: 9_000 }, ['advice']],
])('a primary that uses %o of its limits gets %o, and its standby nothing', (used, severities) => {
  const usage = { usedBytes: 0, limitBytes: 1e7, users: 1, tokens: [], ...used };
  expect(assess(primary({ usage })).findings).toMatchObject(
    severities.map(severity => ({ severity, area: 'limit' })),
  );
  expect(assess({ ...standby(), usage }).findings).toEqual([]);
});
