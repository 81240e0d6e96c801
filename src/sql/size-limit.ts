/** A tenant's own size limit, stored in the hidden table `__obs_size_limit` so that every copy has it. */
import type { TenantEngine } from '../tenant/engine.ts';
import { firstRow, withInternalSession, writeInternally } from './internal-session.ts';

/** Returns 0 for no limit, and null if the server's limit applies. */
export const readSizeLimit = (engine: TenantEngine): Promise<number | null> =>
  withInternalSession(engine, {}, async session => {
    const [exists] = await firstRow(session, "SELECT 1 FROM sqlite_schema WHERE name = '__obs_size_limit'");
    return exists === 1 ? Number((await firstRow(session, 'SELECT bytes FROM __obs_size_limit'))[0]) : null;
  });

/** The table is replaced, because a worker reads it again only after a change of the schema. */
export const storeSizeLimit = (engine: TenantEngine, bytes: number | null): Promise<void> =>
  writeInternally(engine, async session => {
    await firstRow(session, 'DROP TABLE IF EXISTS __obs_size_limit');
    if (bytes !== null) await firstRow(session, `CREATE TABLE __obs_size_limit AS SELECT ${bytes} AS bytes`);
  });
