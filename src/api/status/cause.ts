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
  /** The error behind it. Absent if `problem` says all. */
  readonly detail?: string;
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

/** The first lines of `status`. */
export const causeTexts = (
  causes: readonly Cause[],
  inProgress: string | undefined,
  now: number,
): string[] => [
  ...causes.map(cause => causeText(cause, now)),
  ...(inProgress === undefined ? [] : [`IN PROGRESS: ${inProgress}. No action is needed.`]),
];

export function causeText(cause: Cause, now: number): string {
  const { severity, nextStep, detail } = cause;
  // The line ends with the step, so that its command can be copied.
  const error = detail === undefined ? [] : [`(${detail})`];
  const parts = [`${severity.toUpperCase()}:`, causeTitle(cause, now), ...causeHarm(cause), ...error];
  return [...parts, nextStep ?? ''].join(' ').trimEnd();
}
