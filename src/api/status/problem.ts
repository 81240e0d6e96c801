/** A problem with its next step, and their form as one line of text. */
import type { SiteFinding } from '../site/site-types.ts';

/** What broke. `other` is a problem that has no known cause beyond itself. */
export const causeCodes = [
  'lease',
  'two-primaries',
  'no-primary',
  'restart-check',
  'disk',
  'exhausted',
  'server',
  'replica',
  'site',
  'link',
  'archive',
  'observer',
  'proxy',
  'certificate',
  'link-certificate',
  'size-limit',
  'background',
  'other',
] as const;
export type CauseCode = (typeof causeCodes)[number];

export interface Problem {
  /** It has no full stop at its end. */
  readonly problem: string;
  /** The same in a few plain words. Present if `problem` quotes an error. */
  readonly summary?: string;
  readonly nextStep: string | null;
  /** Present if the source of the problem knows what broke. */
  readonly cause?: CauseCode;
}

/** How the finding begins if a paired site does not list its tenants. */
export const unlistedProblem = 'its tenants cannot be listed';

/** How the finding about replicas that have not been opened begins. */
export const dormantProblem = 'Dormant replicas';

/** How the finding about a tenant that has no open replica yet ends. */
export const creatingProblem = 'is still being created';

export const problemText = ({ problem, nextStep }: Problem): string =>
  nextStep === null ? problem : `${problem}. ${nextStep}`;

export function ofSubject({ subject, problem, nextStep, cause }: SiteFinding): Problem {
  const errorAt = problem.indexOf(': OBS_');
  return {
    problem: `${subject}: ${problem}`,
    ...(errorAt > 0 && { summary: `${subject}: ${problem.slice(0, errorAt)}` }),
    nextStep,
    ...(cause && { cause }),
  };
}
