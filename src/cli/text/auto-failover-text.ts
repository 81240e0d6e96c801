/** The state of automatic failover, or a plan to enable it, as text. */
import {
  type AutoFailoverInfo,
  awaitCatchUp,
  promotedCount,
  type Takeover,
} from '../../api/site/auto-failover-types.ts';
import type { SiteFinding } from '../../api/site/site-types.ts';
import { stayingNames, upperBoundText } from '../../api/status/auto-failover-summary.ts';
import {
  type FailoverVerdict,
  failoverVerdict,
  isUnobstructed,
  readyText,
} from '../../api/status/failover-verdict.ts';
import { countText, secondsText } from '../../base/quantities.ts';
import { timeText } from '../../client/time-text.ts';
import { type Lines, paragraphs } from './printable.ts';

export const othersMeanings: Readonly<Record<AutoFailoverInfo['others'], string>> = {
  block: 'if any standby cannot be promoted, no tenant fails over',
  leave: 'a tenant that cannot be promoted is unavailable until its site returns or you fail it over',
  promote:
    'tenants in maximum performance fail over too, and lose their last commits; any other that cannot be promoted stays',
};

const findingLines = ({ problem, nextStep }: SiteFinding): string[] => [
  `  ! ${problem}`,
  `    → ${nextStep}`,
];

function takeoverLines(takeover: Takeover, isPossible: boolean): string[] {
  const { from, to, synchronous, bounded, unbounded, staying, obstacles, isUpperBound } = takeover;
  const moving = [
    [synchronous, 'with no acknowledged commit lost'],
    [bounded, 'with a loss of at most the RPO bound'],
    [unbounded, 'with the last commits lost, without a bound'],
  ] as const;
  const verb = !isPossible ? 'could otherwise' : isUpperBound ? 'might' : 'would';
  return [
    isPossible
      ? `If ${from} is lost, ${to} takes over:`
      : `If ${from} is lost now, ${to} does NOT take over:`,
    ...obstacles.flatMap(findingLines),
    ...moving
      .filter(([count]) => count > 0)
      .map(([count, loss]) => `  ${countText(count, 'tenant')} ${verb} fail over ${loss}`),
    ...(isUpperBound && promotedCount(takeover) > 0 ? [`  ${upperBoundText(takeover)}`] : []),
    ...staying.map(
      group => `  ${countText(group.count, 'tenant')} would stay (${stayingNames(group)}): ${group.why}`,
    ),
  ];
}

function headline({ phase, manual }: AutoFailoverInfo, verdict: FailoverVerdict): string {
  if (phase === 'ending') return 'being disabled';
  if (verdict.state === 'observe-only') return 'enabled in observe-only mode, so NO tenant fails over';
  if (manual === true) return 'enabled in manual mode, so only an operator begins a failover';
  if (verdict.isPending) return 'enabled, and this site takes over if that one stays silent';
  const steps = new Set(verdict.obstacles.map(({ nextStep }) => nextStep));
  if (steps.size === 1 && steps.has(awaitCatchUp))
    return 'enabled, and ready once the standbys have caught up';
  return `enabled, ${verdict.state === 'ready' ? `and ${readyText(verdict)}` : 'but NOT ready'}`;
}

function stateLines({
  holdsLease,
  reachesObserver,
  reachesSite,
  site,
  failedOverAt,
}: AutoFailoverInfo): string[] {
  const reach = (isReached: boolean): string => (isReached ? 'responds' : 'does NOT respond');
  return [
    `  Lease:      ${holdsLease ? 'held' : 'NOT held'}; the observer ${reach(reachesObserver)}, ${site} ${reach(reachesSite)}`,
    ...(failedOverAt === null ? [] : [`  Last one:   ${timeText(failedOverAt)}`]),
  ];
}

/** What an operator must arrange, because no server can check it. */
export const independenceText = (observer: string): Lines => [
  `The observer, ${observer}, must fail independently of both sites.`,
  "If it runs on a site's machine, or is lost with that site's power or network, the loss of that site stops the other one too.",
];

const costText = ({ observer = '', observeOnly, thresholdMs }: AutoFailoverInfo): Lines =>
  observeOnly
    ? 'Observe-only: no tenant fails over and no primary stops. The events record what would have happened.'
    : [
        `The cost: a site that loses both the observer and the other site stops within ${secondsText(thresholdMs / 1_000)}.`,
        'All its primaries then acknowledge nothing, including tenants without a standby.',
        independenceText(observer),
      ];

/** `plan`: nothing is enabled yet. `enabled`: the result of the command. Both state the cost. */
export function autoFailoverText(info: AutoFailoverInfo, view: 'plan' | 'enabled' | 'status'): Lines {
  const { site, observer, thresholdMs, intervalMs, others, reinstates, takeovers, findings } = info;
  const [usesArchive, isManual] = [info.usesArchive === true, info.manual === true];
  const verdict = failoverVerdict(info);
  // In a plan, the enrolment has not begun.
  const possible = view === 'plan' ? takeovers.filter(isUnobstructed) : verdict.possible;
  const interval = `; three times as long for ${secondsText(intervalMs / 1_000)} after a failover`;
  const head = [
    view === 'plan'
      ? `Plan: enable automatic failover with ${site}. Nothing was changed.`
      : `Automatic failover with ${site} is ${headline(info, verdict)}.`,
    ...findings.flatMap(findingLines),
    `  Observer:   ${usesArchive ? 'the archive ' : ''}${observer}`,
    `  Threshold:  ${secondsText(thresholdMs / 1_000)} of silence${isManual ? '' : interval}`,
    ...(isManual ? [] : [`  Others:     ${others}: ${othersMeanings[others]}`]),
    `  Afterwards: the old primary is fenced when it returns, and ${reinstates ? 'becomes a standby by itself' : 'waits for obstandby reinstate if its log has diverged'}`,
    ...(view === 'plan' ? [] : stateLines(info)),
  ];
  const nothing = view === 'plan' && takeovers.length === 0 && !isManual;
  return paragraphs([
    head,
    ...(info.observeOnly && takeovers.length > 0
      ? [['Without --observe-only, the following would apply.']]
      : []),
    ...takeovers.map(each => takeoverLines(each, possible.includes(each))),
    ...(nothing ? [['No tenant has a standby at the other site, so none would fail over.']] : []),
    ...(view === 'status' ? [] : [[costText(info)]]),
  ]);
}
