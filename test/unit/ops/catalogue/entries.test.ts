import { expect, test } from 'vitest';
import { type Copy, type Drop, fateOf, keepMsOf, unseenDrop } from '../../../../src/ops/catalogue/entries.ts';
import { tenantRecordOf } from '../../../support/catalogue-records.ts';

const ordinary: Drop = { isArchived: true, withStandbys: true, data: 'retained' };

test.each<[Partial<Copy>, Partial<Drop>, string]>([
  [{}, {}, 'remove'],
  [{}, { isArchived: false }, 'keep'],
  [{}, { withStandbys: false }, 'keep'],
  [{}, { withStandbys: false, data: 'expired' }, 'remove'],
  [{ epoch: 3 }, { data: 'expired' }, 'keep'],
  [{ isChangingRole: true }, {}, 'keep'],
  [{ isFenced: true }, {}, 'keep'],
  [{ isPrimary: true, epoch: 1 }, {}, 'fence'],
])('a copy %j of a tenant dropped in epoch 2 with %j: %s', (copy, drop, fate) => {
  const record = tenantRecordOf('x', { epoch: 2, drop: { ...ordinary, ...drop } });
  expect(fateOf({ epoch: 2, ...copy } as Copy, record)).toBe(fate);
});

test('retention applies only where an operator has asked for it', () => {
  const jobs = (when: string, keepMs: number, paused = false) => [
    { kind: 'retention', paused, schedule: { when, keepMs, timeZone: 'UTC', jitterMs: 0 } },
  ];
  const dropped = tenantRecordOf('x', { drop: ordinary });
  expect([
    keepMsOf(dropped, [], 1),
    keepMsOf(dropped, jobs('1d', 2), 1),
    keepMsOf({ ...dropped, jobs: jobs('1d', 3) }, jobs('1d', 2), 1),
    keepMsOf(dropped, [], 0),
    keepMsOf(dropped, jobs('off', 2), 1),
    keepMsOf(dropped, jobs('1d', 2, true), 1),
    keepMsOf({ ...dropped, drop: unseenDrop }, jobs('1d', 2), 1),
  ]).toEqual([1, 2, 3, null, null, null, null]);
});
