/** Paths of a tenant's files in the data directory. */
import { dirname, join } from 'node:path';
import type { TenantId } from '../../base/scalars.ts';
import { databasePath } from '../../tenant/database-path.ts';

export interface TenantPaths {
  readonly directory: string;
  /** Holds the database and its checkpoint record. The worker owns it once the engine is open. */
  readonly database: string;
  readonly databaseFile: string;
  readonly log: string;
}

export function tenantPaths(dataDirectory: string, id: TenantId): TenantPaths {
  const directory = join(dataDirectory, 'tenants', String(id));
  const databaseFile = databasePath(directory);
  return { directory, database: dirname(databaseFile), databaseFile, log: join(directory, 'log') };
}
