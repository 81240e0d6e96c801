/**
 * Answers a proxy's probes from what the server has in memory. A tenant that a probe names is in demand. One
 * that is merely watched is not touched, so its database can close.
 *
 * While requests wait at the proxy, the server holds a probe until a watched tenant changes.
 */
import { isObError, isSurvivable, ObError } from '../base/errors.ts';
import { comparedTenantsMax, longRequestMs, watchedTenantsMax } from '../mysql/limits.ts';
import type { PacketChannel } from '../mysql/packet-channel.ts';
import type { Packet } from '../mysql/packet-reader.ts';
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
  const lacksLease = (name: string, { identity, leads, writable }: ReplicaReport): boolean =>
    identity !== null && !(leads && writable) && directory.find(name, 'watch')?.writable() === true;
  const watched = new WatchedTenants(reportOf, lacksLease);
  const unwatch = directory.onChange?.(name => watched.noteChange(name));
  const holds = unwatch !== undefined;
  try {
    // This response completes the login.
    await proxy.send(Buffer.alloc(0));
    let next: Promise<Packet | undefined> | undefined;
    for (let packet = await channel.next(); packet !== undefined; packet = await (next ?? channel.next())) {
      next = undefined;
      const [command] = packet.payload;
      if (command === proxyCommand.release) continue;
      if (command !== proxyCommand.watch)
        throw new ObError('OBS_SQL_UNKNOWN_COMMAND', { command: command ?? 'none' });
      const probe = decodeJson(watchProbeSchema, packet.payload.subarray(1), 'probe');
      let reports = watched.serve(probe);
      if (probe.hold === 'now' && holds && reports.length === 0) {
        next = channel.next();
        reports = await watched.changes(probe.stalledMsMax, next);
      }
      const statuses = probe.logins?.map(statusOf);
      const isBare = statuses === undefined && !(holds && probe.hold === 'offer');
      const response = isBare ? reports : { reports, statuses: statuses ?? [], ...(holds && { holds }) };
      await proxy.send(Buffer.from(JSON.stringify(response)));
    }
  } finally {
    unwatch?.();
  }
}

type Reports = [name: string, report: ReplicaReport][];

/**
 * The tenants that one probe connection watches. All their reports are compared at each regular probe,
 * because no event announces that a lease has run out.
 */
class WatchedTenants {
  readonly #reportOf: Reporter;
  readonly #lacksLease: (name: string, report: ReplicaReport) => boolean;
  /** The other probes compare only these: those with an event, and those that can recover without one. */
  readonly #unsure = new Set<string>();
  #onChange: (() => void) | undefined;
  /** What the proxy has last been told, by name. */
  readonly #told = new Map<string, { readonly report: ReplicaReport; readonly isStalled: boolean }>();

  constructor(reportOf: Reporter, lacksLease: (name: string, report: ReplicaReport) => boolean) {
    this.#reportOf = reportOf;
    this.#lacksLease = lacksLease;
  }

  noteChange(name: string): void {
    if (!this.#told.has(name)) return;
    this.#unsure.add(name);
    this.#onChange?.();
  }

  /** Throws OBS_SQL_MALFORMED_PACKET. */
  serve({ ask, spare = [], forget, wantsChanges, stalledMsMax }: WatchProbe): Reports {
    for (const name of forget) {
      this.#told.delete(name);
      this.#unsure.delete(name);
    }
    const closed = new Set(spare.filter(name => this.#reportOf(name, 'watch').identity === null));
    const asked = new Set(ask);
    const reports: Reports = [...asked].map(name => {
      const report = this.#reportOf(name, closed.has(name) ? 'watch' : 'use');
      this.#note(name, report, stalledMsMax);
      return [name, report];
    });
    if (this.#told.size > watchedTenantsMax)
      throw new ObError('OBS_SQL_MALFORMED_PACKET', { what: 'number of watched tenants' });
    const others = (wantsChanges ? [...this.#told.keys()] : this.#nextUnsure).filter(
      name => !asked.has(name),
    );
    return [...reports, ...this.#compare(others, stalledMsMax)];
  }

  /** Waits for changes until `released` settles. It does not wait while tenants remain to be compared. */
  async changes(stalledMsMax: number, released: Promise<unknown>): Promise<Reports> {
    let isReleased = false;
    const release = (): void => {
      isReleased = true;
      this.#onChange?.();
    };
    released.then(release, release);
    let reports: Reports = [];
    while (!isReleased && reports.length === 0 && this.#unsure.size === 0) {
      await new Promise<void>(resolve => {
        this.#onChange = resolve;
      });
      reports = this.#compare(this.#nextUnsure, stalledMsMax);
    }
    return reports;
  }

  get #nextUnsure(): string[] {
    return [...this.#unsure.values().take(comparedTenantsMax)];
  }

  #compare(names: readonly string[], stalledMsMax: number): Reports {
    const reports: Reports = [];
    for (const name of names) {
      const [told, report] = [this.#told.get(name), this.#reportOf(name, 'watch')];
      const isSame = routingFields.every(field => report[field] === told?.report[field]);
      if (!isSame || report.stalledMs > stalledMsMax !== told?.isStalled) reports.push([name, report]);
      this.#note(name, report, stalledMsMax);
    }
    return reports;
  }

  #note(name: string, report: ReplicaReport, stalledMsMax: number): void {
    const isStalled = report.stalledMs > stalledMsMax;
    this.#told.set(name, { report, isStalled });
    // Those that stay unsure take turns.
    this.#unsure.delete(name);
    if (isStalled || this.#lacksLease(name, report)) this.#unsure.add(name);
  }
}

const routingFields = replicaReportSchema.keyof().exclude(['scn', 'stalledMs']).options;
