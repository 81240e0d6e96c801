import { expect, test } from 'vitest';
import { eventTextMax } from '../../../../src/ops/events/limits.ts';
import { coldPromotionEvents, roleEvents } from '../../../../src/ops/events/role-events.ts';

const standby = kind => ({ tenant: 'shop', role: 'STANDBY', epoch: 1, fenced: null, operation: { kind } });
const primary = { tenant: 'shop', role: 'PRIMARY', epoch: 2, fenced: null, operation: null };

test('a promotion is an event; its earlier steps and the creation of a tenant are not', () => {
  expect(roleEvents(standby('activate'), primary, 0)).toMatchObject([
    { event: 'ROLE_CHANGE', detail: { from: 'STANDBY', to: 'PRIMARY', epoch: 2, operation: 'failover' } },
  ]);
  expect(roleEvents(standby('activate'), standby('activate'), 0)).toEqual([]);
  expect(roleEvents(standby('bootstrap'), primary, 0)).toEqual([]);
});

test('fencing is reported once', () => {
  const fenced = { ...primary, fenced: { by: { site: 'oslo', epoch: 3 } } };
  expect(roleEvents(primary, fenced, 0)).toMatchObject([
    { event: 'FENCED', detail: { by: 'oslo', epoch: 3 } },
  ]);
  expect(roleEvents(fenced, fenced, 0)).toEqual([]);
});

test('a promotion has the length of its outage, if this site can know that', () => {
  const outageOf = before => roleEvents(before, primary, 9_000_000)[0]?.detail['outageMs'];
  const failover = { ...standby('activate'), certificate: { lastContact: 2_000_000 } };
  const switchover = (operationId: string) => ({
    ...standby('switchover'),
    operation: { kind: 'switchover', id: 'own', startTime: 8_500_000, seal: { operationId } },
  });
  expect([failover, switchover('own')].map(outageOf)).toEqual([7_000, 500]);
  const unknown = [{ ...failover, order: { isArchived: true } }, switchover('other'), standby('to-primary')];
  expect(unknown.map(outageOf)).toEqual([undefined, undefined, undefined]);
});

test('the end of a span without protection has its length, also if a new mode ends it', () => {
  const row = (to: number | null, mode = 'maximum-availability') => ({
    ...primary,
    protection: { mode, degraded: [{ from: 1_000_000, to }] },
  });
  const ends = [row(4_000_000), row(4_000_000, 'maximum-performance')];
  expect(ends.flatMap(after => roleEvents(row(null), after, 4_000_000))).toMatchObject([
    { event: 'PROTECTION_RESTORED', detail: { unprotectedMs: 3_000 } },
    { event: 'PROTECTION_MODE', detail: { unprotectedMs: 3_000 } },
  ]);
});

test('the events of a cold promotion name every tenant', () => {
  const names = Array.from({ length: 200 }, (_, index) => `tenant-${index}`);
  const before = { ...standby('switchover'), operation: null, handover: { id: 'one', time: 0 } };
  const events = coldPromotionEvents(
    names.map(tenant => [before, { ...primary, tenant }] as const),
    'a:1',
    9,
  );
  const texts = events.map(({ detail }) => String(detail['changed']));
  expect(texts.join(' ')).toBe(names.join(' '));
  expect(texts.filter(text => text.length > eventTextMax)).toEqual([]);
  expect(new Set(events.map(({ uuid }) => uuid)).size).toBe(events.length);
});
