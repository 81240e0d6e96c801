/** Sends and serves the request for the log and restart check progress of each group member's leader. */
import { isSurvivable, ObError } from '../../base/errors.ts';
import { type Scn, scn, type TenantId } from '../../base/scalars.ts';
import type { GroupMember } from '../../role/group/membership.ts';
import type { RoleRow } from '../../role/row.ts';
import { type RequestOf, toLeader } from '../../rpc/call-table.ts';
import type { LeaderCalls } from '../../rpc/leader-calls.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import { replicaCalls } from '../calls.ts';
import type { GroupProgress, TenantHost } from '../host.ts';
import type { TenantRegistry } from '../lifecycle/tenant-registry.ts';

type Request = RequestOf<typeof replicaCalls, 'group.progress'>;

interface Progress {
  readonly scn: Scn;
  /** Null if the member did not respond. */
  readonly isChecking: boolean | null;
}

export interface MemberProgressOptions {
  readonly host: Pick<TenantHost, 'self' | 'store' | 'onFatal'>;
  readonly registry: Pick<TenantRegistry, 'replica' | 'want'>;
  readonly calls: Pick<NodeCalls, 'onRequest'>;
  readonly leaders: Pick<LeaderCalls, 'ask'>;
  readonly idOf: (name: string) => TenantId | undefined;
  /** Until then, a member without an id may exist. */
  readonly hasTopology: () => boolean;
}

export class MemberProgress implements GroupProgress {
  readonly #options: MemberProgressOptions;
  /** By incarnation. The replicas of this server share a request that is in flight. */
  readonly #requests = new Map<string, Promise<Scn>>();

  constructor(options: MemberProgressOptions) {
    this.#options = options;
    replicaCalls.serve(options.calls, { 'group.progress': request => this.#serve(request) });
  }

  /** The closed SCN of that member's log, or 0 if it is missing or does not respond. */
  completeScn(member: GroupMember): Promise<Scn> {
    const { incarnation } = member;
    const asked =
      this.#requests.get(incarnation) ??
      this.#ask(member)
        .then(progress => progress.scn)
        .finally(() => this.#requests.delete(incarnation));
    this.#requests.set(incarnation, asked);
    return asked;
  }

  async isChecking(member: GroupMember): Promise<boolean | null> {
    return (await this.#ask(member)).isChecking;
  }

  async review(member: GroupMember): Promise<void> {
    await this.#ask(member, true);
  }

  /** The stored rows of those members that this site has. */
  async rows(members: readonly GroupMember[]): Promise<RoleRow[]> {
    const { host, idOf, hasTopology } = this.#options;
    if (!hasTopology())
      throw new ObError('OBS_CLUSTER_NO_LEADER', {
        what: 'the root service',
        why: 'this server is starting',
      });
    const rows: RoleRow[] = [];
    for (const { name, incarnation } of members) {
      const id = idOf(name);
      const row = id === undefined ? null : await host.store.roleStore(id, () => {}).load();
      if (row?.incarnation === incarnation) rows.push(row);
    }
    return rows;
  }

  async #ask({ name, incarnation }: GroupMember, reviews = false): Promise<Progress> {
    const { host, leaders, idOf, hasTopology } = this.#options;
    const tenantId = idOf(name);
    if (tenantId === undefined) return { scn: scn(0), isChecking: hasTopology() ? false : null };
    try {
      const body = { tenantId, incarnation, reviews };
      return await replicaCalls.ask(toLeader(leaders, tenantId, name), 'group.progress', body);
    } catch (error) {
      if (!isSurvivable(error)) host.onFatal(error);
      return { scn: scn(0), isChecking: null };
    }
  }

  /** Another member has log that waits, so this one must not stay dormant, here or at its source. */
  async #serve({ tenantId, incarnation, reviews }: Request): Promise<{ scn: Scn; isChecking: boolean }> {
    const { host, registry } = this.#options;
    registry.want(tenantId, 'client');
    const tenant = registry.replica(tenantId)?.userTenant;
    if (tenant === undefined)
      throw new ObError('OBS_CLUSTER_NOT_LEADER', {
        what: `tenant ${tenantId}`,
        self: host.self,
        node: null,
      });
    const { role } = tenant.lead();
    if (reviews === true) await role.command({ kind: 'membership' });
    return {
      scn: tenant.record.incarnation === incarnation ? tenant.replica.scns.end.scn : scn(0),
      isChecking: role.view().isChecking,
    };
  }
}
