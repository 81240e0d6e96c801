/**
 * A failover drill: copies a running standby into a scratch tenant, opens that for writes, checks it and
 * deletes it. The scratch tenant has its own incarnation.
 *
 * Must never change the standby, or stop the server: a disk error only fails the drill.
 */
import { laterScn } from '../../standby/closed-scn.ts';
import type { DrillOutcome } from '../../api/site/rejoin-types.ts';
import { abortable } from '../../base/abortable.ts';
import { isObError, isSurvivable, ObError } from '../../base/errors.ts';
import { routedVerbMs } from '../../base/limits.ts';
import { encodeCheckpointFile } from '../../codec/checkpoint-record.ts';
import type { TenantEngine } from '../../tenant/engine.ts';
import type { TenantHost } from '../host.ts';
import { drillCheckMs, drillResultLengthMax, rejoinReserveBytes } from '../limits.ts';
import { openUserLog } from '../storage/replica-log.ts';
import { type ScratchTenant, ScratchWork } from '../creation/scratch-work.ts';
import { tenantPaths } from '../storage/tenant-paths.ts';
import { copyCommitted } from '../transfer/database-copy.ts';
import type { UserTenant } from '../user-tenant.ts';

const integrityCheck = 'PRAGMA integrity_check';

export class Drills {
  readonly scratch: ScratchWork;
  /** Called with the result of each drill that ran to its end. */
  onFinished: (tenant: string, outcome: DrillOutcome) => void = () => {};

  constructor(host: TenantHost) {
    this.scratch = new ScratchWork(host, 'scratch-drill');
  }

  /** A check that fails is reported in the result. Throws OBS_DRILL_*. */
  async run(tenant: UserTenant, checks: readonly string[]): Promise<DrillOutcome> {
    const { name } = tenant.record;
    const { row } = tenant.role.view();
    if (row.role === 'PRIMARY' || row.fenced !== null)
      throw new ObError('OBS_DRILL_NOT_STANDBY', { tenant: name });
    try {
      const outcome = await this.scratch.runTenant(scratch => drill(scratch, tenant, checks));
      this.onFinished(name, outcome);
      return outcome;
    } catch (error) {
      throw isSurvivable(error)
        ? error
        : new ObError('OBS_DRILL_FAILED', { tenant: name, why: String(error) });
    }
  }
}

async function drill(
  { host, signal, open }: ScratchTenant,
  tenant: UserTenant,
  checks: readonly string[],
): Promise<DrillOutcome> {
  const { clock, disk } = host;
  const { id, name } = tenant.record;
  const { pageBytes, databasePages: pages } = tenant.engine.state();
  const neededBytes = pages * pageBytes + rejoinReserveBytes;
  const freeBytes = await disk.freeBytes(host.dataDirectory);
  if (freeBytes < neededBytes) {
    const why = `it needs ${neededBytes} bytes of disk space, and ${freeBytes} are free`;
    throw new ObError('OBS_DRILL_FAILED', { tenant: name, why });
  }
  // The failover of a group may discard the log that waits for its other members.
  const kept = tenant.role.view().row.group === undefined ? 'flush' : 'apply';
  const { bytes = null, seconds = null } = tenant.pull.status()?.lag[kept] ?? {};
  const atRisk = bytes === null || seconds === null ? null : { bytes, ms: Math.round(seconds * 1_000) };
  const closedScn = tenant.replica.scns.readable;
  const started = clock.now();

  const copy = { id, name: `${name} (drill)`, incarnation: host.random.uuid() };
  const { incarnation } = copy;
  const { database, databaseFile: path } = tenantPaths(host.dataDirectory, id);
  await disk.makeDirectory(database);
  const { position: end, databasePages } = await copyCommitted(tenant, { path, signal });
  const checkpoint = { position: end, databasePages, pageBytes, incarnation };
  await disk.replaceFile(`${database}/checkpoint`, encodeCheckpointFile(checkpoint));
  const log = await openUserLog(host, copy, {
    position: end,
    checkpointLsn: end.lsn,
    proposalHistory: tenant.log.state().proposalHistory.filter(({ startLsn }) => startLsn <= end.lsn),
    blockBytes: tenant.log.blockBytes,
  });
  const { engine, firstValue } = await open({ ...copy, pageBytes, log }, 'leader');
  await abortable(commitWrite(engine), signal);
  const firstWriteMs = Math.round(clock.now() - started);

  const results: DrillOutcome['checks'][number][] = [];
  for (const sql of [integrityCheck, ...checks]) {
    try {
      const value = await firstValue(sql, sql === integrityCheck ? routedVerbMs : drillCheckMs);
      const passed = sql === integrityCheck ? value === 'ok' : value !== null && Number(value) !== 0;
      results.push({ sql, passed, result: String(value ?? 'NULL').slice(0, drillResultLengthMax) });
    } catch (error) {
      if (!isObError(error) || signal.aborted) throw error;
      results.push({ sql, passed: false, result: error.message.slice(0, drillResultLengthMax) });
    }
  }
  const scn = laterScn(end.scn, closedScn);
  return { scn, databaseBytes: databasePages * pageBytes, firstWriteMs, atRisk, checks: results };
}

async function commitWrite(engine: TenantEngine): Promise<void> {
  const session = engine.openSession({ internal: true });
  try {
    await session.execute({ sql: 'CREATE TABLE __obs_drill (id INTEGER)', parameters: [], rowsMax: 0 });
  } finally {
    await session.close();
  }
}
