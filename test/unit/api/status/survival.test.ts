import { describe, expect, test } from 'vitest';
import { siteSurvival, survivalIn } from '../../../../src/api/status/survival.ts';
import { absentArchive } from '../../../../src/archive/identity/id-object.ts';
import { figureTexts, reasonTexts } from '../../../../src/client/survival-text.ts';
import { unknownLag } from '../../../../src/standby/sync-status.ts';
import { clusterInfo } from '../../../support/cluster-info.ts';
import { failoverInfo, failoverInfos, failoverPlan, staying } from '../../../support/failover-view.ts';
import { tenantInfo } from '../../../support/tenant-info.ts';

const { log, createTime } = tenantInfo();
const noProblems = { jobs: [], restoreTestTimes: {} };
const follower = (seconds = 0, more = {}) => ({
  connected: true,
  ackedLsn: log.endLsn - seconds,
  ackedScn: log.endScn - seconds * 1e6,
  ...more,
});
const archive = (more = {}, seconds = 0) => ({
  dest: 's3://backups',
  state: 'DOING',
  comment: '',
  archivedLsn: log.endLsn - seconds,
  checkpointScn: log.endScn - seconds * 1e6,
  restorableFromScn: 5e6,
  ...more,
});
const standby = (seconds, more = {}) => {
  const stage = { seconds, bytes: 1 };
  const lag = { transport: stage, flush: stage, apply: stage };
  return { role: 'STANDBY', standby: { source: 'SERVICE=a:1', syncStatus: 'NORMAL', lag, ...more } };
};
const safe = { followers: [follower()], archive: archive() };

/** Also checks that every answer but `yes` names a command. */
function survival(tenant, cluster = clusterInfo(3), jobs = noProblems) {
  const answers = survivalIn(cluster, jobs)(tenantInfo(tenant));
  for (const { verdict, fix } of Object.values(answers))
    expect(fix).toEqual(verdict === 'yes' ? null : expect.stringMatching(/obstandby [a-z]/));
  return answers;
}
const verdictsOf = (...all) => Object.values(survival(...all)).map(({ verdict }) => verdict);

test('the three questions are answered apart', () => {
  expect(verdictsOf(safe)).toEqual(['yes', 'yes', 'yes']);
  expect(verdictsOf({}, clusterInfo(1))).toEqual(['no', 'no', 'no']);
  expect(verdictsOf({})).toEqual(['yes', 'no', 'no']);
  expect(verdictsOf({ followers: [follower()] }, clusterInfo(1))).toEqual(['partly', 'yes', 'no']);
  expect(verdictsOf({ archive: archive() }, clusterInfo(1))).toEqual(['partly', 'partly', 'yes']);
  expect(verdictsOf({ archive: archive({ dest: 'file:///a' }) }, clusterInfo(1))).toEqual([
    'no',
    'no',
    'yes',
  ]);
  expect(verdictsOf(standby(1), clusterInfo(1))).toEqual(['partly', 'yes', 'unknown']);
});

test('a single server is survived if its tenant would fail over by itself without loss', () => {
  const verdict = (autoFailover, level = 'maximum-availability') => {
    const tenant = tenantInfo({ ...safe, name: 'shop', protection: { level } });
    return survivalIn(clusterInfo(1), noProblems, { autoFailover })(tenant).server.verdict;
  };
  const { ready, ...others } = failoverInfos;
  expect(verdict(ready)).toBe('yes');
  expect(verdict(failoverInfo({}, failoverPlan([0], [staying('mail')])))).toBe('yes');
  expect(verdict(failoverInfo({}, failoverPlan([0], [staying('shop')])))).toBe('partly');
  expect(verdict(ready, 'resynchronization')).toBe('partly');
  for (const info of Object.values(others)) expect(verdict(info)).toBe('partly');
});

test.each([{ roleEpoch: 0 }, { dormant: 'unelected' }, { failure: { message: 'damaged' } }])(
  'nothing is known about a tenant with %o',
  tenant => expect(verdictsOf({ ...safe, ...tenant })).toEqual(['unknown', 'unknown', 'unknown']),
);

describe('the loss of a server', () => {
  /** `changes` applies to the user tenant's replicas, by node or to `all`; null removes one. */
  function cluster(servers, changes, more = {}) {
    const whole = clusterInfo(servers);
    const replicas = whole.replicas.flatMap(replica => {
      if (replica.tenantId === 1) return { ...replica, ...changes.all, ...changes.sys };
      return changes[replica.nodeId] === null
        ? []
        : { ...replica, ...changes.all, ...changes[replica.nodeId] };
    });
    return { ...whole, replicas, ...more };
  }
  const all = { arbiter: 'a' };
  const active = { isArbiterActive: true };

  test.each([
    ['2F', cluster(2, {}), 'partly', /one alone cannot serve/],
    ['3F with a replica down', cluster(3, { n3: null }), 'no', /zone3 is down/],
    ['3F with a replica being rebuilt', cluster(3, { n2: { isImpaired: true } }), 'no', /zone2/],
    ['3F with a damaged replica', cluster(3, { n2: { damage: {} } }), 'no', /zone2/],
    ['3F with a dormant replica', cluster(3, { n2: { dormant: true } }), 'unknown', /dormant/],
    ['5F with a replica down', cluster(5, { n3: null }), 'yes', /take over/],
    ['1F and two read-only replicas', cluster(3, { all: { members: ['n1'] } }), 'partly', /only one replica/],
    ['2F1A', cluster(2, { all }, active), 'yes', /take over/],
    ['2F1A without its arbiter', cluster(2, { all }, { isArbiterActive: false }), 'no', /arbiter/],
    ['2F1A without a report on its arbiter', cluster(2, { all }), 'unknown', /arbiter/],
    [
      'a degraded 2F1A',
      cluster(2, { all, n1: { members: ['n1'], degraded: ['n2'] } }, active),
      'no',
      /zone2/,
    ],
    ['4F1A with a replica down', cluster(4, { all, n4: null }, active), 'yes', /take over/],
    ['4F1A without its arbiter', cluster(4, { all }, { isArbiterActive: false }), 'yes', /take over/],
    ['3F whose sys has one replica', cluster(3, { sys: { members: ['n1'] } }), 'no', /sys tenant/],
    ['a status that may be stale', cluster(3, {}, { problem: 'timeout' }), 'unknown', /root service/],
  ])('%s', (_, status, verdict, reason) => {
    expect(survival(safe, status).server).toMatchObject({ verdict, reason: expect.stringMatching(reason) });
  });

  test('the fix names the zones that exist', () => {
    expect(survival({}, cluster(3, { all: { members: ['n1'] } })).server.fix).toContain(
      "obstandby tenant alter t1 --locality 'F@zone1,F@zone2,F@zone3'",
    );
  });
});

test.each([
  ['a lagging standby', { followers: [follower(90)] }, 'partly', 90],
  ['a disconnected standby that has all log', { followers: [follower(0, { connected: false })] }, 'no'],
  [
    'the connected of two standbys',
    { followers: [follower(0, { connected: false }), follower(2)] },
    'yes',
    2,
  ],
  ['a standby of unknown position', { followers: [follower(0, { ackedScn: undefined })] }, 'unknown'],
  ['an archive elsewhere', { archive: archive({}, 3) }, 'partly', 3],
  [
    'an archive at a loopback endpoint',
    { archive: archive({ dest: 's3://b?endpoint=http://127.0.0.1:9' }) },
    'no',
  ],
  ['an archive that cannot be restored', { archive: archive({ fault: 'needs-backup' }) }, 'no'],
  ['a standby site that has fallen back on the archive', standby(1, { transport: 'archive' }), 'partly', 1],
  ['a standby site that lags', standby(90), 'partly', 90],
  ['a standby site without its primary', standby(1, { syncStatus: 'CHECK NETWORK' }), 'no'],
  ['a standby site that does not know its lag', standby(0, { lag: unknownLag }), 'unknown'],
  ['a fenced old primary', { ...standby(0), fenced: true }, 'no'],
  [
    "a group's standby that another member holds back",
    { group: {}, ...standby(0, { lag: { ...standby(0).standby.lag, apply: { seconds: 90, bytes: 1 } } }) },
    'partly',
    90,
  ],
  [
    'the primary of such a standby',
    { group: {}, followers: [follower(0, { appliedLsn: 0, appliedScn: log.endScn - 90e6 })] },
    'partly',
    90,
  ],
])('the loss of a site with %s', (_, tenant, verdict, lossSeconds) => {
  const { site } = survival(tenant);
  expect([site.verdict, site.lossSeconds]).toEqual([verdict, lossSeconds]);
});

describe('a mistaken DELETE', () => {
  test.each([
    ['the whole log and no backup', archive({ restorableFromScn: 0 }), 'yes', createTime],
    ['a log older than this copy', archive({ restorableFromScn: 5 }), 'yes', 5],
    [
      'its objects deleted',
      archive({ fault: 'unavailable', comment: absentArchive('s3://b').message }),
      'no',
    ],
    ['a lag', archive({}, 90), 'partly', 5e6],
    ['only a backup time', archive({ restorableFromScn: undefined, lastBackupTime: 7e6 }), 'yes', 7e6],
    ['no inspection yet', archive({ restorableFromScn: null }), 'unknown'],
    ['no usable backup', archive({ fault: 'needs-backup' }), 'no'],
    ['a stop', archive({ state: 'STOP' }), 'no'],
    ['a pause', archive({ state: 'SUSPEND' }), 'no'],
    ['an interruption', archive({ state: 'INTERRUPTED' }), 'no'],
    ['an archiver that is starting', archive({ state: 'BEGINNING' }), 'unknown'],
  ])('an archive with %s', (_, given, verdict, from) => {
    const { mistake } = survival({ archive: given });
    expect([mistake.verdict, mistake.restorableFrom]).toEqual([verdict, from]);
  });

  test('restore tests count, and missing results are not taken for good ones', () => {
    const mistake = jobs => survival(safe, clusterInfo(3), jobs).mistake;
    const failed = { tenant: 't1', kind: 'restore-test', failed: true };
    expect(mistake({ ...noProblems, jobs: [failed] }).verdict).toBe('no');
    expect(mistake(null).verdict).toBe('unknown');
    expect(figureTexts(mistake({ jobs: [], restoreTestTimes: { 1002: 9e6 } }), 't1')).toEqual([
      'Restorable from 1970-01-01 00:00:05 UTC until now.',
      'Last tested 1970-01-01 00:00:09 UTC.',
    ]);
    expect(figureTexts(mistake(noProblems), 't1')[1]).toMatch(/^Never tested.*jobs run restore-test t1$/);
    // The tests may be scheduled already, as they are after `obstandby init`.
    expect(figureTexts(mistake(noProblems), null)[1]).toMatch(/^Not all tested.*obstandby jobs list$/);
    expect(figureTexts(mistake({ jobs: [] }), 't1')[1]).toMatch(/unknown/);
  });
});

test("a site's answer is its worst tenant's, and has only the figures that hold for all", () => {
  const tenants = {
    c: { archive: archive({ restorableFromScn: 8e6 }) },
    b: { archive: archive({ dest: 'file:///a' }) },
    a: { archive: archive() },
    d: safe,
  };
  const { site, mistake } = siteSurvival(
    Object.entries(tenants).map(([name, tenant]) => ({ name, survival: survival({ ...tenant, name }) })),
  );
  expect(site).toMatchObject({ verdict: 'no', counts: { no: 1, unknown: 0, partly: 2, yes: 1 } });
  expect(site.lossSeconds).toBeUndefined();
  expect(reasonTexts(site).map(text => text.split(':')[0])).toEqual(['b', 'a and 1 more']);
  expect(mistake).toMatchObject({ verdict: 'yes', restorableFrom: 8e6, testedTime: null });
  expect(siteSurvival([])).toBeNull();
});

test.each([
  ['in sync', {}],
  ['cut off', { syncStatus: 'CHECK NETWORK', lag: unknownLag }],
])('a site that only reads, and is %s, is advised neither more servers nor a failover', (_, state) => {
  const answers = survival(standby(1, { source: 'SERVICE=a:1 USER=reader:1@t', ...state }), clusterInfo(1));
  expect(JSON.stringify(answers)).not.toMatch(/zones|replicas|failover/);
});
