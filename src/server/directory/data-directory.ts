/**
 * Opens the data directory and checks that it belongs to obstandby, is writable, has a known format and is
 * used by no other process.
 *
 * The lock is SQLite's file lock on `server.lock`, so the kernel releases it however the process exits. A
 * directory that contains files obstandby did not create is rejected and left untouched.
 */
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { must } from '../../base/assert.ts';
import { ObError } from '../../base/errors.ts';
import { type NodeId, nodeId } from '../../base/scalars.ts';
import { SerialQueue } from '../../base/serial-queue.ts';
import type { ArbitrationSettings } from '../../cluster/arbitration.ts';
import {
  type ClusterFile,
  type ClusterServer,
  readClusterFile,
  writeClusterFile,
} from '../../cluster/cluster-file.ts';
import { parseJson } from '../../codec/json-bytes.ts';
import { nodeClock } from '../../platform/clock.ts';
import type { Disk } from '../../platform/disk.ts';
import type { Random } from '../../platform/random.ts';
import { awaitOldWorkers } from '../../tenant/worker-lock.ts';
import { type DirectoryLock, serverLockName, takeLock } from './directory-lock.ts';
import { devTokensName, entriesOf, makeDirectory, makePrivate, unwritable } from './private-directory.ts';

/** Version 2 added the node id. */
const siteFormatVersion = 2;
const tokenBytes = 32;

const siteSchema = z.object({
  format: z.literal('obstandby-site'),
  version: z.int().min(1),
  siteId: z.uuid(),
  /** Version 1 lacks this field. */
  nodeId: z.uuid().optional(),
  createdMs: z.number(),
});

export interface DataDirectory {
  readonly path: string;
  /** Identifies this site to other sites permanently. For a cluster member it is the cluster's id. */
  readonly siteId: string;
  /** Identifies this directory within its cluster. An emptied directory is a new server. */
  readonly nodeId: NodeId;
  /** Null while the server belongs to no cluster. */
  readonly cluster: ClusterFile | null;
  /** The bearer token of the admin API. */
  readonly httpToken: string;
  /** Encrypts the credentials that the sys tenant stores. It is the same on every server of a cluster. */
  readonly secretKey: Uint8Array;
  /** Describes any data here besides the server's own identity, or returns null if there never was any. */
  contents(): Promise<string | null>;
  /** Joins a cluster by storing its key and then its file. The call is idempotent. */
  join(cluster: ClusterFile, secretKey: Uint8Array): Promise<void>;
  /** Stores the current list of servers. */
  remember(
    servers: readonly ClusterServer[],
    sysNodes: readonly NodeId[],
    arbitration: ArbitrationSettings,
  ): Promise<void>;
  /** Records that the server at `address` has recovered the cluster. This one never starts again. */
  markReplaced(address: string): Promise<void>;
  /** Takes a new node id as the cluster's only server. No server starts here until `convert` has finished. */
  becomeSoleNode(convert: (self: NodeId) => Promise<void>): Promise<void>;
  /** Tells local commands where this server listens. */
  announce(addresses: Readonly<Record<string, string | number>>): Promise<void>;
  /** Removes the announcement and the lock. */
  release(): void;
}

/** The files that an interrupted first start may have left, and a token that the operator has chosen. */
const leftOfFirstStart: ReadonlySet<string> = new Set([
  devTokensName,
  'http.token',
  'server.lock',
  'server.lock-journal',
  'site.json.tmp',
]);

/**
 * Opens (or makes) the data directory. Throws OBS_SERVER_DIRECTORY_UNWRITABLE, OBS_SERVER_DIRECTORY_FOREIGN,
 * OBS_SERVER_DIRECTORY_LOCKED, OBS_SERVER_FORMAT_NEWER, OBS_CLUSTER_*.
 * `held`: its lock, if the caller has taken it.
 */
export async function openDataDirectory(
  path: string,
  disk: Disk,
  random: Random,
  nowMs: number,
  { purpose = 'serve', held }: { purpose?: 'serve' | 'recover'; held?: DirectoryLock | undefined } = {},
): Promise<DataDirectory> {
  attempt(path, () => makeDirectory(path));
  const siteFile = join(path, 'site.json');
  if (!existsSync(siteFile)) {
    const others = entriesOf(path).filter(name => !leftOfFirstStart.has(name));
    if (others.length > 0) {
      throw new ObError('OBS_SERVER_DIRECTORY_FOREIGN', {
        path,
        why: `it contains ${others.slice(0, 3).join(', ')} but no site.json`,
      });
    }
  }
  // Permissions are changed only once the directory is known to be ours.
  attempt(path, () => makePrivate(path));
  const lock = held ?? lockDirectory(path);
  try {
    await awaitOldWorkers(path, nodeClock);
    const site = await readOrMakeSite(path, siteFile, disk, random, nowMs);
    const clusterFile = join(path, 'cluster.json');
    let cluster = await readClusterFile(disk, clusterFile);
    /** Serializes the writes of each file, so that the newest is written last. */
    const writes = new SerialQueue();
    const amend = (change: Partial<ClusterFile>): Promise<void> =>
      writes.run(async () => {
        const changed = { ...must(cluster, 'a server of a cluster'), ...change };
        if (JSON.stringify(changed) === JSON.stringify(cluster)) return;
        await writeClusterFile(disk, clusterFile, changed);
        cluster = changed;
      });
    const isRecovering = cluster?.formerNodes?.includes(site.nodeId) === true;
    if (purpose === 'serve' && isRecovering) throw new ObError('OBS_CLUSTER_RECOVERY_UNFINISHED', { path });
    if (purpose === 'serve' && cluster?.replacedBy !== undefined)
      throw new ObError('OBS_CLUSTER_REPLACED', { path, address: cluster.replacedBy });
    if (cluster !== null && cluster.nodeId !== site.nodeId && !isRecovering) {
      const why = `its cluster.json belongs to node ${cluster.nodeId}, but its site.json to node ${site.nodeId}`;
      throw new ObError('OBS_CLUSTER_DIRECTORY_OTHER_NODE', { path, why });
    }
    const httpToken = textOf(await readOrMakeSecret(join(path, 'http.token'), disk, random));
    const keyFile = join(path, 'secret.key');
    let secretKey = Buffer.from(textOf(await readOrMakeSecret(keyFile, disk, random)), 'hex');
    const announcement = join(path, 'server.json');
    return {
      path,
      httpToken,
      nodeId: site.nodeId,
      get siteId() {
        return cluster?.clusterId ?? site.siteId;
      },
      get cluster() {
        return cluster;
      },
      get secretKey() {
        return secretKey;
      },
      async contents() {
        const [tenant] = await disk.list(join(path, 'tenants'));
        return tenant === undefined ? null : `the files of tenant ${tenant}`;
      },
      async join(file, key) {
        // The key first: a server that knows its cluster must be able to open what is stored there.
        await disk.replaceFile(keyFile, Buffer.from(Buffer.from(key).toString('hex')));
        await writeClusterFile(disk, clusterFile, file);
        secretKey = Buffer.from(key);
        cluster = file;
      },
      remember: (servers, sysNodes, arbitration) => amend({ servers, sysNodes, arbitration }),
      markReplaced: replacedBy => amend({ replacedBy }),
      async becomeSoleNode(convert) {
        const { servers, formerNodes = [], nodeId: stored } = must(cluster, 'a server of a cluster');
        const self = isRecovering ? stored : nodeId(random.uuid());
        await amend({
          nodeId: self,
          servers: servers.filter(each => each.nodeId === stored).map(each => ({ ...each, nodeId: self })),
          sysNodes: [self],
          firstSysNodes: [self],
          arbitration: null,
          formerNodes: [...new Set([...formerNodes, site.nodeId])],
        });
        await convert(self);
        await writeSite(siteFile, disk, { ...site, nodeId: self });
      },
      announce: addresses =>
        disk.replaceFile(
          announcement,
          Buffer.from(`${JSON.stringify({ ...addresses, pid: process.pid })}\n`),
        ),
      release() {
        rmSync(announcement, { force: true });
        lock.close();
      },
    };
  } catch (error) {
    lock.close();
    throw unwritable(path, error);
  }
}

function attempt<Result>(path: string, change: () => Result): Result {
  try {
    return change();
  } catch (error) {
    throw unwritable(path, error);
  }
}

function lockDirectory(path: string): DirectoryLock {
  const lock = attempt(path, () => takeLock(join(path, serverLockName)));
  if (lock === null) throw new ObError('OBS_SERVER_DIRECTORY_LOCKED', { path, pid: pidOf(path) });
  return lock;
}

function pidOf(path: string): number | string {
  try {
    return z.object({ pid: z.number() }).parse(JSON.parse(readFileSync(join(path, 'server.json'), 'utf8')))
      .pid;
  } catch {
    return 'unknown (still starting)';
  }
}

interface Site {
  readonly siteId: string;
  readonly nodeId: NodeId;
  readonly createdMs: number;
}

function writeSite(file: string, disk: Disk, site: Site): Promise<void> {
  const text = JSON.stringify({ format: 'obstandby-site', version: siteFormatVersion, ...site });
  return disk.replaceFile(file, Buffer.from(`${text}\n`));
}

async function readOrMakeSite(
  path: string,
  file: string,
  disk: Disk,
  random: Random,
  nowMs: number,
): Promise<Site> {
  const bytes = await disk.readFile(file);
  const known = bytes === undefined ? undefined : readSite(path, file, bytes);
  const site = {
    siteId: known?.siteId ?? random.uuid(),
    nodeId: nodeId(known?.nodeId ?? random.uuid()),
    createdMs: known?.createdMs ?? nowMs,
  };
  if (known?.nodeId === undefined) await writeSite(file, disk, site);
  return site;
}

function readSite(path: string, file: string, bytes: Uint8Array): z.output<typeof siteSchema> {
  const site = siteSchema.safeParse(parseJson(bytes));
  if (!site.success)
    throw new ObError('OBS_SERVER_DIRECTORY_FOREIGN', { path, why: 'its site.json is not readable' });
  const { version } = site.data;
  if (version > siteFormatVersion)
    throw new ObError('OBS_SERVER_FORMAT_NEWER', { path: file, found: version, known: siteFormatVersion });
  return site.data;
}

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('utf8');

async function readOrMakeSecret(file: string, disk: Disk, random: Random): Promise<Uint8Array> {
  const known = await disk.readFile(file);
  if (known !== undefined) return known;
  const secret = Buffer.from(Buffer.from(random.bytes(tokenBytes)).toString('hex'));
  await disk.replaceFile(file, secret);
  return secret;
}
