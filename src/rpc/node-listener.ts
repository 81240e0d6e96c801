/**
 * The listener for connections from other nodes. It performs the handshake on each connection and passes it
 * to its cluster. A server serves one cluster. An arbiter serves many: it selects one by the name in the
 * hello, and trusts the connection only after the secret of that cluster is proven.
 */
import type { NetAddress } from '../base/address.ts';
import { ObError } from '../base/errors.ts';
import type { NodeHello } from '../codec/node-message.ts';
import type { Connection, Listener, Net, ServerTls } from '../platform/net.ts';
import { nodeConnectionsMax, nodeHandshakesMax } from './limits.ts';
import { acceptNode, type ListenerHost, type ListenerPorts } from './node-accept.ts';
import type { NodeChannel } from './node-channel.ts';

export interface NodeListenerOptions {
  readonly net: Net;
  readonly ports: ListenerPorts;
  readonly listen: NetAddress;
  readonly tls?: ServerTls;
  readonly hostOf: (hello: NodeHello) => ListenerHost | ObError;
  /** Called when a handshake fails. `from` is the remote address. */
  readonly onFailed: (from: string, error: ObError) => void;
}

export class NodeListener {
  readonly #options: NodeListenerOptions;
  /** The connections in their handshake, oldest first. */
  readonly #strangers = new Set<NodeChannel>();
  #listener: Listener | null = null;
  #stopped = false;

  constructor(options: NodeListenerOptions) {
    this.#options = options;
  }

  /** Where it listens; null before it does. */
  get address(): NetAddress | null {
    return this.#listener?.address ?? null;
  }

  /** Listens. Resolves with the address bound; rejects with the system's error. */
  async open(): Promise<NetAddress> {
    const { net, listen, tls } = this.#options;
    this.#listener = await net.listen(
      listen,
      { connectionsMax: nodeConnectionsMax, ...(tls === undefined ? {} : { tls }) },
      connection => this.#accept(connection),
    );
    return this.#listener.address;
  }

  /** Stops accepting connections. Those already handed over stay open. */
  async close(): Promise<void> {
    this.#stopped = true;
    await this.#listener?.close();
  }

  #accept(connection: Connection): void {
    const { ports, hostOf, onFailed } = this.#options;
    if (this.#stopped || ports.watch.size >= nodeConnectionsMax) {
      connection.destroy();
      return;
    }
    // A handshake takes milliseconds, so under a flood evicting the oldest one lets legitimate nodes through.
    if (this.#strangers.size >= nodeHandshakesMax) {
      const [oldest] = this.#strangers;
      const what = 'the number of handshakes in progress';
      oldest?.close(new ObError('OBS_NODE_BUSY', { what, limit: nodeHandshakesMax }));
    }
    const stranger = acceptNode(ports, connection, {
      hostOf,
      over: (channel, error) => {
        this.#strangers.delete(channel);
        if (error !== null && !this.#stopped) onFailed(machineOf(channel.remoteAddress), error);
      },
    });
    this.#strangers.add(stranger);
  }
}

const machineOf = (remoteAddress: string): string => remoteAddress.slice(0, remoteAddress.lastIndexOf(':'));
