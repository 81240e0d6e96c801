/**
 * The role rows of the tenants that belong to groups. A group has no row of its own: one transaction changes
 * those of its members.
 */
import { ObError } from '../base/errors.ts';
import { type TenantId, tenantId } from '../base/scalars.ts';
import type { RoleRow } from '../role/row.ts';
import type { RowChange } from '../role/transition.ts';
import { type RoleWrite, storeRoles } from './role-store.ts';
import { groupsVersion } from './sys-schema.ts';
import type { SysSession } from './sys-session.ts';

const roles = "SELECT id, row FROM __obs_role JOIN __obs_tenant ON id = tenant_id WHERE status = 'NORMAL'";

export class GroupTable {
  readonly #session: SysSession;

  constructor(session: SysSession) {
    this.#session = session;
  }

  /** The rows that name this group, or any group, ordered by tenant. */
  async rows(group: string | null): Promise<RoleRow[]> {
    const marks = await this.#session.query('SELECT 1 FROM __obs_version WHERE version = ?', groupsVersion);
    if (marks.length === 0) return [];
    const found = await this.#session.query(
      `${roles} AND row ->> '$.group.name' = coalesce(?, row ->> '$.group.name') ORDER BY name`,
      group,
    );
    return found.map(({ row }) => JSON.parse(String(row)) as RoleRow);
  }

  /** Throws OBS_SERVER_NO_SUCH_TENANT. */
  async tenant(name: string): Promise<{ readonly id: TenantId; readonly row: RoleRow }> {
    const [found] = await this.#session.query(`${roles} AND name = ?`, name);
    if (found === undefined) throw new ObError('OBS_SERVER_NO_SUCH_TENANT', { tenant: name });
    return { id: tenantId(Number(found['id'])), row: JSON.parse(String(found['row'])) as RoleRow };
  }

  /** Stores all changes, or none if one of the rows is no longer as expected. */
  store(changes: readonly RowChange[]): Promise<boolean> {
    return this.#session.change(async draft => {
      const checked: RoleWrite[] = [];
      for (const change of changes) {
        const [found] = await draft.query(`${roles} AND name = ?`, change.expected.tenant);
        if (found === undefined || !isAsExpected(String(found['row']), change.expected)) return false;
        checked.push({ ...change, id: tenantId(Number(found['id'])) });
      }
      await storeRoles(draft, checked);
      return true;
    });
  }

  close(): Promise<void> {
    return this.#session.close();
  }
}

/** The revision is not enough: it starts again when a tenant is reinstated. */
const isAsExpected = (stored: string, expected: RoleRow): boolean => stored === JSON.stringify(expected);
