/** What the client needs from direct mode and from proxy mode, and the router of proxy mode. */
import { Endpoint } from './endpoint.ts';
import type { Settings } from './options.ts';

/**
 * `read`: the primary's leader. `write`: the same, while it accepts writes. A number: a replica with at most
 * this lag in ms.
 */
export type Need = 'read' | 'write' | number;

export interface Router {
  readonly endpoints: readonly Endpoint[];
  /** Set if the tenant has no primary to wait for. */
  readonly absence?: string | undefined;
  /** Undefined: none is known now. */
  choose(need: Need): Endpoint | undefined;
  /** An endpoint was suspected, or none could be chosen. */
  refresh(): void;
  close(): Promise<void>;
}

/** Chooses the responding proxy with the fewest calls in flight, and takes turns among equals. */
export class ProxyRouter implements Router {
  readonly endpoints: readonly Endpoint[];
  #turn = 0;

  constructor(settings: Settings) {
    const common = {
      login: `${settings.user}@${settings.tenant}`,
      settings,
      setupSql: ['SET autocommit = 1', ...settings.sessionSql],
      // The proxy answers it itself, also while the tenant has no leader.
      probeSql: 'SHOW PROXYCONFIG',
      onProbe: () => this.#leaveHungProxies(),
    };
    this.endpoints = settings.proxies.map(address => new Endpoint({ ...common, address }));
  }

  choose(): Endpoint | undefined {
    const live = this.endpoints.filter(({ state }) => typeof state === 'object');
    const least = Math.min(...live.map(({ load }) => load));
    const best = live.filter(({ load }) => load === least);
    return best[this.#turn++ % best.length];
  }

  refresh(): void {
    for (const endpoint of this.endpoints) endpoint.hurry();
  }

  close(): Promise<void> {
    for (const endpoint of this.endpoints) endpoint.close();
    return Promise.resolve();
  }

  #leaveHungProxies(): void {
    if (this.endpoints.every(({ state }) => typeof state !== 'object')) return;
    for (const endpoint of this.endpoints) if (endpoint.state === 'hung') endpoint.disconnect();
  }
}
