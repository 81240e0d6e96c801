import { expect, test, vi } from 'vitest';
import { ObError } from '../../../../../src/base/errors.ts';
import { newCredential, userOf } from '../../../../../src/ops/site/pairing/credential.ts';
import { SiteReplacement } from '../../../../../src/ops/site/pairing/replacement.ts';
import { nodeRandom } from '../../../../../src/platform/random.ts';
import { tenantInfo } from '../../../../support/tenant-info.ts';

const secret = newCredential(nodeRandom);

/** The survivor of a pair whose site rome does not respond. */
const survivor = (tenants, disableAutoFailover = async () => {}) =>
  new SiteReplacement({
    store: { state: { pairings: [{ site: 'rome', id: 's1', secret }] } },
    catalogue: { sites: { ask: async () => false }, operations: { missingTenants: async () => [] } },
    ports: {
      statuses: { all: async () => tenants },
      autoFailover: () => ({ settingsWith: () => ({ others: 'leave' }), disableAutoFailover }),
    },
    archiveToKeep: async () => ({}),
  });

test.each([
  ['has not been opened', { roleEpoch: 0, dormant: 'unopened' }],
  ['has failed to open', { failure: { message: 'it is damaged' } }],
  ['has sealed its log', { nextStepCode: 'role-change-unfinished' }],
  ['is fenced', { role: 'PRIMARY', fenced: true }],
])('a site is not given up while a copy here %s', async (_, more) => {
  const replacement = survivor([tenantInfo({ role: 'STANDBY', ...more })]);
  await expect(replacement.describe('rome')).rejects.toThrow('rome may still be the primary of t1');
});

test('an unopened primary and a restored copy do not stand in the way', async () => {
  const tenants = [tenantInfo({ roleEpoch: 0, dormant: 'unopened' }), tenantInfo({ role: 'STANDBY' })];
  expect(await survivor(tenants).describe('rome')).toMatchObject({ ids: ['s1'] });
});

test('a site that has been taken over cannot replace the other, and leaves no request pending', async () => {
  const refusal = new ObError('OBS_FAILOVER_REPLACED', { what: 'disable automatic failover', site: 'rome' });
  const disable = vi.fn(() => Promise.reject(refusal));
  const replacement = survivor([], disable);
  await expect(replacement.describe('rome')).rejects.toBe(refusal);
  await expect(replacement.release({ user: userOf(secret), ids: [] })).rejects.toBe(refusal);
  expect(disable.mock.calls.flat()).toMatchObject([{ planOnly: true }, { planOnly: true }]);
});
