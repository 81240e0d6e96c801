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
import { AdviceList, More, sentence } from './widgets.tsx';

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
  /** These are behind a click. */
  more?: readonly string[];
  isStale: boolean;
  children?: ComponentChildren;
}): JSX.Element {
  const { question, scope, texts, more = [], isStale, children } = props;
  const verdict = isStale ? 'unknown' : props.verdict;
  return (
    <section class={`card answer ${tones[verdict]}`}>
      <h2>Survives {questionText[question]}?</h2>
      <p class="verdict">
        <VerdictMark verdict={verdict} /> {!isStale && <span class="muted">{scope}</span>}
      </p>
      {!isStale && <AdviceList texts={texts} />}
      {!isStale && <More label="More" texts={more} />}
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
  const { state, staying, headline, details, isChanging } = summary;
  const isPartial = state === 'ready' && staying > 0;
  const steady = isPartial ? 'warning' : failoverTones[state];
  const [tone, label] = isStale ? ['unknown', 'unknown'] : [isChanging ? 'busy' : steady, stateText(summary)];
  const texts = state === 'ready' && !isChanging ? details : [headline, ...details];
  return (
    <section class={`card answer ${tone}`}>
      <h2>Automatic failover</h2>
      <p class="verdict">
        <span class={`status ${tone}`}>{sentence(label)}</span>
      </p>
      {!isStale && <AdviceList texts={texts.slice(0, 1)} />}
      {!isStale && <More label="More" texts={texts.slice(1)} />}
    </section>
  );
}

export const SiteAnswers = (props: {
  survival: SiteSurvival;
  autoFailover: AutoFailoverSummary | undefined;
  /** False while a banner has the one step to take. */
  hasFixes: boolean;
  isStale: boolean;
  onList: (question: Question) => void;
}): JSX.Element => (
  <div class="answers">
    {questions.map(question => {
      const answer = props.survival[question];
      const [reasons, figures] = [reasonTexts(answer, props.hasFixes), figureTexts(answer, null)];
      // The reason for a yes says less than its figure.
      const texts =
        answer.verdict === 'yes' && question === 'mistake'
          ? [...figures, ...reasons]
          : [...reasons, ...figures];
      return (
        <AnswerCard
          key={question}
          question={question}
          verdict={answer.verdict}
          scope={countsText(answer)}
          texts={texts.slice(0, 1)}
          more={texts.slice(1)}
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

export const TenantAnswers = (props: {
  name: string;
  survival: Survival;
  hasFixes: boolean;
  isStale: boolean;
}): JSX.Element => (
  <div class="answers">
    {questions.map(question => {
      const answer = props.survival[question];
      return (
        <AnswerCard
          key={question}
          question={question}
          verdict={answer.verdict}
          texts={[props.hasFixes ? answerText(answer) : answer.reason, ...figureTexts(answer, props.name)]}
          isStale={props.isStale}
        />
      );
    })}
  </div>
);
