/**
 * Driver of `role/protection/primary-core.ts` for one leadership: queues the replies that wait for the
 * standby, answers the standbys' polls, and stores the core's transitions. In maximum performance it runs no
 * timer, and the commit path only reads `isOpen`. The queue is bounded by the engine's sessions, each of
 * which waits for one reply.
 */
import { isSurvivable, ObError } from '../../base/errors.ts';
import { followersMax } from '../../base/limits.ts';
import type { LogAccess } from '../../base/log-access.ts';
import type { Lsn, MonoMs } from '../../base/scalars.ts';
import type { Timer } from '../../platform/clock.ts';
import type { RoleDriver } from '../../role/driver.ts';
import { definitionOf, isSameGroup } from '../../role/group/membership.ts';
import { standbyWaitSlackMs } from '../../role/limits.ts';
import { type ColdStandby, type Position, PrimaryCore } from '../../role/protection/primary-core.ts';
import {
  isSameStandby,
  isSynchronous,
  type ProtectionLevel,
  type ProtectionRecord,
  settingOf,
  type StandbyId,
  wantsStandby,
} from '../../role/protection/record.ts';
import { holdsWrites, type RoleRow } from '../../role/row.ts';
import type { ReplyHold, ReplyWaiter } from '../../tenant/main/commit-pipeline.ts';
import type { TenantHost } from '../host.ts';
import { protectionIdlePollMs, protectionPollMs, protectionRenewMs, protectionTickMs } from '../limits.ts';
import { type ProtectionReply, type ProtectionRequest, protectionRequest } from './protection-messages.ts';

export interface PrimaryProtectionOptions {
  readonly host: Pick<TenantHost, 'clock' | 'random' | 'onFatal' | 'siteLease'>;
  readonly log: Pick<LogAccess, 'state' | 'holdsLease'>;
  readonly role: RoleDriver;
  readonly coldStandby?: ColdStandby | undefined;
}

/** A standby's request that has not been answered yet. */
export interface OpenPoll {
  readonly standby: StandbyId;
  readonly request: ProtectionRequest;
  readonly since: MonoMs;
  readonly answer: () => void;
}

interface Held extends Position {
  readonly since: MonoMs;
  readonly waiter: ReplyWaiter;
}

export class PrimaryProtection implements ReplyHold {
  isOpen: boolean;
  readonly #options: PrimaryProtectionOptions;
  readonly #polls = new Map<string, OpenPoll>();
  #row: RoleRow;
  #core: PrimaryCore;
  /** Identifies the core in replies, because each core has its own serial numbers. */
  #leader: string;
  #held: Held[] = [];
  #tick: (Timer & { readonly ms: number }) | null = null;
  #slowdown: Timer | null = null;
  #groupChanges = 0;
  #isStoring = false;
  #isWaiving = false;
  #closed = false;
  readonly #unwatch: (() => void) | undefined;

  constructor(options: PrimaryProtectionOptions) {
    const { host, log, role } = options;
    this.#options = options;
    this.#row = role.view().row;
    this.#core = new PrimaryCore(this.#row, log.state().end, host.clock.now());
    if (options.coldStandby !== undefined) this.#core.woke(options.coldStandby, host.clock.now());
    this.#leader = host.random.uuid();
    this.isOpen = this.#core.isOpen;
    this.#unwatch = host.siteLease.watch(() => this.#advance());
  }

  get row(): RoleRow {
    return this.#row;
  }

  get level(): ProtectionLevel {
    return this.#core.level;
  }

  get isLeaseSettled(): boolean {
    return this.#core.isLeaseSettled;
  }

  get polls(): readonly OpenPoll[] {
    return [...this.#polls.values()];
  }

  /** How long the oldest waiting reply has waited. */
  get waitedMs(): number {
    const [oldest] = this.#held;
    return oldest === undefined ? 0 : this.#options.host.clock.now() - oldest.since;
  }

  /** Whether the standby of that poll has taken the present state. */
  isUpToDate({ standby, request }: OpenPoll): boolean {
    return request.taken?.state === this.#stateFor(standby);
  }

  observe(row: RoleRow): void {
    const { host, log } = this.#options;
    const isNewEpoch = row.opening?.epoch !== this.#row.opening?.epoch;
    if (!isSameGroup(row.group, this.#row.group)) this.#groupChanges += 1;
    this.#row = row;
    if (isNewEpoch || row.fenced !== null) this.#refuseAll();
    if (isNewEpoch) {
      this.#core = new PrimaryCore(row, log.state().end, host.clock.now());
      this.#leader = host.random.uuid();
    } else this.#core.observe(row, log.state().end, host.clock.now());
    this.isOpen = this.#core.isOpen;
    this.#advance();
  }

  hold(lsn: Lsn, waiter: ReplyWaiter): void {
    const { host, log } = this.#options;
    const held = { lsn, scn: log.state().end.scn, since: host.clock.now(), waiter };
    if (this.#core.release(held, 0)) waiter.release();
    else if (this.#closed) waiter.release(this.#leaderLost());
    else if (waiter.skipsStandby?.(this.#core.record.provisionalReads === true)) waiter.release();
    else {
      this.#held.push(held);
      if (this.#held.length > 1) return;
      this.#release();
      this.#scheduleTick();
    }
  }

  acked(standby: StandbyId, position: Position): void {
    if (this.#closed || (this.isOpen && !wantsStandby(this.#core.record))) return;
    this.#core.acked(standby, position, this.#options.host.clock.now());
    this.#release();
  }

  closedAt(standby: StandbyId, position: Position): void {
    if (this.#closed) return;
    this.#core.closedAt(standby, position);
    this.#release();
  }

  /** Resolves when there is news for the standby, or its lease is due. Throws OBS_PEER_BAD_REQUEST. */
  poll(standby: StandbyId, body: unknown): Promise<ProtectionReply> {
    const parsed = protectionRequest.safeParse(body);
    if (!parsed.success) throw new ObError('OBS_PEER_BAD_REQUEST', { what: 'malformed protection poll' });
    if (this.#closed) throw new ObError('OBS_ROLE_STOPPED', { tenant: this.#row.tenant });
    const request = parsed.data;
    const { host, log } = this.#options;
    this.#core.polled(standby, request.isLeaving === true);
    if (request.taken?.leader === this.#leader) this.#core.confirmed(standby, request.taken.serial);
    if (request.taken !== null && request.obstacle === null)
      this.#storeTransition(core => core.arming(standby, log.state().end));
    const key = `${standby.site}/${standby.tenant}`;
    this.#polls.get(key)?.answer();
    if (this.#polls.size >= followersMax) this.polls[0]?.answer();
    return new Promise(resolve => {
      const answer = (): void => {
        timer.cancel();
        this.#polls.delete(key);
        resolve(this.#reply(standby, request));
      };
      const timer = host.clock.after(this.#pollMs(standby, request), answer);
      this.#polls.set(key, { standby, request, since: host.clock.now(), answer });
      this.#advance();
    });
  }

  /** The engine keeps consulting a closed hold, which refuses what the standby has not confirmed. */
  close(): void {
    this.#closed = true;
    this.#unwatch?.();
    this.#tick?.cancel();
    this.#slowdown?.cancel();
    this.#refuseAll();
    for (const { answer } of this.polls) answer();
  }

  #pollMs(standby: StandbyId, { obstacle }: ProtectionRequest): number {
    const { record } = this.#core;
    if (isSynchronous(record.mode)) return Math.min(protectionRenewMs, this.#core.graceMs / 8);
    if (record.pending && obstacle === null && isSameStandby(standby, record.standby))
      return protectionRenewMs;
    return wantsStandby(record) ? protectionPollMs : protectionIdlePollMs;
  }

  #advance(): void {
    if (this.#closed) return;
    const { host, log } = this.#options;
    this.#core.terms = host.siteLease.terms;
    this.#release();
    this.#storeTransition(core =>
      core.plan(log.state().end, this.waitedMs, host.clock.now(), host.clock.wall()),
    );
    this.#waivePromise();
    for (const poll of this.polls) if (!this.isUpToDate(poll)) poll.answer();
    this.#scheduleTick();
  }

  #scheduleTick(): void {
    const ms = this.#tickMs();
    if (ms >= (this.#tick?.ms ?? Number.POSITIVE_INFINITY)) return;
    this.#tick?.cancel();
    const timer = this.#options.host.clock.after(ms, () => {
      this.#tick = null;
      this.#advance();
    });
    this.#tick = { ms, cancel: () => timer.cancel() };
  }

  /**
   * When its mode is in force and no reply is waiting, a primary only watches for an unreachable standby in
   * maximum availability.
   */
  #tickMs(): number {
    if (this.#held.length > 0) {
      const leftMs = this.#core.stallLeftMs(this.waitedMs, this.#options.host.clock.now());
      return leftMs > 0 ? Math.min(protectionTickMs, Math.ceil(leftMs)) : protectionTickMs;
    }
    const { mode, lease } = this.#core.record;
    if (!holdsWrites(this.#row)) return Number.POSITIVE_INFINITY;
    if (!this.#core.isPromiseSettled) return protectionTickMs;
    if (lease === null && !isSynchronous(mode)) return Number.POSITIVE_INFINITY;
    if (this.level !== mode || !this.#core.isLeaseSettled) return protectionTickMs;
    return mode === 'maximum-availability' ? this.#core.graceMs / 5 : Number.POSITIVE_INFINITY;
  }

  #release(): void {
    const { clock } = this.#options.host;
    const now = clock.now();
    const { standby, mode } = this.#core.record;
    const waitMs = 2 * this.#core.graceMs + standbyWaitSlackMs;
    for (let next = this.#held[0]; next !== undefined; next = this.#held[0]) {
      const isReleased = this.#core.release(next, now - next.since);
      if (!isReleased && now - next.since < waitMs) {
        const leftMs = this.#core.delayMs(next) - (now - next.since);
        if (Number.isFinite(leftMs))
          this.#slowdown ??= clock.after(Math.ceil(leftMs), () => {
            this.#slowdown = null;
            this.#release();
          });
        return;
      }
      this.#held.shift();
      if (isReleased) next.waiter.release();
      else {
        const details = { tenant: this.#row.tenant, mode, site: standby?.site, waitMs };
        next.waiter.release(new ObError('OBS_PROTECTION_STANDBY_TIMEOUT', details));
      }
    }
  }

  #storeTransition(plan: (core: PrimaryCore) => ProtectionRecord | null): void {
    const { host, role } = this.#options;
    if (this.#isStoring || !holdsWrites(this.#row)) return;
    const core = this.#core;
    const record = plan(core);
    if (record === null) return;
    this.#isStoring = true;
    // This is deferred, because the caller may be the role driver's own notification.
    Promise.resolve()
      .then(() => role.command({ kind: 'protection', change: { kind: 'transition', record } }))
      .then(
        () => {
          this.#isStoring = false;
          core.stored(record);
          this.#advance();
        },
        (error: unknown) => {
          // The next tick plans again.
          this.#isStoring = false;
          if (!isSurvivable(error)) host.onFatal(error);
        },
      );
  }

  #waivePromise(): void {
    const { siteLease, onFatal } = this.#options.host;
    const core = this.#core;
    const promise = this.#isWaiving || !holdsWrites(this.#row) ? null : core.dueWaiver();
    if (promise === null) return;
    this.#isWaiving = true;
    siteLease
      .waive({ incarnation: this.#row.incarnation, epoch: promise.epoch, version: promise.version })
      .then(
        () => {
          this.#isWaiving = false;
          core.waived(promise);
          this.#advance();
        },
        (error: unknown) => {
          // The next tick asks again.
          this.#isWaiving = false;
          if (!isSurvivable(error)) onFatal(error);
        },
      );
  }

  #reply(standby: StandbyId, { obstacle }: ProtectionRequest): ProtectionReply {
    const { host, log } = this.#options;
    const { standby: chosen, ...setting } = settingOf(this.#core.record);
    const mayGrant = !this.#closed && log.holdsLease() && obstacle === null;
    return {
      ...this.#core.reply(standby, mayGrant, host.clock.now()),
      leader: this.#leader,
      state: this.#stateFor(standby),
      ...setting,
      level: this.level,
      epoch: this.#row.epoch,
      ...(this.#row.group && { group: definitionOf(this.#row.group) }),
      isChosen:
        holdsWrites(this.#row) && setting.mode !== 'maximum-performance' && isSameStandby(standby, chosen),
    };
  }

  #stateFor(standby: StandbyId): string {
    return `${this.#leader} ${this.#core.record.version} ${this.level} ${this.#core.grantsTo(standby)} ${this.#groupChanges}`;
  }

  #refuseAll(): void {
    for (const { waiter } of this.#held.splice(0)) waiter.release(this.#leaderLost());
  }

  #leaderLost(): ObError {
    return new ObError('OBS_TENANT_OUTCOME_UNKNOWN', { tenant: this.#row.tenant });
  }
}
