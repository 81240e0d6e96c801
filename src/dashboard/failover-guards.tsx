/** The form fields of a failover: its lag limit, and the guards that the operator overrides. */
import type { JSX } from 'preact';
import type { SiteRoleChange } from '../api/site/site-types.ts';
import { needsPrimaryDown, twoPrimariesRisk } from '../base/catalogue/failover.ts';
import { parseDuration } from '../base/duration.ts';
import { Named } from './widgets.tsx';

export type Guards = Pick<SiteRoleChange, 'force' | 'overrides' | 'maxLagMs'>;
type GuardForm = Omit<Guards, 'maxLagMs'> & { readonly maxLag: string };

export const noGuards: GuardForm = { force: false, overrides: [], maxLag: '' };

export function guardsOf({ maxLag, ...rest }: GuardForm): Guards & { readonly isValid: boolean } {
  // A forced failover has no limit, and its field is disabled.
  if (rest.force) return { ...rest, maxLagMs: null, isValid: true };
  const maxLagMs = parseDuration(maxLag);
  return { ...rest, maxLagMs, isValid: maxLag.trim() === '' || maxLagMs !== null };
}

/** Every override that `--force` implies, but one. A plan with them is refused if the primary is alive. */
export const unforced: Guards = {
  force: false,
  overrides: ['primary', 'archive', 'unapplied'],
  maxLagMs: null,
};

/** `refusal`: why the failover would be refused without `--force`. */
export const ForceWarning = ({ refusal }: { refusal: string }): JSX.Element => (
  <div class="notice critical" role="alert">
    <strong>
      Only --force gets past this: <Named text={refusal} />
    </strong>
    <p>If the primary is alive, both sites will accept writes, and those of one are lost.</p>
  </div>
);

/** Whether a plan says that the failover would be refused until the operator vouches for the stop. */
export const lacksProof = (details: readonly string[]): boolean =>
  details.some(detail => detail.includes(needsPrimaryDown));

const choices = [
  ['primary', 'I know that the primary has stopped (--primary-down)', twoPrimariesRisk],
  [
    'archive',
    'Proceed even if the archive cannot be read or fenced (--skip-archive)',
    'Commits that only the archive has are lost, and the archive cannot stop the old primary.',
  ],
  [
    'unapplied',
    'Discard received log that could not be applied (--discard-unapplied)',
    'The commits in that log are lost.',
  ],
] as const;

const forceRisk =
  'It proceeds even if the primary is seen to be alive. Both sites then accept writes, and those of one are lost.';

function Override(props: {
  text: string;
  risk: string;
  isChecked: boolean;
  isImplied?: boolean;
  onChange: (isChecked: boolean) => void;
}): JSX.Element {
  const { text, risk, isChecked, isImplied = false, onChange } = props;
  return (
    <label class="check">
      <input
        type="checkbox"
        checked={isChecked || isImplied}
        disabled={isImplied}
        onChange={event => onChange(event.currentTarget.checked)}
      />
      <span>
        {text}
        <small class={isChecked || isImplied ? 'status critical' : 'muted'}>{risk}</small>
      </span>
    </label>
  );
}

/** The only override that a resume takes, for the rest of an interrupted failover. */
export function ResumeGuard(props: { form: GuardForm; onChange: (form: GuardForm) => void }): JSX.Element {
  const { form, onChange } = props;
  return (
    <Override
      text="I know that the primary is still down (--primary-down)"
      risk={`With automatic failover, leave this off: it skips the wait for the lease. ${twoPrimariesRisk}`}
      isChecked={form.overrides.includes('primary')}
      onChange={isChecked => onChange({ ...form, overrides: isChecked ? ['primary'] : [] })}
    />
  );
}

export function FailoverGuards(props: {
  form: GuardForm;
  isUnproven: boolean;
  onChange: (form: GuardForm) => void;
}): JSX.Element {
  const { form, isUnproven, onChange } = props;
  const { force, overrides, maxLag } = form;
  const { isValid } = guardsOf(form);
  return (
    <>
      {isUnproven && (
        <div class="notice warning" role="alert">
          <strong>This site cannot tell a dead primary from one that is cut off. {twoPrimariesRisk}</strong>
          <p>Make sure that it has stopped, or that no client can reach it. Then say so below.</p>
        </div>
      )}
      <label>
        Refuse if more than this could be lost (--max-lag)
        <input
          placeholder="no limit, or e.g. 5s"
          value={maxLag}
          disabled={force}
          aria-invalid={!isValid}
          onInput={event => onChange({ ...form, maxLag: event.currentTarget.value })}
        />
        {!isValid && (
          <small class="status critical">Give a time with its unit, such as 500ms, 5s or 2m.</small>
        )}
      </label>
      {choices.map(([guard, text, risk]) => (
        <Override
          key={guard}
          text={text}
          risk={risk}
          isChecked={overrides.includes(guard)}
          isImplied={force}
          onChange={isChecked =>
            onChange({
              ...form,
              overrides: isChecked ? [...overrides, guard] : overrides.filter(each => each !== guard),
            })
          }
        />
      ))}
      <Override
        text="Skip every check, including the limit above (--force)"
        risk={forceRisk}
        isChecked={force}
        onChange={isChecked => onChange({ ...form, force: isChecked })}
      />
    </>
  );
}
