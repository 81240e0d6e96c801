/**
 * A standby's sync status: the states of OceanBase's V$OB_LS_LOG_RESTORE_STATUS, and lag in three stages.
 *
 * Lag is measured against the last log end that the source reported: `transport` is log not yet received,
 * `flush` is log not yet durable, and `apply` is log not yet visible to readers. Each includes the previous
 * stages. Bytes are as of `datumTime`. Seconds keep growing while the source is unreachable, because it may
 * still be committing. Must never report zero for an unknown lag.
 */
import type { LogPosition } from '../base/log-access.ts';
import { type Lsn, type RoleEpoch, type Scn, type WallMicros, wallMicros } from '../base/scalars.ts';
import { type ClosedEnd, laterScn } from './closed-scn.ts';
import { heartbeatJitterMs, peerSilenceMs, sourceSilenceMicros } from './limits.ts';

export type SyncStatus =
  | 'NORMAL'
  | 'SOURCE HAS A GAP'
  | 'STANDBY LOG NOT MATCH'
  | 'CHECK USER OR PASSWORD'
  | 'CHECK NETWORK'
  | 'FETCH LOG TIMEOUT'
  | 'RESTORE SUSPEND'
  | 'STANDBY NEED UPGRADE'
  | 'PRIMARY TENANT DROPPED'
  | 'WAIT LOG STREAM CREATED'
  | 'STANDBY LOG DISK IS FULL'
  | 'STANDBY IN THROTTLING'
  | 'NOT AVAILABLE';

/** Both values are null if nothing is known about the source. */
interface LagPair {
  readonly bytes: number | null;
  readonly seconds: number | null;
}

/** `datumTime` is the last contact with the source, on this site's wall clock, or null before the first. */
export interface StandbyLag {
  readonly transport: LagPair;
  readonly flush: LagPair;
  readonly apply: LagPair;
  readonly datumTime: WallMicros | null;
}

/** The latest sign of the primary in its archive: log, or the renewal of a watermark. */
export interface ArchiveSign {
  readonly scn: Scn;
  /** The interval of the watermark that renews it, or 0. */
  readonly renewMs: number;
  /** The time of the last response from the archive. A later sign may be there unread. */
  readonly asOf: WallMicros;
  /** The archive ends with the seal of a switchover. */
  readonly isSealed?: boolean;
}

/** The source's last reported end, with its closed SCN and local arrival time, for the loss certificate. */
export interface SourceEnd {
  readonly lsn: Lsn;
  readonly scn: Scn;
  readonly wall: WallMicros;
  readonly epoch: RoleEpoch;
}

/**
 * Returns the source's end after it reported one at `wall`. A relaying standby still responds long after it
 * lost the primary, with which its last contact was `staleMicros` ago. A later end already known in this
 * epoch is kept.
 */
export function sourceEndTold(
  known: SourceEnd | null,
  { lsn, scn }: ClosedEnd,
  { staleMicros, wall }: { readonly staleMicros: number; readonly wall: WallMicros },
  epoch: RoleEpoch,
): SourceEnd {
  const heard = Math.max(0, wall - staleMicros);
  if (staleMicros === 0 || known === null || known.epoch < epoch)
    return { lsn, scn, wall: wallMicros(heard), epoch };
  if (lsn < known.lsn) return known;
  // A repeated report corrects the time of a delayed one. A longer delay would have closed the connection.
  const delayMs = lsn === known.lsn && scn === known.scn ? (known.wall - heard) / 1_000 : 0;
  const wasDelayed = delayMs > heartbeatJitterMs && delayMs <= peerSilenceMs;
  const time = wallMicros(wasDelayed ? heard : Math.max(heard, Math.min(known.wall, wall)));
  return { lsn, scn: lsn === known.lsn ? laterScn(scn, known.scn) : scn, wall: time, epoch };
}

/**
 * Returns the source's end after an archive showed one at `wall`. An archive may lag, and still responds when
 * the primary is long dead, so the last contact is the SCN of that end. The primary's clock may be ahead of
 * this one, so only a new end advances that time.
 */
export function sourceEndArchived(
  known: SourceEnd | null,
  { lsn, scn }: ClosedEnd,
  wall: WallMicros,
  epoch: RoleEpoch,
): SourceEnd {
  if (known !== null && (lsn < known.lsn || (lsn === known.lsn && scn <= known.scn))) return known;
  return { lsn, scn, wall: wallMicros(Math.max(known?.wall ?? 0, Math.min(scn, wall))), epoch };
}

/** Each position has its closed SCN, so that a quiet period does not look like lag at the next commit. */
export interface StagePositions {
  readonly received: Pick<LogPosition, 'lsn' | 'scn'>;
  readonly flushed: Pick<LogPosition, 'lsn' | 'scn'>;
  readonly applied: Pick<LogPosition, 'lsn' | 'scn'>;
}

const unknown: LagPair = { bytes: null, seconds: null };
export const unknownLag: StandbyLag = { transport: unknown, flush: unknown, apply: unknown, datumTime: null };

/**
 * Log beyond the last reported end counts as contact: this site wrote it while it was primary. Other log does
 * not, because it carries the time of the primary's clock, which may be ahead of this one.
 */
function primaryHeard(source: SourceEnd, flushed: StagePositions['flushed'], now: WallMicros): WallMicros {
  if (flushed.lsn <= source.lsn) return source.wall;
  return wallMicros(Math.max(source.wall, Math.min(flushed.scn, now)));
}

/**
 * Returns how long the primary may have continued beyond this log's end, which a standby reports downstream.
 * Without any contact with the source, the log's own SCN is used.
 */
export function staleSince(
  source: SourceEnd | null,
  flushed: StagePositions['flushed'],
  now: WallMicros,
): number {
  if (source === null) return Math.max(0, now - flushed.scn);
  const behindMicros = flushed.lsn >= source.lsn ? 0 : Math.max(0, source.scn - flushed.scn);
  return behindMicros + Math.max(0, now - primaryHeard(source, flushed, now));
}

/**
 * Lag of each stage behind the source, at this moment of the wall clock. A subscription delivers a commit at
 * once, so the pause between its heartbeats is no lag. An archive may lack any commit since its last news.
 */
export function lagBehind(
  source: SourceEnd | null,
  stages: StagePositions,
  now: WallMicros,
  readsArchive = false,
): StandbyLag {
  if (source === null) return unknownLag;
  const heard = primaryHeard(source, stages.flushed, now);
  const silentMicros = now - heard > (readsArchive ? 0 : sourceSilenceMicros) ? now - heard : 0;
  const pair = (stage: Pick<LogPosition, 'lsn' | 'scn'>): LagPair => {
    const behindMicros = stage.lsn >= source.lsn ? 0 : Math.max(0, source.scn - stage.scn);
    return {
      bytes: Math.max(0, source.lsn - stage.lsn),
      seconds: (behindMicros + silentMicros) / 1e6,
    };
  };
  return {
    transport: pair(stages.received),
    flush: pair(stages.flushed),
    apply: pair(stages.applied),
    datumTime: heard,
  };
}
