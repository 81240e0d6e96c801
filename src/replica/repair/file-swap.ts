/**
 * Compares a copy with a closed replica's own log, completes the copy, and puts it in the replica's place.
 *
 * Must never delete the damaged files: they move to `damaged` in the tenant's directory, and stay until a
 * later repair is complete. The database moves before the log, so a crash leaves a replica that is either
 * whole or still recognized as damaged.
 */
import { basename, dirname, join } from 'node:path';
import { isObError } from '../../base/errors.ts';
import { decodeCheckpointFile } from '../../codec/checkpoint-record.ts';
import { samePosition } from '../../codec/clog.ts';
import type { LogStream } from '../../logstream/log-stream.ts';
import { openStoppedLog, type StoppedLog } from '../../logstream/stopped-log.ts';
import { firstEraConflict } from '../../standby/continuity.ts';
import type { ScratchTenant } from '../creation/scratch-work.ts';
import type { CreatedFiles } from '../creation/standby-creation.ts';
import type { TenantHost } from '../host.ts';
import { passesThrough } from '../leader/log-suffix.ts';
import type { ReplicaFile } from '../storage/replica-file.ts';
import { type ReplicaIdentity, userLogStream } from '../storage/replica-log.ts';
import { tenantPaths } from '../storage/tenant-paths.ts';
import { repairChunkBytes } from './limits.ts';
import type { Approval, OwnLog } from './repair-core.ts';

export async function checkpointLsnOf(
  { disk, dataDirectory }: TenantHost,
  { id }: ReplicaIdentity,
): Promise<number> {
  const bytes = await disk.readFile(join(tenantPaths(dataDirectory, id).database, 'checkpoint'));
  const stored = bytes && decodeCheckpointFile(bytes);
  return stored?.kind === 'checkpoint' ? stored.record.position.lsn : 0;
}

/** Null if the log is missing or damaged. */
export function openOwnLog(
  host: TenantHost,
  { tenant, blockBytes }: ReplicaFile,
): Promise<StoppedLog | null> {
  const directory = tenantPaths(host.dataDirectory, tenant.id).log;
  const { incarnation } = tenant;
  return openStoppedLog({ ...host, directory, stream: userLogStream, incarnation, blockBytes }).catch(
    (error: unknown) => {
      if (isObError(error, 'OBS_REPLICA_NOT_WHOLE') || isObError(error, 'OBS_LOG_CORRUPT')) return null;
      throw error;
    },
  );
}

/** A checksum covers all log before it, so one equal position proves a common history. */
export async function relationOf(
  own: Omit<StoppedLog, 'makeSoleMember'>,
  copy: LogStream,
): Promise<OwnLog['relation']> {
  const { beginLsn, end, proposalHistory } = copy.state();
  if (end.lsn >= own.beginLsn && end.lsn <= own.end.lsn) {
    const there = end.lsn === own.end.lsn ? own.end : (await own.read(end.lsn, 1)).start;
    return samePosition(there, end) ? 'includes-copy' : 'diverged';
  }
  if (own.end.lsn >= beginLsn && own.end.lsn < end.lsn)
    return (await passesThrough(copy, own.end)) ? 'prefix-of-copy' : 'diverged';
  return firstEraConflict(own.history, proposalHistory, own.end.lsn) === undefined ? 'unknown' : 'diverged';
}

/** Adds the rest of the replica's own log to the copy. */
export async function extendCopy(copy: LogStream, own: StoppedLog): Promise<void> {
  for (let at = copy.state().end.lsn; at < own.end.lsn; )
    at = (await copy.rawWrite(await own.read(at, repairChunkBytes))).lsn;
}

/** Replays the copy's log into its database, and swaps the files. Returns the directory of the old ones. */
export async function installCopy(
  host: TenantHost,
  scratch: ScratchTenant,
  tenant: ReplicaIdentity,
  files: CreatedFiles,
  verdict: Approval,
): Promise<string> {
  const { disk, clock, dataDirectory } = host;
  const { log } = files;
  const { engine } = await scratch.open({ ...tenant, ...files }, 'follower');
  await engine.checkpoint();
  await engine.close();
  if (verdict.kind === 'database-and-log' && verdict.accessMode === 'APPEND') {
    const { modeVersion: expectedModeVersion, end } = log.state();
    await log.changeMode({ to: 'APPEND', expectedModeVersion, referenceScn: end.scn });
  }
  await log.close();
  scratch.signal.throwIfAborted();

  const [from, to] = [
    tenantPaths(scratch.host.dataDirectory, tenant.id),
    tenantPaths(dataDirectory, tenant.id),
  ];
  const kept = join(to.directory, 'damaged', String(clock.wall()));
  await disk.makeDirectory(kept);
  const present = await disk.list(to.directory);
  for (const part of verdict.kind === 'database' ? (['database'] as const) : (['database', 'log'] as const)) {
    const name = basename(to[part]);
    if (present.includes(name)) await disk.rename(to[part], join(kept, name));
    host.reached(`repair:moved ${part}`);
    await disk.rename(from[part], to[part]);
    host.reached(`repair:installed ${part}`);
  }
  for (const older of await disk.list(dirname(kept)))
    if (older !== basename(kept)) await disk.removeDirectory(join(dirname(kept), older));
  return kept;
}
