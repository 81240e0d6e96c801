/** Implements the job kinds. Each calls one operation and turns its result or error into a run report. */
import type { JobKind } from '../../api/cluster/job-types.ts';
import type { ServerOperations } from '../../api/operations.ts';
import { isLed } from '../../api/status/tenant-state.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { AssertionError } from '../../base/assert.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { verifyRateDefault } from '../../base/limits.ts';
import { awakeStatus } from '../../api/status/awake-status.ts';
import { type Assignment, failed, type RunReport, skipped, succeeded } from './assignment.ts';
import { isInSync, reportAtRest } from './idle-tenants.ts';
import { patientAttempts } from './limits.ts';

export type JobOperations = Pick<
  ServerOperations,
  | 'tenant'
  | 'lossCertificate'
  | 'backup'
  | 'purgeArchive'
  | 'verifyArchive'
  | 'verify'
  | 'restoreTest'
  | 'drill'
  | 'reinstate'
  | 'expireCells'
>;

type Job = (operations: JobOperations, tenant: TenantInfo, assignment: Assignment) => Promise<RunReport>;

const inVain = (detail: string): RunReport => ({ ...skipped(detail), wasVain: true });

const notArchiving = skipped('archiving is off');
const notShared = inVain("the primary is not archiving to this site's destination");
const noFamilies = 'it has no column families';
const primaryOnly = skipped('this job runs at the primary site');

const jobs: Readonly<Record<JobKind, Job>> = {
  async backup(operations, { name, role, logMode, standby, archive }, { reuse }) {
    if (logMode !== 'ARCHIVELOG') return notArchiving;
    if (archive?.state === 'SUSPEND') return skipped('archiving is paused');
    // A site skips its backup if another site has just taken one. A lagging or delayed standby would back up
    // old data, and the primary would then skip its own, current backup.
    if (role !== 'PRIMARY' && (!isInSync(standby, 'apply') || /\bDELAY=/.test(standby?.source ?? '')))
      return skipped('this standby is not in sync with its primary');
    try {
      const { backupId, reusedFrom } = await operations.backup(name, { reuse });
      return reusedFrom === 'other-site'
        ? skipped(`another site took backup ${backupId}`)
        : succeeded(`backup ${backupId}`);
    } catch (error) {
      if (role === 'PRIMARY' || !isObError(error, 'OBS_ARCHIVE_NOT_RUNNING')) throw error;
      return notShared;
    }
  },

  async retention(operations, { name, role, logMode }, { keepMs }) {
    if (role !== 'PRIMARY') return primaryOnly;
    if (logMode !== 'ARCHIVELOG') return notArchiving;
    if (keepMs === null) return skipped('no retention window is set for its archive');
    const purge = await operations.purgeArchive(name, { keepMs, planOnly: false });
    if (purge.keptBackup === null)
      return succeeded('deleted nothing: no base backup predates the retention window');
    const bytes = purge.backupBytes + purge.segmentBytes;
    return succeeded(
      `deleted ${purge.backups.length} base backups and ${purge.segments} log segments, ${bytes} bytes`,
    );
  },

  async 'archive-verify'(operations, { name, role, logMode }) {
    if (role !== 'PRIMARY') return primaryOnly;
    if (logMode !== 'ARCHIVELOG') return notArchiving;
    const { segments, backups = 'no', problems } = await operations.verifyArchive(name);
    const [first] = problems;
    if (first !== undefined)
      throw new ObError('OBS_ARCHIVE_UNSOUND', { tenant: name, count: problems.length, first });
    return succeeded(`read ${segments} log segments and ${backups} base backups`);
  },

  async verify(operations, { name, standby }) {
    if (standby?.transport === 'network') return skipped("the primary site's job covers this standby");
    const {
      copies,
      pages,
      columnstores = [],
    } = await operations.verify(name, { bytesPerSecond: verifyRateDefault });
    const differs = ({ state }: { readonly state: string }): boolean => state === 'different';
    const names = [
      ...copies.filter(differs).map(({ siteName, server }) => `${siteName} (${server ?? 'whole site'})`),
      ...columnstores.filter(differs).map(({ server }) => `the columnstore on ${server}`),
    ];
    if (names.length > 0)
      throw new ObError('OBS_JOB_COPIES_DIFFER', { tenant: name, copies: names.join(', ') });
    const reasons = copies.flatMap(copy => (copy.state === 'not-compared' ? [copy.reason] : []));
    const rest = `${reasons.length} not compared: ${[...new Set(reasons)].join(', ')}`;
    if (reasons.length === copies.length) return inVain(rest);
    const equal = `${pages} pages are equal on ${copies.length - reasons.length} copies`;
    return succeeded(reasons.length === 0 ? equal : `${equal}; ${rest}`);
  },

  async drill(operations, { name, role, fenced }) {
    if (role === 'PRIMARY' || fenced === true) return skipped('this job runs at a standby site');
    const { firstWriteMs, atRisk, checks } = await operations.drill(name, { checks: [] });
    const refuted = checks.find(({ passed }) => !passed);
    if (refuted !== undefined)
      throw new ObError('OBS_DRILL_FAILED', { tenant: name, why: `${refuted.sql}: ${refuted.result}` });
    return succeeded(`first write after ${firstWriteMs} ms, ${atRisk?.bytes ?? 'unknown'} bytes at risk`);
  },

  async reinstate(operations, { name, fenced, standby }) {
    if (fenced !== true && standby?.syncStatus !== 'STANDBY LOG NOT MATCH')
      return skipped('its log has not diverged');
    try {
      const { primary, saved } = await operations.reinstate(name, { source: '', planOnly: false });
      const lacking = saved?.differences?.map(each => each.name) ?? [];
      const parts = [
        `follows ${primary ?? 'its source'}`,
        ...(saved === null ? [] : [`saved ${saved.database}`]),
        ...(lacking.length === 0 ? [] : [`its SQL file does not restore ${lacking.join(', ')}`]),
      ];
      return succeeded(parts.join('; '));
    } catch (error) {
      if (!isObError(error) || error.details['wasDropped'] !== true) throw error;
      return skipped('it was dropped at its primary');
    }
  },

  async 'expire-cells'(operations, { name, role, fenced, lacksFamilies }) {
    if (role !== 'PRIMARY' || fenced === true) return primaryOnly;
    if (lacksFamilies === true) return skipped(noFamilies);
    const { families, cells } = await operations.expireCells(name);
    return families === 0 ? inVain(noFamilies) : succeeded(`deleted ${cells} cells in ${families} families`);
  },

  async 'restore-test'(operations, { name, role, logMode }) {
    if (logMode !== 'ARCHIVELOG') return notArchiving;
    try {
      const { backupId, databaseBytes, restoreMs, checkMs } = await operations.restoreTest(name);
      const base = backupId === null ? 'the whole log' : `backup ${backupId}`;
      return succeeded(
        `restored ${databaseBytes} bytes from ${base} in ${restoreMs} ms, checked in ${checkMs} ms`,
      );
    } catch (error) {
      if (role === 'PRIMARY' || !isObError(error, 'OBS_ARCHIVE_NO_TENANT')) throw error;
      return notShared;
    }
  },
};

/** Rejects only for a broken invariant: any other error fails the run, not the server. */
export async function executeJob(operations: JobOperations, assignment: Assignment): Promise<RunReport> {
  try {
    const seen = await operations.tenant(assignment.tenant);
    // A cold tenant looks dormant while its server has no current copy of the cold records. To avoid waking
    // it for nothing, the first attempts of a scheduled run fail on a dormant tenant and are retried.
    const isPatient = assignment.scheduled !== undefined && assignment.attempt <= patientAttempts;
    const tenant = seen.dormant === undefined || isPatient ? seen : await awakeStatus(operations, seen.name);
    // Without a leader, the role and the archive in this report are placeholders.
    if (!isLed(tenant) || (isPatient && tenant.dormant !== undefined)) {
      const why = tenant.failure?.message ?? 'no replica leads';
      throw new ObError('OBS_CLUSTER_NO_LEADER', { what: `tenant '${tenant.name}'`, why });
    }
    return reportAtRest(tenant, assignment) ?? (await jobs[assignment.kind](operations, tenant, assignment));
  } catch (thrown) {
    if (thrown instanceof AssertionError) throw thrown;
    const error = isObError(thrown) ? thrown : new ObError('OBS_BUG', { what: String(thrown) });
    return failed(error, isTransient(error));
  }
}

/** A starting or stopping leader, or a role change, can also cause errors that look permanent. */
const isTransient = ({ kind, code }: ObError): boolean =>
  ['unavailable', 'unknown', 'not-leader', 'fenced'].includes(kind) ||
  ['OBS_ARCHIVE_NOT_RUNNING', 'OBS_ARCHIVE_STOPPED', 'OBS_SERVER_TENANT_BUSY', 'OBS_ROLE_STOPPED'].includes(
    code,
  );
