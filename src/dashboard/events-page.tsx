/** The cluster's event history, newest first. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { ClusterEvent, EventModule } from '../api/cluster/event-types.ts';
import type { Overview } from '../api/status/overview-types.ts';
import { eventText } from '../client/event-text.ts';
import { momentText } from '../client/survival-text.ts';
import { api, useLoaded, useParameter } from './live.ts';
import { isReportedCommand, loadRoleCommands } from './role-commands.ts';
import { ErrorNotice, Named, Table, TenantFilter } from './widgets.tsx';

const rowsMax = 200;
const reloadMs = 5_000;

const filters: readonly (readonly [EventModule | null, string])[] = [
  [null, 'All'],
  ['AUDIT', 'Audit'],
  ['ROLE', 'Roles'],
  ['ELECTION', 'Leaders'],
  ['ARBITRATION', 'Degrades'],
  ['RESTORE', 'Restore tests'],
  ['JOB', 'Failed jobs'],
];

/** Oldest first. The role changes come with the audit records of their commands, which name the caller. */
async function loadEvents(
  module: EventModule | null,
  tenant: string | null,
): Promise<readonly ClusterEvent[]> {
  const events = await api.call('event-list', { module, tenant, limit: rowsMax });
  if (module !== 'ROLE') return events;
  const changes = events.filter(each => !isReportedCommand(each));
  return [...changes, ...(await loadRoleCommands(tenant))]
    .sort((one, other) => one.time - other.time)
    .slice(-rowsMax);
}

export function EventsPage({ overview }: { overview: Overview }): JSX.Element {
  const [module, setModule] = useState<EventModule | null>(null);
  const [tenant, setTenant] = useParameter('tenant');
  const { value: events, error } = useLoaded(
    () => loadEvents(module, tenant || null),
    `${module} ${tenant} ${Math.floor(overview.time / reloadMs)}`,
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
        <TenantFilter tenant={tenant} overview={overview} onChange={setTenant} />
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
      {module === 'ROLE' && (
        <p class="muted">
          The caller of a role change at another site is listed if that site could reach this one.
        </p>
      )}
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
        {event.module === 'AUDIT' || event.event === 'COMMAND' ? <code>{what}</code> : <Named text={what} />}{' '}
        {error !== null && <span class="status critical">failed: {error} </span>}
        <span class="muted">{note}</span>
      </td>
      <td class="wide">{server}</td>
    </tr>
  );
}
