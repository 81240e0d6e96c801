/** Handles tenants after a revocation: promotes them here, and reinstates them at the replaced site. */
import { isDeepStrictEqual } from 'node:util';
import { wakeTenant } from '../../api/status/awake-status.ts';
import { outcomeSummary, runBatch, type TenantOutcome } from '../../api/tenant-batch.ts';
import { must } from '../../base/assert.ts';
import type { TenantId, WallMicros } from '../../base/scalars.ts';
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
import type { GroupChange } from '../group/group-change.ts';
import type { ColdRoles } from '../role-change/cold-roles.ts';
import { type ColdStandby, idsOf } from '../role-change/cold-standby.ts';
import { type Authority, type Result, SiteChange } from '../role-change/site-change.ts';
import { type Page, planWarmFirst } from '../role-change/site-plan.ts';
import { promotionsParallel, reinstatementsParallel } from './limits.ts';
import type { FailoverPorts } from './ports.ts';

const done: Result = { state: 'done', detail: '' };
const guards = { maxLagMs: null, force: false, overrides: ['primary', 'archive'] } as const;

export const termsOf = ({ state, peer }: SiteCore): FailoverTerms => ({
  enrolment: state.enrolment,
  peer: peer.id,
});

function forEach(
  { clock }: FailoverPorts,
  rows: readonly RoleRow[],
  parallel: number,
  action: (name: string) => Promise<unknown>,
): Promise<TenantOutcome[]> {
  return runBatch(
    rows.map(({ tenant }) => ({ name: tenant })),
    ({ name }) => action(name).then(() => done),
    { parallel, now: () => clock.now() },
  );
}

/**
 * Whether the role row is unchanged since the tenant was found eligible. An interrupted attempt at a cold
 * failover stores an undecided order in the row, which is later withdrawn. Neither write counts as a change.
 */
const isAsJudged = (row: RoleRow, judged: RoleRow): boolean =>
  row.revision === judged.revision ||
  isDeepStrictEqual({ ...row, revision: 0, order: null }, { ...judged, revision: 0, order: null });

/**
 * Authorizes a site's failover by the revocation of the other site's lease. That lease and the primaries'
 * promises make it safe, so it overrides the checks of the old primary and of the archive.
 */
class AutomaticFailover implements Authority {
  readonly parallel = promotionsParallel;
  /** The tenants whose failover has begun, and those for which one may start. */
  readonly due: ReadonlyMap<string, RoleRow>;
  readonly #ports: FailoverPorts;
  readonly #core: SiteCore;
  /** The cold role changes of the root service term in which this pass began. */
  readonly #cold: ColdRoles | null;
  readonly #members: ReadonlyMap<string | undefined, readonly RoleRow[]>;
  readonly #terms: Omit<AutomaticOrder, 'waiver'>;
  /** The time as of which the cold standbys are judged (Z6). */
  readonly #time: WallMicros;

  constructor(ports: FailoverPorts, core: SiteCore, rows: readonly RoleRow[]) {
    this.#ports = ports;
    this.#core = core;
    this.#members = Map.groupBy(rows.filter(isMember), ({ group }) => group?.name);
    this.#terms = { ...termsOf(core), generation: core.state.generation };
    this.#time = ports.clock.wall();
    const { promote } = planFailover(rows, this.#terms, row => core.waivers.against(row));
    const starting = this.#isConfirmed() ? promote.map(({ row }) => row) : [];
    this.due = new Map([...rows.filter(isMidFailover), ...starting].map(row => [row.tenant, row]));
    // A pass that only readmits the other site need not wait for the rest of the root service.
    this.#cold = this.due.size === 0 ? null : (ports.coldRoles?.() ?? null);
  }

  /** The cold standbys whose rows are still as they were found eligible. `among` limits what is read. */
  async coldStandbys(among?: readonly TenantId[]): Promise<ColdStandby[]> {
    const starting = new Set([...this.due.values()].flatMap(row => (isMidFailover(row) ? [] : row.tenant)));
    const standbys = (await this.#cold?.standbys(starting, among)) ?? [];
    return standbys.filter(({ row }) =>
      isAsJudged(row, must(this.due.get(row.tenant), 'a tenant that is due')),
    );
  }

  async changeTenant(name: string, group: GroupChange | null): Promise<Result> {
    const { operations } = this.#ports;
    const row = must(this.due.get(name), 'a tenant that is due');
    if (group !== null) await this.#changeMember(name, group);
    else if (row.operation?.kind === 'undo-activate') await operations.resume(name);
    else await operations.activateStandby(name, { ...guards, verify: false, automatic: this.#orderFor(row) });
    return done;
  }

  /**
   * Fails over a page of cold standbys without waking them. The caller wakes each tenant that has no result,
   * which takes minutes for a page and holds up the later pages, so such tenants get a second attempt first
   * (Z17). If this server no longer leads `sys`, reading their rows again throws, which leaves them to the
   * next root service.
   */
  async changePage({ standbys, isLast }: Page): Promise<ReadonlyMap<string, Result>> {
    const results = await this.#order(standbys, isLast);
    const left = await this.coldStandbys(idsOf(standbys.filter(({ row }) => !results.has(row.tenant))));
    return left.length === 0 ? results : new Map([...results, ...(await this.#order(left, isLast))]);
  }

  async #order(standbys: readonly ColdStandby[], isLast: boolean): Promise<ReadonlyMap<string, Result>> {
    const rows = await this.#cold?.tryFailOver(
      standbys,
      row => ({ time: this.#time, overrides: guards.overrides, automatic: this.#orderFor(row) }),
      async () => this.#isConfirmed(),
      isLast,
    );
    return new Map(rows?.map(({ tenant }) => [tenant, done]));
  }

  #changeMember(name: string, group: GroupChange): Promise<unknown> {
    const members = this.#members.get(group.name) ?? [];
    // A group fails over only as a whole, and a member with an unfinished failover keeps the other site from
    // getting its lease back. So if some member may not be promoted, the group is rolled back.
    const mayFinish = members.every(
      row => holdsWrites(row) || (this.due.has(row.tenant) && row.operation?.kind !== 'undo-activate'),
    );
    const automatic = Object.fromEntries(members.map(row => [row.incarnation, this.#orderFor(row)]));
    return group.change(name, mayFinish ? 'failover' : 'rollback', { ...guards, automatic });
  }

  #isConfirmed(): boolean {
    const { enrolment, generation } = this.#terms;
    return this.#core.confirms({ enrolment: enrolment.id, generation });
  }

  #orderFor(row: RoleRow): AutomaticOrder {
    return { ...this.#terms, waiver: this.#core.waivers.against(row) };
  }
}

/** Finishes the automatic failovers that have begun, and starts the others while the revocation allows it. */
export async function promoteTenants(
  ports: FailoverPorts,
  core: SiteCore,
  rows: readonly RoleRow[],
): Promise<readonly TenantOutcome[]> {
  const failover = new AutomaticFailover(ports, core, rows);
  const cold = (failover.due.size > 0 && ports.coldTenants?.()) || new Map<string, TenantId>();
  // Warm tenants are ordered by their last write, which takes a listing, unless they can all start at once.
  const needsOrder = [...failover.due.keys()].filter(name => !cold.has(name)).length > promotionsParallel;
  const listed = needsOrder ? await ports.operations.tenantsExcept(new Set(cold.values())) : [];
  const lastWrites = new Map(listed.map(({ name, log }) => [name, log.endScn]));
  const candidates = [...failover.due].map(([name, { group }]) => ({
    name,
    group: group?.name ?? null,
    lastWrite: lastWrites.get(name) ?? 0,
  }));
  const isCold = (name: string): boolean => cold.has(name);
  const plan = planWarmFirst(candidates, isCold, () => failover.coldStandbys(), 'revocation');
  const outcomes = await new SiteChange(ports, failover).run(plan);
  return candidates.flatMap(({ name }) => outcomes.get(name) ?? []);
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
  await forEach(ports, notifying, promotionsParallel, name => wakeTenant(operations, name));
  return left.map(({ tenant }) => tenant);
}

/** Reinstates the tenants that the other site has fenced, unless it has dropped them since. */
export async function reinstateTenants(
  ports: FailoverPorts,
  peer: string,
): Promise<readonly TenantOutcome[]> {
  const fenced = (await ports.store.rows()).filter(row => row.fenced?.by.site === peer && !isDropped(row));
  return forEach(ports, fenced, reinstatementsParallel, name =>
    ports.operations.reinstate(name, { source: '', planOnly: false }, () => {}),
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
