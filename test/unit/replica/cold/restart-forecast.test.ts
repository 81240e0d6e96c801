import { expect, test } from 'vitest';
import { forecastRestartCheck } from '../../../../src/replica/cold/restart-forecast.ts';

const location = 's3://bucket/site';
const entry = { id: 1002, role: 'PRIMARY', number: 5, peer: 'B', archive: 'key', archived: { location } };
const head = { run: 10, contacts: {}, archives: { key: { upTo: 0, problem: 'no route' } } };
const decision = { sites: ['B'], archives: [location], only: null, withheld: [] };

test.each([
  ['no witness has responded', {}, {}, null, ['B', location]],
  ['it cooled in this uptime period', { number: 11 }, {}, null, [null, null]],
  ['it is a standby', { role: 'STANDBY' }, {}, null, [null, null]],
  ['it has no standby', { peer: null }, {}, null, [null, location]],
  ['the archive was read before it failed', { peer: null }, { checked: ['key'] }, null, [null, null]],
  [
    'that archive did not list it',
    { peer: null, isUnlisted: true },
    { checked: ['key'] },
    null,
    [null, location],
  ],
  ['it was taken over in this uptime period', { isOrdered: true, takenIn: 10 }, {}, null, [null, null]],
  ['the site holds an assured lease', {}, {}, { peer: 'B', isAssured: true }, [null, null]],
  ['the site has decided', {}, { decisions: [decision] }, null, [null, null]],
  [
    'the decision is for other tenants',
    {},
    { decisions: [{ ...decision, only: [1003] }] },
    null,
    ['B', location],
  ],
  [
    'the decision leaves it out',
    {},
    { decisions: [{ ...decision, withheld: [1002] }] },
    null,
    ['B', location],
  ],
  ['its standby is being promoted', { isDoubted: true }, { decisions: [decision] }, null, ['B', null]],
])('what a cold tenant would wait for if %s', (_, ofEntry, ofHead, lease, expected) => {
  const { site, archive } = forecastRestartCheck({ ...entry, ...ofEntry }, { ...head, ...ofHead }, lease);
  expect([site, archive]).toEqual(expected);
});
