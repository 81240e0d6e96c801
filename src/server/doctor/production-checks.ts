/** Gathers what `production.ts` grades. */
import { stat } from 'node:fs/promises';
import type { AutoFailoverInfo } from '../../api/site/auto-failover-types.ts';
import type { ClusterInfo } from '../../api/cluster/cluster-types.ts';
import type { JobList } from '../../api/cluster/job-types.ts';
import type { UnreadyTenant } from '../../api/status/readiness.ts';
import { siteSurvival, survivalIn } from '../../api/status/survival.ts';
import { questions, questionText } from '../../api/status/survival-types.ts';
import { certificateName } from '../../api/status/limit-warnings.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { parseStoreLocation } from '../../archive/store/location.ts';
import { type Certificates, readCertificates } from '../security/certificates.ts';
import type { ServerConfig } from '../config/schema.ts';
import { type Check, namesText, ok, skipped, type Verdict, warning } from './grades.ts';
import {
  gradeAutoFailover,
  gradeCertificates,
  gradeJobs,
  gradeServers,
  gradeSurvival,
  gradeSysPassword,
  gradeTls,
} from './production.ts';

export interface SiteReport {
  readonly sysPasswordSet: boolean | null | undefined;
  readonly cluster: ClusterInfo;
  /** The failed and overdue jobs only. */
  readonly jobs: JobList;
  readonly autoFailover: AutoFailoverInfo | undefined;
  readonly unready: readonly UnreadyTenant[] | undefined;
  readonly defaultArchive: string | null;
}

/** `site` and `tenants` are null if the server did not report them. */
export function productionChecks(
  config: ServerConfig,
  site: SiteReport | null,
  tenants: readonly TenantInfo[] | null,
): Check[] {
  const local: Check[] = [
    ['tls', () => gradeTls(config)],
    ['certificates', () => checkCertificates(readCertificates(config))],
  ];
  if (site === null || tenants === null)
    return [
      ...local,
      [
        'production',
        () => warning('the rest of the checklist needs a serving server', 'Start it, and run this again.'),
      ],
    ];
  const { autoFailover } = site;
  const survivalOf = survivalIn(site.cluster, site.jobs, site);
  const survival = siteSurvival(tenants.map(info => ({ name: info.name, survival: survivalOf(info) })));
  return [
    ...local,
    ['password', () => gradeSysPassword(site.sysPasswordSet)],
    ['members', () => gradeServers(site.cluster)],
    ...questions.map(
      (question): Check => [question, () => gradeSurvival(survival?.[question], questionText[question])],
    ),
    ...(autoFailover === undefined
      ? []
      : [['failover', () => gradeAutoFailover(autoFailover)] satisfies Check]),
    ['archive-disk', () => checkArchiveDisks(config, tenants)],
    [
      'jobs',
      () =>
        gradeJobs(
          site.jobs,
          tenants.some(({ logMode }) => logMode === 'ARCHIVELOG'),
        ),
    ],
  ];
}

function checkCertificates({ sql, libsql, peer, cluster, http }: Certificates): Verdict[] {
  const found = [sql, libsql, peer, cluster, http].filter(each => each !== null);
  return gradeCertificates(
    found.flatMap(({ listener, validities }) =>
      validities.map(each => ({ ...each, listener: certificateName(listener, each) })),
    ),
    Date.now(),
  );
}

async function checkArchiveDisks(
  { dataDirectory }: ServerConfig,
  tenants: readonly TenantInfo[],
): Promise<Verdict> {
  const dests = new Set(
    tenants.flatMap(({ archive }) => (archive === null || archive.dest === 'none' ? [] : archive.dest)),
  );
  if (dests.size === 0) return skipped('no tenant has an archive at this site', 'Set archive.location.');
  const { dev } = await stat(dataDirectory);
  const shared: string[] = [];
  for (const dest of dests) {
    const location = dest.startsWith('file:') ? parseStoreLocation(dest, {}) : null;
    if (location?.kind === 'file' && (await stat(location.directory)).dev === dev) shared.push(dest);
  }
  return shared.length === 0
    ? ok('no archive is on the file system of the data')
    : warning(
        `${namesText(shared)} would be lost with the data's disk`,
        'Archive to a bucket, or to a mount from another machine.',
      );
}
