/** Handles tenants after a revocation: promotes them here, and reinstates them at the replaced site. */
import type { GroupOutcome } from '../../api/site/group-types.ts';
import { outcomeSummary, runBatch, type TenantOutcome } from '../../api/tenant-batch.ts';
import { must } from '../../base/assert.ts';
import { reviveError } from '../../base/errors.ts';
import {
  type AutomaticOrder,
  blocksReturn,
  type FailoverTerms,
  isMidFailover,
  planFailover,
} from '../../role/observer/eligibility.ts';
import { isMember } from '../../role/group/membership.ts';
import type { SiteCore } from '../../role/observer/site-core.ts';
import { holdsWrites, isDropped, type RoleRow } from '../../role/row.ts';
import { ColdOrders } from './cold-orders.ts';
import { promotionsParallel, reinstatementsParallel } from './limits.ts';
import type { FailoverPorts } from './ports.ts';

export const termsOf = ({ state, peer }: SiteCore): FailoverTerms => ({
  enrolment: state.enrolment,
  peer: peer.id,
});

function forEach(
  { clock }: FailoverPorts,
  rows: readonly RoleRow[],
  parallel: number,
  action: (row: RoleRow, isDemanded: boolean) => Promise<unknown>,
  queue: FailoverPorts['promotions'] = { run: runBatch },
): Promise<TenantOutcome[]> {
  return queue.run(
    rows.map(row => ({ name: row.tenant, row })),
    ({ row }, isDemanded = false) =>
      action(row, isDemanded).then(() => ({ state: 'done' as const, detail: '' })),
    { parallel, now: () => clock.now() },
  );
}

/** The tenants in use do not wait for thousands of idle ones, whose logs stand still. */
async function byLastWrite(
  { operations }: FailoverPorts,
  rows: readonly RoleRow[],
): Promise<readonly RoleRow[]> {
  if (rows.length <= promotionsParallel) return rows;
  const ends = new Map((await operations.tenants()).map(({ name, log }) => [name, log.endScn]));
  return rows.toSorted((one, other) => (ends.get(other.tenant) ?? 0) - (ends.get(one.tenant) ?? 0));
}

/** Finishes the automatic failovers that have begun, and starts the others while the revocation allows it. */
export async function promoteTenants(
  ports: FailoverPorts,
  core: SiteCore,
): Promise<readonly TenantOutcome[]> {
  const { store, operations } = ports;
  const rows = await store.rows();
  const { enrolment, generation } = core.state;
  const terms = termsOf(core);
  const { promote } = planFailover(rows, terms, incarnation => core.waivers.of(incarnation));
  const mayStart = core.confirms({ enrolment: enrolment.id, generation });
  const starting = mayStart ? promote.map(({ row }) => row) : [];
  const due = [...rows.filter(isMidFailover), ...starting];
  const guards = { maxLagMs: null, force: false, overrides: ['primary', 'archive'] } as const;
  const orderFor = ({ incarnation }: RoleRow): AutomaticOrder => ({
    ...terms,
    generation,
    waiver: core.waivers.of(incarnation),
  });
  const groups = new Map<string, Promise<GroupOutcome>>();
  const promoteGroup = (name: string): Promise<GroupOutcome> => {
    const members = rows.filter(row => row.group?.name === name && isMember(row));
    // Members that have started would block the other site's lease, so they abort if the rest may not follow.
    const mayFinish = members.every(
      row => holdsWrites(row) || (due.includes(row) && row.operation?.kind !== 'undo-activate'),
    );
    const automatic = Object.fromEntries(members.map(row => [row.incarnation, orderFor(row)]));
    return ports.changeGroup({
      ...guards,
      name,
      kind: mayFinish ? 'failover' : 'rollback',
      planOnly: false,
      automatic,
    });
  };
  const cold = ports.coldRoles?.() ?? null;
  const revisions = new Map(starting.map(({ tenant, revision }) => [tenant, revision]));
  const standbys = (cold === null ? [] : await cold.standbys(new Set(revisions.keys()))).filter(
    ({ row }) => row.revision === revisions.get(row.tenant),
  );
  const coldNames = new Set(standbys.map(({ row }) => row.tenant));
  const warm = due.filter(({ tenant }) => !coldNames.has(tenant));
  const idle = standbys.map(({ row }) => row);
  // Where most tenants are cold, the others are those in use, and a listing would only delay them.
  const first = idle.length > warm.length ? warm : await byLastWrite(ports, warm);
  const time = ports.clock.wall();
  const orders = new ColdOrders(ports.clock, standbys, (page, isLast) =>
    must(cold, 'cold roles').tryFailOver(
      page,
      row => ({ time, overrides: guards.overrides, automatic: orderFor(row) }),
      async () => core.confirms({ enrolment: enrolment.id, generation }),
      isLast,
    ),
  );
  const promoteOne = async (row: RoleRow): Promise<void> => {
    const { tenant, operation, group } = row;
    if (group !== undefined) {
      const outcome = groups.get(group.name) ?? promoteGroup(group.name);
      groups.set(group.name, outcome);
      const error = (await outcome).members.find(member => member.tenant === tenant)?.error;
      if (error !== undefined) throw reviveError(error);
    } else if (operation?.kind === 'undo-activate') await operations.resume(tenant);
    else await operations.activateStandby(tenant, { ...guards, verify: false, automatic: orderFor(row) });
  };
  return forEach(
    ports,
    [...first, ...idle],
    promotionsParallel,
    (row, isDemanded) => orders.promote(row.tenant, isDemanded, () => promoteOne(row)),
    ports.promotions,
  );
}

/** The promoted tenants that the other site may still consider its own. They are woken to notify it. */
export async function unfencedTenants(ports: FailoverPorts, peer: string, user: string): Promise<string[]> {
  const { store, operations, listPeer } = ports;
  const blocking = (await store.rows()).filter(row => blocksReturn(row, peer));
  if (blocking.length === 0) return [];
  // A tenant that was dropped there never answers its fence notice.
  const there = new Set(await listPeer(user));
  const left = blocking.filter(({ incarnation }) => there.has(incarnation));
  // The root service delivers the orders of cold tenants itself.
  const notifying = left.filter(({ order }) => order === undefined);
  await forEach(ports, notifying, promotionsParallel, ({ tenant }) => operations.lossCertificate(tenant));
  return left.map(({ tenant }) => tenant);
}

/** Reinstates the tenants that the other site has fenced, unless it has dropped them since. */
export async function reinstateTenants(
  ports: FailoverPorts,
  peer: string,
): Promise<readonly TenantOutcome[]> {
  const fenced = (await ports.store.rows()).filter(row => row.fenced?.by.site === peer && !isDropped(row));
  return forEach(ports, fenced, reinstatementsParallel, ({ tenant }) =>
    ports.operations.reinstate(tenant, { source: '', planOnly: false }, () => {}),
  );
}

/** The detail of an event. */
export function summaryOf(outcomes: readonly TenantOutcome[]): Record<string, string> {
  const failed = outcomes.find(({ state }) => state === 'failed');
  return {
    tenants: outcomeSummary(outcomes),
    ...(failed && { firstFailure: `${failed.tenant}: ${failed.detail}` }),
  };
}
