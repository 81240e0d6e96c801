/** The whole site on the first page: its pairings, what they still need, and role changes of many tenants. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { Overview } from '../api/status/overview-types.ts';
import type { BatchReport, SiteRoleChange } from '../api/site/site-types.ts';
import { outcomeSummary, type TenantOutcome } from '../api/tenant-batch.ts';
import { countText } from '../base/quantities.ts';
import { Confirmation, Modal } from './dialog.tsx';
import { FailoverGuards, guardsOf, lacksProof, noGuards, ResumeGuard } from './failover-guards.tsx';
import { api, useLoaded } from './live.ts';
import { useLateNotice } from './notices.tsx';
import { largestLossText, PlanAge, usePlan, withReadableLoss } from './plan.tsx';
import { ArchiveSwitchover } from './role-change.tsx';
import { useMayOperate } from './session.tsx';
import { Advice, ErrorNotice, Named, Pending, sentence } from './widgets.tsx';

type Kind = SiteRoleChange['kind'];

const outcomesMax = 200;

const effects: Readonly<Record<Kind, string>> = {
  switchover:
    'This site becomes the primary of the matching tenants, and their current primaries follow it. No data is lost.',
  failover:
    'This site becomes the primary of the matching tenants without the old primaries. Commits that have not arrived here are lost.',
  resume: 'Finishes the interrupted role changes, including those that had not started.',
  rollback: 'Undoes the interrupted role changes. Tenants that are already primary here stay primary.',
};

export function SitePanel({ overview }: { overview: Overview }): JSX.Element | null {
  const [kind, setKind] = useState<Kind | null>(null);
  const { value: site, error } = useLoaded(() => api.call('site-status', {}), String(overview.time));
  const hasStandbys = overview.counts.standbys > 0;
  const { logPaths = [] } = overview;
  const sharesOnlyArchive = logPaths.length > 0 && logPaths.every(({ direct }) => direct === null);
  const mayOperate = useMayOperate();
  const possible: Kind[] = [
    ...(hasStandbys && !sharesOnlyArchive ? (['switchover'] as const) : []),
    ...(hasStandbys ? (['failover'] as const) : []),
    ...(site?.interrupted ? (['resume', 'rollback'] as const) : []),
  ];
  const offered = mayOperate ? possible : [];
  const lines = [
    ...(site?.pairings ?? []).map(
      each => `Paired with ${each.site}: ${each.pattern === '*' ? 'all tenants' : `tenants ${each.pattern}`}`,
    ),
    ...(site?.defaultArchive ? [`Default archive: ${site.defaultArchive}`] : []),
    ...(site?.pending.length ? [`Being set up: ${countText(site.pending.length, 'tenant')}`] : []),
    ...(site?.copies ?? []).map(({ tenant, detail }) => `Copying ${tenant}: ${detail}`),
  ];
  if (kind === null && offered.length + lines.length === 0) return null;
  return (
    <section class="card">
      <div class="title">
        <h2>Whole site</h2>
        <div class="actions">
          {offered.map(each => (
            <button
              type="button"
              key={each}
              class={each === 'failover' ? 'danger' : ''}
              onClick={() => setKind(each)}
            >
              {sentence(each)} all…
            </button>
          ))}
        </div>
      </div>
      {lines.map(line => (
        <p key={line} class="muted">
          {line}
        </p>
      ))}
      {sharesOnlyArchive && <ArchiveSwitchover tenants="--all" />}
      {error !== null && lines.length > 0 && (
        <p class="status unknown">These lines could not be refreshed.</p>
      )}
      {kind !== null && (
        <Dialog
          kind={kind}
          site={overview.site}
          interrupted={site?.interrupted?.kind}
          onClose={() => setKind(null)}
        />
      )}
    </section>
  );
}

type Run =
  | { readonly state: 'not started' }
  | { readonly state: 'running'; readonly ended: number; readonly total: number }
  | { readonly state: 'done'; readonly outcomes: readonly TenantOutcome[] }
  | { readonly state: 'failed'; readonly error: unknown };

function Dialog(props: {
  kind: Kind;
  site: string;
  interrupted: Kind | undefined;
  onClose: () => void;
}): JSX.Element {
  const { kind, site, interrupted, onClose } = props;
  const [typed, setTyped] = useState('');
  const [pattern, setPattern] = useState('*');
  const [form, setForm] = useState(noGuards);
  const [run, setRun] = useState<Run>({ state: 'not started' });

  const { isValid, ...guards } = guardsOf(form);
  const request = { kind, pattern, ...guards };
  const plan = usePlan(
    () => api.call('site-role-change', { ...request, planOnly: true }),
    run.state === 'not started' ? JSON.stringify(request) : null,
  );
  const planned = plan.value;
  const isUnproven = lacksProof(planned?.map(({ detail }) => detail) ?? []);
  const hasWork = planned?.some(({ state }) => state !== 'failed' && state !== 'skipped') === true;
  const canStart = typed === site && isValid && hasWork && !isUnproven;
  const title = `${sentence(kind)} at ${site}`;
  const noteLate = useLateNotice();

  const start = (): void => {
    setRun({ state: 'running', ended: 0, total: planned?.length ?? 0 });
    plan
      .settled()
      .then(() =>
        api.call('site-role-change', request, report => {
          const { ended, total } = report as BatchReport;
          setRun({ state: 'running', ended, total });
        }),
      )
      .then(
        outcomes => {
          setRun({ state: 'done', outcomes });
          const left = outcomes.find(({ state }) => state === 'failed' || state === 'incomplete');
          if (left !== undefined)
            noteLate(`${title}: ${outcomeSummary(outcomes)}.`, `tenant ${left.tenant}: ${left.detail}`);
        },
        (error: unknown) => {
          setRun({ state: 'failed', error });
          noteLate(`${title} has failed.`, error);
        },
      );
  };

  return (
    <Modal
      title={title}
      closeLabel={run.state === 'not started' ? 'Cancel' : 'Close'}
      submitLabel={run.state === 'not started' && `Start ${kind}`}
      canSubmit={canStart}
      isDangerous={kind === 'failover'}
      onSubmit={start}
      onClose={onClose}
    >
      <p>{effects[kind]}</p>
      {run.state === 'not started' && (
        <>
          <label>
            Tenants that match
            <input value={pattern} onInput={event => setPattern(event.currentTarget.value)} />
          </label>
          {planned === null ? (
            <Pending error={plan.error} text="Checking…" />
          ) : (
            <Outcomes outcomes={planned} />
          )}
          <PlanAge time={plan.time} />
          {kind === 'failover' && <FailoverGuards form={form} isUnproven={isUnproven} onChange={setForm} />}
          {kind === 'resume' && interrupted === 'failover' && <ResumeGuard form={form} onChange={setForm} />}
          <Confirmation word={site} onInput={setTyped} />
        </>
      )}
      {run.state === 'running' && (
        <label>
          {run.ended} of {run.total} tenants. It continues if you close this window.
          <progress value={run.ended} max={run.total} />
        </label>
      )}
      {run.state === 'failed' && <ErrorNotice error={run.error} />}
      {run.state === 'done' && <Outcomes outcomes={run.outcomes} />}
    </Modal>
  );
}

const health = {
  done: 'ok',
  planned: 'ok',
  skipped: 'idle',
  incomplete: 'warning',
  failed: 'critical',
} as const;

function LargestLoss({ outcomes }: { outcomes: readonly TenantOutcome[] }): JSX.Element | null {
  const loss = largestLossText(outcomes.map(({ detail }) => detail));
  return loss === null ? null : <p>The largest possible loss of a tenant is {loss} of commits.</p>;
}

/** Failures come first. */
const Outcomes = ({ outcomes }: { outcomes: readonly TenantOutcome[] }): JSX.Element => (
  <>
    <strong role="status">{outcomeSummary(outcomes)}</strong>
    <LargestLoss outcomes={outcomes} />
    <div class="outcomes rows">
      <table>
        <tbody>
          {outcomes
            .toSorted((one, two) => Number(two.state === 'failed') - Number(one.state === 'failed'))
            .slice(0, outcomesMax)
            .map(({ tenant, state, detail, error }) => (
              <tr key={tenant}>
                <th>
                  <span class={`status ${lacksProof([detail]) ? 'warning' : health[state]}`}>{tenant}</span>
                </th>
                <td>{state}</td>
                <td class="grow">
                  <Named text={withReadableLoss(detail)} />
                  {error !== undefined && (
                    <div>
                      <Advice text={error.hint} />
                    </div>
                  )}
                </td>
              </tr>
            ))}
        </tbody>
      </table>
      {outcomes.length > outcomesMax && <p class="muted">… and {outcomes.length - outcomesMax} more</p>}
    </div>
  </>
);
