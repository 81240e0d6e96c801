/**
 * A standby's sync status: the states of OceanBase's V$OB_LS_LOG_RESTORE_STATUS, and lag in three stages.
 *
 * Lag is measured against the last log end that the source reported: `transport` is log not yet received, `flush` is log not
 * yet durable, and `apply` is log not yet visible to readers. Each includes the previous stages. Bytes are as of
 * `datumTime`. Seconds keep growing while the source is unreachable, because it may still be committing. Must never report
 * zero for an unknown lag.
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

/** Both null where nothing is known of the source. */
interface LagPair {
  readonly bytes: number | null;
  readonly seconds: number | null;
}

/** `datumTime` is when the source was last heard, on this site's wall clock; null before the first time. */
export interface StandbyLag {
  readonly transport: LagPair;
  readonly flush: LagPair;
  readonly apply: LagPair;
  readonly datumTime: WallMicros | null;
}

/** The last end a source told with its closed SCN, and when this site heard it (its own wall clock). Kept for the loss certificate. */
export interface SourceEnd {
  readonly lsn: Lsn;
  readonly scn: Scn;
  readonly wall: WallMicros;
  readonly epoch: RoleEpoch;
}

/**
 * The source's end after it has told `end` at `wall`. A source that is a standby still responds when it has long lost the
 * primary, which was last heard `staleMicros` ago. What was known of the primary's end in this epoch stays known.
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
  // The same statement again corrects one that was delayed on its way. A longer delay would have ended the connection.
  const delayMs = lsn === known.lsn && scn === known.scn ? (known.wall - heard) / 1_000 : 0;
  const wasDelayed = delayMs > heartbeatJitterMs && delayMs <= peerSilenceMs;
  const time = wallMicros(wasDelayed ? heard : Math.max(heard, Math.min(known.wall, wall)));
  return { lsn, scn: lsn === known.lsn ? laterScn(scn, known.scn) : scn, wall: time, epoch };
}

/**
 * The source's end after an archive has shown `end` at `wall`. An archive may have less than is known, and responds when the
 * primary is long dead: the primary was heard at the SCN of that end. Its clock may be ahead of this one, so only an end
 * that was not known before moves that time.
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

/** Each with its closed SCN, so that the first commit after a quiet period does not make that period look like lag. */
export interface StagePositions {
  readonly received: Pick<LogPosition, 'lsn' | 'scn'>;
  readonly flushed: Pick<LogPosition, 'lsn' | 'scn'>;
  readonly applied: Pick<LogPosition, 'lsn' | 'scn'>;
}

const unknown: LagPair = { bytes: null, seconds: null };
export const unknownLag: StandbyLag = { transport: unknown, flush: unknown, apply: unknown, datumTime: null };

/**
 * Log beyond what was told last came from a primary as well: from this site, while it was one. Other log has the time of the
 * primary's clock, which may be ahead of this one: it does not tell when the primary was heard.
 */
function primaryHeard(source: SourceEnd, flushed: StagePositions['flushed'], now: WallMicros): WallMicros {
  if (flushed.lsn <= source.lsn) return source.wall;
  return wallMicros(Math.max(source.wall, Math.min(flushed.scn, now)));
}

/**
 * For how long the primary may have gone on beyond the end of this log, as a standby tells its own standbys. Of a source that
 * was never heard the log is the only word.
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

/** Lag of each stage behind the source, at this moment of the wall clock. */
export function lagBehind(source: SourceEnd | null, stages: StagePositions, now: WallMicros): StandbyLag {
  if (source === null) return unknownLag;
  const heard = primaryHeard(source, stages.flushed, now);
  const silentMicros = now - heard > sourceSilenceMicros ? now - heard : 0;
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
