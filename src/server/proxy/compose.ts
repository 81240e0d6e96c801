/** Composition root of the proxy's supervisor, which owns the listeners and reports to the sites. */
import { once } from 'node:events';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { hostname } from 'node:os';
import { z } from 'zod';
import { type ProxyReport, proxyReportPath, reportEntriesMax } from '../../api/proxy/route-protocol.ts';
import { addressText, isLocalHost, type NetAddress, netAddress } from '../../base/address.ts';
import { hasOrigin } from '../../base/origin-mark.ts';
import { askConfigServer } from '../../client/route-request.ts';
import { planSignUp } from '../../ops/sign-up.ts';
import { nodeClock as clock, sleep } from '../../platform/clock.ts';
import { nodeLogger } from '../../platform/logger.ts';
import { nodeRandom } from '../../platform/random.ts';
import { tuneRuntime } from '../../platform/runtime-settings.ts';
import { findingsFor } from '../../proxy/pairs-core.ts';
import { SignUpRelay, type SignUpRelayOptions } from '../../proxy/sign-up-relay.ts';
import { trustOnly } from '../security/authorities.ts';
import { watchCertificates } from '../security/certificate-watch.ts';
import {
  type ListenerCertificate,
  type Renewable,
  readListenerCertificate,
} from '../security/certificates.ts';
import { invalidConfig, readSource } from '../config/file.ts';
import { checkPlaintext, needsTlsFromItself } from '../config/plaintext.ts';
import { type LibsqlPort, openLibsqlPort } from '../network/libsql-port.ts';
import { listening } from '../network/listening.ts';
import type { ProxyConfig } from './config.ts';
import { createProxyHttp } from './monitoring.ts';
import { ProxyRuntime } from './runtime.ts';
import { FleetSync, type ManagedProxy } from './sync.ts';
import { SystemdNotifier } from '../process/systemd.ts';

/** Connections that wait for a worker. Further ones are closed. */
const waitingMax = 16_384;
const listenBacklog = 4_096;
const reportMs = 2_000;

export interface ProxyAddresses {
  readonly sqlAddress: string;
  readonly httpAddress: string;
  readonly libsqlAddress?: string;
}

interface ProxyFiles {
  readonly metricsToken: string | null;
  readonly authorities: Renewable | undefined;
  readonly libsqlCertificate: ListenerCertificate | null;
}

/** Checks the configured files. Each worker reads the TLS files again. Throws OBS_CONFIG_*. */
export function loadProxyFiles({ sql, libsql, servers, http }: ProxyConfig): ProxyFiles {
  checkPlaintext({ sql, libsql });
  readListenerCertificate('sql', sql);
  const authorities = servers.tlsCaFile === null ? undefined : trustOnly(servers.tlsCaFile);
  const metricsToken = http.tokenFile === null ? null : readSource(http.tokenFile).trim();
  if (metricsToken === '') throw invalidConfig(['http.tokenFile: the file is empty']);
  return { metricsToken, authorities, libsqlCertificate: readListenerCertificate('libsql', libsql) };
}

/** Runs until a signal or its deletion from the fleet. Throws OBS_CONFIG_*, OBS_SERVER_CANNOT_LISTEN. */
export async function runProxy(
  config: ProxyConfig,
  onReady: (addresses: ProxyAddresses) => void,
): Promise<void> {
  tuneRuntime();
  const { metricsToken, authorities, libsqlCertificate } = loadProxyFiles(config);
  const logger = nodeLogger(config.logLevel);
  const signalled = Promise.race(['SIGTERM', 'SIGINT'].map(signal => once(process, signal)));
  process.on('SIGHUP', () => logger.info({}, 'reloading TLS files; other changes require a restart'));
  const runtime = new ProxyRuntime(config, logger);
  await runtime.start();
  const { supervisor } = runtime;
  const stopWatching = watchCertificates([libsqlCertificate], logger, clock, authorities);
  process.on('SIGHUP', () => runtime.reloadWorkers());
  const deleted = Promise.withResolvers<void>();
  let sync: FleetSync | undefined;
  let libsql: LibsqlPort | null = null;

  const sql = createServer({ pauseOnConnect: true, noDelay: true, keepAlive: true }, socket =>
    supervisor.accept(socket),
  );
  sql.maxConnections = waitingMax;
  // Until 0.10: workers of 0.8 apply `tlsRequired` to loopback too.
  const requiresTls = needsTlsFromItself(config.sql) || config.sql.tlsRequired === true;
  const http = createProxyHttp(metricsToken, () => runtime.state());
  try {
    const sqlAddress = await listen('SQL', sql, config.sql);
    // Streams live in this process, so a request reaches its stream whichever worker has the session.
    const sqlPort = { ...netAddress(sqlAddress), requiresTls };
    const relay = new SignUpRelay({
      routes: () => runtime.watcher,
      pairs: () => runtime.pairs,
      resultFor,
      clock,
      logger,
    });
    libsql = await openLibsqlPort(
      config.libsql,
      libsqlCertificate,
      sqlPort,
      (...call) => void relay.serve(...call),
      logger,
    );
    const addresses = {
      sqlAddress,
      httpAddress: await listen('http', http, config.http),
      ...(libsql !== null && { libsqlAddress: libsql.address }),
    };
    for (const server of [sql, http])
      server.on('error', error => logger.warn({ error: String(error) }, 'failed to accept a connection'));
    void supervisor.ready.then(() => {
      logger.info({ ...addresses, tenants: runtime.watcher.table().tenants.length }, 'proxy is ready');
      new SystemdNotifier(process.env, logger, clock).ready(`Listening on ${addresses.sqlAddress}`);
      onReady(addresses);
      const address = publicAddress(addresses.sqlAddress);
      const name = config.name ?? address;
      void reportForever(runtime, name);
      void runtime.resumeVersion();
      sync = new FleetSync(managed(runtime, name, address), { home: runtime.home, clock, logger });
      void sync.run().then(deleted.resolve);
    });
    await Promise.race([signalled, deleted.promise]);
    logger.info({}, 'stopping');
  } finally {
    await libsql?.stop();
    sql.close();
    http.close();
    http.closeAllConnections();
    sync?.stop();
    await runtime.stop();
    await stopWatching();
  }
}

const resultFor: SignUpRelayOptions['resultFor'] = (request, identity) => {
  const { copy, token } = planSignUp(request, nodeRandom);
  return hasOrigin(identity, copy.origin) ? { tenant: request.name, token } : undefined;
};

const managed = (runtime: ProxyRuntime, name: string, address: string): ManagedProxy => ({
  homeUrls: () => runtime.homeUrls(),
  status: () => ({ name, address, ...runtime.status() }),
  assign: assignment => runtime.assign(assignment),
  run: command => runtime.run(name, command),
});

function publicAddress(sqlAddress: string): string {
  const { host, port } = netAddress(sqlAddress);
  return addressText({ host: isLocalHost(host) ? hostname() : host, port });
}

/** For the sites' dashboards. The watcher logs the config servers that fail. */
async function reportForever(runtime: ProxyRuntime, name: string): Promise<void> {
  for (;;) {
    const { workers, sessions, held, ...found } = runtime.state();
    const { watcher, pairs } = runtime;
    const reportFor = (site = ''): ProxyReport => {
      const { twoPrimaries, blocklist } = findingsFor(watcher.table(), pairs, pairs.get(site), found);
      return {
        name,
        workers,
        sessions,
        held,
        twoPrimaries: twoPrimaries.slice(0, reportEntriesMax),
        blocklist: blocklist.slice(0, reportEntriesMax),
      };
    };
    const signal = AbortSignal.timeout(reportMs);
    const targets = watcher.configServers().filter(({ isUp }) => isUp);
    await Promise.allSettled(
      targets.map(target =>
        askConfigServer(
          { ...target, path: proxyReportPath, body: reportFor(target.site), signal },
          z.unknown(),
        ),
      ),
    );
    await sleep(clock, reportMs);
  }
}

const listen = (name: string, server: Server, { host, port }: NetAddress): Promise<string> =>
  listening(name, { host, port }, async () => {
    await once(server.listen({ host, port, backlog: listenBacklog }), 'listening');
    return addressText({ host, port: (server.address() as AddressInfo).port });
  });
