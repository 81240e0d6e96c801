import { expect, test } from 'vitest';
import { batchParallelDefault } from '../../../src/api/tenant-batch.ts';
import { eventText } from '../../../src/client/event-text.ts';

const text = (event: string, detail: object) =>
  eventText({ module: 'ROLE', event, tenant: null, address: 'a:1', detail: { site: 'rome', ...detail } });

test('the decision of an automatic failover comes with its evidence', () => {
  const counts = { synchronous: 3, bounded: 0, unbounded: 0, staying: 1 };
  expect(
    text('AUTO_FAILOVER_DECIDED', { silentMs: 5_100, observerSilentMs: 5_200, ...counts }),
  ).toMatchObject({
    what: 'Automatic failover: this site takes over from rome',
    note: 'silent here for 5.1 s; at the observer for 5.2 s; 3 to promote without loss; 1 not to promote',
  });
  expect(text('AUTO_FAILOVER_REFUSED', { why: 'no observer', observerSilentMs: null })).toMatchObject({
    what: 'No automatic failover from rome: no observer',
    note: '',
  });
});

test('the outcome of the promotions is not taken for a count of tenants', () => {
  const detail = { tenants: '2 done, 1 failed', firstFailure: 'shop: no leader' };
  expect(text('AUTO_FAILOVER_PROMOTED', detail)).toMatchObject({
    subject: '',
    note: '2 done, 1 failed; first failure: shop: no leader',
  });
});

test('a role change says if it was automatic', () => {
  const detail = { from: 'STANDBY', to: 'PRIMARY', epoch: 2, operation: 'failover' };
  expect(text('ROLE_CHANGE', detail).note).toBe('failover, epoch 2');
  expect(text('ROLE_CHANGE', { ...detail, trigger: 'automatic' }).note).toBe('automatic failover, epoch 2');
});

test.each([
  [
    'site-role-change',
    `kind=switchover pattern=* force=false parallel=${batchParallelDefault}`,
    'switchover --all',
  ],
  ['site-role-change', 'kind=failover pattern=eu-* force=true', 'failover eu-* force=true'],
  ['site-pair', `oslo pin=${'ab'.repeat(32)} force=false`, 'site-pair oslo'],
  ['tenant-alter', 'shop arbitration=false', 'tenant-alter shop arbitration=false'],
  ['site-restore', `pattern=${'ab'.repeat(16)}`, `site-restore pattern=${'ab'.repeat(16)}`],
])('the command %s %s is shown without defaults and hashes', (event, given, what) => {
  const detail = { via: 'token', caller: '(http.token)', from: '::1', outcome: 'OK', arguments: given };
  expect(eventText({ module: 'AUDIT', event, tenant: null, address: 'a:1', detail })).toMatchObject({
    what,
    note: "by the server's own token from ::1",
  });
});
