/** The cluster's event history, newest first. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { ClusterEvent, EventModule } from '../api/cluster/event-types.ts';
import type { Overview } from '../api/status/overview-types.ts';
import { eventText } from '../client/event-text.ts';
import { momentText } from '../client/survival-text.ts';
import { api, useLoaded } from './live.ts';
import { ErrorNotice, Named, Table } from './widgets.tsx';

const rowsMax = 200;
const reloadMs = 5_000;

const filters: readonly (readonly [EventModule | null, string])[] = [
  [null, 'All'],
  ['AUDIT', 'Audit'],
  ['ROLE', 'Roles'],
  ['ELECTION', 'Leaders'],
  ['ARBITRATION', 'Degrades'],
];

export function EventsPage({ overview }: { overview: Overview }): JSX.Element {
  const [module, setModule] = useState<EventModule | null>(null);
  const { value: events, error } = useLoaded(
    () => api.call('event-list', { module, limit: rowsMax }),
    `${module} ${Math.floor(overview.time / reloadMs)}`,
  );
  const sqlAddresses = new Map(overview.servers.map(({ address, sqlAddress }) => [address, sqlAddress]));
  return (
    <section class="card rows">
      <div class="title">
        <h1>Events</h1>
        <div class="segments">
          {filters.map(([each, label]) => (
            <button type="button" key={label} aria-pressed={each === module} onClick={() => setModule(each)}>
              {label}
            </button>
          ))}
        </div>
      </div>
      {error !== null && <ErrorNotice error={error} />}
      <Table columns={{ Time: '', Tenant: '', Event: 'grow', Server: 'wide' }}>
        {events?.toReversed().map(event => (
          <EventRow
            key={`${event.time} ${event.address} ${event.tenant} ${event.event}`}
            event={event}
            server={sqlAddresses.get(event.address) ?? event.address}
          />
        ))}
      </Table>
      {events?.length === 0 && <p class="muted">No events.</p>}
      {events?.length === rowsMax && (
        <p class="muted">
          For older events, run <code>obstandby events --limit 1000</code>.
        </p>
      )}
    </section>
  );
}

function EventRow({ event, server }: { event: ClusterEvent; server: string }): JSX.Element {
  const { subject, what, note, error } = eventText(event);
  return (
    <tr>
      <td>{momentText(event.time)}</td>
      <td>{subject}</td>
      <td class="grow">
        {event.module === 'AUDIT' ? <code>{what}</code> : <Named text={what} />}{' '}
        {error !== null && <span class="status critical">failed: {error} </span>}
        <span class="muted">{note}</span>
      </td>
      <td class="wide">{server}</td>
    </tr>
  );
}
