/** What tests ask of the root service of a fake cluster. */
import { isObError, type ObError } from '../../src/base/errors.ts';
import type { TenantId } from '../../src/base/scalars.ts';
import type { FakeCluster } from './fake-cluster.ts';

export async function createTenant(
  cluster: FakeCluster,
  name: string,
  locality: string | null = null,
  primaryZone: string | null = null,
  arbitration: boolean | null = null,
): Promise<TenantId> {
  const { tenants } = cluster.rootService;
  const request = {
    name,
    incarnation: `i-${name}`,
    pageBytes: 4096,
    rootPassword: '',
    locality,
    primaryZone,
    arbitration,
  };
  await cluster.run(tenants.createTenant(request));
  return cluster.rootService.rootState.tenant(name).id;
}

export const alter = (
  cluster: FakeCluster,
  name: string,
  locality: string | null,
  primaryZone: string | null = null,
  arbitration: boolean | null = null,
): Promise<void> =>
  cluster.rootService.tenants.alterTenant(name, { locality, primaryZone, arbitration }, () => {});

export const failureOf = async (cluster: FakeCluster, work: Promise<unknown>): Promise<ObError> => {
  try {
    await cluster.run(work);
  } catch (error) {
    if (isObError(error)) return error;
    throw error;
  }
  throw new Error('it was accepted');
};
