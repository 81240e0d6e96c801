/** Small components that several pages share. Server text is only ever rendered as text. */
import { type ComponentChildren, createContext, type JSX } from 'preact';
import { useContext } from 'preact/hooks';
import type { Lag, Overview, TenantSummary } from '../api/status/overview-types.ts';
import { isObError } from '../base/errors.ts';
import { lagBytesText, secondsText } from '../base/quantities.ts';
import { withSiteNames } from '../client/site-names.ts';

export const SiteNames = createContext<Overview['siteNames']>({});

export const Named = ({ text }: { text: string }): JSX.Element => (
  <>{withSiteNames({ siteNames: useContext(SiteNames) }, text)}</>
);

/** A command in a sentence ends at punctuation, or at a word that continues the sentence. */
const command =
  /(obstandby(?: (?!(?:again|and|at|first|for|here|if|in|on|or|shows|then|there|to|until|when|with)\b)[^\s(]*[^\s,.;:()])+)/;

/** Advice from the server, with its commands set as code. */
export const Advice = ({ text }: { text: string }): JSX.Element => (
  <>
    {withSiteNames({ siteNames: useContext(SiteNames) }, text)
      .split(command)
      .map((part, index) => (index % 2 === 0 ? part : <code key={index}>{part}</code>))}
  </>
);

export const AdviceList = ({ texts }: { texts: readonly string[] }): JSX.Element[] =>
  texts.map(text => (
    <p key={text}>
      <Advice text={text} />
    </p>
  ));

/** Texts behind a click. */
export const More = ({ label, texts }: { label: string; texts: readonly string[] }): JSX.Element | null =>
  texts.length === 0 ? null : (
    <details class="more">
      <summary>{label}</summary>
      <AdviceList texts={texts} />
    </details>
  );

/** Takes the place of a value that has not been loaded. */
export const Pending = ({ error, text = 'Loading…' }: { error: unknown; text?: string }): JSX.Element =>
  error === null ? <p class="muted">{text}</p> : <ErrorNotice error={error} />;

const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));

/** These quote the words of the library that checks a request. */
const isBadInput = (error: unknown): boolean =>
  isObError(error, 'OBS_API_ARGUMENTS') || isObError(error, 'OBS_API_BAD_REQUEST');

export const ErrorNotice = ({
  error,
  title,
  children,
}: {
  error: unknown;
  title?: string;
  children?: ComponentChildren;
}): JSX.Element => (
  <div class="notice critical" role="alert">
    {title !== undefined && <h2>{title}</h2>}
    <strong>
      <Named
        text={isBadInput(error) ? 'The server does not accept this input.' : sentence(messageOf(error))}
      />
    </strong>
    {isBadInput(error) && <More label="Show the error" texts={[messageOf(error)]} />}
    {isObError(error) && !isBadInput(error) && (
      <p>
        <Advice text={error.hint} /> <span class="muted">{error.code}</span>
      </p>
    )}
    {children}
  </div>
);

export const sentence = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

export interface PageProps {
  readonly overview: Overview;
  readonly isStale: boolean;
}

/** A name counts once it is complete, because the server knows no tenant by a part of it. */
export const TenantFilter = (props: {
  tenant: string;
  overview: Overview;
  onChange: (tenant: string) => void;
}): JSX.Element => (
  <>
    <input
      key={props.tenant}
      type="search"
      placeholder="All tenants"
      aria-label="Tenant"
      list="tenant-names"
      maxLength={64}
      defaultValue={props.tenant}
      onChange={event => props.onChange(event.currentTarget.value.trim())}
    />
    <datalist id="tenant-names">
      {props.overview.tenants.map(({ name }) => (
        <option key={name} value={name} />
      ))}
    </datalist>
  </>
);

/** `columns` maps each heading to its CSS class. */
export const Table = (props: {
  columns: Record<string, string>;
  children: ComponentChildren;
}): JSX.Element => (
  <table>
    <thead>
      <tr>
        {Object.entries(props.columns).map(([text, name]) => (
          <th key={text} class={name}>
            {text}
          </th>
        ))}
      </tr>
    </thead>
    <tbody>{props.children}</tbody>
  </table>
);

export const RoleBadge = ({ role }: { role: TenantSummary['role'] }): JSX.Element => (
  <span class={`badge ${role?.toLowerCase() ?? ''}`}>{sentence(role?.toLowerCase() ?? 'unknown')}</span>
);

/** The small lag of a disconnected standby, or of an archive on the same server, limits no loss. */
export const dataAtRisk = ({ role, atRisk, survival }: TenantSummary): { lag: Lag | null; absent: string } =>
  role === 'PRIMARY' && survival.site.verdict === 'no'
    ? { lag: null, absent: 'no safe copy' }
    : { lag: atRisk, absent: 'unknown' };

/** `absent` is shown if there is no lag. A stale lag is unknown, whatever it was. */
export function LagValue(props: { lag: Lag | null; absent: string; isStale: boolean }): JSX.Element {
  const { lag, absent, isStale } = props;
  if (lag === null || isStale) return <span class="muted">{lag === null ? absent : 'unknown'}</span>;
  const size = lagBytesText(lag);
  const isUnknown = size.startsWith('?');
  return (
    <>
      {secondsText(lag.seconds)}{' '}
      <span
        class="muted bytes"
        title={isUnknown ? 'The primary may have written more since the last news of it.' : undefined}
      >
        {isUnknown ? 'size unknown' : size}
      </span>
    </>
  );
}

/** Values below `topMin` do not fill the height, so that noise does not look like trouble. */
export function Sparkline(props: {
  values: readonly (number | null)[];
  steps: number;
  topMin: number;
  text: (value: number) => string;
}): JSX.Element {
  const { values, steps, topMin, text } = props;
  const peak = Math.max(0, ...values.filter(value => value !== null));
  const top = Math.max(topMin, peak);
  const path = values.map((value, index) => {
    if (value === null) return '';
    const x = 118 - ((values.length - 1 - index) * 116) / (steps - 1);
    const point = `${x.toFixed(1)} ${(22 - (value / top) * 20).toFixed(1)}`;
    return (values[index - 1] ?? null) === null ? `M${point}h0` : `L${point}`;
  });
  return (
    <svg class="sparkline" viewBox="0 0 120 24" role="img">
      <title>Peak in the last 5 minutes: {text(peak)}</title>
      <path class="baseline" d="M2 22H118" />
      <path d={path.join('')} />
    </svg>
  );
}
