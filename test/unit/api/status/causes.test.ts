import { Registry } from 'prom-client';
import { expect, test } from 'vitest';
import { withAbsentStandbys } from '../../../../src/api/status/absent-standbys.ts';
import { causeText } from '../../../../src/api/status/cause.ts';
import { diagnose } from '../../../../src/api/status/causes.ts';
import { assessSite } from '../../../../src/api/status/findings.ts';
import { infoOf } from '../../../../src/ops/auto-failover/report.ts';
import { addCauseMetrics } from '../../../../src/ops/dashboard/cause-metrics.ts';
import { VirtualTime } from '../../../support/sim/virtual-time.ts';
import { clusterInfo } from '../../../support/cluster-info.ts';
import { down, failoverInfo, failoverPlan, siteView, staying } from '../../../support/failover-view.ts';
import { tenantInfo } from '../../../support/tenant-info.ts';

const { endLsn, endScn } = tenantInfo().log;
const away = { site: 's2', connected: false, ackedLsn: endLsn - 1, ackedScn: endScn - 1e6 };
const lost = {
  subject: 'oslo',
  problem: 'it is silent',
  nextStep: 'Pair again.',
  cause: 'site',
  since: 60e6,
};
const many = (count, more = {}) =>
  Array.from({ length: count }, (_, at) =>
    tenantInfo({ name: `t${at}`, syncScn: endScn, followers: [away], ...more }),
  );

const linesOf = (...facts) => causesOf(...facts).map(cause => causeText(cause, 300e6));

function causesOf(tenants, findings = [lost], proxies = [], unready = [], autoFailover?) {
  const pairings = [{ site: 'oslo', id: 's2', from: 'b1:2882;b2:2882', pattern: '*' }];
  const site = { pairings, findings, interrupted: null, unready, autoFailover };
  const facts = {
    tenants: withAbsentStandbys(tenants, site),
    site,
    siteNames: {},
    clusterProblems: [],
    jobs: null,
    twoPrimaries: [],
    time: 0,
  };
  return diagnose({ ...facts, ...assessSite(facts), cluster: clusterInfo(1), proxies }).causes;
}

test('a lost standby site is one warning, which also names the next outage', () => {
  expect(linesOf(many(25))).toEqual([
    'WARNING: oslo has been unreachable since 1970-01-01T00:01:00Z (4 min ago). All 25 tenants are served. ' +
      'Losing this site now would lose up to 1.0 s of commits of 25 tenants. ' +
      'A restart here could leave 25 tenants closed. Start oslo, or repair the network to it.',
  ]);
});

test.each([
  ['OBS_PEER_UNREACHABLE', 1],
  ['OBS_ARCHIVE_DENIED', 2],
])('with background work that fails with %s, it gives %i lines', (errorCode, count) => {
  const stuck = { subject: 'catalogue', problem: 'it fails', nextStep: '', cause: 'background', errorCode };
  expect(linesOf(many(2), [lost, stuck])).toHaveLength(count);
});

test('a lost primary site is one cause, although standbys that have restarted know only its address', () => {
  const following = (name, sourceSite) =>
    tenantInfo({
      name,
      role: 'STANDBY',
      standby: {
        source: `SERVICE=b2:2882 USER=repl@${name}`,
        sourceSite,
        syncStatus: 'CHECK NETWORK',
        lag: { datumTime: 60e6 },
      },
    });
  const tenants = [following('cold', 's2'), following('one', undefined), following('two', undefined)];
  expect(linesOf(tenants)).toEqual([
    expect.stringMatching(/^CRITICAL: oslo has been unreachable .* no site takes writes for 3 tenants/),
  ]);
  const waiting = { ...failoverInfo({ peer: down }), site: 'oslo' };
  waiting.takeovers = waiting.takeovers.map(each => ({ ...each, from: 'oslo', to: 'rome' }));
  const stepWith = info => linesOf(tenants, [lost], [], [], info)[0];
  expect(stepWith(waiting)).toContain('If oslo is lost, this site takes over by itself');
  const partial = waiting.takeovers.map(each => ({ ...each, staying: [{ count: 2, tenants: [] }] }));
  expect(stepWith({ ...waiting, takeovers: partial })).toContain('by itself, except for 2 tenants;');
  expect(stepWith({ ...waiting, manual: true })).toContain('obstandby failover --all --plan');
});

const noLag = { bytes: 0, seconds: 0 };
const standbyIn = (name, syncStatus, more = {}) =>
  tenantInfo({
    name,
    role: 'STANDBY',
    standby: {
      source: 'SERVICE=b2:2882',
      sourceSite: 's2',
      syncStatus,
      comment: 'no log arrives',
      lag: { datumTime: 60e6, transport: noLag, flush: noLag, apply: noLag },
    },
    ...more,
  });
const unlisted = { subject: 'oslo', problem: 'its tenants cannot be listed', nextStep: 'Wait.' };

test('a primary site that responds, but has neither a root service nor leaders, is critical', () => {
  const tenants = ['WAIT LOG STREAM CREATED', 'NOT AVAILABLE', 'CHECK NETWORK'].map((status, at) =>
    standbyIn(`t${at}`, status),
  );
  expect(linesOf(tenants, [unlisted])).toEqual([
    expect.stringMatching(
      /^CRITICAL: oslo responds, but has sent no log since .* no site takes writes for 3 tenants\. .* --plan$/,
    ),
  ]);
});

test('a primary site that only elects a root service is not', () => {
  expect(linesOf([standbyIn('t0', 'NORMAL')], [unlisted])).toEqual([
    expect.stringMatching(/^WARNING: oslo: its tenants cannot be listed/),
  ]);
});

test('a tenant with a stuck statement is not counted as served', () => {
  const tenants = [...many(2, { followers: [] }), tenantInfo({ stuck: { seconds: 130, statement: null } })];
  expect(linesOf(tenants, [])).toEqual([expect.stringMatching(/^CRITICAL: .*cannot be interrupted/)]);
});

test('a log that is sealed for a switchover is not counted as served', () => {
  const sealed = standbyIn('t9', 'NOT AVAILABLE', {
    nextStepCode: 'role-change-unfinished',
    nextStep: 'Go.',
  });
  expect(linesOf([...many(1, { followers: [] }), sealed], [unlisted])).toEqual([
    'CRITICAL: t9: its log is sealed for a switchover. Clients can only read. (NOT AVAILABLE: no log arrives) Go.',
    expect.stringMatching(/^WARNING: oslo: .* This alone refuses no client/),
  ]);
});

test('without a root service, cold tenants do not show that the other site is lost', () => {
  const tenants = ['t0', 't1'].map(name => standbyIn(name, 'CHECK NETWORK', { cold: true }));
  tenants.push(tenantInfo({ name: 't2', cold: true, followers: [{ ...away, site: 's3' }] }));
  const facts = {
    tenants,
    site: null,
    siteNames: {},
    clusterProblems: [],
    jobs: null,
    twoPrimaries: [],
    time: 0,
  };
  const { causes } = diagnose({ ...facts, ...assessSite(facts), cluster: clusterInfo(1), proxies: [] });
  expect(causes.map(({ code }) => code)).toEqual(['other']);
});

test('it names the risk of primaries that have opened without it', () => {
  expect(linesOf(many(2, { followers: [] }))).toEqual([
    expect.stringContaining('No other copy of 2 tenants is known to be current.'),
  ]);
});

test('it is critical if commits wait for it', () => {
  const protection = { mode: 'maximum-protection', standby: 's2', problem: 'commits wait' };
  expect(linesOf(many(2, { protection }))).toEqual([
    expect.stringMatching(/^CRITICAL: oslo .* Clients of 2 of 2 tenants are refused.* maximum-performance$/),
  ]);
});

test.each([
  { failure: { message: 'its log is damaged' }, writesRefused: 'it failed to open' },
  { writesRefused: 'its log is damaged' },
])('an outage hides no fault that a tenant has by itself: %o', fault => {
  const [first, ...others] = many(3);
  expect(linesOf([{ ...first, ...fault }, ...others])).toEqual([
    expect.stringMatching(/^CRITICAL: t0: (?=.*damaged).* Clients of 1 of 3 tenants are refused/),
    expect.stringMatching(/^WARNING: oslo .* This alone refuses no client/),
  ]);
});

test('an archive that fails at both sites is one warning, also before each primary has noticed', () => {
  const [first, second] = many(2, { followers: [{ ...away, connected: true }] });
  const archive = {
    dest: 'file:///a',
    state: 'INTERRUPTED',
    fault: 'unavailable',
    comment: 'it is full',
    checkpointScn: 60e6,
  };
  const unready = [{ tenant: 't1', kind: 'refused', problem: 'it is full', remote: { site: 'oslo' } }];
  expect(linesOf([{ ...first, archive }, second], [], [], unready)).toEqual([
    expect.stringMatching(/^WARNING: Archiving has failed for t0 since .* \(4 min ago\).*it is full/),
  ]);
});

test('one server without a standby or an archive has no cause', () => {
  expect(linesOf(many(2, { followers: [] }), [])).toEqual([]);
});

test.each([
  ['three replicas', ['n1', 'n2', 'n3'], 'DISABLED', true, true],
  ['two replicas', ['n1', 'n2'], 'DISABLED', true, true],
  ['one replica, on the remaining server', ['n1'], 'DISABLED', true, false],
  ['two replicas and an arbiter', ['n1', 'n2'], 'ENABLED', true, false],
  ['two replicas and a lost arbiter', ['n1', 'n2'], 'ENABLED', false, true],
])('two lost servers, and a dormant tenant with %s', (_, nodes, arbitration, isArbiterActive, isRefused) => {
  const info = tenantInfo({ roleEpoch: 0, dormant: 'unelected' });
  const replicas = nodes.map(nodeId => ({ nodeId, type: 'FULL' }));
  const placed = [{ tenantId: info.tenantId, replicas, arbitration }];
  const cluster = { ...clusterInfo(3), tenants: placed, silent: ['n2', 'n3'], isArbiterActive };
  const findings = [{ cause: 'server', area: 'cluster', tenant: null }];
  const { causes } = diagnose({ tenants: [info], site: null, siteNames: {}, cluster, proxies: [], findings });
  expect(causes).toMatchObject([
    isRefused
      ? { severity: 'critical', service: 'Clients of 1 of 1 tenant are refused.' }
      : { severity: 'warning', service: 'The tenant is served.' },
  ]);
});

test('a silent proxy is only a warning while another one reports', () => {
  const proxies = [true, false].map((isSilent, at) => ({ name: `p${at}`, isSilent }));
  expect(linesOf([], [], proxies)).toEqual([expect.stringMatching(/^WARNING: The proxy at p0 /)]);
});

test('the metric counts the causes, rarely, and only at the reporting server', async () => {
  const registry = new Registry();
  const server = { samples: 0, isReporter: true };
  addCauseMetrics(registry, {
    async overview() {
      server.samples += 1;
      return { intervalMs: 1_000, causes: [{ code: 'disk', severity: 'critical' }] };
    },
    isReporter: () => server.isReporter,
    clock: new VirtualTime(),
  });
  const raised = async () => (await registry.metrics()).match(/^obstandby_causes.* 1$/gm);
  for (const _ of [1, 2])
    expect(await raised()).toEqual(['obstandby_causes{cause="disk",severity="critical"} 1']);
  server.isReporter = false;
  expect([await raised(), server.samples]).toEqual([null, 1]);
});

const reading = (name, state, time, source = 'LOCATION=s3://bucket/rome?region=x') => {
  const primaryLife = { state, time, isLinkDown: source.startsWith('SERVICE') };
  const { standby } = standbyIn(name, 'NORMAL');
  return standbyIn(name, 'NORMAL', { standby: { ...standby, source, transport: 'archive', primaryLife } });
};

test('a few tenants whose archive is silent are a warning, and a whole site is critical', () => {
  const silent = reading('t0', 'silent', 200e6);
  expect(linesOf([silent, reading('t1', 'alive', 299e6)], [])).toEqual([
    expect.stringMatching(/^WARNING: The primary of t0 has written nothing to s3:\/\/bucket\/rome since /),
  ]);
  expect(linesOf([silent, reading('t1', 'alive', 209e6)], [])).toEqual([
    expect.stringMatching(/^CRITICAL: The primary site has written nothing .* for 2 tenants\./),
  ]);
});

test.each([
  [
    'alive',
    /^WARNING: oslo wrote to its archive at .* link to it has been down since .* no news of 1 tenant .* Do not fail over/,
  ],
  ['unknown', /^CRITICAL: oslo has been unreachable /],
  ['silent', /^CRITICAL: oslo has been unreachable /],
])('without a link, a primary whose archive shows it as %s is one cause', (state, line) => {
  const warm = reading('t0', state, 299e6, 'SERVICE=b2:2882 LOCATION=s3://bucket/rome');
  expect(linesOf([warm, standbyIn('t1', 'CHECK NETWORK', { cold: true })])).toEqual([
    expect.stringMatching(line),
  ]);
});

test.each(['silent', 'unreadable'])('a cut link does not count a tenant that is %s as followed', state => {
  const source = 'SERVICE=b2:2882 LOCATION=s3://bucket/rome';
  expect(linesOf([reading('t0', 'alive', 299e6, source), reading('t1', state, 100e6, source)])).toEqual([
    expect.stringMatching(/^WARNING: oslo wrote to its archive at .* no news of 1 tenant /),
  ]);
});

test.each([
  [
    { dest: 'none', state: 'INTERRUPTED' },
    undefined,
    /^WARNING: Archiving has not started for t0 and 1 more\. .*\(why\)/,
  ],
  [
    { fault: 'needs-backup' },
    'wait-for-backup',
    /^WARNING: s3:\/\/b has no usable base backup of t0 and 1 more yet/,
  ],
  [
    { fault: 'unavailable' },
    undefined,
    /^WARNING: Archiving has failed .* Expect the same for 1 other tenant of this archive\./,
  ],
])('an archive with %o says what it lacks', (fault, nextStepCode, line) => {
  const archive = { dest: 's3://b', state: 'DOING', comment: 'why', restorableFromScn: 0 };
  const idle = tenantInfo({ name: 'idle', archive });
  const failing = many(2, { followers: [], archive: { ...archive, ...fault }, nextStepCode });
  expect(linesOf([...failing, idle], [])).toEqual([expect.stringMatching(line)]);
});

const failedOver = (stay, promote = []) => ({
  ...failoverInfo({ peer: down, state: { revocation: 'promoting' } }, { ...failoverPlan([], stay), promote }),
  site: 'oslo',
});
const cutOff = name => standbyIn(name, 'CHECK NETWORK');
const uncopied = { subject: 'new', onlyAt: 'oslo', problem: 'it has no copy here', nextStep: 'Take it.' };

test.each([
  ['is unreachable', [lost]],
  ['responds, but has no lease yet', []],
])('a tenant that a failover leaves behind is critical and named while its old site %s', (_, findings) => {
  const lines = linesOf([...many(2), cutOff('logs')], findings, [], [], failedOver([staying('logs')]));
  expect(lines[0]).toMatch(
    /^CRITICAL: The failover from oslo has not promoted logs \(it is in maximum performance\)\. No site takes writes for 1 tenant\./,
  );
  expect(lines.join()).not.toContain('are served');
});

test('a tenant that was promoted after the root service read the roles is not left behind', () => {
  const info = failedOver([], [{ row: { tenant: 't0' }, maxLossMs: 0 }]);
  expect(linesOf(many(2), [lost], [], [], info)).toEqual([
    expect.stringMatching(/^WARNING: This site has taken over from oslo .* All 2 tenants are served\./),
  ]);
});

test.each([
  ['an automatic failover', failedOver([]), /^CRITICAL: The failover from oslo has not promoted new /],
  ['a manual one', undefined, /^CRITICAL: new: it has no copy here\. If oslo is down, no site takes writes/],
])('a tenant without a copy here is critical after %s', (_, info, first) => {
  const lines = linesOf(many(2), [lost, uncopied], [], [], info);
  expect(lines).toEqual([
    expect.stringMatching(first),
    expect.stringContaining('This alone refuses no client'),
  ]);
});

test('the standbys that a manual failover has left are named', () => {
  expect(linesOf([...many(2), cutOff('logs')])[0]).toContain(
    'no site takes writes for 1 tenant. Affected: logs.',
  );
});

test.each([
  [{ isManual: true }, "by an operator's failover"],
  [{ isManual: false }, 'by an automatic failover'],
])('the record of a failover says who began it: %o', (state, words) => {
  const info = {
    ...failoverInfo({ peer: down, state: { revocation: 'promoting', ...state } }),
    site: 'oslo',
  };
  expect(causesOf(many(1), [lost], [], [], { ...info, leftBehind: [] })).toMatchObject([
    { problem: `This site has taken over from oslo ${words}`, nextStep: expect.stringMatching(/^Start /) },
  ]);
});

const onBucket = (heard = {}, plan = failoverPlan([])) => {
  const view = { ...siteView(heard), address: 's3://b?region=x', archive: { doubt: null } };
  const outgoing = {
    from: 'rome',
    to: 'oslo',
    synchronous: 1,
    bounded: 0,
    unbounded: 0,
    staying: [],
    obstacles: [],
  };
  return { ...infoOf(view, plan, heard.peer === down ? undefined : outgoing), site: 'oslo' };
};
const refused = 'archive s3://b is unavailable: ECONNREFUSED';

test.each([
  ['archiving', {}],
  ['archiving and the lease', { observer: down }],
])('a stopped bucket that %s has noticed is one cause, with its error apart', (_, heard) => {
  const archive = { dest: 's3://b', state: 'INTERRUPTED', fault: 'unavailable', comment: refused };
  const tenants = many(2, { followers: [{ ...away, connected: true }], archive });
  const unready = [{ tenant: 't1', kind: 'refused', problem: refused, remote: { site: 'oslo' } }];
  for (const reported of [[], unready])
    expect(causesOf(tenants, [], [], reported, onBucket(heard))).toMatchObject([
      {
        problem: 'Archiving has failed for t0 and 1 more',
        detail: refused,
        risk: expect.stringContaining('If oslo is lost too, no site takes writes.'),
      },
    ]);
});

test.each([
  ['without automatic failover', undefined],
  ['with it', onBucket({ observer: down, peer: down }, failoverPlan())],
])('a stopped bucket and a dead primary give one next step, %s', (_, info) => {
  const tenants = ['t0', 't1'].map(cutOff).map(each => ({
    ...each,
    standby: { ...each.standby, obstacle: { kind: 'refused', problem: refused } },
  }));
  const causes = causesOf(tenants, [lost], [], [], info);
  expect(causes.flatMap(({ nextStep }) => nextStep ?? [])).toEqual([causes[0].nextStep]);
  expect(causes.flatMap(({ names = [] }) => names)).toEqual(['t0', 't1']);
});

test('a site that misses its renewals is one cause before a listing has failed', () => {
  const waiting = { ...failoverInfo({ peer: down }), site: 'oslo' };
  expect(causesOf([cutOff('warm'), standbyIn('cold', 'NORMAL')], [], [], [], waiting)).toMatchObject([
    { problem: 'oslo has been unreachable', names: ['warm', 'cold'] },
  ]);
});

test("the data at risk counts from the role change, unless the standby's site was not the primary", () => {
  const stale = { ...away, ackedScn: endScn - 485e6, ackedTime: endScn - 485e6 };
  const riskAfter = from =>
    causesOf(many(1, { followers: [stale], roleChange: { time: endScn - 17e6, from } }))[0].risk;
  expect(riskAfter('s2')).toContain('up to 17.0 s');
  expect(riskAfter('s3')).toContain('up to 485.0 s');
});
