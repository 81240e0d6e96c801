/**
 * Records this server's events and reads the cluster's. `record` writes a log line and queues the event; a
 * background task stores the queue in the sys tenant and retries until it can. Recording must never wait or
 * fail: a failover runs when things are broken.
 */
import type { ServerEventInfo } from '../../api/cluster/cluster-types.ts';
import type { EventFilter } from '../../api/cluster/event-filter.ts';
import type { ClusterEvent, EventModule } from '../../api/cluster/event-types.ts';
import { isFatal } from '../../base/errors.ts';
import { sysTenantId } from '../../base/scalars.ts';
import type { Topology } from '../../cluster/topology.ts';
import { type Timer, within } from '../../platform/clock.ts';
import type { Random } from '../../platform/random.ts';
import type { ServicePorts } from '../../platform/service-ports.ts';
import type { HistoryEvent, HistoryQuery, StoredHistoryEvent } from '../../sys/history-table.ts';
import type { SysStore } from '../../sys/sys-store.ts';
import {
  eventBatchMax,
  eventQueueMax,
  eventRetryMs,
  eventStopMs,
  eventTextMax,
  recordedServerEventsMax,
} from './limits.ts';

export interface NewEvent extends Pick<ClusterEvent, 'tenant' | 'event' | 'detail'> {
  readonly module: EventModule;
}

export interface EventLogOptions extends ServicePorts {
  /** This server's cluster address. */
  readonly address: string;
  readonly store: Pick<SysStore, 'addHistory' | 'history' | 'degrades'>;
  readonly topology: () => Pick<Topology, 'servers' | 'tenants'> | null;
  readonly random: Random;
}

const shortened = (text: string): string =>
  text.length > eventTextMax ? `${text.slice(0, eventTextMax - 1).toWellFormed()}…` : text;

export class EventLog {
  readonly #options: EventLogOptions;
  #queue: (HistoryEvent & { readonly number: number })[] = [];
  #recorded = 0;
  /** Identifies this run of the server; null unless it is started. */
  #runId: string | null = null;
  #storing: Promise<void> | null = null;
  #retry: Timer | null = null;
  #isFailing = false;

  constructor(options: EventLogOptions) {
    this.#options = options;
  }

  /** Events that were recorded earlier are stored now. */
  start(): void {
    this.#runId = this.#options.random.uuid();
    this.#store();
  }

  /** Waits briefly for a write in progress. Events that are still queued remain only in the server's log. */
  async stop(): Promise<void> {
    if (this.#storing !== null) await within(this.#options.clock, eventStopMs, this.#storing);
    this.#runId = null;
    this.#retry?.cancel();
  }

  record(
    { module, event, tenant: name, detail: given }: NewEvent,
    time: number = this.#options.clock.wall(),
  ): void {
    const { address, topology, logger } = this.#options;
    const tenant = name === null ? null : shortened(name);
    const detail = Object.fromEntries(
      Object.entries(given).map(([key, value]) => [
        key,
        typeof value === 'string' ? shortened(value) : value,
      ]),
    );
    logger.info({ module, event, tenant, detail }, 'cluster event');
    const tenantId = topology()?.tenants.find(each => each.name === tenant)?.tenantId ?? sysTenantId;
    this.#recorded += 1;
    const number = this.#recorded;
    this.#queue.push({ number, time, address, tenantId, tenant, module, event, detail });
    if (this.#queue.length > eventQueueMax) this.#queue.shift();
    this.#store();
  }

  /** The newest events that match, oldest first. */
  async latest(filter: EventFilter): Promise<ClusterEvent[]> {
    const { store, topology } = this.#options;
    const degrades = (await readPages(query => store.degrades(query), filter)).map(event => {
      const server = topology()?.servers.find(({ nodeId }) => nodeId === event.detail['replica']);
      return server === undefined ? event : { ...event, detail: { ...event.detail, server: server.address } };
    });
    const recorded = await readPages(query => store.history(query), filter);
    return byTime([...degrades, ...recorded]).slice(-filter.limit);
  }

  /** Adds the newest recorded events to the root service's degrades and upgrades, oldest first. */
  async withRecorded(degrades: readonly ServerEventInfo[]): Promise<ServerEventInfo[]> {
    const filter = { module: null, tenant: null, limit: recordedServerEventsMax };
    const recorded = await readPages(query => this.#options.store.history(query), filter);
    return byTime([...degrades, ...recorded]);
  }

  #store(): void {
    if (this.#runId === null || this.#storing !== null || this.#retry !== null || this.#queue.length === 0)
      return;
    this.#storing = this.#drain().finally(() => {
      this.#storing = null;
      this.#store();
    });
  }

  async #drain(): Promise<void> {
    const { store, clock, logger, onFatal } = this.#options;
    try {
      while (this.#runId !== null && this.#queue.length > 0) {
        const batch = this.#queue.slice(0, eventBatchMax);
        await store.addHistory(
          batch.map(({ number, ...event }) => ({ ...event, uuid: `${this.#runId} ${number}` })),
        );
        this.#queue = this.#queue.filter(event => !batch.includes(event));
        this.#isFailing = false;
      }
    } catch (error) {
      if (this.#runId === null) return;
      if (isFatal(error)) onFatal(error);
      if (!this.#isFailing) logger.warn({ error: String(error) }, 'cannot store cluster events; retrying');
      this.#isFailing = true;
      this.#retry = clock.after(eventRetryMs, () => {
        this.#retry = null;
        this.#store();
      });
    }
  }
}

const byTime = <Event extends { readonly time: number }>(events: readonly Event[]): Event[] =>
  events.toSorted((one, other) => one.time - other.time);

async function readPages(
  read: (query: HistoryQuery) => Promise<readonly StoredHistoryEvent[]>,
  filter: EventFilter,
): Promise<ClusterEvent[]> {
  const { since = 0, until = Number.POSITIVE_INFINITY } = filter;
  const events: StoredHistoryEvent[] = [];
  for (let beforeId: number | null = null; events.length < filter.limit;) {
    const limit = Math.min(eventBatchMax, filter.limit - events.length);
    const page = await read({ ...filter, beforeId, limit });
    // The query of degrades ignores the period.
    events.push(...page.filter(({ time }) => since <= time && time <= until));
    if (page.length < limit) break;
    beforeId = page.at(-1)?.id ?? null;
  }
  return events.reverse().map(({ id: _id, ...event }) => event);
}
