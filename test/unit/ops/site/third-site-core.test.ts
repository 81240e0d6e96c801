import { expect, test } from 'vitest';
import { newCredential, userOf } from '../../../../src/ops/site/credential.ts';
import { planOf } from '../../../../src/ops/site/reconcile-core.ts';
import { issuedPairing } from '../../../../src/ops/site/site-store.ts';
import { SimRandom } from '../../../support/sim/random.ts';

const random = new SimRandom(1);
const pairingWith = (site, marks = {}) => ({
  ...issuedPairing(
    site,
    newCredential(random, { id: '1'.repeat(16), pins: [site, 'c'].map(each => each.repeat(32)) }),
  ),
  from: `${site}1:2882`,
  isFollower: true,
  ...marks,
});
const [a, b] = [pairingWith('a'), pairingWith('b', { isIntroduced: true })];

/** The new sources of a standby that follows a. `epochs` has those of the sites that list it as primary. */
function newSources(epochs, { user = userOf(a.secret), pairings = [a, b], ...changes } = {}) {
  const tenant = { name: 't', incarnation: 'i' };
  const standby = { source: `SERVICE=a1:2882 USER=${user}@t PASSWORD=******`, syncStatus: 'NORMAL' };
  const state = {
    role: 'STANDBY',
    status: 'NORMAL',
    switchoverStatus: 'NORMAL',
    roleEpoch: 2,
    followers: [],
  };
  const { tasks } = planOf({
    state: { pairings, archiving: [], defaultArchive: null },
    local: [{ ...tenant, ...state, standby, ...changes }],
    remote: new Map(
      Object.entries(epochs).map(([site, epoch]) => [site, [{ ...tenant, role: 'PRIMARY', epoch }]]),
    ),
  });
  return tasks.map(({ source }) => source.split(' ')[0]);
}

test('a standby changes to the site that has the newest primary', () => {
  for (const epochs of [{ b: 2 }, { b: 3 }, { a: 2, b: 3 }])
    expect(newSources(epochs)).toEqual(['SERVICE=b1:2882']);
  for (const epochs of [{ a: 2 }, { b: 1 }, { a: 3, b: 2 }, { a: 2, b: 2 }])
    expect(newSources(epochs)).toEqual([]);
});

test.for([
  ['an operator has set it', { user: 'root' }],
  ['it is changing its role', { switchoverStatus: 'PREPARE SWITCHING TO PRIMARY' }],
  ['it is fenced', { fenced: true }],
  ['there is no third site', { pairings: [a, { ...b, isIntroduced: undefined }] }],
])('a standby keeps its source if %s', ([, changes]) => {
  expect(newSources({ b: 3 }, changes)).toEqual([]);
});
