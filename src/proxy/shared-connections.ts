/**
 * Gives the sessions of a worker their streams to the servers' peer ports, over one TLS connection for each
 * server. A connection carries no authority: every session logs in on its own stream.
 *
 * A connection that is in doubt is retired: it gets no new session, and closes with its last one. It is not
 * closed earlier, because a server that only pauses keeps its sessions' transactions.
 */
import type { TLSSocket } from 'node:tls';
import { netAddress } from '../base/address.ts';
import type { Member } from '../client/routing.ts';
import { loginTimeoutMs } from '../mysql/limits.ts';
import { afterEvents, type Clock } from '../platform/clock.ts';
import { Multiplexer, type SharedStream } from '../platform/multiplexer.ts';
import { connectService, currentPin } from '../platform/pinned-tls.ts';
import type { ProxySettings } from './settings.ts';

export interface StreamUser {
  readonly isClosed: boolean;
  /** Called again if the previous stream has delivered nothing and was given up. */
  connected(socket: SharedStream | TLSSocket): void;
  close(why: string): void;
}

interface SharingOptions {
  readonly clock: Clock;
  readonly settings: Pick<ProxySettings, 'probeTimeoutMs'>;
}

type Server = Pick<Member, 'site' | 'address'>;

interface Target extends SharingOptions {
  readonly address: string;
  readonly pin: string;
  /** Gives the user a stream of another connection. */
  reconnect(user: StreamUser): void;
}

const keyOf = ({ site, address }: Server): string => `${site}@${address}`;

export class SharedConnections {
  readonly #options: SharingOptions;
  readonly #newest = new Map<string, SharedConnection>();

  constructor(options: SharingOptions) {
    this.#options = options;
  }

  /** Throws if the address is invalid. */
  connect(server: Server, pin: string, user: StreamUser): void {
    const newest = this.#newest.get(keyOf(server));
    if (newest?.isRetired === false && newest.pin === currentPin(pin)) return newest.join(user);
    this.retire(server);
    const { clock, settings } = this.#options;
    const reconnect = (other: StreamUser): void => this.connect(server, pin, other);
    const target = { clock, settings, address: server.address, pin, reconnect };
    this.#newest.set(keyOf(server), new SharedConnection(target, user));
  }

  retire(server: Server): void {
    this.#newest.get(keyOf(server))?.retire();
    this.#newest.delete(keyOf(server));
  }
}

class SharedConnection {
  readonly pin: string;
  isRetired = false;
  readonly #target: Target;
  readonly #socket: TLSSocket;
  #multiplexer: Multiplexer | undefined;
  /** The first gets the first stream. The others wait until the server has accepted its signature. */
  #waiting: StreamUser[];

  constructor(target: Target, user: StreamUser) {
    const { clock, settings, address, pin } = target;
    this.pin = currentPin(pin);
    this.#target = target;
    this.#waiting = [user];
    // Until 0.10: a server of 0.8.0 offers only the second service.
    const services = ['obstandby-sessions', 'obstandby-sql'] as const;
    const socket = connectService(netAddress(address), pin, services, () => {
      deadline.cancel();
      this.#verified();
    });
    this.#socket = socket;
    const deadline = clock.after(loginTimeoutMs, () => socket.destroy(new Error('the login timed out')));
    const doubt = clock.after(settings.probeTimeoutMs, () => {
      if (this.#multiplexer?.isTrusted !== true) this.retire();
    });
    let why = 'the connection was closed';
    socket.on('error', error => (why = error.message));
    socket.on('close', () => {
      deadline.cancel();
      doubt.cancel();
      this.isRetired = true;
      if (this.#multiplexer !== undefined) this.#dialSeparately();
      else for (const each of this.#takeWaiting()) each.close(why);
    });
  }

  join(user: StreamUser): void {
    const multiplexer = this.#multiplexer;
    if (multiplexer?.isTrusted !== true) return void this.#waiting.push(user);
    const { clock, settings } = this.#target;
    const { receivedBytes } = multiplexer;
    const stream = multiplexer.open();
    user.connected(stream);
    // A server greets at once. The network may have dropped this connection and spared the probe's.
    const leaveIfSilent = (): void => {
      if (multiplexer.receivedBytes > receivedBytes) return;
      this.retire();
      if (stream.isDestroyed) return;
      stream.removeAllListeners().destroy();
      this.#target.reconnect(user);
    };
    const timer = clock.after(settings.probeTimeoutMs, () => afterEvents(clock, leaveIfSilent));
    stream.once('data', () => timer.cancel());
  }

  retire(): void {
    this.isRetired = true;
    if (this.#multiplexer?.isEmpty === true) this.#socket.destroy();
  }

  #verified(): void {
    const [first, ...others] = this.#takeWaiting();
    if (first === undefined) return void this.#socket.destroy();
    this.#waiting = others;
    // Until 0.10: a server of 0.8.0 needs a connection for each session.
    if (this.#socket.alpnProtocol === 'obstandby-sql') {
      this.retire();
      first.connected(this.#socket);
      return this.#dialSeparately();
    }
    const multiplexer: Multiplexer = new Multiplexer(this.#socket, {
      trusted: () => {
        for (const user of this.#takeWaiting()) this.join(user);
      },
      emptied: () => {
        if (this.isRetired || !multiplexer.isTrusted) this.retire();
      },
    });
    this.#multiplexer = multiplexer;
    first.connected(multiplexer.first);
  }

  /** The first login got nowhere. The others must each learn why, without waiting for one another. */
  #dialSeparately(): void {
    for (const user of this.#takeWaiting()) new SharedConnection(this.#target, user).retire();
  }

  #takeWaiting(): StreamUser[] {
    return this.#waiting.splice(0).filter(user => !user.isClosed);
  }
}
