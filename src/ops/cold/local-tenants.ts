/** Reports this server's cold replicas without waking them, and wakes those whose records are gone or due. */
import type { FollowingState, LedState } from '../../api/status/tenant-state.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import type { TenantId } from '../../base/scalars.ts';
import type { Topology } from '../../cluster/topology.ts';
import { FailureLog } from '../../platform/failure-log.ts';
import { asFollower, type ColdStanding, coldState, isHeard } from '../../replica/cold/report.ts';
import { forecastRestartCheck, isArchiveRead } from '../../replica/cold/restart-forecast.ts';
import type { ColdView } from '../../replica/cold/view.ts';
import type { ColdReports, TenantHost } from '../../replica/host.ts';
import { withLease } from '../../replica/status/replica-state.ts';
import type { TenantRegistry } from '../../replica/lifecycle/tenant-registry.ts';
import { speakerOf } from './placement.ts';
import { StandbyArchives } from './standby-archives.ts';

export interface LocalColdTenantsOptions {
  readonly host: TenantHost;
  readonly registry: TenantRegistry;
  readonly view: ColdView;
  readonly topology: () => Topology | null;
  readonly isEnabled: boolean;
  readonly isRecovering: () => boolean;
}

export class LocalColdTenants implements ColdReports {
  readonly #options: LocalColdTenantsOptions;
  /** What the reports of all tenants depended on at the last review. */
  #conditions = '';
  readonly #failures: FailureLog;
  readonly #archives: StandbyArchives;
  /** Each announcement has the replica reported to the root service and to the proxies again. */
  readonly #unannounced = new Set<TenantId>();
  readonly #removingRecords = new Set<TenantId>();

  constructor(options: LocalColdTenantsOptions) {
    this.#options = options;
    this.#failures = new FailureLog(options.host, 'cold tenants');
    this.#archives = new StandbyArchives(options.host);
  }

  standing(id: TenantId): ColdStanding | null {
    const { host, registry, view } = this.#options;
    const entry = view.entries.get(id);
    if (entry === undefined || entry.number !== registry.replica(id)?.cold?.number) return null;
    const [{ head }, topology] = [view, this.#options.topology()];
    const speaker = topology && speakerOf(topology, id);
    if (head === null || speaker === null) return null;
    const forecast = forecastRestartCheck(entry, head, host.siteLease.held);
    return {
      entry,
      head,
      speaker,
      forecast,
      isUnconfirmed: forecast.site !== null,
      isHeard: isHeard(head, entry.peer, host.clock.wall()),
    };
  }

  state(id: TenantId, withFollowers: boolean): LedState | FollowingState | undefined {
    const { host, registry } = this.#options;
    const standing = this.standing(id);
    const speaks = standing?.speaker === host.self;
    const snapshot = speaks || withFollowers ? registry.replica(id)?.snapshot : undefined;
    if (standing === null || snapshot === undefined) return undefined;
    const state = coldState(
      withDefaultLimit(snapshot.info, host.settings.engine.sizeBytesMax),
      standing,
      host.clock.wall(),
    );
    if (!speaks) return asFollower(state);
    return withLease(host, { ...state, report: this.#archives.withObstacle(state.report, standing.entry) });
  }

  /**
   * Called when another site asks for a tenant. If a cold primary stays without a leader for long, that site
   * takes it for dead and may fail over. A cold record lets the next leader skip parts of the restart check
   * (its waiver), so this server removes the record now, and the waiver expires before such a failover
   * (W1). If the removal fails, the other site's next request repeats it.
   */
  noteProbe(id: TenantId): void {
    const { host, view } = this.#options;
    if (view.entries.get(id)?.role !== 'PRIMARY' || this.#removingRecords.has(id)) return;
    this.#removingRecords.add(id);
    this.#failures
      .attempt('end the record of a tenant that another site asks for', host.store.startState(id, true))
      .then(() => this.#removingRecords.delete(id), host.onFatal);
  }

  /**
   * Wakes the cold replicas whose records are gone or due, and announces that their status may have changed.
   * It visits only `changed`, unless a condition has changed on which the status of every tenant depends.
   * Those change several times during a recovery, so the announcements wait for its end.
   */
  review(changed: Iterable<TenantId>): void {
    const { host, registry, view, topology, isEnabled, isRecovering } = this.#options;
    const { head } = view;
    const conditions = JSON.stringify([
      topology()?.servers.map(({ status, stopTime }) => [status, stopTime]),
      head &&
        Object.entries(head.contacts).map(([peer, { run, peerRun }]) => [
          run,
          peerRun,
          isHeard(head, peer, host.clock.wall()),
        ]),
      head?.run,
      // A paired site may have promised to claim its failovers in the archive. A restarted primary may then
      // accept writes once that archive has been read, so its status depends on those reads.
      head?.promised && [head.promised, head.checked, Object.values(head.archives).map(isArchiveRead)],
      head?.decisions?.map(({ time, sites }) => [time, sites]),
      host.siteLease.held?.isAssured,
    ]);
    const ids = conditions === this.#conditions ? changed : registry.ids();
    this.#conditions = conditions;
    for (const id of ids) {
      const mark = registry.replica(id)?.cold;
      if (mark === undefined) continue;
      const entry = view.entries.get(id);
      const isOver = head !== null && (entry?.number !== mark.number || entry.isDue === true);
      if (isOver || !isEnabled) registry.want(id, 'owed');
      this.#unannounced.add(id);
    }
    if (isRecovering()) return;
    for (const id of this.#unannounced) registry.announce(id);
    this.#unannounced.clear();
  }
}

/** The server's size limit may have changed since the tenant became cold. */
const withDefaultLimit = (info: TenantInfo, limitBytes = 0): TenantInfo =>
  info.usage?.isDefaultLimit === true ? { ...info, usage: { ...info.usage, limitBytes } } : info;
