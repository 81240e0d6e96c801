import { expect, test } from 'vitest';
import {
  matchesGlob,
  outcomeSummary,
  runBatch,
  selectTenants,
  whyNotFollowing,
} from '../../../src/api/tenant-batch.ts';
import { ObError } from '../../../src/base/errors.ts';
import { scnUnlimited } from '../../../src/base/scalars.ts';

const named = (...names) => names.map(name => ({ name }));

test.each([
  ['*', 'orders', true],
  ['shop-*', 'shop-', true],
  ['shop-*', 'myshop-1', false],
  ['t?', 't1', true],
  ['t?', 't12', false],
  ['*-eu-*', 'shop-eu-1', true],
  ['a.c', 'abc', false],
  [`${'*a'.repeat(30)}b`, 'a'.repeat(63), false],
])('the pattern %s matches %s: %s', (pattern, name, matches) => {
  expect(matchesGlob(pattern, name)).toBe(matches);
});

test('a selection is sorted, leaves out sys, and is never empty', () => {
  expect(selectTenants(named('b', 'sys', 'a'), '*')).toEqual(named('a', 'b'));
  expect(() => selectTenants(named('sys', 'a'), 's*')).toThrow("no tenant matches 's*'");
});

test('a batch is bounded, and a failure does not stop the other tenants', async () => {
  let running = 0;
  let most = 0;
  const action = async ({ name }) => {
    running += 1;
    most = Math.max(most, running);
    await new Promise(resolve => setImmediate(resolve));
    running -= 1;
    if (name === 'a') throw new ObError('OBS_ROLE_NO_STANDBY', { tenant: name });
    return { state: 'done' as const, detail: '' };
  };
  const outcomes = await runBatch(named('a', 'b', 'c', 'd', 'e'), action, { parallel: 2, now: () => 0 });
  expect(most).toBe(2);
  expect(outcomes[0]).toMatchObject({ tenant: 'a', error: { code: 'OBS_ROLE_NO_STANDBY' } });
  expect(outcomeSummary(outcomes)).toBe('1 failed, 4 done');
});

test('only a bounded standby without a source is a restored copy', () => {
  expect(whyNotFollowing({ standby: { source: null }, recoveryUntilScn: 5 })).toMatch(/restored copy/);
  expect(whyNotFollowing({ standby: { source: 'SERVICE=a:1' }, recoveryUntilScn: 5 })).toBeNull();
  expect(whyNotFollowing({ standby: null, recoveryUntilScn: scnUnlimited })).toBeNull();
});
