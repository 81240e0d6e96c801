/** Grades the checklist in docs/operate/deployment.md for `obstandby doctor --production`. Pure. */
import { expiresSoon } from '../../api/status/limit-warnings.ts';
import { summarizeAutoFailover } from '../../api/status/auto-failover-summary.ts';
import { isSiteStopped, readyText } from '../../api/status/failover-verdict.ts';
import type { AutoFailoverInfo } from '../../api/site/auto-failover-types.ts';
import type { ClusterInfo } from '../../api/cluster/cluster-types.ts';
import type { JobKind, JobList } from '../../api/cluster/job-types.ts';
import type { SiteAnswer } from '../../api/status/survival-types.ts';
import { isOpenHost } from '../../base/address.ts';
import { countText } from '../../base/quantities.ts';
import { clientPorts, plaintextPorts } from '../config/plaintext.ts';
import type { ServerConfig } from '../config/schema.ts';
import { failed, namesText, ok, skipped, type Verdict, warning } from './grades.ts';

export function gradeTls(config: ServerConfig): Verdict[] {
  const verdicts = plaintextPorts(clientPorts(config)).map(([section, { host, allowPlaintext }]) =>
    (allowPlaintext ? warning : failed)(
      `${section} listens on ${host} without TLS`,
      `Set ${section}.tlsCertFile and ${section}.tlsKeyFile.`,
    ),
  );
  const { host, tlsCertFile, allowPlaintext } = config.sql;
  if (tlsCertFile !== null && allowPlaintext && isOpenHost(host))
    verdicts.push(
      warning(
        `sql listens on ${host}, and serves clients that do not ask for TLS`,
        'Make every client and proxy use TLS, and remove sql.allowPlaintext.',
      ),
    );
  return verdicts.length > 0 ? verdicts : [ok('every port is on loopback or requires TLS')];
}

export interface Validity {
  readonly listener: string;
  readonly from: Date;
  readonly to: Date;
}

export function gradeCertificates(certificates: readonly Validity[], nowMs: number): Verdict[] {
  if (certificates.length === 0) return [ok('none is configured')];
  return certificates.map(({ listener, from, to }) => {
    const detail = `the ${listener} certificate is valid from ${from.toISOString()} to ${to.toISOString()}`;
    const fix = 'Replace its files; no restart is needed.';
    if (nowMs < from.getTime() || nowMs > to.getTime()) return failed(detail, fix);
    return expiresSoon({ from, to }, nowMs * 1_000) ? warning(detail, fix) : ok(detail);
  });
}

export function gradeSysPassword(isSet: boolean | null | undefined): Verdict {
  if (isSet === true) return ok('root@sys has a password');
  return isSet === false
    ? warning(
        'root@sys has no password',
        `Run obstandby sql sys, and in it ALTER USER root IDENTIFIED BY '…'`,
      )
    : skipped('the server cannot read the sys tenant', 'See why with obstandby cluster status.');
}

export function gradeServers({ servers }: ClusterInfo): Verdict {
  const down = servers.filter(({ status }) => status === 'INACTIVE').map(({ address }) => address);
  if (down.length > 0) return warning(`down: ${namesText(down)}`, 'See obstandby cluster status.');
  const versions = [...new Set(servers.map(({ version }) => version))];
  if (versions.length > 1)
    return warning(`they run the versions ${namesText(versions)}`, 'Finish the upgrade.');
  if (new Set(servers.flatMap(({ leaseMs }) => leaseMs ?? [])).size > 1)
    return warning('their leases differ', 'Give all servers the same palf.leaseMs.');
  return ok(`${countText(servers.length, 'server')} of version ${versions.join('')}`);
}

/** The answer of `obstandby status`; undefined if the site has no tenants. */
export function gradeSurvival(answer: SiteAnswer | undefined, accident: string): Verdict[] {
  if (answer === undefined) return [skipped('there are no tenants', 'Create or adopt one.')];
  if (answer.verdict === 'yes') return [ok(`every tenant survives ${accident}`)];
  return answer.reasons
    .filter(({ verdict }) => verdict !== 'yes')
    .map(({ verdict, reason, fix, first, tenants }) =>
      (verdict === 'unknown' ? skipped : warning)(
        `${first}${tenants > 1 ? ` and ${tenants - 1} more` : ''}: ${reason}`,
        fix ?? '',
      ),
    );
}

export function gradeAutoFailover(info: AutoFailoverInfo): Verdict {
  const summary = summarizeAutoFailover(info);
  const { state, headline, steps, staying } = summary;
  if (state === 'ready' && staying > 0)
    return warning(
      `automatic failover is ${readyText(summary)}`,
      'See which would stay, and why, with obstandby auto-failover.',
    );
  if (state === 'ready') return ok('an automatic failover could happen now');
  if (state === 'manual' && steps.length === 0) return ok('the sites hold leases for a manual failover');
  const fix = steps[0] ?? 'Run obstandby auto-failover enable without --observe-only.';
  return (isSiteStopped(state) ? failed : warning)(headline, fix);
}

const wantedJobs: readonly (readonly [JobKind, string])[] = [
  ['backup', 'Run obstandby jobs schedule backup --default'],
  ['retention', 'Set jobs.retentionMs, or run obstandby jobs schedule retention --every 1d --keep 14d'],
  ['restore-test', 'Run obstandby jobs schedule restore-test --default'],
];

/** `jobs` are the failed and overdue ones. */
export function gradeJobs({ queue, defaults, jobs }: JobList, hasArchives = true): Verdict[] {
  const verdicts = wantedJobs.flatMap(([kind, fix]) => {
    const job = defaults.find(each => each.kind === kind);
    if (job?.paused === true) return warning(`${kind} is paused`, `Run obstandby jobs resume ${kind}`);
    return job === undefined || job.schedule.when === 'off'
      ? warning(`the site has no ${kind} schedule`, fix)
      : [];
  });
  if (queue.problem !== null) verdicts.push(failed(queue.problem.message, queue.problem.hint));
  if (jobs.length > 0)
    verdicts.push(
      failed(
        `failed or overdue: ${namesText(jobs.map(({ tenant, kind }) => `${kind} of ${tenant}`))}`,
        'See obstandby jobs list.',
      ),
    );
  const scheduled = 'backups, retention and restore tests are scheduled';
  if (verdicts.length > 0) return verdicts;
  return [ok(hasArchives ? scheduled : `${scheduled}, but skipped while no tenant here has an archive`)];
}
