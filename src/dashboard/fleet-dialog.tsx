/** The dialog that changes a proxy fleet. It shows the plan before it lets the change run. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { FleetChange } from '../api/proxy/fleet-types.ts';
import { Modal } from './dialog.tsx';
import type { Field, FleetAction, Values } from './fleet-actions.ts';
import { useLateNotice } from './notices.tsx';
import { ErrorNotice } from './widgets.tsx';

export function FleetDialog({ action, onClose }: { action: FleetAction; onClose: () => void }): JSX.Element {
  const [values, setValues] = useState(
    Object.fromEntries(action.fields.map(({ name, choices }) => [name, choices?.[0] ?? ''])) as Values,
  );
  const [result, setResult] = useState<FleetChange | null>(null);
  const [error, setError] = useState<unknown>(null);
  /** Null unless a request is running. */
  const [step, setStep] = useState<string | null>(null);
  const noteLate = useLateNotice();
  const isDone = result?.planned === false;

  const submit = (): void => {
    setError(null);
    setStep('Working');
    void action
      .send(values, result === null, report => setStep(report.step))
      .then(setResult, (cause: unknown) => {
        setResult(null);
        setError(cause);
        if (result !== null) noteLate(`${action.label} has failed.`, cause);
      })
      .then(() => setStep(null));
  };
  const input = ({ name, label, choices }: Field): JSX.Element => {
    const control = {
      value: values[name],
      disabled: step !== null || isDone,
      onInput: ({ currentTarget: { value } }: { currentTarget: { value: string } }) => {
        setValues({ ...values, [name]: value });
        setResult(null);
      },
    };
    return (
      <label key={name}>
        {label}
        {name === 'secret' ? (
          <input {...control} type="password" autocomplete="off" />
        ) : choices === undefined ? (
          <input {...control} type="text" autocomplete="off" />
        ) : (
          <select {...control}>
            {choices.map(choice => (
              <option key={choice}>{choice}</option>
            ))}
          </select>
        )}
      </label>
    );
  };

  return (
    <Modal
      title={action.label}
      closeLabel="Close"
      submitLabel={!isDone && (result === null ? 'Show plan' : 'Run')}
      canSubmit={step === null}
      onSubmit={submit}
      onClose={onClose}
    >
      {action.fields.map(input)}
      {result !== null && <Steps {...result} />}
      {step !== null && <p class="status busy">{step}…</p>}
      {error !== null && <ErrorNotice error={error} />}
    </Modal>
  );
}

const Steps = ({ planned, steps, unconfirmed, joinToken }: FleetChange): JSX.Element => (
  <>
    <ol class="steps">
      {steps.map(text => (
        <li key={text} class={planned ? 'planned' : 'done'}>
          <span>{planned ? '·' : '✓'}</span>
          <span>{text}</span>
        </li>
      ))}
    </ol>
    {steps.length === 0 && <p class="muted">Nothing to do.</p>}
    {unconfirmed.length > 0 && <p class="notice warning">Not confirmed by {unconfirmed.join(', ')}.</p>}
    {joinToken !== undefined && (
      <>
        <p>
          Save this token in a file on the proxy's host, and run <code>obstandby proxy join</code> there. It
          cannot be shown again.
        </p>
        <pre>{joinToken}</pre>
      </>
    )}
  </>
);
