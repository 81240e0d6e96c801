/**
 * The outcomes of a site's role change for its cold standbys. For a failover, one standby of each primary
 * site and archive is woken and promoted with every guard. Its probes, and the lease that it revokes, stand
 * for the others.
 */
import type { RoleChangeOutcome, SiteRoleChange } from '../../api/site/site-types.ts';
import type { ActionResult } from '../../api/tenant-batch.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { must } from '../../base/assert.ts';
import { isObError, ObError, unlessFailed } from '../../base/errors.ts';
import type { WallMicros } from '../../base/scalars.ts';
import { coldLagMs } from '../../role/failover/failover-loss.ts';
import { skips } from '../../role/failover/overrides.ts';
import { protectionOf, wantsStandby } from '../../role/protection/record.ts';
import type { RoleRow } from '../../role/row.ts';
import type { ColdRoles } from './cold-roles.ts';
import { type ColdStandby, idsOf } from './cold-standby.ts';

/** A command, and the time as of which its failovers are judged. */
export type Order = SiteRoleChange & { readonly decidedAt: WallMicros };
export type Result = ActionResult & Pick<RoleChangeOutcome, 'certificate'>;

/** The role change of the standbys that share a primary site and an archive. */
interface ColdChange {
  /** Never rejects. */
  readonly ended: Promise<unknown>;
  /** Null if the tenant must be woken after all. That includes a failover's tenant before `ended`. */
  readonly resultOf: (name: string) => Promise<Result | null>;
}

/** By tenant name. */
export type ColdChanges = ReadonlyMap<string, ColdChange>;

export interface ColdBatchOptions {
  readonly cold: ColdRoles;
  readonly order: Order;
  readonly now: WallMicros;
  /** Wakes a standby, and probes its source now. */
  readonly isSourceSilent: (name: string) => Promise<boolean>;
  readonly promote: (name: string) => Promise<Result>;
}

/** These refusals concern the primary's site, so waking the other tenants would only repeat them. */
const siteRefusals: ReadonlySet<string> = new Set([
  'OBS_ROLE_PRIMARY_ALIVE',
  'OBS_FAILOVER_LEASE_HELD',
  'OBS_FAILOVER_NO_LEASE',
]);

/** Starts the role change of the cold standbys among `tenants`. */
export async function changeColdRoles(
  options: ColdBatchOptions,
  tenants: readonly TenantInfo[],
): Promise<ColdChanges> {
  const { cold, order, now } = options;
  if (order.kind === 'failover' && !order.planOnly && skips(order, 'archive'))
    await cold.skipArchive(tenants.flatMap(({ role, tenantId }) => (role === 'PRIMARY' ? tenantId : [])));
  const lags = new Map(
    tenants.map(({ name, standby }) => [
      name,
      coldLagMs(standby?.lag.datumTime ?? null, order.decidedAt, now),
    ]),
  );
  const limitMs = order.kind === 'failover' && !order.force ? order.maxLagMs : null;
  const names = tenants.flatMap(({ name }) =>
    limitMs === null || (lags.get(name) ?? Number.POSITIVE_INFINITY) <= limitMs ? name : [],
  );
  const standbys = await cold.standbys(new Set(names));
  const changes = new Map<string, ColdChange>();
  for (const alike of Map.groupBy(
    standbys,
    ({ record }) => `${record.peer} ${record.archived?.location}`,
  ).values()) {
    const change = order.kind === 'failover' ? failOver(options, alike, lags) : switchOver(options, alike);
    for (const { row } of alike) changes.set(row.tenant, change);
  }
  return changes;
}

/** A failure is thrown to each tenant in its turn. */
function byName(changing: Promise<readonly RoleRow[]>): Promise<ReadonlyMap<string, RoleRow>> {
  return changing.then(all => new Map(all.map(row => [row.tenant, row])));
}

function switchOver({ cold, order }: ColdBatchOptions, standbys: readonly ColdStandby[]): ColdChange {
  const { site } = must(standbys[0], 'a standby').request.from;
  const rows = byName(cold.switchOver(site, standbys, order.planOnly));
  let rearming: Promise<boolean> | undefined;
  const resultOf: ColdChange['resultOf'] = async name => {
    const row = (await rows).get(name);
    if (row === undefined) return null;
    if (order.planOnly) return { state: 'planned', detail: 'idle, with equal logs at both sites' };
    const detail = `primary here, epoch ${row.epoch}`;
    if (wantsStandby(protectionOf(row)) && !(await (rearming ??= cold.rearm(site))))
      return {
        state: 'incomplete',
        detail: `${detail}; its standby has not confirmed the protection mode: obstandby status ${name}`,
      };
    return { state: 'done', detail };
  };
  return { ended: Promise.allSettled([rows]), resultOf };
}

function failOver(
  { cold, order, isSourceSilent, promote }: ColdBatchOptions,
  standbys: readonly ColdStandby[],
  lags: ReadonlyMap<string, number | null>,
): ColdChange {
  const byLastWrite = standbys.toSorted((one, other) => other.record.end.scn - one.record.end.scn);
  const others = byLastWrite.slice(1);
  const demanded = new Set<string>();
  let check: { readonly name: string; readonly result: Promise<Result> } | null = null;
  let refusal: ObError | null = null;
  const isLost = async (): Promise<boolean> => {
    // The probes of a demanded tenant may have begun before the orders were stored (Z3).
    const first = byLastWrite.find(({ row }) => !demanded.has(row.tenant));
    if (first === undefined) return false;
    const name = first.row.tenant;
    // A site that responds may have lost only this tenant.
    const silence = skips(order, 'primary') ? Promise.resolve(true) : isSourceSilent(name);
    check = { name, result: unlessFailed(silence).then(() => promote(name)) };
    try {
      const { state, certificate } = await check.result;
      return (
        (await silence) &&
        (state === 'planned' || (state === 'done' && certificate?.newEpoch === first.request.epoch))
      );
    } catch (error) {
      if (!isObError(error)) throw error;
      if (siteRefusals.has(error.code)) refusal = error;
      return false;
    }
  };
  // Unlike `--force`, the overrides never beat a claim that another site makes later.
  const overrides = order.force ? (['primary', 'archive', 'unapplied'] as const) : order.overrides;
  const terms = { time: order.decidedAt, overrides };
  const planned = order.planOnly && others.map(each => cold.withOrder(each, terms));
  const unreadArchives = new Set<string>();
  const defer = async (): Promise<RoleRow[]> => {
    const decided = await cold.failOver(others, () => terms, isLost);
    if (decided.length === 0) return [];
    const { level, unread } = await cold.review(idsOf(others));
    // These wake in the background. Waiting for them would cost a timeout each, and gain no log.
    for (const { row } of unread) unreadArchives.add(row.tenant);
    const names = new Set(level.map(({ row }) => row.tenant));
    return decided.filter(({ tenant }) => names.has(tenant) || unreadArchives.has(tenant));
  };
  const rows = byName(planned ? isLost().then(is => (is ? planned : [])) : defer());
  let hasEnded = false;
  const resultOf: ColdChange['resultOf'] = async name => {
    if (name === check?.name) return check.result;
    if (!hasEnded) {
      // Its leader withdraws an undecided order, and carries out a decided one.
      demanded.add(name);
      return null;
    }
    const row = (await rows).get(name);
    if (refusal !== null)
      throw new ObError(refusal.code, { ...refusal.details, tenant: name, nextStep: undefined });
    if (row === undefined) return null;
    const loss = lossText(row, lags.get(name) ?? null);
    if (order.planOnly) return { state: 'planned', detail: loss };
    return {
      state: 'done',
      detail: `primary here, epoch ${row.epoch}; ${loss}${unreadArchives.has(name) ? '; its archive was not read' : ''}`,
      certificate: row.certificate,
    };
  };
  return { ended: Promise.allSettled([rows]).then(() => (hasEnded = true)), resultOf };
}

function lossText({ order, certificate }: RoleRow, lagMs: number | null): string {
  if ((order ?? certificate)?.protection?.verdict === 'certified') return 'no acknowledged commit is missing';
  if (lagMs === null) return "the primary's log end is unknown";
  return `at most ${lagMs} ms of the primary's log is missing`;
}
