/** K3 against histories made by hand: it tells each anomaly of lists, and passes what only looks like one. */
import { expect, test } from 'vitest';
import { holdOneOrder } from './group/invariants/k3-lists-have-one-order.ts';
import type { ClientCall, ListRead } from './group/load.ts';

const key = 'k';
const never = Number.POSITIVE_INFINITY;

const append = (value: number | null, calledAt: number, returnedAt: number): ClientCall => ({
  kind: 'write',
  key,
  value,
  calledAt,
  returnedAt,
  endLsn: undefined,
  age: 0,
});
const weak = (serials: number[]): ListRead => ({ key, serials, call: undefined });
const strong = (serials: number[], calledAt: number, returnedAt: number): ListRead => ({
  key,
  serials,
  call: { ...append(serials.at(-1) ?? null, calledAt, returnedAt), kind: 'read' },
});

const inTurn = [append(1, 10, 20), append(2, 30, 40)];
const atOnce = [append(1, 10, 40), append(2, 20, 30)];

test.for<[string, ClientCall[], ListRead[], RegExp]>([
  ['two orders', atOnce, [weak([1, 2]), weak([2])], /at place 0/],
  ['an append that is there twice', inTurn, [weak([1, 1, 2])], /shows 1 more often/],
  ['an append that nobody made', inTurn, [weak([1, 2, 3])], /shows 3 more often/],
  ['a lost append under one that is there', inTurn, [strong([2], 50, 60)], /stands before/],
  ['appends against the order of time', inTurn, [weak([2, 1])], /stands before/],
  ['a stale read', inTurn, [strong([1], 50, 60)], /stands before/],
  ['a read of what is yet to be appended', inTurn, [strong([1, 2], 22, 25)], /stands before/],
  [
    'a read that goes back',
    [append(1, 10, never)],
    [strong([1], 20, 30), strong([], 40, 50)],
    /stands before/,
  ],
])('K3 tells %s', ([, appends, reads, said]) => {
  expect(() => holdOneOrder(appends, reads, true)).toThrow(said);
});

test('K3 passes any order of appends at once, one without an answer, and a weak read that lags', () => {
  const reads = [strong([2], 32, 35), strong([2, 1], 50, 60), weak([])];
  expect(() => holdOneOrder([append(3, 0, never), ...atOnce], reads, true)).not.toThrow();
});

test('with clocks out of bound K3 passes a stale read, and no other disorder', () => {
  expect(() => holdOneOrder(inTurn, [strong([1], 50, 60)], false)).not.toThrow();
  expect(() => holdOneOrder(inTurn, [strong([1, 2], 22, 25)], false)).toThrow(/stands before/);
});
