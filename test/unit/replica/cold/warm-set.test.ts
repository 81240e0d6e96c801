import { expect, test } from 'vitest';
import { dueAfterMs, dueToCool, placesFor, warmSetOf } from '../../../../src/replica/cold/warm-set.ts';
import { parseConfig } from '../../../../src/server/config/server-config.ts';

const policyOf = yaml => parseConfig(`dataDirectory: data\n${yaml}`, '/site').tenant;
const pair = policyOf('tenant: {warmMax: 2}');
const minute = 60_000;

/** Each tenant has the minutes since its last client, and since its last guest if that came later. */
function due(policy, tenants, { elsewhere = [], hasRoom = true, withMode = [] } = {}) {
  const names = Object.keys(tenants);
  const idle = names.filter(name => tenants[name].at(-1) * minute >= dueAfterMs(policy));
  const visits = names.map(name => [name, tenants[name][0] * minute]);
  const places = new Map(idle.map(name => [name, placesFor(policy, withMode.includes(name))]));
  return [...dueToCool(places, warmSetOf(policy, [...visits, ...elsewhere]), hasRoom)];
}

test('the most recently used tenants stay, and those in use take a place too', () => {
  expect(due(pair, { old: [90], busy: [0], older: [600], recent: [10] })).toEqual(['old', 'older']);
  expect(due(pair, { one: [0], two: [1], three: [2] })).toEqual([]);
});

test('a tenant with a protection mode stays only in the most recent quarter', () => {
  const eight = policyOf('tenant: {warmMax: 8}');
  const tenants = { busy: [0], second: [10], third: [20], fourth: [30] };
  expect(due(eight, tenants, { withMode: ['second', 'third'] })).toEqual(['third']);
});

test('the number is that of the whole site', () => {
  expect(
    due(
      pair,
      { a: [10], b: [30] },
      {
        elsewhere: [
          ['c', 20 * minute],
          ['d', 40 * minute],
        ],
      },
    ),
  ).toEqual(['b']);
});

test('a visit at another replica counts, and takes no second place', () => {
  expect(
    due(
      pair,
      { moved: [Infinity, 10], a: [5] },
      {
        elsewhere: [
          ['moved', 10 * minute],
          ['a', 6 * minute],
        ],
      },
    ),
  ).toEqual([]);
});

test('a guest neither wins a place nor extends one', () => {
  expect(due(pair, { migrated: [Infinity, 5], customer: [600] })).toEqual(['migrated']);
  expect(due(pair, { yesterday: [35 * 60, 5], before: [36 * 60, 5] })).toEqual(['before']);
});

test('a server that is short of memory gives up idle tenants', () => {
  expect(due(pair, { busy: [0], idle: [5] }, { hasRoom: false })).toEqual(['idle']);
});

test.for([
  ['', []],
  ['tenant: {closeAfterMs: 30s, warmMax: 1}', ['b', 'c']],
  ['tenant: {coolAfterMs: 5m}', ['b', 'c']],
  ['tenant: {coolAfterMs: 1h}', ['c']],
  ['tenant: {coolAfterMs: 1h, warmMax: 1}', ['b', 'c']],
])(
  'a warm set applies by default, and beside an explicit time only if it is set too: %j',
  ([yaml, names]) => {
    expect(due(policyOf(yaml), { busy: [0], a: [4.5], b: [5], c: [60] })).toEqual(names);
  },
);
