/**
 * The sys tenant on one server: its replica and, while that replica is leader, the root service and its
 * tables. The sys tenant is always primary and has no role changes. Its tables open before leadership is
 * announced and close after the loss of leadership is announced.
 */
import { isSurvivable } from '../base/errors.ts';
import { sleep } from '../platform/clock.ts';
import type { SecretBox } from '../rpc/secret-box.ts';
import { SysTables } from '../sys/sys-tables.ts';
import type { TenantEngine } from '../tenant/engine.ts';
import type { ReplicaHost } from './host.ts';
import type { Leadership, LeaderTerm } from './leader-term.ts';
import { leadRetryMs } from './limits.ts';
import { recoveryFromNow } from './put-off.ts';
import { type ReplicaBirth, type ReplicaIdentity, sysLogStream } from './storage/replica-log.ts';
import { TenantReplica } from './tenant-replica.ts';

/** The leader's work besides its tables. */
interface SysWork {
  stop(): Promise<void>;
}

/** One term of this server as the leader of the sys tenant, in which it runs the root service. */
export interface RootTerm {
  readonly engine: TenantEngine;
  readonly store: SysTables;
  /** The proposal of this term. */
  readonly epoch: number;
  /** Resolves when this server has opened its other replicas. Rejects if the term ends first. */
  readonly replicasOpened: () => Promise<void>;
  /** Whether work that can be put off should wait (`put-off.ts`). */
  readonly isRecovering: () => boolean;
}

export interface SysTenantOptions {
  readonly host: ReplicaHost;
  readonly tenant: ReplicaIdentity;
  readonly birth: ReplicaBirth;
  readonly box: SecretBox;
  /** Creates the first users of a new sys tenant. Does nothing if there are any. */
  readonly createUsers: (engine: TenantEngine) => Promise<void>;
  /** Resolves when this server has opened its other replicas. */
  readonly replicasOpened: Promise<void>;
  /** Whether this server has just read the cold records from the previous leader (`ColdTable.load`). */
  readonly continuesUptimePeriod?: () => boolean;
  /** Starts the root service. It is retried while the term lasts. */
  readonly work: (term: RootTerm) => Promise<SysWork>;
}

export class SysTenant {
  readonly replica: TenantReplica;

  private constructor(replica: TenantReplica) {
    this.replica = replica;
  }

  /** Recovers the replica. On a standalone server it is the leader when this resolves. */
  static async open(options: SysTenantOptions): Promise<SysTenant> {
    const { host, tenant, birth } = options;
    const lead = (replica: TenantReplica, term: LeaderTerm): Promise<SysLeadership> =>
      SysLeadership.begin(options, replica, term);
    return new SysTenant(await TenantReplica.open({ host, tenant, birth, stream: sysLogStream, lead }));
  }

  /** The tables while this server leads the sys tenant, and otherwise null. */
  get store(): SysTables | null {
    const { leadership } = this.replica;
    return leadership instanceof SysLeadership ? leadership.store : null;
  }

  close(): Promise<void> {
    return this.replica.close();
  }
}

class SysLeadership implements Leadership {
  readonly isOpening = true;
  readonly delayMs = 0;
  readonly serves = true;
  readonly closedBy = null;
  readonly outdated = null;
  readonly store: SysTables;
  readonly #options: SysTenantOptions;
  readonly #term: LeaderTerm;
  readonly #working: Promise<void>;
  #work: SysWork | null = null;

  private constructor(options: SysTenantOptions, replica: TenantReplica, term: LeaderTerm, store: SysTables) {
    this.#options = options;
    this.#term = term;
    this.store = store;
    this.#working = this.#begin(replica).catch(options.host.onFatal);
  }

  static async begin(
    options: SysTenantOptions,
    replica: TenantReplica,
    term: LeaderTerm,
  ): Promise<SysLeadership> {
    replica.apply.setDelay(0);
    await replica.promote(term);
    const { engine } = replica;
    await options.createUsers(engine);
    const holdsLease = (): boolean => !term.over && replica.log.holdsLease();
    const store = await SysTables.open(
      engine,
      options.box,
      options.host.clock,
      options.continuesUptimePeriod?.(),
      holdsLease,
    );
    return new SysLeadership(options, replica, term, store);
  }

  async #begin(replica: TenantReplica): Promise<void> {
    const { host, work } = this.#options;
    // That can take minutes, and the next term cannot begin before this one is closed.
    const replicasOpened = (): Promise<void> => this.#term.race(this.#options.replicasOpened);
    const epoch = replica.log.state().proposalId;
    const isRecovering = recoveryFromNow(host);
    while (!this.#term.over && this.#work === null) {
      try {
        this.#work = await work({
          engine: replica.engine,
          store: this.store,
          epoch,
          replicasOpened,
          isRecovering,
        });
      } catch (error) {
        if (!isSurvivable(error)) throw error;
        if (this.#term.over) return;
        host.logger.warn({ code: error.code, error: error.message }, 'restarting the root service');
        const pause = sleep(host.clock, leadRetryMs);
        await this.#term.race(pause).catch(() => undefined);
      }
    }
  }

  async close(): Promise<void> {
    await this.#working;
    await this.#work?.stop();
    await this.store.close();
  }
}
