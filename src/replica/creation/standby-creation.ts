/**
 * Creates the files of a new standby, from a network source or from an archive (the newest suitable base
 * backup and the log after it). The database file gets its final name only when it is complete; after a
 * restart, the creation starts over.
 */
import { mkdirSync } from 'node:fs';
import type { Progress } from '../../api/tenant-types.ts';
import { readBackupFile } from '../../archive/backup/base-backup.ts';
import { type FirstState, restoreBase } from '../../archive/backup/restore-base.ts';
import { ArchiveReader, type ArchiveReaderOptions } from '../../archive/restore-reader.ts';
import { openForRestore, type RestorableArchive } from '../../archive/salvage.ts';
import { parseStoreLocation } from '../../archive/store/location.ts';
import { must } from '../../base/assert.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { bytesText } from '../../base/quantities.ts';
import { type Lsn, lsn, type RoleEpoch, roleEpoch, type Scn, scn, scnUnlimited } from '../../base/scalars.ts';
import type { BackupRecord } from '../../codec/backup.ts';
import { encodeCheckpointFile } from '../../codec/checkpoint-record.ts';
import type { LogStream } from '../../logstream/log-stream.ts';
import { sleep } from '../../platform/clock.ts';
import { isNoRoom } from '../../platform/disk.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import { decodeControlReply } from '../../role/protocol/control-ops.ts';
import { type Membership, membershipOf } from '../../role/group/membership.ts';
import type { EpochStart } from '../../role/row.ts';
import { StandbyArchiveSource } from '../../standby/archive-source.ts';
import { type CopiedCheckpoint, createStandby } from '../../standby/create-standby.ts';
import type { CopyProgress } from '../../standby/file-copy.ts';
import { copyResumeMs } from '../../standby/limits.ts';
import type { PeerConnection } from '../../standby/network/peer-connection.ts';
import { pullProblem, statusOf } from '../../standby/pull-problem.ts';
import { StandbyPuller } from '../../standby/puller.ts';
import type { PeerRoute } from '../../sys/peer-route.ts';
import type { StoredTenant } from '../../sys/sys-store.ts';
import type { TenantHost } from '../host.ts';
import { openHostStore } from '../sites/host-store.ts';
import { PeerLink } from '../leader/peer-link.ts';
import { openingsOf } from '../leader/archive-epochs.ts';
import { standbyPullMs } from '../limits.ts';
import { openUserLog } from '../storage/replica-log.ts';
import { mustHaveSpace, mustNotBeFull, noSpace } from './restore-space.ts';
import { editRestoredState, type PlanEdit } from './restored-state.ts';
import { type TenantPaths, tenantPaths } from '../storage/tenant-paths.ts';

/** Describes a new standby's files. Its log is open, and contains everything that its copy needs. */
export interface CreatedFiles {
  readonly incarnation: string;
  readonly pageBytes: number;
  readonly epoch: RoleEpoch;
  /** The epochs of the source's history, as far as it reported them. */
  readonly openings: readonly EpochStart[];
  readonly log: LogStream;
  /** For a standby of an archive, the archive's end. Its base backup may be much older. */
  readonly sourceEnd?: Lsn;
  /** The size of the pages and the log that were read from the source. */
  readonly transferredBytes: number;
  /** The group that the source reported. */
  readonly group?: Membership;
}

/** The progress reporting and cancellation of a copy. */
export interface CopyCourse {
  readonly progress: Progress;
  /** Cancels the copy. */
  readonly signal: AbortSignal;
  /** Fails at a damaged base backup instead of using an older one. */
  readonly strict?: boolean;
  /** For a restore whose copy clients will reach. */
  readonly planEdit?: PlanEdit | undefined;
}

const pullPollMs = 20;

type NewTenant = Pick<StoredTenant, 'id' | 'name'>;

/**
 * Copies from a running source. Given a `base` file of the same tenant, it copies only the differences.
 * Throws OBS_PEER_* or OBS_STANDBY_SNAPSHOT_BROKEN.
 */
export async function createFromNetwork(
  host: TenantHost,
  tenant: NewTenant,
  route: PeerRoute,
  { progress, signal }: CopyCourse,
  base?: { readonly path: string; readonly incarnation: string },
): Promise<CreatedFiles> {
  const paths = makeDirectories(host, tenant);
  const started = host.clock.now();
  const tell = (state: 'running' | 'done', detail: string): void =>
    progress({ step: 'copy the database', site: '', state, detail, ms: host.clock.now() - started });
  let incarnation = base?.incarnation ?? null;
  const link = (): PeerLink => new PeerLink({ host, localTenant: tenant.name, incarnation });
  let openings: readonly EpochStart[] = [];
  let log: LogStream | null = null;
  const connect = async (): Promise<PeerConnection> => {
    const connection = await link().connect(route, roleEpoch(0));
    try {
      const { peer } = connection;
      incarnation = peer.incarnation;
      if (peer.group !== undefined) mustFitGroup(tenant.name, peer.tenant, peer.group.name);
      const told = decodeControlReply(await connection.control('describe', {}));
      openings = told.kind === 'description' ? told.description.openings : [];
      return connection;
    } catch (error) {
      connection.close();
      throw error;
    }
  };
  const created = await createStandby({
    connect,
    resumeMs: base === undefined ? copyResumeMs.creation : copyResumeMs.rewind,
    sources: { network: link().source(route), archive: null },
    disk: host.disk,
    databasePath: paths.databaseFile,
    basePath: base?.path,
    writeCheckpoint: checkpoint => writeCheckpoint(host, paths, checkpoint),
    openLog: async (initial, source) => {
      log = await openUserLog(host, { ...tenant, incarnation: source.incarnation }, initial);
      return log;
    },
    pullTimeoutMs: standbyPullMs,
    signal,
    clock: host.clock,
    random: host.random,
    logger: host.logger.child({ tenant: tenant.name }),
    onProgress: copied => tell('running', progressText(copied)),
    onFatal: host.onFatal,
  }).catch(async (error: unknown) => {
    await log?.close();
    throw error;
  });
  tell('done', `${created.fileBytes} bytes`);
  const { source } = created;
  return {
    incarnation: source.incarnation,
    pageBytes: source.pageBytes,
    epoch: source.roleEpoch,
    openings,
    log: must<LogStream>(log, 'log of the new standby'),
    ...(source.group && {
      group: membershipOf(source.group, created.log.state().end.scn, host.clock.wall()),
    }),
    transferredBytes: created.transferredBytes,
  };
}

function progressText({ fileBytes, expectedBytes, interruption }: CopyProgress): string {
  const total = Math.max(1, fileBytes, expectedBytes ?? 0);
  const share =
    expectedBytes === null ? '' : `, ${Math.floor((100 * fileBytes) / total)} % of ${bytesText(total)}`;
  return `${fileBytes} bytes${share}${interruption ? `; waiting to resume: ${interruption.message}` : ''}`;
}

function mustFitGroup(name: string, tenant: string, group: string): void {
  if (name === tenant) return;
  const why = 'a member has the same name at every site';
  throw new ObError('OBS_GROUP_REFUSED', {
    what: `add ${name} to`,
    group,
    why,
    next: `name the standby ${tenant}`,
  });
}

/** How far a copy from an archive goes before it is opened. */
export type CopyBound =
  /** The copy follows the archive. Unless it `reachesEnd`, it first goes just far enough to be consistent. */
  | { readonly kind: 'whole'; readonly reachesEnd?: boolean }
  /** A restore goes to the archive's end, or to an SCN. */
  | { readonly kind: 'end' }
  | { readonly kind: 'scn'; readonly scn: Scn };

/**
 * Copies from an archive: a standby of the tenant that writes there (`whole`), or a tenant of its own. Throws
 * OBS_ARCHIVE_*. A bound by SCN picks a backup from which it can be reached.
 */
export async function createFromArchive(
  host: TenantHost,
  tenant: NewTenant,
  location: string,
  bound: CopyBound,
  course: CopyCourse,
  newIncarnation?: string,
): Promise<CreatedFiles> {
  const { clock, random, variables } = host;
  const until = bound.kind === 'scn' ? bound.scn : null;
  const reachesEnd = bound.kind === 'end' || (bound.kind === 'whole' && bound.reachesEnd === true);
  const wanted = parseStoreLocation(location, variables).tenant;
  const store = await openHostStore(host, location, 'read');
  let log: LogStream | null = null;
  try {
    const archive = { store, clock, identity: wanted === null ? {} : { name: wanted } };
    const { reader, head, salvage } = await (bound.kind === 'whole'
      ? openToFollow(archive)
      : openForRestore(archive, until));
    // A restored copy that is opened is a new tenant. Under the old identity it would fence the original.
    const incarnation = bound.kind === 'whole' ? head.tenant.incarnation : (newIncarnation ?? random.uuid());
    const warn = (detail: string): void =>
      course.progress({ step: 'warning', site: '', state: 'done', detail, ms: 0 });
    const origin = {
      store,
      incarnation: head.tenant.incarnation,
      until,
      endScn: head.end?.scn ?? scn(0),
      readableUntil: salvage?.loss === 'end' ? head.checkpointScn : null,
      gapScns: head.earlier.map(({ end }) => end.scn),
    };
    // This may need disk space for a while, so it comes before the copy.
    const edit = await course.planEdit?.(origin, { name: tenant.name, signal: course.signal, warn });
    const paths = makeDirectories(host, tenant);
    let first: FirstState = { lsn: lsn(0), pageBytes: null };
    const backup = await restoreBase({
      store,
      reader,
      head,
      until,
      restore: async (base, state) => {
        first = state;
        await host.disk.remove(`${paths.databaseFile}.part`);
        const logEnd = bound.kind === 'whole' && !reachesEnd ? first.lsn : reader.lsnBefore(until);
        await mustHaveSpace(host, tenant.name, base?.fileBytes ?? 0, logEnd - (base?.start.lsn ?? 0));
        if (base !== null) await restoreFile(host, store, { ...base, incarnation }, paths, course);
      },
      onDamaged: (backupId, error) => {
        if (course.strict === true) throw error;
        const { message } = error;
        host.logger.warn({ tenant: tenant.name, backupId, error: message }, 'skipping a damaged base backup');
        const detail = `${backupId}: ${message}; trying an older backup or the whole log`;
        course.progress({ step: 'skip a damaged base backup', site: '', state: 'done', detail, ms: 0 });
      },
    });
    for (const warning of [salvage?.text ?? [], (await reader.clockWarning(until)) ?? []].flat())
      warn(warning);
    const start = backup?.start ?? { lsn: lsn(0), scn: scn(0), checksum: 0 };
    const blockBytes = backup?.blockBytes ?? host.settings.blockBytes;
    log = await openUserLog(
      host,
      { ...tenant, incarnation },
      {
        position: start,
        checkpointLsn: backup?.minimum.lsn ?? start.lsn,
        proposalHistory: backup?.proposalHistory ?? [],
        blockBytes,
      },
    );
    const source = new StandbyArchiveSource({ reader, store, clock });
    // In an idle period that lasts to the end of the archive, no later entry shows that the bound is reached.
    const isIdleAtBound = until !== null && until > (head.end?.scn ?? 0);
    const end = head.end ?? start;
    await pullTo(
      host,
      tenant,
      log,
      source,
      {
        lsn: reachesEnd || isIdleAtBound ? end.lsn : first.lsn,
        until: isIdleAtBound ? end.scn : until,
      },
      course,
    );
    // A failover may have abandoned the backup's history since it was chosen.
    if (backup !== null) await reader.confirm(backup.minimum);
    const pageBytes = first.pageBytes ?? host.settings.pageBytes;
    if (edit) {
      const databasePages = (backup?.fileBytes ?? 0) / pageBytes;
      const copy = { log, position: start, databasePages, pageBytes, blockBytes };
      log = await editRestoredState(host, { ...tenant, incarnation }, copy, edit, course.signal);
    }
    return {
      incarnation,
      pageBytes,
      epoch: roleEpoch(Math.max(1, head.epoch)),
      openings: openingsOf(head),
      log,
      transferredBytes: (backup?.fileBytes ?? 0) + log.state().end.lsn - start.lsn,
      ...(bound.kind === 'whole' && head.end !== null ? { sourceEnd: head.end.lsn } : {}),
    };
  } catch (error) {
    await log?.close();
    const isFull = isNoRoom(error) || (isObError(error) && isNoRoom(error.cause));
    throw isFull ? noSpace(tenant.name, 'the file system has no free space') : error;
  } finally {
    await store.close();
  }
}

/** A standby goes on reading the chain itself, and waits for an object that is missing. */
async function openToFollow(archive: ArchiveReaderOptions): Promise<RestorableArchive> {
  const reader = new ArchiveReader(archive);
  return { reader, head: await reader.currentHead(null), salvage: null };
}

function makeDirectories(host: TenantHost, tenant: NewTenant): TenantPaths {
  const paths = tenantPaths(host.dataDirectory, tenant.id);
  mkdirSync(paths.database, { recursive: true, mode: 0o700 });
  return paths;
}

const writeCheckpoint = (
  host: TenantHost,
  paths: TenantPaths,
  checkpoint: CopiedCheckpoint,
): Promise<void> => {
  const { lsn: at, scn: time, checksum, databasePages, pageBytes, incarnation } = checkpoint;
  const record = { position: { lsn: at, scn: time, checksum }, databasePages, pageBytes, incarnation };
  return host.disk.replaceFile(`${paths.database}/checkpoint`, encodeCheckpointFile(record));
};

async function restoreFile(
  host: TenantHost,
  store: ObjectStore,
  backup: BackupRecord,
  paths: TenantPaths,
  { progress, signal }: CopyCourse,
): Promise<void> {
  const started = host.clock.now();
  const partPath = `${paths.databaseFile}.part`;
  await host.disk.remove(partPath);
  const file = await host.disk.open(partPath, { create: true });
  let bytesDone = 0;
  try {
    for await (const piece of readBackupFile(store, backup)) {
      signal.throwIfAborted();
      await file.write(piece.position, piece.bytes);
      bytesDone = piece.position + piece.bytes.length;
      progress({
        step: 'restore the base backup',
        site: '',
        state: 'running',
        detail: `${bytesDone} of ${backup.fileBytes} bytes`,
        ms: host.clock.now() - started,
      });
    }
    if (bytesDone !== backup.fileBytes) {
      throw new ObError('OBS_ARCHIVE_BACKUP_MISSING', { dest: store.name, backup: backup.backupId });
    }
    await file.sync();
  } finally {
    await file.close();
  }
  const { pageBytes, incarnation, start } = backup;
  await writeCheckpoint(host, paths, {
    ...start,
    databasePages: backup.fileBytes / pageBytes,
    pageBytes,
    incarnation,
  });
  await host.disk.rename(partPath, paths.databaseFile);
  progress({
    step: 'restore the base backup',
    site: '',
    state: 'done',
    detail: backup.backupId,
    ms: host.clock.now() - started,
  });
}

/**
 * Pulls log until the copy is consistent and has reached any bound. The caller still owns the source. Throws
 * the archive's errors, and OBS_STANDBY_NOT_CAUGHT_UP if no log arrives for a long time.
 */
async function pullTo(
  host: TenantHost,
  tenant: NewTenant,
  log: LogStream,
  source: StandbyArchiveSource,
  target: { readonly lsn: Lsn; readonly until: Scn | null },
  { progress, signal }: CopyCourse,
): Promise<void> {
  const { clock } = host;
  const started = clock.now();
  const tell = (state: 'running' | 'done'): void => {
    const detail = `to LSN ${log.state().end.lsn}`;
    progress({ step: 'read the log', site: '', state, detail, ms: clock.now() - started });
  };
  /** The errors of the latest reads that found no continuing log. */
  let breaks: readonly ObError[] = [];
  const puller = new StandbyPuller({
    log,
    apply: null,
    sources: {
      network: null,
      archive: {
        name: source.name,
        read: async (from, bytesMax) => {
          try {
            const found = await source.read(from, bytesMax);
            breaks = [];
            return found;
          } catch (error) {
            breaks = isObError(error) && endsLog(error) ? [...breaks.slice(-1), error] : [];
            throw error;
          }
        },
        close: () => Promise.resolve(),
      },
    },
    recoveryUntil: target.until ?? scnUnlimited,
    knownEpoch: roleEpoch(0),
    sourceEnd: null,
    bandwidthBytesPerSecond: 0,
    clock,
    random: host.random,
    logger: host.logger.child({ tenant: tenant.name }),
    onSourceEnd: () => {},
    onEpoch: () => {},
    onFatal: host.onFatal,
  });
  const end = (): void => void puller.close();
  signal.addEventListener('abort', end);
  try {
    signal.throwIfAborted();
    puller.start();
    let arrived = puller.status().received.lsn;
    let giveUpAt = clock.now() + standbyPullMs;
    for (;;) {
      signal.throwIfAborted();
      const { status, comment, received, sync } = puller.status();
      const isAtBound = target.until === null || status === 'RESTORE SUSPEND';
      // What has arrived up to the bound must be durable too: closing the puller forgets it.
      const neededLsn = target.until === null ? target.lsn : Math.max(target.lsn, received.lsn);
      if (isAtBound && sync.lsn >= neededLsn) break;
      // Nothing is applied yet, so no log can be recycled to make room.
      if (status === 'STANDBY LOG DISK IS FULL') throw noSpace(tenant.name, `${comment} (log.diskBytesMax)`);
      // One failed read may be followed by a good one, and a failure after the target does not matter.
      const [, again] = breaks;
      if (again !== undefined && (!isAtBound || received.lsn < target.lsn)) throw again;
      if (received.lsn > arrived) {
        arrived = received.lsn;
        giveUpAt = clock.now() + standbyPullMs;
        tell('running');
      } else if (clock.now() > giveUpAt) {
        throw new ObError('OBS_STANDBY_NOT_CAUGHT_UP', {
          lsn: target.lsn,
          flushed: sync.lsn,
          applied: 0,
          status: comment === '' ? status : `${status}: ${comment}`,
        });
      }
      await mustNotBeFull(host, tenant.name);
      await sleep(clock, pullPollMs);
    }
  } finally {
    signal.removeEventListener('abort', end);
    await puller.close();
  }
  tell('done');
}

/** True if the archive responds, but has no log that continues from the position. */
function endsLog(error: ObError): boolean {
  const status = statusOf(pullProblem(error));
  return status === 'SOURCE HAS A GAP' || status === 'STANDBY LOG NOT MATCH';
}
