/**
 * Decides whether an automatic failover could happen, and for how many tenants. `auto-failover`, `status`,
 * `doctor`, the metrics and the dashboard only present this verdict. Pure. Must never call observe-only mode
 * ready.
 */
import {
  type AutoFailoverInfo,
  failoverObstacles,
  isAutoFailoverReady,
  promotedCount,
  stayingCount,
  type Takeover,
} from '../site/auto-failover-types.ts';
import type { SiteFinding } from '../site/site-types.ts';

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

export interface FailoverVerdict {
  readonly state: AutoFailoverState;
  /** The other site does not respond, and nothing here would keep this one from taking over by itself. */
  readonly isPending: boolean;
  readonly obstacles: readonly SiteFinding[];
  /** The directions in which tenants would be promoted, or in observe-only mode recorded as promoted. */
  readonly possible: readonly Takeover[];
  /** The primaries at both sites, as far as this site knows them. */
  readonly tenants: number;
  /** Those of them that would fail over now. */
  readonly readyFor: number;
  /** Those that would stay even if every obstacle were removed. */
  readonly staying: number;
}

function stateOf(info: AutoFailoverInfo): AutoFailoverState {
  if (info.observeOnly) return 'observe-only';
  if (info.replaced !== null) return info.replaced === 'this' ? 'replaced' : 'failed-over';
  if (!info.holdsLease) return 'no-lease';
  if (info.manual === true) return 'manual';
  return isAutoFailoverReady(info) ? 'ready' : 'not-possible';
}

/** The site's primaries acknowledge nothing, and their own next steps (e.g. `tenant open`) cannot help. */
export const isSiteStopped = (state: AutoFailoverState | undefined): boolean =>
  state === 'no-lease' || state === 'replaced';

/** Whether tenants would be promoted in this direction while the enrolment is in force. */
export const isUnobstructed = (takeover: Takeover): boolean =>
  takeover.obstacles.length === 0 && promotedCount(takeover) > 0;

const total = (takeovers: readonly Takeover[], count: (takeover: Takeover) => number): number =>
  takeovers.reduce((sum, each) => sum + count(each), 0);

export function failoverVerdict(info: AutoFailoverInfo): FailoverVerdict {
  const { takeovers, phase, site, reachesSite, uncovered } = info;
  const state = stateOf(info);
  const possible = phase === 'on' && !isSiteStopped(state) ? takeovers.filter(isUnobstructed) : [];
  const staying = total(takeovers, stayingCount);
  return {
    state,
    isPending:
      state === 'not-possible' &&
      !reachesSite &&
      uncovered === undefined &&
      possible.some(({ from }) => from === site),
    obstacles: failoverObstacles(info),
    possible,
    tenants: total(takeovers, promotedCount) + staying,
    readyFor: state === 'observe-only' ? 0 : total(possible, promotedCount),
    staying,
  };
}

/** `ready`, or `ready for 4 of 30 tenants`. */
export const readyText = ({ readyFor, tenants }: Pick<FailoverVerdict, 'readyFor' | 'tenants'>): string =>
  readyFor < tenants ? `ready for ${readyFor} of ${tenants} tenants` : 'ready';
