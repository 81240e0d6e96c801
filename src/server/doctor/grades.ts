/** Grades `obstandby doctor` findings and suggests fixes. Pure. Unobserved items are `skipped`, not `ok`. */
import type { TenantInfo } from '../../api/tenant-types.ts';
import { memoryShares } from '../../base/limits.ts';
import { bytesText, countText, secondsText } from '../../base/quantities.ts';
import type { Usage } from '../../base/resource-plan.ts';
import { leaderDiskRoomBytes, logDiskRoomBytes } from '../../cluster/limits.ts';
import {
  clockAheadSecondsMax,
  descriptorsNeeded,
  fsyncsPerSecondMin,
  memoryNeeded,
  namesMax,
  tasksNeeded,
} from './limits.ts';

export interface Verdict {
  readonly grade: 'ok' | 'skipped' | 'warning' | 'failed';
  readonly detail: string;
  /** Null if there is nothing to do. */
  readonly fix: string | null;
}

export const ok = (detail: string): Verdict => ({ grade: 'ok', detail, fix: null });
export const skipped = (detail: string, fix: string): Verdict => ({ grade: 'skipped', detail, fix });
export const warning = (detail: string, fix: string): Verdict => ({ grade: 'warning', detail, fix });
export const failed = (detail: string, fix: string): Verdict => ({ grade: 'failed', detail, fix });

/** A name, and the function that grades it. */
export type Check = readonly [string, () => Promise<Verdict | Verdict[]> | Verdict | Verdict[]];

export const namesText = (names: readonly string[]): string =>
  names.slice(0, namesMax).join(', ') +
  (names.length > namesMax ? ` and ${names.length - namesMax} more` : '');

export function gradeSpace(freeBytes: number, logBytesMax: number): Verdict {
  const free = `${bytesText(freeBytes)} free`;
  const enlarge = 'Free some space or enlarge the disk';
  if (freeBytes < leaderDiskRoomBytes) return failed(`${free}; writes are about to fail`, `${enlarge}.`);
  if (freeBytes < logDiskRoomBytes)
    return warning(`${free}; log is recycled early, so a lagging replica needs a rebuild`, `${enlarge}.`);
  if (freeBytes < logBytesMax)
    return warning(
      `${free}, but one tenant may keep ${bytesText(logBytesMax)} of log`,
      `${enlarge}, or lower log.diskBytesMax.`,
    );
  return ok(free);
}

/** `whose` names the process that was measured. */
export function gradeDescriptors(usage: Usage | null, whose: string): Verdict {
  const fix = 'Raise the hard limit of the server, with LimitNOFILE=1048576 in its unit or with ulimit -n.';
  if (usage === null) return skipped('this system does not report the limit of open files', fix);
  const { used, limit } = usage;
  const text = `${whose} uses ${used} of ${limit} file descriptors`;
  if (limit < descriptorsNeeded.least) return failed(`${text}; that leaves almost none for tenants`, fix);
  const isLow = limit < descriptorsNeeded.comfortable || used > 0.75 * limit;
  return isLow ? warning(`${text}; databases close early, and connections may be refused`, fix) : ok(text);
}

/** `childrenMax`: the most processes that the server starts for statements. */
export function gradeTasks(usage: Usage | null | undefined, childrenMax: number, whose: string): Verdict {
  const fix = 'Raise TasksMax in the unit of the server, or the limit on processes of its container.';
  if (usage === undefined) return skipped(`${whose} does not report its processes and threads`, fix);
  if (usage === null) return ok(`no cgroup limits the processes and threads of ${whose}`);
  const { used, limit } = usage;
  const text = `the cgroup of ${whose} has ${used} of ${limit} processes and threads`;
  if (limit - used < tasksNeeded.child) return failed(`${text}; a worker process cannot start`, fix);
  const needed = tasksNeeded.server + childrenMax * tasksNeeded.child;
  return limit < needed ? warning(`${text}; the worker processes may need ${needed}`, fix) : ok(text);
}

export function gradeMemory(
  { used, limit }: Usage,
  { tenants, workers }: Record<'tenants' | 'workers', number>,
  whose: string,
): Verdict {
  const fix = 'Give the server more memory: raise MemoryMax in its unit, or the limit of its container.';
  const text = `${whose} uses ${bytesText(used)} of ${bytesText(limit)}`;
  if (used > memoryShares.full * limit) return failed(`${text}; new tenants are refused`, fix);
  if (used > memoryShares.tight * limit) return warning(`${text}; idle databases close early`, fix);
  const { serverBytes, workerBytes, tenantBytes } = memoryNeeded;
  const needed = serverBytes + workers * workerBytes + tenants * tenantBytes;
  return limit < needed ? warning(`${text}; it should have at least ${bytesText(needed)}`, fix) : ok(text);
}

export interface FsyncProbe {
  readonly perSecond: number;
  readonly slowestMs: number;
  /** The `f_type` of statfs(2). */
  readonly fileSystem: number;
}

const tmpfs = 0x0102_1994;
const nfs = 0x6969;

export function gradeFsync({ perSecond, slowestMs, fileSystem }: FsyncProbe, leaseMs: number): Verdict {
  const move = 'Move dataDirectory to a local SSD';
  if (fileSystem === tmpfs)
    return failed('the directory is in memory (tmpfs); a reboot loses all data', `${move}.`);
  if (fileSystem === nfs)
    return warning('the directory is on NFS, where SQLite does not support WAL mode', `${move}.`);
  const rate = `${Math.round(perSecond)} durable writes per second, the slowest ${slowestMs.toFixed(1)} ms`;
  const fix = `${move}, or stop other work on this disk.`;
  if (slowestMs >= leaseMs) return failed(`${rate}; a write that outlasts palf.leaseMs ends leadership`, fix);
  return perSecond < fsyncsPerSecondMin ? warning(`${rate}; every commit waits for one`, fix) : ok(rate);
}

/** `synchronized` is null if the system does not report it. An SCN is a time on its writer's clock. */
export function gradeClock(
  synchronized: boolean | null,
  tenants: readonly TenantInfo[],
  nowMicros: number,
): Verdict {
  const fix = 'Run a time service (chrony or systemd-timesyncd) on all servers of all sites.';
  const [newest] = tenants.toSorted((one, other) => other.syncScn - one.syncScn);
  const aheadSeconds = ((newest?.syncScn ?? 0) - nowMicros) / 1e6;
  if (aheadSeconds > clockAheadSecondsMax)
    return warning(`the log of ${newest?.name} is ${secondsText(aheadSeconds)} ahead of this clock`, fix);
  if (synchronized === null)
    return skipped('timedatectl does not report whether the clock is synchronized', fix);
  return synchronized
    ? ok('synchronized')
    : warning('not synchronized; lag in seconds and restore times may be wrong', fix);
}

export interface FileInfo {
  readonly path: string;
  readonly uid: number;
  readonly mode: number;
}

export interface Permissions {
  /** The user that runs the check. */
  readonly uid: number;
  readonly directory: FileInfo;
  readonly entries: readonly FileInfo[];
  /** The files with tokens and private keys. */
  readonly secrets: readonly FileInfo[];
}

export function gradePermissions({ uid, directory, entries, secrets }: Permissions): Verdict[] {
  const { path, uid: owner } = directory;
  const verdicts: Verdict[] = [];
  if (uid !== owner)
    verdicts.push(
      warning(
        `${path} belongs to user ${owner}, but this check runs as user ${uid}`,
        "Run obstandby doctor as the server's user, who must own the directory.",
      ),
    );
  // A file system that is mounted on the directory has root's lost+found.
  const foreign = entries.filter(entry => entry.uid !== owner && !entry.path.endsWith('/lost+found'));
  if (foreign.length > 0)
    verdicts.push(
      failed(
        `another user owns ${namesText(foreign.map(entry => entry.path))}`,
        `Run chown -R ${owner} ${path}`,
      ),
    );
  // A group may share a private key, as Debian's ssl-cert does.
  for (const open of [directory, ...secrets].filter(({ mode }) => (mode & 0o007) !== 0))
    verdicts.push(warning(`all users have access to ${open.path}`, `Run chmod o-rwx ${open.path}`));
  return verdicts.length > 0 ? verdicts : [ok(`${path} and the secrets are private`)];
}

/** The archivers' own experience: they use the server's credentials and its view of the file system. */
export function gradeArchives(tenants: readonly TenantInfo[]): Verdict[] {
  const archived = tenants.flatMap(({ name, archive }) => (archive === null ? [] : [{ name, ...archive }]));
  // The comment of a running archiver is its current error.
  const broken = archived.filter(
    ({ state, fault, archivedLsn, comment }) =>
      fault !== undefined || state === 'INTERRUPTED' || (archivedLsn !== null && comment !== ''),
  );
  const [first] = broken;
  if (first !== undefined)
    return [
      failed(
        `the archive of ${namesText(broken.map(({ name }) => name))} does not work: ${first.comment}`,
        `Run obstandby status ${first.name} for the next step.`,
      ),
    ];
  const working = archived.filter(({ state }) => state === 'DOING').length;
  if (working > 0) return [ok(`${countText(working, 'tenant')} archiving without errors`)];
  return [skipped('no tenant is archiving at this site', 'To test a destination, add --archive URI.')];
}
