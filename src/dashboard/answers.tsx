/** The three questions, answered for the site or for one tenant. A stale answer is unknown, whatever it was. */
import type { ComponentChildren, JSX } from 'preact';
import {
  type Question,
  questions,
  questionText,
  type SiteSurvival,
  type Survival,
  type Verdict,
} from '../api/survival-types.ts';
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

export const SiteAnswers = (props: {
  survival: SiteSurvival;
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
