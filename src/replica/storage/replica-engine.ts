/**
 * The engine of one replica, and the loop that applies the local log to it. The engine opens as a follower,
 * and only once the log has reached the database file's checkpoint.
 *
 * Must never apply, promote or checkpoint an engine that holds log which a flashback has removed.
 */
import { isObError, isSurvivable, ObError } from '../../base/errors.ts';
import { type Lsn, lsn, sysTenantId } from '../../base/scalars.ts';
import { FollowerApply } from '../../standby/follower-apply.ts';
import type { TenantEngine } from '../../tenant/engine.ts';
import { openTenantEngine } from '../../tenant/main/sqlite-engine.ts';
import type { LeaderTerm } from '../leader-term.ts';
import { ReplayTap } from './replay-tap.ts';
import { tenantPaths } from './tenant-paths.ts';
import type { ReplicaOptions, TenantReplica } from '../tenant-replica.ts';

/** Corruption needs a rebuild, a temporarily unavailable file a retry, and any other failure a new engine. */
export type EngineFailure = 'corrupt' | 'in use' | 'other';

interface EngineListener {
  onFailed(error: unknown): void;
  onDamage(error: ObError): void;
}

export class ReplicaEngine {
  readonly apply: FollowerApply;
  readonly tap: ReplayTap;
  current: TenantEngine | null = null;
  /** The last failure to apply log or to lead. Closing or promoting the engine clears it. */
  failure: EngineFailure | null = null;
  readonly #replica: TenantReplica;
  readonly #host: ReplicaOptions['host'];
  readonly #listener: EngineListener;
  /** The engine cannot open until the committed log reaches this LSN. */
  #opensFrom: Lsn | null = null;
  #truncatedAt: Lsn | null = null;

  constructor(replica: TenantReplica, { host, tenant, delayMs }: ReplicaOptions, listener: EngineListener) {
    this.#replica = replica;
    this.#host = host;
    this.#listener = listener;
    this.tap = new ReplayTap(replica, host.clock);
    this.apply = new FollowerApply({
      log: {
        state: () => replica.log.state(),
        read: (from, bytesMax) => replica.log.read(from, bytesMax),
        readRecent: (from, bytesMax) => replica.log.readRecent(from, bytesMax),
        onCommitted: listener => replica.log.onCommitted(listener),
        onStateChanged: listener => replica.log.onStateChanged(listener),
        closedScn: () => replica.log.closedScn(),
        hold: (name, from) => replica.log.hold(name, from),
      },
      apply: chunk => this.tap.apply(chunk),
      applied: () => {
        const { appliedLsn, readableScn } = replica.engine.state();
        return { lsn: appliedLsn, scn: readableScn };
      },
      delayMs: delayMs ?? (host.cluster === null ? 0 : Number.POSITIVE_INFINITY),
      completeScn: member => host.groups().progress.completeScn(member),
      clock: host.clock,
      logger: host.logger.child({ tenant: tenant.name }),
      onFailed: error => this.fail(error),
      onFatal: host.onFatal,
    });
  }

  /** True if a flashback removed log that the engine had applied, so it must be reopened from its file. */
  get isTruncated(): boolean {
    return this.#truncatedAt !== null;
  }

  /** The file may have pages as new as the checkpoint, so it is inconsistent until replay reaches that. */
  get mayOpen(): boolean {
    const { log } = this.#replica;
    const { isImpaired, end } = log.state();
    return !isImpaired && end.lsn >= Math.max(log.kept().checkpointLsn, this.#opensFrom ?? 0);
  }

  /** Returns whether the engine had applied any of the removed log. */
  noteTruncation(to: Lsn): boolean {
    this.apply.limit.forget();
    // The loop must ask again for the log that it still holds back.
    if (this.apply.isLimited) queueMicrotask(() => this.apply.hurry());
    if (this.current === null || this.apply.reached <= to) return false;
    this.#truncatedAt = lsn(Math.min(to, this.#truncatedAt ?? to));
    void this.apply.stop();
    return true;
  }

  noteRebuild(): void {
    this.failure = null;
    this.#truncatedAt = null;
    this.#opensFrom = null;
  }

  fail(error: unknown): void {
    if (isObError(error) && error.kind === 'corrupt') this.failure = 'corrupt';
    else if (isObError(error, 'OBS_SERVER_EXHAUSTED')) this.failure = 'in use';
    else this.failure = isObError(error, 'OBS_TENANT_FILE_IN_USE') ? 'in use' : 'other';
    this.#listener.onFailed(error);
  }

  startApply(): void {
    if (this.isTruncated) return;
    this.apply.start();
    this.tap.isOpen = true;
  }

  async promote(term: LeaderTerm): Promise<void> {
    term.mustLast();
    const { engine } = this.#replica;
    // The check takes as long as the database is large, and a stop of the server ends the term.
    const verification = engine.whenVerified?.();
    if (verification !== undefined) await term.race(verification);
    await this.apply.stop();
    await this.tap.end();
    try {
      term.mustLast();
      this.#refuseTruncated();
      await engine.promote(verification !== undefined).catch((error: unknown) => {
        this.fail(error);
        throw error;
      });
      // A flashback has removed whatever could not be applied.
      this.failure = null;
    } catch (error) {
      this.startApply();
      throw error;
    }
  }

  /** Leaves the engine closed if the log is not long enough yet. */
  async open(): Promise<void> {
    if (!this.mayOpen) return;
    const host = this.#host;
    const replica = this.#replica;
    const { log, tenant } = replica;
    try {
      this.current = await openTenantEngine({
        pool: host.pool,
        // Every role change and command needs the sys tenant, so it never waits.
        budget: tenant.id === sysTenantId ? undefined : host.pool.budget,
        space: host.space,
        directory: tenantPaths(host.dataDirectory, tenant.id).directory,
        tenant: tenant.name,
        incarnation: tenant.incarnation,
        log,
        mode: 'follower',
        // Log that is replayed into the file can never be truncated, so later log goes to the WAL.
        replayTo: log.kept().checkpointLsn,
        pageBytes: tenant.pageBytes,
        limits: host.settings.engine,
        clock: host.clock,
        logger: host.logger,
        onFatal: host.onFatal,
        onDamage: error => this.#listener.onDamage(error),
        onLost: () => this.tap.endWatch(),
        beforeSuspend: host.beforeSuspend,
        notLeading: () => replica.notLeading(),
        replyHold: () => replica.replyHold,
        beforeCopy: async to => {
          this.#refuseTruncated();
          await log.forbidCutsBelow(to);
        },
        onCheckpoint: position => {
          if (this.isTruncated) return;
          log
            .advanceBase(position.lsn)
            .then(() => replica.recycler.review())
            .catch((error: unknown) => {
              // A log that is closing no longer recycles.
              if (!isSurvivable(error)) host.onFatal(error);
            });
        },
      });
    } catch (error) {
      if (!isObError(error, 'OBS_TENANT_LOG_SHORT')) throw error;
      const checkpoint = lsn(Number(error.details['checkpoint']));
      const stored = Math.min(log.state().maxLsn, this.#truncatedAt ?? checkpoint);
      if (host.cluster === null || checkpoint > stored) throw error;
      // The log is on disk, and the other members will confirm that it is committed.
      this.#opensFrom = checkpoint;
      return;
    }
    this.#opensFrom = null;
    const end = this.#truncatedAt;
    const { checkpointLsn: checkpoint } = this.current.state();
    // The previous engine may have finished a checkpoint after the flashback.
    if (end !== null && checkpoint > end) {
      await this.close();
      throw new ObError('OBS_TENANT_LOG_SHORT', { tenant: tenant.name, end, checkpoint });
    }
    this.#truncatedAt = null;
    this.startApply();
  }

  async close(): Promise<void> {
    this.current?.beginClose?.();
    await this.apply.stop();
    await this.tap.end();
    await this.current?.close();
    this.current = null;
    this.#host.engineClosed(this.#replica.tenant.name);
    this.failure = null;
  }

  #refuseTruncated(): void {
    if (this.isTruncated) throw this.#replica.notOpen('being reopened');
  }
}
