import { expect, test } from 'vitest';
import { planOf, FindingAges } from '../../../../../src/ops/site/reconcile/reconcile-core.ts';
import { tenantInfo } from '../../../../support/tenant-info.ts';

const secret = `obsite_${'1'.repeat(16)}_${'2'.repeat(64)}`;
const user = `site:${'1'.repeat(16)}`;
const paired = {
  site: 'a',
  secret,
  from: 'a:1',
  pattern: '*',
  archive: null,
  reportedArchive: null,
  isFollower: true,
};

const there = (name, role = 'PRIMARY') => ({ name, incarnation: name, role });
const primary = (name, more = {}) => tenantInfo({ name, incarnation: name, ...more });
const standby = (name, syncStatus = 'NORMAL', as = user) =>
  primary(name, { role: 'STANDBY', standby: { source: `SERVICE=a:1 USER=${as}@${name}`, syncStatus } });

function plan(local, listed, pairing = {}, settings = {}) {
  const state = {
    pairings: [{ ...paired, ...pairing }],
    defaultArchive: null,
    archiving: [],
    journal: null,
    ...settings,
  };
  const { tasks, findings } = planOf({
    state,
    local,
    remote: new Map(listed === null ? [] : [['a', listed]]),
  });
  return [
    ...tasks.map(({ kind, name }) => `${kind} ${name}`),
    ...findings.map(each => `${each.subject}: ${each.problem}`),
  ];
}

test.each([
  ['is cold', { cold: true }, 1],
  ['is followed by its source', { followers: [{ site: 's1', connected: true }] }, 1],
  ['is cascaded', {}, 0],
  ['is being promoted', { cold: true, switchoverStatus: 'PREPARE SWITCHING TO PRIMARY' }, 0],
])('a standby of a standby that %s', (_, more, count) => {
  const { standby: source, ...info } = standby('t');
  const own = { ...info, standby: { ...source, sourceSite: 's1' }, ...more };
  expect(plan([own], [there('t', 'STANDBY')], { id: 's1' })).toEqual(
    Array(count).fill(expect.stringContaining('neither site takes writes')),
  );
  expect(plan([own], [there('t')], { id: 's1' })).toEqual([]);
});

test('a missing primary is reported once it has outlasted a switchover, with its beginning', () => {
  const [ages, found] = [new FindingAges(), [{ subject: 't', cause: 'no-primary' }]];
  const at = (seconds, findings = found) => ages.dated(findings, seconds * 1e6);
  expect([at(0), at(5, []), at(11), at(20)]).toEqual([[], [], [], []]);
  expect(at(21)).toMatchObject([{ subject: 't', since: 11e6 }]);
});

test('only matching primaries without a copy here get a standby', () => {
  const listed = [
    there('s1'),
    there('s2'),
    there('s3', 'STANDBY'),
    there('s4', null),
    there('s5'),
    there('other'),
  ];
  const renamed = primary('copy', { incarnation: 's5', role: 'STANDBY' });
  expect(plan([standby('s1'), renamed], listed, { pattern: 's?' })).toEqual(['create-standby s2']);
});

test('the issuing site follows only after the other has taken a tenant over', () => {
  const issuer = { isFollower: false };
  expect(plan([primary('t')], [there('t', 'STANDBY'), there('new')], issuer)).toEqual([]);
  expect(plan([standby('t')], [there('t'), there('new')], issuer)).toEqual(['create-standby new']);
});

test('a mutual pairing protects the tenants of both sites from the start', () => {
  const mutual = { isMutual: true, reportedArchive: 'file:///archive' };
  const issuer = { isMutual: true, isFollower: false };
  expect(plan([primary('t')], [there('t', 'STANDBY'), there('new')], issuer)).toEqual(['create-standby new']);
  expect(plan([standby('t'), primary('own')], [there('t')], mutual)).toEqual(['archive own']);
  // Two living tenants of one name must not meet in an archive, and a silent site may have any name.
  const rival = primary('r', { incarnation: 'mine' });
  expect(plan([standby('t'), rival], [there('t'), there('r')], mutual)).not.toContain('archive r');
  expect(plan([standby('t'), rival], null, mutual)).toEqual([]);
});

test('a dropped tenant and a name with two histories are reported, and nothing is done', () => {
  expect(plan([standby('gone'), primary('t', { incarnation: 'mine' })], [there('t')])).toEqual([
    expect.stringMatching(/^t: a has a different tenant/),
    expect.stringMatching(/^gone: it was dropped at a/),
  ]);
  expect(plan([standby('gone')], null)).toEqual([]);
});

test('a new credential replaces a revoked one, but never a password', () => {
  const denied = 'CHECK USER OR PASSWORD';
  const local = [standby('old', denied, 'site:0'), standby('own', denied, 'root'), standby('same', denied)];
  expect(plan(local, [there('old'), there('own'), there('same')])).toEqual(['set-source old']);
});

test('the default archive goes to open primaries, and spares one that an operator stopped', () => {
  const archive = { state: 'STOP' };
  const local = [
    primary('new'),
    primary('stopped', { archive }),
    primary('begun', { archive }),
    primary('fenced', { writesRefused: 'fenced' }),
    standby('s'),
  ];
  expect(plan(local, null, {}, { defaultArchive: 'file:///x', archiving: ['begun'] })).toEqual([
    'archive new',
    'archive begun',
  ]);
});

test("the other site's archive continues after a role change, also while that site is down", () => {
  const pairing = { reportedArchive: 'file:///x' };
  expect(plan([primary('own')], null, pairing)).toEqual([]);
  expect(plan([primary('t', { roleEpoch: 2, archive: { dest: 'none' } })], null, pairing)).toEqual([
    'archive t',
  ]);
});

test("a site that only follows keeps its own primaries out of production's archive", () => {
  const archiveOnly = { from: null, secret: null, archive: 'file:///x' };
  const own = [primary('own'), primary('restored', { roleEpoch: 2 })];
  const listed = [there('s', null), there('t', null)];
  const taken = (name: string) => primary(name, { roleEpoch: 2, archive: { dest: 'none' } });
  for (const pairing of [archiveOnly, { reportedArchive: 'file:///x' }])
    for (const listing of [listed, null])
      expect(plan([...own, standby('s'), standby('t')], listing, pairing)).toEqual([]);
  expect(plan([...own, standby('s'), taken('t')], listed, archiveOnly)).toEqual(['archive t']);
  expect(plan([...own, taken('s'), taken('t')], listed, archiveOnly)).toHaveLength(4);
});

test.each([
  [1, 2, 1],
  [2, 1, 0],
  [2, undefined, 0],
  [0, 1, 0],
])('a damaged primary of epoch %i beside one of epoch %s is told to go %i times', (own, epoch, count) => {
  const damaged = primary('t', { roleEpoch: own, failure: { kind: 'corrupt' } });
  expect(plan([damaged], [{ ...there('t'), epoch }])).toEqual(
    Array(count).fill(expect.stringContaining('taken it over')),
  );
});

test('a site that was already silent at the first comparison has no known beginning', () => {
  const [ages, found] = [new FindingAges(), [{ subject: 'oslo', cause: 'site' }]];
  const at = (time, findings = found) => ages.dated(findings, time)[0]?.since;
  expect([at(1), at(2), at(3, []), at(4), at(5)]).toEqual([undefined, undefined, undefined, 4, 4]);
});
