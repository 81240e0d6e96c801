/** A replica in the data directory of a stopped server. The caller holds the directory's lock. */
import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ObError } from '../../base/errors.ts';
import { type NodeId, type Scn, sysTenantId, type TenantId } from '../../base/scalars.ts';
import { decodeCheckpointFile } from '../../codec/checkpoint-record.ts';
import { LogRemains } from '../../logstream/log-remains.ts';
import { openStoppedLog, type StoppedLog } from '../../logstream/stopped-log.ts';
import type { ReplicaHost } from '../host.ts';
import { type ReplicaFile, readReplicaFile, writeReplicaFile } from './replica-file.ts';
import { sysLogStream, userLogStream } from './replica-log.ts';
import { tenantPaths } from './tenant-paths.ts';
import { emptyDatabase, redo, redoFromLog } from '../transfer/database-copy.ts';

export type StoppedHost = Pick<ReplicaHost, 'disk' | 'clock' | 'logger' | 'dataDirectory' | 'durableEnds'>;

export class StoppedReplica {
  readonly #host: StoppedHost;
  readonly #file: ReplicaFile;
  readonly #log: StoppedLog;

  private constructor(host: StoppedHost, file: ReplicaFile, log: StoppedLog) {
    this.#host = host;
    this.#file = file;
    this.#log = log;
  }

  /** Returns null if this server has no replica of the tenant. Throws OBS_REPLICA_*, OBS_LOG_*. */
  static async open(host: StoppedHost, id: TenantId): Promise<StoppedReplica | null> {
    const file = await readReplicaFile(host.disk, host.dataDirectory, id);
    if (file?.state !== 'HERE') return null;
    const log = await openStoppedLog({
      ...host,
      directory: tenantPaths(host.dataDirectory, id).log,
      stream: id === sysTenantId ? sysLogStream : userLogStream,
      incarnation: file.tenant.incarnation,
      blockBytes: file.blockBytes,
    });
    return new StoppedReplica(host, file, log);
  }

  get name(): string {
    return this.#file.tenant.name;
  }

  get endScn(): Scn {
    return this.#log.end.scn;
  }

  /** Writes the state at the end of the log to a new file, which still has the server's own tables. */
  async copyTo(path: string): Promise<void> {
    const checkpoint = await copyDatabase(this.#host, this.#file.tenant.id, path);
    await redoFromLog({ path }, this.#log, checkpoint, this.#log.end.lsn);
  }

  /** The replica loses its number, and the root service gives it that of its new row. */
  async makeSoleMember(self: NodeId): Promise<void> {
    const birth = { members: [self], learners: [] };
    await writeReplicaFile(this.#host.disk, this.#host.dataDirectory, {
      ...this.#file,
      replicaId: 0,
      birth,
      cold: undefined,
    });
    await this.#log.makeSoleMember(self);
  }
}

/** What can be saved of a replica whose log is damaged or missing. */
export interface IntactPart {
  readonly endScn: Scn;
  copyTo(path: string): Promise<void>;
}

/** The database and the intact log after its checkpoint. Null if they give no consistent state. */
export async function intactPartOf(host: StoppedHost, id: TenantId): Promise<IntactPart | null> {
  const file = await readReplicaFile(host.disk, host.dataDirectory, id);
  const remains = file?.state === 'HERE' ? await openRemains(host, file) : null;
  // Only the meta image tells how far the pages of the file may be ahead of its checkpoint.
  if (remains === null || remains.meta === null) return null;
  const { position } = await checkpointOf(host, id);
  const end = await remains.endAfter(position);
  if (end.lsn < remains.meta.checkpointLsn) return null;
  return {
    endScn: end.scn,
    async copyTo(path) {
      const { databasePages } = await copyDatabase(host, id, path);
      const log = { start: position, databasePages, endLsn: end.lsn, until: null };
      await redo({ path }, { ...log, read: from => remains.read(from) });
    },
  };
}

async function checkpointOf(
  { disk, dataDirectory }: StoppedHost,
  id: TenantId,
): Promise<typeof emptyDatabase> {
  const { directory, database } = tenantPaths(dataDirectory, id);
  const bytes = await disk.readFile(join(database, 'checkpoint'));
  const stored = bytes && decodeCheckpointFile(bytes);
  if (stored?.kind === 'problem')
    throw new ObError('OBS_REPLICA_NOT_WHOLE', { directory, why: 'its checkpoint record is damaged' });
  return stored?.record ?? emptyDatabase;
}

async function copyDatabase(host: StoppedHost, id: TenantId, path: string): Promise<typeof emptyDatabase> {
  const checkpoint = await checkpointOf(host, id);
  if (checkpoint.databasePages > 0) await copyFile(tenantPaths(host.dataDirectory, id).databaseFile, path);
  return checkpoint;
}

export function openRemains(
  host: StoppedHost,
  { tenant: { id, incarnation }, blockBytes }: ReplicaFile,
): Promise<LogRemains | null> {
  const directory = tenantPaths(host.dataDirectory, id).log;
  return LogRemains.open({ ...host, directory, stream: userLogStream, incarnation, blockBytes });
}
