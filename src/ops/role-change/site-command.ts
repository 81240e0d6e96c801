/**
 * Decides what one operator's command for a whole site means for each tenant. It is the `Authority` of
 * `site-change.ts`, which decides when each tenant has its turn.
 *
 * Must never resume the command for a tenant whose epoch has changed since, or that an operator has rolled
 * back: that would be an unrequested role change.
 */
import type { ServerOperations } from '../../api/operations.ts';
import type { SiteRoleChange } from '../../api/site/site-types.ts';
import { awakeStatus } from '../../api/status/awake-status.ts';
import { knowsRole } from '../../api/status/tenant-state.ts';
import { matchesGlob, whyNotFollowing } from '../../api/tenant-batch.ts';
import type { SilentSite, StepReport, TenantInfo } from '../../api/tenant-types.ts';
import { must } from '../../base/assert.ts';
import { isObError, ObError } from '../../base/errors.ts';
import type { Clock } from '../../platform/clock.ts';
import type { Logger } from '../../platform/logger.ts';
import { FailureLog } from '../../platform/failure-log.ts';
import { type GroupChange, memberOperations, type RoleOperations } from '../group/group-change.ts';
import { ColdBatch, type Order } from './cold-batch.ts';
import type { ColdRoles } from './cold-roles.ts';
import type { ColdStandby } from './cold-standby.ts';
import { failedCoolingsMax, overridesValidMs, probeValidMs } from '../site/limits.ts';
import { afterRunningChange } from './running-change.ts';
import type { Authority, Result, Turns } from './site-change.ts';
import type { Page } from './site-plan.ts';
import type { BatchJournal, SiteStore } from '../site/site-store.ts';

/** The site from which a standby pulls its log over the network. */
interface StandbySource {
  readonly addresses: string;
  /** Returns the failure if nothing responds at the addresses. */
  readonly probe: () => Promise<ObError | null>;
}

export interface SiteCommandOptions {
  readonly operations: ServerOperations;
  readonly store: Pick<SiteStore, 'undoneAt'>;
  readonly sourceOf: (tenant: TenantInfo) => Promise<StandbySource | null>;
  /** Null unless tenants become cold at this site. */
  readonly coldRoles?: () => ColdRoles | null;
  readonly clock: Clock;
  readonly logger: Logger;
}

export type JournalEntry = BatchJournal['tenants'][number];

/** Whether the request is a later attempt of the command that wrote the journal. */
export const continues = ({ commandId }: SiteRoleChange, journal: BatchJournal | null): boolean =>
  commandId !== undefined && journal?.request.commandId === commandId;

const skipped = (detail: string): Result => ({ state: 'skipped', detail });

const stillStandby = ({ name }: TenantInfo, kind: Order['kind'], why: string): Result => ({
  state: 'incomplete',
  detail: `still a standby: ${why}; run obstandby ${kind} ${name}`,
});
const overtaken = 'its primary has reopened or changed since the command began';

export class SiteCommand implements Authority {
  readonly parallel: number;
  readonly pausesClients: boolean;
  readonly #options: SiteCommandOptions;
  readonly #request: Order;
  readonly #journal: BatchJournal | null;
  readonly #entries: ReadonlyMap<string, JournalEntry>;
  /** The selected tenants, as they were listed. */
  readonly #tenants: ReadonlyMap<string, TenantInfo>;
  readonly #failures: FailureLog;
  readonly #isStopped: () => boolean;
  /** Null unless the command is or resumes a switchover or a failover, and tenants become cold. */
  readonly #cold: ColdBatch | null;
  /** The cold tenants whose orders an interrupted failover has decided, and that must still wake. */
  readonly #ordered: ReadonlySet<TenantInfo>;
  /** The standbys that are handed over cold if they have cooled by their turn in a switchover. */
  readonly #mayCool: Set<string>;
  /** The primary sites at which this command has had tenants cooled. */
  readonly #cooledAt = new Set<string>();
  /** The requests to cool that have failed in a row. */
  #failedCoolings = 0;
  /** The probes, keyed by the source's addresses. */
  readonly #probes = new Map<
    string,
    { readonly startedAt: number; readonly silent: Promise<SilentSite | null> }
  >();

  constructor(
    options: SiteCommandOptions,
    request: Order,
    journal: BatchJournal | null,
    tenants: readonly TenantInfo[],
    isStopped: () => boolean,
  ) {
    const { kind, planOnly } = request;
    const cold = options.coldRoles?.() ?? null;
    this.parallel = request.parallel;
    this.pausesClients = kind === 'switchover' && !planOnly;
    this.#options = options;
    this.#request = request;
    this.#journal = journal;
    this.#isStopped = isStopped;
    this.#entries = new Map(journal?.tenants.map(entry => [entry.name, entry]));
    this.#tenants = new Map(tenants.map(info => [info.name, info]));
    this.#failures = new FailureLog(options, 'role change');
    this.#cold = cold && this.#newColdBatch(cold);
    const wakesOrdered = !planOnly && (kind === 'failover' || kind === 'resume');
    this.#ordered = new Set(
      tenants.filter(
        info =>
          wakesOrdered && info.cold === true && info.role === 'PRIMARY' && cold?.owesPromotion(info.tenantId),
      ),
    );
    const standbys = kind === 'switchover' ? tenants.filter(({ role }) => role === 'STANDBY') : [];
    this.#mayCool = new Set(standbys.map(({ name }) => name));
  }

  /**
   * Handing thousands of cold tenants over keeps `sys` busy at both sites. A warm tenant's switchover needs
   * several commits there while its clients are paused, so it must not run beside that (Z16). In a failover,
   * the cold tenants have no primary either. They stay in the first plan, so that a client can ask for them.
   */
  get movesColdLast(): boolean {
    const { kind } = this.#request;
    return (kind === 'resume' ? this.#journal?.request.kind : kind) === 'switchover';
  }

  /** Passes a failover's `archive` override on to the orders that these cold tenants have already. */
  async skipLostArchive(tenants: readonly TenantInfo[]): Promise<void> {
    await this.#cold?.skipLostArchive(this.#covered(tenants));
  }

  /** The standbys among these cold tenants whose roles the command can change without a leader. */
  async coldStandbys(tenants: readonly TenantInfo[]): Promise<ColdStandby[]> {
    const found = (await this.#cold?.standbys(this.#covered(tenants), this.#options.clock.wall())) ?? [];
    const standbys = found.filter(({ row }) => !this.#isUndone(row.lastOperation?.undoneAt ?? 0));
    for (const { row } of standbys) this.#mayCool.delete(row.tenant);
    return standbys;
  }

  /** As `coldStandbys`, for the tenants that the first plan has left. If it fails, it returns none. */
  async cooledStandbys(tenants: readonly TenantInfo[]): Promise<ColdStandby[]> {
    const cold = this.#options.coldRoles?.();
    for (const peer of this.#cooledAt)
      if (cold) await this.#failures.attempt('confirm cold records', cold.confirmRecords(peer));
    return (await this.#failures.attempt('read cold records', this.coldStandbys(tenants))) ?? [];
  }

  changePage({ standbys }: Page, turns: Turns): Promise<ReadonlyMap<string, Result>> {
    return must(this.#cold, 'a command with cold standbys').change(standbys, turns);
  }

  async changeTenant(name: string, group: GroupChange | null): Promise<Result | null> {
    if (this.#isStopped()) return null;
    const { operations } = this.#options;
    const info = must(this.#tenants.get(name), 'a selected tenant');
    const roles = group === null ? operations : memberOperations(operations, group);
    if (this.#ordered.has(info)) return activate(info, this.#request, null, roles);
    if (this.#mayCool.delete(name) && group === null && (await this.#hasCooled(info))) return null;
    const change = (): Promise<Result> => this.#change(info, roles);
    const mayBeRunning = this.#request.isResent === true && group === null;
    return mayBeRunning ? afterRunningChange(this.#options.clock, this.#isStopped, change) : change();
  }

  /** Whether a standby is cold by its turn in a switchover. One that is idle in the warm set cools now. */
  async #hasCooled(info: TenantInfo): Promise<boolean> {
    const cold = this.#options.coldRoles?.();
    if (cold?.isCold(info.tenantId) === true) return true;
    const peer = info.standby?.sourceSite;
    if (!cold || peer === undefined || this.#request.planOnly) return false;
    if (this.#failedCoolings >= failedCoolingsMax) return false;
    const hasCooled = await this.#failures.attempt('cool an idle tenant', cold.cool(peer, info));
    this.#failedCoolings = hasCooled === undefined ? this.#failedCoolings + 1 : 0;
    // If the request failed (undefined), for example by a timeout, the primary may still be cooling. The
    // tenant is then left to the second plan, like one that has cooled, and that plan reads the cold records
    // again.
    if (hasCooled !== false) this.#cooledAt.add(peer);
    return hasCooled !== false;
  }

  #newColdBatch(cold: ColdRoles): ColdBatch | null {
    const { operations } = this.#options;
    const [request, journal] = [this.#request, this.#journal];
    const resumes = request.kind === 'resume' && !request.planOnly && journal !== null;
    const order = resumes ? resumed(journal, request) : request;
    if (order.kind !== 'switchover' && order.kind !== 'failover') return null;
    const probe = async (name: string): Promise<boolean> =>
      (await this.#silentSource(await awakeStatus(operations, name), 0)) !== null;
    return new ColdBatch({
      cold,
      order,
      isSourceSilent: async name => (await this.#failures.attempt('probe the primary', probe(name))) === true,
      promote: async name => this.#promote(await awakeStatus(operations, name), order, operations),
    });
  }

  #covered(tenants: readonly TenantInfo[]): readonly TenantInfo[] {
    if (this.#request.kind !== 'resume') return tenants;
    return tenants.filter(info => this.#entryOf(info)?.epoch === info.roleEpoch);
  }

  /** Whether a rollback at this time has taken a tenant out of the command that is being resumed. */
  #isUndone(time: number): boolean {
    return this.#request.kind === 'resume' && this.#journal !== null && time > this.#journal.startTime;
  }

  /** Gives its turn to a tenant that the interrupted `order` has left a standby. */
  async #promoteOwed(info: TenantInfo, order: Order, roles: RoleOperations): Promise<Result> {
    if (this.#isUndone(await this.#options.store.undoneAt(info.tenantId)))
      return stillStandby(info, order.kind, 'it was rolled back after the command began');
    return this.#promote(info, order, roles);
  }

  #entryOf({ name, incarnation }: TenantInfo): JournalEntry | undefined {
    const entry = this.#entries.get(name);
    return entry?.incarnation === incarnation ? entry : undefined;
  }

  async #change(listed: TenantInfo, roles: RoleOperations): Promise<Result> {
    const [request, journal, entry] = [this.#request, this.#journal, this.#entryOf(listed)];
    const { kind, planOnly } = request;
    const { operations } = this.#options;
    const isPromotion = kind === 'switchover' || kind === 'failover';
    // The plan of a resume or a rollback needs no leader.
    const mustWake = !knowsRole(listed) && (isPromotion || !planOnly);
    const info = mustWake ? await awakeStatus(operations, listed.name) : listed;
    // A cold standby that has this command's order is promoted by its wake.
    const hasOrder =
      kind === 'failover' && (entry?.epoch ?? 0) > 0 && journal?.startTime === request.decidedAt;
    if (hasOrder && !planOnly && isPrimaryAtRest(info)) return promotedEarlier(info, [], kind);
    if (isPromotion) return this.#promote(info, request, roles);
    if (journal !== null && continues(request, journal))
      return this.#continue(info, resumed(journal, request), roles);
    const owed =
      journal !== null && entry !== undefined && info.roleEpoch <= entry.epoch
        ? resumed(journal, request)
        : null;
    if (planOnly) {
      if (info.switchoverStatus !== 'NORMAL')
        return { state: 'planned', detail: `${kind} from ${info.switchoverStatus}` };
      if (owed === null) return skipped('no role change is known to be unfinished');
      return { state: 'planned', detail: `${kind === 'resume' ? 'start' : 'cancel'} the ${owed.kind}` };
    }
    if (kind === 'rollback') return rollBack(info, owed !== null, roles);
    const steps = await resumeSteps(info, request, roles);
    if (steps.length > 0) return resultFor(info, steps, 'role change completed');
    // The tenant may have had no leader when the site was listed.
    const now = owed === null ? info : await awakeStatus(operations, info.name);
    if (owed !== null && entry?.epoch !== 0 && now.roleEpoch === entry?.epoch)
      return this.#promoteOwed(now, owed, roles);
    // The tenant had no leader when the command began, so the journal may not have its true epoch. `resume`
    // then cannot tell whether the roles have changed since, and leaves the decision to the operator.
    if (
      journal !== null &&
      (entry?.epoch === 0 || entry?.wasDormant === true) &&
      whyNotPromoted(now) === null
    ) {
      const detail = `it had no leader when the command began; run obstandby ${journal.request.kind} ${info.name}`;
      return { state: 'incomplete', detail };
    }
    if (journal !== null && entry === undefined && isNewcomer(now, journal)) {
      const detail = `it was created after the command began; run obstandby switchover ${info.name}`;
      return { state: 'incomplete', detail };
    }
    if (journal !== null && entry !== undefined && now.role === 'STANDBY')
      return stillStandby(now, journal.request.kind, overtaken);
    return skipped('nothing to do');
  }

  /** Finishes what `order` began at an earlier root service. */
  async #continue(info: TenantInfo, order: Order, roles: RoleOperations): Promise<Result> {
    const { name } = info;
    const entry = this.#entryOf(info);
    if (entry === undefined) {
      const why = whyNotPromoted(info);
      return why === null
        ? stillStandby(info, order.kind, 'it was not one when the command began')
        : skipped(why);
    }
    if (info.cold === true && isPrimaryAtRest(info)) return promotedEarlier(info, [], order.kind);
    const steps = await resumeSteps(info, order, roles);
    const now = await awakeStatus(this.#options.operations, name);
    if (isPrimaryAtRest(now)) return promotedEarlier(now, steps, order.kind);
    // Without both epochs, nothing shows whether the roles have changed since the command began.
    if (entry.epoch === 0 || !knowsRole(now))
      return { state: 'incomplete', detail: `it had no leader; run obstandby ${order.kind} ${name}` };
    if (now.roleEpoch === entry.epoch) return this.#promoteOwed(now, order, roles);
    return stillStandby(now, order.kind, overtaken);
  }

  async #promote(info: TenantInfo, request: Order, roles: RoleOperations): Promise<Result> {
    const { kind, planOnly } = request;
    const why = whyNotPromoted(info);
    if (why !== null) return skipped(why);
    if (request.forStop?.covers(info) === false) return skipped('it does not follow the stopping site');
    const silent = await this.#silentSource(info);
    if (kind === 'switchover') {
      // On a slow link the probe can fail although the standby still receives log. So a failed probe refuses
      // the switchover only if the standby is not following its source either.
      const isFollowing = info.standby?.transport === 'network' && info.standby.syncStatus === 'NORMAL';
      if (silent !== null && !isFollowing && info.switchoverStatus === 'NORMAL')
        throw new ObError('OBS_SITE_SOURCE_SILENT', { address: silent.addresses });
      const { steps, newEpoch } = await roles.switchover(info.name, { planOnly });
      return planOnly ? planOf(steps) : resultFor(info, steps, `primary here, epoch ${newEpoch}`);
    }
    return activate(info, request, silent, roles);
  }

  /** Tenants with the same source share a probe, so a dead site costs one timeout, not several per tenant. */
  async #silentSource(info: TenantInfo, validMs: number = probeValidMs): Promise<SilentSite | null> {
    const { sourceOf, clock } = this.#options;
    if ((info.standby?.source ?? null) === null) return null;
    // Without a shared probe, the tenant's leader makes its own.
    const source = (await this.#failures.attempt("read a standby's source", sourceOf(info))) ?? null;
    if (source === null) return null;
    const { addresses } = source;
    let probe = this.#probes.get(addresses);
    if (probe === undefined || clock.now() - probe.startedAt >= validMs) {
      const since = clock.wall();
      const silent = source.probe().then(failure => failure && { addresses, since });
      probe = { startedAt: clock.now(), silent };
      this.#probes.set(addresses, probe);
    }
    return probe.silent;
  }
}

/**
 * Returns the interrupted command as `resume` repeats it. Its overrides reflect what the operator knew at the
 * time, so they expire after `overridesValidMs`. An operator's `resume` must give the `primary` override
 * again, because the primary may have returned since. A command that only moves to the next root service
 * keeps it, as it would have at the first.
 */
function resumed(journal: BatchJournal, resume: Order): Order {
  const now = resume.decidedAt;
  const request = { ...journal.request, decidedAt: journal.startTime };
  const ageMs = Math.abs(now - journal.startTime) / 1_000;
  const isMoved = continues(resume, journal);
  const word = isMoved ? [] : resume.overrides.filter(guard => guard === 'primary');
  if (ageMs > overridesValidMs) return { ...request, force: false, overrides: word, decidedAt: now };
  if (isMoved) return request;
  if (request.force)
    return { ...request, force: false, overrides: [...word, 'archive', 'unapplied'], maxLagMs: null };
  return { ...request, overrides: [...word, ...request.overrides.filter(guard => guard !== 'primary')] };
}

async function activate(
  info: TenantInfo,
  request: Order,
  silent: SilentSite | null,
  roles: RoleOperations,
): Promise<Result> {
  const { planOnly, maxLagMs, force, overrides, decidedAt } = request;
  const options = { maxLagMs, force, overrides, decidedAt, verify: planOnly, ...(silent && { silent }) };
  const { steps, certificate, unfencedArchive, damage } = await roles.activateStandby(info.name, options);
  if (planOnly) return planOf(steps);
  const done = `primary here, epoch ${certificate?.newEpoch}; ${planOf(steps).detail}`;
  if (damage !== undefined) return { ...damaged(info, done), certificate };
  if (unfencedArchive === undefined) return { ...resultOf(steps, done), certificate };
  return {
    state: 'incomplete',
    detail: `${done}; archive ${unfencedArchive.archive} is not fenced`,
    certificate,
  };
}

const isPrimaryAtRest = (info: TenantInfo): boolean =>
  knowsRole(info) && info.role === 'PRIMARY' && info.switchoverStatus === 'NORMAL';

/** The result for a tenant that the command promoted before its turn, or at an earlier root service. */
function promotedEarlier(info: TenantInfo, steps: readonly StepReport[], kind: Order['kind']): Result {
  const { name, roleEpoch, unfencedArchive } = info;
  const loss = kind === 'failover' ? `; for what was lost, run obstandby failover ${name} --certificate` : '';
  const done = `primary here, epoch ${roleEpoch}${loss}`;
  if (unfencedArchive === undefined) return resultFor(info, steps, done);
  return { state: 'incomplete', detail: `${done}; archive ${unfencedArchive.archive} is not fenced` };
}

/**
 * A handover is not resumed. The tenant's leader settles it, and a switchover can begin beside it. A begun
 * failover gets the order's `primary` override only if it lacks proof, so it still waits for a lease.
 */
async function resumeSteps(
  info: TenantInfo,
  order: Order,
  roles: RoleOperations,
): Promise<readonly StepReport[]> {
  try {
    return isColdAtRest(info) ? [] : await roles.resume(info.name);
  } catch (error) {
    if (isObError(error) && error.details['isHandover'] === true) return [];
    if (!isObError(error, 'OBS_ROLE_STOP_UNPROVEN') || !order.overrides.includes('primary')) throw error;
    const options = { maxLagMs: order.maxLagMs, force: false, verify: false };
    return (await roles.activateStandby(info.name, { ...options, overrides: ['primary'] })).steps;
  }
}

async function rollBack(info: TenantInfo, wasOwed: boolean, roles: RoleOperations): Promise<Result> {
  try {
    if (!isColdAtRest(info)) return resultOf(await roles.rollback(info.name), 'rolled back');
  } catch (error) {
    if (!isObError(error, 'OBS_ROLE_NOTHING_TO_DO')) throw error;
  }
  if (wasOwed) return { state: 'done', detail: 'cancelled before it started' };
  return skipped(info.role === 'PRIMARY' ? 'primary here; nothing to undo' : 'nothing to undo');
}

/** Null if a site switchover or failover applies to the tenant, or may, because its role is unknown. */
export function whyNotPromoted(tenant: TenantInfo): string | null {
  const { role, switchoverStatus } = tenant;
  if (!knowsRole(tenant) || switchoverStatus !== 'NORMAL') return null;
  if (role === 'PRIMARY') return 'already primary here';
  return whyNotFollowing(tenant);
}

const isColdAtRest = ({ cold, switchoverStatus }: TenantInfo): boolean =>
  cold === true && switchoverStatus === 'NORMAL';

const planOf = (steps: readonly StepReport[]): Result => ({
  state: 'planned',
  detail: steps.find(({ state }) => state === 'done')?.detail ?? '',
});

/** A tenant with a damaged page refuses statements, whatever its role. */
const damaged = ({ name }: TenantInfo, done: string): Result => ({
  state: 'incomplete',
  detail: `${done}; its database is damaged: obstandby status ${name}`,
});

function resultFor(info: TenantInfo, steps: readonly StepReport[], done: string): Result {
  const result = resultOf(steps, done);
  return info.damage === undefined ? result : damaged(info, result.detail);
}

function resultOf(steps: readonly StepReport[], done: string): Result {
  const last = steps.at(-1);
  if (last?.state !== 'failed') return { state: 'done', detail: done };
  return { state: 'incomplete', detail: `${done}; step ${last.step} failed: ${last.detail}` };
}

/**
 * Whether the standby was created after the interrupted switchover began, and matches its pattern. The
 * switchover would have included it at its end, but the journal does not list it.
 */
const isNewcomer = (info: TenantInfo, { request, startTime }: BatchJournal): boolean =>
  request.kind === 'switchover' &&
  info.createTime > startTime &&
  matchesGlob(request.pattern, info.name) &&
  whyNotPromoted(info) === null;
