/**
 * Creates the files of a new standby: takes a hot copy of the source's database file, starts an empty log at
 * the copy's start position, and pulls log until the copy can be made consistent. The engine then opens as it
 * does after a crash.
 *
 * The file gets its final name only when complete. The source retains the required log until the first pull.
 */
import { constants, copyFile } from 'node:fs/promises';
import type { LogPosition, LogRawWriter, LogReader, LogTailReader, ProposalEra } from '../base/log-access.ts';
import { type Lsn, roleEpoch, scnUnlimited } from '../base/scalars.ts';
import type { PeerDescription } from '../codec/peer-message.ts';
import type { Disk } from '../platform/disk.ts';
import type { Random } from '../platform/random.ts';
import { type CopiedFile, copyDatabase, type FileCopyOptions } from './file-copy.ts';
import { type PullSources, StandbyPuller } from './puller.ts';

/** The checkpoint that goes with the copied file: the copy holds everything before `lsn`. */
export interface CopiedCheckpoint extends LogPosition {
  readonly databasePages: number;
  readonly pageBytes: number;
  readonly incarnation: string;
}

/** Where an empty log begins. */
export interface InitialLog {
  readonly position: LogPosition;
  /** The copied file holds changes up to this LSN. The log accepts no local entries before reaching it. */
  readonly checkpointLsn: Lsn;
  /** The source's eras. Without them a later primary could reuse a proposal id. */
  readonly proposalHistory: readonly ProposalEra[];
  readonly blockBytes: number;
}

type StandbyLog = LogRawWriter & LogReader & LogTailReader;

export interface CreateStandbyOptions extends FileCopyOptions {
  readonly sources: PullSources;
  readonly disk: Disk;
  /** The path of the SQLite file to create. Its directory must exist. */
  readonly databasePath: string;
  /** A similar database file. Only the pages that differ from it are fetched. */
  readonly basePath?: string | undefined;
  /** Makes the record durable beside the database file. */
  readonly writeCheckpoint: (checkpoint: CopiedCheckpoint) => Promise<void>;
  /** Creates the log stream in RAW_WRITE mode. The caller owns it. */
  readonly openLog: (initial: InitialLog, source: PeerDescription) => Promise<StandbyLog>;
  /** The time limit for pulling the log up to the copy's end. */
  readonly pullTimeoutMs: number;
  readonly random: Random;
  readonly onFatal: (error: unknown) => void;
}

export interface CreatedStandby {
  readonly source: PeerDescription;
  readonly log: StandbyLog;
  readonly start: LogPosition;
  /** `log` reaches this LSN. The engine must replay that far before it serves reads. */
  readonly minimumLsn: Lsn;
  readonly fileBytes: number;
  /** The total size of the page hashes sent, and of the pages and log received. */
  readonly transferredBytes: number;
}

/** Throws what the connection, the disk or the log throw, and OBS_STANDBY_SNAPSHOT_BROKEN. */
export async function createStandby(options: CreateStandbyOptions): Promise<CreatedStandby> {
  const { disk, databasePath, basePath } = options;
  const partPath = `${databasePath}.part`;
  await disk.remove(partPath);
  if (basePath !== undefined) await copyFile(basePath, partPath, constants.COPYFILE_FICLONE);
  const file = await disk.open(partPath, { create: true });
  let copied: CopiedFile;
  try {
    copied = await copyDatabase(file, options);
  } finally {
    await file.close();
  }
  const { source, download } = copied;
  const { minimumLsn, fileBytes } = download.finish();
  await options.writeCheckpoint({
    ...download.start,
    databasePages: fileBytes / download.pageBytes,
    pageBytes: download.pageBytes,
    incarnation: source.incarnation,
  });
  await disk.rename(partPath, databasePath);
  const log = await options.openLog(
    {
      position: download.start,
      checkpointLsn: minimumLsn,
      proposalHistory: download.proposalHistory,
      blockBytes: source.blockBytes,
    },
    source,
  );
  // A copy is compared with the base file it replaces, so it must not be older than the source at login.
  const sourceEnd = basePath === undefined ? minimumLsn : (source.log?.end.lsn ?? minimumLsn);
  await pullUpTo(sourceEnd > minimumLsn ? sourceEnd : minimumLsn, log, options);
  const transferredBytes = copied.transferredBytes + log.state().end.lsn - download.start.lsn;
  return { source, log, start: download.start, minimumLsn, fileBytes, transferredBytes };
}

async function pullUpTo(lsn: Lsn, log: StandbyLog, options: CreateStandbyOptions): Promise<void> {
  const puller = new StandbyPuller({
    log,
    apply: null,
    // The sources stay the caller's: closing this puller must not close them.
    sources: {
      network: options.sources.network,
      archive:
        options.sources.archive === null
          ? null
          : { ...borrowed(options.sources.archive), close: () => Promise.resolve() },
    },
    recoveryUntil: scnUnlimited,
    knownEpoch: roleEpoch(0),
    sourceEnd: null,
    bandwidthBytesPerSecond: 0,
    clock: options.clock,
    random: options.random,
    logger: options.logger,
    onSourceEnd: () => {},
    onEpoch: () => {},
    onFatal: options.onFatal,
  });
  const { signal } = options;
  const end = (): void => void puller.close();
  signal.addEventListener('abort', end);
  try {
    signal.throwIfAborted();
    puller.start();
    await puller.caughtUpTo(lsn, options.pullTimeoutMs);
  } finally {
    signal.removeEventListener('abort', end);
    await puller.close();
  }
}

type Archive = Exclude<PullSources['archive'], null>;
const borrowed = (archive: Archive): Pick<Archive, 'name' | 'read'> => ({
  name: archive.name,
  read: (from, bytesMax) => archive.read(from, bytesMax),
});
