/** A replica in the data directory of a stopped server. The caller holds the directory's lock. */
import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ObError } from '../../base/errors.ts';
import { type NodeId, type Scn, sysTenantId, type TenantId } from '../../base/scalars.ts';
import { decodeCheckpointFile } from '../../codec/checkpoint-record.ts';
import { openStoppedLog, type StoppedLog } from '../../logstream/stopped-log.ts';
import type { ReplicaHost } from '../host.ts';
import { type ReplicaFile, readReplicaFile, writeReplicaFile } from './replica-file.ts';
import { sysLogStream, userLogStream } from './replica-log.ts';
import { tenantPaths } from './tenant-paths.ts';
import { emptyDatabase, redoFromLog } from '../transfer/database-copy.ts';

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
    const { disk, dataDirectory } = this.#host;
    const { directory, database, databaseFile } = tenantPaths(dataDirectory, this.#file.tenant.id);
    const bytes = await disk.readFile(join(database, 'checkpoint'));
    const stored = bytes && decodeCheckpointFile(bytes);
    if (stored?.kind === 'problem')
      throw new ObError('OBS_REPLICA_NOT_WHOLE', { directory, why: 'its checkpoint record is damaged' });
    const checkpoint = stored?.record ?? emptyDatabase;
    if (checkpoint.databasePages > 0) await copyFile(databaseFile, path);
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
