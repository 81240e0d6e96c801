/** The site's background jobs: what needs attention, the default schedules, and the latest runs. */
import type { JSX } from 'preact';
import { jobSteps } from '../api/status/job-attention.ts';
import type { JobRun } from '../api/cluster/job-types.ts';
import type { Overview } from '../api/status/overview-types.ts';
import { secondsText } from '../base/quantities.ts';
import { scheduleText } from '../client/schedule-text.ts';
import { momentText } from '../client/survival-text.ts';
import { api, useLoaded, useParameter } from './live.ts';
import { Advice, AdviceList, ErrorNotice, Pending, sentence, Table, TenantFilter } from './widgets.tsx';

const runsMax = 100;
const stepsMax = 10;
const reloadMs = 2_000;

const runHealth: Readonly<Record<JobRun['state'], string>> = {
  queued: 'idle',
  running: 'busy',
  succeeded: 'ok',
  skipped: 'idle',
  failed: 'critical',
};

/** `obstandby jobs history` has the id of a backup. */
const withoutId = (detail: string): string =>
  detail.replace(/^backup \S+?(, |$)/, '').replace(/^because/, 'taken because');

export function JobsPage({ overview }: { overview: Overview }): JSX.Element {
  const [tenant, setTenant] = useParameter('tenant');
  const tick = String(Math.floor(overview.time / reloadMs));
  const { value: list, error } = useLoaded(() => api.call('jobs', { problemsOnly: true }), tick);
  const history = useLoaded(
    () => api.call('job-history', { tenant: tenant || null, limit: runsMax }),
    `${tenant} ${tick}`,
  );
  const own = useLoaded(
    async () => (tenant === '' ? null : api.call('jobs', { tenant })),
    `${tenant} ${tick}`,
  );
  if (list === null) return <Pending error={error} />;
  const runs = (history.value ?? []).filter(run => tenant === '' || run.tenant === tenant);
  const ofTenant = tenant !== '' && own.error === null ? own.value?.jobs : undefined;
  const pausedText = (kind: JobRun['kind']): string => {
    const { first, count = 0 } = list.paused?.find(each => each.kind === kind) ?? {};
    return count === 0 || ofTenant
      ? ''
      : ` (paused for ${first}${count > 1 ? ` and ${count - 1} more` : ''})`;
  };
  const steps = jobSteps(list).slice(0, stepsMax);
  return (
    <>
      {error !== null && <ErrorNotice error={error} />}
      {steps.length > 0 && (
        <section class="notice warning">
          <AdviceList texts={steps} />
        </section>
      )}
      <section class="card">
        <h1>
          Jobs <span class="muted">{ofTenant ? `Schedules of ${tenant}` : 'Default schedules'}</span>
        </h1>
        <dl class="properties">
          {(ofTenant ?? list.defaults).map(({ kind, schedule, paused }) => (
            <>
              <dt>{kind}</dt>
              <dd>
                {scheduleText(schedule)}
                {paused ? ' (paused)' : pausedText(kind)}
              </dd>
            </>
          ))}
        </dl>
      </section>
      <section class="card rows">
        <div class="title">
          <h2>Latest runs</h2>
          <TenantFilter tenant={tenant} overview={overview} onChange={setTenant} />
        </div>
        {history.error !== null && <ErrorNotice error={history.error} />}
        <Table columns={{ Job: '', Tenant: '', Started: '', Took: 'wide', Result: 'grow' }}>
          {runs.map(({ id, kind, tenant: name, state, startTime, endTime, detail, error: failure }) => (
            <tr key={id}>
              <th>
                <span class={`status ${runHealth[state]}`}>{kind}</span>
              </th>
              <td>
                <a href={`#/tenants/${name}`}>{name}</a>
              </td>
              <td>{startTime === null ? '–' : momentText(startTime)}</td>
              <td class="wide">
                {startTime === null || endTime === null ? '–' : secondsText((endTime - startTime) / 1e6)}
              </td>
              <td class="grow">
                {sentence(state)} <span class="muted">{failure?.message ?? withoutId(detail)}</span>
              </td>
            </tr>
          ))}
        </Table>
        {history.error === null && history.value?.length === 0 && (
          <p class="muted">
            <Advice text="No job has run yet. To see when each is due, run obstandby jobs list." />
          </p>
        )}
      </section>
    </>
  );
}
