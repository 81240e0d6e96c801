/**
 * The files that `reinstate` leaves for the operator: the diverged database, and a report of its lost
 * changes. They are named after the end of the diverged log, so a repeated attempt writes the same files. The
 * server never deletes them.
 */
import { constants, copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { SavedState } from '../../api/site/rejoin-types.ts';
import { abortable } from '../../base/abortable.ts';
import { isObError, ObError } from '../../base/errors.ts';
import type { LogPosition, LogReader } from '../../base/log-access.ts';
import { type Lsn, roleEpoch } from '../../base/scalars.ts';
import { decodeCheckpointFile } from '../../codec/checkpoint-record.ts';
import type { LogStream } from '../../logstream/log-stream.ts';
import type { PeerConnection } from '../../standby/network/peer-connection.ts';
import type { PeerRoute } from '../../sys/peer-route.ts';
import type { TenantHost } from '../host.ts';
import { passesThrough } from '../leader/log-suffix.ts';
import { PeerLink } from '../leader/peer-link.ts';
import { type CopyBound, createFromArchive } from '../creation/standby-creation.ts';
import { type TenantPaths, tenantPaths } from '../storage/tenant-paths.ts';
import { type CopyTarget, copyCommitted, emptyDatabase, redoFromLog } from '../transfer/database-copy.ts';
import type { UserTenant } from '../user-tenant.ts';
import { locationOf } from './archived-primary.ts';
import { rescueInProcess } from './contained-rescue.ts';
import type { Divergence } from './divergence.ts';
import { fetchForkState } from './fork-state.ts';
import { reportedDifferencesMax } from './limits.ts';

export interface SaveContext {
  readonly host: TenantHost;
  readonly tenant: UserTenant;
  /** Null if the primary is followed through its archive. */
  readonly primary: PeerRoute | null;
  /** A directory for intermediate files, which the caller removes. */
  readonly scratch: string;
  readonly signal: AbortSignal;
}

/** The new replica, before its engine is opened. */
interface Copy {
  readonly paths: TenantPaths;
  readonly log: LogStream;
}

const scratchFile = ({ scratch, signal }: SaveContext, name: string): CopyTarget => ({
  path: join(scratch, name),
  signal,
});

/** Takes the file out of WAL mode, so that it can be read without creating side files. */
async function leaveWalMode({ disk }: TenantHost, { path }: CopyTarget): Promise<void> {
  const formatVersionsOffset = 18;
  const file = await disk.open(path, { create: false });
  try {
    if ((await file.size()) > 0) await file.writeDurable(formatVersionsOffset, [Uint8Array.of(1, 1)]);
  } finally {
    await file.close();
  }
}

/** Saves the database durably. Returns its path, and the end of the log that it includes. */
export async function saveDatabase(context: SaveContext): Promise<{ path: string; end: LogPosition }> {
  const { host, tenant } = context;
  const file = scratchFile(context, 'diverged.db');
  const { position: end } = await copyCommitted(tenant, file);
  await leaveWalMode(host, file);
  const directory = join(host.dataDirectory, 'diverged');
  await host.disk.makeDirectory(directory);
  const path = join(directory, `${tenant.record.name}-${end.scn}.db`);
  await host.disk.rename(file.path, path);
  return { path, end };
}

/** Reports the changes since `fork` or, if that cannot be rebuilt, against the new primary's `copy`. */
export async function saveReport(
  context: SaveContext,
  database: string,
  { fork, plan }: Divergence,
  copy: Copy,
): Promise<SavedState> {
  const { host, tenant, signal } = context;
  const base = scratchFile(context, 'base.db');
  const isExact = fork !== null && (await writeForkState(context, base, database, fork, copy));
  if (!isExact) await writeCopyState(host, base, copy.paths, copy.log, copy.log.state().end.lsn);
  await leaveWalMode(host, base);
  const comparedWith = isExact ? 'fork' : 'primary';
  const path = join(context.scratch, 'report.sql');
  const mayHaveLost = plan.lostTransactions !== 0;
  const order = { before: base.path, after: database, isExact, mayHaveLost, path };
  const rescue = await rescueInProcess(order, signal);
  const report = database.replace(/\.db$/, '.sql');
  await host.disk.rename(path, report);
  const differences = rescue.differences.slice(0, reportedDifferencesMax);
  // A tenant may be reinstated without a command.
  if (differences.length > 0)
    host.logger.warn({ tenant: tenant.record.name, report }, 'the file of lost changes is incomplete');
  return { node: host.self, database, report, comparedWith, changedRows: rescue.changedRows, differences };
}

/**
 * Redo has no undo, so the state is rebuilt from an older one (the primary's last checkpoint, the start of
 * the local log or a base backup), or fetched from the copy that the primary keeps. False if there is none.
 */
async function writeForkState(
  context: SaveContext,
  target: CopyTarget,
  database: string,
  fork: LogPosition,
  copy: Copy,
): Promise<boolean> {
  const { host, tenant, signal } = context;
  const { record, log, archive, pull } = tenant;
  const location = archive.dest?.location ?? pull.source?.location ?? null;
  try {
    if (copy.log.kept().checkpointLsn <= fork.lsn && (await passesThrough(copy.log, fork)))
      await writeCopyState(host, target, copy.paths, copy.log, fork.lsn);
    else if (log.state().beginLsn === 0) await redoFromLog(target, log, emptyDatabase, fork.lsn);
    else if (!(await writeKeptState(context, target, database, fork)))
      return location !== null && (await writeArchivedState(context, target, fork, location));
    return true;
  } catch (error) {
    if (!isObError(error) || signal.aborted) throw error;
    host.logger.warn({ tenant: record.name, code: error.code }, 'cannot rebuild the state at the fork point');
    return false;
  }
}

/** Starts from the diverged `database`, so that only the lost transactions' pages are transferred. */
async function writeKeptState(
  { host, tenant, primary, signal }: SaveContext,
  target: CopyTarget,
  database: string,
  fork: LogPosition,
): Promise<boolean> {
  if (primary === null) return false;
  const { name: localTenant, incarnation } = tenant.record;
  const link = new PeerLink({ host, localTenant, incarnation, isUnlisted: true });
  await copyFile(database, target.path, constants.COPYFILE_FICLONE);
  const file = await host.disk.open(target.path, { create: false });
  let connection: PeerConnection | undefined;
  try {
    connection = await link.connect(primary, roleEpoch(0));
    return await abortable(fetchForkState(connection, fork, file), signal);
  } catch (error) {
    if (!isObError(error) || signal.aborted) throw error;
    return false;
  } finally {
    connection?.close();
    await file.close();
  }
}

/** The archive may end before the fork point. The local log then has the rest. */
async function writeArchivedState(
  { host, tenant, scratch, signal }: SaveContext,
  target: CopyTarget,
  fork: LogPosition,
  location: string,
): Promise<boolean> {
  const { record } = tenant;
  const restore = (bound: CopyBound) =>
    createFromArchive(
      { ...host, dataDirectory: scratch, cluster: null },
      record,
      locationOf(location, record.incarnation),
      bound,
      { progress: () => {}, signal },
    );
  const { log } = await restore({ kind: 'scn', scn: fork.scn }).catch((error: unknown) => {
    if (!isObError(error, 'OBS_ARCHIVE_NOT_ENOUGH_LOG')) throw error;
    return restore({ kind: 'end' });
  });
  try {
    const { end } = log.state();
    const isAtFork = end.lsn === fork.lsn && end.checksum === fork.checksum;
    if (!isAtFork && !(end.lsn < fork.lsn && (await passesThrough(tenant.log, end)))) return false;
    const read: LogReader['read'] = (from, bytesMax) =>
      (from < end.lsn ? log : tenant.log).read(from, bytesMax);
    await writeCopyState(host, target, tenantPaths(scratch, record.id), { read }, fork.lsn);
    return true;
  } finally {
    await log.close();
  }
}

/** The state of a copy whose engine has not been opened. */
async function writeCopyState(
  { disk }: TenantHost,
  target: CopyTarget,
  paths: TenantPaths,
  log: Pick<LogReader, 'read'>,
  until: Lsn,
): Promise<void> {
  await disk.remove(target.path);
  const path = join(paths.database, 'checkpoint');
  const bytes = await disk.readFile(path);
  const stored = bytes === undefined ? null : decodeCheckpointFile(bytes);
  if (stored?.kind === 'problem')
    throw new ObError('OBS_TENANT_CHECKPOINT_CORRUPT', { path, detail: stored.problem });
  if (stored !== null) await copyFile(paths.databaseFile, target.path, constants.COPYFILE_FICLONE);
  await redoFromLog(target, log, stored?.record ?? emptyDatabase, until);
}
