import { expect, test } from 'vitest';
import { allowsRoleChange, nextOfArrival, nextOfDeparture } from '../../../../src/ops/move/move-core.ts';

const ordered = { kind: 'departure', site: 'paris', stage: 'moving', isOrdered: true, why: null };
const silent = {
  report: null,
  silence: 'paris does not respond',
  uninformed: [],
  hasCopy: true,
  isMarked: true,
};

test('a move whose new site is silent is given up only while the log is not sealed', () => {
  expect(nextOfDeparture(ordered, { ...silent, isServing: true }).kind).toBe('withdraw');
  expect(nextOfDeparture(ordered, { ...silent, isRetaken: true }).kind).toBe('withdraw');
  expect(nextOfDeparture({ ...ordered, why: 'cancelled' }, silent).kind).toBe('wait');
});

test('a withdrawal ends the access first, and continues the move if a seal has overtaken it', () => {
  const move = { ...ordered, stage: 'withdrawing', why: 'cancelled' };
  expect(allowsRoleChange(move)).toBe(false);
  expect(nextOfDeparture(move, { ...silent, isServing: true, isFollowed: true }).kind).toBe('cut off');
  expect(nextOfDeparture(move, { ...silent, isServing: true })).toEqual({ kind: 'finish', why: 'cancelled' });
  expect(nextOfDeparture(move, silent).kind).toBe('continue');
});

test('the old pair releases nothing that it has opened again by force', () => {
  const view = { ...silent, report: { stage: 'secured', detail: '' } };
  expect(nextOfDeparture(ordered, view).kind).toBe('release');
  expect(nextOfDeparture(ordered, { ...view, isRetaken: true }).kind).toBe('wait');
});

test('either site ends a move that the other has abandoned', () => {
  expect(nextOfDeparture(ordered, { ...silent, hasCopy: false }).kind).toBe('release');
  const [move, view] = [
    { stage: 'copied', order: 'copy' },
    { copy: 'standby', isRefused: true },
  ];
  expect(nextOfArrival(move, view)).toMatchObject({ stage: 'cancelled' });
  expect(nextOfArrival({ ...move, stage: 'cancelled' }, view).kind).toBe('drop');
});

test('the new site never drops a tenant that it has opened', () => {
  const ended = { kind: 'arrival', stage: 'cancelled', order: 'end', why: 'it failed' };
  expect(nextOfArrival(ended, { copy: 'standby', isOwned: false }).kind).toBe('drop');
  expect(nextOfArrival(ended, { copy: 'standby', isOwned: true })).toEqual({
    kind: 'enter',
    stage: 'opened',
  });
});
