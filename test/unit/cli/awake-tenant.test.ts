import { expect, test } from 'vitest';
import { awakeTenant } from '../../../src/cli/awake-tenant.ts';

test('a command about one tenant wakes it only if it is dormant, and sees its real state', async () => {
  let info = { archive: null, dormant: 'unelected' };
  const calls = [];
  const call = async operation => {
    calls.push(operation);
    if (operation === 'certificate') info = { archive: { state: 'DOING' } };
    return info;
  };
  expect((await awakeTenant({ call }, 'shop')).archive).toEqual({ state: 'DOING' });
  await awakeTenant({ call }, 'shop');
  expect(calls).toEqual(['tenant-show', 'certificate', 'tenant-show', 'tenant-show']);
});
