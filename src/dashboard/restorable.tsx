/** The times to which a tenant can be restored, and the base backups that make it so. */
import type { JSX } from 'preact';
import type { ArchiveListing } from '../api/cluster/job-types.ts';
import type { Answer } from '../api/status/survival-types.ts';
import type { TenantInfo } from '../api/tenant-types.ts';
import { momentText as exactText } from '../base/moment.ts';
import { bytesText } from '../base/quantities.ts';
import { shellQuoted } from '../base/shell-word.ts';
import { momentText } from '../client/survival-text.ts';
import { api, useLoaded } from './live.ts';
import { Advice, Named, Pending } from './widgets.tsx';

/** Listing reads the archive, which may cost money. */
const reloadMs = 60_000;
const backupsShown = 5;

/** A tenant's name has at most 63 characters. */
const copyName = (name: string): string => `${name.slice(0, 58)}_copy`;

/** Whole seconds that lie inside the range, so that a restore to either succeeds. */
function rangeText({ fromScn, toScn }: ArchiveListing['ranges'][number]): string {
  const from = Math.ceil(fromScn / 1e6) * 1e6;
  return from > toScn
    ? `from ${exactText(fromScn)} to ${exactText(toScn)}`
    : `from ${momentText(from)} to ${momentText(toScn)}`;
}

/** `answer`, about a mistaken DELETE, is shown above this card. The listing is renewed when it changes. */
export function Restorable({
  info,
  answer,
  time,
}: {
  info: TenantInfo;
  answer: Answer;
  time: number;
}): JSX.Element {
  const { name, archive } = info;
  // A request to a failing store would only time out.
  const isFailing = archive?.fault === 'unavailable';
  const { value, error } = useLoaded(
    async () => (isFailing ? null : { ...(await api.call('archive-list', { name })), time }),
    `${isFailing} ${archive?.lastBackupTime} ${answer.verdict} ${answer.restorableFrom} ${Math.floor(time / reloadMs)}`,
  );
  const listing = isFailing ? null : value;
  return (
    <section class="card">
      <h2>
        Restorable{' '}
        {listing !== null && <span class="muted">as listed at {momentText(listing.time * 1_000)}</span>}
      </h2>
      {error === null && listing !== null ? (
        <Listing name={name} {...listing} />
      ) : (
        <Pending
          error={isFailing ? null : error}
          text={isFailing ? 'Unknown while the archive fails.' : 'Reading the archive…'}
        />
      )}
    </section>
  );
}

function Listing({
  name,
  dest,
  ranges,
  backups,
  omittedBackups,
}: ArchiveListing & { name: string }): JSX.Element {
  const [from, to] = [ranges[0]?.fromScn, ranges.at(-1)?.toScn];
  if (from === undefined || to === undefined)
    return (
      <p>
        <Advice text={`Nothing can be restored yet. Run obstandby backup ${name}.`} />
      </p>
    );
  const at = (scn: number): string => `${(Math.max(0, scn - from) / Math.max(1, to - from)) * 100}%`;
  const older = omittedBackups + Math.max(0, backups.length - backupsShown);
  return (
    <>
      <svg class="timeline" role="img" aria-label="Restorable times, with a mark for each backup">
        {ranges.map(({ fromScn, toScn }) => (
          <line key={fromScn} x1={at(fromScn)} x2={at(toScn)} y1="50%" y2="50%" />
        ))}
        {backups.map(
          ({ backupId, minimumScn, restorable }) =>
            restorable && <circle key={backupId} cx={at(minimumScn)} cy="50%" r="5" />,
        )}
      </svg>
      <dl class="properties">
        {ranges.map(range => (
          <>
            <dt>Any time</dt>
            <dd>{rangeText(range)}</dd>
          </>
        ))}
        {backups
          .slice(-backupsShown)
          .reverse()
          .map(({ time, site, fileBytes, restorable }) => (
            <>
              <dt>Backup</dt>
              <dd>
                {momentText(time)}{' '}
                <span class="muted">
                  {bytesText(fileBytes)}, taken at <Named text={site} />
                  {!restorable && ', not restorable'}
                </span>
              </dd>
            </>
          ))}
      </dl>
      <p class="muted">
        To restore a copy, add any key or credentials to the location and run{' '}
        <code>
          obstandby restore {copyName(name)} --from{' '}
          {shellQuoted(`${dest}${dest.includes('?') ? '&' : '?'}tenant=${name}`)} --until-time TIME
        </code>
      </p>
      {older > 0 && (
        <p class="muted">
          <Advice text={`${older} older: obstandby archive list ${name}`} />
        </p>
      )}
    </>
  );
}
