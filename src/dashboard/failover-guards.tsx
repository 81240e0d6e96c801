/** The form fields of a failover: its lag limit, and the guards that the operator overrides. */
import type { JSX } from 'preact';
import type { SiteRoleChange } from '../api/site/site-types.ts';
import { parseDuration } from '../base/duration.ts';

export type Guards = Pick<SiteRoleChange, 'force' | 'overrides' | 'maxLagMs'>;
type GuardForm = Omit<Guards, 'maxLagMs'> & { readonly maxLag: string };

export const noGuards: GuardForm = { force: false, overrides: [], maxLag: '' };

export function guardsOf({ maxLag, ...rest }: GuardForm): Guards & { readonly isValid: boolean } {
  const maxLagMs = parseDuration(maxLag);
  return { ...rest, maxLagMs, isValid: maxLag.trim() === '' || maxLagMs !== null };
}

const choices = [
  ['primary', 'I know that the primary has stopped (--primary-down)'],
  ['archive', 'Proceed even if the archive cannot be read or fenced'],
  ['unapplied', 'Discard received log that could not be applied'],
] as const;

export function FailoverGuards(props: { form: GuardForm; onChange: (form: GuardForm) => void }): JSX.Element {
  const { form, onChange } = props;
  const { force, overrides, maxLag } = form;
  return (
    <>
      <label>
        Refuse if more than this could be lost
        <input
          placeholder="no limit, or e.g. 5s"
          value={maxLag}
          disabled={force}
          aria-invalid={!guardsOf(form).isValid}
          onInput={event => onChange({ ...form, maxLag: event.currentTarget.value })}
        />
      </label>
      {choices.map(([guard, text]) => (
        <label class="check" key={guard}>
          <input
            type="checkbox"
            checked={force || overrides.includes(guard)}
            disabled={force}
            onChange={({ currentTarget: { checked } }) =>
              onChange({
                ...form,
                overrides: checked ? [...overrides, guard] : overrides.filter(each => each !== guard),
              })
            }
          />
          {text}
        </label>
      ))}
      <label class="check">
        <input
          type="checkbox"
          checked={force}
          onChange={event => onChange({ ...form, force: event.currentTarget.checked })}
        />
        Force: skip every check, including the limit above
      </label>
    </>
  );
}
