/** Lists reporting proxies for the dashboard. Each reports to every config server, so nothing is relayed. */
import type { ProxySummary } from '../../api/status/overview-types.ts';
import type { ProxyReport } from '../../api/proxy/route-protocol.ts';
import type { Clock } from '../../platform/clock.ts';
import { proxiesMax, proxyForgetMs, proxySilenceMs } from './limits.ts';

/** The tenants for which a proxy that still reports sees two writable sites. */
export const twoPrimariesOf = (proxies: readonly ProxySummary[]): string[] =>
  proxies.flatMap(({ isSilent, twoPrimaries }) => (isSilent ? [] : twoPrimaries));

export class ProxyList {
  readonly #clock: Clock;
  /** The proxies by name, least recently seen first. */
  readonly #proxies = new Map<string, { readonly report: ProxyReport; readonly at: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  report(report: ProxyReport): void {
    this.#proxies.delete(report.name);
    this.#proxies.set(report.name, { report, at: this.#clock.now() });
    const [oldest = ''] = this.#proxies.keys();
    if (this.#proxies.size > proxiesMax) this.#proxies.delete(oldest);
  }

  list(): ProxySummary[] {
    const now = this.#clock.now();
    return [...this.#proxies.values()]
      .filter(({ at }) => now - at < proxyForgetMs)
      .map(({ report, at }) => ({ ...report, isSilent: now - at > proxySilenceMs }))
      .sort((one, other) => (one.name < other.name ? -1 : 1));
  }
}
