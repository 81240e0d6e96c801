/** The visible state of an archiver's round: one of OceanBase's states, and the reason for it. Pure. */
import { unreachable } from '../../base/assert.ts';
import type { Lsn, MonoMs, RoleEpoch } from '../../base/scalars.ts';
import type { ArchiveState } from '../../codec/manifest.ts';
import type { ActivityFailure, ArchiveFault, RoundState } from './language.ts';
import { gapComment } from './batch-core.ts';
import { headEpochOf, openRoundOf, ownerOf } from '../chain/chain-core.ts';
import type { Integrity } from './integrity-core.ts';
import { archiverInterruptedMs, archiverStalledMs } from '../limits.ts';

export type Mode =
  | { readonly kind: 'new' }
  | { readonly kind: 'running' }
  | { readonly kind: 'suspended' }
  | { readonly kind: 'stopping'; readonly token: number; readonly until: MonoMs }
  | { readonly kind: 'stopped' }
  | { readonly kind: 'fenced'; readonly epoch: RoleEpoch };

export interface Failing {
  readonly since: MonoMs;
  readonly attempts: number;
  readonly retryAt: MonoMs;
  readonly lasting: boolean;
  /** Whether the chain was read before the failure. */
  readonly canRead: boolean;
  /** The failed activity, if it writes no manifest. Its next success clears the failure. */
  readonly during: 'inspect' | 'rebuild' | 'quiet' | null;
  readonly kind: ActivityFailure['kind'];
  readonly message: string;
}

export interface RoundSituation {
  readonly mode: Mode;
  /** When the running activity began or last had a result; null if none runs. */
  readonly busySince: MonoMs | null;
  readonly integrity: Integrity;
  readonly failing: Failing | null;
  /** Describes damage to log that was archived earlier; empty if none is known. */
  readonly damage: string;
  readonly gapTo: Lsn | null;
  readonly archive: ArchiveState | null;
  readonly epoch: RoleEpoch;
  readonly now: MonoMs;
}

export interface ShownRound {
  readonly state: RoundState;
  readonly comment: string;
  readonly fault?: ArchiveFault;
}

export function describeRound(situation: RoundSituation): ShownRound {
  const { mode, failing } = situation;
  const comment = failing?.message ?? situation.damage;
  switch (mode.kind) {
    case 'new':
      return { state: 'PREPARE', comment };
    case 'suspended':
      return { state: situation.busySince !== null ? 'SUSPENDING' : 'SUSPEND', comment };
    case 'stopping':
      return { state: 'STOPPING', comment };
    case 'stopped':
      return { state: 'STOP', comment };
    case 'fenced':
      return { state: 'INTERRUPTED', comment: `the archive belongs to role epoch ${mode.epoch}` };
    case 'running':
      return describeRunning(situation, comment);
    default:
      return unreachable(mode);
  }
}

function describeRunning(situation: RoundSituation, comment: string): ShownRound {
  const { failing, archive, gapTo, now, epoch, integrity, busySince } = situation;
  if (integrity.isDiverged) {
    const why = `the archive ends at LSN ${archive?.end?.lsn ?? 0} with log that this tenant does not have; nothing is archived`;
    return { state: 'INTERRUPTED', comment: why, fault: 'diverged' };
  }
  // A brief failure changes only the comment, not the state.
  if (failing !== null && (failing.lasting || now - failing.since >= archiverInterruptedMs))
    return { state: 'INTERRUPTED', comment, fault: faultOf(failing) };
  if (busySince !== null && now - busySince >= archiverStalledMs)
    return { state: 'INTERRUPTED', comment: comment || 'the store does not respond', fault: 'unavailable' };
  if (archive === null) return { state: 'PREPARE', comment };
  if (gapTo !== null && archive.end !== null)
    return { state: 'INTERRUPTED', comment: gapComment(archive.end.lsn, gapTo), fault: 'needs-backup' };
  if (headEpochOf(archive) !== epoch) return { state: 'PREPARE', comment };
  const sealed = ownerOf(archive)?.sealed ?? null;
  if (sealed !== null) {
    return { state: 'SUSPEND', comment: `sealed at LSN ${sealed.lsn} by switchover ${sealed.switchoverId}` };
  }
  if (!integrity.isKnown) return { state: 'PREPARE', comment };
  const state = openRoundOf(archive) === null ? 'BEGINNING' : 'DOING';
  const { damage, unrestorable } = integrity;
  if (unrestorable === '') return { state, comment };
  // After a gap the round itself is sound, and callers wait for DOING before they take the backup.
  return {
    state: damage === '' ? state : 'INTERRUPTED',
    comment: `cannot be restored: ${unrestorable}`,
    fault: 'needs-backup',
  };
}

const faultOf = ({ kind }: Failing): ArchiveFault =>
  kind === 'diverged' || kind === 'corrupt' ? kind : 'unavailable';
