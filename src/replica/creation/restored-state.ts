/**
 * Changes a restored copy before anything can read it. A standby writes no log, so the change goes into the
 * database file, and the copy's log starts again at its end.
 *
 * Must never keep the earlier log: a replica or a restore that replayed it would lack the change.
 */
import { stat } from 'node:fs/promises';
import type { LogPosition } from '../../base/log-access.ts';
import type { Scn } from '../../base/scalars.ts';
import { encodeCheckpointFile } from '../../codec/checkpoint-record.ts';
import type { LogStream } from '../../logstream/log-stream.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import type { StoredTenant } from '../../sys/sys-store.ts';
import type { TenantHost } from '../host.ts';
import { openUserLog } from '../storage/replica-log.ts';
import { tenantPaths } from '../storage/tenant-paths.ts';
import { redoFromLog } from '../transfer/database-copy.ts';

/** The archived tenant that a restore copies. */
export interface RestoredOrigin {
  readonly store: ObjectStore;
  readonly incarnation: string;
  /** Null for a restore to the end. */
  readonly until: Scn | null;
  /** The SCN of the last archived log that can be read. */
  readonly endScn: Scn;
  /** Null unless the archive has lost its end, and can be restored only up to this bound. */
  readonly readableUntil: Scn | null;
  /** The last SCN before each gap, oldest first. */
  readonly gapScns: readonly Scn[];
}

/** Changes the closed database file at `path`. */
export type StateEdit = (path: string) => void;

export interface RestoreCourse {
  /** The name of the copy. */
  readonly name: string;
  /** Aborts when the copy is dropped, or the disk is nearly full. */
  readonly signal: AbortSignal;
  readonly warn: (text: string) => void;
}

export type PlanEdit = (origin: RestoredOrigin, course: RestoreCourse) => Promise<StateEdit | null>;

interface PulledCopy {
  readonly log: LogStream;
  /** The checkpoint of its database file. */
  readonly position: LogPosition;
  readonly databasePages: number;
  readonly pageBytes: number;
  readonly blockBytes: number;
}

/** Returns the copy's log from now on. The caller closes `copy.log` if this throws. */
export async function editRestoredState(
  host: TenantHost,
  tenant: Pick<StoredTenant, 'id' | 'name' | 'incarnation'>,
  copy: PulledCopy,
  edit: StateEdit,
  signal: AbortSignal,
): Promise<LogStream> {
  const { log, pageBytes, blockBytes } = copy;
  const { databaseFile: path, ...paths } = tenantPaths(host.dataDirectory, tenant.id);
  const { end, proposalHistory } = log.state();
  if ((await redoFromLog({ path, signal }, log, copy, end.lsn)) === 0) {
    await host.disk.remove(path);
    return log;
  }
  edit(path);
  const databasePages = (await stat(path)).size / pageBytes;
  const checkpoint = { position: end, databasePages, pageBytes, incarnation: tenant.incarnation };
  await host.disk.replaceFile(`${paths.database}/checkpoint`, encodeCheckpointFile(checkpoint));
  await log.close();
  await host.disk.removeDirectory(paths.log);
  return openUserLog(host, tenant, { position: end, checkpointLsn: end.lsn, proposalHistory, blockBytes });
}
