/**
 * Answers a proxy's probes. Each probe starts a query on the tenant's engine, and is answered at once with
 * how long the previous query has been running. The proxy can thus tell a hung process from an engine that is
 * busy or stuck.
 */
import { z } from 'zod';
import { isSurvivable, ObError } from '../base/errors.ts';
import type { MonoMs } from '../base/scalars.ts';
import type { PacketChannel } from '../mysql/packet-channel.ts';
import { noBytes, noReplica, proxyCommand, type ReplicaReport } from '../mysql/proxy-frames.ts';
import { decodeJson, type ProxyClaim } from '../mysql/proxy-login.ts';
import type { Clock } from '../platform/clock.ts';
import type { TenantEngine } from '../tenant/engine.ts';
import type { TenantDirectory } from './directory.ts';
import { leaderOf, type ProxyConnection } from './proxy-connection.ts';

const namesSchema = z.array(z.string());

/** A proxy that awaits a leader probes many times a second. Release 0.2.0 does so for all its tenants. */
const queryGapMs = 200;
/** The gap grows with the tenants that the proxy watches, to one query for each such time. */
const queryGapMsPerTenant = 40;
const queryGapMsMax = 5_000;

/** The last probe query of each engine. All proxies share it. */
const queries = new WeakMap<TenantEngine, { readonly began: MonoMs; isRunning: boolean }>();

export async function serveProbes(
  channel: PacketChannel,
  proxy: ProxyConnection,
  claim: ProxyClaim,
  directory: TenantDirectory,
  clock: Clock,
): Promise<void> {
  let gapMs = queryGapMs;
  const reportOf = (name: string): ReplicaReport => {
    try {
      const tenant = directory.find(name);
      const status = tenant?.status() ?? noReplica(null);
      if (claim.signedWith === 'tenant-key' && status.identity !== claim.identity) return noReplica(null);
      if (tenant === undefined || status.identity === null) return noReplica(status.leader);
      return { ...status, stalledMs: query(tenant.engine, clock.now(), gapMs) };
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      return noReplica(leaderOf(error));
    }
  };
  await proxy.send(noBytes);
  for (let packet = await channel.next(); packet !== undefined; packet = await channel.next()) {
    const { payload } = packet;
    if (payload[0] !== proxyCommand.probe)
      throw new ObError('OBS_SQL_UNKNOWN_COMMAND', { command: payload[0] ?? 'none' });
    const names = decodeJson(namesSchema, payload.subarray(1), 'probe');
    gapMs = Math.max(gapMs, Math.min(queryGapMsMax, names.length * queryGapMsPerTenant));
    await proxy.send(Buffer.from(JSON.stringify(names.map(reportOf))));
  }
}

/** Starts a query unless one is running or has just run. Returns the age of a running one. */
function query(engine: TenantEngine, now: MonoMs, gapMs: number): number {
  const last = queries.get(engine);
  if (last?.isRunning === true) return now - last.began;
  if (last !== undefined && now - last.began < gapMs) return 0;
  const session = engine.openSession({ internal: true, weak: true });
  const started = { began: now, isRunning: true };
  queries.set(engine, started);
  const finish = (): Promise<void> => {
    started.isRunning = false;
    return session.close();
  };
  // An engine that reports an error is not hung, and its clients get that error themselves.
  void session
    .execute({ sql: 'SELECT 1 FROM sqlite_schema LIMIT 1', parameters: [], rowsMax: 1 })
    .then(finish, finish);
  return 0;
}
