/**
 * Recognises the states that pass by themselves: a role change, a start, the return of the other site, a copy
 * and a move. They are no causes, and get no advice. Pure.
 *
 * Must never excuse a state that only an operator can end, or any for longer than `transitionMs`, except the
 * expected symptoms of a copy or a move that is still running.
 */
import { transitionMs } from '../../base/limits.ts';
import { type AutoFailoverInfo, lacksObserver } from '../site/auto-failover-types.ts';
import type { SiteInfo } from '../site/site-types.ts';
import type { TenantInfo } from '../tenant-types.ts';
import { type AdviceCode, advisesWaiting } from './advice.ts';
import type { Problem } from './problem.ts';
import { failedToOpen } from './readiness.ts';
import { attentionOf } from './tenant-attention.ts';
import { isSealed } from './tenant-state.ts';

export type Transition = 'role-change' | 'start' | 'return' | 'copy' | 'move';

export const transitionText: Readonly<Record<Transition, string>> = {
  'role-change': 'a role change is in progress',
  start: 'this site has just started, and is checking its tenants',
  return: 'the other site has just started or returned, and the sites are catching up',
  copy: 'a tenant is being copied',
  move: 'a tenant is moving to another pair',
};

export interface TransitionFacts {
  readonly tenants: readonly TenantInfo[];
  readonly clusterProblems: readonly Problem[];
  /** In microseconds since 1970. */
  readonly time: number;
  /** Null if the root service has not responded. */
  readonly site: SiteInfo | null;
}

export interface Transitions {
  /** The transition that explains whatever is amiss with each of these tenants. */
  readonly tenants: ReadonlyMap<TenantInfo, Transition>;
  /** The one that explains the obstacles of automatic failover. */
  readonly failover: Transition | null;
  /** The copies and moves, by tenant. Each explains only the site's problems that name its tenant. */
  readonly transfers: ReadonlyMap<string, Transition>;
  /** The site has yet to get its lease, and to open its dormant replicas. */
  readonly isStarting: boolean;
}

export function transitionsOf(facts: TransitionFacts, failover: AutoFailoverInfo | undefined): Transitions {
  const { tenants, site } = facts;
  const isWhole = !lacksPart(facts);
  const failedSources = new Set(
    site?.unready?.flatMap(({ tenant, problem }) => (problem === failedToOpen ? tenant : [])),
  );
  const explained = new Map<TenantInfo, Transition>();
  for (const info of tenants) {
    if (hasLastingFault(info) || failedSources.has(info.name)) continue;
    const transition = isChecking(info, site) ? 'start' : isWhole ? transitionOf(info, facts) : null;
    if (transition !== null) explained.set(info, transition);
  }
  const isStarting = isWhole && site?.transition === 'start';
  const [ofTenant = null] = explained.values();
  const transfers = isWhole ? transfersAt(site) : new Map<string, Transition>();
  for (const info of isWhole ? tenants : []) {
    if (explained.has(info) || hasLastingFault(info)) continue;
    const transfer = transferOf(info, transfers.get(info.name) === 'move', site);
    if (transfer !== null) explained.set(info, transfer);
  }
  const isLasting = failover?.phase === 'ending';
  const mayPass =
    !isLasting && (isStarting || (isWhole && failover !== undefined && !lacksObserver(failover)));
  return {
    tenants: explained,
    failover: mayPass ? (site?.transition ?? ofTenant) : null,
    transfers,
    isStarting,
  };
}

function transfersAt(site: SiteInfo | null): Map<string, Transition> {
  const { pending = [], copies = [], moving = [] } = site ?? {};
  return new Map<string, Transition>([
    ...[...pending, ...copies.map(({ tenant }) => tenant)].map(name => [name, 'copy'] as const),
    ...moving.map(name => [name, 'move'] as const),
  ]);
}

const ofArrival: readonly (AdviceCode | undefined)[] = ['wait-for-backup', 'wait-for-pairing'];

/** Null if the tenant has a symptom that its move, or the copy of a new standby, does not explain. */
function transferOf(info: TenantInfo, isMoving: boolean, site: SiteInfo | null): Transition | null {
  const { name, followers, archive, standby, nextStep, nextStepCode } = info;
  const away = followers.filter(({ connected }) => !connected);
  if (!isMoving && (away.length === 0 || !away.every(({ isCopying }) => isCopying))) return null;
  const isUnready = site?.unready?.some(
    ({ tenant, kind }) => tenant === name && (kind === 'stopped' || kind === 'refused'),
  );
  if (isUnready === true || info.endedWorker !== undefined) return null;
  if (!isMoving) return nextStep === null && attentionOf(info) === null ? 'copy' : null;
  // The old pair is removing its copies.
  if (standby?.closed === true || standby?.syncStatus === 'PRIMARY TENANT DROPPED') return 'move';
  const isSound = attentionOf(archive?.fault === 'needs-backup' ? { ...info, archive: null } : info) === null;
  return isSound && (nextStep === null || ofArrival.includes(nextStepCode)) ? 'move' : null;
}

/** A server or the other site is lost. A site that has just started may only have yet to ask. */
const lacksPart = ({ clusterProblems, site }: TransitionFacts): boolean =>
  clusterProblems.some(({ cause }) => cause === 'server') ||
  site?.findings.some(({ cause }) => cause === 'site') === true ||
  (site?.autoFailover?.reachesSite === false && site.transition !== 'start');

/** Such a fault outlasts every outage and every transition, so none may hide it. */
export const hasLastingFault = (info: TenantInfo): boolean =>
  (info.failure ??
    info.damage ??
    info.stuck ??
    info.objection ??
    info.unfencedArchive ??
    info.aheadSeconds) !== undefined || info.standby?.obstacle?.kind === 'stopped';

/** No request of its restart check has failed, and the check is not yet slow. */
const isChecking = ({ nextStepCode, awaited }: TenantInfo, site: SiteInfo | null): boolean =>
  awaited === undefined
    ? nextStepCode === 'wait-for-restart-check'
    : awaited.isPending === true && site?.transition === 'start';

const ofRoleChange: readonly (AdviceCode | undefined)[] = [
  'wait-for-role-change',
  'wait-for-pairing',
  'wait-for-divergence',
];

const connecting: readonly string[] = ['NORMAL', 'NOT AVAILABLE', 'WAIT LOG STREAM CREATED'];

function transitionOf(info: TenantInfo, { site, time }: TransitionFacts): Transition | null {
  const { nextStep, nextStepCode, standby, archive, cold, switchoverStatus } = info;
  if ((archive?.fault ?? standby?.obstacle ?? standby?.closed) !== undefined) return null;
  // Servers' clocks differ a little, so a recent time may be in the future.
  const isRecent = (then: number | null | undefined): boolean =>
    Math.abs(time - (then ?? 0)) < transitionMs * 1_000 && Boolean(then);
  const syncStatus = standby?.syncStatus ?? 'NORMAL';
  const isQuiet = nextStep === null && (info.writesRefused === null || info.settling);
  const isChanging = isQuiet || isSealed(info) || ofRoleChange.includes(nextStepCode);
  if (isRecent(info.roleChange?.time) && isChanging && connecting.includes(syncStatus)) return 'role-change';
  // A cold tenant's handover has no steps of its own.
  if (site?.transition === 'role-change' && cold === true && isQuiet) return 'role-change';
  if (switchoverStatus !== 'NORMAL') return null;
  if (site?.transition === 'start' || site?.transition === 'return') {
    // A cold tenant knows only whether the last poll of the other site has succeeded.
    const isUnpolled =
      cold === true && (nextStepCode === 'source-failing' || Boolean(info.awaited?.sites[0]));
    const waits = site.transition === 'start' && advisesWaiting(info) && info.awaited === undefined;
    const mayConnect = connecting.includes(syncStatus) || syncStatus === 'CHECK NETWORK';
    if ((isQuiet || isUnpolled || waits) && mayConnect) return site.transition;
  }
  // The primary's server has restarted between two polls.
  return isQuiet && syncStatus === 'WAIT LOG STREAM CREATED' && isRecent(standby?.lag.datumTime)
    ? 'return'
    : null;
}
