/** What is broken or under way, at the top of a page. Only the worst cause is open. */
import type { JSX } from 'preact';
import { type Cause, causeHarm, causeTitle } from '../api/status/cause.ts';
import type { Overview } from '../api/status/overview-types.ts';
import { AdviceList, More, Named } from './widgets.tsx';

const CauseBody = ({ cause }: { cause: Cause }): JSX.Element => (
  <>
    <AdviceList texts={[causeHarm(cause).join(' '), cause.nextStep ?? ''].filter(text => text !== '')} />
    {cause.detail !== undefined && <More label="Show the error" texts={[cause.detail]} />}
  </>
);

/** `time` is in milliseconds since 1970. */
export const CauseBanner = ({ cause, time }: { cause: Cause; time: number }): JSX.Element => (
  <section class={`notice ${cause.severity}`}>
    <h1>
      <Named text={causeTitle(cause, time * 1_000)} />
    </h1>
    <CauseBody cause={cause} />
  </section>
);

export const ProgressBanner = ({ text }: { text: string }): JSX.Element => (
  <section class="notice busy" role="status">
    <h1>{text}.</h1>
    <p>This passes by itself. No action is needed.</p>
  </section>
);

export function Banners({ overview }: { overview: Overview }): JSX.Element {
  const { causes: [worst, ...others] = [], inProgress, time } = overview;
  if (worst === undefined)
    return inProgress === undefined ? <CalmBanner {...overview} /> : <ProgressBanner text={inProgress} />;
  return (
    <div class="banners">
      <CauseBanner cause={worst} time={time} />
      {others.map(cause => (
        <details key={cause.problem} class={`notice brief ${cause.severity}`}>
          <summary>
            <Named text={causeTitle(cause, time * 1_000)} />
          </summary>
          <CauseBody cause={cause} />
        </details>
      ))}
    </div>
  );
}

/** Nothing is broken. A layout that survives less, such as one server, is grey: the operator chose it. */
function CalmBanner({ headline, nextSteps, survival }: Overview): JSX.Element {
  const isProtected = survival !== null && Object.values(survival).every(({ verdict }) => verdict === 'yes');
  return (
    <section class={`notice ${isProtected ? 'ok' : 'idle'}`}>
      <h1>
        <Named text={headline} />
      </h1>
      <AdviceList texts={nextSteps.slice(0, 1)} />
      <More label="More advice" texts={nextSteps.slice(1)} />
    </section>
  );
}
