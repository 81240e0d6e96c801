/** What the proxy's supervisor and its workers send each other. */
import type { ProxyParameters } from '../../api/proxy/proxy-parameters.ts';
import type { RouteTable, SiteRecord, TenantRoute } from '../../api/proxy/route-types.ts';
import { must } from '../../base/assert.ts';
import type { PairedSite } from '../../proxy/pairs-core.ts';
import type { Recording } from '../../proxy/traffic-recorder.ts';
import type { ProxyStats, ProxyWorker } from '../../proxy/worker.ts';
import type { ProxyConfig } from './config.ts';

/** A number stands for the record at that index of the previous table. */
export interface TableDelta {
  readonly sites: readonly (SiteRecord | number)[];
  readonly tenants: readonly (TenantRoute | number)[];
}

export interface SiteKey extends PairedSite {
  readonly key: string;
  /** A fleet upgrade keeps the supervisor, which may not send this. */
  readonly tokenHash?: string | undefined;
}

export interface WorkerUpdate {
  /** Present in the first update only. */
  readonly start?: { readonly config: ProxyConfig; readonly version: string };
  /** Present in the first update, and when the fleet changes them. They override `config`. */
  readonly live?: {
    readonly parameters: ProxyParameters;
    readonly sites: readonly SiteKey[];
    readonly pinSuccessors?: Readonly<Record<string, string>>;
  };
  /** The supervisor has received SIGHUP. */
  readonly reload?: true;
  readonly routes: TableDelta;
}

export interface WorkerReport {
  readonly stats: ProxyStats;
  /** What was recorded since the last report. */
  readonly recording: Recording;
  readonly blocklist: ReturnType<ProxyWorker['blocklist']>;
}

export function tableDelta(previous: RouteTable, next: RouteTable): TableDelta {
  const delta = <Item>(before: readonly Item[], now: readonly Item[]): (Item | number)[] => {
    // Most records keep their place, and a map of thousands would delay the connections that wait.
    const displaced = new Map<Item, number>();
    before.forEach((item, index) => {
      if (item !== now[index]) displaced.set(item, index);
    });
    return now.map((item, index) => (item === before[index] ? index : (displaced.get(item) ?? item)));
  };
  return { sites: delta(previous.sites, next.sites), tenants: delta(previous.tenants, next.tenants) };
}

export function applyDelta(previous: RouteTable, delta: TableDelta): RouteTable {
  const apply = <Item extends object>(before: readonly Item[], items: readonly (Item | number)[]): Item[] =>
    items.map(item => (typeof item === 'number' ? must(before[item], 'an unchanged route record') : item));
  return { sites: apply(previous.sites, delta.sites), tenants: apply(previous.tenants, delta.tenants) };
}
