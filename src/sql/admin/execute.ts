/**
 * Executes a parsed administration statement through `Operations`, the implementation shared by all
 * interfaces. This module only resolves the target tenant. Every operation is idempotent or a
 * compare-and-set, so a statement can safely be repeated.
 */

import type { ArbiterOutcome, TenantPlacement } from '../../api/cluster/cluster-types.ts';
import type { ServerOperations } from '../../api/operations.ts';
import type { LossCertificate, StepReport } from '../../api/tenant-types.ts';
import { isWarning } from '../../api/tenant-types.ts';
import { unreachable } from '../../base/assert.ts';
import { type ErrorCode } from '../../base/catalogue.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { momentText } from '../../base/moment.ts';
import type { AdminContext, OkAnswer, PlanAnswer } from '../plan.ts';
import { setSyncStandbyDest } from './protection.ts';
import type { AdminStatement, PlacementClauses, TenantList } from './statement.ts';

const ok = (info = ''): OkAnswer => (info === '' ? { kind: 'ok' } : { kind: 'ok', info });

const untilText = (scn: number): string => `Until ${momentText(scn)} (SCN ${scn})`;

export async function executeAdmin(statement: AdminStatement, context: AdminContext): Promise<PlanAnswer> {
  const { operations } = context;
  const own = (tenant: string | null): string => tenant ?? context.tenant;
  switch (statement.kind) {
    case 'create-tenant': {
      const { name, ifNotExists, pageBytes, autoVacuum, collation, rootPassword, placement } = statement;
      await operations.createTenant({
        name,
        ifNotExists,
        ...(pageBytes === null ? {} : { pageBytes }),
        ...(autoVacuum === undefined ? {} : { autoVacuum }),
        ...(collation === undefined ? {} : { collation }),
        ...(rootPassword === null ? {} : { rootPassword }),
        ...placementOf(placement),
      });
      return ok();
    }
    case 'alter-tenant':
      await operations.alterTenant(statement.name, placementOf(statement.placement));
      return ok();
    case 'servers':
      return servers(statement, operations);
    case 'arbitration-service':
      if (statement.action === 'remove') return left(await operations.removeArbiter(statement.address));
      await operations.addArbiter(statement.address);
      return ok();
    case 'replace-arbitration-service':
      return left(await operations.replaceArbiter(statement.old, statement.address));
    case 'set-parameter':
      return setParameter(statement, context);
    case 'transfer-leader':
      await operations.transferLeader(statement.tenant, statement.server);
      return ok();
    case 'drop-tenant':
      await operations.dropTenant(statement.name, { force: statement.force, ifExists: statement.ifExists });
      return ok();
    case 'create-standby-tenant': {
      const { name, source, ifNotExists, placement } = statement;
      await operations.createStandbyTenant({ name, source, ifNotExists, ...placementOf(placement) });
      return ok();
    }
    case 'set-log-restore-source':
      await operations.setLogRestoreSource(own(statement.tenant), statement.source);
      return ok();
    case 'set-log-archive-dest':
      await operations.setLogArchiveDest(own(statement.tenant), statement.dest);
      return ok();
    case 'set-log-archive-dest-state':
      await operations.setLogArchiveDestState(own(statement.tenant), statement.state);
      return ok();
    case 'archivelog':
      await eachTenant(statement.tenants, context, 'OBS_ARCHIVE_ALREADY_ON', name =>
        operations.archivelog(name),
      );
      return ok();
    case 'noarchivelog':
      await eachTenant(statement.tenants, context, 'OBS_ARCHIVE_ALREADY_OFF', name =>
        operations.noarchivelog(name),
      );
      return ok();
    case 'set-protection':
      await operations.setProtection(own(statement.tenant), { mode: statement.mode });
      return ok();
    case 'set-sync-standby-dest':
      await setSyncStandbyDest(operations, own(statement.tenant), statement.dest);
      return ok();
    case 'recover-standby':
      await operations.recoverStandby(own(statement.tenant), statement.until);
      return ok(statement.until.kind === 'scn' ? untilText(statement.until.scn) : '');
    case 'switchover-to-standby':
      return steps(await operations.switchoverToStandby(own(statement.tenant), { verify: statement.verify }));
    case 'switchover-to-primary':
      return steps(await operations.switchoverToPrimary(own(statement.tenant), { verify: statement.verify }));
    case 'activate-standby': {
      const { tenant, verify, force, maxLagMs } = statement;
      const word = statement.isPrimaryDown === true && { overrides: ['primary'] as const };
      const outcome = await operations.activateStandby(own(tenant), { verify, force, maxLagMs, ...word });
      if (verify) return steps(outcome.steps);
      const { certificate, damage } = outcome;
      return ok(certified(certificate) + (damage === undefined ? '' : `; ${damage.message}`));
    }
    case 'resume-switchover':
      return steps(await operations.resume(own(statement.tenant)));
    case 'rollback-switchover':
      return steps(await operations.rollback(own(statement.tenant)));
    case 'backup': {
      const made: string[] = [];
      await eachTenant(statement.tenants, context, null, async name => {
        const backup = await operations.backup(name, statement.dest === null ? {} : { dest: statement.dest });
        made.push(`${name}: backup ${backup.backupId}, consistent from SCN ${backup.minimumScn}`);
      });
      return ok(made.join('; '));
    }
    case 'restore': {
      const { name, from, until } = statement;
      const texts = until === null ? [] : [untilText(until)];
      await operations.restore({ name, from, ...(until === null ? {} : { untilScn: until }) }, report => {
        if (isWarning(report)) texts.push(`Warning: ${report.detail}`);
      });
      return ok(texts.join('. '));
    }
    case 'checkpoint': {
      const done: string[] = [];
      await eachTenant(statement.tenants, context, null, async name => {
        done.push(`${name}: LSN ${await operations.checkpoint(name)}`);
      });
      return ok(done.join('; '));
    }
    default:
      return unreachable(statement);
  }
}

/** Corresponds to OceanBase's warning 4757: data of the cluster may remain at the arbiter. */
const left = ({ left: what }: ArbiterOutcome): OkAnswer =>
  what === null ? ok() : ok(`warning 4757: ${what}`);

const placementOf = ({ locality, primaryZone, arbitration }: PlacementClauses): TenantPlacement => ({
  ...(arbitration === null ? {} : { arbitration }),
  ...(locality === null ? {} : { locality }),
  ...(primaryZone === null ? {} : { primaryZone }),
});

async function servers(
  { action, addresses, zone }: Extract<AdminStatement, { kind: 'servers' }>,
  operations: ServerOperations,
): Promise<OkAnswer> {
  for (const address of addresses) {
    if (action === 'add') await operations.addServer(address, zone);
    else if (action === 'delete') await operations.removeServer(address);
    else if (action === 'stop') await operations.stopServer(address);
    else await operations.startServer(address);
  }
  return ok();
}

/** A tenant's session sets that tenant's value; the policy applies to the whole cluster. */
async function setParameter(
  { name, value, tenants }: Extract<AdminStatement, { kind: 'set-parameter' }>,
  { operations, tenant }: AdminContext,
): Promise<OkAnswer> {
  const named = tenants === 'all' ? [null] : (tenants ?? [tenant]);
  for (const one of named) await operations.setParameter(name, value, one);
  return ok();
}

async function tenantsOf(list: TenantList, context: AdminContext): Promise<readonly string[]> {
  if (list === null) return [context.tenant];
  if (list !== 'all') return list;
  const tenants = await context.operations.tenants();
  return tenants.filter(tenant => tenant.name !== 'sys').map(tenant => tenant.name);
}

/**
 * A failure for one tenant does not stop the others. With ALL, tenants that are already in the requested
 * state are skipped.
 */
async function eachTenant(
  list: TenantList,
  context: AdminContext,
  already: ErrorCode | null,
  change: (name: string) => Promise<void>,
): Promise<void> {
  const failures: { name: string; error: ObError }[] = [];
  for (const name of await tenantsOf(list, context)) {
    try {
      await change(name);
    } catch (error) {
      if (!isObError(error)) throw error;
      if (list !== 'all' || error.code !== already) failures.push({ name, error });
    }
  }
  const [first, ...others] = failures;
  if (first === undefined) return;
  if (others.length === 0) throw first.error;
  const problems = failures.map(({ name, error }) => `${name}: ${error.message}`).join('; ');
  throw new ObError('OBS_SQL_TENANTS_FAILED', { count: failures.length, problems }, first.error);
}

/** Reports the last step reached, or the result of a dry run. The CLI shows the full list. */
function steps(reports: readonly StepReport[]): OkAnswer {
  const done = reports.filter(report => report.state === 'done');
  const isPlan = reports.some(report => report.state === 'planned');
  // A dry run performs only its check; the later steps are just planned.
  const last = (isPlan ? done : reports).at(-1);
  if (last === undefined) return ok();
  const extent = isPlan
    ? `${reports.length} steps planned`
    : `${done.length} of ${reports.length} steps done`;
  return ok(`${extent}; ${last.step}: ${last.detail}`);
}

function certified(certificate: LossCertificate | null): string {
  if (certificate === null) return '';
  const { newEpoch, cutScn, cutLsn, knownEndLsn } = certificate;
  const missing =
    knownEndLsn === null
      ? 'an unknown amount of log'
      : `${Math.max(0, knownEndLsn - cutLsn)} bytes of known log`;
  const kept = `kept up to SCN ${cutScn}, LSN ${cutLsn}`;
  return `role epoch ${newEpoch}; ${kept}; lost after that: ${missing}; see oceanbase.DBA_OB_LOSS_CERTIFICATES`;
}
