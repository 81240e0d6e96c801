/** A role change on the page: its plan, the typed confirmation, the running steps and the result. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { GroupOutcome } from '../api/site/group-types.ts';
import { sourceAddresses, sourceArchive } from '../api/status/source-site.ts';
import { isSealed } from '../api/status/tenant-state.ts';
import type { Progress, StepReport, TenantInfo } from '../api/tenant-types.ts';
import { certificateText, groupCertificateText, groupCutText } from '../client/certificate-text.ts';
import { failedSteps } from '../client/failed-steps.ts';
import { Confirmation, Modal } from './dialog.tsx';
import { FailoverGuards, type Guards, guardsOf, lacksProof, noGuards } from './failover-guards.tsx';
import { api } from './live.ts';
import { useLateNotice } from './notices.tsx';
import { PlanAge, usePlan, withReadableLoss } from './plan.tsx';
import { useMayOperate } from './session.tsx';
import { Advice, ErrorNotice, Named, Pending, sentence } from './widgets.tsx';

interface Request extends Guards {
  readonly name: string;
}

interface Outcome {
  readonly steps: readonly StepReport[];
  readonly detail?: string;
}

interface RoleChange {
  readonly kind: 'switchover' | 'failover' | 'resume' | 'rollback';
  readonly label: string;
  readonly effect: (tenant: string, site: string) => string;
  /** Runs the checks without changing anything. */
  readonly plan?: (request: Request) => Promise<Outcome>;
  readonly run: (request: Request, progress: Progress) => Promise<Outcome>;
}

const switchover: RoleChange = {
  kind: 'switchover',
  label: 'Switchover',
  effect: (tenant, site) =>
    `${site} becomes the primary of ${tenant}, and the current primary follows it. No data is lost.`,
  plan: ({ name }) => api.call('switchover', { name, planOnly: true }),
  run: ({ name }, progress) => api.call('switchover', { name }, progress),
};

const failover: RoleChange = {
  kind: 'failover',
  label: 'Failover',
  effect: (tenant, site) =>
    `${site} becomes the primary of ${tenant} without the old primary. Commits that have not arrived here are lost.`,
  plan: request => api.call('failover', { ...request, verify: true }),
  run: async (request, progress) => {
    const { steps, certificate, damage } = await api.call('failover', request, progress);
    return {
      steps,
      detail: certificateText(certificate) + (damage === undefined ? '' : `\n${damage.message}`),
    };
  },
};

const resume: RoleChange = {
  kind: 'resume',
  label: 'Resume',
  effect: tenant => `Finishes the interrupted role change of ${tenant}.`,
  run: async ({ name }, progress) => ({ steps: await api.call('resume', { name }, progress) }),
};

const rollback: RoleChange = {
  kind: 'rollback',
  label: 'Rollback',
  effect: tenant =>
    `Undoes the interrupted role change of ${tenant}, unless the new primary has already opened.`,
  run: async ({ name }, progress) => ({ steps: await api.call('rollback', { name }, progress) }),
};

/** The same role change for all members of a group. */
function ofGroup({ kind, label, effect, plan }: RoleChange, members: readonly string[]): RoleChange {
  const call = async (request: Request, planOnly: boolean, progress?: Progress): Promise<Outcome> =>
    groupOutcome(await api.call('group-role-change', { ...request, kind, planOnly }, progress));
  return {
    kind,
    label,
    effect: (group, site) => effect(`group ${group} (${members.join(', ')})`, site),
    ...(plan && { plan: request => call(request, true) }),
    run: (request, progress) => call(request, false, progress),
  };
}

function groupOutcome({ members, cut, certificate }: GroupOutcome): Outcome {
  const line = (step: string, state: StepReport['state'], detail: string): StepReport => ({
    step,
    site: '',
    state,
    detail,
    ms: 0,
  });
  const steps = members.flatMap(({ tenant, steps: own, error }) =>
    error === undefined
      ? own
          .filter(({ state }) => state !== 'planned')
          .map(each => ({ ...each, step: `${tenant} ${each.step}` }))
      : line(tenant, 'failed', `${error.message}. ${error.hint}`),
  );
  if (cut !== undefined) steps.push(line('Keeps', 'planned', groupCutText(cut)));
  const errors = members.flatMap(({ error }) =>
    error === undefined ? [] : `${error.message}. ${error.hint}`,
  );
  const details = [...(certificate === undefined ? [] : [groupCertificateText(certificate)]), ...errors];
  return { steps, ...(details.length > 0 && { detail: details.join('\n') }) };
}

const followsOnlyArchive = ({ standby }: TenantInfo): boolean =>
  standby !== null && sourceAddresses(standby) === undefined && sourceArchive(standby) !== undefined;

/** Sites that share only an archive cannot ask each other, so a switchover takes a command at each. */
export const ArchiveSwitchover = ({ tenants }: { tenants: string }): JSX.Element => (
  <p class="muted">
    <Advice
      text={`To switch over, run obstandby switchover ${tenants} --to-standby at the primary's site, and then obstandby switchover ${tenants} --to-primary here.`}
    />
  </p>
);

function changesFor(info: TenantInfo): RoleChange[] {
  if (info.switchoverStatus !== 'NORMAL') return [resume, rollback];
  if (isSealed(info)) return [rollback, failover];
  if (info.standby === null) return [];
  return followsOnlyArchive(info) ? [failover] : [switchover, failover];
}

export function RoleChanges({ info, site }: { info: TenantInfo; site: string }): JSX.Element | null {
  const [chosen, choose] = useState<RoleChange | null>(null);
  const { group } = info;
  if (!useMayOperate()) return null;
  const offered = changesFor(info);
  return (
    <div class="actions">
      {followsOnlyArchive(info) && !isSealed(info) && <ArchiveSwitchover tenants={info.name} />}
      {offered.map(change => (
        <button
          type="button"
          key={change.label}
          class={change === failover ? 'danger' : ''}
          onClick={() => choose(group === undefined ? change : ofGroup(change, group.members))}
        >
          {group === undefined ? change.label : `${change.label} of group ${group.name}`}…
        </button>
      ))}
      {offered.length === 0 && info.followers.length > 0 && (
        <span class="muted">Start a role change at the standby's site.</span>
      )}
      {chosen !== null && (
        <Dialog change={chosen} name={group?.name ?? info.name} site={site} onClose={() => choose(null)} />
      )}
    </div>
  );
}

type Run =
  | { readonly state: 'not started' | 'running' }
  | { readonly state: 'done'; readonly outcome: Outcome }
  | { readonly state: 'failed'; readonly error: unknown };

function Dialog(props: { change: RoleChange; name: string; site: string; onClose: () => void }): JSX.Element {
  const { change, name, site, onClose } = props;
  const [typed, setTyped] = useState('');
  const [form, setForm] = useState(noGuards);
  const [run, setRun] = useState<Run>({ state: 'not started' });
  const [reports, setReports] = useState<readonly StepReport[]>([]);

  const { isValid, ...guards } = guardsOf(form);
  const request = { name, ...guards };
  const plan = usePlan(
    async (): Promise<Outcome> => change.plan?.(request) ?? { steps: [] },
    run.state === 'not started' ? JSON.stringify(request) : null,
  );
  const planned = plan.value?.steps;
  const isUnproven = lacksProof(planned?.map(({ detail }) => detail) ?? []);
  const canStart =
    typed === name && isValid && planned?.every(({ state }) => state !== 'failed') === true && !isUnproven;
  const title = `${change.label} of ${name}`;
  const noteLate = useLateNotice();

  const start = (): void => {
    setRun({ state: 'running' });
    plan
      .settled()
      .then(() => change.run(request, report => setReports(before => withReport(before, report))))
      .then(
        outcome => {
          setRun({ state: 'done', outcome });
          const [left] = failedSteps(outcome.steps);
          if (left !== undefined) noteLate(`${title} is incomplete.`, `${left.step}: ${left.detail}`);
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
      note={run.state === 'running' && 'It continues if you close this window.'}
      closeLabel={run.state === 'not started' ? 'Cancel' : 'Close'}
      submitLabel={run.state === 'not started' && `Start ${change.label.toLowerCase()}`}
      canSubmit={canStart}
      isDangerous={change.kind === 'failover'}
      onSubmit={start}
      onClose={onClose}
    >
      <p>{change.effect(name, site)}</p>
      {run.state === 'not started' ? (
        <>
          {planned === undefined ? (
            <Pending error={plan.error} text="Checking…" />
          ) : (
            <Steps steps={planned} />
          )}
          {change.plan !== undefined && <PlanAge time={plan.time} />}
          {change.kind === 'failover' && (
            <FailoverGuards form={form} isUnproven={isUnproven} onChange={setForm} />
          )}
          <Confirmation word={name} autofocus onInput={setTyped} />
        </>
      ) : (
        <Steps steps={reports} />
      )}
      {run.state === 'failed' && <ErrorNotice error={run.error} />}
      {run.state === 'done' && <Result label={change.label} outcome={run.outcome} />}
    </Modal>
  );
}

/** A later report of a step replaces the earlier one. */
function withReport(reports: readonly StepReport[], report: StepReport): readonly StepReport[] {
  const index = reports.findIndex(({ site, step }) => site === report.site && step === report.step);
  return index < 0 ? [...reports, report] : reports.with(index, report);
}

const marks = { planned: '○', running: '…', done: '✓', failed: '✗' } as const;

export const Steps = ({ steps }: { steps: readonly StepReport[] }): JSX.Element => (
  <ol class="steps">
    {steps.map(({ step, title, site, state, detail }) => (
      <li key={`${site} ${step}`} class={state}>
        <span role="img" aria-label={state}>
          {marks[state]}
        </span>
        <span class="muted">
          <Named text={site} /> {step}
        </span>
        <span>
          {sentence(title ?? '')}{' '}
          <span class="muted">
            <Named text={withReadableLoss(detail)} />
          </span>
        </span>
      </li>
    ))}
  </ol>
);

function Result({ label, outcome: { steps, detail } }: { label: string; outcome: Outcome }): JSX.Element {
  const left = failedSteps(steps).map(({ step }) => step);
  return (
    <div class={`notice ${left.length === 0 ? 'ok' : 'warning'}`} role="status">
      <strong>
        {left.length === 0
          ? `${label} completed.`
          : `${label} completed, except for step ${left.join(', ')}.`}
      </strong>
      {detail !== undefined && <pre>{detail}</pre>}
    </div>
  );
}
