/** The three questions, answered for the site or for one tenant. A stale answer counts as unknown. */
import type { ComponentChildren, JSX } from 'preact';
import { type AutoFailoverSummary, stateText } from '../api/status/auto-failover-summary.ts';
import type { AutoFailoverState } from '../api/status/failover-verdict.ts';
import {
  type Question,
  questions,
  questionText,
  type SiteSurvival,
  type Survival,
  type Verdict,
} from '../api/status/survival-types.ts';
import { answerText, countsText, figureTexts, reasonTexts } from '../client/survival-text.ts';
import { AdviceList, sentence } from './widgets.tsx';

const tones: Readonly<Record<Verdict, string>> = {
  yes: 'ok',
  partly: 'warning',
  no: 'critical',
  unknown: 'unknown',
};

export const VerdictMark = ({ verdict }: { verdict: Verdict }): JSX.Element => (
  <span class={`status ${tones[verdict]}`}>{sentence(verdict)}</span>
);

function AnswerCard(props: {
  question: Question;
  verdict: Verdict;
  scope?: string;
  texts: readonly string[];
  isStale: boolean;
  children?: ComponentChildren;
}): JSX.Element {
  const { question, scope, texts, isStale, children } = props;
  const verdict = isStale ? 'unknown' : props.verdict;
  return (
    <section class={`card answer ${tones[verdict]}`}>
      <h2>Survives {questionText[question]}?</h2>
      <p class="verdict">
        <VerdictMark verdict={verdict} /> {!isStale && <span class="muted">{scope}</span>}
      </p>
      {!isStale && <AdviceList texts={texts} />}
      {!isStale && children}
    </section>
  );
}

const failoverTones: Readonly<Record<AutoFailoverState, string>> = {
  ready: 'ok',
  manual: 'unknown',
  'observe-only': 'unknown',
  'not-possible': 'warning',
  'failed-over': 'warning',
  'no-lease': 'critical',
  replaced: 'critical',
};

/** Its problems and next steps are in the notice at the top of the page. */
function AutoFailoverCard({
  summary,
  isStale,
}: {
  summary: AutoFailoverSummary;
  isStale: boolean;
}): JSX.Element {
  const { state, staying, headline, details } = summary;
  const isPartial = state === 'ready' && staying > 0;
  const [tone, label] = isStale
    ? ['unknown', 'unknown']
    : [isPartial ? 'warning' : failoverTones[state], stateText(summary)];
  return (
    <section class={`card answer ${tone}`}>
      <h2>Automatic failover</h2>
      <p class="verdict">
        <span class={`status ${tone}`}>{sentence(label)}</span>
      </p>
      {!isStale && <AdviceList texts={state === 'ready' ? details : [headline, ...details]} />}
    </section>
  );
}

export const SiteAnswers = (props: {
  survival: SiteSurvival;
  autoFailover: AutoFailoverSummary | undefined;
  isStale: boolean;
  onList: (question: Question) => void;
}): JSX.Element => (
  <div class="answers">
    {questions.map(question => {
      const answer = props.survival[question];
      return (
        <AnswerCard
          key={question}
          question={question}
          verdict={answer.verdict}
          scope={countsText(answer)}
          texts={[...reasonTexts(answer), ...figureTexts(answer, null)]}
          isStale={props.isStale}
        >
          {answer.verdict !== 'yes' && answer.counts.yes > 0 && (
            <button type="button" class="link" onClick={() => props.onList(question)}>
              List these tenants
            </button>
          )}
        </AnswerCard>
      );
    })}
    {props.autoFailover && <AutoFailoverCard summary={props.autoFailover} isStale={props.isStale} />}
  </div>
);

export const TenantAnswers = (props: { name: string; survival: Survival; isStale: boolean }): JSX.Element => (
  <div class="answers">
    {questions.map(question => {
      const answer = props.survival[question];
      return (
        <AnswerCard
          key={question}
          question={question}
          verdict={answer.verdict}
          texts={[answerText(answer), ...figureTexts(answer, props.name)]}
          isStale={props.isStale}
        />
      );
    })}
  </div>
);
