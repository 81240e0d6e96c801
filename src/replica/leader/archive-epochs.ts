/** Translates the head of an archive into the role manager's terms. */
import type { ArchiveHead } from '../../archive/chain/archive-head.ts';
import type { ChainHead } from '../../role/ports.ts';
import type { EpochStart } from '../../role/row.ts';

export function chainHeadOf(head: ArchiveHead): ChainHead {
  const { begin, end } = head;
  return {
    epoch: head.epoch,
    site: head.owner?.siteId ?? '',
    operationId: head.owner?.operationId ?? null,
    openings: openingsOf(head),
    log: begin === null || end === null ? null : { begin: begin.lsn, end },
  };
}

/**
 * Returns where each epoch of a chain began, as far back as that is certain. The chain's first epoch began no
 * later than its first round.
 */
export function openingsOf({ epochs, rounds }: Pick<ArchiveHead, 'epochs' | 'rounds'>): EpochStart[] {
  const openings: EpochStart[] = [];
  for (const [index, { epoch, siteId, cut }] of epochs.entries()) {
    const before = index === 0 ? null : (epochs[index - 1]?.sealed ?? null);
    const sealedAt = before === null ? null : { lsn: before.lsn, scn: before.scn, checksum: before.checksum };
    const start = cut ?? sealedAt ?? (index === 0 ? (rounds[0]?.start ?? null) : null);
    if (start === null) openings.length = 0;
    else openings.push({ epoch, site: siteId, cut: start });
  }
  return openings;
}
