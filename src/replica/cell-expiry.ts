/**
 * The `expire-cells` job: removes the expired cells of all column families of a tenant, on its leader. It
 * reopens an idle database only if a cell may have expired.
 */
import type { Lsn } from '../base/scalars.ts';
import { type Clock, earliestWall } from '../platform/clock.ts';
import { expireCells, listFamilies } from '../tenant/column-families.ts';
import type { TenantEngine } from '../tenant/engine.ts';
import type { TenantReplica } from './tenant-replica.ts';

/** The start of the last complete run, if no family has a TTL. Only a later write can then expire a cell. */
const cleaned = new WeakMap<TenantEngine, { readonly lsn: Lsn; readonly families: number }>();

export async function expireTenantCells(
  replica: Pick<TenantReplica, 'admit' | 'engine'>,
  clock: Clock,
): Promise<{ readonly families: number; readonly cells: number }> {
  await replica.admit();
  const { engine } = replica;
  const { appliedLsn, isSuspended, mayHaveFamilies } = engine.state();
  if (!mayHaveFamilies) return { families: 0, cells: 0 };
  const last = cleaned.get(engine);
  if (isSuspended && last?.lsn === appliedLsn) return { families: last.families, cells: 0 };
  const session = engine.openSession({ internal: true });
  try {
    const families = await listFamilies(session, null);
    let cells = 0;
    for (const family of families) cells += await expireCells(session, family, earliestWall(clock) / 1_000);
    if (families.every(({ ttlSeconds }) => ttlSeconds === 0))
      cleaned.set(engine, { lsn: appliedLsn, families: families.length });
    return { families: families.length, cells };
  } finally {
    await session.close();
  }
}
