/**
 * Role changes of many tenants. Each tenant's own journal makes its change resumable; the site's journal adds
 * the tenants that had not started, so that `resume` can finish the whole command.
 *
 * Must never resume the command for a tenant whose epoch has changed since: that would be an unrequested role
 * change.
 */
import type { ServerOperations } from '../../api/operations.ts';
import {
  reportingTo,
  type RoleChangeOutcome,
  type SiteInfo,
  type SiteRoleChange,
} from '../../api/site/site-types.ts';
import { runBatch, selectTenants, whyNotFollowing } from '../../api/tenant-batch.ts';
import type { Progress, SilentSite, StepReport, TenantInfo } from '../../api/tenant-types.ts';
import { isObError, ObError } from '../../base/errors.ts';
import type { WallMicros } from '../../base/scalars.ts';
import type { Clock } from '../../platform/clock.ts';
import { awakeStatus } from '../../api/status/awake-status.ts';
import { type ChangeGroup, type RoleOperations, withGroups } from '../group/batch-operations.ts';
import { changeColdRoles, type ColdChanges, type Order, type Result } from './cold-batch.ts';
import type { ColdRoles } from './cold-roles.ts';
import { withLease } from './lapsed-lease.ts';
import { overridesValidMs, probeValidMs } from './limits.ts';
import type { PromotionQueue } from './promotion-queue.ts';
import type { BatchJournal, SiteStore } from './site-store.ts';

export interface RoleBatchOptions {
  readonly store: SiteStore;
  readonly operations: ServerOperations;
  /** Whether nothing responds at the addresses of the tenant's source. */
  readonly isSourceSilent: (tenant: TenantInfo) => Promise<boolean>;
  readonly changeGroup: ChangeGroup;
  readonly promotions: Pick<PromotionQueue, 'run'>;
  /** Null unless tenants become cold at this site. */
  readonly coldRoles?: () => ColdRoles | null;
  readonly clock: Clock;
}

type JournalEntry = BatchJournal['tenants'][number];

const skipped = (detail: string): Result => ({ state: 'skipped', detail });

export class RoleBatch {
  readonly #options: RoleBatchOptions;
  /** The probes, keyed by the source's addresses. */
  readonly #probes = new Map<
    string,
    { readonly startedAt: number; readonly silent: Promise<SilentSite | null> }
  >();
  #running: SiteRoleChange['kind'] | null = null;
  /** The role changes of the running command, in which a group is one unit. */
  #roles: RoleOperations;

  constructor(options: RoleBatchOptions) {
    this.#options = options;
    this.#roles = options.operations;
  }

  /** What is left of an interrupted command. A tenant's switchover may have ended by itself since. */
  async interrupted(): Promise<SiteInfo['interrupted']> {
    const { store, operations } = this.#options;
    const { journal } = store.state;
    if (journal === null || this.#running !== null) return null;
    const { kind } = journal.request;
    if (kind !== 'switchover') return { kind, tenants: journal.tenants.length };
    const [all, stored] = await Promise.all([operations.tenants(), store.roles()]);
    const roles = new Map(all.map(info => [info.name, stored.get(info.tenantId) ?? info]));
    const left = journal.tenants.filter(({ name, epoch, wasDormant }) => {
      const now = roles.get(name);
      return epoch === 0 || now?.roleEpoch === epoch || (wasDormant === true && now?.role === 'STANDBY');
    });
    if (left.length > 0) return { kind, tenants: left.length };
    await store.update(state => (state.journal?.startTime === journal.startTime ? { journal: null } : {}));
    return null;
  }

  /** Throws OBS_SITE_BUSY, OBS_SITE_NO_MATCH. */
  async run(
    command: SiteRoleChange,
    progress: Progress,
    decidedAt: WallMicros = this.#options.clock.wall(),
  ): Promise<RoleChangeOutcome[]> {
    const request = { ...command, decidedAt };
    // A plan changes nothing, so it neither waits for a role change nor blocks one.
    if (request.planOnly) return new RoleBatch(this.#options).#run(request, progress);
    if (this.#running !== null) throw new ObError('OBS_SITE_BUSY', { kind: this.#running });
    this.#running = request.kind;
    try {
      return await this.#run(request, progress);
    } finally {
      this.#running = null;
      this.#probes.clear();
    }
  }

  async #run(request: Order, progress: Progress): Promise<RoleChangeOutcome[]> {
    const { store, operations, promotions, coldRoles, clock } = this.#options;
    const { kind, pattern, parallel, planOnly } = request;
    const all = await operations.tenants();
    const tenants = selectTenants(all, pattern);
    const stored = await withLease(clock, () => store.roles());
    const groupOf = ({ tenantId }: TenantInfo): string | null => stored.get(tenantId)?.groupName ?? null;
    this.#roles = withGroups(operations, this.#options.changeGroup, Map.groupBy(all, groupOf), tenants);
    if (!planOnly && (kind === 'switchover' || kind === 'failover')) {
      const entries = tenants.flatMap((listed): JournalEntry[] => {
        const wasDormant = listed.roleEpoch === 0;
        const info = wasDormant ? { ...listed, ...stored.get(listed.tenantId) } : listed;
        const { name, incarnation, roleEpoch: epoch } = info;
        return whyNotPromoted(info) === null
          ? [{ name, incarnation, epoch, ...(wasDormant && { wasDormant }) }]
          : [];
      });
      const begun = { request, startTime: request.decidedAt, tenants: entries };
      if (entries.length > 0) await withLease(clock, () => store.update(() => ({ journal: begun })));
    }
    const { journal } = store.state;
    const isFailover = !planOnly && (kind === 'resume' ? journal?.request.kind : kind) === 'failover';
    const queue = isFailover ? promotions : { run: runBatch };
    const entries = new Map(journal?.tenants.map(entry => [entry.name, entry]));
    const entryOf = ({ name, incarnation }: TenantInfo): JournalEntry | undefined =>
      entries.get(name)?.incarnation === incarnation ? entries.get(name) : undefined;
    const listedCold = tenants.filter(({ cold }) => cold === true);
    const whileCold = await this.#changeCold(listedCold, request, journal, entryOf);
    // An earlier failover may have been interrupted after it decided their orders.
    const continues = !planOnly && (kind === 'failover' || kind === 'resume');
    const ordered = new Set(
      listedCold.filter(
        ({ role, tenantId }) =>
          continues && role === 'PRIMARY' && coldRoles?.()?.owesPromotion(tenantId) === true,
      ),
    );
    // Standbys that have cooled by their turn in a switchover share a second handover at the end.
    const cooled = new Set<TenantInfo>();
    let later: Promise<ColdChanges | null> | undefined;
    const postpones = (info: TenantInfo): boolean => {
      const isLeft = kind === 'switchover' && info.role === 'STANDBY' && whileCold?.has(info.name) === false;
      if (isLeft && coldRoles?.()?.isCold(info.tenantId) === true) cooled.add(info);
      return cooled.has(info);
    };
    const change = async (info: TenantInfo): Promise<Result> => {
      if (ordered.has(info)) return this.#activate(info, request, null);
      const changes = cooled.has(info)
        ? await (later ??= this.#changeCold([...cooled], request, journal, entryOf))
        : whileCold;
      const result = await changes?.get(info.name)?.resultOf(info.name);
      return result ?? this.#change(info, request, journal, entryOf(info));
    };
    const outcomes = await queue.run(tenants, change, {
      parallel,
      postpones,
      // Until then the tenant has not started, so a client's demand can start it alone.
      whenReady: ({ name }) => whileCold?.get(name)?.ended,
      // The tenants in use do not wait for thousands of idle ones, whose logs stand still.
      priority: ({ log }) => log.endScn,
      now: () => clock.now(),
      onOutcome: reportingTo(progress),
    });
    if (planOnly || journal === null) return outcomes;
    const finished = new Set(
      outcomes.flatMap(each => (kind !== 'rollback' && isInterrupted(each) ? [] : each.tenant)),
    );
    const known = new Set((await operations.tenants()).map(({ name }) => name));
    const left = journal.tenants.filter(({ name }) => known.has(name) && !finished.has(name));
    const rest = left.length === 0 ? null : { ...journal, tenants: left };
    await withLease(clock, () => store.update(() => ({ journal: rest })));
    return outcomes;
  }

  /** Starts the switchover or failover of the cold standbys, if the command is or resumes one. */
  async #changeCold(
    tenants: readonly TenantInfo[],
    request: Order,
    journal: BatchJournal | null,
    entryOf: (info: TenantInfo) => JournalEntry | undefined,
  ): Promise<ColdChanges | null> {
    const { operations, coldRoles, clock } = this.#options;
    const resumes = request.kind === 'resume' && !request.planOnly && journal !== null;
    const order = resumes ? this.#resumed(journal, request.decidedAt) : request;
    const cold = coldRoles?.() ?? null;
    if (cold === null || (order.kind !== 'switchover' && order.kind !== 'failover')) return null;
    const isSourceSilent = async (name: string): Promise<boolean> =>
      (await this.#silentSource(await awakeStatus(operations, name), 0)) !== null;
    const promote = async (name: string): Promise<Result> =>
      this.#promote(await awakeStatus(operations, name), order);
    const standbys = tenants.filter(info => !resumes || entryOf(info)?.epoch === info.roleEpoch);
    return changeColdRoles({ cold, order, now: clock.wall(), isSourceSilent, promote }, standbys);
  }

  async #change(
    listed: TenantInfo,
    request: Order,
    journal: BatchJournal | null,
    entry: JournalEntry | undefined,
  ): Promise<Result> {
    const { kind, planOnly } = request;
    const { operations } = this.#options;
    const isPromotion = kind === 'switchover' || kind === 'failover';
    // The plan of a resume or a rollback needs no leader.
    const mustWake = listed.roleEpoch === 0 && (isPromotion || !planOnly);
    const info = mustWake ? await awakeStatus(operations, listed.name) : listed;
    if (isPromotion) return this.#promote(info, request);
    const owed =
      journal !== null && entry !== undefined && info.roleEpoch <= entry.epoch
        ? this.#resumed(journal, request.decidedAt)
        : null;
    if (planOnly) {
      if (info.switchoverStatus !== 'NORMAL')
        return { state: 'planned', detail: `${kind} from ${info.switchoverStatus}` };
      if (owed === null) return skipped('no role change is known to be unfinished');
      return { state: 'planned', detail: `${kind === 'resume' ? 'start' : 'cancel'} the ${owed.kind}` };
    }
    if (kind === 'rollback') return this.#rollBack(info, owed !== null);
    const steps = isColdAtRest(info) ? [] : await this.#roles.resume(info.name);
    if (steps.length > 0) return resultFor(info, steps, 'role change completed');
    // The tenant may have had no leader when the site was listed.
    const now = owed === null ? info : await awakeStatus(operations, info.name);
    if (owed !== null && entry?.epoch !== 0 && now.roleEpoch === entry?.epoch)
      return this.#promote(now, owed);
    // Without the epoch that the operator saw, it is unknown whether the command still applies.
    if (
      journal !== null &&
      (entry?.epoch === 0 || entry?.wasDormant === true) &&
      whyNotPromoted(now) === null
    ) {
      const detail = `it had no leader when the command began; run obstandby ${journal.request.kind} ${info.name}`;
      return { state: 'incomplete', detail };
    }
    const isOvertaken = entry !== undefined && now.role === 'STANDBY';
    return skipped(
      isOvertaken ? 'still a standby: its primary has reopened or changed since' : 'nothing to do',
    );
  }

  /** An override reflects what the operator knew then. The primary may return, so it is always probed. */
  #resumed(journal: BatchJournal, now: WallMicros): Order {
    const request = { ...journal.request, decidedAt: journal.startTime };
    const ageMs = Math.abs(now - journal.startTime) / 1_000;
    if (ageMs > overridesValidMs) return { ...request, force: false, overrides: [], decidedAt: now };
    if (request.force)
      return { ...request, force: false, overrides: ['archive', 'unapplied'], maxLagMs: null };
    return { ...request, overrides: request.overrides.filter(guard => guard !== 'primary') };
  }

  async #promote(info: TenantInfo, request: Order): Promise<Result> {
    const operations = this.#roles;
    const { kind, planOnly } = request;
    const why = whyNotPromoted(info);
    if (why !== null) return skipped(why);
    const silent = await this.#silentSource(info);
    if (kind === 'switchover') {
      // A slow link fails the probe although it carries the log.
      const isFollowing = info.standby?.transport === 'network' && info.standby.syncStatus === 'NORMAL';
      if (silent !== null && !isFollowing && info.switchoverStatus === 'NORMAL')
        throw new ObError('OBS_SITE_SOURCE_SILENT', { address: silent.addresses });
      const { steps, newEpoch } = await operations.switchover(info.name, { planOnly });
      return planOnly ? planOf(steps) : resultFor(info, steps, `primary here, epoch ${newEpoch}`);
    }
    return this.#activate(info, request, silent);
  }

  async #activate(info: TenantInfo, request: Order, silent: SilentSite | null): Promise<Result> {
    const { planOnly, maxLagMs, force, overrides, decidedAt } = request;
    const options = { maxLagMs, force, overrides, decidedAt, verify: planOnly, ...(silent && { silent }) };
    const { steps, certificate, unfencedArchive, damage } = await this.#roles.activateStandby(
      info.name,
      options,
    );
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

  async #rollBack(info: TenantInfo, wasOwed: boolean): Promise<Result> {
    try {
      if (!isColdAtRest(info)) return resultOf(await this.#roles.rollback(info.name), 'rolled back');
    } catch (error) {
      if (!isObError(error, 'OBS_ROLE_NOTHING_TO_DO')) throw error;
    }
    if (wasOwed) return { state: 'done', detail: 'cancelled before it started' };
    return skipped(info.role === 'PRIMARY' ? 'primary here; nothing to undo' : 'nothing to undo');
  }

  /** Tenants with the same source share a probe, so a dead site costs one timeout, not several per tenant. */
  async #silentSource(info: TenantInfo, validMs: number = probeValidMs): Promise<SilentSite | null> {
    const { isSourceSilent, clock } = this.#options;
    const addresses = /^SERVICE=(\S+)/.exec(info.standby?.source ?? '')?.[1];
    if (addresses === undefined) return null;
    let probe = this.#probes.get(addresses);
    if (probe === undefined || clock.now() - probe.startedAt >= validMs) {
      const since = clock.wall();
      const silent = isSourceSilent(info).then(isSilent => (isSilent ? { addresses, since } : null));
      probe = { startedAt: clock.now(), silent };
      this.#probes.set(addresses, probe);
    }
    return probe.silent;
  }
}

/** Null if a site switchover or failover applies to the tenant. Epoch 0 means that its role is unknown. */
function whyNotPromoted(tenant: TenantInfo): string | null {
  const { role, roleEpoch, switchoverStatus } = tenant;
  if (roleEpoch === 0 || switchoverStatus !== 'NORMAL') return null;
  if (role === 'PRIMARY') return 'already primary here';
  return whyNotFollowing(tenant);
}

const isColdAtRest = ({ cold, switchoverStatus }: TenantInfo): boolean =>
  cold === true && switchoverStatus === 'NORMAL';

/** A refusal is final, and the operator has seen it. */
const isInterrupted = ({ error }: RoleChangeOutcome): boolean =>
  error !== undefined &&
  (error.kind === 'unknown' ||
    error.code === 'OBS_LOG_LEASE_LOST' ||
    error.code === 'OBS_TENANT_NOT_LEADER' ||
    error.details['stoppedAt'] !== undefined ||
    /^OBS_(CLUSTER|NODE|ROLE_STOPPED)/.test(error.code));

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
