/** The parts of the dialogs that change something: the modal form, and the confirmation of a role change. */
import type { ComponentChildren, JSX } from 'preact';
import { useEffect, useRef } from 'preact/hooks';

interface ModalProps {
  readonly title: string;
  readonly children: ComponentChildren;
  /** The text shown beside the buttons. */
  readonly note?: string | false;
  readonly closeLabel: string;
  /** False hides the submit button. */
  readonly submitLabel: string | false;
  readonly canSubmit: boolean;
  readonly isDangerous?: boolean;
  readonly onSubmit: () => void;
  readonly onClose: () => void;
}

export function Modal(props: ModalProps): JSX.Element {
  const { title, children, note, closeLabel, submitLabel, canSubmit, isDangerous, onSubmit, onClose } = props;
  const dialog = useRef<HTMLDialogElement>(null);
  useEffect(() => dialog.current?.showModal(), []);
  const submit = (event: Event): void => {
    event.preventDefault();
    if (canSubmit && submitLabel) onSubmit();
  };
  return (
    <dialog ref={dialog} onClose={onClose} aria-labelledby="dialog-title">
      <form onSubmit={submit}>
        <h2 id="dialog-title">{title}</h2>
        {children}
        <div class="actions">
          {note && <span class="muted">{note}</span>}
          <button type="button" onClick={() => dialog.current?.close()}>
            {closeLabel}
          </button>
          {submitLabel && (
            <button type="submit" class={isDangerous ? 'primary danger' : 'primary'} disabled={!canSubmit}>
              {submitLabel}
            </button>
          )}
        </div>
      </form>
    </dialog>
  );
}

type ConfirmationProps = { word: string; autofocus?: boolean; onInput: (typed: string) => void };

export const Confirmation = ({ word, autofocus, onInput }: ConfirmationProps): JSX.Element => (
  <label>
    <span>
      Type <strong>{word}</strong> to confirm
    </span>
    <input autofocus={autofocus} autocomplete="off" onInput={event => onInput(event.currentTarget.value)} />
  </label>
);
