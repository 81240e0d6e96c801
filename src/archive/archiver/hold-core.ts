/** Decides how much log an archiver keeps from being recycled. Pure. Maintains H5. */
import type { Lsn } from '../../base/scalars.ts';
import { type ChainHead, headEpochOf } from '../chain/chain-core.ts';
import type { ArchiverSettings } from './language.ts';

/** Only what a manifest names of this history may go. Null while all log must stay. */
export function heldFrom(settings: ArchiverSettings, head: ChainHead | null, committed: Lsn): number | null {
  const { binding, optionalHoldBytes } = settings;
  // What the archive has is not known before its chain is read; an Optional one holds no more for that.
  if (binding === 'Mandatory') return head === null ? null : ownArchivedEnd(settings, head);
  return Math.max(ownArchivedEnd(settings, head), committed - optionalHoldBytes);
}

/** Until claims truncate it, the archive may hold another history's log above the start of an epoch. */
function ownArchivedEnd({ epoch, openedAt, openings }: ArchiverSettings, head: ChainHead | null): number {
  const archived = head?.state.end?.lsn ?? 0;
  const known = head === null ? 0 : headEpochOf(head.state);
  if (known === epoch) return archived;
  const unknown = openings.filter(opening => opening.epoch > known).map(({ cut }) => cut.lsn);
  return Math.min(archived, openedAt?.lsn ?? archived, ...unknown);
}
