/**
 * Recovers a replica from failures and damage: retries, reopens the engine, or transfers leadership and
 * rebuilds the replica from the new leader. The asynchronous methods are steps of the replica's serial queue.
 */
import type { ReplicaFailure } from '../../api/tenant-types.ts';
import { isSurvivable, type ObError } from '../../base/errors.ts';
import type { NodeId } from '../../base/scalars.ts';
import type { RebuildNeed } from '../../logstream/log-stream-options.ts';
import { sleep } from '../../platform/clock.ts';
import type { ReplicaHost } from '../host.ts';
import type { LeaderTerm } from '../leader-term.ts';
import { leadRetryHopelessMs, leadRetryMs, rebuildRetryMs } from '../limits.ts';
import { damageInfo } from './page-damage.ts';
import { rebuildFrom } from './rebuild.ts';
import type { ReplicaEngine } from './replica-engine.ts';
import type { ReplicaOptions, TenantReplica } from '../tenant-replica.ts';

/** A damaged replica ranks behind a stopped server with a full disk, which can still serve. */
const damagedPriority = 2_000;

export class ReplicaRecovery {
  rebuildNeed: RebuildNeed | null = null;
  problem: ObError | null = null;
  /** A page has failed its checksum. Only a rebuild clears this. */
  damagedPage: ObError | null = null;
  damagesFound = 0;
  readonly #replica: TenantReplica;
  readonly #engine: ReplicaEngine;
  readonly #host: ReplicaHost;
  readonly #closing = Promise.withResolvers<void>();
  #closed = false;
  #priority: number;
  #effectivePriority: number | undefined;

  constructor(replica: TenantReplica, engine: ReplicaEngine, { host, birth }: ReplicaOptions) {
    this.#replica = replica;
    this.#engine = engine;
    this.#host = host;
    this.#priority = birth?.priority ?? 0;
  }

  get hasPeers(): boolean {
    return this.#host.cluster !== null && this.#replica.otherMembers.length > 0;
  }

  get damageInfo(): ReplicaFailure | null {
    if (this.damagedPage === null) return null;
    const { log, tenant } = this.#replica;
    const asPrimary = this.#engine.current?.leads === true ? 'primary' : 'closed';
    const alone = log.state().accessMode === 'APPEND' ? asPrimary : 'standby';
    return damageInfo(tenant.name, this.damagedPage, this.hasPeers ? 'replicated' : alone);
  }

  setPriority(priority: number): void {
    this.#priority = priority;
    const effective = priority + (this.damagedPage === null ? 0 : damagedPriority);
    // Any input wakes a dormant log.
    if (effective !== this.#effectivePriority) this.#replica.log.setPriority(effective);
    this.#effectivePriority = effective;
  }

  noteDamage(error: ObError): void {
    if (error.code === 'OBS_TENANT_PAGE_DAMAGED') {
      if (this.damagedPage !== null) return;
      this.damagedPage = error;
      this.damagesFound += 1;
      this.setPriority(this.#priority);
    }
    this.#logError(error, 'replica database is damaged');
    this.#engine.fail(error);
  }

  /** Ends the current pause or rebuild. */
  close(): void {
    this.#closed = true;
    this.#closing.resolve();
  }

  async afterFailedOpen(error: ObError): Promise<void> {
    if (error.code === 'OBS_TENANT_PAGE_DAMAGED') this.noteDamage(error);
    if (this.problem?.code !== error.code) this.#logError(error, 'replica engine failed to open');
    this.problem = error;
    if (this.hasPeers && error.kind === 'corrupt') await this.requestRebuild();
    else await this.#pause(leadRetryHopelessMs);
  }

  /** The replica tries again while its term lasts, because the sys tenant may just have had no leader. */
  async afterFailedStepUp(error: ObError, term: LeaderTerm): Promise<void> {
    const { logger, cluster } = this.#host;
    const { name: tenant } = this.#replica.tenant;
    const isTransient = ['unavailable', 'not-leader', 'unknown'].includes(error.kind);
    this.problem = error;
    if (isTransient) logger.info({ tenant, code: error.code }, 'replica is leader but cannot serve yet');
    else this.#logError(error, 'replica is leader but cannot serve');
    if (error.kind === 'corrupt' && cluster !== null) await this.#transferLeadership();
    await this.#pause(isTransient ? leadRetryMs : leadRetryHopelessMs, term);
    if (this.#engine.failure === 'other') await this.#engine.close();
  }

  /** Retries a failed apply, reopens the engine, or has a corrupt replica rebuilt. */
  async afterFailedApply(term: LeaderTerm | null): Promise<void> {
    const engine = this.#engine;
    if (engine.failure === 'corrupt') {
      if (this.hasPeers) await this.requestRebuild();
      // The only replica keeps serving what it has, which is a prefix of the history.
      else engine.failure = null;
      return;
    }
    await this.#pause(leadRetryHopelessMs, term);
    // A promotion during the pause has cleared the failure.
    if (engine.failure === 'other') await engine.close();
    else if (engine.failure !== null) engine.startApply();
    engine.failure = null;
    this.problem = null;
  }

  /** A rebuild copies the leader, so this replica first gives up its own leadership. */
  async requestRebuild(): Promise<void> {
    await this.#transferLeadership();
    const { leader, end } = this.#replica.log.state();
    if (!this.#replica.leads && leader !== null && leader !== this.#host.self)
      this.rebuildNeed = { peer: leader, base: end };
    else await this.#pause(leadRetryMs);
  }

  /** Replaces the log and the database with a copy of another replica's. */
  async rebuild(need: RebuildNeed): Promise<void> {
    const { logger } = this.#host;
    const { log, tenant } = this.#replica;
    const context = { tenant: tenant.name, from: need.peer };
    try {
      await this.#engine.close();
      await rebuildFrom(this.#host, tenant, log, need, {
        closing: this.#closing.promise,
        keepsVoting: this.damagedPage !== null,
      });
      this.rebuildNeed = null;
      this.damagedPage = null;
      this.#engine.noteRebuild();
      this.setPriority(this.#priority);
      logger.info(context, 'replica rebuilt');
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      if (this.#closed) return;
      // The log repeats its request only while there is a leader, and an election may need this replica's
      // vote. So a rebuild that has begun goes on with any member.
      if (!log.isBeingRebuilt) this.rebuildNeed = null;
      else if (this.rebuildNeed === need) this.rebuildNeed = { ...need, peer: this.#nextSource(need.peer) };
      this.problem = error;
      logger.warn({ ...context, ...error.toJSON() }, 'replica rebuild failed; retrying');
      await this.#pause(error.code === 'OBS_REPLICA_COPY_NO_ROOM' ? leadRetryHopelessMs : rebuildRetryMs);
    }
  }

  #nextSource(failed: NodeId): NodeId {
    const { log, otherMembers } = this.#replica;
    const { leader } = log.state();
    if (leader !== null && leader !== this.#host.self && leader !== failed) return leader;
    return otherMembers[(otherMembers.indexOf(failed) + 1) % otherMembers.length] ?? failed;
  }

  /** Starts with the next member, so that two damaged replicas do not pass leadership back and forth. */
  async #transferLeadership(): Promise<void> {
    const { self } = this.#host;
    const { log } = this.#replica;
    const { members } = log.state().config;
    const next = members.indexOf(self) + 1;
    for (const member of [...members.slice(next), ...members.slice(0, next)]) {
      if (member === self || !this.#replica.leads) continue;
      try {
        return await log.transfer(member);
      } catch (error) {
        if (!isSurvivable(error)) throw error;
      }
    }
  }

  /** The pause ends early when the term ends or the replica closes. Waiters learn of the failure first. */
  async #pause(ms: number, term: LeaderTerm | null = null): Promise<void> {
    this.#replica.waits.changed();
    const wait = Promise.race([sleep(this.#host.clock, ms), this.#closing.promise]);
    await (term === null ? wait : term.race(wait).catch(() => undefined));
  }

  #logError(error: ObError, message: string): void {
    this.#host.logger.error({ tenant: this.#replica.tenant.name, ...error.toJSON() }, message);
  }
}
