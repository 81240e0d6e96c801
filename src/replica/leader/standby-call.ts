/**
 * Calls a tenant's standbys that are not connected: once after a takeover, and then while the log grows. A
 * standby whose source was dormant may wait behind thousands of others for its next login, or pause between
 * two. Any request from the source ends both waits.
 */
import { isSurvivable } from '../../base/errors.ts';
import type { LogStream } from '../../logstream/log-stream.ts';
import type { Timer } from '../../platform/clock.ts';
import { standbyCallMs } from '../../standby/limits.ts';
import type { FollowerView } from '../../standby/network/peer-tenant.ts';
import type { TenantHost } from '../host.ts';
import type { RolePeers } from './role-peers.ts';

export interface StandbyCallOptions {
  readonly host: Pick<TenantHost, 'clock' | 'onFatal'>;
  readonly log: Pick<LogStream, 'onCommitted'>;
  readonly peers: Pick<RolePeers, 'followers' | 'call' | 'hasChecked' | 'isVouchedFor'>;
  /** The standbys that have connected in this term. */
  readonly present: () => readonly FollowerView[];
  /** The site that this tenant is pulling from. Its logins get it listed here, although it is no standby. */
  readonly source: () => string | null;
}

export class StandbyCall {
  readonly #options: StandbyCallOptions;
  #unsubscribe: (() => void) | null = null;
  /** Set until its round has ended. */
  #timer: Timer | null = null;
  #opening: Timer | undefined;
  /** Set once all standbys that the sys tenant lists have connected in this term, apart from that source. */
  #seenAll: { readonly source: string | null } | null = null;

  constructor(options: StandbyCallOptions) {
    this.#options = options;
  }

  /** The standby of a tenant that was cold does not come by itself. */
  start(wasCold = false): void {
    const { log, peers } = this.#options;
    this.#unsubscribe = log.onCommitted(() => this.#callAfter(standbyCallMs.afterCommit));
    this.#callAfter(wasCold ? 0 : standbyCallMs.afterTakeover, () => !peers.hasChecked);
  }

  /**
   * A new leader accepts writes, and its commits wait for a standby. Unless that has responded to the restart
   * check, it may be in a long pause between two logins.
   */
  noteOpened(): void {
    const { host, peers } = this.#options;
    if (peers.isVouchedFor) return;
    this.#opening ??= host.clock.after(
      standbyCallMs.afterOpening,
      () => void this.#call().catch(host.onFatal),
    );
  }

  close(): void {
    this.#opening?.cancel();
    this.#unsubscribe?.();
    this.#timer?.cancel();
  }

  #callAfter(ms: number, isNeeded = (): boolean => true): void {
    const { clock, onFatal } = this.#options.host;
    this.#timer ??= clock.after(ms, () => {
      (isNeeded() ? this.#call() : Promise.resolve()).then(() => {
        this.#timer = null;
      }, onFatal);
    });
  }

  async #call(): Promise<void> {
    const { peers, present } = this.#options;
    const source = this.#options.source();
    if (this.#seenAll?.source === source && present().every(({ connected }) => connected)) return;
    const ignore = (error: unknown): undefined => {
      if (!isSurvivable(error)) throw error;
    };
    const absent = (await peers.followers().catch(ignore))?.filter(
      ({ site }) => site !== source && !present().some(each => each.site === site && each.connected),
    );
    this.#seenAll = absent?.length === 0 ? { source } : null;
    for (const { address } of absent ?? []) await peers.call(address).catch(ignore);
  }
}
