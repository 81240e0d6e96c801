/**
 * Compares the outcomes of an operator's role change of many tenants with the state that it leaves (W29). A
 * tenant's own result may be outdated by then, and one that was primary already may have been replaced.
 *
 * Must never change a role.
 */
import type { ServerOperations } from '../../api/operations.ts';
import type { RoleChangeOutcome, SiteRoleChange } from '../../api/site/site-types.ts';
import { wakeTenant } from '../../api/status/awake-status.ts';
import { staysClosed, whyNotServing } from '../../api/status/serving.ts';
import { knowsRole } from '../../api/status/tenant-state.ts';
import { failedResult, runBatch, whyNotFollowing } from '../../api/tenant-batch.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { type Clock, sleep } from '../../platform/clock.ts';
import { unsettledHandover } from '../../role/deferred.ts';
import { withLease } from './lapsed-lease.ts';
import { servingPollMs, servingWaitMs } from '../site/limits.ts';
import type { BatchJournal, SiteStore } from '../site/site-store.ts';

interface CheckPorts {
  readonly operations: ServerOperations;
  readonly store: Pick<SiteStore, 'roles'>;
  readonly clock: Clock;
}

interface Checked {
  readonly outcomes: RoleChangeOutcome[];
  /** The site's tenants at the end, by name. */
  readonly tenants: ReadonlyMap<string, TenantInfo>;
}

/** `command` is as the operator gave it, also if it is being continued. */
export async function checkOutcomes(
  ports: CheckPorts,
  command: SiteRoleChange,
  journal: BatchJournal | null,
  outcomes: readonly RoleChangeOutcome[],
): Promise<Checked> {
  const { store, clock } = ports;
  const { kind, planOnly, parallel } = command;
  const epochs = new Map(journal?.tenants.map(({ name, epoch }) => [name, epoch]));
  const claimsService = ({ tenant, state }: RoleChangeOutcome, info: TenantInfo): boolean => {
    if (kind === 'rollback' || (state !== 'done' && state !== 'skipped')) return false;
    if (knowsRole(info) && info.role !== 'PRIMARY' && whyNotFollowing(info) !== null) return false;
    if (kind !== 'resume') return true;
    // `resume` also finishes demotions, and passes over the tenants that had no role change.
    const wasPromoted = state === 'done' && (info.role === 'PRIMARY' || info.fenced === true);
    return !planOnly && (epochs.has(tenant) || wasPromoted);
  };
  const tenants = await untilServing(ports, outcomes, claimsService, parallel);
  const stored = await withLease(clock, () => store.roles());
  const isSwitchover = (kind === 'resume' ? journal?.request.kind : kind) === 'switchover';

  const check = (outcome: RoleChangeOutcome): RoleChangeOutcome => {
    const { tenant, state, detail, ms } = outcome;
    const info = tenants.get(tenant);
    if (info === undefined) return outcome;
    // The other site may have given the tenant up already, whatever a later attempt has reported.
    if (kind !== 'failover' && !planOnly && stored.get(info.tenantId)?.awaitsHandover === true)
      return { tenant, ms, ...failedResult(unsettledHandover(tenant)) };
    const why = whyNotServing(info);
    // An interrupted switchover may have ended by itself while the other tenants had their turn.
    const hasSwitched = isSwitchover && why === null && info.roleEpoch > (epochs.get(tenant) || Infinity);
    if (state === 'failed' && hasSwitched)
      return { tenant, ms, state: 'done', detail: `primary here, epoch ${info.roleEpoch}` };
    if (why === null || !claimsService(outcome, info)) return outcome;
    const problem = `it takes no writes here: ${why}; see obstandby status ${tenant}`;
    return {
      ...outcome,
      state: 'incomplete',
      detail: state === 'done' ? `${detail}; but ${problem}` : problem,
    };
  };
  return { outcomes: outcomes.map(check), tenants };
}

/** Waits at most `servingWaitMs` for the tenants that are about to serve, such as just after a restart. */
async function untilServing(
  { operations, clock }: CheckPorts,
  outcomes: readonly RoleChangeOutcome[],
  claimsService: (outcome: RoleChangeOutcome, info: TenantInfo) => boolean,
  parallel: number,
): Promise<ReadonlyMap<string, TenantInfo>> {
  for (const deadline = clock.now() + servingWaitMs; ; await sleep(clock, servingPollMs)) {
    const tenants = new Map((await operations.tenants()).map(info => [info.name, info]));
    const awaited = outcomes.flatMap(outcome => {
      const info = tenants.get(outcome.tenant);
      return info && claimsService(outcome, info) && whyNotServing(info) !== null && !staysClosed(info)
        ? info
        : [];
    });
    if (awaited.length === 0 || clock.now() >= deadline) return tenants;
    // An idle tenant that has lost its leader elects the next one only on demand. The next listing shows
    // whether that has worked.
    const wake = async ({ name }: TenantInfo): Promise<{ state: 'done'; detail: string }> => {
      if (clock.now() < deadline) await wakeTenant(operations, name);
      return { state: 'done', detail: '' };
    };
    const leaderless = awaited.filter(info => !knowsRole(info) && info.cold !== true);
    await runBatch(leaderless, wake, { parallel, now: () => clock.now() });
  }
}
