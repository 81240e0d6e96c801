/** Asks the leaders of a group's members how far their logs are complete, and answers that request. */
import { z } from 'zod';
import { isSurvivable, ObError } from '../../base/errors.ts';
import { type Scn, scn, type TenantId } from '../../base/scalars.ts';
import type { GroupMember } from '../../role/group/membership.ts';
import type { LeaderCalls } from '../../rpc/leader-calls.ts';
import { parseBody, tenantShape } from '../../rpc/node-body.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import type { TenantHost } from '../host.ts';
import { memberRequestMs } from '../limits.ts';
import type { TenantRegistry } from '../tenant-registry.ts';

const progressOp = 'group.progress';
const request = z.object({ tenantId: tenantShape, incarnation: z.string() });
const response = z.object({ scn: z.int().min(0).transform(scn) });

export interface MemberProgressOptions {
  readonly host: Pick<TenantHost, 'self' | 'onFatal'>;
  readonly registry: Pick<TenantRegistry, 'replica' | 'want'>;
  readonly calls: Pick<NodeCalls, 'onRequest'>;
  readonly leaders: Pick<LeaderCalls, 'ask'>;
  readonly idOf: (name: string) => TenantId | undefined;
}

export class MemberProgress {
  readonly #options: MemberProgressOptions;
  /** By incarnation. The replicas of this server share a request that is in flight. */
  readonly #requests = new Map<string, Promise<Scn>>();

  constructor(options: MemberProgressOptions) {
    this.#options = options;
    options.calls.onRequest(progressOp, async body => this.#serve(parseBody(request, body)));
  }

  /** The closed SCN of that member's log, or 0 if it is missing or does not respond. */
  completeScn(member: GroupMember): Promise<Scn> {
    const { incarnation } = member;
    const asked =
      this.#requests.get(incarnation) ?? this.#ask(member).finally(() => this.#requests.delete(incarnation));
    this.#requests.set(incarnation, asked);
    return asked;
  }

  async #ask({ name, incarnation }: GroupMember): Promise<Scn> {
    const { host, leaders, idOf } = this.#options;
    const tenantId = idOf(name);
    if (tenantId === undefined) return scn(0);
    try {
      const options = { findMs: 0, timeoutMs: memberRequestMs, repeatable: true };
      const body = { tenantId, incarnation };
      return parseBody(response, await leaders.ask(tenantId, name, progressOp, body, options)).scn;
    } catch (error) {
      if (!isSurvivable(error)) host.onFatal(error);
      return scn(0);
    }
  }

  /** Another member has log that waits, so this one must not stay dormant, here or at its source. */
  #serve({ tenantId, incarnation }: z.output<typeof request>): z.output<typeof response> {
    const { host, registry } = this.#options;
    registry.want(tenantId, 'client');
    const tenant = registry.replica(tenantId)?.userTenant;
    if (tenant === undefined)
      throw new ObError('OBS_CLUSTER_NOT_LEADER', {
        what: `tenant ${tenantId}`,
        self: host.self,
        node: null,
      });
    tenant.lead().pull.hurry();
    return { scn: tenant.record.incarnation === incarnation ? tenant.replica.scns.end.scn : scn(0) };
  }
}
