/**
 * TCP between simulated hosts. A partition delays packets until it heals, as retransmission does, and makes
 * connection attempts time out. A killed process resets its connections, and its ports refuse new ones.
 * A closed tunnel does the same to the hosts at its ends, which keep running.
 */
import { addressText } from '../../../src/base/address.ts';
import type { Connection, Net } from '../../../src/platform/net.ts';
import type { SimProcess } from './process.ts';
import type { Scheduler } from './scheduler.ts';

const latencyMs = 1;

const systemError = (code: string): Error => Object.assign(new Error(code), { code });

export class Network {
  /** The one-way delay between sites, whose hosts differ in their first letter. Set it only upwards. */
  siteLatencyMs = latencyMs;
  /** The host that a name leads to, if it is not its own. */
  readonly misdirected = new Map<string, string>();
  readonly #scheduler: Scheduler;
  readonly #listeners = new Map<string, { process: SimProcess; accept: (connection: Connection) => void }>();
  /** Packets that wait for a partition to heal, by `from to`. */
  readonly #cuts = new Map<string, (() => void)[]>();
  /** The links whose tunnel is closed, as `from to`. */
  readonly #refusals = new Set<string>();
  /** Both ends of each open connection, by its link. */
  readonly #connections = new Map<readonly Socket[], string>();

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler;
  }

  /** Separates every host of one group from every host of the other. */
  partition(some: readonly string[], others: readonly string[]): void {
    for (const one of some)
      for (const other of others)
        for (const link of [`${one} ${other}`, `${other} ${one}`])
          if (one !== other && !this.#cuts.has(link)) this.#cuts.set(link, []);
  }

  /** Closes the connections between the two groups, and refuses new ones. */
  refuse(some: readonly string[], others: readonly string[]): void {
    for (const one of some)
      for (const other of others) this.#refusals.add(`${one} ${other}`).add(`${other} ${one}`);
    for (const [ends, link] of this.#connections)
      if (this.#refusals.has(link)) for (const end of ends) end.destroy();
  }

  get isPartitioned(): boolean {
    return this.#cuts.size > 0 || this.#refusals.size > 0;
  }

  heal(): void {
    const delayed = [...this.#cuts.values()].flat();
    this.#cuts.clear();
    this.#refusals.clear();
    for (const arrive of delayed) arrive();
  }

  netOf(host: string, process: SimProcess): Net {
    return {
      listen: (address, _options, accept) => {
        const key = addressText(address);
        const close = async () => void this.#listeners.delete(key);
        this.#listeners.set(key, { process, accept });
        process.onKill(() => void close());
        return Promise.resolve({ address, close });
      },
      connect: (address, { timeoutMs }) =>
        new Promise((resolve, reject) => {
          if (!process.isAlive) return;
          let isAwaited = true;
          const timer = process.clock.after(timeoutMs, () => {
            isAwaited = false;
            reject(systemError('ETIMEDOUT'));
          });
          this.#send(host, address.host, () => {
            if (!isAwaited || !process.isAlive) return;
            timer.cancel();
            const reached = this.misdirected.get(address.host) ?? address.host;
            const listener = this.#listeners.get(addressText({ ...address, host: reached }));
            const link = `${host} ${address.host}`;
            if (listener === undefined || this.#refusals.has(link))
              return reject(systemError('ECONNREFUSED'));
            const client = new Socket(process, addressText(address), act =>
              this.#send(host, address.host, () => act(server)),
            );
            const server: Socket = new Socket(listener.process, `${host}:0`, act =>
              this.#send(address.host, host, () => act(client)),
            );
            const ends = [client, server];
            this.#connections.set(ends, link);
            for (const end of ends) end.onClose(() => this.#connections.delete(ends));
            listener.process.processor.run('connection', () => listener.accept(server));
            process.processor.run('connection', () => resolve(client));
          });
        }),
    };
  }

  #send(from: string, to: string, arrive: () => void): void {
    this.#scheduler.loop.after(from[0] === to[0] ? latencyMs : this.siteLatencyMs, () => {
      const delayed = this.#cuts.get(`${from} ${to}`);
      if (delayed === undefined) arrive();
      else delayed.push(arrive);
    });
  }
}

class Socket implements Connection {
  readonly remoteAddress: string;
  readonly loopback = false;
  readonly sameMachine = false;
  readonly queuedBytes = 0;
  readonly #process: SimProcess;
  readonly #send: (act: (remote: Socket) => void) => void;
  readonly #closed = Promise.withResolvers<void>();
  readonly #forgetKill: () => void;
  /** The data that arrived before there was a listener. */
  readonly #unread: Uint8Array[] = [];
  #onData: ((bytes: Uint8Array) => void) | null = null;
  #isOpen = true;

  constructor(process: SimProcess, remoteAddress: string, send: (act: (remote: Socket) => void) => void) {
    this.#process = process;
    this.remoteAddress = remoteAddress;
    this.#send = send;
    this.#forgetKill = process.onKill(() => this.destroy());
  }

  write(parts: readonly Uint8Array[]): void {
    if (!this.#isOpen) return;
    const bytes = Buffer.concat(parts);
    this.#send(remote =>
      remote.#process.processor.receive(remote, bytes.length, () => remote.#receive(bytes)),
    );
  }

  onData(listener: (bytes: Uint8Array) => void): void {
    this.#onData = listener;
    for (const bytes of this.#unread.splice(0)) this.#receive(bytes);
  }

  onClose(listener: (error: Error | undefined) => void): void {
    void this.#closed.promise.then(() => listener(undefined));
  }

  end(): void {
    this.destroy();
  }

  destroy(): void {
    if (this.#isOpen)
      this.#send(remote => remote.#process.processor.receive(remote, 0, () => remote.#close()));
    this.#close();
  }

  #receive(bytes: Uint8Array): void {
    if (!this.#isOpen) return;
    if (this.#onData === null) this.#unread.push(bytes);
    else this.#onData(bytes);
  }

  #close(): void {
    this.#isOpen = false;
    this.#forgetKill();
    this.#process.clock.after(0, this.#closed.resolve);
  }
}
