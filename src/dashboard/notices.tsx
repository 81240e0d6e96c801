/** Failures that have no dialog to appear in. They stay at the top of every page until they are dismissed. */
import type { JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { ErrorNotice } from './widgets.tsx';

interface Notice {
  readonly title: string;
  readonly error: unknown;
}

let posted: readonly Notice[] = [];
let onChange = (_notices: readonly Notice[]): void => {};

function setNotices(notices: readonly Notice[]): void {
  posted = notices;
  onChange(notices);
}

export const postNotice = (title: string, error: unknown): void => setNotices([...posted, { title, error }]);

/** Returns a function that posts a notice, unless the calling dialog is still open to show the failure. */
export function useLateNotice(): typeof postNotice {
  const isClosed = useRef(false);
  useEffect(
    () => () => {
      isClosed.current = true;
    },
    [],
  );
  return (title, error) => {
    if (isClosed.current) postNotice(title, error);
  };
}

export function Notices(): JSX.Element[] {
  const [notices, setShown] = useState(posted);
  onChange = setShown;
  return notices.map((notice, index) => (
    <ErrorNotice key={index} title={notice.title} error={notice.error}>
      <button type="button" class="link" onClick={() => setNotices(notices.toSpliced(index, 1))}>
        Dismiss
      </button>
    </ErrorNotice>
  ));
}
