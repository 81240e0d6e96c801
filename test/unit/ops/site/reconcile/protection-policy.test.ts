import { expect, test } from 'vitest';
import { policyTasks } from '../../../../../src/ops/site/reconcile/protection-policy.ts';
import { inherited } from '../../../../../src/role/protection/policy.ts';
import { initialProtection } from '../../../../../src/role/protection/record.ts';

const [none, available, full] = ['maximum-performance', 'maximum-availability', 'maximum-protection'];
const at = (site: string) => ({ site, tenant: 'shop' });
const goal = (mode: string) => ({ mode, maxLagMs: null });
const pairing = (site: string, mode?: string) => ({
  site,
  id: site,
  secret: 'secret',
  protection: mode && { ...goal(mode), timeoutMs: 10_000, provisionalReads: false },
});

/** Returns the setting that one pass stores, and checks that the next pass has nothing to do. */
function applied(
  stored: object,
  pairings: ReturnType<typeof pairing>[],
  { isAway = false, followers = [] } = {},
) {
  const tenant = { name: 'shop', incarnation: 'one' };
  const observation = {
    state: { pairings },
    local: [{ ...tenant, tenantId: 7, status: 'NORMAL', followers, log: { endLsn: 9e6 } }],
    remote: new Map(isAway ? [] : pairings.map(({ site }) => [site, [{ ...tenant, role: 'STANDBY' }]])),
  };
  const before = { ...initialProtection, ...stored };
  const [task] = policyTasks(observation, new Map([[7, before]]));
  const after = task && inherited(before, task);
  if (after) expect(policyTasks(observation, new Map([[7, after]]))).toEqual([]);
  return after;
}

test('the strongest policy becomes pending', () => {
  expect(applied({}, [pairing('b', available), pairing('c', full)])).toMatchObject({
    mode: none,
    pending: goal(full),
    standby: at('c'),
    origin: 'policy',
  });
});

test('a protected tenant moves to a stronger pairing only once that standby has caught up', () => {
  const stored = { mode: available, origin: 'policy', standby: at('b') };
  const standbyWith = follower =>
    (
      applied(stored, [pairing('b', available), pairing('c', full)], {
        followers: [{ site: 'c', ...follower }],
      }) ?? stored
    ).standby;
  expect(standbyWith({ connected: false, ackedLsn: 9e6 })).toEqual(at('b'));
  expect(standbyWith({ connected: true, ackedLsn: 0 })).toEqual(at('b'));
  expect(standbyWith({ connected: true, ackedLsn: 9e6 })).toEqual(at('c'));
});

test('a policy is lowered while the other site is away', () => {
  const stored = { mode: available, pending: goal(full), origin: 'policy', standby: at('b') };
  expect(applied(stored, [pairing('b', none)], { isAway: true })).toMatchObject({
    mode: none,
    pending: undefined,
  });
});

test.for([
  ['an exception', { origin: 'tenant' }, available],
  ['a mode that an earlier release stored', { mode: full, standby: at('b') }, available],
  ['an unprotected tenant under a policy without protection', { timeoutMs: 2_000 }, none],
  ['a tenant whose pairing has no policy', { mode: full, origin: 'policy', standby: at('b') }, undefined],
] as const)('%s is left alone', ([, stored, mode]) => {
  expect(applied(stored, [pairing('b', mode)])).toBeUndefined();
});

test('a pending exception moves to the site that has replaced its standby', () => {
  const stored = { origin: 'tenant', pending: goal(full), standby: at('lost') };
  expect(applied(stored, [pairing('b', available)])).toMatchObject({ ...stored, standby: at('b') });
  expect(applied(stored, [pairing('b')], { followers: [{ site: 'lost' }] })).toBeUndefined();
  expect(applied(stored, [pairing('b'), pairing('c')])).toBeUndefined();
});
