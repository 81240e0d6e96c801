/**
 * The standby's side of the protection modes: polls the source on the pull's connection, copies the setting
 * and the tenant's group into the role row, and keeps the lease by which a failover certifies zero loss.
 *
 * Must never confirm a reply before it has replaced the lease and stored the setting.
 */
import { failureOf, isFatal, isObError } from '../../base/errors.ts';
import type { LogAccess } from '../../base/log-access.ts';
import { scnUnlimited } from '../../base/scalars.ts';
import { sleep, type Timer, within } from '../../platform/clock.ts';
import type { RoleDriver } from '../../role/driver.ts';
import { isSameGroup } from '../../role/group/membership.ts';
import { copyOfReply, type ProtectionLevel, protectionOf, settingOf } from '../../role/protection/record.ts';
import type { HeldLease } from '../../role/protection/verdict.ts';
import type { PeerConnection } from '../../standby/network/peer-connection.ts';
import type { TenantHost } from '../host.ts';
import { ageMs, type Moment, momentOf } from '../moment.ts';
import { protectionRenewMs } from '../limits.ts';
import {
  type ProtectionReply,
  type ProtectionRequest,
  protectionOp,
  protectionReply,
} from './protection-messages.ts';

export interface StandbyProtectionOptions {
  readonly host: Pick<TenantHost, 'clock' | 'onFatal'>;
  readonly log: Pick<LogAccess, 'state' | 'holdsLease'>;
  readonly role: () => Promise<RoleDriver>;
  readonly delayMs: () => number;
}

const leaveMs = 2_000;

/** Whether commits wait for this standby, and need not once the source has degraded. */
const mayDegrade = ({ mode, level, isChosen, lease, promise }: ProtectionReply): boolean =>
  isChosen &&
  mode === 'maximum-availability' &&
  (level !== 'resynchronization' || (lease ?? promise ?? null) !== null);

export class StandbyProtection {
  readonly #options: StandbyProtectionOptions;
  #connection: PeerConnection | null = null;
  #reply: ProtectionReply | null = null;
  /** Its age is that at the moment `#asked`. */
  #lease: HeldLease | null = null;
  #asked: Moment | null = null;
  #watch: Timer | null = null;
  /** Set by `leave`. It resolves when the source has done what it will do about that. */
  #leaving: PromiseWithResolvers<void> | null = null;

  constructor(options: StandbyProtectionOptions) {
    this.#options = options;
  }

  /** What the source reported last, while it is connected. */
  get report(): { readonly level: ProtectionLevel; readonly isChosen: boolean } | null {
    return this.#connection?.open === true ? this.#reply : null;
  }

  /** The site whose commits wait for this standby, or null. */
  get awaitedBy(): string | null {
    return this.report?.isChosen === true ? (this.#connection?.peer.site ?? null) : null;
  }

  /** Polls on the pull's new connection until it ends. */
  follow(connection: PeerConnection): void {
    this.#connection = connection;
    this.#poll(connection).catch(this.#options.host.onFatal);
  }

  /**
   * Tells the source that this standby is about to stop, and waits a moment until it has degraded, for which
   * it needs this site. If that fails, the source notices the silence instead.
   */
  async leave(): Promise<void> {
    const { clock, onFatal } = this.#options.host;
    this.#leaving = Promise.withResolvers();
    if (this.#connection?.open !== true || (this.#reply !== null && !mayDegrade(this.#reply))) return;
    // This extra poll makes the source answer the one that it holds.
    const request: ProtectionRequest = { taken: null, obstacle: null, isLeaving: true };
    failureOf(this.#connection.control(protectionOp, request)).catch(onFatal);
    await within(clock, leaveMs, this.#leaving.promise);
  }

  /** `knownEpoch` is the newest that the pull has heard of. */
  lease(knownEpoch: number): HeldLease | null {
    const { host, log } = this.#options;
    // Outside its own lease, another leader of this site may have given this one up.
    if (this.#lease === null || this.#asked === null || !log.holdsLease()) return null;
    if (knownEpoch > this.#lease.epoch) return null;
    // All of the log may have been confirmed, and a failover that is rolled back may cut some of it.
    this.#lease = { ...this.#lease, floorLsn: Math.max(this.#lease.floorLsn, log.state().end.lsn) };
    return { ...this.#lease, ageMs: this.#lease.ageMs + ageMs(host.clock, this.#asked) };
  }

  close(): void {
    this.#connection = null;
    this.#watch?.cancel();
  }

  async #poll(connection: PeerConnection): Promise<void> {
    const { host } = this.#options;
    const role = await this.#options.role();
    const isCurrent = (): boolean => connection.open && this.#connection === connection;
    let taken: ProtectionRequest['taken'] = null;
    while (isCurrent()) {
      try {
        const asked = momentOf(host.clock);
        const request: ProtectionRequest = {
          taken,
          obstacle: this.#obstacle(role),
          ...(this.#leaving && { isLeaving: true }),
        };
        // The source holds the poll until it has news. The subscription notices if the source is gone.
        const parsed = protectionReply.safeParse(
          await connection.control(protectionOp, request, Number.POSITIVE_INFINITY),
        );
        if (!isCurrent() || !parsed.success) return;
        const reply = parsed.data;
        this.#reply = reply;
        if (!mayDegrade(reply)) this.#leaving?.resolve();
        this.takeLease(
          reply.lease && { ...reply.lease, mode: reply.mode, epoch: reply.epoch, ageMs: 0 },
          asked,
        );
        await this.#copy(role, connection, reply);
        taken = { leader: reply.leader, serial: reply.serial, state: reply.state };
        // With a bounded RPO the next reply is far off, and this standby needs one to accept the promise.
        if (
          reply.mode === 'bounded-rpo' &&
          reply.promise?.version !== protectionOf(role.view().row).promise?.version
        ) {
          await sleep(host.clock, protectionRenewMs);
          taken = { ...taken, state: '' };
        }
      } catch (error) {
        if (!isObError(error) || isFatal(error)) throw error;
        if (isCurrent()) await sleep(host.clock, protectionRenewMs);
      }
    }
  }

  /** A standby that was cold gets its first lease from the root service, before it polls. */
  takeLease(lease: HeldLease | null, asked: Moment): void {
    this.#lease = lease;
    this.#asked = asked;
    this.#watch?.cancel();
    this.#watchPauses();
  }

  /** A standby that was suspended was away, as one that restarted was: it forgets its lease. */
  #watchPauses(): void {
    const { clock } = this.#options.host;
    const lease = this.#lease;
    if (lease === null) return;
    const began = momentOf(clock);
    this.#watch = clock.after(protectionRenewMs, () => {
      if (ageMs(clock, began) > protectionRenewMs + lease.ms / 2) this.#lease = null;
      this.#watchPauses();
    });
  }

  /** After a switchover to this site, commits wait for the site that is the source now. */
  async #copy(role: RoleDriver, { peer }: PeerConnection, reply: ProtectionReply): Promise<void> {
    const setting = settingOf({ ...reply, standby: { site: peer.site, tenant: peer.tenant } });
    const { end } = this.#options.log.state();
    const change = copyOfReply(role.view().row, setting, this.#lease, end.lsn, reply.promise);
    if (change !== null) await role.command({ kind: 'protection', change });
    const { group: told = null } = reply;
    if (!isSameGroup(role.view().row.group, told)) await role.command({ kind: 'membership', told });
  }

  #obstacle(role: RoleDriver): string | null {
    if (this.#options.delayMs() > 0) return 'it applies log with a delay';
    if (role.view().row.recoveryUntilScn !== scnUnlimited) return 'it stops at a recovery target';
    return null;
  }
}
