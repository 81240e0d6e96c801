import { expect, test } from 'vitest';
import { overviewOf, selectTenants } from '../../../../src/ops/dashboard/overview.ts';
import { unknownLag } from '../../../../src/standby/sync-status.ts';
import { clusterInfo } from '../../../support/cluster-info.ts';
import { failoverInfos } from '../../../support/failover-view.ts';
import { tenantInfo } from '../../../support/tenant-info.ts';

const { endLsn, endScn } = tenantInfo().log;
const cluster = { clusterName: 'rome', servers: [], tenants: [], replicas: [], silent: [], problem: null };

const overview = (tenants, differences = {}, jobs = null, proxies = [], autoFailover) =>
  overviewOf(
    {
      time: 100_000,
      jobs,
      site: { pairings: [], findings: [], interrupted: null, autoFailover },
      proxies,
      registered: [],
      tenants: tenants.map(tenantInfo),
      cluster: { ...cluster, ...differences },
      siteNames: { s2: 'oslo' },
    },
    () => [],
  );
const summary = tenant => overview([tenant]).tenants[0];

const follower = (bytes, seconds, connected = true) => ({
  site: 's2',
  address: 'a:1;b:1',
  connected,
  ackedLsn: endLsn - bytes,
  ackedScn: endScn - seconds * 1e6,
});
const archive = (bytes, seconds, state = 'DOING') => ({
  dest: 's3://backups',
  restorableFromScn: 0,
  state,
  comment: '',
  archivedLsn: endLsn - bytes,
  checkpointScn: endScn - seconds * 1e6,
});
const standby = (lag, syncStatus = 'NORMAL') => ({
  role: 'STANDBY',
  standby: { source: 'SERVICE=a:1;b:1 USER=root@t1', sourceSite: 's2', syncStatus, comment: 'refused', lag },
});

test("a primary's data at risk is what its closest copy lacks", () => {
  expect(
    summary({ followers: [follower(900, 9), follower(100, 1)], archive: archive(300, 3) }),
  ).toMatchObject({
    health: 'ok',
    atRisk: { bytes: 100, seconds: 1 },
    archiveLag: { bytes: 300, seconds: 3 },
  });
  expect(summary({ followers: [follower(900, 9)], archive: archive(300, 3) }).atRisk).toEqual({
    bytes: 300,
    seconds: 3,
  });
});

test("a standby's data at risk is what it has not flushed, so an apply delay is no risk", () => {
  const [little, much] = [
    { bytes: 10, seconds: 0.1 },
    { bytes: 9_000, seconds: 3_600 },
  ];
  expect(summary(standby({ transport: little, flush: little, apply: much }))).toMatchObject({
    health: 'ok',
    atRisk: little,
  });
});

test.each([
  ['a primary without any copy', {}, 'warning', /no standby is connected/],
  [
    'a primary whose archive was stopped',
    { archive: archive(0, 0, 'STOP') },
    'warning',
    /nothing is archived/,
  ],
  [
    'a primary whose archive is interrupted',
    { archive: archive(0, 0, 'INTERRUPTED') },
    'critical',
    /INTERRUPTED/,
  ],
  [
    'a standby that has never heard its source',
    standby(unknownLag, 'CHECK NETWORK'),
    'critical',
    /CHECK NETWORK/,
  ],
  ['a tenant without a leader', { roleEpoch: 0, settling: true }, 'critical', /no leader/],
  [
    'a leader of an older release',
    { followers: [{ ...follower(0, 0), ackedScn: undefined }] },
    'warning',
    /unknown/,
  ],
])('%s is not shown as protected, or with a lag of zero', (_, tenant, health, problem) => {
  expect(summary(tenant)).toMatchObject({ health, atRisk: null, problem: expect.stringMatching(problem) });
});

test('tenants are listed worst first, and the headline and the first step are about the worst', () => {
  const { tenants, headline, health, nextSteps, remoteSites } = overview([
    { name: 'fine-b', followers: [follower(50, 2)] },
    { name: 'fine-a', followers: [follower(0, 0)] },
    { name: 'away', followers: [follower(10, 1, false)] },
    { name: 'slow', followers: [follower(10, 90)] },
    { name: 'closed', writesRefused: 'the log disk is full', nextStep: 'Free some space.' },
  ]);
  expect(tenants.map(({ name }) => name)).toEqual(['closed', 'slow', 'away', 'fine-a', 'fine-b']);
  expect([health, headline]).toEqual([
    'critical',
    'closed: the log disk is full. Clients of 1 of 5 tenants are refused.',
  ]);
  expect(nextSteps[0]).toBe('closed: Free some space.');
  expect(remoteSites).toEqual([
    {
      name: 'oslo',
      role: 'standby',
      addresses: ['a:1', 'b:1'],
      servers: [],
      tenants: 4,
      connected: 3,
      lagging: 1,
    },
  ]);
});

test('the headline says protected only if every answer is yes and the cluster is healthy', () => {
  const jobs = { queue: { problem: null }, jobs: [] };
  const two = (tenant, status = clusterInfo(3), proxies = []) =>
    overview(
      ['a', 'b'].map(name => ({ name, ...tenant })),
      status,
      jobs,
      proxies,
    );
  const safe = { followers: [follower(10, 0.04)], archive: archive(0, 0) };
  const stage = { bytes: 0, seconds: 0 };
  expect(two(safe)).toMatchObject({
    health: 'ok',
    headline:
      'All 2 tenants are protected against the loss of a server, the loss of a site and a mistaken DELETE.',
  });
  expect(two({ ...safe, archive: null }).headline).toBe(
    'All 2 tenants are running, but not fully protected against a mistaken DELETE.',
  );
  expect(two(standby({ transport: stage, flush: stage, apply: stage })).headline).toBe(
    'All 2 tenants are running; protection against a mistaken DELETE is not known here.',
  );
  expect(two(safe, { problem: 'no majority' })).toMatchObject({
    health: 'warning',
    nextSteps: [expect.stringContaining('no majority')],
  });
  expect(two(safe, clusterInfo(3), [{ isSilent: false, twoPrimaries: ['a'] }])).toMatchObject({
    health: 'critical',
    headline: expect.stringContaining('two sites'),
  });
});

test('a standby site counts standbys, and its source is not connected while it reads the archive', () => {
  const tenant = standby(unknownLag);
  const { servers, remoteSites } = overview(
    [{ ...tenant, standby: { ...tenant.standby, transport: 'archive' } }],
    clusterInfo(1),
  );
  expect(servers).toMatchObject([{ sqlAddress: 'n1:2881', leaders: 1, primaries: 0, standbys: 1 }]);
  expect(remoteSites).toMatchObject([{ name: 'oslo', tenants: 1, connected: 0 }]);
});

test('a site that no standby reaches is one problem, not one for each tenant', () => {
  const lost = name => ({
    ...standby(unknownLag, 'CHECK NETWORK'),
    name,
    nextStep: `Check a: failover ${name}`,
  });
  expect(overview(['b', 'c', 'd'].map(lost))).toMatchObject({
    health: 'critical',
    headline: 'oslo has been unreachable. If it is down, no site takes writes for 3 tenants.',
    causes: [{ code: 'site', severity: 'critical', tenants: 3 }],
    nextSteps: [expect.stringContaining('failover --all --plan'), 'b and 2 more: Check a: failover b'],
  });
  expect(overview([lost('b'), lost('c'), standby(unknownLag)]).headline).toMatch(
    /^b: it cannot reach its source \(and 1 more like it/,
  );
});

test('a server that has not heard from a site names it by what that site registered', () => {
  const registered = [{ site: { id: 's2', clusterName: 'oslo', servers: [] }, route: {} }];
  const tenants = [tenantInfo({ followers: [follower(0, 0)] })];
  const status = { time: 0, jobs: null, proxies: [], siteNames: {}, cluster, registered, tenants };
  expect(overviewOf(status, () => []).remoteSites).toMatchObject([{ name: 'oslo' }]);
});

test.each([
  { interrupted: { kind: 'switchover', tenants: 2 }, findings: [] },
  { interrupted: null, findings: [{ subject: 'oslo', problem: 'it is silent', nextStep: 'Start it.' }] },
])('a problem of the whole site is in the headline and the steps: %o', site => {
  const tenants = [tenantInfo({ followers: [follower(0, 0)] })];
  const status = { time: 0, jobs: null, proxies: [], siteNames: {}, cluster, registered: [], tenants, site };
  expect(overviewOf(status, () => [])).toMatchObject({
    health: 'warning',
    headline: expect.stringMatching(/(is unfinished|is silent)\. The tenant is served\.$/),
    nextSteps: [expect.stringMatching(/resume --all|Start it/)],
  });
});

test('a selection shortens the list of tenants, and nothing else', () => {
  const whole = overview([
    { name: 'Shop-1' },
    { name: 'shop-2', followers: [follower(0, 0)] },
    { name: 'crm' },
  ]);
  const names = selection => selectTenants(whole, selection).tenants.map(({ name }) => name);
  expect(selectTenants(whole, {})).toEqual(whole);
  expect(names({ search: ' SHOP' })).toEqual(['Shop-1', 'shop-2']);
  expect(names({ search: 'shop', lacking: 'site' })).toEqual(['Shop-1']);
  expect(selectTenants(whole, { search: 'shop', limit: 0 })).toEqual({
    ...whole,
    counts: { all: 3, primaries: 3, standbys: 0, matching: 2 },
    tenants: [],
  });
});

test('a failed job is a warning, and the last backup is shown by its age', () => {
  const tenant = { name: 'shop', archive: { ...archive(0, 0), lastBackupTime: 40e6 } };
  const jobs = { queue: { problem: null }, jobs: [{ tenant: 'shop', kind: 'backup', failed: true }] };
  expect(overview([tenant], {}, jobs)).toMatchObject({
    health: 'warning',
    headline: 'shop: the backup job failed. The tenant is served.',
    tenants: [{ backupAgeSeconds: 60 }],
  });
});

test.each([
  ['ready', 'ok', /^t1 is running/, 0],
  ['observe-only', 'ok', /^t1 is running/, 0],
  ['not-possible', 'warning', /^This site cannot use the observer at obs:2889\./, 1],
  ['failed-over', 'warning', /this site has replaced rome/, 1],
  ['no-lease', 'critical', /^This site has no lease/, 2],
  ['replaced', 'critical', /^This site was replaced by rome/, 1],
])('automatic failover in state %s makes the site %s', (state, health, headline, steps) => {
  const shown = overview([{ followers: [follower(0, 0)] }], {}, null, [], failoverInfos[state]);
  expect(shown).toMatchObject({ health, headline: expect.stringMatching(headline), autoFailover: { state } });
  expect(shown.nextSteps).toHaveLength(steps);
});

test('primaries without the lease are critical while the root service does not respond', () => {
  const shown = overview([{ followers: [follower(0, 0)], lacksLease: true, writesRefused: 'no lease' }]);
  expect(shown).toMatchObject({ health: 'critical', tenants: [{ health: 'critical' }] });
  expect(shown.headline).toContain('lacks the lease');
});

test('a takeover leads the page, although the standbys that stayed are critical', () => {
  const left = standby(unknownLag, 'CHECK NETWORK');
  const shown = overview([left, { ...left, name: 't2' }], {}, null, [], failoverInfos['failed-over']);
  expect(shown).toMatchObject({ health: 'critical', headline: expect.stringContaining('has taken over') });
});

test('a replaced site does not advise opening its primaries', () => {
  const closed = { writesRefused: 'unconfirmed', nextStep: 'Run obstandby tenant open t1' };
  const steps = info => overview([closed], {}, null, [], info).nextSteps.join();
  expect(steps(undefined)).toContain('tenant open');
  expect(steps(failoverInfos.replaced)).not.toContain('tenant open');
});

test('the path of the log has the delay of each link', () => {
  const lag = { flush: { seconds: 5, bytes: 10 }, apply: { seconds: 6, bytes: 20 }, datumTime: 97e6 };
  const pathOf = (source, transport, state) => {
    const base = standby({ ...lag, transport: lag.flush });
    const primaryLife = state && { state, time: 98e6 };
    return overview([{ ...base, standby: { ...base.standby, source, transport, primaryLife } }]).logPaths[0];
  };
  expect(pathOf('SERVICE=a:1 LOCATION=s3://b?x=1', 'archive', 'alive')).toMatchObject({
    site: 'oslo',
    direct: { health: 'critical', text: 'down' },
    archive: { name: 's3://b', written: { health: 'ok', seconds: 2 }, read: { health: 'ok', seconds: 2 } },
    replay: { health: 'ok', seconds: 1 },
  });
  expect(pathOf('SERVICE=a:1', 'network')).toMatchObject({
    direct: { health: 'ok', seconds: 5 },
    archive: null,
  });
  // A standby that streams its log does not see whether the primary archives.
  expect(pathOf('SERVICE=a:1 LOCATION=s3://b', 'network').archive).toMatchObject({
    written: { text: 'not checked' },
    read: { text: 'not in use' },
  });
  expect(pathOf('LOCATION=s3://b', 'archive', 'silent')).toMatchObject({
    site: null,
    direct: null,
    archive: { written: { health: 'critical', text: 'silent' } },
  });
});

test('a failover is summed up for a week', () => {
  const promoted = (name, lostTransactions, keptScn, time = 90e6) => ({
    name,
    failover: { epoch: 2, time, keptScn, lostTransactions },
  });
  const tenants = [
    promoted('a', 2, 1e6),
    promoted('b', null, 70e6),
    promoted('c', null, 60e6),
    promoted('d', 0, 1e6),
  ];
  expect(overview(tenants).failover).toEqual({
    time: 90e6,
    tenants: 4,
    lostTransactions: 2,
    losing: 1,
    worst: [{ name: 'a', lostTransactions: 2 }],
    unreinstated: 0,
    uncounted: 2,
    keptUntil: 60e6,
  });
  expect(overview([promoted('a', 2, 1e6, -7 * 86_400e6)]).failover).toBeUndefined();
  const certified = { name: 'e', failover: { ...promoted('e', null, 1e6).failover, isCertified: true } };
  expect(overview([certified]).failover).toMatchObject({ uncounted: 1, keptUntil: null });
  expect(overview([certified, ...tenants]).failover).toMatchObject({ uncounted: 3, keptUntil: 60e6 });
});

test('the standbys that another site reports in the archive count, and only those', () => {
  const failover = { epoch: 1, time: 90e6, keptScn: 1, lostTransactions: 2 };
  const tenants = ['a', 'b', 'c'].map(name =>
    tenantInfo({ name, incarnation: name, roleEpoch: 1, failover }),
  );
  const shown = report => {
    const archiveStandbys = [{ site: 'oslo', id: 's2', time: 0, lagSeconds: 0, unready: [], ...report }];
    const site = { pairings: [], findings: [], interrupted: null, archiveStandbys };
    const status = {
      time: 100_000,
      jobs: null,
      proxies: [],
      siteNames: {},
      cluster,
      registered: [],
      tenants,
      site,
    };
    return overviewOf(status, () => []);
  };
  expect(shown({ isCurrent: true, ready: ['a', 'b'] }).failover.unreinstated).toBe(1);
  expect(shown({ isCurrent: false, ready: ['a'] }).causes).toMatchObject([
    { risk: '3 tenants may have no standby to fail over to.' },
  ]);
});

test('a fenced copy does not make the network read as down', () => {
  const stage = { seconds: 0, bytes: 0 };
  const sound = standby({ transport: stage, flush: stage, apply: stage });
  const streaming = { ...sound, standby: { ...sound.standby, transport: 'network' } };
  const fenced = { ...standby(unknownLag, 'NOT AVAILABLE'), name: 't2', fenced: true };
  expect(overview([streaming, fenced]).logPaths).toMatchObject([{ direct: { health: 'ok' } }]);
});

test("a row points to the banner that explains it, unless the problem is the tenant's own", () => {
  const lost = name => ({ ...standby(unknownLag, 'CHECK NETWORK'), name });
  const { causes, tenants } = overview([lost('a'), lost('b'), { name: 'c', writesRefused: 'it is damaged' }]);
  expect(tenants.map(({ name, cause }) => [name, causes[cause]?.code])).toEqual([
    ['c', undefined],
    ['a', 'site'],
    ['b', 'site'],
  ]);
});
