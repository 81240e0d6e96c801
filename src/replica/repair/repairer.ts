/**
 * Repairs the damaged replicas that have no other member to be rebuilt from, one at a time. It fetches a copy
 * from another site or an archive while the replica stays as it is. It then closes the replica, asks
 * `repair-core.ts`, swaps the files and reopens it, which runs the usual restart check. A primary that still
 * leads is also judged before it is closed: with its damage it may not open again, and could then neither
 * ship its log nor switch over.
 *
 * Must never stop the server: a failed attempt is logged, and repeated after a growing pause.
 */
import { isObError, messageOf, ObError, unlessFailed } from '../../base/errors.ts';
import type { LogPosition } from '../../base/log-access.ts';
import { sysTenantId, type TenantId } from '../../base/scalars.ts';
import { Periodic } from '../../platform/periodic.ts';
import { type ScratchTenant, ScratchWork } from '../creation/scratch-work.ts';
import type { CreatedFiles } from '../creation/standby-creation.ts';
import type { TenantHost } from '../host.ts';
import type { HostedReplica } from '../lifecycle/hosted-replica.ts';
import type { TenantRegistry } from '../lifecycle/tenant-registry.ts';
import { isLostFile } from '../storage/page-damage.ts';
import { tenantPaths } from '../storage/tenant-paths.ts';
import { type CopySource, copySources, fetchCopy, sourceName } from './copy-sources.ts';
import { checkpointLsnOf, extendCopy, installCopy, openOwnLog, relationOf } from './file-swap.ts';
import { repairPollMs, repairRetryMsMax } from './limits.ts';
import { type Approval, lacksLog, RepairCase } from './repair-core.ts';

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
}

export class Repairer {
  readonly scratch: ScratchWork;
  readonly #options: RepairerOptions;
  readonly #sweeps: Periodic;
  readonly #retries = new Map<TenantId, { readonly count: number; readonly at: number }>();
  /** By a stopped replica's state. A probe from another site may remove the record between two attempts. */
  readonly #coldEnds = new WeakMap<object, LogPosition>();
  #hasFoundMissing = false;
  #isClosed = false;

  constructor(options: RepairerOptions) {
    const { host } = options;
    this.#options = options;
    this.scratch = new ScratchWork(host, 'scratch-repair');
    this.#sweeps = new Periodic(host.clock, repairPollMs, () => this.#sweep(), host.onFatal);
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
    const isWaiting = (id: TenantId): boolean => host.clock.now() < (this.#retries.get(id)?.at ?? 0);
    const due = registry.replicas.filter(replica => damageOf(replica) !== null && !isWaiting(replica.id));
    for (const id of this.#retries.keys())
      if (!isWaiting(id) && !due.some(each => each.id === id)) this.#retries.delete(id);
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
      attempt = { replica, damage, coldEnd: end, state, hasCopied: false };
      await this.#repair(attempt);
    } catch (error) {
      this.#failed(replica.file.tenant.name, error);
    }
    // A success counts too, because a failing disk may damage the new files at once.
    const count = (this.#retries.get(id)?.count ?? 0) + 1;
    const pauseMsMax = repairRetryMsMax[attempt?.hasCopied === true ? 'copied' : 'unreached'];
    const pauseMs = Math.min(pauseMsMax, repairPollMs * 2 ** (count - 1));
    this.#retries.set(id, { count, at: host.clock.now() + pauseMs });
  }

  async #repair(attempt: Attempt): Promise<void> {
    const { host } = this.#options;
    const { tenant } = attempt.replica.file;
    const known = await this.#caseOf(attempt);
    const obstacle = known.obstacle(!isLogLost(attempt));
    if (obstacle !== null) throw notRepaired(tenant.name, obstacle);
    const reasons: string[] = [];
    for (const source of await copySources(host, tenant)) {
      try {
        return await this.scratch.runTenant(async scratch => {
          const files = await fetchCopy(scratch, tenant, source);
          attempt.hasCopied = true;
          try {
            if (isLogLost(attempt) && files.log.state().end.lsn < known.leastLsn)
              throw notRepaired(tenant.name, lacksLog);
            await this.#replace(attempt, scratch, source, files);
          } finally {
            await files.log.close();
          }
        });
      } catch (error) {
        if (this.#isClosed) return;
        const why = isObError(error, 'OBS_REPLICA_NOT_REPAIRED') ? error.details['why'] : messageOf(error);
        reasons.push(`${sourceName(source)}: ${String(why)}`);
      }
    }
    throw notRepaired(tenant.name, reasons.join('; ') || 'it has no other site and no archive');
  }

  async #replace(
    attempt: Attempt,
    scratch: ScratchTenant,
    source: CopySource,
    files: CreatedFiles,
  ): Promise<void> {
    const { host, registry, onRepaired } = this.#options;
    const { replica, damage } = attempt;
    const file = { ...replica.file, cold: undefined };
    const { tenant } = file;
    const approve = async (own: Parameters<typeof relationOf>[0] | null): Promise<Approval> => {
      const log = own && { end: own.end, relation: await relationOf(own, files.log) };
      const copy = { origin: source.origin, end: files.log.state().end, epoch: files.epoch };
      const verdict = (await this.#caseOf(attempt)).judge(copy, log);
      if (verdict.kind === 'refused') throw notRepaired(tenant.name, verdict.why);
      return verdict;
    };
    if (replica.userTenant?.leadership?.serves === true) {
      const { log } = replica.userTenant;
      const { beginLsn, end, proposalHistory: history } = log.state();
      await approve({ beginLsn, end, history, read: (from, bytesMax) => log.read(from, bytesMax) });
    }
    if (stateOf(replica) !== attempt.state)
      throw notRepaired(tenant.name, 'it was opened or dropped meanwhile');
    try {
      await registry.reopenAfter(file, async () => {
        const own = await openOwnLog(host, file);
        const verdict = await approve(own);
        if (own !== null && verdict.kind === 'database') await extendCopy(files.log, own);
        const kept = await installCopy(host, scratch, tenant, files, verdict);
        const detail = { cause: damage.code, from: sourceName(source), replaced: verdict.kind, kept };
        host.logger.warn({ tenant: tenant.name, ...detail }, 'replaced the damaged files of a replica');
        onRepaired(tenant.name, detail);
      });
    } finally {
      attempt.state = stateOf(replica) ?? attempt.state;
      if (!isStopped(replica)) attempt.coldEnd = null;
    }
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
