/** Whether tenants survive three kinds of accident. Times are microseconds since 1970. */

export const questions = ['server', 'site', 'mistake'] as const;
export type Question = (typeof questions)[number];

export const questionText: Readonly<Record<Question, string>> = {
  server: 'the loss of a server',
  site: 'the loss of a site',
  mistake: 'a mistaken DELETE',
};

/** Worst first. With `partly`, a copy survives, but it lags or needs extra steps to serve again. */
export const verdicts = ['no', 'unknown', 'partly', 'yes'] as const;
export type Verdict = (typeof verdicts)[number];

export interface Answer {
  readonly verdict: Verdict;
  /** One sentence; the same for all tenants in the same situation. */
  readonly reason: string;
  /** The fix names a command. It is null if the verdict is `yes`, and during a transition. */
  readonly fix: string | null;
  /** How far the standby or the archive is behind. */
  readonly lossSeconds?: number;
  /** It can be restored to any time from this one on. */
  readonly restorableFrom?: number;
  /** When a restore test last succeeded at this site; null if none has, absent if that is unknown. */
  readonly testedTime?: number | null;
}

export type Survival = Readonly<Record<Question, Answer>>;

/** The verdict and each figure are those of the worst tenant. */
export interface SiteAnswer extends Omit<Answer, 'reason' | 'fix'> {
  readonly counts: Readonly<Record<Verdict, number>>;
  /** The worst reasons, each with its number of tenants and the first of them, to which `fix` applies. */
  readonly reasons: readonly (Pick<Answer, 'verdict' | 'reason' | 'fix'> & {
    readonly tenants: number;
    readonly first: string;
  })[];
}

export type SiteSurvival = Readonly<Record<Question, SiteAnswer>>;
