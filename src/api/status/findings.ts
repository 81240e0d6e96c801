/**
 * Every symptom at a site, in one list. `causes.ts` folds it into what broke. `status` and the dashboard use
 * only these two lists, so they cannot disagree. Pure.
 */
import { countText, secondsText } from '../../base/quantities.ts';
import { type AdviceCode, advisesWaiting } from './advice.ts';
import {
  type AutoFailoverSummary,
  failoverProblems,
  leaseAlarm,
  summarizeAutoFailover,
  whileChanging,
} from './auto-failover-summary.ts';
import { isSiteStopped } from './failover-verdict.ts';
import { jobProblem, queueProblems } from './job-attention.ts';
import { atRiskWarningSeconds, lagsOf } from './lags.ts';
import { type LimitWarning, tenantWarnings } from './limit-warnings.ts';
import type { Health } from './overview-types.ts';
import { type CauseCode, creatingProblem, dormantProblem, ofSubject, type Problem } from './problem.ts';
import {
  seeTenant,
  type UnreadyTenant,
  unreadyAmong,
  unwritableArchives,
  unwritableObserver,
  withObserverFault,
  withReadiness,
} from './readiness.ts';
import { type AutoFailoverInfo, enableAgain, noStandbyProblem } from '../site/auto-failover-types.ts';
import type { SiteInfo } from '../site/site-types.ts';
import { isReaderCopy, observesPeer, sourceSiteOf } from './source-site.ts';
import { commandsIn, type StepCommand } from './step-commands.ts';
import type { JobReport } from './survival.ts';
import { attentionOf, closedCopyText } from './tenant-attention.ts';
import { isSealed } from './tenant-state.ts';
import type { TenantInfo } from '../tenant-types.ts';
import { type Transition, type TransitionFacts, transitionsOf, transitionText } from './transitions.ts';
import { decisionProblem, unansweredProblem, unsharedArchives } from './witnesses.ts';

/** `advice` can wait, or concerns protection that an operator may have declined. It sets no exit code. */
const severities = ['critical', 'warning', 'advice'] as const;

export interface Finding extends Problem {
  readonly severity: (typeof severities)[number];
  /** An `alarm` concerns the whole site, and explains the findings of its tenants. */
  readonly area: 'alarm' | 'failover' | 'cluster' | 'job' | 'site' | 'tenant' | 'limit';
  readonly tenant: string | null;
  /** In the order of `nextStep`, which says which of them are alternatives, and when each is safe. */
  readonly commands: readonly StepCommand[];
  /** Present if it passes by itself. It then has no next step, and is no cause. */
  readonly transition?: Transition;
}

export interface SiteFacts extends TransitionFacts {
  readonly limits?: readonly LimitWarning[] | undefined;
  readonly jobs: JobReport;
  /** The tenants for which a proxy sees two writable sites. */
  readonly twoPrimaries: readonly string[];
  readonly siteNames: Readonly<Record<string, string>>;
}

export const newFinding = (
  severity: Finding['severity'],
  area: Finding['area'],
  { problem, summary, nextStep, cause }: Problem,
  tenant: string | null = null,
): Finding => ({
  severity,
  area,
  tenant,
  problem,
  ...(summary !== undefined && { summary }),
  nextStep,
  commands: commandsIn(nextStep ?? '', tenant),
  ...(cause && { cause }),
});

/** The finding as a symptom of the transition. It still sets the exit code, because all is not yet well. */
function passing(finding: Finding, transition: Transition | null | undefined): Finding {
  if (!transition) return finding;
  const severity = needsAction(finding) ? 'warning' : 'advice';
  const problem = { problem: transitionText[transition], nextStep: null };
  return { ...newFinding(severity, finding.area, problem, finding.tenant), transition };
}

/** What is under way, as a sentence without its full stop. Undefined if no finding passes by itself. */
export function progressText(findings: readonly Finding[]): string | undefined {
  const text = findings.find(({ transition }) => transition !== undefined)?.problem;
  return text && text.charAt(0).toUpperCase() + text.slice(1);
}

/** The transition of each tenant that shows a symptom of one, by name. */
export const tenantTransitions = (findings: readonly Finding[]): ReadonlyMap<string | null, Transition> =>
  new Map(
    findings.flatMap(({ area, tenant, transition }) =>
      area === 'tenant' && transition !== undefined ? [[tenant, transition] as const] : [],
    ),
  );

/** These tenants were read later than those that the root service has judged. */
function withTenants(
  info: AutoFailoverInfo,
  tenants: readonly TenantInfo[],
  remote: readonly UnreadyTenant[],
): AutoFailoverInfo {
  const fault = info.usesArchive
    ? unwritableObserver(info.observer ?? '', unwritableArchives(tenants), 'this site')
    : null;
  return withReadiness(withObserverFault(info, fault, true), [...unreadyAmong(tenants), ...remote]);
}

/** The findings come most urgent first. */
export function assessSite(facts: SiteFacts): {
  readonly findings: readonly Finding[];
  readonly autoFailover: AutoFailoverSummary | undefined;
} {
  const { tenants, clusterProblems, jobs, site } = facts;
  const remote = site?.unready?.filter(each => each.remote !== undefined) ?? [];
  const failover = site?.autoFailover && withTenants(site.autoFailover, tenants, remote);
  const autoFailover = failover && summarizeAutoFailover(failover);
  const standbys = Map.groupBy(remote, ({ tenant }) => tenant);
  const isStopped = isSiteStopped(autoFailover?.state);
  const replaced = replacedCopies(site);
  const transitions = transitionsOf(facts, failover);
  const start = transitions.isStarting ? 'start' : null;
  const steady = tenants.filter(info => !transitions.tenants.has(info));
  const { transfers } = transitions;
  const ofFailover = (failover ? failoverProblems(failover) : []).map(each => {
    const { cause, problem, nextStep } = each;
    // A new pair waits for its first tenant, and an old one may have given its last away.
    if (problem.endsWith(noStandbyProblem) && tenants.every(({ name }) => transfers.has(name)))
      return passing(
        newFinding('advice', 'failover', each),
        transitions.failover ?? [...transfers.values()][0],
      );
    const [staying = ''] = /[\w-]+(?= would stay)/.exec(problem) ?? [];
    const transition = transitions.failover ?? (transfers.get(staying) === 'move' ? 'move' : null);
    const isLasting = cause === 'archive' || nextStep === enableAgain;
    return passing(newFinding('warning', 'failover', each), isLasting ? null : transition);
  });
  const ofCluster = (each: Problem): Finding => {
    const [name = ''] = each.problem.split(' ', 1);
    const creation = each.problem.endsWith(creatingProblem) ? transfers.get(name) : null;
    const transition = each.problem.startsWith(dormantProblem) ? start : creation;
    return passing(newFinding('warning', 'cluster', each), transition);
  };
  const ofTenant = (info: TenantInfo): Finding | [] => {
    const finding = tenantFinding(info, standbys.get(info.name) ?? [], isStopped);
    if (finding === null) return [];
    // The other advice is about the layout, which no transition changes.
    const isSymptom =
      needsAction(finding) || info.nextStep !== null || info.followers.some(({ connected }) => !connected);
    return passing(finding, isSymptom && !info.waking ? transitions.tenants.get(info) : null);
  };
  const findings = [
    ...alarms({ ...facts, tenants: steady }, autoFailover).map(each =>
      passing(each, each.cause === 'lease' ? start : null),
    ),
    ...ofFailover,
    ...clusterProblems.map(ofCluster),
    ...(jobs ? queueProblems(jobs) : []).map(each => newFinding('warning', 'job', each)),
    ...(jobs?.jobs ?? []).flatMap(job => {
      const problem = jobProblem(job);
      return problem === null ? [] : newFinding('warning', 'job', problem, job.tenant);
    }),
    ...(site ? siteProblems(site) : []).map(each => newFinding('warning', 'site', each)),
    ...(site?.openDecisions ?? []).map(each => newFinding('advice', 'site', decisionProblem(each))),
    ...unsharedArchives(site).map(each => newFinding('advice', 'site', each)),
    ...(site?.advice ?? []).map(each => newFinding('advice', 'site', ofSubject(each))),
    ...tenants.filter(({ name }) => !replaced.has(name)).flatMap(ofTenant),
    ...limitFindings(facts),
  ];
  const rank = ({ severity }: Finding): number => severities.indexOf(severity);
  const isChanging = ofFailover.length > 0 && ofFailover.every(({ transition }) => transition !== undefined);
  return {
    findings: findings.sort((one, other) => rank(one) - rank(other)),
    autoFailover: autoFailover && isChanging ? whileChanging(autoFailover) : autoFailover,
  };
}

/**
 * The findings about closed copies that another primary has replaced, by name. Such a copy cannot know that,
 * and would go on suggesting a forced failover, so these steps replace its own.
 */
export const replacedCopies = (
  site: SiteInfo | null,
): ReadonlyMap<string, Finding & { readonly nextStepCode: AdviceCode }> =>
  new Map(
    site?.findings.flatMap(({ subject, nextStepCode, ...problem }) =>
      nextStepCode === undefined
        ? []
        : [[subject, { ...newFinding('warning', 'tenant', problem, subject), nextStepCode }] as const],
    ),
  );

/** Returns a tenant's status with the next step that the site knows better than its replica does. */
export function siteAdvice(
  site: SiteInfo | null,
  findings: readonly Finding[],
): (info: TenantInfo) => TenantInfo {
  const [replaced, transitions] = [replacedCopies(site), tenantTransitions(findings)];
  return info => {
    const step = replaced.get(info.name);
    if (step !== undefined) return { ...info, nextStep: step.nextStep, nextStepCode: step.nextStepCode };
    const transition = transitions.get(info.name);
    if (transition === undefined || info.nextStep === null) return info;
    const code = ['role-change', 'move'].includes(transition)
      ? 'wait-for-role-change'
      : 'wait-for-restart-check';
    const nextStep = `Wait: ${transitionText[transition]}.`;
    return { ...info, nextStep, ...(!advisesWaiting(info) && { nextStepCode: code }) };
  };
}

export const needsAction = ({ severity }: Finding): boolean => severity !== 'advice';

export function healthOf(findings: readonly Finding[]): Health {
  if (findings.length === 0) return 'ok';
  return findings.some(({ severity }) => severity === 'critical') ? 'critical' : 'warning';
}

function alarms(facts: SiteFacts, autoFailover: AutoFailoverSummary | undefined): Finding[] {
  const lease = leaseAlarm(autoFailover, facts.tenants);
  // No decision opens a tenant while its site has no lease.
  const unanswered = lease === null ? unansweredProblem(facts.tenants) : null;
  const alarm = (cause: CauseCode, problem: string, nextStep: string | null, tenant?: string): Finding =>
    newFinding('critical', 'alarm', { problem, nextStep, cause }, tenant);
  return [
    ...(lease === null ? [] : [alarm('lease', lease.headline.replace(/\.$/, ''), lease.step)]),
    ...(unanswered === null ? [] : [alarm('restart-check', unanswered.problem, unanswered.nextStep)]),
    ...[...new Set(facts.twoPrimaries)].map(name =>
      alarm(
        'two-primaries',
        `A proxy sees two sites that claim to be primary for ${name}`,
        `Run obstandby status ${name} at both sites.`,
        name,
      ),
    ),
    // After a takeover, the findings of automatic failover say more about the lost site.
    ...(autoFailover?.state === 'failed-over' ? [] : lostSources(facts)).map(([name, { length }]) =>
      alarm(
        'site',
        `This site cannot reach ${name}, which it follows for ${length} tenants`,
        'If that site is lost, see what a failover would lose: obstandby failover --all --plan',
      ),
    ),
  ];
}

/** The sites that several standbys follow and none reaches. */
function lostSources({ tenants, siteNames, site }: SiteFacts): [string, readonly unknown[]][] {
  const nameOf = (id: string | undefined = ''): string =>
    siteNames[id] ?? site?.pairings?.find(each => each.id === id)?.site ?? 'its source';
  const standbys = tenants
    .filter(info => observesPeer(info, site) && !isReaderCopy(info))
    .flatMap(({ standby }) => (standby?.source?.startsWith('SERVICE=') ? standby : []));
  return [...Map.groupBy(standbys, standby => nameOf(sourceSiteOf(standby, site?.pairings)))].filter(
    ([, group]) => group.length > 1 && group.every(({ syncStatus }) => syncStatus === 'CHECK NETWORK'),
  );
}

function limitFindings({ limits = [], tenants, time }: SiteFacts): Finding[] {
  const found = (warning: LimitWarning, tenant?: string): Finding =>
    newFinding(warning.isUrgent ? 'warning' : 'advice', 'limit', warning, tenant);
  return [
    ...limits.map(each => found(each)),
    ...tenants.flatMap(info => tenantWarnings(info, time).map(each => found(each, info.name))),
  ];
}

function siteProblems({ interrupted, findings, autoFailover }: SiteInfo): Problem[] {
  // `--primary-down` would skip the wait for the lease.
  const word = autoFailover === undefined || autoFailover.observeOnly ? ' --primary-down' : '';
  const unfinished = interrupted && {
    problem: `A ${interrupted.kind} of ${countText(interrupted.tenants, 'tenant')} is unfinished`,
    nextStep:
      interrupted.kind === 'failover'
        ? `If the old primary is still down, finish it: obstandby resume --all${word}; or cancel the rest: obstandby rollback --all`
        : 'Finish it: obstandby resume --all; or cancel the rest: obstandby rollback --all',
  };
  return [...(unfinished ? [unfinished] : []), ...findings.map(ofSubject)];
}

function causeOf(info: TenantInfo): Pick<Problem, 'cause'> {
  if (info.failure !== null) return { cause: 'replica' };
  return isSealed(info) ? { cause: 'no-primary' } : {};
}

/** Returns the tenant's worst problem. `remote` has the obstacles of its copies at paired sites. */
function tenantFinding(
  info: TenantInfo,
  remote: readonly UnreadyTenant[],
  isStopped: boolean,
): Finding | null {
  const { name, role, followers, archive, standby } = info;
  const found = (severity: Finding['severity'], problem: string, step: string | null = null): Finding => {
    const nextStep = isStopped && role === 'PRIMARY' ? null : (info.nextStep ?? step);
    return newFinding(severity, 'tenant', { problem, nextStep, ...causeOf(info) }, name);
  };
  if (info.waking)
    return newFinding('advice', 'tenant', { problem: 'it was cold, and is waking', nextStep: null }, name);
  const attention = attentionOf(info);
  // The site's catalogue raises the warning.
  if (attention?.problem === closedCopyText) return found('advice', closedCopyText);
  if (attention !== null)
    return { ...found(info.dormant === undefined ? 'critical' : 'warning', attention.problem), ...attention };
  if (info.aheadSeconds !== undefined) {
    const bound =
      info.protection?.mode === 'bounded-rpo' ? ', so its bound on data loss is not in force' : '';
    return found('warning', `its SCNs are ${secondsText(info.aheadSeconds)} ahead of the clock${bound}`);
  }
  if (standby?.obstacle !== undefined)
    return found(
      'warning',
      `it could not take over: ${standby.obstacle.problem}`,
      `Correct that, and check again after 10 s with obstandby status ${name}.`,
    );
  const unready = remote.find(({ kind }) => kind === 'stopped' || kind === 'refused');
  if (role === 'PRIMARY' && unready !== undefined)
    return found('warning', `its standby could not take over: ${unready.problem}`, seeTenant(unready));
  if (info.endedWorker !== undefined)
    return found(
      'warning',
      `it ended a worker process, because ${info.endedWorker.why}: ${info.endedWorker.statement ?? 'work of the server'}`,
      'Have its application change that statement. The tenant now runs in a process of its own.',
    );
  if (role === 'PRIMARY' && info.protection?.pending !== undefined)
    return found(
      'advice',
      `${info.protection.pending.mode} is not in force until its standby has caught up`,
      `Run obstandby status ${name} at the standby's site to see what it needs.`,
    );
  if (role === 'PRIMARY' && followers.length === 0 && archive?.state !== 'DOING')
    return found(
      'advice',
      'no standby is connected and nothing is archived',
      `Start its standby, or run obstandby standby create ${name} at another site. Or archive it: obstandby archive dest ${name} URI, then obstandby archive start ${name}.`,
    );
  if (followers.some(({ connected }) => !connected))
    return found(
      'advice',
      'a standby is not connected',
      `Run obstandby status ${name} at the standby's site to see why.`,
    );
  const { atRisk } = lagsOf(info);
  if (atRisk === null) return found('advice', 'the lag is unknown');
  if (atRisk.seconds > atRiskWarningSeconds)
    return found('advice', `the closest copy is ${secondsText(atRisk.seconds)} behind`);
  if (info.nextStep === null) return null;
  return found('advice', advisesWaiting(info) ? 'it needs no action yet' : 'it waits for an operator');
}
