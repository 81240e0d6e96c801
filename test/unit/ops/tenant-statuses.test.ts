import { expect, test } from 'vitest';
import { tenantStatuses } from '../../../src/ops/cold/tenant-statuses.ts';

test("a cold tenant's status is read again only while it may differ from its entry", async () => {
  const entry = { id: 7, number: 2, peer: 'b', role: 'STANDBY', epoch: 1 };
  const view = { head: { run: 1, contacts: {} }, entries: new Map([[7, entry]]) };
  const healthy = { tenantId: 7, cold: true, writesRefused: null, switchoverStatus: 'NORMAL' };
  let [reported, reads] = [{ role: 'STANDBY', roleEpoch: 1 }, 0];
  const tenantsExcept = async except => {
    if (except.has(7)) return [];
    reads += 1;
    return [{ ...healthy, ...reported }];
  };
  const list = tenantStatuses(view, { tenantsExcept }).all;
  const readsOfTwoListings = async () => {
    reads = 0;
    expect([await list(), await list()]).toMatchObject([[reported], [reported]]);
    return reads;
  };
  expect(await readsOfTwoListings()).toBe(1);
  view.entries.set(7, { ...entry, role: 'PRIMARY', epoch: 2 });
  expect(await readsOfTwoListings()).toBe(2);
  reported = { role: 'PRIMARY', roleEpoch: 2 };
  expect(await readsOfTwoListings()).toBe(1);
  view.head.run = 3;
  expect(await readsOfTwoListings()).toBe(2);
});
