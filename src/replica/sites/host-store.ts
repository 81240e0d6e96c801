/** Opens an archive store on behalf of a server, so that its requests appear in the server's metrics. */
import { DestinationPool } from '../../archive/destination-pool.ts';
import { openObjectStore } from '../../archive/store/open.ts';
import type { StoreTiming } from '../../archive/store/deadline.ts';
import type { StoreAccess } from '../../archive/store/location.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import type { TenantHost } from '../host.ts';

export type StoreHost = Pick<TenantHost, 'clock' | 'random' | 'variables' | 'dataDirectory' | 'observer'>;

const probes = new WeakMap<StoreHost, Map<string, number>>();

/** Throws what `openObjectStore` throws. */
export function openHostStore(
  host: StoreHost,
  location: string,
  access: StoreAccess,
  timing?: StoreTiming,
): Promise<ObjectStore> {
  const { clock, random, variables, dataDirectory, observer } = host;
  const probedAt = probes.get(host) ?? new Map<string, number>();
  probes.set(host, probedAt);
  const environment = { clock, random, variables, dataDirectory, access, probedAt };
  const opening = openObjectStore(location, timing === undefined ? environment : { ...environment, timing });
  return observer.store(opening);
}

export type PoolHost = StoreHost & Pick<TenantHost, 'logger' | 'onFatal'>;

const pools = new WeakMap<PoolHost, Map<StoreTiming | undefined, DestinationPool>>();

/** The stores that this server's tenants keep open. Each `timing` has a pool, so it must be a constant. */
export function destinationsOf(host: PoolHost, timing?: StoreTiming): DestinationPool {
  const { clock, random, logger, onFatal } = host;
  const open = (location: string, access: StoreAccess) => openHostStore(host, location, access, timing);
  const own = pools.get(host) ?? new Map<StoreTiming | undefined, DestinationPool>();
  const pool = own.get(timing) ?? new DestinationPool({ open, clock, random, logger, onFatal });
  pools.set(host, own.set(timing, pool));
  return pool;
}

/** Runs `use` with the archivers' store if that was just checked, and otherwise with a newly opened one. */
export async function withHostStore<Result>(
  host: PoolHost,
  { location, access, timing }: { location: string; access: StoreAccess; timing?: StoreTiming },
  use: (store: ObjectStore) => Promise<Result>,
): Promise<Result> {
  const borrowed = destinationsOf(host).borrow(location, 'write');
  const store = borrowed?.store ?? (await openHostStore(host, location, access, timing));
  try {
    return await use(store);
  } finally {
    if (borrowed === null) await store.close();
    else borrowed.release();
  }
}
