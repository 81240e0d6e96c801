/** The proxy's state summed over its workers, and the HTTP endpoints that show it. */
import { createHash, timingSafeEqual } from 'node:crypto';
import { createServer, type Server } from 'node:http';
import { Counter, Gauge, Registry } from 'prom-client';
import { newCounters, type ProxyCounters } from '../../proxy/settings.ts';
import type { WorkerReport } from './messages.ts';

export interface ProxyState {
  readonly workers: number;
  readonly restarts: number;
  readonly sessions: number;
  readonly held: number;
  readonly counters: ProxyCounters;
  readonly blocklist: WorkerReport['blocklist'];
  readonly twoPrimaries: readonly string[];
  readonly configServers: readonly { readonly url: string; readonly isUp: boolean }[];
}

const counterHelp: Readonly<Record<keyof ProxyCounters, string>> = {
  connections: 'client connections accepted',
  statements: 'statements forwarded',
  replicaReads: 'reads sent to a follower or a standby',
  moves: 'sessions that continued on another server',
  retries: 'commands that were sent again',
  holds: 'statements and logins that waited for a leader',
  holdSeconds: 'time spent waiting for a leader',
  holdTimeouts: 'statements and logins that failed after waiting for holdMs',
  holdOverflows: 'statements and logins that failed because holdMax were waiting',
  unknownOutcomes: 'writes whose outcome is unknown (error 4012)',
  lostTransactions: 'transactions lost with their leader',
};
const counterNames = Object.keys(counterHelp) as (keyof ProxyCounters)[];

export function sumCounters(all: readonly ProxyCounters[]): ProxyCounters {
  const sum = newCounters();
  for (const counters of all) for (const name of counterNames) sum[name] += counters[name];
  return sum;
}

/** `ended`: the counters of replaced workers, so that no total falls. */
export function sumReports(
  reports: readonly WorkerReport[],
  ended: ProxyCounters,
): Omit<ProxyState, 'workers' | 'restarts' | 'configServers'> {
  const stats = reports.map(report => report.stats);
  const blocked = reports
    .flatMap(({ blocklist }) => blocklist)
    .sort((one, other) => other.sinceMs - one.sinceMs);
  return {
    sessions: stats.reduce((sum, { sessions }) => sum + sessions, 0),
    held: stats.reduce((sum, { held }) => sum + held, 0),
    counters: sumCounters([ended, ...stats]),
    // Each entry once, with its earliest time.
    blocklist: [...new Map(blocked.map(entry => [JSON.stringify({ ...entry, sinceMs: 0 }), entry])).values()],
    twoPrimaries: [...new Set(stats.flatMap(({ twoPrimaries }) => twoPrimaries))],
  };
}

function proxyMetrics(state: ProxyState): Promise<string> {
  const registry = new Registry();
  const options = (name: string, help: string, labelNames: string[] = []) => ({
    name: `obstandby_proxy_${name}`,
    help,
    labelNames,
    registers: [registry],
  });
  for (const name of counterNames) {
    const snakeCase = name.replaceAll(/[A-Z]/g, letter => `_${letter.toLowerCase()}`);
    new Counter(options(`${snakeCase}_total`, counterHelp[name])).inc(state.counters[name]);
  }
  new Counter(options('worker_restarts_total', 'workers that died or hung and were replaced')).inc(
    state.restarts,
  );
  new Gauge(options('workers', 'workers that are ready')).set(state.workers);
  new Gauge(options('sessions', 'clients that are logged in')).set(state.sessions);
  new Gauge(options('held', 'statements and logins that are waiting for a leader')).set(state.held);
  const up = new Gauge(options('config_server_up', '1 if the config server responds', ['url']));
  for (const { url, isUp } of state.configServers) up.set({ url }, Number(isUp));
  const blocked = new Gauge(
    options('blocklisted', '1 for a server on the blocklist', ['cluster', 'server', 'tenant', 'reason']),
  );
  for (const { cluster, address: server, tenant, reason } of state.blocklist)
    blocked.set({ cluster, server, tenant: tenant ?? '', reason }, 1);
  const split = new Gauge(options('two_primaries', '1 while two sites claim to be primary', ['tenant']));
  for (const tenant of state.twoPrimaries) split.set({ tenant }, 1);
  return registry.metrics();
}

/** /health is public, and fails while no worker is ready. /metrics requires the token, if there is one. */
export function createProxyHttp(token: string | null, state: () => ProxyState): Server {
  const digest = (text: string): Buffer => createHash('sha256').update(text).digest();
  return createServer(({ url, headers }, response) => {
    const json = (status: number, body: object): void =>
      void response
        .writeHead(status, { 'content-type': 'application/json' })
        .end(`${JSON.stringify(body)}\n`);
    if (url === '/health') {
      const { workers } = state();
      return json(workers > 0 ? 200 : 503, { ok: workers > 0, workers });
    }
    if (url !== '/metrics') return json(404, { error: 'unknown path; use /health or /metrics' });
    if (token !== null && !timingSafeEqual(digest(headers.authorization ?? ''), digest(`Bearer ${token}`)))
      return json(401, { error: 'the bearer token is missing or wrong' });
    void proxyMetrics(state()).then(text =>
      response.writeHead(200, { 'content-type': 'text/plain; version=0.0.4' }).end(text),
    );
  });
}
