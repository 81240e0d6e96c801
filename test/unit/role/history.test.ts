import { expect, test } from 'vitest';
import { automaticNote, roleChangesOf } from '../../../src/role/history.ts';

const entry = (operationId, kind, step, state = 'done') => ({
  operationId,
  kind,
  site: 'oslo',
  step,
  state,
  detail: '',
  startTime: 1_000,
  endTime: 3_000,
});

test('lists role changes newest first, a rollback on its own, and not the creation of the tenant', () => {
  const changes = roleChangesOf([
    entry('a', 'bootstrap', 'B1'),
    entry('b', 'to-standby', 'S1'),
    entry('b', 'to-standby', 'S2'),
    entry('c', 'activate', 'F2'),
    entry('c', 'activate', 'F3', 'failed'),
    entry('c', 'undo-activate', 'V1'),
  ]);
  expect(changes.map(({ kind, state, steps }) => [kind, state, ...steps.map(({ step }) => step)])).toEqual([
    ['rollback', 'done', 'V1'],
    ['failover', 'failed', 'F2', 'F3'],
    ['switchover', 'done', 'S1', 'S2'],
  ]);
});

test('only a failover whose first step says so is automatic', () => {
  const changes = roleChangesOf([
    entry('a', 'activate', 'F1'),
    { ...entry('b', 'activate', 'F1'), detail: `${automaticNote}; no acknowledged commit is missing` },
    entry('b', 'activate', 'F2'),
  ]);
  expect(changes.map(({ automatic }) => automatic)).toEqual([true, undefined]);
});
