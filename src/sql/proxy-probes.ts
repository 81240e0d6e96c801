/**
 * Answers a proxy's probes from what the server has in memory. A tenant that a probe names is in demand. One
 * that is merely watched is not touched, so its database can close.
 */
import { isObError, isSurvivable, ObError } from '../base/errors.ts';
import { longRequestMs, watchedTenantsMax } from '../mysql/limits.ts';
import type { PacketChannel } from '../mysql/packet-channel.ts';
import {
  noReplica,
  proxyCommand,
  type ReplicaReport,
  replicaReportSchema,
  type WatchProbe,
  watchProbeSchema,
} from '../mysql/proxy-frames.ts';
import { decodeJson, type EarlyCheck, type ProxyClaim } from '../mysql/proxy-login.ts';
import type { TenantDirectory, TenantInterest } from './directory.ts';
import { leaderOf, type ProxyConnection } from './proxy-connection.ts';

type Reporter = (name: string, interest: TenantInterest) => ReplicaReport;

/** `earlyStatus` throws if the login must wait. */
export async function serveProbes(
  channel: Pick<PacketChannel, 'next'>,
  proxy: Pick<ProxyConnection, 'send'>,
  claim: ProxyClaim,
  directory: TenantDirectory,
  earlyStatus: (check: EarlyCheck) => number,
): Promise<void> {
  const isKeyFor = (identity: string | null): boolean =>
    claim.signedWith === 'site-key' || identity === claim.identity;
  const stateOf: Reporter = (name, interest) => {
    try {
      const tenant = directory.find(name, interest);
      const status = tenant?.status(interest) ?? noReplica(null);
      if (!isKeyFor(status.identity)) return noReplica(null);
      if (tenant === undefined || status.identity === null) return noReplica(status.leader);
      const { stalledMs = 0, running } = tenant.engine;
      return {
        ...status,
        stalledMs,
        ...(running !== undefined && running.ms >= longRequestMs && { runsLong: true }),
      };
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      return noReplica(leaderOf(error));
    }
  };
  const reportOf: Reporter = (name, interest) => {
    const state = stateOf(name, interest);
    const isChangingRole =
      state.identity !== null && !state.writable && directory.isChangingRole?.(name) === true;
    const report = {
      ...state,
      failoverMs: directory.failoverMs?.(),
      ...(isChangingRole && { isChangingRole }),
    };
    const waking = directory.waking?.(name);
    const isShown = waking !== undefined && isKeyFor(waking.identity);
    return isShown ? { ...report, isWaking: true } : report;
  };
  const statusOf = (check: EarlyCheck): number | null => {
    try {
      return isKeyFor(check.identity) ? earlyStatus(check) : null;
    } catch (error) {
      // The ordinary login reports the cause.
      if (!isObError(error)) throw error;
      return null;
    }
  };
  const watched = new WatchedTenants(reportOf);
  const responseTo = (payload: Buffer): unknown => {
    if (payload[0] !== proxyCommand.watch)
      throw new ObError('OBS_SQL_UNKNOWN_COMMAND', { command: payload[0] ?? 'none' });
    const probe = decodeJson(watchProbeSchema, payload.subarray(1), 'probe');
    const reports = watched.serve(probe);
    return probe.logins === undefined ? reports : { reports, statuses: probe.logins.map(statusOf) };
  };
  // This response completes the login.
  await proxy.send(Buffer.alloc(0));
  for (let packet = await channel.next(); packet !== undefined; packet = await channel.next())
    await proxy.send(Buffer.from(JSON.stringify(responseTo(packet.payload))));
}

/**
 * The tenants that one probe connection watches. Their reports are compared at each probe, because no event
 * announces that a lease has run out.
 */
class WatchedTenants {
  readonly #reportOf: Reporter;
  /** What the proxy has last been told, by name. */
  readonly #told = new Map<string, { readonly report: ReplicaReport; readonly isStalled: boolean }>();

  constructor(reportOf: Reporter) {
    this.#reportOf = reportOf;
  }

  /** Throws OBS_SQL_MALFORMED_PACKET. */
  serve({ ask, spare = [], forget, wantsChanges, stalledMsMax }: WatchProbe): [string, ReplicaReport][] {
    for (const name of forget) this.#told.delete(name);
    const closed = new Set(spare.filter(name => this.#reportOf(name, 'watch').identity === null));
    const reports = new Map(
      ask.map(name => [name, this.#reportOf(name, closed.has(name) ? 'watch' : 'use')]),
    );
    for (const [name, told] of wantsChanges ? this.#told : []) {
      if (reports.has(name)) continue;
      const report = this.#reportOf(name, 'watch');
      const isSame = routingFields.every(field => report[field] === told.report[field]);
      if (!isSame || report.stalledMs > stalledMsMax !== told.isStalled) reports.set(name, report);
    }
    for (const [name, report] of reports)
      this.#told.set(name, { report, isStalled: report.stalledMs > stalledMsMax });
    if (this.#told.size > watchedTenantsMax)
      throw new ObError('OBS_SQL_MALFORMED_PACKET', { what: 'number of watched tenants' });
    return [...reports];
  }
}

const routingFields = replicaReportSchema.keyof().exclude(['scn', 'stalledMs']).options;
