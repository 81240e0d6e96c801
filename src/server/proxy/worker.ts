/** Composition root of a proxy worker. Runs the data path on routes and connections from the supervisor. */
import type { Socket } from 'node:net';
import { proxyParametersSchema } from '../../api/proxy/proxy-parameters.ts';
import { type RouteSource, type RouteTable, refreshIntervalMs } from '../../api/proxy/route-types.ts';
import { nodeClock } from '../../platform/clock.ts';
import { nodeLogger } from '../../platform/logger.ts';
import { shareLookups } from '../../platform/name-lookups.ts';
import { Periodic } from '../../platform/periodic.ts';
import { setPinSuccessors } from '../../platform/pinned-tls.ts';
import { nodeRandom } from '../../platform/random.ts';
import { tuneRuntime } from '../../platform/runtime-settings.ts';
import type { ConnectionSnapshot, HandOver } from '../../proxy/client-connection.ts';
import { pairsOf } from '../../proxy/pairs-core.ts';
import type { ProxySettings } from '../../proxy/settings.ts';
import type { FromWorker, ToWorker } from '../../proxy/supervisor.ts';
import { tickMs } from '../../proxy/supervisor-core.ts';
import { type ProxyWorker, startProxyWorker } from '../../proxy/worker.ts';
import { extraAuthorities, trustOnly } from '../security/authorities.ts';
import { readListenerCertificate } from '../security/certificates.ts';
import { openLinkKey } from '../security/link-keys.ts';
import type { ProxyConfig } from './config.ts';
import { applyDelta, type SiteKey, type WorkerReport, type WorkerUpdate } from './messages.ts';

/** A report is a heartbeat too, and comes before the supervisor would take the worker for blocked. */
const reportMs = 5 * tickMs;
/** How long after its drain time a worker exits in any case. */
const exitMs = 5_000;

function send(message: FromWorker<WorkerReport>, sent = (): void => {}, socket?: Socket): void {
  // If the supervisor is gone, `disconnect` follows.
  if (process.connected) process.send?.(message, socket, { keepOpen: true }, sent);
  else sent();
}

const handOver: HandOver = (snapshot, socket) =>
  send({ kind: 'session', snapshot }, () => socket.destroy(), socket);

const reportOf = (worker: ProxyWorker): FromWorker<WorkerReport> => ({
  kind: 'heartbeat',
  report: { stats: worker.stats(), blocklist: worker.blocklist(), recording: worker.takeRecording() },
});

export function runProxyWorker(): void {
  tuneRuntime();
  shareLookups();
  let table: RouteTable = { sites: [], tenants: [] };
  const listeners = new Set<(table: RouteTable) => void>();
  let refreshedAt = Number.NEGATIVE_INFINITY;
  const routes: RouteSource = {
    table: () => table,
    onChange(listener) {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
    refresh() {
      // Each login of a crowd asks for this.
      if (nodeClock.now() - refreshedAt < refreshIntervalMs) return;
      refreshedAt = nodeClock.now();
      send({ kind: 'refresh' });
    },
  };
  const settings = proxyParametersSchema.parse({});
  const keys = new SiteKeys();
  let worker: ProxyWorker | null = null;
  // Without clients, the reports are enough: a kill during a short pause would then disconnect nobody.
  const heartbeats = new Periodic(nodeClock, tickMs, () => {
    send({ kind: 'heartbeat' });
    return worker?.hasConnections === true ? tickMs : null;
  });
  let stopping: Promise<void> | null = null;
  const close = async (to?: HandOver): Promise<void> => {
    if (worker === null) process.exit(0);
    // A socket on its way to a supervisor that has died is never confirmed.
    setTimeout(() => process.exit(0), settings.drainMs + exitMs);
    await worker.close(settings.drainMs, to);
    // This message is sent only when the supervisor has received every socket.
    send(reportOf(worker), () => process.exit(0));
  };
  const stop = (to?: HandOver): void => {
    stopping ??= close(to);
  };

  process.on('message', (message: ToWorker<WorkerUpdate>, socket: Socket | undefined) => {
    if (message.kind === 'stop') return stop();
    if (message.kind === 'retire') return stop(handOver);
    if (message.kind === 'check')
      return void worker?.check().then(result => send({ kind: 'checked', result }));
    if (message.kind === 'connection') {
      send({ kind: 'accepted' });
      if (socket === undefined) return;
      heartbeats.start();
      if (message.snapshot === undefined) worker?.accept(socket);
      else worker?.resume(socket, message.snapshot as ConnectionSnapshot);
      return;
    }
    const { start, live, reload, routes: delta } = message.update;
    if (reload) process.emit('SIGHUP');
    if (live !== undefined) {
      // Parsing supplies the parameters that an older supervisor does not know.
      Object.assign(settings, proxyParametersSchema.parse(live.parameters));
      keys.setSites(live.sites);
      setPinSuccessors(live.pinSuccessors ?? {});
    }
    table = applyDelta(table, delta);
    keys.addLinked(table);
    for (const listener of listeners) listener(table);
    if (start !== undefined) worker = startWorker(start, settings, keys, routes);
  });
  // Without the supervisor its routes would go stale.
  process.on('disconnect', () => stop());
  if (!process.connected) stop();
}

function startWorker(
  { config, version }: { readonly config: ProxyConfig; readonly version: string },
  settings: ProxySettings,
  keys: SiteKeys,
  routes: RouteSource,
): ProxyWorker {
  const logger = nodeLogger(config.logLevel).child({ pid: process.pid });
  const certificate = readListenerCertificate('sql', config.sql);
  const required = config.refusesPlaintext ?? config.sql.tlsRequired === true;
  const { tls, tlsCaFile } = config.servers;
  const authorities = tls && tlsCaFile !== null ? trustOnly(tlsCaFile) : extraAuthorities();
  if (certificate !== null || tls)
    void import('../security/certificate-watch.ts').then(({ watchCertificates }) =>
      watchCertificates([certificate], logger, nodeClock, authorities),
    );
  const worker = startProxyWorker({
    routes,
    settings,
    siteKeys: keys.all,
    tokenHashes: keys.tokenHashes,
    pairs: keys.pairs,
    // The certificate is renewed in place.
    clientTls: certificate && Object.assign(certificate.server, { required }),
    serverTls: tls ? {} : null,
    version,
    clock: nodeClock,
    random: nodeRandom,
    logger,
  });
  send(reportOf(worker));
  setInterval(() => send(reportOf(worker)), reportMs);
  return worker;
}

/** The connectable sites' keys, and those that linked sites have issued for single tenants. */
class SiteKeys {
  readonly all = new Map<string, string>();
  readonly tokenHashes = new Map<string, string>();
  readonly pairs = new Map<string, string>();
  #sites: readonly SiteKey[] = [];
  #seen = new WeakSet<object>();

  setSites(sites: readonly SiteKey[]): void {
    for (const { id } of this.#sites) this.all.delete(id);
    for (const { id, key } of sites) this.all.set(id, key);
    this.tokenHashes.clear();
    for (const { id, tokenHash } of sites) if (tokenHash !== undefined) this.tokenHashes.set(id, tokenHash);
    this.pairs.clear();
    for (const [id, pair] of pairsOf(sites)) this.pairs.set(id, pair);
    this.#sites = sites;
    this.#seen = new WeakSet();
  }

  addLinked({ tenants }: RouteTable): void {
    for (const route of tenants) {
      const { site, identity, sealedKey } = route;
      if (sealedKey === undefined || this.#seen.has(route)) continue;
      this.#seen.add(route);
      const [key] = this.#sites.flatMap(home => openLinkKey(home.key, identity, sealedKey) ?? []);
      if (key !== undefined) this.all.set(`${site}/${identity}`, key);
    }
  }
}
