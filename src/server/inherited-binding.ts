/**
 * Finds the rule of `sql/whole-doubles.ts` for tenants that have not stored one. At a site that binds
 * integers, it also stores the rule in each open primary, so that the rule reaches standbys and archives.
 */
import { isSurvivable } from '../base/errors.ts';
import type { Topology } from '../cluster/topology.ts';
import type { UserTenant } from '../replica/user-tenant.ts';
import { writeInternally } from '../sql/internal-session.ts';
import { initializeWholeDoubles, readWholeDoubles, type WholeDoubles } from '../sql/whole-doubles.ts';

export const inheritedRule = ({ bindsIntegers }: Topology): WholeDoubles =>
  bindsIntegers === true ? 'integer' : 'real';

export class BindingRecorder {
  readonly #recorded = new WeakSet<UserTenant>();
  readonly #tenants: () => readonly UserTenant[];
  #isRunning = false;

  constructor(tenants: () => readonly UserTenant[]) {
    this.#tenants = tenants;
  }

  /** Call after each heartbeat. Writes to one tenant at a time, and a later call retries a failed write. */
  async follow(topology: Topology): Promise<void> {
    if (this.#isRunning || inheritedRule(topology) === 'real') return;
    this.#isRunning = true;
    // A tenant that is still being created stores the rule of new tenants.
    const created = new Set(
      topology.tenants.filter(({ status }) => status === 'NORMAL').map(each => each.tenantId),
    );
    for (const tenant of this.#tenants()) {
      if (this.#recorded.has(tenant) || !created.has(tenant.record.id) || tenant.leadership?.serves !== true)
        continue;
      try {
        if ((await readWholeDoubles(tenant.engine)) === undefined)
          await writeInternally(tenant.engine, session => initializeWholeDoubles(session, 'integer'));
        this.#recorded.add(tenant);
      } catch (error) {
        if (!isSurvivable(error)) throw error;
      }
    }
    this.#isRunning = false;
  }
}
