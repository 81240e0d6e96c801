/**
 * One user tenant on one server: its replica and, while that replica is leader, its leader-only services.
 * This is the registry's entry, through which the rest of the server reaches the tenant's components.
 */
import { ObError } from '../base/errors.ts';
import { tenantOpenMs } from '../base/limits.ts';
import type { Demand, Urgency } from '../base/urgency.ts';
import type { LogStream } from '../logstream/log-stream.ts';
import { isUnfinished } from '../role/row.ts';
import type { StoredTenant } from '../sys/sys-store.ts';
import type { TenantEngine } from '../tenant/engine.ts';
import { stillMsMax } from './cold/limits.ts';
import type { TenantHost } from './host.ts';
import { TenantLeader } from './leader/tenant-leader.ts';
import { startPhaseOf } from './lifecycle/start-phase.ts';
import { Wake } from './lifecycle/wake.ts';
import { ForkState } from './rejoin/fork-state.ts';
import type { ReplicaFile } from './storage/replica-file.ts';
import { type ReplicaBirth, userLogStream } from './storage/replica-log.ts';
import { leadsElsewhere, TenantReplica } from './tenant-replica.ts';

export class UserTenant {
  readonly record: StoredTenant;
  readonly replica: TenantReplica;
  /** Why it has not become cold although it is idle. The cooler keeps this current. */
  staysWarm: string | null = null;
  readonly #host: TenantHost;
  readonly #forkState: ForkState;
  /** Null for a replica that was created or reopened by a command, until it has to wake. */
  #wake: Wake | null = null;
  /** The replica was opened in the server's start phase, and its engine has not been asked for since. */
  #isPutOff = false;
  #closed = false;
  #usedAt: number;
  #usedEnd = -1;
  /** When a client last used it, or null until that visit has ended. */
  #visitedAt: number | null;
  #operations = 0;

  private constructor(host: TenantHost, record: StoredTenant, replica: TenantReplica, forkState: ForkState) {
    this.#host = host;
    this.#usedAt = host.clock.now();
    // A tenant that is new, or was warm before a restart, counts as just used.
    this.#visitedAt = this.#usedAt;
    this.#forkState = forkState;
    this.record = record;
    this.replica = replica;
  }

  /**
   * Recovers the replica; one that is alone leads when this resolves. `birth`: of a log that is made now.
   * Throws what the log, the engine and the store throw.
   */
  static async open(
    host: TenantHost,
    record: StoredTenant,
    birth?: ReplicaBirth & Pick<ReplicaFile, 'cold'>,
    urgency?: Urgency,
  ): Promise<UserTenant> {
    // A standalone server has no remote leader to report the delay.
    const delayMs = host.cluster === null ? await delayOf(host, record) : null;
    const forkState = new ForkState(host, record);
    const phase = startPhaseOf(host);
    const putsEngineOff = host.cluster !== null && birth?.late !== undefined && phase.ended !== null;
    const replica = await TenantReplica.open({
      host,
      tenant: record,
      stream: userLogStream,
      isArchived: true,
      urgency,
      putsEngineOff,
      ...(birth === undefined ? {} : { birth }),
      ...(delayMs === null ? {} : { delayMs }),
      lead: (led, term) => {
        const begin = (): Promise<TenantLeader> => {
          term.mustLast();
          return TenantLeader.begin({ host, record, replica: led, term, forkState });
        };
        return host.takeovers.run(begin, led.urgency);
      },
    });
    forkState.start();
    const userTenant = new UserTenant(host, record, replica, forkState);
    if (birth?.cold !== undefined) userTenant.#visitedAt = Number.NEGATIVE_INFINITY;
    userTenant.#isPutOff = putsEngineOff;
    if (putsEngineOff) phase.openLater(() => userTenant.#openLate()).catch(host.onFatal);
    return userTenant;
  }

  /** Other replicas wait for this, so it does not wait for an election. */
  async #openLate(): Promise<void> {
    const wake = this.#resumeEngine();
    await (wake?.stage === 'replaying' ? wake.ended : this.replica.engineAttempted());
  }

  /** Returns the wake that ends when the engine has applied the log, if one had to begin. */
  #resumeEngine(): Wake | undefined {
    if (!this.#isPutOff || this.#closed) return undefined;
    this.#isPutOff = false;
    this.replica.resumeEngine();
    const { outcome = null, failure } = this.#wake ?? {};
    // A wake whose election was late has ended too, and the replica may follow by now.
    if (outcome === null || outcome === 'leading' || failure !== undefined) return undefined;
    const wake = new Wake(this.#host, this.record.name, this.replica.urgency);
    this.follow(wake);
    return wake;
  }

  get log(): LogStream {
    return this.replica.log;
  }

  /** Throws OBS_TENANT_NOT_OPEN while the replica is being rebuilt. */
  get engine(): TenantEngine {
    return this.replica.engine;
  }

  /** Null where the replica does not lead, and while a leadership begins. */
  get leadership(): TenantLeader | null {
    const { leadership } = this.replica;
    return leadership instanceof TenantLeader ? leadership : null;
  }

  /** Throws OBS_TENANT_NOT_LEADER, with who leads; OBS_SERVER_TENANT_BUSY while the leadership begins. */
  lead(): TenantLeader {
    const { leadership } = this;
    if (leadership !== null) return leadership;
    const { name } = this.record;
    if (this.replica.leads)
      throw (
        this.replica.problem ?? new ObError('OBS_SERVER_TENANT_BUSY', { tenant: name }, this.#wake?.failure)
      );
    const { leader, noRoom } = this.log.state();
    const error = leadsElsewhere(this.#host, name, leader);
    const cause = this.replica.problem?.message ?? noRoom ?? this.#wake?.failure?.message ?? null;
    if (leader !== null || cause === null) throw error;
    throw new ObError(error.code, { ...error.details, cause });
  }

  /** It has no leader that serves other sites yet, and may only be waiting for its turn. */
  get isWaking(): boolean {
    const wake = this.#wake;
    const isEarly = wake?.stage === 'electing' || (this.replica.leads && this.leadership === null);
    return this.log.isDormant || (isEarly && wake?.isUnderWay === true);
  }

  /** The latest wake, which may be over. */
  get wake(): Wake | null {
    return this.#wake;
  }

  /**
   * The time without demand, sessions, operations or new log. Read it regularly, because the last three are
   * sampled.
   */
  get idleMs(): number {
    const now = this.#host.clock.now();
    const { maxLsn } = this.log.state();
    const hasSessions = this.replica.hasEngine && this.engine.state().sessions > 0;
    if (hasSessions || this.#operations > 0 || maxLsn !== this.#usedEnd) this.#usedAt = now;
    this.#usedEnd = maxLsn;
    if (now - this.#usedAt >= stillMsMax) this.#visitedAt ??= this.#usedAt;
    return now - this.#usedAt;
  }

  /** As `idleMs`, but operations and jobs do not count. Infinite if no client has come since it woke. */
  get unvisitedMs(): number {
    return this.#host.clock.now() - (this.#visitedAt ?? this.#usedAt);
  }

  /** A client logs in. Its visit lasts until the tenant is idle again. */
  noteVisit(): void {
    this.#usedAt = this.#host.clock.now();
    this.#visitedAt = null;
  }

  /** Keeps the tenant warm until the returned function is called. */
  beginOperation(): () => void {
    this.#operations += 1;
    return () => {
      this.#operations -= 1;
    };
  }

  /** Its standby is about to close. If a request interrupts the cooling, the standby must wake again. */
  noteCooling(): void {
    this.follow(new Wake(this.#host, this.record.name, this.replica.urgency));
  }

  /** Raises the tenant's rank in every queue, and keeps it warm. */
  want(demand: Demand = 'client'): void {
    this.#usedAt = this.#host.clock.now();
    this.#wake?.want(demand);
    this.log.want(demand);
  }

  /** Takes over the wake for which the replica was opened. */
  follow(wake: Wake): void {
    this.#wake?.end(this.replica.leads ? 'leading' : 'following');
    this.#wake = wake;
    wake.follow(this.replica);
  }

  /**
   * Wants the tenant, and waits for the end of its wake: a request would otherwise be refused, or be checked
   * against the users of the last checkpoint.
   */
  async whenAwake(demand: Demand = 'client'): Promise<void> {
    this.#resumeEngine();
    const last = this.#wake;
    if (last?.isSpentFor(this.replica) ?? this.log.isDormant) {
      const wake = new Wake(this.#host, this.record.name, this.replica.urgency);
      if (last?.failure !== undefined) Object.assign(wake, { wasCold: last.wasCold, logins: last.logins });
      this.follow(wake);
    }
    this.want(demand);
    await this.#wake?.wait();
  }

  /** Waits for a leader term that is starting here. If there is none, it throws the same errors as `lead`. */
  async whenLed(): Promise<TenantLeader> {
    await this.replica.waits.until(tenantOpenMs, () => this.leadership !== null);
    return this.lead();
  }

  get role(): TenantLeader['role'] {
    return this.lead().role;
  }

  get pull(): TenantLeader['pull'] {
    return this.lead().pull;
  }

  get archive(): TenantLeader['archive'] {
    return this.lead().archive;
  }

  get local(): TenantLeader['local'] {
    return this.lead().local;
  }

  /** Stops everything of this tenant, in reverse order of opening. The role row says what to resume. */
  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#host.forgetFollowers(this.record.incarnation);
    await this.#forkState.close();
    await this.replica.close();
  }
}

async function delayOf(host: TenantHost, record: StoredTenant): Promise<number> {
  const { role, group } = await host.store.role(record.id);
  if (role === 'PRIMARY') return 0;
  // A member of a group applies nothing until its leadership has set the limit.
  if (group !== undefined) return Number.POSITIVE_INFINITY;
  return (await host.store.startState(record.id)).restoreSource?.delayMs ?? 0;
}

/** Throws why it does not open, and OBS_TENANT_NOT_LEADER when it is led elsewhere. */
export async function untilWritable({ clock }: TenantHost, userTenant: UserTenant): Promise<void> {
  const deadline = clock.now() + tenantOpenMs;
  for (;;) {
    const { leadership } = userTenant;
    if (leadership === null && !userTenant.replica.leads) userTenant.lead();
    if (leadership !== null) {
      const { local, role } = leadership;
      const { row, running } = role.view();
      if (local.writable && row.role === 'PRIMARY') return;
      // An opening that failed stays where it stopped: running it again tells why.
      if (running === null && isUnfinished(row)) await role.command({ kind: 'resume' });
    }
    if (clock.now() > deadline) {
      const refused = leadership?.role.view().writesRefused ?? userTenant.replica.problem;
      throw refused ?? new ObError('OBS_SERVER_TENANT_BUSY', { tenant: userTenant.record.name });
    }
    await userTenant.replica.waits.next();
  }
}
