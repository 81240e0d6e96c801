/** What a new primary may leave undone when it cools while the old primary's site is away. */
import { expect, test } from 'vitest';
import { debtsOf } from '../../../../src/replica/cold/debts.ts';

const row = { unfenced: { site: 'rome' } };
const head = { contacts: { rome: { time: 0 } }, archives: {} };
const anHourLater = 3_600e6;

test.for([
  ['a shared archive', { isShared: true, isUnavailable: false }, true],
  ['an archive of its own', { isShared: false, isUnavailable: false }, undefined],
  ['an archive that is away', { isShared: true, isUnavailable: true }, undefined],
  ['no archive', null, undefined],
])('the fence may wait only if the old primary sees the claim: %s', ([, archive, mayWait]) => {
  expect(debtsOf({ row, peer: 'rome', archive }, head, anHourLater).fence).toBe(mayWait);
});
