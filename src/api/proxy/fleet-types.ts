/** The results of the operations on proxy fleets. */
import type { ProxyParameterName } from './proxy-parameters.ts';
import type { LoadPoint, Traffic } from './proxy-traffic.ts';

export interface ProxyInfo {
  readonly name: string;
  /** A JOINING proxy has not used its join token. */
  readonly state: 'RUNNING' | 'JOINING' | 'UNREACHABLE';
  /** This field and the next are null unless it is running. */
  readonly address: string | null;
  readonly version: string | null;
  readonly installed: readonly string[];
  readonly sessions: number;
  /** Each difference from its fleet's configuration. */
  readonly drift: readonly string[];
}

export interface FleetInfo {
  readonly name: string;
  /** The names of its connectable clusters. */
  readonly clusters: readonly string[];
  readonly proxies: readonly ProxyInfo[];
  /** The operation that is changing it. */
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
  /** A secret that only `proxy-add` shows. */
  readonly joinToken?: string;
}

/** Values are JSON texts. */
export interface ParameterChange {
  /** Microseconds since 1970. */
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
  /** The changes, newest first. */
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
  /** The load, summed over the proxies. */
  readonly minutes: readonly LoadPoint[];
  /** Proxies whose figures are missing. */
  readonly unreachable: readonly string[];
}

export interface FleetRequests extends Traffic {
  readonly unreachable: readonly string[];
}
