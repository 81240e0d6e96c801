/**
 * The types shared by the archiver's core and its driver: inputs (`ArchiverInput`), effects
 * (`ArchiverEffect`) and the externally visible status.
 */
import type { ErrorCode } from '../../base/catalogue.ts';
import type { ErrorKind } from '../../base/error-kind.ts';
import type { LogPosition } from '../../base/log-access.ts';
import type { Lsn, MonoMs, RoleEpoch, Scn, WallMicros } from '../../base/scalars.ts';
import type { ManifestRecord, RoundRecord, SealRecord, SegmentRecord } from '../../codec/manifest.ts';
import type { ChainHead, PieceRule } from '../chain/chain-core.ts';
import type { Merge } from './compaction-core.ts';
import type { BackupFacts, Inspection, InspectionScope } from './integrity-core.ts';
import type { OpenedEpoch } from './missed-epochs.ts';

/** Pieces of a round that may not have begun: then they are counted from the first SCN read. */
export type PieceCut = Omit<PieceRule, 'startScn'> & { readonly startScn: Scn | null };

export type RoundState =
  'PREPARE' | 'BEGINNING' | 'DOING' | 'INTERRUPTED' | 'SUSPENDING' | 'SUSPEND' | 'STOPPING' | 'STOP';

export type ArchiveFault =
  /** The archive holds log that the local log does not have. */
  | 'diverged'
  /** The manifest chain cannot be read or continued. */
  | 'corrupt'
  /** The store fails or does not respond. */
  | 'unavailable'
  /** Log is archived, but a restore needs a new base backup. */
  | 'needs-backup';

export interface ArchiverSettings {
  readonly epoch: RoleEpoch;
  readonly siteId: string;
  readonly operationId: string;
  /** Where this epoch began writing. Log that an older epoch archived above it is not in this history. */
  readonly openedAt: LogPosition | null;
  /** The epochs of the log. The archive may lack the latest ones, and hold different log in their place. */
  readonly openings: readonly OpenedEpoch[];
  /** Starts a new round even if an open one could continue. */
  readonly newRound: boolean;
  readonly binding: 'Optional' | 'Mandatory';
  readonly pieceSwitchMicros: number;
  readonly lagTargetMs: number;
  /** The value may change at any step. */
  readonly isOverloaded?: boolean;
  /** The longer lag, while it is in force. It may change at any step. */
  readonly longLagMs?: number | null;
  /** Log that contains only keep-alives may wait this long. */
  readonly idleMs: number;
  /** The archiver goes quiet once the log has been idle for this long. By default it never does. */
  readonly quietMs?: number;
  /** How much log to keep for a slow archive whose binding is Optional. */
  readonly optionalHoldBytes: number;
}

export interface ArchiverTime {
  readonly mono: MonoMs;
  readonly wall: WallMicros;
}

/** Committed groups in the driver's hands, of one piece. */
export interface ReadChunk {
  readonly chunkId: number;
  readonly start: LogPosition;
  readonly end: LogPosition;
  readonly firstScn: Scn;
  readonly pieceId: number;
  /** Whether the log contains more than keep-alives. */
  readonly substantial: boolean;
}

export interface ActivityFailure {
  readonly kind: ErrorKind;
  readonly code?: ErrorCode;
  readonly message: string;
}

export type ActivityResult =
  | { readonly kind: 'chainLoaded'; readonly head: ChainHead }
  | { readonly kind: 'chunkRead'; readonly chunk: ReadChunk }
  | { readonly kind: 'chunkEmpty' }
  | { readonly kind: 'chunkRecycled'; readonly begin: Lsn }
  | { readonly kind: 'segmentStored'; readonly chunkId: number; readonly record: SegmentRecord }
  | { readonly kind: 'manifestWritten'; readonly head: ChainHead }
  /** The chain does not end with the head that the effect named. */
  | { readonly kind: 'manifestLost' }
  | { readonly kind: 'segmentsMerged'; readonly by: SegmentRecord }
  | { readonly kind: 'inspected'; readonly found: Inspection }
  /** `by` is null if the log is gone. */
  | { readonly kind: 'rebuilt'; readonly by: SegmentRecord | null }
  | { readonly kind: 'objectsDeleted' }
  | { readonly kind: 'wentQuiet' }
  /** All obsolete manifests below `next` have been deleted. */
  | { readonly kind: 'manifestsDeleted'; readonly next: number }
  | { readonly kind: 'failed'; readonly failure: ActivityFailure };

export type Waiter =
  | { readonly kind: 'flush'; readonly token: number; readonly to: Lsn; readonly precedesSeal?: true }
  | { readonly kind: 'seal'; readonly token: number; readonly record: SealRecord };

export type ArchiverInput =
  | { readonly kind: 'begin'; readonly committed: LogPosition }
  | { readonly kind: 'committed'; readonly end: LogPosition }
  | { readonly kind: 'wake' }
  /** Requests an inspection of the whole archive before the next flush is acknowledged. */
  | { readonly kind: 'inspect' }
  /** The watermark does not cover this log, or no longer does. */
  | { readonly kind: 'quietEnded' }
  | { readonly kind: 'suspend' }
  | { readonly kind: 'resume' }
  | { readonly kind: 'stop'; readonly token: number }
  | Waiter
  | { readonly kind: 'forget'; readonly token: number }
  | { readonly kind: 'done'; readonly generation: number; readonly result: ActivityResult };

export type Outcome =
  | { readonly kind: 'ok' }
  | { readonly kind: 'fenced'; readonly epoch: RoleEpoch }
  | { readonly kind: 'sealed'; readonly by: SealRecord }
  | { readonly kind: 'diverged'; readonly lsn: Lsn }
  | { readonly kind: 'stopped'; readonly state: RoundState };

export type ArchiverEffect =
  /** The results of effects from an older generation are dropped. */
  | { readonly kind: 'loadChain'; readonly generation: number; readonly known: ChainHead | null }
  | {
      readonly kind: 'readChunk';
      readonly generation: number;
      readonly from: Lsn;
      /** The position that the log must have at `from`. Null if a gap is skipped. */
      readonly continues: LogPosition | null;
      readonly bytesMax: number;
      /**
       * How the chunk is split into pieces. Without `startScn`, the chunk starts a round at its first SCN.
       */
      readonly pieces: PieceCut;
    }
  | {
      readonly kind: 'storeChunk';
      readonly generation: number;
      readonly chunk: ReadChunk;
      readonly roundId: number;
      readonly epoch: RoleEpoch;
      /** The manifest that stores the chunk inline if the chunk is small. */
      readonly inManifest: number | null;
    }
  | {
      readonly kind: 'writeManifest';
      readonly generation: number;
      readonly head: ChainHead;
      readonly records: readonly ManifestRecord[];
    }
  | { readonly kind: 'merge'; readonly generation: number; readonly merge: Merge; readonly epoch: RoleEpoch }
  | {
      readonly kind: 'inspect';
      readonly generation: number;
      readonly head: ChainHead;
      readonly scope: InspectionScope;
      readonly from: Lsn;
    }
  /** Rewrites the log of these adjacent segments as one segment. */
  | { readonly kind: 'rebuild'; readonly generation: number; readonly segments: readonly SegmentRecord[] }
  /** The store has lost manifests, so all log must be retained again until the next `holdFrom`. */
  | { readonly kind: 'putBack'; readonly from: number; readonly to: number }
  | { readonly kind: 'deleteObjects'; readonly generation: number; readonly keys: readonly string[] }
  | {
      readonly kind: 'deleteManifests';
      readonly generation: number;
      readonly range: ManifestRange;
      readonly head: ChainHead;
    }
  /** Joins the watermark, stores a marker, and checks that the chain still ends with `head`. */
  | { readonly kind: 'goQuiet'; readonly generation: number; readonly head: ChainHead }
  | { readonly kind: 'endQuiet' }
  /** The chunks that the driver holds are no longer needed. */
  | { readonly kind: 'forgetChunks' }
  /** The log from this LSN on must be retained. */
  | { readonly kind: 'holdFrom'; readonly lsn: Lsn }
  | { readonly kind: 'wakeAt'; readonly at: MonoMs | null }
  | { readonly kind: 'reply'; readonly token: number; readonly outcome: Outcome }
  | { readonly kind: 'stateChanged'; readonly state: RoundState; readonly comment: string }
  | { readonly kind: 'fenced'; readonly epoch: RoleEpoch; readonly siteId: string };

export interface ArchiverView extends BackupFacts {
  readonly state: RoundState;
  readonly comment: string;
  readonly fault: ArchiveFault | null;
  readonly head: ChainHead | null;
  readonly round: RoundRecord | null;
  readonly committed: LogPosition | null;
  readonly fenced: boolean;
  readonly sealed: SealRecord | null;
}

/** `from` is null until the store has been checked for remaining manifests. */
export interface ManifestRange {
  readonly from: number | null;
  readonly below: number;
}
