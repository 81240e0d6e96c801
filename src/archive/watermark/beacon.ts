/**
 * A beacon is the marker of a busy tenant that holds its log back (`archiver/long-lag.ts`). Its ticket shows
 * that the primary is alive, and lets readers and claims reach it. Its end is one that no log has, so it
 * never vouches for completeness (H6), in any release. Pure.
 */
import type { LogPosition } from '../../base/log-access.ts';
import { lsn, type RoleEpoch, type Scn, scn, type WallMicros } from '../../base/scalars.ts';
import { samePosition } from '../../codec/clog.ts';
import { watermarkLateMs } from '../limits.ts';
import { openTickets, type QuietEvidence, renewedTicket } from './core.ts';
import type { QuietMarker, Ticket } from './format.ts';

export const beaconEnd: LogPosition = { lsn: lsn(0), scn: scn(0), checksum: 1 };

export const isBeacon = ({ end }: Pick<QuietMarker, 'end'>): boolean => samePosition(end, beaconEnd);

/** The latest sign of life of the primary that owns an archive. */
export interface ArchiveLife {
  readonly scn: Scn;
  /** The interval of the watermark that renews it, or 0. */
  readonly renewMs: number;
  /** Set while the primary seems to hold log back. */
  readonly beacon: Ticket | null;
}

export function lifeOf(
  head: { readonly epoch: RoleEpoch; readonly checkpointScn: Scn; readonly quiet: readonly QuietEvidence[] },
  evidence: readonly QuietEvidence[],
  now: WallMicros,
): ArchiveLife {
  const beacons = evidence.filter(({ marker }) => isBeacon(marker) && marker.epoch === head.epoch);
  const signs = beacons.map(({ marker, watermark }) =>
    watermark !== null && openTickets(watermark)(marker.ticket?.number ?? -1) ? watermark.scn : marker.scn,
  );
  // The watermark may not list a new ticket yet.
  const newest = beacons.findLast(({ marker }) => Math.abs(now - marker.scn) < watermarkLateMs * 1_000);
  return {
    scn: scn(Math.max(head.checkpointScn, ...signs)),
    renewMs: Math.max(0, ...[...head.quiet, ...beacons].map(({ watermark }) => watermark?.renewMs ?? 0)),
    beacon: renewedTicket(beacons, now) ?? newest?.marker.ticket ?? null,
  };
}
