/** One thing that broke, with its harm and its repair, and its form as one line of text. */
import { momentText } from '../../base/moment.ts';
import { ageText } from '../../base/quantities.ts';
import type { CauseCode } from './problem.ts';

/** `critical`: clients are refused. `warning`: they are served, with less protection than was set up. */
export const causeSeverities = ['critical', 'warning'] as const;

export interface Cause {
  readonly code: CauseCode;
  readonly severity: (typeof causeSeverities)[number];
  /** What broke. It has no full stop at its end. */
  readonly problem: string;
  /** In microseconds since 1970. Null if nothing has recorded it. */
  readonly since: number | null;
  /** The number of tenants that show a symptom of it. */
  readonly tenants: number;
  /**
   * The first of the tenants whose clients it refuses, or that no site may write. Absent if there is none.
   */
  readonly names?: readonly string[];
  /** Whether clients are served, in a sentence. Null at a site without tenants. */
  readonly service: string | null;
  /** What one more failure would cost. */
  readonly risk: string | null;
  readonly nextStep: string | null;
}

/** What broke and since when. `now` is in microseconds since 1970. */
export function causeTitle({ problem, since }: Cause, now: number): string {
  if (since === null) return `${problem}.`;
  const age = ageText(Math.max(0, now - since) / 1e6);
  return `${problem} since ${momentText(since - (since % 1e6))} (${age}).`;
}

export const causeHarm = ({ service, risk }: Cause): string[] => [service, risk].flatMap(each => each ?? []);

export const causeText = (cause: Cause, now: number): string =>
  [`${cause.severity.toUpperCase()}:`, causeTitle(cause, now), ...causeHarm(cause), cause.nextStep ?? '']
    .join(' ')
    .trimEnd();
