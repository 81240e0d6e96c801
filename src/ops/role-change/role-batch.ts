/**
 * An operator's role changes of many tenants, one command at a time. Each tenant's own journal makes its
 * change resumable; the site's journal adds the tenants that had not started, so that `resume` can finish the
 * whole command. If the root service moves, the former one starts no more tenants, and the next one resumes
 * the command when its caller sends it again (`continued-change.ts`).
 */
import {
  reportingTo,
  type RoleChangeOutcome,
  type SiteInfo,
  type SiteRoleChange,
} from '../../api/site/site-types.ts';
import { knowsRole } from '../../api/status/tenant-state.ts';
import { selectTenants } from '../../api/tenant-batch.ts';
import type { Progress, TenantInfo } from '../../api/tenant-types.ts';
import { must } from '../../base/assert.ts';
import { isRetried, ObError } from '../../base/errors.ts';
import type { NodeId, WallMicros } from '../../base/scalars.ts';
import type { ChangeGroup } from '../group/group-change.ts';
import { checkOutcomes } from './checked-outcomes.ts';
import type { BatchCommand, Order } from './cold-batch.ts';
import type { ColdStandby } from './cold-standby.ts';
import { withLease } from './lapsed-lease.ts';
import type { PromotionQueue } from './promotion-queue.ts';
import { afterRunningMembers } from './running-change.ts';
import { SiteChange } from './site-change.ts';
import {
  continues,
  type JournalEntry,
  SiteCommand,
  type SiteCommandOptions,
  whyNotPromoted,
} from './site-command.ts';
import { type Candidate, planSiteChange, planWarmFirst } from './site-plan.ts';
import type { BatchJournal, SiteStore } from '../site/site-store.ts';

export interface RoleBatchOptions extends SiteCommandOptions {
  readonly self: NodeId;
  readonly store: SiteStore;
  readonly changeGroup: ChangeGroup;
  readonly promotions: Pick<PromotionQueue, 'run'>;
  /** A quick listing, in which the lags of cold tenants may be old (`cold/compared-tenants.ts`). */
  readonly tenants: () => Promise<readonly TenantInfo[]>;
}

type StoredRoles = Awaited<ReturnType<SiteStore['roles']>>;

export class RoleBatch {
  readonly #options: RoleBatchOptions;
  #running: SiteRoleChange['kind'] | null = null;
  #advancedAt = Number.NEGATIVE_INFINITY;
  #isStopped = false;

  constructor(options: RoleBatchOptions) {
    this.#options = options;
  }

  /** The time since a command last began, or finished a tenant. */
  get idleMs(): number {
    return this.#options.clock.now() - this.#advancedAt;
  }

  get isRunning(): boolean {
    return this.#running !== null;
  }

  /** A running command ends after the tenants that it has started, if its caller will send it again. */
  stop(): void {
    this.#isStopped = true;
  }

  /**
   * Throws OBS_CLUSTER_NOT_LEADER after `stop`. Throws OBS_SITE_NO_MATCH for a resent switchover or failover
   * that is not in the journal: an operator may have cancelled it, so it must not start again.
   */
  mustAccept(command: SiteRoleChange): void {
    this.#mustNotYield(command);
    const { isResent, pattern } = command;
    if (isResent === true && isJournaled(command) && !continues(command, this.#options.store.state.journal))
      throw new ObError('OBS_SITE_NO_MATCH', { pattern });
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
    command: BatchCommand,
    progress: Progress,
    decidedAt: WallMicros = this.#options.clock.wall(),
    selects: (name: string) => boolean = () => true,
  ): Promise<RoleChangeOutcome[]> {
    const request = { ...command, decidedAt };
    // A plan changes nothing, so it neither waits for a role change nor blocks one.
    if (request.planOnly) return this.#run(request, progress, selects);
    if (this.#running !== null) throw new ObError('OBS_SITE_BUSY', { kind: this.#running });
    this.#running = request.kind;
    this.#advancedAt = this.#options.clock.now();
    try {
      return await this.#run(request, progress, selects);
    } finally {
      this.#running = null;
    }
  }

  async #run(
    command: Order,
    progress: Progress,
    selects: (name: string) => boolean,
  ): Promise<RoleChangeOutcome[]> {
    const { store, operations, clock } = this.#options;
    const { pattern, planOnly } = command;
    const earlier = store.state.journal;
    // The command's later rounds select only new tenants, which its journal does not list.
    const resumes = continues(command, earlier) && earlier?.tenants.some(({ name }) => selects(name));
    const request: Order = resumes === true ? { ...command, kind: 'resume' } : command;
    const all = await (isUrgent(request) ? this.#options.tenants() : operations.tenants());
    const tenants = selectTenants(
      all.filter(({ name }) => selects(name)),
      pattern,
    );
    const stored = await withLease(clock, () => store.roles());
    if (request.forStop !== undefined) {
      const { covers } = request.forStop;
      // A dormant standby shows its source only when it has woken.
      const { covered = [], other = [] } = Object.groupBy(tenants, info =>
        (knowsRole(info) ? covers(info) : stored.get(info.tenantId)?.role === 'STANDBY')
          ? 'covered'
          : 'other',
      );
      const outcomes = await this.#change(request, covered, candidatesOf(covered, all, stored), progress);
      return [
        ...outcomes,
        ...other.map(({ name }) => ({ tenant: name, state: 'skipped' as const, detail: '', ms: 0 })),
      ];
    }
    if (isJournaled(request)) await this.#begin(request, tenants, stored);
    const { journal } = store.state;
    const results = await this.#change(request, tenants, candidatesOf(tenants, all, stored), progress);
    const { outcomes, tenants: known } = await checkOutcomes(this.#options, command, journal, results);
    if (!planOnly && journal !== null) await this.#finish(request, journal, outcomes, known);
    return outcomes;
  }

  async #begin(request: Order, tenants: readonly TenantInfo[], stored: StoredRoles): Promise<void> {
    const { store, clock } = this.#options;
    const entries = tenants.flatMap((listed): JournalEntry[] => {
      const wasDormant = !knowsRole(listed);
      const info = wasDormant ? { ...listed, ...stored.get(listed.tenantId) } : listed;
      const { name, incarnation, roleEpoch: epoch } = info;
      return whyNotPromoted(info) === null
        ? [{ name, incarnation, epoch, ...(wasDormant && { wasDormant }) }]
        : [];
    });
    const journal = { request, startTime: request.decidedAt, tenants: entries };
    if (entries.length > 0) await withLease(clock, () => store.update(() => ({ journal })));
  }

  /** The outcomes are in the order of `tenants`. */
  async #change(
    request: Order,
    tenants: readonly TenantInfo[],
    candidates: readonly Candidate[],
    progress: Progress,
  ): Promise<RoleChangeOutcome[]> {
    const { store, promotions, clock, changeGroup } = this.#options;
    const { journal } = store.state;
    const kind = request.kind === 'resume' ? journal?.request.kind : request.kind;
    const isStopped = (): boolean => this.#yields(request) || request.forStop?.isOver() === true;
    const command = new SiteCommand(this.#options, request, journal, tenants, isStopped);
    const change = new SiteChange(
      {
        clock,
        changeGroup:
          request.isResent === true ? afterRunningMembers(clock, isStopped, changeGroup) : changeGroup,
        promotions: kind === 'failover' && !request.planOnly ? promotions : null,
        onOutcome: (outcome, ended) => {
          if (!request.planOnly) this.#advancedAt = clock.now();
          reportingTo(progress)(outcome, ended, tenants.length);
        },
      },
      command,
    );
    const cold = tenants.filter(info => info.cold === true);
    const coldNames = new Set(cold.map(({ name }) => name));
    const readCold = async (): Promise<ColdStandby[]> =>
      command.coldStandbys(isUrgent(request) ? await this.#withCurrentLags(cold) : cold);
    await command.skipLostArchive(cold);
    const last = new Map(
      (command.movesColdLast ? await readCold() : []).map(each => [each.row.tenant, each]),
    );
    const early = candidates.filter(({ name }) => !last.has(name));
    const first = await change.run(
      command.movesColdLast
        ? planSiteChange(early, [], 'command')
        : planWarmFirst(early, name => coldNames.has(name), readCold, 'command'),
    );
    this.#mustNotYield(request);
    // The second plan has the tenants that are left: in a switchover, the cold standbys. Reading the cold
    // records again adds the standbys that have cooled during the first plan, and updates the others. A
    // standby that has woken meanwhile stays in `last`; the handover skips it, and it switches over warm
    // afterwards.
    const isLeft = ({ name }: { name: string }): boolean => !first.has(name);
    for (const each of await command.cooledStandbys(tenants.filter(isLeft))) last.set(each.row.tenant, each);
    const outcomes = await change.run(
      planSiteChange(candidates.filter(isLeft), [...last.values()], 'command'),
    );
    this.#mustNotYield(request);
    const late = (tenant: string): RoleChangeOutcome | undefined =>
      request.forStop && { tenant, state: 'failed', detail: 'the time ran out before its turn', ms: 0 };
    return tenants.map(({ name }) => must(outcomes.get(name) ?? late(name), "a tenant's outcome"));
  }

  /** A tenant that is no longer listed as cold keeps its old status, which can only overstate its lag. */
  async #withCurrentLags(cold: readonly TenantInfo[]): Promise<TenantInfo[]> {
    const listed = await this.#options.operations.tenants();
    const current = new Map(listed.filter(info => info.cold === true).map(info => [info.tenantId, info]));
    return cold.map(info => current.get(info.tenantId) ?? info);
  }

  /** Whether the rest of the command is left to the next root service. */
  #yields({ commandId }: SiteRoleChange): boolean {
    return this.#isStopped && commandId !== undefined;
  }

  #mustNotYield(command: SiteRoleChange): void {
    const { self } = this.#options;
    if (this.#yields(command))
      throw new ObError('OBS_CLUSTER_NOT_LEADER', { what: 'the root service', self, node: null });
  }

  /** Keeps only the interrupted tenants in the journal. */
  async #finish(
    { kind }: Order,
    journal: BatchJournal,
    outcomes: readonly RoleChangeOutcome[],
    known: ReadonlyMap<string, TenantInfo>,
  ): Promise<void> {
    const { store, clock } = this.#options;
    // A `resume` that lacked the operator's word is repeated with it.
    const stays = (outcome: RoleChangeOutcome): boolean =>
      (kind !== 'rollback' && isInterrupted(outcome)) ||
      (kind === 'resume' && outcome.error?.code === 'OBS_ROLE_STOP_UNPROVEN');
    const finished = new Set(outcomes.flatMap(each => (stays(each) ? [] : each.tenant)));
    const left = journal.tenants.filter(({ name }) => known.has(name) && !finished.has(name));
    const rest = left.length === 0 ? null : { ...journal, tenants: left };
    await withLease(clock, () => store.update(() => ({ journal: rest })));
  }
}

/** Clients are paused from before the command begins, so its preparation adds to their pause. */
const isUrgent = ({ kind, planOnly }: SiteRoleChange): boolean => kind === 'failover' && !planOnly;

const isJournaled = ({ kind, planOnly }: SiteRoleChange): boolean =>
  !planOnly && (kind === 'switchover' || kind === 'failover');

/**
 * A tenant group changes its role as a whole. If the command selects only some members, each is treated as a
 * single tenant, and then refuses the change with an error that names the command for its group.
 */
function candidatesOf(
  selected: readonly TenantInfo[],
  all: readonly TenantInfo[],
  stored: StoredRoles,
): Candidate[] {
  const groupOf = ({ tenantId }: TenantInfo): string | null => stored.get(tenantId)?.groupName ?? null;
  const isSelected = new Set(selected);
  const partial = new Set(all.filter(info => !isSelected.has(info)).map(groupOf));
  return selected.map(info => ({
    name: info.name,
    group: partial.has(groupOf(info)) ? null : groupOf(info),
    lastWrite: info.log.endScn,
  }));
}

/**
 * Whether the tenant stays in the journal for `resume`. A tenant whose change was refused does not: the
 * refusal is final, and the operator has seen it in the command's output.
 */
const isInterrupted = ({ error }: RoleChangeOutcome): boolean =>
  error !== undefined &&
  (error.kind === 'unknown' || error.details['stoppedAt'] !== undefined || isRetried(error, 'resume'));
