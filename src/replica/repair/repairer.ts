/**
 * Repairs the damaged replicas that have no other member to be rebuilt from, one at a time. It fetches a copy
 * from another site or an archive while the replica stays as it is. It then closes the replica, asks
 * `repair-core.ts`, swaps the files and reopens it, which runs the usual restart check. A primary that still
 * leads is also judged before it is closed: with its damage it may not open again, and could then neither
 * ship its log nor switch over.
 *
 * A standby gives up damaged log only after every source has failed to supply it, and then takes the result
 * that reaches furthest.
 *
 * Must never stop the server: a failed attempt is logged, and repeated after a growing pause.
 */
import { dirname } from 'node:path';
import { KeyedBackoff } from '../../base/backoff.ts';
import { isObError, messageOf, ObError, unlessFailed } from '../../base/errors.ts';
import type { LogPosition } from '../../base/log-access.ts';
import { sysTenantId, type TenantId } from '../../base/scalars.ts';
import type { LogStream } from '../../logstream/log-stream.ts';
import { Periodic } from '../../platform/periodic.ts';
import { onTick } from '../../platform/tick.ts';
import { beforeFailover } from '../../role/protection/record.ts';
import { type ScratchTenant, ScratchWork } from '../creation/scratch-work.ts';
import type { CreatedFiles } from '../creation/standby-creation.ts';
import type { TenantHost } from '../host.ts';
import type { HostedReplica } from '../lifecycle/hosted-replica.ts';
import type { TenantRegistry } from '../lifecycle/tenant-registry.ts';
import { isLostFile } from '../storage/page-damage.ts';
import type { ReplicaIdentity } from '../storage/replica-log.ts';
import { openRemains } from '../storage/stopped-replica.ts';
import { tenantPaths } from '../storage/tenant-paths.ts';
import { type CopySource, copySources, fetchCopy, sourceName } from './copy-sources.ts';
import {
  checkpointLsnOf,
  extendCopy,
  installCopy,
  openOwnLog,
  relationOf,
  replayCopy,
  unfinishedSwap,
} from './file-swap.ts';
import { archiveWaitAttempts, repairPollMs, repairRetryMsMax } from './limits.ts';
import { type Approval, RepairCase, type RepairVerdict, type Salvage } from './repair-core.ts';
import { appendRemains, openEmptyLog, salvageAfter, salvageOwn } from './salvage.ts';

export interface RepairerOptions {
  readonly host: TenantHost;
  readonly registry: TenantRegistry;
  /** The ids of this server's replicas that are their tenant's only one. Null while that is not known. */
  readonly soleReplicas: () => Promise<ReadonlyMap<TenantId, number> | null>;
  /** The end in the tenant's cold record, if that stands now. */
  readonly coldEnd: (id: TenantId) => Promise<LogPosition | null>;
  readonly onRepaired: (tenant: string, detail: Readonly<Record<string, string>>) => void;
}

/** One damaged state of a replica, which ends when the replica is closed or opened. */
interface Attempt {
  readonly replica: HostedReplica;
  readonly damage: ObError;
  coldEnd: LogPosition | null;
  state: object;
  hasCopied: boolean;
  /** Of the results that were put off because they lose log, the one that reaches furthest. */
  fallback: Fallback | null;
  /** The fallback has been chosen. */
  mayLoseLog: boolean;
}

/** Null stands for the intact part of the replica's own log. */
type Source = CopySource | null;

interface Fallback {
  readonly source: Source;
  readonly endLsn: number;
  /** Intact groups follow the damage. A copy that bridged it would save them. */
  readonly strandsLog: boolean;
}

export class Repairer {
  readonly scratch: ScratchWork;
  readonly #options: RepairerOptions;
  readonly #sweeps: Periodic;
  readonly #retries = new KeyedBackoff<TenantId>(repairPollMs);
  /** By a stopped replica's state. A probe from another site may remove the record between two attempts. */
  readonly #coldEnds = new WeakMap<object, LogPosition>();
  #hasFoundMissing = false;
  #isClosed = false;

  constructor(options: RepairerOptions) {
    const { host } = options;
    this.#options = options;
    this.scratch = new ScratchWork(host, 'scratch-repair');
    this.#sweeps = new Periodic(onTick(host.clock), repairPollMs, () => this.#sweep(), host.onFatal);
  }

  /** Call once the registry has found its replicas. */
  start(): void {
    if (!this.#isClosed) this.#sweeps.start();
  }

  close(): Promise<void> {
    this.#isClosed = true;
    this.#sweeps.stop();
    return this.scratch.close();
  }

  async #sweep(): Promise<void> {
    const { host, registry, soleReplicas } = this.#options;
    if (!this.#hasFoundMissing)
      this.#hasFoundMissing = await this.#findMissing().catch((error: unknown) =>
        this.#failed(undefined, error),
      );
    const isWaiting = (id: TenantId): boolean => !this.#retries.isDue(id, host.clock.now());
    const due = registry.replicas.filter(replica => damageOf(replica) !== null && !isWaiting(replica.id));
    for (const id of this.#retries.keys())
      if (!isWaiting(id) && !due.some(each => each.id === id)) this.#retries.reset(id);
    const sole = due.length === 0 ? null : await unlessFailed(soleReplicas());
    for (const replica of due)
      if (sole?.has(replica.id) === true && !this.#isClosed) await this.#attempt(replica);
  }

  /** Lists a replica whose directory is gone as one that has lost its log. False: try again later. */
  async #findMissing(): Promise<boolean> {
    const { host, registry, soleReplicas } = this.#options;
    const sole = await soleReplicas();
    for (const [id, replicaId] of sole ?? []) {
      if (id === sysTenantId || registry.replica(id) !== undefined) continue;
      if ((await host.disk.list(tenantPaths(host.dataDirectory, id).directory)).length > 0) continue;
      const tenant = (await host.store.tenants([id])).find(each => each.id === id);
      if (tenant?.status !== 'NORMAL' || registry.replica(id) !== undefined) continue;
      const birth = { members: [host.self], learners: [] };
      const spec = { replicaId, tenant, blockBytes: host.settings.blockBytes, priority: 0, birth };
      await registry.reopenAfter({ ...spec, state: 'HERE', hasLog: true }, async () => {});
    }
    return sole !== null;
  }

  async #attempt(replica: HostedReplica): Promise<void> {
    const { host, coldEnd } = this.#options;
    const [{ id }, damage, state] = [replica, damageOf(replica), stateOf(replica)];
    if (damage === null || state === undefined) return;
    let attempt: Attempt | undefined;
    try {
      const end = isStopped(replica) ? (this.#coldEnds.get(state) ?? (await coldEnd(id))) : null;
      if (end !== null) this.#coldEnds.set(state, end);
      attempt = { replica, damage, coldEnd: end, state, hasCopied: false, fallback: null, mayLoseLog: false };
      await this.#repair(attempt);
    } catch (error) {
      this.#failed(replica.file.tenant.name, error);
    }
    // A success counts too, because a failing disk may damage the new files at once.
    const pauseMsMax = repairRetryMsMax[attempt?.hasCopied === true ? 'copied' : 'unreached'];
    this.#retries.pause(id, host.clock.now(), pauseMsMax);
  }

  async #repair(attempt: Attempt): Promise<void> {
    const { host, registry } = this.#options;
    const { file } = attempt.replica;
    const { tenant } = file;
    const newLog = await unfinishedSwap(host, tenant);
    if (newLog !== null)
      return registry.reopenAfter(file, async () => {
        await host.disk.rename(newLog, tenantPaths(host.dataDirectory, tenant.id).log);
        this.#report(attempt, { from: 'an interrupted repair', replaced: 'log', kept: dirname(newLog) });
      });
    const hasRemains = attempt.replica.failure?.code === 'OBS_LOG_CORRUPT';
    const obstacle = (await this.#caseOf(attempt)).obstacle(hasRemains || !isLogLost(attempt));
    const sources: Source[] = obstacle === null ? await copySources(host, tenant) : [];
    if (hasRemains) sources.unshift(null);
    const reasons = obstacle === null ? [] : [obstacle];
    let isArchiveUnread = false;
    for (const source of sources) {
      try {
        return await this.#repairFrom(attempt, source);
      } catch (error) {
        if (this.#isClosed) return;
        const isRefused = isObError(error, 'OBS_REPLICA_NOT_REPAIRED');
        isArchiveUnread ||= !isRefused && source?.origin === 'archive';
        reasons.push(`${nameOf(source)}: ${isRefused ? String(error.details['why']) : messageOf(error)}`);
      }
    }
    const { fallback } = attempt;
    const mayWait = this.#retries.count(tenant.id) < archiveWaitAttempts;
    if (fallback === null || (fallback.strandsLog && isArchiveUnread && mayWait))
      throw notRepaired(tenant.name, reasons.join('; ') || 'it has no other site and no archive');
    attempt.mayLoseLog = true;
    await this.#repairFrom(attempt, fallback.source);
  }

  #repairFrom(attempt: Attempt, source: Source): Promise<void> {
    const { tenant } = attempt.replica.file;
    return this.scratch.runTenant(async scratch => {
      if (source === null) return this.#keepIntactLog(attempt, scratch);
      const files = await fetchCopy(scratch, tenant, source);
      attempt.hasCopied = true;
      try {
        await this.#replace(attempt, scratch, source, files);
      } finally {
        await files.log.close();
      }
    });
  }

  async #keepIntactLog(attempt: Attempt, scratch: ScratchTenant): Promise<void> {
    const { host } = this.#options;
    const { file } = attempt.replica;
    const remains = await openRemains(host, file);
    const salvage = remains && (await salvageOwn(remains));
    if (remains === null || salvage === null) throw notRepaired(file.tenant.name, 'its meta file is lost');
    const verdict = (await this.#caseOf(attempt)).judgeSalvage(null, salvage);
    const approval = approve(attempt, null, verdict, salvage);
    const log = await openEmptyLog(scratch, file.tenant, remains);
    try {
      await appendRemains(log, remains);
      if (log.state().end.lsn !== salvage.end.lsn)
        throw notRepaired(file.tenant.name, 'it changed meanwhile');
      await this.#whileClosed(attempt, () => this.#install(attempt, scratch, null, log, approval));
    } finally {
      await log.close();
    }
  }

  async #replace(
    attempt: Attempt,
    scratch: ScratchTenant,
    source: CopySource,
    files: CreatedFiles,
  ): Promise<void> {
    const { host } = this.#options;
    const { file, userTenant } = attempt.replica;
    const copy = { origin: source.origin, end: files.log.state().end, epoch: files.epoch };
    const judge = async (own: Parameters<typeof relationOf>[0] | null): Promise<Approval> => {
      const log = own && { end: own.end, relation: await relationOf(own, files.log) };
      const verdict = (await this.#caseOf(attempt)).judge(copy, log);
      return approve(attempt, source, verdict, { end: copy.end, rest: 'nothing' });
    };
    if (userTenant?.leadership?.serves === true) {
      const { log } = userTenant;
      const { beginLsn, end, proposalHistory: history } = log.state();
      await judge({ beginLsn, end, history, read: (from, bytesMax) => log.read(from, bytesMax) });
    }
    await this.#whileClosed(attempt, async () => {
      const own = await openOwnLog(host, file);
      const remains = own === null ? await openRemains(host, file) : null;
      let approval: Approval;
      if (remains === null) {
        approval = await judge(own);
        if (own !== null && approval.kind === 'database') await extendCopy(files.log, own);
      } else {
        const salvage = await salvageAfter(files.log, remains);
        const verdict = (await this.#caseOf(attempt)).judgeSalvage(copy, salvage);
        approval = approve(attempt, source, verdict, salvage);
        await appendRemains(files.log, remains);
      }
      await replayCopy(scratch, file.tenant, files);
      await this.#install(attempt, scratch, source, files.log, approval);
    });
  }

  async #whileClosed(attempt: Attempt, change: () => Promise<void>): Promise<void> {
    const { replica } = attempt;
    if (stateOf(replica) !== attempt.state)
      throw notRepaired(replica.file.tenant.name, 'it was opened or dropped meanwhile');
    try {
      await this.#options.registry.reopenAfter({ ...replica.file, cold: undefined }, change);
    } finally {
      attempt.state = stateOf(replica) ?? attempt.state;
      if (!isStopped(replica)) attempt.coldEnd = null;
      else if (attempt.coldEnd !== null) this.#coldEnds.set(attempt.state, attempt.coldEnd);
    }
  }

  async #install(
    attempt: Attempt,
    scratch: ScratchTenant,
    source: Source,
    log: LogStream,
    approval: Approval,
  ): Promise<void> {
    const { host } = this.#options;
    const { tenant } = attempt.replica.file;
    const losesLog = approval.kind !== 'database' && approval.losesLog;
    const loss = losesLog && { lostAfterLsn: String(log.state().end.lsn) };
    if (losesLog) await this.#withdrawConfirmations(tenant);
    const kept = await installCopy(host, scratch, tenant, log, approval);
    this.#report(attempt, { from: nameOf(source), replaced: approval.kind, kept, ...loss });
  }

  /**
   * The role row says that a protected standby has all that it confirmed, and a failover would rely on that
   * (P1, X2). The standby stores it again once it has caught up with its primary.
   */
  async #withdrawConfirmations({ id, name }: ReplicaIdentity): Promise<void> {
    const store = this.#options.host.store.roleStore(id, () => {});
    const row = await store.load();
    if (row.protection === undefined) return;
    const next = { ...row, ...beforeFailover(row), revision: row.revision + 1 };
    if (!(await store.compareAndSet(row, next, [])).stored) throw notRepaired(name, 'its role has changed');
  }

  #report({ replica, damage }: Attempt, outcome: Readonly<Record<string, string>>): void {
    const { host, onRepaired } = this.#options;
    const { name: tenant } = replica.file.tenant;
    const detail = { cause: damage.code, ...outcome };
    const loss =
      'lostAfterLsn' in outcome ? '; it may lack commits that it had, until its source resends them' : '';
    host.logger.warn({ tenant, ...detail }, `replaced the damaged files of a replica${loss}`);
    onRepaired(tenant, detail);
  }

  async #caseOf({ replica, coldEnd }: Attempt): Promise<RepairCase> {
    const { host } = this.#options;
    const { restoreSource } = await host.store.startState(replica.id);
    return new RepairCase({
      row: await host.store.role(replica.id),
      delayMs: restoreSource?.delayMs ?? 0,
      coldEnd,
      checkpointLsn: await checkpointLsnOf(host, replica.file.tenant),
    });
  }

  #failed(tenant: string | undefined, error: unknown): false {
    const details = isObError(error) ? error.toJSON() : { error: messageOf(error) };
    if (!this.#isClosed) this.#options.host.logger.warn({ tenant, ...details }, 'failed to repair a replica');
    return false;
  }
}

/** Throws if the verdict is a refusal, or loses log while another source may still have it. */
function approve(
  attempt: Attempt,
  source: Source,
  verdict: RepairVerdict,
  { end, rest }: Pick<Salvage, 'end' | 'rest'>,
): Approval {
  const { name } = attempt.replica.file.tenant;
  if (verdict.kind === 'refused') throw notRepaired(name, verdict.why);
  if (verdict.kind === 'database' || !verdict.losesLog || attempt.mayLoseLog) return verdict;
  if (end.lsn > (attempt.fallback?.endLsn ?? -1))
    attempt.fallback = { source, endLsn: end.lsn, strandsLog: rest === 'groups' };
  throw notRepaired(name, `it gives the log only up to LSN ${end.lsn}`);
}

const nameOf = (source: Source): string => (source === null ? 'its own log' : sourceName(source));

const stateOf = ({ failed, userTenant }: HostedReplica): object | undefined => failed ?? userTenant;

/** Its log cannot grow, so a cold record that was read in this state stays true. */
const isStopped = ({ failed, userTenant }: HostedReplica): boolean =>
  failed !== undefined || userTenant?.log.state().isImpaired === true;

const isLogLost = ({ damage }: Attempt): boolean =>
  ['OBS_REPLICA_LOG_MISSING', 'OBS_LOG_CORRUPT', 'OBS_TENANT_LOG_SHORT'].includes(damage.code);

function damageOf({ failure, userTenant }: HostedReplica): ObError | null {
  const replica = userTenant?.replica;
  if (replica !== undefined) {
    const { config, isImpaired, stream, end } = replica.log.state();
    if (config.members.length > 1) return null;
    if (isImpaired) return new ObError('OBS_LOG_CORRUPT', { stream, lsn: end.lsn, what: 'no member has it' });
  }
  const error = failure ?? replica?.damage ?? (replica?.hasEngine === false ? replica.problem : null);
  return error !== null && isLostFile(error) ? error : null;
}

const notRepaired = (tenant: string, why: string): ObError =>
  new ObError('OBS_REPLICA_NOT_REPAIRED', { tenant, why });
