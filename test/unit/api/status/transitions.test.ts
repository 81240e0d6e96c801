import { expect, test } from 'vitest';
import { diagnose } from '../../../../src/api/status/causes.ts';
import { assessSite, needsAction, progressText, siteAdvice } from '../../../../src/api/status/findings.ts';
import { transitionMs } from '../../../../src/base/limits.ts';
import { witnessInfo } from '../../../../src/replica/leader/awaited-witnesses.ts';
import { clusterInfo } from '../../../support/cluster-info.ts';
import { down, failoverInfo, failoverInfos, failoverPlan, staying } from '../../../support/failover-view.ts';
import { tenantInfo } from '../../../support/tenant-info.ts';

const now = 1_000e6;
const recent = { time: now - 1e6 };
const long = { time: now - transitionMs * 1_000 };
const lost = { subject: 'oslo', problem: 'it is silent', nextStep: 'Start it.', cause: 'site' };

function shown(tenant, more = {}) {
  const site = { pairings: [{ site: 'oslo', id: 's2' }], findings: [], interrupted: null, ...more };
  const tenants = [tenantInfo(tenant)];
  const facts = {
    tenants,
    site,
    siteNames: {},
    clusterProblems: [],
    jobs: null,
    twoPrimaries: [],
    time: now,
  };
  const { findings, autoFailover } = assessSite(facts);
  const { causes } = diagnose({ ...facts, findings, autoFailover, cluster: clusterInfo(1), proxies: [] });
  const { nextStep } = siteAdvice(site, findings)(tenants[0]);
  return { causes, findings, autoFailover, inProgress: progressText(findings), nextStep };
}

const standby = (syncStatus, more = {}) => ({
  role: 'STANDBY',
  standby: {
    source: 'SERVICE=b:1',
    sourceSite: 's2',
    syncStatus,
    comment: 'why',
    lag: { datumTime: null },
    ...more,
  },
});
const step = (nextStepCode, nextStep = 'Run obstandby rollback t1') => ({ nextStepCode, nextStep });
const running = {
  role: 'STANDBY',
  switchoverStatus: 'SWITCHING TO PRIMARY',
  ...step('wait-for-role-change'),
};
const sealed = { ...standby('NOT AVAILABLE'), ...step('role-change-unfinished') };
const checking = { writesRefused: 'not yet', settling: true, ...step('wait-for-restart-check') };
const unpolled = {
  cold: true,
  writesRefused: 'the restart check waits',
  awaited: { archive: null, sites: ['s2'] },
  ...step('restart-check-unanswered'),
};
const slow = { ...checking, awaited: { archive: 's3://b', sites: [], isPending: true } };

test.each([
  ['the target of a switchover', { ...running, roleChange: recent }, {}],
  ['its sealed source', { ...sealed, roleChange: recent }, {}],
  ['a new standby that connects', { ...standby('NOT AVAILABLE'), roleChange: recent }, {}],
  [
    'a cold handover',
    { ...running, nextStep: null, nextStepCode: undefined, cold: true },
    { transition: 'role-change' },
  ],
  ['a restart check', checking, {}],
  ['a slow restart check just after the start', slow, { transition: 'start' }],
  ['a cold primary before the first poll', unpolled, { transition: 'start' }],
])('%s is in progress, without a cause or advice, and all is not yet well', (_, tenant, site) => {
  const { causes, findings, inProgress, nextStep } = shown(tenant, site);
  expect({ causes, inProgress }).toEqual({ causes: [], inProgress: expect.any(String) });
  expect(findings).toMatchObject([{ nextStep: null, commands: [] }]);
  expect(findings.some(needsAction)).toBe(true);
  expect(nextStep ?? '').not.toContain('obstandby');
});

test.each([
  ['a role change that is stuck', { ...running, roleChange: long }, { transition: 'role-change' }],
  [
    'an interrupted one',
    { ...running, ...step('role-change-unfinished'), roleChange: recent },
    { transition: 'start' },
  ],
  ['a seal that no site has taken', { ...sealed, roleChange: long }, { transition: 'role-change' }],
  ['a log that an operator has sealed', sealed, { transition: 'start' }],
  ['a seal whose target is lost', { ...sealed, roleChange: recent }, { findings: [lost] }],
  ['a restart check that stays slow', slow, {}],
  ['a cold primary whose standby is lost', unpolled, { transition: 'start', findings: [lost] }],
  ['a failed restart check', { ...unpolled, cold: undefined }, { transition: 'start' }],
  ['an objection to opening', { ...checking, objection: 'it is older' }, { transition: 'start' }],
  ['a full disk after a switchover', { writesRefused: 'the log disk is full', roleChange: recent }, {}],
  [
    'a standby whose source is lost',
    { ...standby('CHECK NETWORK'), roleChange: recent },
    { transition: 'start', findings: [lost] },
  ],
])('%s is critical and named', (_, tenant, site) => {
  const [first] = shown(tenant, site).causes;
  expect(first?.severity).toBe('critical');
  expect(`${first.problem} ${first.names?.join()}`).toContain('t1');
});

test('a standby whose source restarts waits, unless that has failed to open or stays closed', () => {
  const codes = (datumTime, problem) =>
    shown(standby('WAIT LOG STREAM CREATED', { lag: { datumTime } }), {
      unready: [{ tenant: 't1', kind: 'closed', problem, remote: { id: 's2', site: 'oslo', tenant: 't1' } }],
    }).causes.map(({ code }) => code);
  expect(codes(recent.time, 'it takes no writes')).toEqual([]);
  expect(codes(long.time, 'it takes no writes')).toEqual(['no-primary']);
  expect(codes(recent.time, 'it failed to open')).toEqual(['no-primary']);
});

test('a transition excuses the obstacles of automatic failover, but not a lost observer or lease', () => {
  const during = autoFailover => shown({}, { transition: 'role-change', autoFailover });
  expect(during(failoverInfo({}, failoverPlan([])))).toMatchObject({
    causes: [],
    autoFailover: { state: 'not-possible', isChanging: true, steps: [] },
  });
  expect(during(failoverInfo({ observer: down })).causes).toMatchObject([{ code: 'observer' }]);
  expect(during(failoverInfos['no-lease']).causes).toMatchObject([{ code: 'lease' }]);
});

test.each([
  ['role-change', failoverInfo({ state: { phase: 'ending' } }), 'being disabled'],
  ['start', failoverInfo({ peer: { outcome: 'unknown' } }), 'not enabled at rome'],
  ['start', failoverInfo({ observer: { outcome: 'unknown' } }), 'lost its journal'],
])('a %s does not excuse what only an operator can end (%#)', (transition, autoFailover, problem) => {
  const { causes, findings } = shown({}, { transition, autoFailover });
  expect(causes).not.toEqual([]);
  expect(findings.map(each => each.problem)).toContainEqual(expect.stringContaining(problem));
});

test.each(['no-lease', 'replaced'])('a start excuses a missing lease: %s', state => {
  expect(shown({}, { transition: 'start', autoFailover: failoverInfos[state] }).causes).toEqual([]);
});

test('the restart check of a tenant without an archive is in progress for a bounded time', () => {
  const after = termMs =>
    shown({
      ...checking,
      ...witnessInfo({
        view: { writesRefused: { details: { waiting: 'restart check' } } },
        archive: null,
        termMs,
      }),
    }).causes;
  expect(after(transitionMs - 1)).toEqual([]);
  expect(after(transitionMs)).toMatchObject([
    { severity: 'critical', problem: expect.stringMatching(/no response from the standbys$/) },
  ]);
});

const follower = { site: 's3', connected: false, ackedLsn: 0, ackedTime: null };
const unbacked = { archive: { state: 'DOING', fault: 'needs-backup', comment: 'no backup', dest: 's3://b' } };
const moving = { moving: ['t1'] };

test.each([
  ['a primary whose new standby is being copied', { followers: [{ ...follower, isCopying: true }] }, {}],
  ['a tenant that has arrived, before its first backup', { ...unbacked, roleChange: long }, moving],
  ['one whose old copies are going', { followers: [follower] }, moving],
])('%s raises no cause, however long it takes', (_, tenant, site) => {
  expect(shown(tenant, site)).toMatchObject({ causes: [], inProgress: expect.any(String) });
});

test.each([
  ['a copy that has ended without a standby', { followers: [follower] }, {}],
  [
    'a lost standby beside a copy',
    { followers: [follower, { ...follower, site: 's4', isCopying: true }] },
    {},
  ],
  ['a missing backup without a move', unbacked, {}],
  ['a failing archive during a move', { archive: { ...unbacked.archive, fault: 'unavailable' } }, moving],
  ['a full disk during a move', { writesRefused: 'the log disk is full' }, moving],
])('%s is a cause', (_, tenant, site) => {
  expect(shown(tenant, site).causes).toHaveLength(1);
});

test('a move excuses only the obstacles of automatic failover that its own tenant causes', () => {
  const causesIf = name =>
    shown(unbacked, { ...moving, autoFailover: failoverInfo({}, failoverPlan([], [staying(name, 'why')])) })
      .causes;
  expect([causesIf('t1').length, causesIf('t10').length]).toEqual([0, 1]);
});

test('a site that only reads is not advised to fail over when its source is lost', () => {
  const reader = standby('CHECK NETWORK', { source: 'SERVICE=b:1 USER=reader:1@t1' });
  const { causes } = shown(
    { ...reader, ...step('source-failing', 'obstandby failover t1') },
    { findings: [lost] },
  );
  expect(causes).toMatchObject([
    { severity: 'warning', nextStep: 'Start oslo, or repair the network to it.' },
  ]);
});
