/** Which copies may replace damaged files (D9). */
import { expect, test } from 'vitest';
import type { LogPosition } from '../../../../src/base/log-access.ts';
import { lsn, roleEpoch, scn } from '../../../../src/base/scalars.ts';
import {
  type DamagedReplica,
  type OwnLog,
  RepairCase,
  type RepairCopy,
} from '../../../../src/replica/repair/repair-core.ts';
import { newStandbyRow, type RoleRow } from '../../../../src/role/row.ts';

const at = (end: number, checksum = end): LogPosition => ({ lsn: lsn(end), scn: scn(end), checksum });
const standby = newStandbyRow({ tenant: 't', incarnation: 'i', site: 'b' }, roleEpoch(2), []);
const primary: RoleRow = { ...standby, role: 'PRIMARY' };
const protectedStandby = { ...standby, protection: { mode: 'maximum-protection' } } as RoleRow;
const own = (end: number, relation: OwnLog['relation']): OwnLog => ({ end: at(end), relation });

type Case = [string, Partial<DamagedReplica>, Partial<RepairCopy>, OwnLog | null, string];

test.each<Case>([
  ['a primary with more log', { row: primary }, {}, own(150, 'includes-copy'), 'database'],
  ['a primary with less log', { row: primary }, {}, own(50, 'prefix-of-copy'), 'refused'],
  ['a primary whose log begins later', { row: primary }, {}, own(150, 'unknown'), 'refused'],
  ['a log that lost its end', { row: primary, checkpointLsn: 160 }, {}, own(150, 'includes-copy'), 'refused'],
  ['a warm primary without log', { row: primary }, {}, null, 'refused'],
  ['a cold primary without log', { row: primary, coldEnd: at(100) }, {}, null, 'APPEND'],
  ['a cold primary of another history', { row: primary, coldEnd: at(100, 1) }, {}, null, 'refused'],
  ['a cold primary that had more', { row: primary, coldEnd: at(150) }, {}, null, 'refused'],
  ['a cold primary that had less', { row: primary, coldEnd: at(50) }, {}, null, 'refused'],
  ['a standby without log', {}, {}, null, 'RAW_WRITE'],
  ['a standby whose database had more', { checkpointLsn: 150 }, {}, null, 'refused'],
  ['a standby that is behind', {}, {}, own(50, 'unknown'), 'RAW_WRITE'],
  ['a standby that has diverged', {}, {}, own(50, 'diverged'), 'refused'],
  ['a standby of an older epoch', {}, { epoch: roleEpoch(3) }, own(50, 'unknown'), 'refused'],
  ['a standby and a replaced primary', {}, { epoch: roleEpoch(1) }, own(50, 'prefix-of-copy'), 'refused'],
  ['a standby that missed an epoch', {}, { epoch: roleEpoch(3) }, own(50, 'prefix-of-copy'), 'refused'],
  ['a standby whose log the copy continues', {}, {}, own(50, 'prefix-of-copy'), 'RAW_WRITE'],
  ['a delayed standby', { delayMs: 1 }, {}, own(100, 'includes-copy'), 'refused'],
  [
    'a standby with a recovery target',
    { row: { ...standby, recoveryUntilScn: scn(9) } },
    {},
    null,
    'refused',
  ],
  ['a protected standby and its primary', { row: protectedStandby }, {}, null, 'RAW_WRITE'],
  ['a protected standby and the archive', { row: protectedStandby }, { origin: 'archive' }, null, 'refused'],
])('%s', (_name, replica, copy, log, expected) => {
  const known = new RepairCase({ row: standby, delayMs: 0, coldEnd: null, checkpointLsn: 0, ...replica });
  const verdict = known.judge({ origin: 'source', end: at(100), epoch: roleEpoch(2), ...copy }, log);
  expect(verdict.kind === 'database-and-log' ? verdict.accessMode : verdict.kind).toBe(expected);
});
