/**
 * The checks of `obstandby doctor`. Safe beside a running server: they take no lock, create no directory and
 * leave no file. A check that throws or hangs fails alone.
 */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { constants, type Stats } from 'node:fs';
import { access, open, readdir, stat, statfs, unlink } from 'node:fs/promises';
import { createServer } from 'node:net';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { openObjectStore } from '../../archive/store/open.ts';
import { publicLocation, type StoreAccess } from '../../archive/store/location.ts';
import { addressText, parseAddress } from '../../base/address.ts';
import { isObError, messageOf } from '../../base/errors.ts';
import type { Resources } from '../../base/resource-plan.ts';
import { readClusterSecret } from '../../cluster/cluster-secret.ts';
import { nodeClock } from '../../platform/clock.ts';
import { codeOf, needsFlushAfterWrite, nodeDisk } from '../../platform/disk.ts';
import { taskUsage } from '../../platform/process-usage.ts';
import { nodeRandom } from '../../platform/random.ts';
import { ResourceGauge } from '../../platform/resource-gauge.ts';
import { culpritWorkersMax } from '../../tenant/isolation/limits.ts';
import { longReadProcessesMax } from '../../tenant/limits.ts';
import { readCertificates } from '../security/certificates.ts';
import type { ServerConfig } from '../config/schema.ts';
import { firstSysPassword } from '../config/server-config.ts';
import {
  type Check,
  type FileInfo,
  type FsyncProbe,
  failed,
  gradeArchives,
  gradeClock,
  gradeDescriptors,
  gradeFsync,
  gradeMemory,
  gradePermissions,
  gradeSpace,
  gradeTasks,
  ok,
  skipped,
  type Verdict,
  warning,
} from './grades.ts';
import { checkMs, probeMs, probeWritesMax } from './limits.ts';
import { productionChecks, type SiteReport } from './production-checks.ts';

export interface DoctorOptions {
  readonly config: ServerConfig;
  /** The archive destinations to test from this process. */
  readonly archives: readonly string[];
  /** Also check the production checklist. */
  readonly production: boolean;
  /** The server's API. Its calls reject while the server is stopped. */
  readonly server: {
    addresses(): Promise<readonly string[]>;
    resources(): Promise<Resources | undefined>;
    tenants(): Promise<readonly TenantInfo[]>;
    site(): Promise<SiteReport>;
  };
}

export interface Diagnosis {
  /** True if the server responded. */
  readonly running: boolean;
  readonly checks: readonly (Verdict & { readonly check: string })[];
}

export async function diagnose({
  config,
  archives: given,
  production,
  server,
}: DoctorOptions): Promise<Diagnosis> {
  const { addresses, tlsError } = await inTime(server.addresses()).then(
    found => ({ addresses: found, tlsError: null }),
    (error: unknown) => ({ addresses: null, tlsError: isObError(error, 'OBS_API_TLS') ? error : null }),
  );
  const tenants = addresses === null ? null : await inTime(server.tenants()).catch(() => null);
  const { location: configured } = config.archive;
  const archives = given.length === 0 && tenants === null && configured !== null ? [configured] : given;
  const disk = (): Promise<string> => nearestExisting(config.dataDirectory);
  const reported = addresses === null ? undefined : await inTime(server.resources()).catch(() => undefined);
  const { descriptors, memory, tasks } = reported ?? ownResources();
  const whose = reported === undefined ? 'this command' : 'the server';
  const { workerThreads: workers, dedicatedThreadsMax } = config.tenant;
  const childrenMax = workers + dedicatedThreadsMax + culpritWorkersMax + longReadProcessesMax;
  const checks: Check[] = [
    ['permissions', () => checkPermissions(config)],
    ['disk', async () => gradeSpace(await nodeDisk.freeBytes(await disk()), config.log.diskBytesMax)],
    ['fsync', async () => gradeFsync(await probeFsync(await disk()), config.palf.leaseMs)],
    ['descriptors', () => gradeDescriptors(descriptors, whose)],
    ['memory', () => gradeMemory(memory, { tenants: tenants?.length ?? 0, workers }, whose)],
    ['tasks', () => gradeTasks(tasks, childrenMax, whose)],
    ['clock', async () => gradeClock(await isClockSynchronized(), tenants ?? [], nodeClock.wall())],
    // A server whose certificate is refused is running, and has its ports.
    tlsError === null
      ? ['ports', () => checkPorts(config, addresses)]
      : ['api', () => failed(tlsError.message, tlsError.hint)],
  ];
  if (tenants !== null) checks.push(['archive', () => gradeArchives(tenants)]);
  else if (archives.length === 0)
    checks.push([
      'archive',
      () => skipped('only a serving server knows the destinations', 'To test one, add --archive URI.'),
    ]);
  for (const location of archives) checks.push(['archive', () => checkArchive(location, config)]);
  if (production) {
    const site = tenants === null ? null : await inTime(server.site()).catch(() => null);
    checks.push(...productionChecks(config, site, tenants));
  }

  const results: Diagnosis['checks'][number][] = [];
  for (const [check, run] of checks) {
    const verdicts = await inTime(Promise.resolve().then(run)).catch(failureOf);
    results.push(...[verdicts].flat().map(verdict => ({ check, ...verdict })));
  }
  return { running: addresses !== null || tlsError !== null, checks: results };
}

/** A server that is started from the same shell gets the same limits. */
function ownResources(): Resources {
  const gauge = new ResourceGauge();
  const resources = { descriptors: gauge.descriptors(), memory: gauge.memory(), tasks: taskUsage() };
  gauge.close();
  return resources;
}

function inTime<Result>(work: Promise<Result>): Promise<Result> {
  const { promise, resolve, reject } = Promise.withResolvers<Result>();
  const timer = setTimeout(() => reject(new Error(`no result within ${checkMs / 1_000} s`)), checkMs);
  void work.then(resolve, reject).finally(() => clearTimeout(timer));
  return promise;
}

function failureOf(error: unknown): Verdict {
  if (isObError(error)) return failed(error.message, error.hint);
  const fix = ['EACCES', 'EPERM'].includes(codeOf(error) ?? '')
    ? "Run obstandby doctor as the server's user, and give that user access to the path."
    : 'Check the path, its mount and the kernel log.';
  return failed(messageOf(error), fix);
}

/** Null if there is no such file. */
const statOf = (path: string): Promise<Stats | null> =>
  stat(path).catch((error: unknown) => {
    if (codeOf(error) === 'ENOENT') return null;
    throw error;
  });

/** Before the first start, the data directory's disk is that of its nearest ancestor. */
const nearestExisting = async (path: string): Promise<string> =>
  (await statOf(path)) === null ? nearestExisting(dirname(path)) : path;

async function fileInfos(paths: readonly string[]): Promise<FileInfo[]> {
  const found = await Promise.all(paths.map(async path => ({ path, stats: await statOf(path) })));
  return found.flatMap(({ path, stats }) =>
    stats === null ? [] : [{ path, uid: stats.uid, mode: stats.mode }],
  );
}

async function checkPermissions(config: ServerConfig): Promise<Verdict | Verdict[]> {
  const { dataDirectory: path, sql, libsql, peer, cluster, http } = config;
  readCertificates(config);
  firstSysPassword(config);
  if (cluster.secretFile !== null) readClusterSecret(cluster.secretFile);
  await access(await nearestExisting(path), constants.W_OK | constants.X_OK);
  const [directory] = await fileInfos([path]);
  if (directory === undefined) return ok(`${path} can be created`);
  const keys = [sql, libsql, peer, cluster, http].flatMap(({ tlsKeyFile }) => tlsKeyFile ?? []);
  return gradePermissions({
    uid: process.geteuid?.() ?? directory.uid,
    directory,
    entries: await fileInfos((await readdir(path)).map(name => join(path, name))),
    secrets: await fileInfos([
      join(path, 'http.token'),
      join(path, 'secret.key'),
      ...new Set(keys),
      ...(config.sysPasswordFile === null ? [] : [config.sysPasswordFile]),
    ]),
  });
}

/** Writes as the log does: in place, into a zero-filled file, through an O_DSYNC descriptor. */
async function probeFsync(directory: string): Promise<FsyncProbe> {
  const path = join(directory, `doctor-${nodeRandom.uuid()}`);
  const { O_WRONLY, O_CREAT, O_EXCL, O_DSYNC } = constants;
  const file = await open(path, O_WRONLY | O_CREAT | O_EXCL | O_DSYNC, 0o600);
  try {
    // At once: a server refuses a new data directory that has any other file in it.
    await unlink(path);
    const block = Buffer.alloc(4096, 1);
    await file.write(Buffer.alloc(block.length * probeWritesMax));
    const times: number[] = [];
    let totalMs = 0;
    while (times.length < probeWritesMax && totalMs < probeMs) {
      const started = nodeClock.now();
      await file.write(block, 0, block.length, times.length * block.length);
      if (needsFlushAfterWrite()) await file.datasync();
      const ms = nodeClock.now() - started;
      times.push(ms);
      totalMs += ms;
    }
    const { type: fileSystem } = await statfs(directory);
    return { perSecond: (times.length * 1_000) / totalMs, slowestMs: Math.max(...times), fileSystem };
  } finally {
    await file.close();
  }
}

const isClockSynchronized = (): Promise<boolean | null> =>
  promisify(execFile)('timedatectl', ['show', '--property=NTPSynchronized', '--value'], {
    timeout: checkMs / 2,
  }).then(
    ({ stdout }) => stdout.trim() === 'yes',
    () => null,
  );

/** Every configured port must be free, or the running server's. */
async function checkPorts(config: ServerConfig, own: readonly string[] | null): Promise<Verdict | Verdict[]> {
  const sections = [
    'sql',
    'peer',
    'http',
    ...(config.cluster.secretFile === null ? [] : ['cluster' as const]),
    ...(config.libsql.port === null ? [] : ['libsql' as const]),
  ] as const;
  const ownPorts = new Set(own?.map(address => parseAddress(address)?.port));
  // A server that waits to join a cluster has only these two, and does not report them.
  if (own !== null) ownPorts.add(config.cluster.port).add(config.http.port);
  const problems: Verdict[] = [];
  const states: string[] = [];
  for (const section of sections) {
    const { host } = config[section];
    const port = config[section].port ?? 0;
    // A serving server has opened its libSQL port.
    const isOwn = ownPorts.has(port) || (section === 'libsql' && own !== null && own.length > 0);
    states.push(`${section} ${port} ${isOwn ? 'listening' : 'free'}`);
    const code = isOwn ? null : await bindError(host, port);
    if (code === null) continue;
    const fix =
      code === 'EADDRINUSE'
        ? `Change ${section}.port, or stop the process that ss -ltnp shows. If that is this server, it is starting or hangs: read its log.`
        : `Set ${section}.host to an address of this machine, and ${section}.port to 1024 or higher.`;
    problems.push(failed(`cannot listen for ${section} on ${addressText({ host, port })}: ${code}`, fix));
  }
  return problems.length > 0 ? problems : ok(states.join(', '));
}

async function bindError(host: string, port: number): Promise<string | null> {
  const listener = createServer(socket => socket.destroy()).listen(port, host);
  try {
    await once(listener, 'listening');
    return null;
  } catch (error) {
    return codeOf(error) ?? String(error);
  } finally {
    listener.close();
  }
}

/** Never initializes a destination: an empty directory may be the mount point of an archive that is away. */
async function checkArchive(location: string, { dataDirectory }: ServerConfig): Promise<Verdict> {
  const isEmpty = async (storeAccess: StoreAccess): Promise<boolean> => {
    const store = await openObjectStore(location, {
      clock: nodeClock,
      random: nodeRandom,
      variables: process.env,
      dataDirectory,
      timing: { requestMs: checkMs / 4, operationMs: checkMs / 2 },
      access: storeAccess,
    });
    try {
      return (await store.list('', { max: 1 })).length === 0;
    } finally {
      await store.close();
    }
  };
  const name = publicLocation(location);
  if (await isEmpty('read'))
    return warning(
      `${name} is readable but empty, so writing was not tested`,
      'If it should hold an archive, check the URI and the mount. obstandby archive dest tests a new destination fully.',
    );
  await isEmpty('write');
  return ok(`${name} accepts reads and conditional writes`);
}
