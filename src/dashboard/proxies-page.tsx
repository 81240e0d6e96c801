/** Shows and changes the site's proxy fleets: their proxies, parameters, performance and requests. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { FleetInfo, ProxyInfo } from '../api/proxy/fleet-types.ts';
import type { Overview } from '../api/status/overview-types.ts';
import {
  parameterTables,
  performanceTables,
  proxiesTable,
  requestTables,
  type TextTable,
} from '../client/fleet-tables.ts';
import { type FleetAction, fleetActions, siteActions } from './fleet-actions.ts';
import { FleetDialog } from './fleet-dialog.tsx';
import { api, useLoaded } from './live.ts';
import { ProxyCard } from './proxy-card.tsx';
import { useMayOperate } from './session.tsx';
import { Advice, ErrorNotice, Pending, Table } from './widgets.tsx';

const reloadMs = 2_000;
const rowsMax = 50;

const views = {
  Performance: async (fleet: string) => performanceTables(await api.call('proxy-performance', { fleet })),
  Requests: async (fleet: string) => requestTables(await api.call('proxy-requests', { fleet })),
  Parameters: async (fleet: string) => parameterTables(await api.call('proxy-parameters', { fleet })),
};
type View = keyof typeof views;

export function ProxiesPage({ overview }: { overview: Overview }): JSX.Element {
  const tick = String(Math.floor(overview.time / reloadMs));
  const { value, error } = useLoaded(() => api.call('proxy-list', {}), tick);
  const [action, setAction] = useState<FleetAction | null>(null);
  const { fleets = [], unmanaged = [] } = value ?? {};
  // Every proxy reports to this server, but only some are connected to its fleet service.
  const { proxies } = overview;
  return (
    <>
      {proxies.length > 0 && (
        <div class="sites">
          {proxies.map(proxy => (
            <ProxyCard key={proxy.name} proxy={proxy} />
          ))}
        </div>
      )}
      {(value === null || error !== null) && <Pending error={error} />}
      {fleets.map(fleet => (
        <FleetCard key={fleet.name} fleet={fleet} unmanaged={unmanaged} tick={tick} onChoose={setAction} />
      ))}
      {value !== null && (
        <section class="card">
          {unmanaged.length > 0 ? (
            <TitledTable {...proxiesTable('Proxies in no fleet', unmanaged)} />
          ) : (
            <>
              <h2>Fleets</h2>
              <p class="muted">
                <Advice text={fleetsText(fleets.length, proxies.length)} />
              </p>
            </>
          )}
          <Buttons actions={siteActions(unmanaged)} onChoose={setAction} />
        </section>
      )}
      {action !== null && <FleetDialog action={action} onClose={() => setAction(null)} />}
    </>
  );
}

function fleetsText(fleets: number, proxies: number): string {
  const purpose = 'A fleet lets you configure, restart and upgrade proxies from this site.';
  if (fleets > 0) return purpose;
  return proxies > 0
    ? `This site manages none of the proxies above. ${purpose}`
    : `No proxy reports to this site. Set one up with obstandby invite proxy NAME. ${purpose}`;
}

function FleetCard(props: {
  fleet: FleetInfo;
  unmanaged: readonly ProxyInfo[];
  tick: string;
  onChoose: (action: FleetAction) => void;
}): JSX.Element {
  const { fleet, unmanaged, tick, onChoose } = props;
  const { name, clusters, proxies, operation } = fleet;
  const [view, setView] = useState<View>('Performance');
  const tables = useLoaded(() => views[view](name), `${view} ${tick}`);
  const known = useLoaded(() => api.call('proxy-parameters', { fleet: name }), name);
  const parameters = known.value?.parameters.map(parameter => parameter.name) ?? [];
  return (
    <section class="card">
      <h1>
        {name} <span class="muted">Fleet for {clusters.join(', ')}</span>
      </h1>
      {operation !== null && <p class="status busy">Running {operation}</p>}
      <TitledTable {...proxiesTable('Proxies', proxies)} limit={proxies.length} />
      <Buttons actions={fleetActions(fleet, unmanaged, parameters)} onChoose={onChoose} />
      <p class="segments">
        {(Object.keys(views) as View[]).map(each => (
          <button key={each} type="button" aria-pressed={each === view} onClick={() => setView(each)}>
            {each}
          </button>
        ))}
      </p>
      {tables.error !== null && <ErrorNotice error={tables.error} />}
      {tables.value?.map(table => (
        <TitledTable key={table.title} {...table} />
      ))}
    </section>
  );
}

/** An action with nothing to choose from is disabled. */
function Buttons(props: {
  actions: FleetAction[];
  onChoose: (action: FleetAction) => void;
}): JSX.Element | null {
  if (!useMayOperate()) return null;
  return (
    <div class="actions">
      {props.actions.map(action => (
        <button
          key={action.label}
          type="button"
          disabled={action.fields.some(({ choices }) => choices?.length === 0)}
          onClick={() => props.onChoose(action)}
        >
          {action.label}
        </button>
      ))}
    </div>
  );
}

const columnClass = (heading = ''): string =>
  ['Digest', 'Drift', 'Reason', 'Description'].includes(heading) ? 'grow' : '';

const TitledTable = ({
  title,
  header,
  rows,
  limit = rowsMax,
}: TextTable & { limit?: number }): JSX.Element => (
  <>
    <h2>
      {title} {rows.length === 0 && <span class="muted">None</span>}
    </h2>
    {rows.length > 0 && (
      <div class="scroll">
        <Table columns={Object.fromEntries(header.map(text => [text, '']))}>
          {rows.slice(0, limit).map((row, index) => (
            <tr key={index}>
              {row.map((text, column) => (
                <td key={column} class={columnClass(header[column])}>
                  {text}
                </td>
              ))}
            </tr>
          ))}
        </Table>
      </div>
    )}
  </>
);
