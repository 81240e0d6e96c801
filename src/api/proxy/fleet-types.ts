/** The results of the operations on proxy fleets. */
import type { ProxyParameterName } from './proxy-parameters.ts';
import type { LoadPoint, Traffic } from './proxy-traffic.ts';

export interface ProxyInfo {
  readonly name: string;
  /** JOINING: it has not used its join token */
  readonly state: 'RUNNING' | 'JOINING' | 'UNREACHABLE';
  /** this field and the next are null unless it is running */
  readonly address: string | null;
  readonly version: string | null;
  readonly installed: readonly string[];
  readonly sessions: number;
  /** each difference from its fleet's configuration */
  readonly drift: readonly string[];
}

export interface FleetInfo {
  readonly name: string;
  /** the names of its connectable clusters */
  readonly clusters: readonly string[];
  readonly proxies: readonly ProxyInfo[];
  /** the operation that is changing it */
  readonly operation: string | null;
}

export interface FleetList {
  readonly fleets: readonly FleetInfo[];
  readonly unmanaged: readonly ProxyInfo[];
}

export interface FleetChange {
  readonly planned: boolean;
  readonly steps: readonly string[];
  readonly unconfirmed: readonly string[];
  /** from `proxy-add`; a secret that is shown once */
  readonly joinToken?: string;
}

/** Values are JSON texts. */
export interface ParameterChange {
  /** microseconds since 1970 */
  readonly time: number;
  readonly parameter: ProxyParameterName;
  readonly before: string;
  readonly after: string;
}

export interface FleetParameters {
  readonly parameters: readonly {
    readonly name: ProxyParameterName;
    readonly value: string;
    readonly default: string;
    readonly range: string;
    readonly description: string;
  }[];
  /** newest first */
  readonly history: readonly ParameterChange[];
}

export interface LoadSummary {
  readonly statementsPerSecond: number;
  readonly averageMs: number;
  readonly failed: number;
  readonly slow: number;
  readonly connections: number;
  readonly sessionsPeak: number;
}

export interface FleetPerformance {
  readonly total: LoadSummary;
  readonly proxies: readonly (LoadSummary & { readonly name: string })[];
  /** summed over the proxies */
  readonly minutes: readonly LoadPoint[];
  /** proxies whose figures are missing */
  readonly unreachable: readonly string[];
}

export interface FleetRequests extends Traffic {
  readonly unreachable: readonly string[];
}
