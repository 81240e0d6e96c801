/**
 * The state of automatic failover in one word and a few sentences, as `status`, the dashboard, `doctor` and
 * the metrics report it. Pure. Must never call observe-only mode ready.
 */
import { countText } from '../../base/quantities.ts';
import {
  type AutoFailoverInfo,
  isAutoFailoverReady,
  isTakeoverPending,
  type Takeover,
} from '../site/auto-failover-types.ts';
import { ofSubject, type Problem, problemText } from './problem.ts';
import type { TenantInfo } from '../tenant-types.ts';

/**
 * `replaced`: the other site has taken over from this one. `failed-over`: this site has taken over, and the
 * other has not been readmitted.
 */
export const autoFailoverStates = [
  'ready',
  'manual',
  'observe-only',
  'not-possible',
  'failed-over',
  'no-lease',
  'replaced',
] as const;
export type AutoFailoverState = (typeof autoFailoverStates)[number];

export interface AutoFailoverSummary {
  readonly state: AutoFailoverState;
  /** The state is `not-possible` only because the site that this one would replace does not respond. */
  readonly isPending?: true;
  /** A one-sentence summary. */
  readonly headline: string;
  /** Standbys that a failover would not promote. */
  readonly staying: number;
  /** The settings, and the effect that a failover would have. */
  readonly details: readonly string[];
  /** Each problem with its next step. */
  readonly steps: readonly string[];
}

export function autoFailoverState(info: AutoFailoverInfo): AutoFailoverState {
  if (info.observeOnly) return 'observe-only';
  if (info.replaced !== null) return info.replaced === 'this' ? 'replaced' : 'failed-over';
  if (!info.holdsLease) return 'no-lease';
  if (info.manual === true) return 'manual';
  return isAutoFailoverReady(info) ? 'ready' : 'not-possible';
}

/** The site's primaries acknowledge nothing, and their own next steps (e.g. `tenant open`) cannot help. */
export const isSiteStopped = (state: AutoFailoverState | undefined): boolean =>
  state === 'no-lease' || state === 'replaced';

export const stayingCount = (takeovers: readonly Takeover[]): number =>
  takeovers.flatMap(({ staying }) => staying).reduce((sum, { count }) => sum + count, 0);

export function summarizeAutoFailover(info: AutoFailoverInfo): AutoFailoverSummary {
  const { site, observer, thresholdMs, takeovers, uncovered, failedOverAt, observeOnly } = info;
  const state = autoFailoverState(info);
  const isPending = state === 'not-possible' && isTakeoverPending(info);
  // The state is also `not-possible` if only one direction is blocked.
  const possible = info.phase === 'on' ? takeovers.filter(({ obstacles }) => obstacles.length === 0) : [];
  const directions = possible.map(({ from, to }) => `from ${from} to ${to}`).join(' or ');
  const headline = {
    ready: 'An automatic failover could happen now.',
    manual: 'Each site needs its lease, but only an operator begins a failover.',
    'observe-only': 'Failovers are only recorded: no standby is promoted automatically.',
    'not-possible':
      possible.length === 0
        ? 'No automatic failover could happen now.'
        : uncovered === undefined
          ? `An automatic failover could happen only ${directions}.`
          : 'An automatic failover could not help every tenant now.',
    'failed-over': `This site has taken over from ${site}${info.manual === true ? '' : ' by an automatic failover'}.`,
    'no-lease': 'This site has no lease: its primaries acknowledge no writes.',
    replaced: `This site was replaced by ${site}: its primaries acknowledge no writes.`,
  }[state];
  const last = observeOnly ? 'A failover would last have happened' : 'The last automatic failover was';
  const details = [
    ...(isSiteStopped(state)
      ? []
      : takeovers.flatMap(each =>
          takeoverTexts(each, state, uncovered === undefined && possible.includes(each)),
        )),
    ...(failedOverAt === null
      ? []
      : [`${last} at ${new Date(failedOverAt / 1_000).toISOString().slice(0, 19).replace('T', ' ')} UTC.`]),
    `Observer ${observer}${info.reachesObserver ? '' : ' (not reached)'}, threshold ${thresholdMs / 1_000} s.`,
  ];
  return {
    state,
    ...(isPending && { isPending }),
    headline: isPending
      ? `${site} does not respond. If it is lost, this site takes over by itself.`
      : headline,
    staying: stayingCount(takeovers),
    details,
    steps: failoverProblems(info).map(problemText),
  };
}

export function failoverProblems({ findings, takeovers }: AutoFailoverInfo): Problem[] {
  const all = [...findings, ...takeovers.flatMap(({ obstacles }) => obstacles)].map(ofSubject);
  return [...new Map(all.map(each => [problemText(each), each])).values()];
}

/**
 * Returns null unless primaries are stopped because the lease is missing. The tenants report that even while
 * the root service is unreachable.
 */
export function leaseAlarm(
  summary: AutoFailoverSummary | undefined,
  tenants: readonly Pick<TenantInfo, 'lacksLease'>[],
): { readonly headline: string; readonly step: string } | null {
  if (summary !== undefined && isSiteStopped(summary.state))
    return { headline: summary.headline, step: summary.steps[0] ?? '' };
  const { length } = tenants.filter(({ lacksLease }) => lacksLease);
  if (length === 0) return null;
  return {
    headline: `No write is acknowledged for ${countText(length, 'tenant')}: a server lacks the lease of automatic failover.`,
    step: 'Servers get the lease from the leader of the sys tenant. Check that they reach it with obstandby cluster status.',
  };
}

function takeoverTexts(takeover: Takeover, state: AutoFailoverState, isPossible: boolean): string[] {
  const { from, to, synchronous, bounded, unbounded, staying } = takeover;
  const groups = [
    [synchronous, 'without loss'],
    [bounded, 'with a bounded loss'],
    [unbounded, 'without the last commits'],
  ] as const;
  const promoted = groups
    .flatMap(([count, loss]) => (count === 0 ? [] : `${countText(count, 'tenant')} ${loss}`))
    .join(', ');
  return [
    ...(isPossible && state !== 'observe-only' ? [`If ${from} is lost, ${to} promotes ${promoted}.`] : []),
    ...(isPossible && state === 'observe-only'
      ? [`If it were enforced, ${to} could promote ${promoted}.`]
      : []),
    ...staying.map(({ why, count, tenants }) => {
      const more = count > tenants.length ? ` and ${count - tenants.length} more` : '';
      return `Not promoted at ${to}: ${tenants.join(', ')}${more} (${why}).`;
    }),
  ];
}
