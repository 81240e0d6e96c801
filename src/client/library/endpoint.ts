/** The connections to one server or proxy, and a probe that checks it even while the client is idle. */
import { netAddress } from '../../base/address.ts';
import type { Call } from './call.ts';
import type { DriverError } from './failure-core.ts';
import { hungReconnectTimeouts, probeGapMs } from './limits.ts';
import { Link, type Row } from './link.ts';
import type { Settings } from './options.ts';

export interface EndpointOptions {
  readonly address: string;
  /** The login as `user@tenant`. */
  readonly login: string;
  readonly settings: Settings;
  /** The statements to run on each new connection. There is at least one. */
  readonly setupSql: readonly string[];
  readonly probeSql: string;
  readonly onProbe: () => void;
}

export class Endpoint {
  /** The rows of the last probe. Undefined before the first one, and while the endpoint is suspected. */
  state: readonly Row[] | 'dead' | 'hung' | undefined;
  error: DriverError | undefined;
  readonly #options: EndpointOptions;
  readonly #links = new Set<Link>();
  readonly #idle: Link[] = [];
  #probeLink: Link | undefined;
  /** Undefined while a probe runs. */
  #timer: NodeJS.Timeout | undefined;
  #isHurried = false;
  #isClosed = false;

  constructor(options: EndpointOptions) {
    this.#options = options;
    void this.#probe();
  }

  get address(): string {
    return this.#options.address;
  }

  get load(): number {
    return this.#links.size - this.#idle.length;
  }

  takeIdle(): Link | undefined {
    return this.#idle.pop();
  }

  async open(call: Call): Promise<Link> {
    const link = this.#newLink();
    this.#links.add(link);
    try {
      for (const sql of this.#options.setupSql) await call.wait(link.run(sql));
      return link;
    } catch (error) {
      link.close();
      throw error;
    }
  }

  release(link: Link): void {
    if (!link.isClosed) this.#idle.push(link);
  }

  /** It refused a statement or dropped a connection, and gets nothing until it has answered a probe. */
  suspect(): void {
    if (typeof this.state === 'object') this.state = undefined;
    this.hurry();
  }

  /** Probes without waiting for the interval. */
  hurry(): void {
    if (this.#isHurried) return;
    this.#isHurried = true;
    if (this.#timer !== undefined) this.#schedule();
  }

  /** Fails the statements that are in flight. */
  disconnect(): void {
    for (const link of this.#links) link.close();
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.#probeLink?.close();
    this.disconnect();
  }

  #newLink(): Link {
    const { address, login, settings } = this.#options;
    return new Link(netAddress(address), login, settings, link => {
      if (link === this.#probeLink) this.hurry();
      this.#links.delete(link);
      const index = this.#idle.indexOf(link);
      if (index >= 0) this.#idle.splice(index, 1);
    });
  }

  #schedule(): void {
    clearTimeout(this.#timer);
    if (this.#isClosed) return;
    const ms = this.#isHurried ? probeGapMs : this.#options.settings.probeIntervalMs;
    this.#timer = setTimeout(() => void this.#probe(), ms);
  }

  async #probe(): Promise<void> {
    const { probeSql, settings } = this.#options;
    this.#timer = undefined;
    const link = this.#probeLink?.isClosed === false ? this.#probeLink : this.#newLink();
    this.#probeLink = link;
    this.#isHurried = false;
    const timers = [
      setTimeout(() => this.#observe('hung', new Error('it does not respond')), settings.probeTimeoutMs),
      setTimeout(() => link.close(), settings.probeTimeoutMs * hungReconnectTimeouts),
    ];
    await link.run(probeSql).then(
      ({ rows }) => this.#observe(rows, undefined),
      (error: DriverError) => {
        // Without this, the closing would hurry the next probe of a dead server for ever.
        this.#probeLink = undefined;
        this.#isHurried = false;
        link.close();
        this.#observe(this.state === 'hung' ? 'hung' : 'dead', error);
      },
    );
    for (const timer of timers) clearTimeout(timer);
    this.#schedule();
  }

  #observe(state: Endpoint['state'], error: DriverError | undefined): void {
    if (this.#isClosed) return;
    this.state = state;
    this.error = error;
    this.#options.onProbe();
  }
}
