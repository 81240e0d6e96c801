/** The verdict on automatic failover in a few sentences, for `status`, the dashboard and `doctor`. Pure. */
import { countText } from '../../base/quantities.ts';
import { type AutoFailoverInfo, failoverObstacles, type Takeover } from '../site/auto-failover-types.ts';
import {
  type AutoFailoverState,
  type FailoverVerdict,
  failoverVerdict,
  isSiteStopped,
  readyText,
} from './failover-verdict.ts';
import { ofSubject, type Problem, problemText } from './problem.ts';
import type { TenantInfo } from '../tenant-types.ts';

export interface AutoFailoverSummary
  extends Pick<FailoverVerdict, 'state' | 'tenants' | 'readyFor' | 'staying'>,
    Pick<AutoFailoverInfo, 'observerFault'> {
  /** The state is `not-possible` only because the site that this one would replace does not respond. */
  readonly isPending?: true;
  /** Its only obstacles pass by themselves, such as those of a role change. */
  readonly isChanging?: true;
  /** A one-sentence summary. */
  readonly headline: string;
  /** The settings, and the effect that a failover would have. */
  readonly details: readonly string[];
  /** Each problem with its next step. */
  readonly steps: readonly string[];
  /** The step for the first of them. */
  readonly nextStep: string | null;
}

export function summarizeAutoFailover(info: AutoFailoverInfo): AutoFailoverSummary {
  const { site, observer, thresholdMs, takeovers, uncovered, failedOverAt, observeOnly } = info;
  const { state, isPending, possible, tenants, readyFor, staying } = failoverVerdict(info);
  // The state is also `not-possible` if only one direction is blocked.
  const directions = possible.map(({ from, to }) => `from ${from} to ${to}`).join(' or ');
  const headline = {
    ready: `An automatic failover could happen now${staying === 0 ? '' : `, but would leave out ${countText(staying, 'tenant')}`}.`,
    manual: 'Each site needs its lease, but only an operator begins a failover.',
    'observe-only': 'Failovers are only recorded: no standby is promoted automatically.',
    'not-possible':
      possible.length === 0
        ? 'No automatic failover could happen now.'
        : uncovered === undefined
          ? `An automatic failover could happen ${possible.length < takeovers.length ? `only ${directions}` : `${directions}, but a part that it needs has a fault`}.`
          : 'An automatic failover could not help every tenant now.',
    'failed-over': `This site has taken over from ${site} by ${info.isByOperator === true ? "an operator's" : 'an automatic'} failover.`,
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
  const problems = failoverProblems(info);
  return {
    state,
    ...(isPending && { isPending }),
    ...(info.observerFault && { observerFault: info.observerFault }),
    headline: isPending
      ? `${site} does not respond. If it is lost, this site takes over by itself.`
      : headline,
    tenants,
    readyFor,
    staying,
    details,
    steps: problems.map(problemText),
    nextStep: problems[0]?.nextStep ?? null,
  };
}

/** The summary while the sites are in a transition, whose obstacles it must not advise on. */
export const whileChanging = (summary: AutoFailoverSummary): AutoFailoverSummary => {
  const { isPending: _isPending, ...rest } = summary;
  return {
    ...rest,
    isChanging: true,
    headline: 'The verdict follows in a few seconds.',
    details: summary.details.slice(-1),
    steps: [],
    nextStep: null,
  };
};

export function stateText(summary: AutoFailoverSummary): string {
  if (summary.isChanging) return 'checking';
  if (summary.isPending) return 'pending';
  if (summary.state === 'not-possible' && summary.readyFor > 0) return 'not ready';
  return summary.state === 'ready' ? readyText(summary) : summary.state.replace('-', ' ');
}

export function failoverProblems(info: AutoFailoverInfo): Problem[] {
  const all = failoverObstacles(info).map(ofSubject);
  return [...new Map(all.map(each => [problemText(each), each])).values()];
}

/**
 * Returns null unless primaries are stopped because the lease is missing. The tenants report that even while
 * the root service is unreachable.
 */
export function leaseAlarm(
  summary: AutoFailoverSummary | undefined,
  tenants: readonly Pick<TenantInfo, 'lacksLease'>[],
): { readonly headline: string; readonly step: string | null } | null {
  if (summary !== undefined && isSiteStopped(summary.state))
    return { headline: summary.headline, step: summary.nextStep };
  const { length } = tenants.filter(({ lacksLease }) => lacksLease);
  if (length === 0) return null;
  return {
    headline: `No write is acknowledged for ${countText(length, 'tenant')}: a server lacks the lease of automatic failover.`,
    step: 'Servers get the lease from the leader of the sys tenant. Check that they reach it with obstandby cluster status.',
  };
}

export const upperBoundText = ({ from, to }: Takeover): string =>
  `${to} cannot see which tenants ${from} has degraded since they were last connected; those would stay`;

/**
 * The names of a group of tenants that would stay. A tenant that is very new may be counted, but not named.
 */
export function stayingNames({ count, tenants }: Takeover['staying'][number]): string {
  if (tenants.length === 0) return countText(count, 'new tenant');
  return `${tenants.join(', ')}${count > tenants.length ? ` and ${count - tenants.length} more` : ''}`;
}

function takeoverTexts(takeover: Takeover, state: AutoFailoverState, isPossible: boolean): string[] {
  const { from, to, synchronous, bounded, unbounded, staying, isUpperBound } = takeover;
  const groups = [
    [synchronous, 'without loss'],
    [bounded, 'with a bounded loss'],
    [unbounded, 'without the last commits'],
  ] as const;
  const counts = groups
    .flatMap(([count, loss]) => (count === 0 ? [] : `${countText(count, 'tenant')} ${loss}`))
    .join(', ');
  const promoted = isUpperBound ? `at most ${counts}: ${upperBoundText(takeover)}` : counts;
  const outcome =
    state === 'observe-only'
      ? `If it were enforced, ${to} could promote ${promoted}.`
      : `If ${from} is lost, ${to} promotes ${promoted}.`;
  return [
    ...(isPossible ? [outcome] : []),
    ...staying.map(group => `Not promoted at ${to}: ${stayingNames(group)} (${group.why}).`),
  ];
}
