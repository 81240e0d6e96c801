/**
 * `replica.json` in a replica's directory: the tenant's identity and the initial membership of its log. It is
 * enough to reopen the replica without contacting another node, whose own replica may also be waiting to
 * open.
 */
import { basename, dirname, join } from 'node:path';
import { z } from 'zod';
import { ObError } from '../../base/errors.ts';
import type { TenantId } from '../../base/scalars.ts';
import { parseJson } from '../../codec/json-bytes.ts';
import { codeOf, type Disk } from '../../platform/disk.ts';
import { type ReplicaSpec, replicaSpecSchema } from '../lifecycle/local-replicas.ts';
import { tenantPaths } from './tenant-paths.ts';

const formatVersion = 1;

/**
 * `number` identifies the cold record and `proposalId` the last leader. `snapshot` is a `ColdSnapshot` as
 * JSON, which takes less memory. `fingerprint` is that of the closed files, and a stored file may lack it.
 */
const coldMark = z.object({
  number: z.int(),
  proposalId: z.int(),
  snapshot: z.string(),
  fingerprint: z.int().optional(),
  /** Password hashes for `sql/early-login.ts`. A stored file may lack them. */
  logins: z.string().optional(),
});
export type ColdMark = Readonly<z.output<typeof coldMark>>;

const schema = replicaSpecSchema.extend({
  format: z.literal('obstandby-replica'),
  version: z.literal(formatVersion),
  /** A start removes the remains of a replica that is MAKING or DROPPING. */
  state: z.enum(['MAKING', 'HERE', 'DROPPING']),
  /** The log was created, so a missing one is an error: a voter that forgot its promises could vote twice. */
  hasLog: z.boolean(),
  cold: coldMark
    .refine(({ snapshot }) => parseJson(snapshot) !== undefined)
    .optional()
    .catch(undefined),
});
const versionSchema = z.object({ format: z.literal('obstandby-replica'), version: z.int() });

export interface ReplicaFile extends ReplicaSpec {
  readonly state: 'MAKING' | 'HERE' | 'DROPPING';
  readonly hasLog: boolean;
  /** The latest cold mark. Waking leaves it on disk, and the sys tenant decides whether it is still valid. */
  readonly cold?: ColdMark | undefined;
}

const pathOf = (dataDirectory: string, id: TenantId): string =>
  join(tenantPaths(dataDirectory, id).directory, 'replica.json');

/** Null when there is none. Throws OBS_REPLICA_FILE_DAMAGED, OBS_SERVER_FORMAT_NEWER. */
export async function readReplicaFile(
  disk: Disk,
  dataDirectory: string,
  id: TenantId,
  options?: Parameters<Disk['readFile']>[1],
): Promise<ReplicaFile | null> {
  const path = pathOf(dataDirectory, id);
  const bytes = await readable(path, disk.readFile(path, options));
  if (bytes === undefined) return null;
  const value = parseJson(bytes);
  const parsed = schema.safeParse(value);
  const found = parsed.success ? formatVersion : (versionSchema.safeParse(value).data?.version ?? 0);
  if (found > formatVersion)
    throw new ObError('OBS_SERVER_FORMAT_NEWER', { path, found, known: formatVersion });
  if (!parsed.success || parsed.data.tenant.id !== id)
    throw new ObError('OBS_REPLICA_FILE_DAMAGED', {
      path,
      why: 'its content is malformed or belongs to another tenant',
    });
  const { replicaId, tenant, blockBytes, priority, birth, state, hasLog, cold } = parsed.data;
  return { replicaId, tenant, blockBytes, priority, birth, state, hasLog, ...(cold && { cold }) };
}

/** Durable when it resolves. */
export async function writeReplicaFile(disk: Disk, dataDirectory: string, file: ReplicaFile): Promise<void> {
  const { directory } = tenantPaths(dataDirectory, file.tenant.id);
  await disk.makeDirectory(directory);
  const text = JSON.stringify({ format: 'obstandby-replica', version: formatVersion, ...file });
  await disk.replaceFile(pathOf(dataDirectory, file.tenant.id), Buffer.from(`${text}\n`));
}

/**
 * Marks a closed replica for removal when the disk is too full to record that. Without its log it cannot be
 * opened, and the root service repeats the drop.
 */
export async function hideLog(disk: Disk, dataDirectory: string, id: TenantId): Promise<void> {
  const { log } = tenantPaths(dataDirectory, id);
  if ((await disk.list(log)).length > 0) await disk.rename(log, `${log}.dropped`);
}

/** Begins the name of a folder in `tenants` that `cluster recover` has set aside. */
export const unlistedPrefix = 'unlisted.';

/** Lists the replicas that were set aside, apart from those whose tenant cannot be identified. */
export async function unlistedReplicas(
  disk: Disk,
  dataDirectory: string,
): Promise<(ReplicaSpec['tenant'] & { directory: string })[]> {
  const tenants = join(dataDirectory, 'tenants');
  const found = [];
  for (const entry of (await disk.list(tenants)).filter(name => name.startsWith(unlistedPrefix))) {
    const directory = join(tenants, entry);
    const bytes = await readable(directory, disk.readFile(join(directory, 'replica.json')));
    const { data } = schema.safeParse(bytes && parseJson(bytes));
    if (data !== undefined) found.push({ ...data.tenant, directory });
  }
  return found;
}

export const eraseReplica = (disk: Disk, dataDirectory: string, id: TenantId): Promise<void> =>
  eraseReplicaAt(disk, tenantPaths(dataDirectory, id).directory);

/** Removes a replica's files. `replica.json` goes last, so it shows an unfinished removal after a crash. */
export async function eraseReplicaAt(disk: Disk, directory: string): Promise<void> {
  const file = join(directory, 'replica.json');
  const isThere = (await disk.list(dirname(directory))).includes(basename(directory));
  if (!isThere) return;
  for (const entry of await disk.list(directory)) {
    const path = join(directory, entry);
    if (path !== file) await disk.removeDirectory(path);
  }
  await disk.removeDirectory(directory);
}

/** Throws OBS_REPLICA_LOG_MISSING when the log of a replica that had one is gone. */
export async function requireLog(disk: Disk, dataDirectory: string, file: ReplicaFile): Promise<void> {
  if (!file.hasLog) return;
  const { log } = tenantPaths(dataDirectory, file.tenant.id);
  if ((await readable(log, disk.list(log))).length === 0)
    throw new ObError('OBS_REPLICA_LOG_MISSING', { tenant: file.tenant.name, path: log });
}

/** Converts a system error to a catalogued one, so that one unreadable replica does not block the others. */
const readable = <T>(path: string, read: Promise<T>): Promise<T> =>
  read.catch((error: unknown) => {
    const why = codeOf(error);
    throw why === undefined ? error : new ObError('OBS_REPLICA_FILE_DAMAGED', { path, why }, error);
  });
