/** Reads what a recovery needs from a stopped server's copy of the sys tenant. */
import Database from 'better-sqlite3';
import type { TenantId } from '../../base/scalars.ts';
import { decodeSiteState } from '../../ops/site/site-store.ts';
import type { SecretBox } from '../../rpc/secret-box.ts';
import type { StoredArchiveId } from '../../sys/archive-id-table.ts';
import type { StoredArchiveDest } from '../../sys/sys-store.ts';

interface ListedTenant {
  readonly id: TenantId;
  readonly name: string;
  readonly incarnation: string;
  readonly role: string | null;
  readonly epoch: number;
}

export interface SysSnapshot {
  readonly tenants: readonly ListedTenant[];
  readonly tokenHashes: readonly string[];
  readonly defaultArchive: string | null;
  /** Where the tenants archive to, with credentials. */
  readonly archives: readonly string[];
  /** The id of the archive that the site knows, by `placeOf` its location. */
  readonly archiveIds: ReadonlyMap<string, string>;
}

export const emptySys: SysSnapshot = {
  tenants: [],
  tokenHashes: [],
  defaultArchive: null,
  archives: [],
  archiveIds: new Map(),
};

const tenantsQuery = `
  SELECT t.id, t.name, t.incarnation, r.role, coalesce(r.epoch, 0) AS epoch
  FROM __obs_tenant t LEFT JOIN __obs_role r ON r.tenant_id = t.id WHERE t.status = 'NORMAL' ORDER BY t.name`;

export function readSysSnapshot(path: string, box: SecretBox): SysSnapshot {
  const database = new Database(path);
  try {
    // The stored database may lack the table.
    const rowsOf = <Row>(table: string): Row[] =>
      database.prepare('SELECT 1 FROM sqlite_schema WHERE name = ?').get(table) === undefined
        ? []
        : database.prepare<[], Row>(`SELECT * FROM ${table}`).all();
    const [site] = rowsOf<{ sealed: string }>('__obs_site');
    return {
      tenants: database.prepare<[], ListedTenant>(tenantsQuery).all(),
      tokenHashes: rowsOf<{ hash: string }>('__obs_api_token').map(({ hash }) => hash),
      defaultArchive: site === undefined ? null : decodeSiteState(box, site.sealed).defaultArchive,
      archives: rowsOf<{ tenant_id: number; sealed: Uint8Array }>('__obs_archive_dest')
        .map(row => JSON.parse(box.open(row.sealed, `archive ${row.tenant_id}`)) as StoredArchiveDest)
        .flatMap(({ enabled, location }) => (enabled ? location : [])),
      archiveIds: new Map(rowsOf<StoredArchiveId>('__obs_archive_id').map(({ place, id }) => [place, id])),
    };
  } finally {
    database.close();
  }
}
