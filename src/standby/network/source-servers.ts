/**
 * What all standbys of this server share about each server that they pull from: the link for idle tenants,
 * and the queue of logins. The tunnel for role messages to that server is kept here too.
 *
 * When a source server dies, thousands of standbys reconnect. Only a few log in at a time, so that they
 * neither exceed the other side's limit on handshakes nor take the processor from its elections. A server
 * that does not respond is probed by one login at a time, and the others fail at once. Role changes log in
 * directly and never wait here.
 *
 * Thousands of standbys may wait for minutes for dormant sources, so their logins slow down while they fail.
 * A new leader calls its standbys (`replica/leader/standby-call.ts`), which moves them to the front.
 */
import { addressText, type NetAddress } from '../../base/address.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { type Ranked, RankedQueue } from '../../base/ranked-queue.ts';
import { isSilence } from '../../base/silence.ts';
import type { Rank } from '../../base/urgency.ts';
import type { Timer } from '../../platform/clock.ts';
import {
  dormantLoginGapMs,
  pullLoginsMax,
  pullLoginsWaitingMax,
  separateSessionsMax,
  silentProbeGapMs,
  sourceServersMax,
} from '../limits.ts';
import { isWaking } from './leader-connect.ts';
import type { PeerConnection } from './peer-connection.ts';
import type { ServerLinks } from './pull-stream.ts';
import { SourceLink, type SourceLinkOptions } from './source-link.ts';
import { type Tunnel, TunnelSlot } from './tunnel.ts';

export interface SourceServersOptions extends Omit<SourceLinkOptions, 'address'> {
  readonly onFatal: (error: unknown) => void;
}

/** Nobody waits for the standby, and it has all the log of which it knows. */
export const mayLoginWait = (rank: Rank | undefined): boolean => rank === 'owed' || rank === 'idle';

export class SourceServers {
  readonly #options: SourceServersOptions;
  readonly #servers = new Map<string, SourceServer>();

  constructor(options: SourceServersOptions) {
    this.#options = options;
  }

  /** Runs `login` in its turn, and lets its session use that server's links. */
  login(
    address: NetAddress,
    login: () => Promise<PeerConnection>,
    urgency?: Ranked,
    pins?: readonly string[],
  ): Promise<PeerConnection> {
    return this.#serverAt(address, pins).login(login, urgency);
  }

  /** `TunnelSlot.take`. */
  tunnelTo(address: NetAddress, tenant: string, pins?: readonly string[]): Tunnel | null {
    return this.#serverAt(address, pins).tunnel.take(tenant);
  }

  /** Logins with different pins share nothing, so a session never moves to a less verified connection. */
  #serverAt(address: NetAddress, pins: readonly string[] | undefined): SourceServer {
    const name = [addressText(address), ...(pins ?? [])].join(' ');
    const tls = pins === undefined ? this.#options.tls : { ...this.#options.tls, pins };
    const server = this.#servers.get(name) ?? new SourceServer({ ...this.#options, address, tls });
    // The map is in order of use.
    this.#servers.delete(name);
    this.#servers.set(name, server);
    const [oldest = name] = this.#servers.keys();
    if (this.#servers.size > sourceServersMax) this.#servers.delete(oldest);
    return server;
  }
}

type Waiter = PromiseWithResolvers<void>;

class SourceServer implements ServerLinks {
  readonly separate = new Set<object>();
  readonly onFatal: (error: unknown) => void;
  readonly tunnel: TunnelSlot;
  readonly #options: SourceLinkOptions;
  #shared: SourceLink | null = null;
  #opening: Promise<SourceLink> | null = null;
  readonly #waiting = new RankedQueue<Waiter>(() => this.#admit());
  #logins = 0;
  /** The gap after a login that may wait, and the end of the current one. */
  #gapMs = 0;
  #gapUntil = 0;
  #timer: Timer | null = null;
  #responses = 0;
  #silence: { readonly error: ObError; readonly at: number } | null = null;

  constructor(options: SourceLinkOptions & SourceServersOptions) {
    this.#options = options;
    this.onFatal = options.onFatal;
    this.tunnel = new TunnelSlot(options);
  }

  get isCrowded(): boolean {
    return this.separate.size >= separateSessionsMax;
  }

  async open(isShared: boolean): Promise<SourceLink> {
    if (!isShared) return this.#inTurn(() => SourceLink.open(this.#options, false));
    if (this.#shared?.open === true) return this.#shared;
    this.#opening ??= SourceLink.open(this.#options, true).finally(() => {
      this.#opening = null;
    });
    this.#shared = await this.#opening;
    return this.#shared;
  }

  async login(login: () => Promise<PeerConnection>, urgency: Ranked | undefined): Promise<PeerConnection> {
    try {
      const connection = await this.#inTurn(login, urgency);
      if (mayLoginWait(urgency?.rank)) this.#gapMs /= 2;
      connection.useLinks(this);
      return connection;
    } catch (error) {
      if (isObError(error) && isWaking(error))
        this.#gapMs = Math.min(dormantLoginGapMs, 2 * Math.max(1, this.#gapMs));
      throw error;
    }
  }

  async #inTurn<Value>(connect: () => Promise<Value>, urgency?: Ranked): Promise<Value> {
    await this.#turn(urgency);
    const responses = this.#responses;
    try {
      const value = await connect();
      this.#responded();
      return value;
    } catch (error) {
      if (!isObError(error) || !isSilence(error)) this.#responded();
      // One tenant may hang while its server is healthy.
      else if (responses === this.#responses && this.#shared?.open !== true) this.#fellSilent(error);
      throw error;
    } finally {
      this.#logins -= 1;
      this.#admit();
    }
  }

  #turn(urgency: Ranked | undefined): Promise<void> {
    const silence = this.#silence;
    if (silence !== null && (this.#logins > 0 || this.#options.clock.now() - silence.at < silentProbeGapMs))
      return Promise.reject(silence.error);
    if (this.#waiting.size >= pullLoginsWaitingMax) {
      const what = 'the number of standbys waiting to connect';
      return Promise.reject(new ObError('OBS_PEER_BUSY', { what, limit: pullLoginsWaitingMax }));
    }
    const waiter = Promise.withResolvers<void>();
    this.#waiting.add(waiter, urgency);
    this.#admit();
    return waiter.promise;
  }

  #admit(): void {
    const { clock } = this.#options;
    this.#timer?.cancel();
    const queue = this.#waiting;
    while (queue.size > 0 && this.#logins < pullLoginsMax) {
      const now = clock.now();
      const isSlowed = mayLoginWait(queue.firstRank);
      const waitMs = isSlowed ? Math.ceil(this.#gapUntil - now) : 0;
      if (waitMs > 0) {
        this.#timer = clock.after(waitMs, () => this.#admit());
        return;
      }
      if (isSlowed) this.#gapUntil = now + Math.floor(this.#gapMs);
      this.#logins += 1;
      for (const next of queue.take()) next.resolve();
    }
  }

  #responded(): void {
    this.#responses += 1;
    if (this.#silence !== null) this.tunnel.serverReturned();
    this.#silence = null;
  }

  #fellSilent(error: ObError): void {
    this.#silence = { error, at: this.#options.clock.now() };
    for (const waiter of this.#waiting.take(this.#waiting.size)) waiter.reject(error);
  }
}
