import { expect, test } from 'vitest';
import {
  archivedEntry,
  type Copy,
  type Drop,
  fateOf,
  isUnconfirmed,
  keepMsOf,
  receivedEntry,
  recoveredEntry,
  unseenDrop,
} from '../../../../src/ops/catalogue/entries.ts';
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

const living = { record: tenantRecordOf('x', { epoch: 1, version: 5 }), origin: 'a' };
const { incarnation, name, site } = living.record;
const erasedIn = (epoch: number) => ({ kind: 'erased', incarnation, epoch }) as const;
const expired = { ...living.record, version: 6, drop: { ...ordinary, data: 'expired' as const } };

test.each([
  ['an erasure', erasedIn(2), erasedIn(2)],
  ['an erasure in a far higher epoch', erasedIn(99), erasedIn(2)],
  ['an expiry', expired, expired],
])('%s in an archive orders no deletion until a paired site sends one', (_, archived, sent) => {
  const read = archivedEntry(living, archived, 'a');
  expect([isUnconfirmed(read), read?.cleanup]).toEqual([true, undefined]);
  expect(receivedEntry(read, living.record, 'a', [])).toBeUndefined();
  const confirmed = receivedEntry(read, sent, 'a', []);
  expect([isUnconfirmed(confirmed), confirmed?.cleanup?.names]).toEqual([false, [name]]);
});

test('a recovered site yields to its own archived drop, and outranks its other archived records', () => {
  const held = { ...living, origin: null, isHeld: true };
  const learn = (change: object) => recoveredEntry(held, { ...living.record, ...change }, 'file:///a', site);
  expect(learn({ version: 4, drop: ordinary })).toMatchObject({ isHeld: false, record: { drop: ordinary } });
  expect(learn({ version: 9, group: 'later' })).toEqual({ ...held, record: { ...held.record, version: 10 } });
});
