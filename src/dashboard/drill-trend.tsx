/** The latest drills of a tenant, newest first, with a bar for the time to the first write. */
import type { JSX } from 'preact';
import { bytesText } from '../base/quantities.ts';
import { momentText } from '../client/survival-text.ts';
import { api, useLoaded } from './live.ts';
import { ErrorNotice, Table } from './widgets.tsx';

const drillsShown = 20;

export function DrillTrend({ tenant, time }: { tenant: string; time: number }): JSX.Element | null {
  const { value: drills, error } = useLoaded(
    () => api.call('event-list', { module: 'DRILL', tenant, limit: drillsShown }),
    `${tenant} ${time}`,
  );
  if (drills === null || drills.length === 0) return null;
  const slowestMs = Math.max(...drills.map(({ detail }) => Number(detail['firstWriteMs'])));
  return (
    <section class="card">
      <h2>Drills</h2>
      {error !== null && <ErrorNotice error={error} />}
      <Table columns={{ Time: '', Result: '', 'First write': '', 'Data at risk': '' }}>
        {drills.toReversed().map(({ time, event, detail: { firstWriteMs, atRiskBytes, atRiskMs } }) => (
          <tr key={time}>
            <td>{momentText(time)}</td>
            <td>{event.toLowerCase()}</td>
            <td>
              <meter max={slowestMs} value={Number(firstWriteMs)} /> {firstWriteMs} ms
            </td>
            <td>
              {typeof atRiskBytes === 'number' ? `${bytesText(atRiskBytes)}, ${atRiskMs} ms` : 'unknown'}
            </td>
          </tr>
        ))}
      </Table>
    </section>
  );
}
