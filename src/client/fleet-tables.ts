/** The results of fleet operations as tables of text, for the command line and the dashboard. */
import type {
  FleetParameters,
  FleetPerformance,
  FleetRequests,
  LoadSummary,
  ProxyInfo,
} from '../api/proxy/fleet-types.ts';
import { timeText } from './time-text.ts';

export interface TextTable {
  readonly title: string;
  readonly header: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

const decimal = (value: number): string => value.toFixed(value < 10 ? 2 : 0);
const whenText = (ms: number): string => `${timeText(ms * 1_000).slice(0, 19)}Z`;
/** A client's text must not reach a terminal as an escape sequence. */
const printable = (text: string): string => text.replaceAll(/\p{Cc}/gu, ' ');

export const proxiesTable = (title: string, proxies: readonly ProxyInfo[]): TextTable => ({
  title,
  header: ['Proxy', 'State', 'Address', 'Version', 'Installed', 'Sessions', 'Drift'],
  rows: proxies.map(({ name, state, address, version, installed, sessions, drift }) => [
    name,
    state,
    address ?? '',
    version ?? '',
    installed.join(', '),
    String(sessions),
    drift.join('; '),
  ]),
});

export const parameterTables = ({ parameters, history }: FleetParameters): TextTable[] => [
  {
    title: 'Parameters',
    header: ['Parameter', 'Value', 'Default', 'Range', 'Description'],
    rows: parameters.map(each => [each.name, each.value, each.default, each.range, each.description]),
  },
  {
    title: 'History',
    header: ['Time', 'Parameter', 'Before', 'After'],
    rows: history.map(({ time, parameter, before, after }) => [
      whenText(time / 1_000),
      parameter,
      before,
      after,
    ]),
  },
];

const loadHeader = ['Statements/s', 'Average ms', 'Failed', 'Slow', 'Connections', 'Peak sessions'];
const loadCells = (load: LoadSummary): string[] => [
  decimal(load.statementsPerSecond),
  decimal(load.averageMs),
  ...[load.failed, load.slow, load.connections, load.sessionsPeak].map(String),
];

export const performanceTables = ({ total, proxies, minutes }: FleetPerformance): TextTable[] => [
  {
    title: 'By proxy',
    header: ['Proxy', ...loadHeader],
    rows: [...proxies.map(proxy => [proxy.name, ...loadCells(proxy)]), ['(all)', ...loadCells(total)]],
  },
  {
    title: 'By minute',
    header: ['Minute', ...loadHeader],
    rows: [...minutes].reverse().map(point => [
      whenText(point.time),
      ...loadCells({
        ...point,
        statementsPerSecond: point.statements / Math.max(point.seconds, 1),
        averageMs: point.totalMs / Math.max(point.statements, 1),
        sessionsPeak: point.sessions,
      }),
    ]),
  },
];

export const requestTables = ({ digests, requests, reasons, disconnects }: FleetRequests): TextTable[] => [
  {
    title: 'Statements',
    header: ['Tenant', 'Count', 'Failed', 'Slow', 'Average ms', 'Max ms', 'Digest'],
    rows: digests.map(({ tenant, count, failed, slow, totalMs, maxMs, digest }) => [
      tenant,
      ...[count, failed, slow].map(String),
      decimal(totalMs / count),
      decimal(maxMs),
      printable(digest),
    ]),
  },
  {
    title: 'Slow and failed requests',
    header: ['Time', 'Proxy', 'Tenant', 'Connection', 'Server', 'ms', 'Error', 'Digest'],
    rows: requests.map(({ time, proxy, tenant, connection, server, ms, error, digest }) => [
      whenText(time),
      proxy,
      tenant,
      String(connection),
      server ?? '',
      decimal(ms),
      String(error ?? ''),
      printable(digest),
    ]),
  },
  {
    title: 'Disconnects by reason',
    header: ['Tenant', 'Count', 'Reason'],
    rows: reasons.map(({ tenant, count, reason }) => [tenant, String(count), reason]),
  },
  {
    title: 'Latest disconnects',
    header: ['Time', 'Proxy', 'Tenant', 'Connection', 'Client', 'Reason'],
    rows: disconnects.map(({ time, proxy, tenant, connection, client, reason }) => [
      whenText(time),
      proxy,
      tenant,
      String(connection),
      client,
      reason,
    ]),
  },
];
