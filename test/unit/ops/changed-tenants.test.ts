import { expect, test } from 'vitest';
import { changeOperations, cursorChangesMax } from '../../../src/api/changed-tenants.ts';
import { changedSince } from '../../../src/ops/changed-tenants.ts';
import { tenantInfo } from '../../support/tenant-info.ts';

/** Times and SCNs are given in seconds. */
const at = (seconds: number): number => 1_700_000_000_000_000 + seconds * 1_000_000;
const tenant = (name: string, change: number, readable: number, differences: object = {}) =>
  tenantInfo({ name, changeScn: at(change), readableScn: at(readable), ...differences });
const ask = (id: string, since: string, time: number, tenants, differences: object = {}) =>
  changedSince(since, { id, server: id, startTime: at(0), time: at(time), tenants, ...differences });
const failover = (time: number, kept: number, differences: object = {}) => ({
  roleEpoch: 2,
  failover: { epoch: 2, time: at(time), keptScn: at(kept), lostTransactions: null, ...differences },
});
const { input } = changeOperations['tenant-list-changed'];

/** Site A at the time 100. More tenants have changed than the cursor names, and `busy` did so last. */
const crowd = Array.from({ length: cursorChangesMax }, (_, index) => tenant(`c${index}`, 60, 98));
const all = [tenant('idle', 10, 98), tenant('busy', 99, 100), ...crowd];
const first = ask('a', 'start', 100, all);

test('the first call lists all, and its cursor is a valid input', () => {
  expect(first.tenants).toHaveLength(cursorChangesMax + 2);
  expect(input.parse({ since: first.cursor })).toEqual({ since: first.cursor });
});

test.for(['', '17', 'c1-', `${first.cursor}-0123456789abz`])('%j is no cursor', since => {
  expect(input.safeParse({ since }).success).toBe(false);
});

test.for([
  ['nothing has changed', 'a', tenant('idle', 10, 200), false],
  ['a change above the slowest tenant was listed before', 'a', tenant('busy', 99, 200), false],
  ['a commit was not readable yet', 'a', tenant('idle', 99, 200), true],
  ['it has changed again', 'a', tenant('busy', 99.5, 200), true],
  ['a new copy has an old state and an old time', 'a', tenant('idle', 5, 200, { tenantId: 9_999 }), true],
  ['an old primary has followed its successor', 'a', tenant('idle', 80, 200, { role: 'STANDBY' }), true],
  ['a copy has gone back', 'a', tenant('busy', 5, 200), true],
  ["a new tenant's clock is behind", 'b', tenant('new', 5, 200, { createTime: at(5) }), true],
  [
    'a server reports only the end of the log',
    'a',
    tenant('idle', 0, 200, { changeScn: undefined, log: { endScn: at(150) } }),
    true,
  ],
  ['a switchover', 'b', tenant('busy', 99, 200, { roleEpoch: 2 }), false],
  ['the other site had not heard of it', 'b', tenant('new', 95, 200, { createTime: at(94) }), true],
  ['a standby lacks a listed commit', 'b', tenant('busy', 50, 97, { role: 'STANDBY' }), true],
  ['a standby only lags', 'b', tenant('idle', 10, 97, { role: 'STANDBY' }), false],
  ['a failover has lost a listed commit', 'b', tenant('busy', 50, 200, failover(110, 97)), true],
  ["a failover has lost another tenant's commit", 'b', tenant('idle', 10, 200, failover(110, 97)), false],
  ['a failover may have lost an early commit', 'b', tenant('idle', 5, 200, failover(110, 8)), true],
  [
    'that failover is certified',
    'b',
    tenant('idle', 10, 200, failover(110, 20, { isCertified: true })),
    false,
  ],
  [
    'that failover has lost nothing',
    'b',
    tenant('idle', 10, 200, failover(110, 20, { lostTransactions: 0 })),
    false,
  ],
  [
    'the cursor is from a primary that had been replaced',
    'b',
    tenant('idle', 80, 200, failover(75, 70)),
    true,
  ],
  [
    'a failover was before the last switchover',
    'b',
    tenant('idle', 10, 200, { ...failover(5, 4), roleEpoch: 4 }),
    false,
  ],
] as const)('%s, asked at %s', ([, site, info, isListed]) => {
  const tenants = [...all.filter(({ name }) => name !== info.name), info];
  expect(ask(site, first.cursor, 200, tenants).tenants).toEqual(isListed ? [info.name] : []);
});

/** `old` and `idle` are not among the latest changes, and their SCNs are below those of the crowd. */
const large = [...all, tenant('old', 20, 98)];
const largeCursor = ask('a', 'start', 100, large).cursor;
const askWith = (site: string, infos, differences: object = {}) =>
  ask(
    site,
    largeCursor,
    200,
    [...large.filter(one => !infos.some(each => each.name === one.name)), ...infos],
    differences,
  ).tenants;

test.for([
  ['a restart', 'a', { startTime: at(150) }],
  ['a restart with a clock that is behind', 'a', { startTime: at(50) }],
  ['a recovery', 'a', { server: 'new', startTime: at(150) }],
  ['a restart of the other site', 'b', { startTime: at(150) }],
] as const)('%s lists a tenant that has gone back, and nothing if none has', ([, site, start]) => {
  expect(askWith(site, [tenant('old', 15, 200)], start)).toContain('old');
  expect(askWith(site, [tenant('busy', 150, 200)], start)).toEqual(['busy']);
});

test('a dropped tenant that an older disk brings back is listed', () => {
  expect(askWith('a', [tenant('back', 5, 200)], { startTime: at(150) })).toContain('back');
});

test('a tenant that has visibly gone back casts doubt on the others', () => {
  expect(askWith('a', [tenant('old', 15, 200), tenant('busy', 15, 200)])).toContain('old');
});

test.for([
  ['a', { role: 'STANDBY', roleEpoch: 2 }],
  ['a', { roleEpoch: 3, roleChange: { time: at(150) } }],
  ['b', { role: 'STANDBY', roleEpoch: 3, failover: failover(30, 25).failover }],
  ['b', { roleEpoch: 3, roleChange: { time: at(50) } }],
] as const)("a cut-off primary's cursor hides no commit of its successor, at %s with %j", ([site, role]) => {
  expect(askWith(site, [tenant('old', 40, 200, role)])).toContain('old');
  expect(askWith(site, [tenant('old', 20, 200, role)])).toEqual([]);
});

test('commits and drops list no other tenant, also at another server and at a standby site', () => {
  const standbys = large.map(info => ({ ...info, role: 'STANDBY', roleEpoch: 2 }));
  const { cursor } = ask('a', 'start', 100, standbys);
  const next = standbys
    .filter(({ name }) => name !== 'idle')
    .map(info => (info.name === 'old' ? { ...info, changeScn: at(150), readableScn: at(200) } : info));
  expect(ask('a', cursor, 200, next, { server: 'other', startTime: at(1) }).tenants).toEqual(['old']);
  expect(askWith('b', [tenant('old', 150, 200, { roleEpoch: 2 })])).toEqual(['old']);
});

test('a cursor of another pair lists all, also a tenant of the same name', () => {
  const tenants = all.map(info => ({ ...info, incarnation: 'unrelated' }));
  expect(ask('c', first.cursor, 200, tenants).tenants).toEqual(first.tenants);
});

test('a commit that a standby has not applied is listed until it has', () => {
  let { cursor } = first;
  const lists = [140, 160, 170].map(readable => {
    const result = ask('a', cursor, 200, [tenant('idle', 150, readable, { role: 'STANDBY' })]);
    cursor = result.cursor;
    return result.tenants;
  });
  expect(lists).toEqual([['idle'], ['idle'], []]);
});

test.for([{ roleEpoch: 0 }, { fenced: true }, { status: 'CREATING' }])(
  'the cursor stays for a tenant with %o',
  state => {
    const tenants = [
      tenant('idle', 150, 200, state),
      tenant('busy', 150, 200),
      tenant('x', 150, 200, { status: 'DROPPING' }),
    ];
    expect(ask('a', first.cursor, 200, tenants)).toEqual({
      tenants: ['busy'],
      cursor: first.cursor,
      unknown: ['idle'],
    });
  },
);
