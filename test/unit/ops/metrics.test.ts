import { expect, test } from 'vitest';
import { lsn, roleEpoch, scn } from '../../../src/base/scalars.ts';
import { createMetrics } from '../../../src/ops/metrics.ts';
import { unknownLag } from '../../../src/standby/sync-status.ts';
import { tenantInfo } from '../../support/tenant-info.ts';

test('an alert on lag fires for a standby of whose source nothing is known', async () => {
  const standby = {
    source: null,
    transport: null,
    syncStatus: 'NOT AVAILABLE',
    comment: '',
    lag: unknownLag,
  } as const;
  const text = await createMetrics(() => Promise.resolve([tenantInfo({ role: 'STANDBY', standby })]))();
  expect(text).toContain('obstandby_standby_transport_lag_seconds{tenant="t1"} +Inf');
  expect(text).toContain('obstandby_standby_apply_lag_seconds{tenant="t1"} +Inf');
  expect(text).not.toContain('obstandby_standby_apply_lag_bytes{');
});

const failure = { code: 'OBS_LOG_CORRUPT', kind: 'corrupt', message: '', hint: '' } as const;
const writesRefused = 'it did not open';

test('a tenant that did not open is led by nobody, and alerts on what it was fire', async () => {
  const tenants = [
    tenantInfo({ name: 'shop', failure, writesRefused }),
    tenantInfo({ name: 'copy', role: 'STANDBY', failure, writesRefused }),
  ];
  const text = await createMetrics(() => Promise.resolve(tenants))();
  for (const sample of [
    'obstandby_replica_leads{tenant="shop"} 0',
    'obstandby_tenant_primary{tenant="shop"} 0',
    'obstandby_tenant_writable{tenant="shop"} 0',
    'obstandby_replica_leads{tenant="copy"} 0',
    'obstandby_standby_transport_lag_seconds{tenant="copy"} +Inf',
    'obstandby_standby_apply_lag_seconds{tenant="copy"} +Inf',
    'obstandby_standby_sync_normal{tenant="copy"} 0',
  ])
    expect(text).toContain(sample);
  expect(text).not.toContain('lag_seconds{tenant="shop"}');
});

test('a lag of the archive is told while somebody archives, not where nobody is to', async () => {
  const archive = {
    dest: 'file:///archive',
    state: 'PREPARE',
    roundId: 0,
    pieceId: 0,
    checkpointScn: scn(0),
    archivedLsn: null,
    comment: 'archives while this site is primary',
  };
  const tenants = [
    tenantInfo({ name: 'copy', role: 'STANDBY', archive }),
    tenantInfo({ name: 'shop', archive: { ...archive, state: 'DOING', archivedLsn: lsn(4000) } }),
  ];
  const text = await createMetrics(() => Promise.resolve(tenants))();
  expect(text).toContain('obstandby_archive_lag_bytes{tenant="shop"} 96');
  expect(text).not.toContain('obstandby_archive_lag_bytes{tenant="copy"}');
  expect(text).toContain('obstandby_archive_doing{tenant="copy"} 0');
});

test('of a tenant that is led on another server nothing is told but there', async () => {
  const follower = tenantInfo({ role: 'STANDBY', roleEpoch: roleEpoch(0) });
  const text = await createMetrics(() =>
    Promise.resolve([follower, { ...follower, name: 't2', failure, writesRefused }]),
  )();
  expect(text).toContain('obstandby_replica_leads{tenant="t1"} 0');
  expect(text).not.toMatch(/obstandby_(standby_\w+|tenant_primary|tenant_writable)\{/);
});

test('a primary without any copy has unbounded data at risk, and an archive bounds it', async () => {
  const { endScn } = tenantInfo().log;
  const archive = { dest: 'file:///archive', state: 'DOING', roundId: 1, pieceId: 1, comment: '' };
  const behind = { ...archive, checkpointScn: scn(endScn - 1_500_000), archivedLsn: lsn(4000) };
  const text = await createMetrics(() =>
    Promise.resolve([tenantInfo({ name: 'alone' }), tenantInfo({ name: 'shop', archive: behind })]),
  )();
  expect(text).toContain('obstandby_tenant_data_at_risk_seconds{tenant="alone"} +Inf');
  expect(text).toContain('obstandby_tenant_data_at_risk_seconds{tenant="shop"} 1.5');
  expect(text).toContain('obstandby_archive_lag_seconds{tenant="shop"} 1.5');
});

test('busy time is a counter of seconds, which is 0 for a closed replica', async () => {
  const tenants = async () => [tenantInfo({ name: 'shop' }), tenantInfo({ name: 'closed' })];
  const text = await createMetrics(tenants, undefined, () => new Map([['shop', 1_500.0004]]))();
  expect(text).toContain(
    '# TYPE obstandby_tenant_busy_seconds_total counter\n' +
      'obstandby_tenant_busy_seconds_total{tenant="shop"} 1.5\n' +
      'obstandby_tenant_busy_seconds_total{tenant="closed"} 0\n',
  );
});
