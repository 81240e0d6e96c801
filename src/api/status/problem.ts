/** A problem with its next step, and their form as one line of text. */
import type { SiteFinding } from '../site/site-types.ts';

export interface Problem {
  /** It has no full stop at its end. */
  readonly problem: string;
  readonly nextStep: string | null;
}

export const problemText = ({ problem, nextStep }: Problem): string =>
  nextStep === null ? problem : `${problem}. ${nextStep}`;

export const ofSubject = ({ subject, problem, nextStep }: SiteFinding): Problem => ({
  problem: `${subject}: ${problem}`,
  nextStep,
});
