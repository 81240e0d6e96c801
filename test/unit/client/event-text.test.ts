import { expect, test } from 'vitest';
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
