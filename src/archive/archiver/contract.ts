/** What the owner of an archiver gives it and gets from it: its options, its status and its refusals. */
import { unreachable } from '../../base/assert.ts';
import { ObError } from '../../base/errors.ts';
import type { LogPosition, ReplicatedLog } from '../../base/log-access.ts';
import type { Lsn, RoleEpoch, Scn } from '../../base/scalars.ts';
import type { RoundRecord, SealRecord } from '../../codec/manifest.ts';
import type { Logger } from '../../platform/logger.ts';
import type { ArchiveAccess } from '../archive-format.ts';
import type { RecentHead } from '../chain/recent-head.ts';
import type { WatermarkWriter } from '../watermark/writer.ts';
import type { ArchiveFault, ArchiverView, Outcome, RoundState } from './language.ts';
import type { LongLagTerms } from './long-lag.ts';
import type { OpenedEpoch } from './missed-epochs.ts';
import type { ChunkBudget } from './chunk-budget.ts';

export interface ArchiverOptions extends ArchiveAccess {
  readonly log: ReplicatedLog;
  readonly epoch: RoleEpoch;
  /** The role change that created this epoch. The archiver claims with it if the role manager could not. */
  readonly operationId: string;
  /** Where this epoch began writing, if an older one may have archived past that (failover), or null. */
  readonly openedAt: LogPosition | null;
  /** The epochs of the log, oldest first. By default none is known. */
  readonly openings?: readonly OpenedEpoch[];
  readonly binding: 'Optional' | 'Mandatory';
  readonly pieceSwitchIntervalMs: number;
  readonly lagTargetMs: number;
  readonly longLag?: LongLagTerms;
  /** The size up to which a segment is stored inside its manifest, which halves the writes. */
  readonly inlineBytesMax?: number;
  /** Starts a new round even if an open one could continue (ALTER SYSTEM ARCHIVELOG). */
  readonly newRound?: boolean;
  readonly idleMs?: number;
  readonly isOverloaded?: () => boolean;
  /** The amount of log retained for a lagging Optional archive. It may change while the archiver runs. */
  readonly optionalHoldBytes?: number;
  /** Confirms that the archive is current while the log is idle. Without it the archiver never goes quiet. */
  readonly watermark?: WatermarkWriter;
  /** Shared with the role manager's readers of the chain. */
  readonly recent?: RecentHead;
  /** The budget shared with other tenants' archivers. By default the archiver has its own. */
  readonly budget?: ChunkBudget;
  readonly logger: Logger;
  /** Called when a higher epoch owns the archive, which means that this site is no longer the primary. */
  readonly onFenced: (error: ObError) => void;
  /** What `onForked` reported to an earlier archiver. The log that showed the fork may be recycled by now. */
  readonly forkedAt?: LogPosition | undefined;
  /** Called at each inspection that finds an end of the archive which the log does not pass through. */
  readonly onForked?: (end: LogPosition) => void;
  /** The tenant has been archived here before, so an empty chain is a loss. */
  readonly expectsChain?: boolean;
  /** Called when the archive has lost objects or is an older copy, so that it may lack others too. */
  readonly onLoss?: () => void;
  /** Called when an invariant is violated. The process must exit. */
  readonly onFatal: (error: Error) => void;
}

export interface ArchiverStatus {
  readonly dest: string;
  readonly state: RoundState;
  readonly comment: string;
  readonly fault: ArchiveFault | null;
  readonly backupTime: ArchiverView['backupTime'];
  readonly restorableFromScn: ArchiverView['restorableFromScn'];
  readonly purgeableFromScn?: ArchiverView['purgeableFromScn'];
  readonly epoch: RoleEpoch;
  readonly round: RoundRecord | null;
  /** All log below this LSN is archived. */
  readonly archivedLsn: Lsn;
  /** The archive can be restored up to this SCN, which advances while the tenant is idle. */
  readonly checkpointScn: Scn;
  readonly lagBytes: number;
  /** The lag target currently in effect. */
  readonly lagTargetMs: number;
  readonly holdsLogBack: boolean;
  /** The rate of writes and listings. Null if the store does not bill them. */
  readonly requestsPerMinute: number | null;
  readonly manifestNumber: number;
  readonly sealed: SealRecord | null;
}

export function refusalOf(dest: string, outcome: Exclude<Outcome, { kind: 'ok' }>): ObError {
  switch (outcome.kind) {
    case 'fenced':
      return new ObError('OBS_ARCHIVE_FENCED', { dest, epoch: outcome.epoch });
    case 'sealed':
      return new ObError('OBS_ARCHIVE_SEALED', {
        dest,
        lsn: outcome.by.lsn,
        switchoverId: outcome.by.switchoverId,
      });
    case 'diverged':
      return new ObError('OBS_ARCHIVE_DIVERGED', { dest, lsn: outcome.lsn });
    case 'stopped':
      return new ObError('OBS_ARCHIVE_STOPPED', { dest, state: outcome.state });
    default:
      return unreachable(outcome);
  }
}
