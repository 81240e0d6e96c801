/** A recent failover to this site, and what it lost. */
import type { JSX } from 'preact';
import type { FailoverSummary } from '../api/status/overview-types.ts';
import { momentText } from '../base/moment.ts';
import { ageText, countText } from '../base/quantities.ts';
import { Advice } from './widgets.tsx';

const toSecond = (micros: number): string => momentText(micros - (micros % 1e6));

/** `now` is in milliseconds since 1970. */
export function FailoverNotice({ failover, now }: { failover: FailoverSummary; now: number }): JSX.Element {
  const { time, tenants, lostTransactions, losing, worst, unreinstated, uncounted, keptUntil } = failover;
  const isWhole = losing === 0 && keptUntil === null;
  const verdict = uncounted === 0 ? ' Nothing was lost.' : ' No acknowledged commit was lost.';
  return (
    <section class={`notice brief failover ${isWhole ? 'ok' : 'warning'}`}>
      <h2>
        {countText(tenants, 'tenant')} failed over to this site at {toSecond(time)} (
        {ageText(Math.max(0, now / 1_000 - time / 1e6))}).{isWhole && verdict}
      </h2>
      {keptUntil !== null && (
        <p>
          The loss of {countText(uncounted, 'tenant')} is not counted until the old primary returns. Every
          commit up to {toSecond(keptUntil)} was kept; later ones may be lost.
        </p>
      )}
      {losing > 0 && (
        <p>
          Lost: {countText(lostTransactions, 'transaction')} of {countText(losing, 'tenant')}:{' '}
          {worst.map(({ name, lostTransactions: count }, index) => (
            <span key={name}>
              {index > 0 && ', '}
              <a href={`#/tenants/${name}`}>{name}</a> ({count})
            </span>
          ))}
          {losing > worst.length && ` and ${losing - worst.length} more`}.{' '}
          {unreinstated > 0 && (
            <Advice text="Unless they are already saved as SQL, use Reinstate at the old primary's site, or run obstandby reinstate --all there." />
          )}
        </p>
      )}
    </section>
  );
}
