import { expect, test } from 'vitest';
import {
  allowsRoleChange,
  awaitedNames,
  nextOfArrival,
  nextOfDeparture,
} from '../../../../src/ops/move/move-core.ts';

const ordered = { kind: 'departure', site: 'paris', stage: 'moving', isOrdered: true, why: null };
const silent = {
  report: null,
  silence: 'paris does not respond',
  uninformed: [],
  obstacle: null,
  copy: 'present',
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
  expect(nextOfDeparture(ordered, { ...silent, copy: 'none' }).kind).toBe('release');
  expect(nextOfDeparture(ordered, { ...silent, copy: 'fenced' }).kind).toBe('wait');
  const [move, view] = [
    { stage: 'copied', order: 'copy', needs: {} },
    { copy: 'standby', isRefused: true },
  ];
  expect(nextOfArrival(move, view)).toMatchObject({ stage: 'cancelled' });
  expect(nextOfArrival({ ...move, stage: 'cancelled' }, view).kind).toBe('drop');
});

test('the new site never drops a tenant that it has opened', () => {
  const ended = { kind: 'arrival', stage: 'cancelled', order: 'end', why: 'it failed', needs: {} };
  expect(nextOfArrival(ended, { copy: 'standby', isOwned: false }).kind).toBe('drop');
  expect(nextOfArrival(ended, { copy: 'standby', isOwned: true })).toEqual({
    kind: 'enter',
    stage: 'opened',
  });
});

test.each([
  ['standby', 'standby site'],
  ['archive', 'default archive'],
])('a new pair that has lost its %s does not switch over', (lost, text) => {
  const needs = { standby: true, archive: true };
  const move = { stage: 'copied', order: 'switch', why: null, needs };
  const view = { copy: 'standby', has: { ...needs, [lost]: false } };
  expect(nextOfArrival(move, view)).toMatchObject({ stage: 'cancelled', why: expect.stringContaining(text) });
  expect(nextOfArrival({ ...move, needs: view.has }, view).kind).toBe('switch');
});

test.for([
  ['an open invitation', {}, null, true],
  ['an expired invitation', { expireTime: 5 }, null, false],
  ['an invitation of a site', { kind: 'site' }, null, false],
  ['a used invitation whose move has ended', { claim: 'c' }, null, false],
  ['a move that has not begun', { claim: 'c' }, 'invited', true],
  ['a move that never began', { claim: 'c', expireTime: 5 }, 'invited', false],
  ['a copy that outlasts its invitation', { claim: 'c', expireTime: 5 }, 'copying', true],
  ['a cancelled move', { claim: 'c' }, 'cancelled', false],
  ['a finished move', { claim: 'c' }, 'secured', false],
])('whether %s holds its name', ([, invitation, stage, isHeld]) => {
  const invitations = [
    { id: '1', kind: 'tenant', invitee: 'acme', claim: null, expireTime: 9, ...invitation },
  ];
  const moves = stage === null ? [] : [{ id: '1', kind: 'arrival', name: 'acme', stage }];
  expect(awaitedNames({ invitations, moves }, 5)).toEqual(isHeld ? ['acme'] : []);
});
