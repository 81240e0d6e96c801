/**
 * Adds round-trip time between a client and a server on loopback, by holding everything that the client
 * sends. Timers are too coarse for that, so the thread sleeps in short slices while it holds anything. It
 * should have no other work meanwhile.
 */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';

/** Data that arrives during a sleep is noticed this much later, at most. */
const sleepMsMax = 0.15;
/** The kernel ends a sleep about this late. */
const slackMs = 0.05;

export class DelayRelay implements Disposable {
  readonly #delayMs: number;
  readonly #servers = new Map<number, Server>();
  readonly #sockets = new Set<Socket>();
  /** Oldest first. Clients wait for their responses, which bounds it. */
  readonly #held: { readonly since: number; readonly pass: () => void }[] = [];
  readonly #sleeper = new Int32Array(new SharedArrayBuffer(4));
  #heldMs = 0;
  #passed = 0;

  constructor(delayMs: number) {
    this.#delayMs = delayMs;
  }

  /** The delay that was achieved, which is longer on a busy machine. */
  get meanDelayMs(): number {
    return this.#heldMs / this.#passed;
  }

  /** The same target, with the port that relays to it. */
  async to<Target extends { readonly port: number }>(target: Target): Promise<Target> {
    let server = this.#servers.get(target.port);
    if (server === undefined) {
      server = createServer({ noDelay: true }, client => this.#relay(client, target.port));
      this.#servers.set(target.port, server);
      await once(server.listen(0, '127.0.0.1'), 'listening');
    }
    return { ...target, port: (server.address() as AddressInfo).port };
  }

  [Symbol.dispose](): void {
    for (const server of this.#servers.values()) server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #relay(client: Socket, port: number): void {
    const server = connect({ host: '127.0.0.1', port, noDelay: true });
    client.on('data', chunk => this.#hold(() => server.write(chunk)));
    client.on('close', () => this.#hold(() => server.end()));
    server.on('data', chunk => client.write(chunk)).on('close', () => client.end());
    for (const socket of [client, server]) {
      this.#sockets.add(socket);
      socket.on('error', () => socket.destroy()).on('close', () => this.#sockets.delete(socket));
    }
  }

  #hold(pass: () => void): void {
    if (this.#held.push({ since: performance.now(), pass }) === 1) setImmediate(() => this.#passDue());
  }

  #passDue(): void {
    for (let oldest = this.#held[0]; oldest !== undefined; oldest = this.#held[0]) {
      const heldMs = performance.now() - oldest.since;
      const leftMs = this.#delayMs - slackMs - heldMs;
      if (leftMs > 0) {
        Atomics.wait(this.#sleeper, 0, 0, Math.min(leftMs, sleepMsMax));
        setImmediate(() => this.#passDue());
        return;
      }
      this.#held.shift();
      this.#heldMs += heldMs;
      this.#passed += 1;
      oldest.pass();
    }
  }
}
