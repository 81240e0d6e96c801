/**
 * The real core of a site that is enrolled for automatic failover, in a chosen state, with the reports that
 * follow from it.
 */
import { ObError } from '../../src/base/errors.ts';
import { infoOf } from '../../src/ops/auto-failover/report.ts';
import { newSiteState, SiteCore } from '../../src/role/observer/site-core.ts';

const sites = [
  { id: 's1', name: 'rome' },
  { id: 's2', name: 'oslo' },
];
const now = { at: 1_000_000, wall: Date.UTC(2026, 0, 2, 3, 4, 5) * 1_000 };

export const granted = { outcome: 'granted', other: { silentMs: 0, isEnforced: true } };
export const down = new ObError('OBS_FAILOVER_OBSERVER_UNREACHABLE', { address: 'obs:2889', why: 'refused' });
export const justNow = now.wall - 5e6;

/** The view of oslo, after the given answers of the observer and of rome. */
export function siteView({ observer = granted, peer = granted, settings = {}, state = {} } = {}) {
  const defaults = { others: 'leave', thresholdMs: 30_000, intervalMs: 600_000 };
  const enrolment = { id: 'e1', sites, ...defaults, reinstates: false, observeOnly: false, ...settings };
  const core = new SiteCore('s2', { ...newSiteState(enrolment), phase: 'on', ...state }, [], 0);
  const heard = { observer, peer };
  for (const [to, answer] of Object.entries(heard))
    if (answer?.outcome !== undefined) core.answered(core.renewal(to), now, answer);
  return { core, name: 'oslo', address: 'obs:2889', heard, undone: null, now };
}

/** `losses` has the bound of each tenant that would be promoted. */
export const failoverPlan = (losses = [0], stay = [], isPossible = losses.length > 0) => ({
  promote: losses.map(maxLossMs => ({ row: {}, maxLossMs })),
  stay,
  isPossible,
});

export const staying = (tenant: string, why = 'it is in maximum performance', row = {}) => ({
  row: { tenant, fenced: null, ...row },
  why,
});

export const failoverInfo = (options = {}, plan = failoverPlan()) =>
  infoOf(siteView(options), plan, options.peer === down ? undefined : null);

/** One report for each state. */
export const failoverInfos = {
  ready: failoverInfo(),
  manual: failoverInfo({ settings: { manual: true } }),
  'observe-only': failoverInfo({ settings: { observeOnly: true } }),
  'not-possible': failoverInfo({ observer: down }),
  'failed-over': failoverInfo({ peer: down, state: { revocation: 'promoting', failedOverAt: justNow } }),
  'no-lease': failoverInfo({ observer: down, peer: down }, failoverPlan([])),
  replaced: failoverInfo(
    { observer: { outcome: 'revoked', failedOverAt: justNow }, peer: down },
    failoverPlan([]),
  ),
};
