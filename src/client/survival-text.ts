/** Whether tenants survive an accident, in words, for the command line and the dashboard. */
import { type Answer, type SiteAnswer, verdicts } from '../api/status/survival-types.ts';
import { countText, secondsText } from '../base/quantities.ts';

/** A wall-clock time or an SCN, in UTC. */
export const momentText = (micros: number): string =>
  `${new Date(micros / 1_000).toISOString().slice(0, 19).replace('T', ' ')} UTC`;

/** The figures of an answer, a sentence each. `tenant` is null for a whole site. */
export function figureTexts(answer: Omit<Answer, 'reason' | 'fix'>, tenant: string | null): string[] {
  const { lossSeconds, restorableFrom, testedTime } = answer;
  if (restorableFrom === undefined)
    return lossSeconds === undefined
      ? []
      : [`${tenant === null ? 'Largest lag' : 'Lag'} of the copy: ${secondsText(lossSeconds)}.`];
  // Rounded up, so that a restore to the time shown succeeds.
  const from = momentText(Math.ceil(restorableFrom / 1e6) * 1e6);
  const range = `Restorable from ${from} until ${lossSeconds ? `${secondsText(lossSeconds)} ago` : 'now'}.`;
  if (testedTime === undefined) return [range, 'The time of the last restore test is unknown.'];
  if (testedTime !== null)
    return [
      range,
      `${tenant === null ? 'Each passed a restore test since' : 'Last tested'} ${momentText(testedTime)}.`,
    ];
  return [
    range,
    tenant === null
      ? 'Not all tested at this site. To see whether and when restore tests run: obstandby jobs list'
      : `Never tested at this site: obstandby jobs run restore-test ${tenant}`,
  ];
}

/** `all 7 tenants`, or `2 no, 5 yes`. */
export function countsText({ counts }: SiteAnswer): string {
  const present = verdicts.filter(verdict => counts[verdict] > 0);
  const [only] = present;
  if (only === undefined || present.length > 1)
    return present.map(verdict => `${counts[verdict]} ${verdict}`).join(', ');
  return `${counts[only] > 1 ? 'all ' : ''}${countText(counts[only], 'tenant')}`;
}

/** Each reason with its fix, and with its tenants unless it applies to all. */
export function reasonTexts({ reasons: all }: SiteAnswer, hasFixes = true): string[] {
  const reasons = hasFixes ? all : all.map(each => ({ ...each, fix: null }));
  if (reasons.length === 1) return reasons.map(answerText);
  return reasons
    .filter(({ verdict }) => verdict !== 'yes')
    .map(
      each => `${each.first}${each.tenants > 1 ? ` and ${each.tenants - 1} more` : ''}: ${answerText(each)}`,
    );
}

export const answerText = ({ reason, fix }: Pick<Answer, 'reason' | 'fix'>): string =>
  fix === null ? reason : `${reason} ${fix}`;
