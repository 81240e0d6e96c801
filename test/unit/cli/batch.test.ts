import { expect, test } from 'vitest';
import { forEachTenant } from '../../../src/cli/batch.ts';

test('an action on many tenants sees the real role of a dormant one', async () => {
  let info = { name: 'shop', role: 'STANDBY', roleEpoch: 0, dormant: 'unopened' };
  const call = async operation => {
    if (operation === 'certificate') info = { name: 'shop', role: 'PRIMARY', roleEpoch: 1 };
    return operation === 'tenant-list' ? [info] : info;
  };
  const context = { api: { call }, output: { json: true, result: () => {} } };
  const roles = [];
  await forEachTenant(context, { pattern: '*', parallel: 1 }, async ({ role }) => {
    roles.push(role);
    return { state: 'done', detail: '' };
  });
  expect(roles).toEqual(['PRIMARY']);
});
