/** A TCP relay between two ends, which a test can cut, stall, delay, silence, or have alter what passes. */
import { connect, createServer, type Server, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { NetAddress } from '../../src/base/address.ts';

export type Alter = (bytes: Buffer, direction: 'to server' | 'to client') => Buffer;

export class TcpProxy {
  address: NetAddress = { host: '127.0.0.1', port: 0 };
  /** Connections accepted so far. */
  accepted = 0;
  alter: Alter = bytes => bytes;
  /** The bytes that a connection carries to the server before it stalls. */
  bytesMax = Number.POSITIVE_INFINITY;
  /** A new connection waits one round trip more, as for TCP's handshake. */
  roundTripMs = 0;
  /** While set, old and new connections deliver neither data nor their end. */
  isSilent = false;
  readonly #to: NetAddress;
  readonly #server: Server;
  readonly #pairs = new Set<{ client: Socket; server: Socket }>();

  constructor(to: NetAddress) {
    this.#to = to;
    this.#server = createServer(client => this.#relay(client));
  }

  async start({ host, port }: NetAddress = { host: '127.0.0.1', port: 0 }): Promise<this> {
    await new Promise<void>(resolve => this.#server.listen(port, host, resolve));
    const bound = this.#server.address();
    if (bound !== null && typeof bound === 'object') this.address = { host, port: bound.port };
    return this;
  }

  /** Resets every connection. */
  cut(): void {
    for (const { client, server } of this.#pairs) {
      client.resetAndDestroy();
      server.resetAndDestroy();
    }
    this.#pairs.clear();
  }

  /** Nothing passes until `resume`, and nobody is told. */
  stall(): void {
    for (const { client, server } of this.#pairs) {
      client.pause();
      server.pause();
    }
  }

  resume(): void {
    for (const { client, server } of this.#pairs) {
      client.resume();
      server.resume();
    }
  }

  async close(): Promise<void> {
    this.cut();
    await new Promise<void>(resolve => this.#server.close(() => resolve()));
  }

  #relay(client: Socket): void {
    this.accepted += 1;
    const server = connect(this.#to.port, this.#to.host);
    const pair = { client, server };
    this.#pairs.add(pair);
    const forget = (): void => {
      this.#pairs.delete(pair);
      client.destroy();
      server.destroy();
    };
    const [toServer, toClient] = [this.#queue(), this.#queue()];
    let carried = 0;
    client.on('data', bytes => {
      toServer(() => server.write(this.alter(bytes, 'to server')));
      carried += bytes.length;
      if (carried > this.bytesMax) client.pause();
    });
    server.on('data', bytes => toClient(() => client.write(this.alter(bytes, 'to client'))));
    client.on('error', () => {}).on('close', () => toServer(forget));
    server.on('error', () => {}).on('close', () => toClient(forget));
  }

  /** Returns a function that runs the deliveries of one direction in order, each when the link allows it. */
  #queue(): (deliver: () => void) => void {
    const opensAt = performance.now() + this.roundTripMs;
    let last = Promise.resolve();
    let waiting = 0;
    return deliver => {
      if (waiting === 0 && this.roundTripMs === 0 && !this.isSilent) return deliver();
      const dueAt = Math.max(opensAt, performance.now()) + this.roundTripMs / 2;
      waiting += 1;
      last = last.then(async () => {
        while (performance.now() < dueAt || (this.isSilent && this.#server.listening)) await sleep(20);
        waiting -= 1;
        deliver();
      });
    };
  }
}
