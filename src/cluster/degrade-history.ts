/**
 * The degrades and upgrades that this server's replicas have seen, until the root service has stored them.
 *
 * An event is keyed by the version of the config record that made the change, and every replica reports it,
 * so the history survives the leader's death. Each record must therefore be examined as it takes effect: a
 * returning replica may hold the record of its degrade for only a few milliseconds before its upgrade.
 */
import { serverEventsReportMax, serverEventsWaitingMax } from '../base/limits.ts';
import type { NodeId, TenantId } from '../base/scalars.ts';
import type { ServicePorts } from '../platform/service-ports.ts';
import type { LocalReplicas } from '../replica/lifecycle/local-replicas.ts';
import type { ServerEvent } from './topology.ts';

export interface DegradeHistoryOptions extends Pick<ServicePorts, 'clock' | 'logger'> {
  readonly self: NodeId;
  readonly replicas: Pick<LocalReplicas, 'find' | 'onChange'>;
  /** What this server's probes say about another server. */
  readonly verdictOn: (node: NodeId) => string;
}

export class DegradeHistory {
  readonly #options: DegradeHistoryOptions;
  /** The degraded members of each open replica that has an arbiter. */
  readonly #degraded = new Map<TenantId, readonly NodeId[]>();
  #events: ServerEvent[] = [];

  /** Create it before the replicas are opened. */
  constructor(options: DegradeHistoryOptions) {
    this.#options = options;
    options.replicas.onChange(tenant => this.#examine(tenant));
  }

  /** The events that the root service has not received yet, up to the limit of one report. */
  get events(): ServerEvent[] {
    return this.#events.slice(0, serverEventsReportMax);
  }

  /** Drops the events that the root service has received. */
  forget(taken: readonly ServerEvent[]): void {
    const known = new Set(taken.map(keyOf));
    this.#events = this.#events.filter(event => !known.has(keyOf(event)));
  }

  #examine(tenant: TenantId): void {
    const { self, replicas } = this.#options;
    const state = replicas.find(tenant)?.state();
    // A closed replica reports neither an arbiter nor degraded members, which is no upgrade.
    if (state === undefined || state.config.arbiter === null) {
      this.#degraded.delete(tenant);
      return;
    }
    const { members, degraded, version } = state.config;
    const before = this.#degraded.get(tenant);
    this.#degraded.set(tenant, degraded);
    if (before === undefined) return;
    // A returning replica does not report its own degrade, because it may learn of it from a later record.
    const gone = degraded.filter(node => !before.includes(node) && (state.isActive || node !== self));
    const back = before.filter(node => members.includes(node));
    const boot = `${tenant}.${version.proposalId}.${version.sequence}`;
    for (const [number, node] of gone.entries()) this.#add(tenant, boot, number, 'DEGRADE', node);
    for (const [number, node] of back.entries()) this.#add(tenant, boot, number, 'UPGRADE', node);
  }

  #add(tenantId: TenantId, boot: string, number: number, event: string, node: NodeId): void {
    const { clock, logger, verdictOn } = this.#options;
    logger.info({ tenant: tenantId, node, event }, 'a replica was degraded or upgraded');
    this.#events.push({
      boot,
      number,
      time: clock.wall(),
      tenantId,
      module: 'ARBITRATION',
      event,
      detail: { replica: node, verdict: verdictOn(node) },
    });
    if (this.#events.length > serverEventsWaitingMax) this.#events.shift();
  }
}

const keyOf = ({ boot, number }: ServerEvent): string => `${boot} ${number}`;
