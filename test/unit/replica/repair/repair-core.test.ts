/** Which copies may replace damaged files (D9, D10). */
import { expect, test } from 'vitest';
import type { LogPosition } from '../../../../src/base/log-access.ts';
import { lsn, roleEpoch, scn } from '../../../../src/base/scalars.ts';
import {
  type DamagedReplica,
  type OwnLog,
  RepairCase,
  type RepairCopy,
  type Salvage,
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

const archive: RepairCopy = { origin: 'archive', end: at(50), epoch: roleEpoch(2) };
const source: RepairCopy = { ...archive, origin: 'source', end: at(100) };
const cut = { end: at(90), rest: 'damage' } as const;
const member = { ...standby, group: { name: 'g' } } as RoleRow;

test.each<[string, Partial<DamagedReplica>, RepairCopy | null, Partial<Salvage>, string]>([
  ['a standby keeps its intact prefix', {}, null, cut, 'RAW_WRITE, losing log'],
  ['a delayed standby keeps it too', { delayMs: 1 }, null, cut, 'RAW_WRITE, losing log'],
  ['a member of a group gives up nothing', { row: member }, null, cut, 'refused'],
  ['a prefix that ends before the database', { checkpointLsn: 95 }, null, cut, 'refused'],
  ['a copy that ends before the intact prefix', {}, archive, { end: at(50) }, 'refused'],
  ['a copy that bridges the damage', {}, archive, {}, 'RAW_WRITE'],
  ['a copy of another history', {}, archive, { isDiverged: true }, 'refused'],
  ['a copy of another epoch', {}, { ...archive, epoch: roleEpoch(1) }, {}, 'refused'],
  ['a log without its meta image', {}, archive, { stored: null }, 'RAW_WRITE, losing log'],
  ['a source with all that was durable', {}, source, { endsIntact: false }, 'RAW_WRITE'],
  ['a source that has less', {}, source, cut, 'RAW_WRITE, losing log'],
  ['a primary whose damage is bridged', { row: primary }, archive, {}, 'APPEND'],
  ['a primary with a damaged last write', { row: primary }, null, cut, 'refused'],
  ['a primary whose own end is gone', { row: primary }, archive, { endsIntact: false }, 'refused'],
  ['a primary with bytes after its end', { row: primary }, archive, { rest: 'damage' }, 'refused'],
  ['a primary without its meta image', { row: primary }, archive, { stored: null }, 'refused'],
])('a damaged log: %s', (_name, replica, copy, salvage, expected) => {
  const known = new RepairCase({ row: standby, delayMs: 0, coldEnd: null, checkpointLsn: 0, ...replica });
  const accessMode = replica.row === primary ? 'APPEND' : 'RAW_WRITE';
  const stored = { intactLsn: 90, durableLsn: 100, accessMode } as const;
  const whole: Salvage = { end: at(100), rest: 'nothing', endsIntact: true, isDiverged: false, stored };
  const verdict = known.judgeSalvage(copy, { ...whole, ...salvage });
  expect(
    'losesLog' in verdict ? verdict.accessMode + (verdict.losesLog ? ', losing log' : '') : verdict.kind,
  ).toBe(expected);
});
