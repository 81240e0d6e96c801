/**
 * Compares a copy with a closed replica's own log, completes the copy, and puts it in the replica's place.
 *
 * Must never delete the damaged files: they move to `damaged` in the tenant's directory, and stay until a
 * later repair is complete. The database moves before the log, so a crash leaves a replica that is either
 * whole or still recognized as damaged. The new log may be the only one with some commits, so it waits beside
 * the old one, where `unfinishedSwap` finds it after a crash.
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

const newLogName = 'log.new';
const replacedParts = {
  database: ['database'],
  log: ['log'],
  'database-and-log': ['database', 'log'],
} as const;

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
  for (let at = copy.state().end.lsn; at < own.end.lsn;)
    at = (await copy.rawWrite(await own.read(at, repairChunkBytes))).lsn;
}

/** Replays the copy's log into its database. */
export async function replayCopy(
  scratch: ScratchTenant,
  tenant: ReplicaIdentity,
  files: CreatedFiles,
): Promise<void> {
  const { engine } = await scratch.open({ ...tenant, ...files }, 'follower');
  await engine.checkpoint();
  await engine.close();
}

/** Swaps the files that the verdict names. Returns the directory of the old ones. */
export async function installCopy(
  host: TenantHost,
  scratch: ScratchTenant,
  tenant: ReplicaIdentity,
  log: LogStream,
  verdict: Approval,
): Promise<string> {
  const { disk, clock, dataDirectory } = host;
  if (verdict.kind !== 'database' && verdict.accessMode === 'APPEND') {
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
  if (verdict.kind !== 'database') await disk.rename(from.log, join(kept, newLogName));
  const fresh = { database: from.database, log: join(kept, newLogName) };
  for (const part of replacedParts[verdict.kind]) {
    const name = basename(to[part]);
    if (present.includes(name)) await disk.rename(to[part], join(kept, name));
    host.reached(`repair:moved ${part}`);
    await disk.rename(fresh[part], to[part]);
    host.reached(`repair:installed ${part}`);
  }
  for (const older of await disk.list(dirname(kept)))
    if (older !== basename(kept)) await disk.removeDirectory(join(dirname(kept), older));
  return kept;
}

/** The new log of a swap that was interrupted after the old log had moved, or null. */
export async function unfinishedSwap(
  { disk, dataDirectory }: TenantHost,
  { id }: ReplicaIdentity,
): Promise<string | null> {
  const { directory, log } = tenantPaths(dataDirectory, id);
  const latest = (await disk.list(join(directory, 'damaged'))).findLast(name => /^\d+$/.test(name));
  if (latest === undefined || (await disk.list(log)).length > 0) return null;
  const kept = join(directory, 'damaged', latest);
  const names = await disk.list(kept);
  return names.includes(basename(log)) && names.includes(newLogName) ? join(kept, newLogName) : null;
}
