/** The real HTTP API and dashboard on made-up tenants, behind a reverse proxy that removes a path prefix. */
import { once } from 'node:events';
import { createServer, request } from 'node:http';
import { ApiClient } from '../../src/client/api-client.ts';
import { hashToken } from '../../src/ops/api-tokens.ts';
import { LagHistory } from '../../src/ops/dashboard/lag-history.ts';
import { Monitor } from '../../src/ops/dashboard/monitor.ts';
import { HttpApi } from '../../src/ops/http-api.ts';
import { nodeClock } from '../../src/platform/clock.ts';
import { silentLogger } from '../../src/platform/logger.ts';
import { clusterInfo } from './cluster-info.ts';
import { tenantInfo } from './tenant-info.ts';

const activity = {
  sessions: 2,
  inTransaction: 1,
  statementsPerSecond: 3,
  busyPercent: 40,
  running: [{ ms: 4_000, user: 'app', connection: 7, statement: 'UPDATE orders SET paid = ?' }],
  slow: [],
  silentServers: 0,
};

/** `more` adds operations, or replaces some. The token `reader` may only read. */
export async function startStubbedSite(count: number, prefix: string, more: object = {}) {
  const ids = Array.from({ length: count }, (_, index) => 1002 + index);
  const tenants = ids.map((tenantId, index) => tenantInfo({ tenantId, name: `shop-${index}` }));
  const cluster = clusterInfo(3, ids);
  const operations = {
    tenants: async () => tenants,
    cluster: async () => cluster,
    jobs: async () => ({ queue: { problem: null }, jobs: [] }),
    site: async () => ({ pairings: [], pending: [], findings: [], interrupted: null }),
    latestEvents: async () => [],
    roleHistory: async () => [],
    ...more,
  };
  const common = { clock: nodeClock, logger: silentLogger };
  const monitor = new Monitor({
    ...common,
    operations,
    lags: async () => [],
    proxies: () => [],
    registered: () => [],
    pastFailovers: { read: async () => [] },
    siteNames: () => ({}),
    meter: { site: async () => ({ servers: {}, busiest: [] }), tenant: async () => activity, stop: () => {} },
    history: new LagHistory(),
    save: async () => {},
  });
  const tokens = { current: [{ name: 'reader', scope: 'read', hash: hashToken('reader') }] };
  const backend = { state: 'SERVING', operations, operationsFor: () => operations, monitor, tokens };
  const token = 'a token';
  const server = new HttpApi({
    ...common,
    host: '127.0.0.1',
    port: 0,
    token,
    backend,
    onFatal: console.error,
  });
  const port = await server.start();

  const outsidePrefix: string[] = [];
  const proxy = createServer((incoming, outgoing) => {
    const { url = '', method, headers } = incoming;
    if (!url.startsWith(`${prefix}/`)) {
      outsidePrefix.push(url);
      outgoing.writeHead(404).end();
      return;
    }
    const forwarded = request({ host: '127.0.0.1', port, path: url.slice(prefix.length), method, headers });
    forwarded.on('response', response =>
      response.pipe(outgoing.writeHead(response.statusCode, response.headers)),
    );
    incoming.pipe(forwarded.on('error', () => outgoing.destroy()));
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  return {
    api: new ApiClient({ url: `http://127.0.0.1:${proxy.address().port}${prefix}`, token }),
    outsidePrefix,
    async [Symbol.asyncDispose]() {
      proxy.close().closeAllConnections();
      await Promise.all([server.stop(), monitor.close()]);
    },
  };
}
