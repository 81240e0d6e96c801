/** A role change on the page: its plan, the typed confirmation, the running steps and the result. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { RoleAction } from '../api/status/role-actions.ts';
import type { StepReport, TenantInfo } from '../api/tenant-types.ts';
import { isObError } from '../base/errors.ts';
import { failedSteps } from '../client/failed-steps.ts';
import { Confirmation, Modal } from './dialog.tsx';
import {
  FailoverGuards,
  ForceWarning,
  guardsOf,
  lacksProof,
  noGuards,
  unforced,
} from './failover-guards.tsx';
import { useLateNotice } from './notices.tsx';
import { PlanAge, usePlan, withReadableLoss } from './plan.tsx';
import { actionWords, changeRole, groupOf, hasPlan, type Outcome } from './role-changes.ts';
import { useMayOperate } from './session.tsx';
import { ErrorNotice, Named, Pending, sentence } from './widgets.tsx';

/** One button for each change. `scope` follows its label. */
export const ActionButtons = (props: {
  actions: readonly RoleAction[];
  scope: (action: RoleAction) => string;
  onChoose: (action: RoleAction) => void;
}): JSX.Element[] =>
  props.actions.map(action => (
    <button
      type="button"
      key={action}
      class={action === 'failover' ? 'danger' : ''}
      onClick={() => props.onChoose(action)}
    >
      {actionWords[action].label}
      {props.scope(action)}…
    </button>
  ));

export function RoleChanges(props: {
  info: TenantInfo;
  actions: readonly RoleAction[];
  site: string;
}): JSX.Element | null {
  const { info, actions, site } = props;
  const [chosen, choose] = useState<RoleAction | null>(null);
  if (!useMayOperate()) return null;
  const scope = (action: RoleAction): string => {
    const group = groupOf(action, info);
    return group === undefined ? '' : ` of group ${group.name}`;
  };
  return (
    <div class="actions">
      <ActionButtons actions={actions} scope={scope} onChoose={choose} />
      {actions.length === 0 && info.role === 'PRIMARY' && info.followers.length > 0 && (
        <span class="muted">Start a role change at the standby's site.</span>
      )}
      {chosen !== null && <Dialog action={chosen} info={info} site={site} onClose={() => choose(null)} />}
    </div>
  );
}

/** Why a failover would be refused without `--force`, or null. */
async function unforcedRefusal(info: TenantInfo): Promise<string | null> {
  try {
    const { steps } = await changeRole(info, { action: 'failover', guards: unforced, planOnly: true });
    return steps.find(({ state }) => state === 'failed')?.detail ?? null;
  } catch (error) {
    if (isObError(error)) return error.message;
    throw error;
  }
}

type Run =
  | { readonly state: 'not started' | 'running' }
  | { readonly state: 'done'; readonly outcome: Outcome }
  | { readonly state: 'failed'; readonly error: unknown };

function Dialog(props: {
  action: RoleAction;
  info: TenantInfo;
  site: string;
  onClose: () => void;
}): JSX.Element {
  const { action, info, site, onClose } = props;
  const { label, noun, effect } = actionWords[action];
  const group = groupOf(action, info);
  const name = group?.name ?? info.name;
  const [typed, setTyped] = useState('');
  const [form, setForm] = useState(noGuards);
  const [run, setRun] = useState<Run>({ state: 'not started' });
  const [reports, setReports] = useState<readonly StepReport[]>([]);

  const { isValid, ...guards } = guardsOf(form);
  const plan = usePlan(
    async () => ({
      refusal: guards.force ? await unforcedRefusal(info) : null,
      ...(await changeRole(info, { action, guards, planOnly: true })),
    }),
    run.state === 'not started' ? JSON.stringify(guards) : null,
  );
  const planned = plan.value?.steps;
  const isUnproven = lacksProof(planned?.map(({ detail }) => detail) ?? []);
  const canStart =
    typed === name && isValid && planned?.every(({ state }) => state !== 'failed') === true && !isUnproven;
  const title = `${label}: ${name}`;
  const noteLate = useLateNotice();

  const start = (): void => {
    setRun({ state: 'running' });
    plan
      .settled()
      .then(() =>
        changeRole(info, { action, guards, planOnly: false }, report =>
          setReports(before => withReport(before, report)),
        ),
      )
      .then(
        outcome => {
          setRun({ state: 'done', outcome });
          if (action === 'reinstate') setReports(outcome.steps);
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
      submitLabel={run.state === 'not started' && `Start ${noun}`}
      canSubmit={canStart}
      isDangerous={action === 'failover'}
      onSubmit={start}
      onClose={onClose}
    >
      <p>{effect(group === undefined ? name : `group ${name} (${group.members.join(', ')})`, site)}</p>
      {run.state === 'not started' ? (
        <>
          {plan.value?.refusal && <ForceWarning refusal={plan.value.refusal} />}
          {planned === undefined ? (
            <Pending error={plan.error} text="Checking…" />
          ) : (
            <Steps steps={planned} />
          )}
          {hasPlan(action) && <PlanAge time={plan.time} />}
          {action === 'failover' && <FailoverGuards form={form} isUnproven={isUnproven} onChange={setForm} />}
          <Confirmation word={name} autofocus onInput={setTyped} />
        </>
      ) : (
        <Steps steps={reports} />
      )}
      {run.state === 'failed' && <ErrorNotice error={run.error} />}
      {run.state === 'done' && <Result label={sentence(noun)} outcome={run.outcome} />}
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
