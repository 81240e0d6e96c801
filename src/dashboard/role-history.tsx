/** A tenant's past role changes at this site, and the loss certificate of its last failover. */
import type { JSX } from 'preact';
import type { ClusterEvent } from '../api/cluster/event-types.ts';
import type { RoleChange, TenantInfo } from '../api/tenant-types.ts';
import { certificateText } from '../client/certificate-text.ts';
import { eventText } from '../client/event-text.ts';
import { momentText } from '../client/survival-text.ts';
import { api, useLoaded } from './live.ts';
import { Steps } from './role-change.tsx';
import { loadRoleCommands } from './role-commands.ts';
import { ErrorNotice, sentence } from './widgets.tsx';

/** A certificate is completed some time after its failover, so the history is loaded again this often. */
const reloadMs = 10_000;

/** A command is recorded when it ends. `next` is the change that followed, if one did. */
function callerOf(
  change: RoleChange,
  next: RoleChange | undefined,
  commands: readonly ClusterEvent[],
): string {
  const [command] = commands
    .filter(({ time }) => time >= change.startTime && time < (next?.startTime ?? Number.POSITIVE_INFINITY))
    .map(eventText)
    .filter(({ what, error }) => error === null && what.includes(change.kind));
  return command === undefined || change.automatic ? '' : `, ${command.note}`;
}

export function RoleHistory({ info, time }: { info: TenantInfo; time: number }): JSX.Element | null {
  const { name, roleEpoch, switchoverStatus } = info;
  const { value, error } = useLoaded(
    () => Promise.all([api.call('role-history', { name }), api.call('certificate', { name })]),
    `${roleEpoch} ${switchoverStatus} ${Math.floor(time / reloadMs)}`,
  );
  const [changes, certificate] = value ?? [[], null];
  // The records are many, so they are read only while the last change may still lack its own.
  const isRecent = time * 1_000 - (changes[0]?.startTime ?? 0) < 6 * reloadMs * 1_000;
  const { value: commands } = useLoaded(
    async () => (changes.length === 0 ? [] : loadRoleCommands(name)),
    `${changes[0]?.id} ${isRecent && Math.floor(time / reloadMs)}`,
  );
  if (changes.length === 0 && certificate === null) return null;
  const callers = changes.map((change, index) => callerOf(change, changes[index - 1], commands ?? []));
  return (
    <section class="card">
      <h2>Role changes</h2>
      {error !== null && <ErrorNotice error={error} />}
      {changes.map(({ id, kind, state, startTime, steps, automatic }, index) => (
        <details key={`${id} ${kind}`}>
          <summary>
            <span class={`status ${state === 'done' ? 'ok' : 'warning'}`}>
              {sentence(automatic ? `automatic ${kind}` : kind)}
            </span>{' '}
            <span class="muted">
              {momentText(startTime)}
              {callers[index]}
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
