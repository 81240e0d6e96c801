/** What a tenant's clients do at this site. The server has removed the values from each statement. */
import type { JSX } from 'preact';
import { secondsText } from '../base/quantities.ts';
import { momentText } from '../client/survival-text.ts';
import { api, useLoaded, useNow } from './live.ts';
import { rateText } from './servers.tsx';
import { Pending, Table } from './widgets.tsx';

const reloadMs = 2_500;

export function TenantLoad({ name, isStale }: { name: string; isStale: boolean }): JSX.Element {
  const { value, error } = useLoaded(() => api.tenantActivity(name), String(useNow(reloadMs)));
  if (value === null || error !== null || isStale)
    return (
      <section class="card">
        <h2>Load</h2>
        <Pending error={isStale ? null : error} text={isStale ? 'Unknown' : 'Loading…'} />
      </section>
    );
  const { sessions, inTransaction, statementsPerSecond, busyPercent, running, slow, silentServers } = value;
  return (
    <section class="card rows">
      <h2>
        Load{' '}
        <span class="muted">
          Sessions: {sessions}
          {inTransaction > 0 && `, ${inTransaction} in a transaction`} · Statements:{' '}
          {rateText(statementsPerSecond)} · Busy: {Math.round(busyPercent)} % of one thread
        </span>
      </h2>
      {silentServers > 0 && <p class="status unknown">This leaves out a server that does not report.</p>}
      {running.length + slow.length === 0 ? (
        <p class="muted">No statement is running, and none has been slow in the last hour.</p>
      ) : (
        <Table columns={{ When: '', Took: '', User: 'wide', Connection: 'wide', Statement: 'grow' }}>
          {[...running, ...slow].map(({ time, ms, user, connection, statement, code }) => (
            <tr key={`${time} ${connection}`}>
              <th>{time === undefined ? <span class="status busy">Now</span> : momentText(time)}</th>
              <td>{time === undefined && ms < 1_000 ? 'under 1 s' : secondsText(ms / 1_000)}</td>
              <td class="wide">{user}</td>
              <td class="wide">{connection}</td>
              <td class="grow">
                {statement === null ? 'Idle in a transaction' : <code>{statement}</code>}{' '}
                {code !== undefined && <span title={code}>failed</span>}
              </td>
            </tr>
          ))}
        </Table>
      )}
      {running.length > 0 && (
        <p class="muted">
          In this tenant, <code>SHOW FULL PROCESSLIST</code> has the values, and <code>KILL</code> ends a
          connection.
        </p>
      )}
    </section>
  );
}
