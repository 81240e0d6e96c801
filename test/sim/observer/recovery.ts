/**
 * X3: after faults heal one site acknowledges writes and the replaced one is readmitted, and a lost site is
 * replaced.
 */
import { covers } from '../../../src/role/observer/waivers.ts';
import { isDegraded, protectionOf } from '../../../src/role/protection/record.ts';
import { holdsWrites, isUnfinished } from '../../../src/role/row.ts';
import { InvariantBroken } from '../role/invariants/all.ts';
import type { ModelSite } from '../role/site.ts';
import type { Site } from './site.ts';
import type { Tenant } from './tenant.ts';
import { type ObserverWorld, thresholdMs } from './world.ts';

/** Longer than the longest pause between two passes over the tenants. */
const recoveryMs = 60_000;

const isIdle = ({ row }: ModelSite): boolean => row.operation === null && row.sealed === null;

const acknowledges = ({ invariants }: ObserverWorld, tenant: Tenant, since: number): boolean => {
  const last = invariants.lastWrite(tenant);
  return last !== undefined && last.beganAt > since && last.site === tenant.primary?.name;
};

const follows = (standby: ModelSite, primary: ModelSite): boolean =>
  standby.row.fenced === null &&
  standby.restoreSource === primary.address &&
  standby.log.every((entry, at) => entry === primary.log[at]);

/** What is still wrong, or null. */
function troubleOf(world: ObserverWorld, since: number): string | null {
  for (const { name, stored } of world.pair)
    if (stored !== null && stored.state.revocation !== null)
      return `${name} has not readmitted the other site`;
  for (const tenant of world.tenants) {
    const { sites } = tenant.roles;
    const busy = sites.find(site => !isIdle(site));
    if (busy !== undefined) return `${tenant.name} is unfinished at ${busy.name}`;
    if (sites.filter(({ row }) => holdsWrites(row)).length !== 1) return `${tenant.name} has not one primary`;
    if (!acknowledges(world, tenant, since)) return `${tenant.name} acknowledges no write`;
  }
  return null;
}

/** The operator finishes switchovers and repairs standbys, and leaves automatic failovers alone. */
function repair(world: ObserverWorld, round: number): void {
  for (const tenant of world.tenants) {
    const { primary } = tenant;
    for (const model of tenant.roles.sites) {
      const { row, name } = model;
      if (row.operation?.automatic !== undefined) continue;
      if (!isIdle(model)) tenant.command(name, { kind: round % 4 === 3 ? 'rollback' : 'resume' });
      else if (
        primary !== undefined &&
        !holdsWrites(row) &&
        !isUnfinished(primary.row) &&
        !follows(model, primary)
      )
        tenant.reinstate(world.site(name));
    }
    if (primary === undefined) continue;
    const { mode, standby, timeoutMs } = protectionOf(primary.row);
    if (standby?.site === primary.name) world.protect(tenant, mode, timeoutMs);
  }
}

/** Such a tenant would never fail over. */
function keepsWaivedPromise(world: ObserverWorld, { name, primary }: Tenant): boolean {
  const promise = primary?.row.protection?.promise;
  if (promise === undefined || promise.isEnding === true) return false;
  const lists = [world.observed(promise.enrolment), ...world.pair];
  return lists.some(list =>
    list?.waivers.some(waiver => waiver.incarnation === name && covers(waiver, promise)),
  );
}

export function mustRecover(world: ObserverWorld): void {
  const { sim } = world;
  const since = sim.now;
  for (let round = 0; !sim.runUntil(() => troubleOf(world, since) === null, 1_000); round += 1) {
    if (sim.now > since + recoveryMs)
      throw new InvariantBroken(`X3: after healing, ${troubleOf(world, since)}`);
    repair(world, round);
  }
  for (const tenant of world.tenants)
    if (keepsWaivedPromise(world, tenant))
      throw new InvariantBroken(`X3: ${tenant.name} keeps a promise that is waived`);
}

/** Judged by what an operator has set up, not by the promises. */
function isPromotable(world: ObserverWorld, tenant: Tenant, lost: Site): boolean {
  const { primary, roles } = tenant;
  const standby = roles.site(world.peerOf(lost).name);
  if (primary?.name !== lost.name || !follows(standby, primary) || !isIdle(primary) || !isIdle(standby))
    return false;
  const record = protectionOf(primary.row);
  if (record.mode !== 'maximum-performance')
    return record.standby?.site === standby.name && !isDegraded(record);
  const mayHaveSuccessor = (standby.row.heirs ?? []).length > 0;
  return lost.stored?.state.enrolment.others === 'promote' && !mayHaveSuccessor;
}

/** The tenants that must fail over if `lost` is lost now, in a world that is at rest. */
export function dueToFailOver(world: ObserverWorld, lost: Site): readonly Tenant[] {
  const [own, other] = [lost, world.peerOf(lost)].map(({ stored }) => stored?.state);
  if (own?.phase !== 'on' || other?.phase !== 'on') return [];
  const { id, others, observeOnly } = own.enrolment;
  if (id !== other.enrolment.id || observeOnly || world.observed(id)?.state.isEnded !== false) return [];
  const due = world.tenants.filter(tenant => isPromotable(world, tenant, lost));
  const stays = world.tenants.some(
    tenant => tenant.primary?.name !== world.peerOf(lost).name && !due.includes(tenant),
  );
  return others === 'block' && stays ? [] : due;
}

export function mustFailOver(world: ObserverWorld, lost: Site, due: readonly Tenant[]): void {
  const { sim } = world;
  const since = sim.now;
  const waits = (tenant: Tenant): boolean =>
    tenant.primary?.name !== world.peerOf(lost).name || !acknowledges(world, tenant, since);
  const intervalMs = lost.stored?.state.enrolment.intervalMs ?? 0;
  if (!sim.runUntil(() => !due.some(waits), recoveryMs + 2 * (intervalMs + thresholdMs)))
    throw new InvariantBroken(`X3: ${due.find(waits)?.name} does not fail over from ${lost.name}`);
}
