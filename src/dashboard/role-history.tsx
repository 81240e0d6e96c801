/** A tenant's past role changes at this site, and the loss certificate of its last failover. */
import type { JSX } from 'preact';
import type { TenantInfo } from '../api/tenant-types.ts';
import { certificateText } from '../client/certificate-text.ts';
import { momentText } from '../client/survival-text.ts';
import { api, useLoaded } from './live.ts';
import { Steps } from './role-change.tsx';
import { ErrorNotice, sentence } from './widgets.tsx';

/** A certificate is completed some time after its failover, so the history is loaded again this often. */
const reloadMs = 10_000;

export function RoleHistory({ info, time }: { info: TenantInfo; time: number }): JSX.Element | null {
  const { name, roleEpoch, switchoverStatus } = info;
  const { value, error } = useLoaded(
    () => Promise.all([api.call('role-history', { name }), api.call('certificate', { name })]),
    `${roleEpoch} ${switchoverStatus} ${Math.floor(time / reloadMs)}`,
  );
  const [changes, certificate] = value ?? [[], null];
  if (changes.length === 0 && certificate === null) return null;
  return (
    <section class="card">
      <h2>Role changes</h2>
      {error !== null && <ErrorNotice error={error} />}
      {changes.map(({ id, kind, state, startTime, steps, automatic }) => (
        <details key={`${id} ${kind}`}>
          <summary>
            <span class={`status ${state === 'done' ? 'ok' : 'warning'}`}>
              {sentence(automatic ? `automatic ${kind}` : kind)}
            </span>{' '}
            <span class="muted">
              {momentText(startTime)}
              {state !== 'done' && `, stopped at ${steps.at(-1)?.step}`}
            </span>
          </summary>
          <Steps steps={steps} />
        </details>
      ))}
      {certificate !== null && <pre>{certificateText(certificate)}</pre>}
    </section>
  );
}
