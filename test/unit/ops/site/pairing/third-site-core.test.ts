import { expect, test } from 'vitest';
import { newCredential, userOf } from '../../../../../src/ops/site/pairing/credential.ts';
import { planOf } from '../../../../../src/ops/site/reconcile/reconcile-core.ts';
import { issuedPairing } from '../../../../../src/ops/site/site-store.ts';
import { Invitations } from '../../../../../src/ops/site/pairing/invitations.ts';
import { invitedUser, parseInvitation } from '../../../../../src/ops/site/pairing/invitation-text.ts';
import { unpaired } from '../../../../../src/ops/site/archives/standby-report-core.ts';
import { partnersOf, partnersToMeet } from '../../../../../src/ops/site/pairing/third-site-core.ts';
import { nodeClock } from '../../../../../src/platform/clock.ts';
import { silentLogger } from '../../../../../src/platform/logger.ts';
import { SimRandom } from '../../../../support/sim/random.ts';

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

const namesOf = pairings => pairings.map(({ site }) => site);
const [d, e] = ['d', 'e'].map(site => pairingWith(site, { isThird: true }));

test('a sole third site takes the place of the last partner', () => {
  const partnersAfter = (ended, pairings) => namesOf(partnersOf(unpaired({ pairings }, ended).pairings));
  expect(partnersAfter(a, [a, d])).toEqual(['d']);
  expect(partnersAfter(a, [a, d, e])).toEqual([]);
  expect(partnersAfter(a, [a, b, d])).toEqual(['b']);
  expect(partnersAfter(e, [d, e])).toEqual([]);
});

test('a third site introduces nobody to the pair', () => {
  expect(partnersToMeet([a, b, d])).toEqual([]);
  expect(namesOf(partnersToMeet([a, d]))).toEqual(['a']);
  expect(namesOf(partnersToMeet([b, d]))).toEqual(['b']);
});

/** Issues an invitation at a site with these pairings, and uses it. */
async function redeemAt(pairings, request) {
  const state = { pairings, invitations: [], proxies: [] };
  const store = { state, update: async change => void Object.assign(state, change(state)) };
  const describe = site => ({ user: userOf(pairings.find(each => each.site === site).secret), ids: [] });
  const invitations = new Invitations({
    store,
    ports: {
      name: 'c',
      pin: 'c'.repeat(32),
      advertise: () => 'c1:2882',
      record() {},
      describeForProxy: () => ({ name: 'c' }),
      requestProxyAccess: async from => ({ name: from[0] }),
    },
    operations: { revokeToken: async () => {}, createToken: () => ({}), proxyKey: () => ({}) },
    replacement: () => ({ describe, release: () => ({}), forget() {} }),
    clock: nodeClock,
    random,
    logger: silentLogger,
  });
  const { invitation } = await invitations.invite({ validMs: 3_600_000, ...request });
  const claim = { kind: request.kind, claim: '1'.repeat(64), pin: 'f'.repeat(32) };
  return { state, given: await invitations.redeem(invitedUser(parseInvitation(invitation)), claim, 'f') };
}

test('a replacement is of the kind of the site that it replaces', async () => {
  const partnersAfter = async (invitee, pairings) => {
    const { state } = await redeemAt(pairings, { kind: 'site', invitee, replace: true });
    return namesOf(partnersOf(state.pairings));
  };
  expect(await partnersAfter('a', [a, pairingWith('b')])).toEqual(['b', 'a']);
  expect(await partnersAfter('d', [d, e])).toEqual([]);
});

test('a proxy waits for a partner that has not called yet, but not for a third site', async () => {
  const request = { kind: 'proxy', invitee: 'app' };
  const { given } = await redeemAt([a, { ...d, from: null }, e], request);
  expect(given.sites.map(({ name }) => name)).toEqual(['c', 'a', 'e']);
  await expect(redeemAt([{ ...a, from: null }], request)).rejects.toMatchObject({
    code: 'OBS_INVITATION_SITE_PENDING',
  });
});
