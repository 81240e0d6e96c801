/** Role changes of many tenants: their buttons, and the dialog with the plan and the outcomes. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { Overview } from '../api/status/overview-types.ts';
import { listText } from '../api/status/outage.ts';
import type { RoleAction } from '../api/status/role-actions.ts';
import { outcomeSummary, type TenantOutcome } from '../api/tenant-batch.ts';
import { Confirmation, Modal } from './dialog.tsx';
import {
  FailoverGuards,
  ForceWarning,
  guardsOf,
  lacksProof,
  noGuards,
  ResumeGuard,
  unforced,
} from './failover-guards.tsx';
import { api, useLoaded } from './live.ts';
import { useLateNotice } from './notices.tsx';
import { largestLossText, PlanAge, usePlan, withReadableLoss } from './plan.tsx';
import { ActionButtons } from './role-change.tsx';
import { actionWords } from './role-changes.ts';
import { useMayOperate } from './session.tsx';
import { changeRoles, runsAtServer } from './site-changes.ts';
import { AdviceList, ErrorNotice, Named, Pending, sentence } from './widgets.tsx';

const groupsMax = 200;

export function SiteActions({
  overview: { actions = [], site },
}: {
  overview: Overview;
}): JSX.Element | null {
  const [chosen, choose] = useState<RoleAction | null>(null);
  if (!useMayOperate()) return null;
  const scope = (action: RoleAction): string => (action.startsWith('to-') ? ' of all' : ' all');
  return (
    <div class="actions">
      <ActionButtons actions={actions} scope={scope} onChoose={choose} />
      {chosen !== null && <Dialog action={chosen} site={site} onClose={() => choose(null)} />}
    </div>
  );
}

type Run =
  | { readonly state: 'not started' }
  | { readonly state: 'running'; readonly ended: number; readonly total: number }
  | { readonly state: 'done'; readonly outcomes: readonly TenantOutcome[] }
  | { readonly state: 'failed'; readonly error: unknown };

/** Why a failover of these tenants would be refused without `--force`, or null. */
async function unforcedRefusal(pattern: string): Promise<string | null> {
  const outcomes = await changeRoles(pattern, false, {
    action: 'failover',
    guards: unforced,
    planOnly: true,
  });
  const [first, ...others] = outcomes.filter(({ state }) => state === 'failed');
  if (first === undefined) return null;
  return `${first.error?.message ?? first.detail}${others.length === 0 ? '' : ` (and ${others.length} more like it)`}`;
}

function Dialog({
  action,
  site,
  onClose,
}: {
  action: RoleAction;
  site: string;
  onClose: () => void;
}): JSX.Element {
  const { label, noun, effect } = actionWords[action];
  const { value: status, error } = useLoaded(() => api.call('site-status', {}), '');
  const interrupted = status?.interrupted?.kind;
  const isInterrupted = interrupted !== undefined;
  const [typed, setTyped] = useState('');
  const [pattern, setPattern] = useState('*');
  const [form, setForm] = useState(noGuards);
  const [run, setRun] = useState<Run>({ state: 'not started' });

  const { isValid, ...guards } = guardsOf(form);
  const isAsked = run.state === 'not started' && pattern !== '' && (status ?? error) !== null;
  const plan = usePlan(
    async () => ({
      refusal: guards.force ? await unforcedRefusal(pattern) : null,
      outcomes: await changeRoles(pattern, isInterrupted, { action, guards, planOnly: true }),
    }),
    isAsked ? JSON.stringify([pattern, guards]) : null,
  );
  const planned = plan.value?.outcomes ?? null;
  const isUnproven = lacksProof(planned?.map(({ detail }) => detail) ?? []);
  const hasWork = planned?.some(({ state }) => state === 'planned') === true;
  const canStart = typed === site && isValid && hasWork && !isUnproven;
  const title = `${label} at ${site}`;
  const noteLate = useLateNotice();

  const start = (): void => {
    setRun({ state: 'running', ended: 0, total: planned?.length ?? 0 });
    plan
      .settled()
      .then(() =>
        changeRoles(pattern, isInterrupted, { action, guards, planOnly: false }, (ended, total) =>
          setRun({ state: 'running', ended, total }),
        ),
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
      submitLabel={run.state === 'not started' && `Start ${noun}`}
      canSubmit={canStart}
      isDangerous={action === 'failover'}
      onSubmit={start}
      onClose={onClose}
    >
      <p>{effect('the matching tenants', site)}</p>
      {run.state === 'not started' && (
        <>
          <label>
            Tenants that match
            <input
              value={pattern}
              onInput={event => setPattern(event.currentTarget.value.trim())}
              maxLength={128}
            />
          </label>
          {plan.value?.refusal && <ForceWarning refusal={plan.value.refusal} />}
          {planned === null ? (
            <Pending error={plan.error} text={pattern === '' ? 'Give a name, or * for all.' : 'Checking…'} />
          ) : (
            <Outcomes outcomes={planned} isRisky={Boolean(plan.value?.refusal)} />
          )}
          <PlanAge time={plan.time} />
          {action === 'failover' && <FailoverGuards form={form} isUnproven={isUnproven} onChange={setForm} />}
          {action === 'resume' && interrupted === 'failover' && (
            <ResumeGuard form={form} onChange={setForm} />
          )}
          <Confirmation word={site} onInput={setTyped} />
        </>
      )}
      {run.state === 'running' && (
        <label>
          {run.ended} of {run.total} tenants.{' '}
          {runsAtServer(action, isInterrupted)
            ? 'It continues if you close this window.'
            : 'Keep this tab open.'}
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
  return loss === null ? null : (
    <p>If the primary has kept running until now, a tenant loses at most {loss} of commits.</p>
  );
}

/** Tenants whose outcomes differ only in their names and figures share a row. Failures come first. */
const alikeAmong = (outcomes: readonly TenantOutcome[]): TenantOutcome[][] =>
  [
    ...Map.groupBy(outcomes, ({ tenant, state, detail }) =>
      // A result may name a file that the operator needs.
      state === 'done' && detail.includes('/')
        ? tenant
        : `${state} ${detail.replaceAll(tenant, '').replaceAll(/\d+/g, '')}`,
    ).values(),
  ].sort(([one], [two]) => Number(two?.state === 'failed') - Number(one?.state === 'failed'));

/** `isRisky`: the plan passes only because it is forced. */
function Outcomes(props: { outcomes: readonly TenantOutcome[]; isRisky?: boolean }): JSX.Element {
  const { outcomes, isRisky = false } = props;
  const groups = alikeAmong(outcomes);
  return (
    <>
      <strong role="status">{outcomeSummary(outcomes)}</strong>
      <LargestLoss outcomes={outcomes} />
      <div class="outcomes">
        {groups.slice(0, groupsMax).map(group => (
          <Alike key={group[0]?.tenant} group={group} isRisky={isRisky} />
        ))}
        {groups.length > groupsMax && <p class="muted">… and {groups.length - groupsMax} more</p>}
      </div>
    </>
  );
}

function Alike({
  group,
  isRisky,
}: {
  group: readonly TenantOutcome[];
  isRisky: boolean;
}): JSX.Element | null {
  const [first] = group;
  if (first === undefined) return null;
  const { tenant, state, detail, error } = first;
  const isDoubtful = lacksProof([detail]) || (isRisky && state === 'planned');
  return (
    <div>
      <p class={`status ${isDoubtful ? 'warning' : health[state]}`}>
        <strong>{sentence(state)}:</strong> {listText(group.map(each => each.tenant))}
      </p>
      <p class="muted">
        {group.length > 1 && detail !== '' && `For ${tenant}: `}
        <Named text={withReadableLoss(error?.message ?? detail)} />
      </p>
      {error !== undefined && <AdviceList texts={[error.hint]} />}
    </div>
  );
}
