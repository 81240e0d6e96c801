import { expect, test } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { lsn, roleEpoch, scn, wallMicros } from '../../../../src/base/scalars.ts';
import {
  isConfirming,
  roleAdvice,
  type TenantSituation,
  unarchivedSince,
} from '../../../../src/replica/leader/next-step.ts';
import type { RoleView } from '../../../../src/role/core.ts';
import { newPrimaryRow, newStandbyRow, type RoleRow } from '../../../../src/role/row.ts';
import type { SyncStatus } from '../../../../src/standby/sync-status.ts';

const nextStep = (situation: TenantSituation) => roleAdvice(situation)?.text ?? null;
const identity = { tenant: 'orders', incarnation: 'i', site: 'oslo' };
const position = { lsn: lsn(500), scn: scn(7), checksum: 1 };
const viewOf = (row: RoleRow, writesRefused: ObError | null = null): RoleView => ({
  row,
  writesRefused,
  logRefused: null,
  running: null,
});
const standby = newStandbyRow(identity, roleEpoch(1), []);
const born = newPrimaryRow(identity, wallMicros(1));
const primary: RoleRow = {
  ...born,
  role: 'PRIMARY',
  switchoverStatus: 'NORMAL',
  operation: null,
  step: null,
};
const situation = { name: 'orders', source: null, hasHeard: true, unarchived: null, followers: [] };
const follows = {
  addresses: ['10.0.0.9:2882'],
  user: 'root@orders',
  location: null,
  status: 'NORMAL',
  problem: null,
  silentMs: 0,
} as const;
const rome = { site: 'rome', address: '10.0.0.1:2882' };

const after = (archiveBefore: string | null): RoleRow => ({
  ...primary,
  opening: {
    event: 'opened',
    epoch: roleEpoch(2),
    operationId: 'o',
    kind: 'switchover',
    cut: position,
    time: wallMicros(2),
    archiveBefore,
  },
});

test('a new primary without an archive says so where the one before had one', () => {
  const unarchived = { archive: 'file:///archive', since: 500 };
  expect(unarchivedSince(after('file:///archive'), null)).toEqual(unarchived);
  expect(unarchivedSince(after(null), 'file:///archive')).toEqual(unarchived);
  expect(unarchivedSince(after(null), null)).toBeNull();
  expect(unarchivedSince(primary, 'file:///archive')).toBeNull();
  expect(unarchivedSince({ ...after('file:///archive'), role: 'STANDBY' }, null)).toBeNull();
  const view = viewOf(after('file:///archive'));
  expect(nextStep({ ...situation, view })).toBeNull();
  expect(nextStep({ ...situation, view, unarchived: { archive: 'file:///archive', since: lsn(500) } })).toBe(
    'Set up archiving at this site, unless its default archive is about to start: obstandby archive dest orders URI; obstandby archive start orders',
  );
  const paired = (pairedForMs: number) => nextStep({ ...situation, view, unarchived, pairedForMs });
  expect(paired(1_000)).toMatch(/^Wait: the pairing/);
  expect(paired(60_000)).toMatch(/^Set up archiving/);
  const codeAfter = pairedForMs => roleAdvice({ ...situation, view, unarchived, pairedForMs }).code;
  expect([1_000, 60_000].map(codeAfter)).toEqual(['wait-for-pairing', 'archive-not-set-up']);
});

test('a fenced site names the new primary by the address it pulled from, where the notice had none', () => {
  const by = { epoch: roleEpoch(2), site: rome.site, address: null };
  const suffix = { transactions: 3, end: position };
  const row: RoleRow = {
    ...primary,
    fenced: { ownEpoch: roleEpoch(1), by, cut: position, heir: null, suffix, time: wallMicros(3) },
  };
  const step = nextStep({
    ...situation,
    view: viewOf(row),
    followers: [{ ...rome, user: 'repl', localTenant: 'orders_b' }],
  });
  expect(step).toContain('the primary at 10.0.0.1:2882');
  expect(step).not.toContain('HOST:PORT');
  expect(nextStep({ ...situation, view: viewOf(row), followers: [] })).toContain(
    `the primary at site ${rome.site}`,
  );
});

test('a fenced site waits for the other site only while it does not know the fork point', () => {
  const by = { epoch: roleEpoch(2), ...rome };
  const stepWith = cut => {
    const fenced = { ownEpoch: roleEpoch(1), by, cut, heir: null, suffix: null, time: wallMicros(3) };
    return nextStep({ ...situation, view: viewOf({ ...primary, fenced }) });
  };
  expect(stepWith(null)).toMatch(/^Wait for site rome to report/);
  expect(stepWith(position)).toMatch(/^Wait: this site is counting .* look for "role manager" in the log/);
});

test('a primary that has just learned of a newer epoch says to wait', () => {
  const stale = new ObError('OBS_ROLE_EPOCH_STALE', { tenant: 'orders', mine: 1, newer: 2, site: 'rome' });
  expect(nextStep({ ...situation, view: viewOf(primary, stale) })).toMatch(
    /^Wait: another site is now primary/,
  );
});

test('a failover that waits for the lease says how to end the wait', () => {
  const stepAt = (step: RoleRow['step'], needsLease: boolean): string | null => {
    const row = {
      ...standby,
      switchoverStatus: 'PREPARE FLASHBACK',
      operation: born.operation,
      step,
    } as const;
    return nextStep({ ...situation, needsLease, view: { ...viewOf(row), running: 'o' } });
  };
  expect(stepAt('F2', true)).toMatch(/^Wait: .* obstandby auto-failover disable/);
  for (const step of [stepAt('F2', false), stepAt('F3', true)])
    expect(step).toBe('Wait: a role change is in progress.');
});

test('a sealed site names the one that may open', () => {
  const row: RoleRow = {
    ...standby,
    sealed: {
      operationId: 'o',
      epoch: roleEpoch(1),
      site: 'oslo',
      position,
      arbiter: 'network',
      archiveName: null,
      target: rome,
    },
  };
  expect(nextStep({ ...situation, view: viewOf(row) })).toContain('--from 10.0.0.1:2882');
  // One that was a standby before has its old source still.
  expect(nextStep({ ...situation, view: viewOf(row), source: follows })).toMatch(
    /^The log is sealed.*rollback orders$/,
  );
  // Over an archive alone it does not hear that one has opened.
  const archived: RoleRow = {
    ...row,
    sealed: row.sealed === null ? null : { ...row.sealed, arbiter: 'archive', target: null },
  };
  expect(nextStep({ ...situation, view: viewOf(archived), source: follows })).toMatch(
    /If no site is primary yet, .*--to-primary.*Once another site is primary, run here: obstandby standby source orders/,
  );
});

test('a restored copy is opened, a standby without a source is told its primary', () => {
  const copy = { ...standby, recoveryUntilScn: scn(7) };
  expect(nextStep({ ...situation, view: viewOf(copy), hasHeard: false })).toMatch(
    /obstandby failover orders$/,
  );
  expect(nextStep({ ...situation, view: viewOf(copy) })).toMatch(/^Set the primary as the source/);
  expect(nextStep({ ...situation, view: viewOf(standby), hasHeard: false })).toMatch(
    /^Set the primary as the source/,
  );
});

test('an old primary without a source is told a step that needs no password', () => {
  const view = viewOf({ ...primary, role: 'STANDBY', epoch: roleEpoch(2) });
  expect(nextStep({ ...situation, view })).toMatch(/^Follow the new primary.*: obstandby reinstate orders\./);
});

test('a standby that gets no log says what a person can do, once it does not pass by itself', () => {
  const step = (source: Partial<TenantSituation['source']>, row = standby): string | null =>
    nextStep({ ...situation, view: viewOf(row), source: { ...follows, ...source } });
  const heardOf = { ...standby, primary: { epoch: roleEpoch(2), ...rome } };
  expect(step({})).toBeNull();
  expect(step({ status: 'CHECK NETWORK', silentMs: 1_000 })).toBeNull();
  expect(step({ status: 'CHECK NETWORK', silentMs: 60_000 })).toContain(
    'standby source orders --from HOST:PORT',
  );
  expect(step({ status: 'CHECK NETWORK', silentMs: null }, heardOf)).toContain('--from 10.0.0.1:2882');
  expect(step({ status: 'CHECK NETWORK', problem: 'OBS_PEER_TLS', silentMs: 60_000 })).toMatch(
    /^The source is reachable.* If the certificate has expired/,
  );
  expect(step({ status: 'CHECK USER OR PASSWORD' })).toContain('standby source orders --from 10.0.0.9:2882');
  expect(step({ status: 'STANDBY LOG NOT MATCH' })).toContain('obstandby reinstate orders');
});

test('a standby whose primary stays unreachable suggests a failover, also while it reads the archive', () => {
  const step = (source: Partial<TenantSituation['source']>): string | null =>
    nextStep({ ...situation, view: viewOf(standby), source: { ...follows, ...source } });
  const failover = /if the primary is lost, promote this standby: obstandby failover orders$/;
  const location = 'file:///mnt/archive';
  expect(step({ status: 'CHECK NETWORK', silentMs: 60_000 })).toMatch(failover);
  expect(step({ status: 'NORMAL', location, silentMs: 60_000 })).toMatch(failover);
  expect(step({ status: 'NORMAL', location, silentMs: 1_000 })).toBeNull();
  expect(step({ status: 'NORMAL', location, silentMs: null })).toBeNull();
  // An archive alone cannot tell a lost primary from one that archives slowly.
  expect(step({ status: 'NORMAL', location, addresses: [], silentMs: 60_000 })).toBeNull();
});

test('a step that names a source again repeats all that is known of it, as a shell reads it', () => {
  const source = {
    addresses: ['10.0.0.9:2882', '10.0.0.8:2882'],
    user: 'repl@orders',
    location: 's3://bucket/orders?region=r&access_id=ID&access_key=KEY',
    problem: null,
    silentMs: 60_000,
  };
  const step = (status: SyncStatus, row = standby) =>
    nextStep({ ...situation, name: 'orders_b', view: viewOf(row), source: { ...source, status } });
  const options =
    "--user repl@orders --password-file FILE --location 's3://bucket/orders?region=r&access_id=ID&access_key=KEY'";
  expect(step('CHECK USER OR PASSWORD')).toContain(
    `: obstandby standby source orders_b --from '10.0.0.9:2882;10.0.0.8:2882' ${options}`,
  );
  expect(step('CHECK NETWORK')).toContain(`standby source orders_b --from HOST:PORT ${options}`);
  const address = '10.0.0.1:2882;10.0.0.2:2882';
  const primaryOf = { ...standby, primary: { epoch: roleEpoch(2), site: 'rome', address } };
  expect(step('STANDBY LOG NOT MATCH', primaryOf)).toMatch(
    `obstandby standby source orders_b --from '${address}' ${options}`,
  );
});

test('a standby whose source tenant is gone may be the last copy: no step drops it', () => {
  const source = { ...follows, status: 'PRIMARY TENANT DROPPED' } as const;
  const lost = nextStep({ ...situation, view: viewOf(standby), source });
  expect(lost).toMatch(/last copy .*obstandby failover orders --force$/);
  expect(lost).not.toContain('tenant drop');
  // That of a standby in between may have been dropped on purpose.
  const heardOf = { ...standby, primary: { epoch: roleEpoch(2), ...rome } };
  expect(nextStep({ ...situation, view: viewOf(heardOf), source })).toMatch(
    /^[^:]*: obstandby standby source orders --from 10\.0\.0\.1:2882/,
  );
});

test('only a restart check that nobody keeps waiting ends by itself', () => {
  const pending = (waiting: string) => new ObError('OBS_ROLE_FENCE_PENDING', { tenant: 'orders', waiting });
  expect(isConfirming(viewOf(primary, pending('restart check')))).toBe(true);
  expect(isConfirming(viewOf(primary, pending('rome')))).toBe(false);
});

test.each(['CHECK NETWORK', 'PRIMARY TENANT DROPPED'])('a reader in %s is advised no failover', status => {
  const user = `reader:${'1'.repeat(16)}${`:${'2'.repeat(32)}`.repeat(2)}@orders`;
  const source = { ...follows, user, status, silentMs: 60_000 };
  expect(nextStep({ ...situation, view: viewOf(standby), source })).toMatch(/^(?!.*failover).*obstandby/);
});
